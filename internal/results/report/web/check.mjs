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
  const state = panel => panel.querySelector('.empty')?.textContent ??
    ([...panel.querySelectorAll('canvas')].some(coloured) || [...panel.querySelectorAll('.bar i')].some(i => i.offsetWidth) ? 'drawn' : 'blank')
  return Object.fromEntries([...document.querySelectorAll('figure:not([hidden]), #lanes, #parts')].map(panel => [panel.id, state(panel)]))
}

async function useControls(page, seen) {
  const lanes = page.locator('#lanes .zoom')
  if (await lanes.count()) {
    const whole = await lanes.getAttribute('aria-label')
    const shows = all => page.waitForFunction(([label, same]) => (document.querySelector('#lanes .zoom').ariaLabel === label) === same, [whole, all])
    if (!whole.endsWith('0:00.001')) { // a run without a duration cannot zoom
      await lanes.press('+')
      await shows(false)
      await lanes.press('0')
      await shows(true)
    }
    await lanes.hover()
    await page.selectOption('#lane-group', { index: 1 })
  }
  for (const plot of await page.locator('#plot-ttft .plot, #plot-running .plot').all()) await plot.hover()
  for (let index = 1; index < await page.locator('#frontier option').count(); index++) {
    await page.selectOption('#frontier select', { index })
    seen.panels = { ...await page.evaluate(panels), ...seen.panels }
  }
  if (await page.locator('#legend').count()) {
    await page.locator('#legend button').first().press('Enter')
    if (await page.locator('[data-run="1"]:visible').count()) seen.problems.push('the hidden run is still visible')
  }
  await page.locator('#theme').press('Enter')
  await page.waitForSelector('html.dark')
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
    seen.panels = await page.evaluate(panels)
    seen.cells = await page.$$eval('[data-key]', cells => cells.map(c => ({ run: +c.dataset.run, key: c.dataset.key, text: c.textContent })))
    seen.lanes = await page.evaluate(() => document.querySelector('#lanes .zoom')?.ariaLabel)
    if (saved) await page.screenshot({ path: `${saved}.png`, fullPage: true })
    await useControls(page, seen)
    if (saved) await page.screenshot({ path: `${saved}-dark.png`, fullPage: true })
    if (saved) await page.pdf({ path: `${saved}.pdf` })
  } catch (error) {
    seen.problems.push(String(error))
  }
  await page.close()
  return seen
}

const [executablePath, ...files] = process.argv.slice(2)
const browser = await chromium.launch({ executablePath, args: ['--disable-gpu', '--disable-quic'] })
const context = await browser.newContext({ viewport: { width: 1180, height: 900 }, offline: true })
context.setDefaultTimeout(120_000)
const results = []
for (const file of files) results.push(await visit(context, file))
await browser.close()
console.log(JSON.stringify(results))
