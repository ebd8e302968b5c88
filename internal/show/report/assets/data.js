// The data that page.go and pack.go embed in the page.

/** @param {string} base64 */
async function unpack(base64) {
  const text = atob(base64)
  const bytes = new Uint8Array(text.length).map((_, i) => text.charCodeAt(i))
  const stream = new Blob([bytes]).stream().pipeThrough(new DecompressionStream('gzip'))
  return new Uint8Array(await new Response(stream).arrayBuffer())
}

/** @param {Uint8Array} bytes @param {Column} c */
function numbers(bytes, c) {
  const missing = 2 ** (8 * c.width) - 1
  let previous = 0
  return new Float64Array(c.n).map((_, i) => {
    let value = 0
    for (let plane = c.width - 1; plane >= 0; plane--) value = value * 256 + bytes[c.offset + plane * c.n + i]
    if (value === missing) return NaN
    if (c.delta) value = previous += value % 2 ? -(value + 1) / 2 : value / 2
    return value / Math.round(1 / c.unit) // a product would not keep whole numbers whole
  })
}

/** @param {string} json */
async function load(json) {
  /** @type {Data} */
  const data = JSON.parse(json)
  const bytes = await unpack(data.packed)
  for (const run of data.runs) {
    Object.assign(run, { shown: true, numbers: {}, texts: {} })
    for (const c of run.columns) {
      if (c.width > 0) run.numbers[c.name] = numbers(bytes, c)
      else run.texts[c.name] = new TextDecoder().decode(bytes.subarray(c.offset, c.offset + c.n)).split('\n').slice(0, -1)
    }
  }
  return data
}

/** @param {Run} run @param {number} request */
const completed = (run, request) => run.texts.failure[run.numbers.failure[request]] === ''
