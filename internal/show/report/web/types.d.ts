// The types that the scripts in ../assets share. page.go and pack.go write the Data.

type Point = [number, number]

interface Axis { unit: string; log: boolean; from: number; to: number }

/** A run's series over time has no line: the script computes it from the run's columns. Targets have run 0. */
interface Plot { key: string; x: Axis; y: Axis; series: { run: number; line?: Point[]; measuredFrom?: number; label?: string; columns?: string[] }[] }

/** What a series draws. */
interface Shape { line: Point[]; band: Point[] }

interface Column { name: string; width: number; unit: number; delta: boolean; offset: number; n: number }

interface Run {
  name: string
  number: number
  shown: boolean
  columns: Column[]
  numbers: Record<string, Float64Array<ArrayBuffer>>
  texts: Record<string, string[]>
}

interface Data {
  runs: Run[]
  from: number
  to: number
  timeSteps: number[]
  timePoints: number
  plots: Plot[]
  packed: string
}
