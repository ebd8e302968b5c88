// The ranges and ticks of axes that change after the page is written, as scale.go finds them.

/** @param {number} step @param {number} from @param {number} to */
function multiples(step, from, to) {
  const list = []
  for (let k = Math.ceil(from / step); k <= to / step + 1e-9; k++) list.push(k * step + 0) // the sum turns −0 into 0
  return list
}

/**
 * @param {Axis} axis @param {number[]} values @param {number} pixels
 * @returns {{ticks: number[], share: (v: number) => number}}
 */
function scaleFor(axis, values, pixels) {
  const most = values.reduce((a, b) => Math.max(a, b))
  if (axis.log) {
    const low = Math.floor(Math.log10(values.reduce((a, b) => Math.min(a, b))))
    const high = Math.max(low + 1, Math.ceil(Math.log10(most)))
    return { ticks: multiples(1, low, high).map(exponent => 10 ** exponent), share: v => (Math.log10(v) - low) / (high - low) }
  }
  const least = most / Math.min(7, Math.floor(pixels / 27))
  const power = 10 ** Math.floor(Math.log10(least))
  const round = least > 0 ? [1, 2, 5].map(factor => factor * power).find(step => step >= least) ?? 10 * power : 1
  const step = axis.unit === 'count' ? Math.max(1, round) : round
  const high = step * Math.max(1, Math.ceil(most / step))
  return { ticks: multiples(step, 0, high), share: v => v / high }
}
