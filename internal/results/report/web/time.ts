import { axis, line, mount, shown, tooltip } from './chart'
import { completed, type Plot, type Point, type Run, type Series } from './data'
import { clock } from './format'
import { LEFT, RIGHT, type View } from './view'

/** Each zoom thins the full data again, to this many points. */
const POINTS = 300

/** Events a second in the view. A bin is at least a second, or the whole view. */
function rate(times: Float64Array, view: View): Point[] {
  const bins = Math.max(1, Math.min(POINTS / 2, Math.floor(view.span / 1000)))
  const width = view.span / bins
  const counts = new Array<number>(bins).fill(0)
  for (const t of times) {
    // Packed times are rounded, so the last one may lie just behind the end.
    if (t >= view.from && t <= view.to + 0.02) counts[Math.min(bins - 1, Math.floor((t - view.from) / width))]++
  }
  return [...counts, counts[bins - 1]].map((n, k) => [view.from + k * width, 1000 * n / width])
}

interface Bin { at: number; n: number; sum: number; low: number; high: number }

/** The samples in the view and one on each side, in bins with their extremes. */
function thin(times: Float64Array, values: Float64Array, view: View): Bin[] {
  const bins: Bin[] = []
  values.forEach((v, i) => {
    if (isNaN(v) || times[i + 1] < view.from || times[i - 1] > view.to) return
    let bin = bins.at(-1)
    if (!bin || times[i] >= bin.at + view.span / POINTS) bins.push(bin = { at: times[i], n: 0, sum: 0, low: v, high: v })
    bin.n++
    bin.sum += v
    bin.low = Math.min(bin.low, v)
    bin.high = Math.max(bin.high, v)
  })
  return bins
}

function lines(key: string, s: Series, runs: Run[], view: View): object[] {
  const run = runs[s.run - 1]
  const { arrival, life, time } = run.numbers
  if (key === 'offered' || key === 'completed') {
    const times = key === 'offered' ? arrival : arrival.map((t, i) => completed(run, i) ? t + life[i] : NaN)
    return [{ ...line(s, rate(times, view)), step: 'end', showSymbol: false }]
  }
  const bins = thin(time, run.numbers[key], view)
  const over = (value: (b: Bin) => number) => line(s, bins.map(b => [b.at, value(b)]))
  const mean = over(b => b.sum / b.n)
  if (runs.length > 1) return [mean]
  // The band is one polygon: along the highest values and back along the lowest.
  const outline = [...over(b => b.high).data, ...over(b => b.low).data.reverse()]
  const band = { silent: true, showSymbol: false, lineStyle: { width: 0 }, areaStyle: { opacity: 0.2 }, tooltip: { show: false } }
  return [{ ...line(s, outline), ...band }, mean]
}

export function overTime(plot: Plot, runs: Run[], view: View) {
  return mount(plot, element => ({
    grid: { left: LEFT, right: RIGHT, top: 8, bottom: 22, outerBoundsMode: 'none' },
    tooltip: tooltip(plot, clock),
    xAxis: { ...axis(plot.x, { formatter: clock, customValues: view.ticks(element) }), min: view.from, max: view.to, splitLine: { show: false } },
    yAxis: { ...axis(plot.y), splitNumber: 2, minInterval: plot.y.unit === 'count' ? 1 : 0 },
    series: shown(plot, runs).flatMap(s => lines(plot.key, s, runs, view)),
  }))
}
