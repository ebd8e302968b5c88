/** Margins of everything that has the time axis, in pixels. */
export const LEFT = 84
export const RIGHT = 24

const STEPS = [0.001, 0.005, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5, 10, 20, 30, 60, 120, 300, 600, 1200, 1800, 3600, 7200, 21600]
const DAY = 86_400_000

/** The part of the run that the time plots and the lanes show, in ms. */
export class View {
  from: number
  to: number
  readonly listeners: (() => void)[] = []
  private frame = 0

  constructor(private start: number, private end: number) {
    this.from = start
    this.to = end
  }

  get span() { return this.to - this.from }

  reset() { this.show(this.start, Infinity) }

  /** Round times for the axis of an element. */
  ticks(element: HTMLElement): number[] {
    const least = this.span / Math.max(2, element.clientWidth / 100)
    const step = STEPS.map(s => 1000 * s).find(ms => ms >= least) ?? Math.ceil(least / DAY) * DAY
    const ticks = []
    for (let t = Math.ceil(this.from / step) * step; t <= this.to; t += step) ticks.push(t)
    return ticks
  }

  msPerPixel(element: HTMLElement) { return this.span / (element.clientWidth - LEFT - RIGHT) }

  timeAt(element: HTMLElement, e: MouseEvent) {
    return this.from + (e.clientX - element.getBoundingClientRect().left - LEFT) * this.msPerPixel(element)
  }

  /** Lets the mouse and the keyboard move the view on an element. The wheel alone scrolls the page. */
  attach(element: HTMLElement) {
    element.addEventListener('wheel', e => {
      if (!e.ctrlKey && !e.metaKey) return
      e.preventDefault()
      this.zoom(e.deltaY > 0 ? 1.25 : 0.8, this.timeAt(element, e))
    }, { passive: false })
    element.onpointermove = e => {
      if (e.buttons === 1) this.move(-e.movementX * this.msPerPixel(element))
    }
    const keys: Record<string, () => void> = {
      '+': () => this.zoom(0.5),
      '=': () => this.zoom(0.5),
      '-': () => this.zoom(2),
      '0': () => this.reset(),
      ArrowLeft: () => this.move(-this.span / 8),
      ArrowRight: () => this.move(this.span / 8),
    }
    element.onkeydown = e => {
      if (!keys[e.key] || e.ctrlKey || e.metaKey || e.altKey) return
      e.preventDefault()
      keys[e.key]()
    }
  }

  private move(ms: number) { this.show(this.from + ms, this.span) }

  private zoom(factor: number, at = this.from + this.span / 2) {
    if (factor > 1 || this.span > 10) this.show(at - (at - this.from) * factor, this.span * factor)
  }

  private show(from: number, span: number) {
    span = Math.min(span, this.end - this.start)
    this.from = Math.max(this.start, Math.min(from, this.end - span))
    this.to = this.from + span
    cancelAnimationFrame(this.frame)
    this.frame = requestAnimationFrame(() => this.listeners.forEach(draw => draw()))
  }
}
