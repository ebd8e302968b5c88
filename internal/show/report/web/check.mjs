// Opens pages in headless Chromium without a network, uses their controls, and prints what it saw
// as JSON for browser_test.go. With SCREENSHOTS=DIR it also saves each page light, dark and printed.
//
//   node check.mjs CHROMIUM PAGE.html...
import { basename, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { chromium } from 'playwright-core'

/** Runs in the page: the visible panels, as "drawn", "blank", or the words in their place. */
function panels() {
  // Axes and text are grey; data has colour.
  const coloured = canvas => {
    const copy = new OffscreenCanvas(canvas.width, canvas.height).getContext('2d') // reading one canvas twice logs a warning
    copy.drawImage(canvas, 0, 0)
    return copy.getImageData(0, 0, canvas.width, canvas.height).data
      .some((red, i, rgba) => i % 4 === 0 && rgba[i + 3] > 100 && Math.max(Math.abs(red - rgba[i + 1]), Math.abs(red - rgba[i + 2])) > 50)
  }
  const inked = line => line.checkVisibility() && getComputedStyle(line).stroke.startsWith('rgb') && line.points.length > 1
  const drawn = panel => [...panel.querySelectorAll('canvas')].some(coloured) || [...panel.querySelectorAll('polyline')].some(inked) ||
    [...panel.querySelectorAll('.bar i')].some(i => i.offsetWidth)
  const state = panel => [...panel.querySelectorAll('.empty')].find(p => p.checkVisibility())?.textContent ?? (drawn(panel) ? 'drawn' : 'blank')
  return Object.fromEntries([...document.querySelectorAll('figure:not([hidden]), #lanes, #parts')].map(panel => [panel.id, state(panel)]))
}

/** Runs in the page: the labels and the coordinates of each plot that the script can change. */
function drawings() {
  return Object.fromEntries([...document.querySelectorAll('#spread figure:has(svg), #time figure:has(svg)')].map(figure => [figure.id, {
    labels: [...figure.querySelectorAll('text')].map(text => text.textContent).join('|'),
    numbers: [...figure.querySelectorAll('polyline, polygon')].flatMap(line => [...line.points].flatMap(p => [p.x, p.y])),
  }]))
}

/** The plots that differ by more than the rounding of the packed data. */
function differing(before, after) {
  return Object.keys(before).filter(id => before[id].labels !== after[id].labels || before[id].numbers.length !== after[id].numbers.length ||
    before[id].numbers.some((v, i) => !(Math.abs(v - after[id].numbers[i]) < 1)))
}

/** Zooming in changes the plots over time, and zooming out gives what Go drew. */
async function zoom(page, seen) {
  const lanes = page.locator('#lanes .zoom')
  const [whole, written] = [await lanes.getAttribute('aria-label'), await page.evaluate(drawings)]
  const shows = all => page.waitForFunction(([label, same]) => (document.querySelector('#lanes .zoom').ariaLabel === label) === same, [whole, all])
  if (whole.endsWith('0:00.001')) return // a run without a duration cannot zoom
  await lanes.press('+')
  await shows(false)
  if (!differing(written, await page.evaluate(drawings)).length && await page.locator('#time figure svg').count()) seen.problems.push('the plots do not zoom')
  await lanes.press('0')
  await shows(true)
  seen.problems.push(...differing(written, await page.evaluate(drawings)).map(id => `${id} differs after a zoom`))
}

/** Hiding a run hides all of it, and showing it again gives what Go drew. */
async function toggle(page, seen) {
  const [button, written] = [page.locator('#legend button').first(), await page.evaluate(drawings)]
  await button.press('Enter')
  if (await page.locator('[data-run="1"]:visible').count()) seen.problems.push('the hidden run is still visible')
  seen.rescaled = differing(written, await page.evaluate(drawings))
  await button.press('Enter')
  seen.problems.push(...differing(written, await page.evaluate(drawings)).map(id => `${id} differs after a toggle`))
}

async function useControls(page, seen) {
  const tip = async (target, position) => {
    await target.hover({ position, force: true })
    return (await page.locator('.tip').allInnerTexts()).join()
  }
  if (await page.locator('#lanes .zoom').count()) {
    await zoom(page, seen)
    await page.locator('#lanes .zoom').hover()
    await page.selectOption('#lane-group', { index: 1 })
  }
  for (const area of await page.locator('#plot-ttft .plot > svg').all()) {
    const width = await area.evaluate(svg => svg.clientWidth)
    seen.slowest = await tip(page.locator('#plot-ttft .plot'), { x: 60 + width + 4, y: 100 })
  }
  for (const mark of await page.locator('#plot-frontier .mark circle').first().all()) seen.mark = await tip(mark)
  for (const bar of await page.locator('#tasks .chart rect[fill*=in_model]').first().all()) seen.step = await tip(bar)
  for (let index = 1; index < await page.locator('#frontier option').count(); index++) {
    await page.selectOption('#frontier select', { index })
    seen.panels = { ...await page.evaluate(panels), ...seen.panels }
  }
  if (await page.locator('#legend').count()) await toggle(page, seen)
  await page.locator('#theme').press('Enter')
  await page.waitForFunction(() => getComputedStyle(document.body).backgroundColor !== 'rgb(255, 255, 255)')
}

/** On a phone, nothing but a table is wider than the screen, and the answer needs no scrolling. */
async function narrow(page, seen) {
  await page.setViewportSize({ width: 390, height: 844 })
  const [width, answer] = await page.evaluate(() => [document.documentElement.scrollWidth, document.querySelector('#answer strong').offsetTop])
  if (width > 390 || answer > 600) seen.problems.push(`on a phone, the page is ${width} pixels wide and answers at ${answer}`)
}

/** Opens the folded sections as a reader does. */
async function unfold(page) {
  for (const heading of await page.locator('.folded > details > summary').all()) await heading.click()
}

async function visitWithoutScript(context, file) {
  const page = await context.newPage()
  await page.goto(pathToFileURL(file).href)
  await unfold(page)
  const seen = await page.evaluate(panels)
  await page.close()
  return seen
}

async function visit(context, file) {
  const page = await context.newPage()
  const url = pathToFileURL(file).href
  const seen = { problems: [] }
  const saved = process.env.SCREENSHOTS && join(process.env.SCREENSHOTS, basename(file, '.html'))
  page.on('console', message => seen.problems.push(`console: ${message.text()}`))
  page.on('pageerror', error => seen.problems.push(`error: ${error.message}`))
  page.on('request', request => { if (request.url() !== url) seen.problems.push(`request: ${request.url()}`) })
  try {
    await page.goto(url)
    await page.waitForSelector('html[data-ready]')
    await unfold(page)
    seen.panels = await page.evaluate(panels)
    seen.cells = await page.$$eval('[data-key]', cells => cells.map(c => ({ run: +c.dataset.run, key: c.dataset.key, text: c.textContent })))
    seen.lanes = await page.evaluate(() => document.querySelector('#lanes .zoom')?.ariaLabel)
    if (saved) await page.screenshot({ path: `${saved}.png`, fullPage: true })
    await useControls(page, seen)
    if (saved) await page.screenshot({ path: `${saved}-dark.png`, fullPage: true })
    if (saved) await page.pdf({ path: `${saved}.pdf` })
    await narrow(page, seen)
  } catch (error) {
    seen.problems.push(String(error))
  }
  await page.close()
  return seen
}

const [executablePath, ...files] = process.argv.slice(2)
const browser = await chromium.launch({ executablePath, args: ['--disable-gpu', '--disable-quic'] })
const options = { viewport: { width: 1180, height: 900 }, offline: true }
const [context, withoutScript] = [await browser.newContext(options), await browser.newContext({ ...options, javaScriptEnabled: false })]
for (const c of [context, withoutScript]) c.setDefaultTimeout(120_000)
const results = []
for (const file of files) results.push({ ...await visit(context, file), withoutScript: await visitWithoutScript(withoutScript, file) })
await browser.close()
console.log(JSON.stringify(results))
