// Each zoom thins the full data again, as overtime.go does for the whole run.

/**
 * Events per second in the view, as a step line. A step is at least a second long, or the whole view.
 * @param {Float64Array} times @param {View} view @returns {Point[]}
 */
function rate(times, view) {
  const counts = new Array(Math.max(1, Math.min(view.points / 2, Math.floor(view.span / 1000)))).fill(0)
  const width = view.span / counts.length
  for (const t of times) {
    // Packed times are rounded, so the first and the last one may lie just outside the run.
    if (t >= view.from - 0.02 && t <= view.to + 0.02) counts[Math.min(counts.length - 1, Math.trunc((t - view.from) / width))]++
  }
  return counts.flatMap((n, k) => [[view.from + k * width, 1000 * n / width], [view.from + (k + 1) * width, 1000 * n / width]])
}

/**
 * The means of the samples in the view and of one on each side, and the outline of their extremes.
 * @param {Float64Array} times @param {Float64Array} values @param {View} view @returns {Shape}
 */
function thin(times, values, view) {
  /** @type {{number: number, n: number, sumMs: number, sum: number, low: number, high: number}[]} */
  const bins = []
  values.forEach((v, i) => {
    if (Number.isNaN(v) || times[i + 1] < view.from || times[i - 1] > view.to) return
    const number = Math.floor(view.points * (times[i] - view.from) / view.span)
    let bin = bins.at(-1)
    if (bin?.number !== number) {
      bin = { number, n: 0, sumMs: 0, sum: 0, low: v, high: v }
      bins.push(bin)
    }
    bin.n++
    bin.sumMs += times[i]
    bin.sum += v
    bin.low = Math.min(bin.low, v)
    bin.high = Math.max(bin.high, v)
  })
  /** @type {(value: (bin: typeof bins[0]) => number) => Point[]} */
  const along = value => bins.map(bin => [bin.sumMs / bin.n, value(bin)])
  return { line: along(bin => bin.sum / bin.n), band: [...along(bin => bin.high), ...along(bin => bin.low).reverse()] }
}

/**
 * The page's percentile of the completed requests that arrive in each part of the view, and the outline from it down to the median.
 * @param {Run} run @param {Float64Array} values @param {View} view @returns {Shape}
 */
function tails(run, values, view) {
  /** @type {number[][]} */
  const bins = Array.from({ length: Math.max(1, Math.min(view.points / 3, Math.floor(view.span / 1000))) }, () => [])
  const width = view.span / bins.length
  run.numbers.arrival.forEach((t, i) => {
    if (t < view.from - 0.02 || t > view.to + 0.02 || Number.isNaN(t + values[i]) || !completed(run, i)) return
    bins[Math.max(0, Math.min(bins.length - 1, Math.trunc((t - view.from) / width)))].push(Math.max(0.01, values[i]))
  })
  const sorted = bins.map(bin => Float64Array.from(bin).sort())
  /** @type {(share: number) => Point[]} */
  const along = share => sorted.flatMap((bin, k) => bin.length ? [[view.from + (k + 0.5) * width, bin[Math.round((bin.length - 1) * share)]]] : [])
  const line = along(run.numbers.tail[0])
  return { line, band: [...line, ...along(0.5).reverse()] }
}

/** @param {string} key of the plot @param {Run} run @param {View} view @param {string[]} [columns] of times and values @returns {Shape} */
function shapeOverTime(key, run, view, columns) {
  if (columns) return thin(run.numbers[columns[0]], run.numbers[columns[1]], view)
  const { arrival, life, time } = run.numbers
  if (key.endsWith('-time')) return tails(run, run.numbers[key.replace('-time', '')], view)
  switch (key) {
    case 'offered': return { line: rate(arrival, view), band: [] }
    case 'completed': return { line: rate(arrival.map((t, i) => completed(run, i) ? t + life[i] : NaN), view), band: [] }
    default: return thin(time, run.numbers[key], view)
  }
}
