/** Margins of everything that has the time axis, in pixels. */
const LEFT = 84
const RIGHT = 24

/** The part of the run that the time plots and the lanes show, in ms. */
class View {
  /** @type {(() => void)[]} */
  listeners = []
  frame = 0

  /** @param {Data} data */
  constructor(data) {
    this.from = this.start = data.from
    this.to = this.end = data.to
    this.steps = data.timeSteps
    this.points = data.timePoints
  }

  get span() { return this.to - this.from }

  reset() { this.show(this.start, Infinity) }

  /** Round times for an axis. */
  ticks() {
    const day = 86_400_000
    const least = this.span / 10
    return multiples(this.steps.find(ms => ms >= least) ?? Math.ceil(least / day) * day, this.from, this.to)
  }

  /** @param {HTMLElement} element */
  msPerPixel(element) { return this.span / (element.clientWidth - LEFT - RIGHT) }

  /** @param {HTMLElement} element @param {MouseEvent} e */
  timeAt(element, e) {
    return this.from + (e.clientX - element.getBoundingClientRect().left - LEFT) * this.msPerPixel(element)
  }

  /**
   * Lets the mouse and the keyboard move the view on an element. The wheel alone scrolls the page.
   * @param {HTMLElement} element
   */
  attach(element) {
    element.addEventListener('wheel', e => {
      if (!e.ctrlKey && !e.metaKey) return
      e.preventDefault()
      this.zoom(e.deltaY > 0 ? 1.25 : 0.8, this.timeAt(element, e))
    }, { passive: false })
    element.onpointermove = e => {
      if (e.buttons === 1) this.move(-e.movementX * this.msPerPixel(element))
    }
    /** @type {Record<string, () => void>} */
    const keys = {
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

  /** @param {number} ms */
  move(ms) { this.show(this.from + ms, this.span) }

  /** @param {number} factor */
  zoom(factor, at = this.from + this.span / 2) {
    if (factor > 1 || this.span > 10) this.show(at - (at - this.from) * factor, this.span * factor)
  }

  /** @param {number} from @param {number} span */
  show(from, span) {
    span = Math.min(span, this.end - this.start)
    this.from = Math.max(this.start, Math.min(from, this.end - span))
    this.to = this.from + span
    cancelAnimationFrame(this.frame)
    this.frame = requestAnimationFrame(() => { for (const draw of this.listeners) draw() })
  }
}
