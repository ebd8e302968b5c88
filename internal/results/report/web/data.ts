// The data that page.go and pack.go embed in the page.

export type Point = [number, number]

export interface Axis { label: string; unit: string; log: boolean }
export interface Mark { name: string; run: number; at: Point }
export interface Series { name: string; colour: number; run: number; line: Point[]; marks?: Mark[] }
export interface Plot { key: string; title: string; x: Axis; y: Axis; series: Series[] | null }

interface Column { name: string; width: number; unit: number; delta: boolean; offset: number; n: number }

export interface Run {
  name: string
  number: number
  shown: boolean
  columns: Column[]
  numbers: Record<string, Float64Array>
  texts: Record<string, string[]>
}

export interface Data {
  runs: Run[]
  from: number
  to: number
  distributions: Plot[]
  overTime: Plot[]
  frontiers: Plot[] | null
  packed: string
}

async function unpack(base64: string): Promise<Uint8Array> {
  const text = atob(base64)
  const bytes = new Uint8Array(text.length).map((_, i) => text.charCodeAt(i))
  const stream = new Blob([bytes]).stream().pipeThrough(new DecompressionStream('gzip'))
  return new Uint8Array(await new Response(stream).arrayBuffer())
}

function numbers(bytes: Uint8Array, c: Column): Float64Array {
  const missing = 2 ** (8 * c.width) - 1
  let previous = 0
  return new Float64Array(c.n).map((_, i) => {
    let value = 0
    for (let plane = c.width - 1; plane >= 0; plane--) value = value * 256 + bytes[c.offset + plane * c.n + i]
    if (value === missing) return NaN
    if (c.delta) value = previous += value % 2 ? -(value + 1) / 2 : value / 2
    return value * c.unit
  })
}

export async function load(json: string): Promise<Data> {
  const data: Data = JSON.parse(json)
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

export const completed = (run: Run, request: number) => run.texts.failure[run.numbers.failure[request]] === ''
