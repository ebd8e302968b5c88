// Numbers on axes and in tooltips. The tables are formatted in Go.

/** @param {number} v */
function number(v) {
  if (!Number.isFinite(v)) return '–'
  return v.toLocaleString('en-US', Math.abs(v) >= 100 ? { maximumFractionDigits: 0 } : { maximumSignificantDigits: 3 })
}

/** @param {number} ms */
function duration(ms) {
  if (!Number.isFinite(ms)) return '–'
  return ms >= 1000 ? `${number(ms / 1000)} s` : `${number(ms)} ms`
}

/** @param {number} v @param {string} unit */
function quantity(v, unit) {
  switch (unit) {
    case 'ms': return duration(v)
    case 'share': return `${number(100 * v)} %`
    case 'tail': return `p${+(100 - 100 * 10 ** -v).toFixed(Math.floor(v))}`
    case 'time': return clock(v)
    default: return number(v)
  }
}

/**
 * A time of the run: 1:02:03, 2:03 or 2:03.25.
 * @param {number} ms
 */
function clock(ms) {
  const whole = Math.round(ms)
  const hours = Math.floor(whole / 3_600_000)
  const rest = new Date(whole).toISOString().slice(14, 23).replace(/\.?0{1,3}$/, '')
  return hours ? `${hours}:${rest}` : rest.replace(/^0/, '')
}
