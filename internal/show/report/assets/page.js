// The page is complete without its script, except for the lanes. page.go joins all scripts into one.

const root = document.documentElement

/**
 * Follows the system's theme and the switch. Print is light, with every table unfolded.
 * @param {() => void} repaint
 */
function followTheme(repaint) {
  const systemDark = matchMedia('(prefers-color-scheme: dark)')
  let chosen = ''
  /** @type {HTMLElement[]} */
  let folded = []
  const apply = (/** @type {string} */ scheme) => {
    root.style.colorScheme = scheme
    repaint()
  }
  /** @param {string} scheme */
  function choose(scheme) {
    chosen = scheme
    apply(scheme)
  }
  systemDark.onchange = () => { if (!matchMedia('print').matches) choose('') }
  find('#theme').onclick = () => choose((chosen ? chosen === 'dark' : systemDark.matches) ? 'light' : 'dark')
  addEventListener('beforeprint', () => {
    folded = findAll('details:not([open])')
    for (const details of folded) details.toggleAttribute('open', true)
    apply('light')
  })
  addEventListener('afterprint', () => {
    for (const details of folded) details.toggleAttribute('open', false)
    apply(chosen)
  })
}

/**
 * Lets the button of a run hide it everywhere. One run always stays.
 * @param {Run[]} runs @param {() => void} draw
 */
function followLegend(runs, draw) {
  findAll('#legend button').forEach((button, i) => {
    const run = runs[i]
    button.removeAttribute('disabled')
    button.onclick = () => {
      run.shown = !run.shown || !runs.some(other => other !== run && other.shown)
      button.ariaPressed = String(run.shown)
      for (const element of findAll(`[data-run="${run.number}"]`)) element.toggleAttribute('hidden', !run.shown)
      draw()
    }
  })
}

function followFrontierChoice() {
  const choice = /** @type {HTMLSelectElement} */ (find('#frontier select'))
  const show = () => findAll('#frontier figure').forEach((figure, i) => { figure.hidden = i !== choice.selectedIndex })
  choice.onchange = show
  show()
}

async function main() {
  const data = await load(find('#data').textContent)
  const { runs } = data
  root.classList.add('live')
  const view = new View(data)
  const charts = data.plots.map(plot => new Chart(plot, runs, view))
  const lanes = find('#lanes canvas') ? new Lanes(runs, view) : undefined
  const drawLanes = () => lanes?.draw()
  view.listeners.push(drawLanes, ...charts.filter(chart => chart.overTime).map(chart => () => chart.update()))
  for (const element of findAll('.zoom')) view.attach(element)
  findAll('#frontier .plot').forEach(describeMarks)
  findAll('#tasks .chart').forEach(describeSteps)
  if (find('#frontier')) followFrontierChoice()
  followLegend(runs, () => {
    for (const chart of charts) chart.update()
    drawLanes()
  })
  followTheme(drawLanes)
  addEventListener('resize', drawLanes)
  find('#lanes')?.addEventListener('toggle', drawLanes, { capture: true }) // a folded canvas has no size
  drawLanes()
  root.dataset.ready = 'yes'
}

// By then every part of the joined script has run.
addEventListener('DOMContentLoaded', () => main().catch(error => {
  root.classList.remove('live')
  const notice = find('#lanes .empty') ?? find('footer')
  notice.textContent = `The page's script failed: ${error}`
  throw error
}))
