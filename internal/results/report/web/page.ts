import { distribution, frontier } from './chart'
import { load, type Run } from './data'
import { find, findAll, runColour } from './dom'
import { Lanes } from './lanes'
import { overTime } from './time'
import { View } from './view'

const root = document.documentElement
const systemDark = matchMedia('(prefers-color-scheme: dark)')

/** Follows the system's theme and the switch. Print is light, with every table unfolded. */
function followTheme(draw: () => void) {
  let dark = systemDark.matches
  let folded: HTMLDetailsElement[] = []
  const apply = (on: boolean) => {
    root.classList.toggle('dark', on)
    draw()
  }
  systemDark.onchange = () => { if (!matchMedia('print').matches) apply(dark = systemDark.matches) }
  find('#theme').onclick = () => apply(dark = !dark)
  addEventListener('beforeprint', () => {
    folded = findAll('details:not([open])')
    folded.forEach(details => { details.open = true })
    apply(false)
  })
  addEventListener('afterprint', () => {
    folded.forEach(details => { details.open = false })
    apply(dark)
  })
}

/** Lets the button of a run hide it everywhere. One run always stays. */
function followLegend(runs: Run[], draw: () => void) {
  findAll('#legend button').forEach((button, i) => {
    const run = runs[i]
    button.querySelector('i')!.style.background = `var(--${runColour(run.number)})`
    button.onclick = () => {
      run.shown = !run.shown || !runs.some(other => other !== run && other.shown)
      button.ariaPressed = String(run.shown)
      for (const element of findAll(`[data-run="${run.number}"]`)) element.hidden = !run.shown
      draw()
    }
  })
}

function followFrontierChoice(draw: () => void) {
  const choice = find<HTMLSelectElement>('#frontier select')
  const show = () => findAll('#frontier figure').forEach((figure, i) => { figure.hidden = i !== choice.selectedIndex })
  choice.onchange = () => { show(); draw() }
  show()
}

async function main() {
  root.classList.toggle('dark', systemDark.matches)
  const data = await load(find('#data').textContent!)
  const { runs } = data
  const view = new View(data.from, data.to)
  view.listeners.push(...data.overTime.map(plot => overTime(plot, runs, view)))
  if (find('#lanes canvas')) {
    const lanes = new Lanes(runs, view)
    view.listeners.push(() => lanes.draw())
  }
  const panels = [
    ...data.distributions.map(plot => distribution(plot, runs)),
    ...(data.frontiers ?? []).map(plot => frontier(plot, runs)),
    ...view.listeners,
  ]
  const draw = () => panels.forEach(panel => panel())
  findAll('.zoom').forEach(element => view.attach(element))
  if (data.frontiers) followFrontierChoice(draw)
  followLegend(runs, draw)
  followTheme(draw)
  addEventListener('resize', draw)
  draw()
  root.dataset.ready = 'yes'
}

main().catch(error => {
  find('.lead').textContent = `The plots could not be drawn: ${error}`
  throw error
})
