/** @param {number} share */
const percent = share => `${(100 * share).toFixed(2)}%`

/**
 * The point of a line that is nearest to x, if the line comes within reach. A flat piece has one everywhere.
 * @param {Point[]} line @param {number} x @param {number} reach @returns {Point | undefined}
 */
function pointAt(line, x, reach) {
  const next = line.findIndex(point => point[0] >= x)
  if (next <= 0) return [line.at(next)].find(end => end && Math.abs(end[0] - x) <= reach)
  const [a, b] = [line[next - 1], line[next]]
  if (a[1] === b[1]) return [x, a[1]]
  return x - a[0] < b[0] - x ? a : b
}

/**
 * The points of a shape that follow the warm-up, or all if none does.
 * @param {Shape} shape @param {number} from @returns {Point[]}
 */
function measured(shape, from) {
  const points = [...shape.line, ...shape.band]
  const later = points.filter(point => point[0] >= from)
  return later.length ? later : points
}

/** A plot that svg.go drew. It moves the lines and ticks when the view or the runs shown change, and reads values out. */
class Chart {
  /** @type {{name: string, element: HTMLElement, shape: Shape, measuredFrom: number}[] | undefined} the runs shown; computed when first needed */
  visible
  /** @type {ReturnType<typeof scaleFor> | undefined} */
  y
  cursor = svg('g', { class: 'cursor' })

  /** @param {Plot} plot @param {Run[]} runs @param {View} view */
  constructor(plot, runs, view) {
    this.plot = plot
    this.runs = runs
    this.view = view
    this.overTime = plot.x.unit === 'time'
    this.range = this.overTime ? view : plot.x
    const frame = find(`#plot-${plot.key} .plot`)
    this.area = find('svg', frame)
    this.width = Number(find('.lines', frame).getAttribute('viewBox')?.split(' ')[2])
    this.height = Number(this.area.getAttribute('height'))
    this.tickModels = { x: find('.x > *', frame), y: find('.y > *', frame) }
    this.targets = plot.series.flatMap(s => s.run === 0 && s.line ? [s.line[0][1]] : [])
    this.area.append(this.cursor)
    onHover(frame, e => this.describe(e), () => this.cursor.replaceChildren())
  }

  /** @param {number} x */
  share(x) { return (x - this.range.from) / (this.range.to - this.range.from) }

  measure() {
    this.visible = this.plot.series.filter(s => this.runs[s.run - 1]?.shown).map(s => {
      const run = this.runs[s.run - 1]
      const element = findAll('.lines > g', this.area)[this.plot.series.indexOf(s)]
      const shape = s.line ? { line: s.line, band: [] } : shapeOverTime(this.plot.key, run, this.view, s.columns)
      return { name: s.label ?? run.name, element, shape: find('polygon', element) ? shape : { ...shape, band: [] }, measuredFrom: s.measuredFrom ?? -Infinity }
    })
    const values = this.visible.flatMap(({ shape, measuredFrom }) => measured(shape, measuredFrom).map(point => point[1]))
    values.push(...this.targets)
    this.y = scaleFor(this.plot.y, values.length ? values : [1], this.height)
    return { visible: this.visible, y: this.y }
  }

  update() {
    const { visible, y } = this.measure()
    const points = (/** @type {Point[]} */ line) =>
      line.map(p => `${(this.width * this.share(p[0])).toFixed(1)},${(this.height * (1 - y.share(p[1]))).toFixed(1)}`).join(' ')
    for (const { element, shape: { line, band } } of visible) {
      const dot = line.length === 1
      find('polyline', element).setAttribute('points', points(dot ? [...line, ...line] : line))
      find('polyline', element).setAttribute('stroke-width', dot ? '7' : '1.8')
      find('polygon', element)?.setAttribute('points', points(band))
    }
    findAll('[data-run="0"] polyline', this.area).forEach((line, i) => {
      line.setAttribute('points', points([[this.range.from, this.targets[i]], [this.range.to, this.targets[i]]]))
    })
    for (const event of findAll('.event', this.area)) {
      const share = this.share(Number(event.dataset.at))
      event.setAttribute('x', percent(share))
      event.style.visibility = share < 0 || share > 1 ? 'hidden' : ''
    }
    for (const phase of findAll('.phase', this.area)) {
      const [from, to] = [phase.dataset.from, phase.dataset.to].map(ms => Math.max(0, Math.min(1, this.share(Number(ms)))))
      phase.setAttribute('x', percent(from))
      phase.setAttribute('width', percent(to - from))
    }
    this.setTicks('y', y.ticks, v => 1 - y.share(v))
    if (this.overTime) this.setTicks('x', this.view.ticks(), v => this.share(v))
  }

  /** @param {'x' | 'y'} axis @param {number[]} values @param {(v: number) => number} share */
  setTicks(axis, values, share) {
    find(`.${axis}`, this.area).replaceChildren(...values.map(v => {
      const tick = /** @type {Element} */ (this.tickModels[axis].cloneNode(true))
      tick.setAttribute(axis, percent(share(v)))
      find('text', tick).textContent = quantity(v, this.plot[axis].unit)
      return tick
    }))
  }

  /**
   * Marks the value of each run at the pointer, and returns them for a tooltip.
   * @param {PointerEvent} e
   */
  describe(e) {
    const { visible, y } = this.visible && this.y ? { visible: this.visible, y: this.y } : this.measure()
    const { left, width } = this.area.getBoundingClientRect()
    const span = this.range.to - this.range.from
    const x = this.range.from + span * Math.max(0, Math.min(1, (e.clientX - left) / width))
    const hits = visible.flatMap(({ name, element, shape }) => {
      const point = pointAt(shape.line, x, span / 50)
      const fill = find('polyline', element).getAttribute('stroke') ?? ''
      return point && Math.abs(this.share(point[0]) - 0.5) <= 0.501 ? [{ name, point, fill }] : []
    })
    if (hits.length === 0) return []
    const at = hits[0].point[0]
    this.cursor.replaceChildren(
      svg('line', { x1: percent(this.share(at)), x2: percent(this.share(at)), y2: '100%' }),
      ...hits.map(({ point, fill }) => svg('circle', { cx: percent(this.share(point[0])), cy: percent(1 - y.share(point[1])), r: '4', fill })))
    const heading = this.overTime && span > 100_000 ? 1000 * Math.round(at / 1000) : at
    return [quantity(heading, this.plot.x.unit), ...hits.map(({ name, point, fill }) => {
      const swatch = html('i', '')
      swatch.style.background = fill
      return html('span', 'key', swatch, name, html('b', '', quantity(point[1], this.plot.y.unit)))
    })]
  }
}

/**
 * Shows the titles of all marks near the pointer at once, where a browser shows one after a delay.
 * @param {HTMLElement} frame of a plot
 */
function describeMarks(frame) {
  const marks = findAll('.mark circle', frame).map(circle => ({ circle, title: circle.textContent }))
  for (const { circle } of marks) circle.replaceChildren()
  onHover(frame, e => marks.flatMap(({ circle, title }) => {
    const { x, y, width } = circle.getBoundingClientRect()
    return width > 0 && Math.hypot(x + width / 2 - e.clientX, y + width / 2 - e.clientY) < 14 ? [html('div', '', title)] : []
  }))
}
