const AXIS = 24

/** The Gantt view. It is drawn on a canvas, because 100,000 requests have 300,000 bars. */
class Lanes {
  canvas = /** @type {HTMLCanvasElement} */ (find('#lanes canvas'))
  context = /** @type {CanvasRenderingContext2D} */ (this.canvas.getContext('2d'))
  runChoice = /** @type {HTMLSelectElement} */ (find('#lane-run'))
  groupChoice = /** @type {HTMLSelectElement} */ (find('#lane-group'))
  /** @type {{name: string, lanes: number, top: number}[]} the lanes of each instance, or of all tasks */
  bands = []
  laneHeight = 0
  /** The y of each request; NaN if it is not shown. */
  tops = new Float64Array()

  /** @param {Run[]} runs @param {View} view */
  constructor(runs, view) {
    this.runs = runs
    this.view = view
    this.runChoice.onchange = () => { this.listGroups(); this.draw() }
    this.groupChoice.onchange = () => { this.layOut(); this.draw() }
    onHover(this.canvas, e => this.describe(e))
    find('#lanes button').onclick = () => view.reset()
    this.listGroups()
  }

  get run() { return this.runs[this.runChoice.selectedIndex] }

  get byTask() { return this.groupChoice.value === 'tasks' }

  instances() {
    const names = this.run.texts.instance
    return [...names.keys()].sort((a, b) => names[a].localeCompare(names[b], 'en', { numeric: true }))
  }

  listGroups() {
    const { instance, task } = this.run.texts
    this.groupChoice.replaceChildren(
      ...(task ? [new Option('tasks', 'tasks')] : []),
      new Option('all instances', 'all'),
      ...this.instances().map(k => new Option(instance[k], String(k))))
    this.layOut()
  }

  layOut() {
    const { instance, lane, task, taskLane } = this.run.numbers
    const { byTask, groupChoice: { value: choice } } = this
    const all = (byTask ? ['tasks'] : this.run.texts.instance).map(name => ({ name, lanes: 0, top: NaN }))
    const bandOf = (/** @type {number} */ i) => all[byTask ? 0 : instance[i]]
    const lanes = byTask ? task.map(k => taskLane[k]) : lane
    lanes.forEach((n, i) => { bandOf(i).lanes = Math.max(bandOf(i).lanes, n + 1) })
    this.bands = byTask ? all : (choice === 'all' ? this.instances() : [+choice]).map(k => all[k])
    this.laneHeight = Math.min(16, 520 / this.bands.reduce((sum, b) => sum + b.lanes, 0))
    let y = 0
    for (const band of this.bands) {
      band.top = y
      y += band.lanes * this.laneHeight + Math.min(4, 160 / this.bands.length)
    }
    this.tops = lanes.map((n, i) => bandOf(i).top + n * this.laneHeight)
    this.canvas.style.height = `${Math.ceil(y) + AXIS}px`
    find('#task-key').hidden = !byTask
  }

  draw() {
    this.runs.forEach((run, i) => { this.runChoice.options[i].disabled = !run.shown })
    if (!this.run.shown) {
      this.runChoice.selectedIndex = this.runs.findIndex(run => run.shown)
      this.listGroups()
    }
    const { canvas, context, view } = this
    const { clientWidth: width, clientHeight: height } = canvas
    canvas.width = width * devicePixelRatio
    canvas.height = height * devicePixelRatio
    context.scale(devicePixelRatio, devicePixelRatio)
    context.font = '12px system-ui, sans-serif'
    context.textBaseline = 'middle'
    context.fillStyle = colour('grid')
    for (const b of this.bands) context.fillRect(LEFT, b.top, width - LEFT - RIGHT, b.lanes * this.laneHeight)
    context.fillStyle = colour('soft')
    for (const b of this.bands) {
      if (b.lanes * this.laneHeight > 9) context.fillText(b.name, 0, b.top + b.lanes * this.laneHeight / 2, LEFT - 6)
    }
    context.textAlign = 'center'
    const ticks = view.ticks().filter((_, i) => width > 728 || i % 3 === 0) // as page.css thins those of the plots
    for (const t of ticks) context.fillText(clock(t), LEFT + (t - view.from) / view.msPerPixel(canvas), height - AXIS / 2)
    this.drawBars()
    find('#lanes .zoom').ariaLabel = `Gantt view of ${number(this.tops.length)} requests, from ${clock(view.from)} to ${clock(view.to)}`
  }

  /** Paints one colour after the other, because a change of colour costs more than a bar. */
  drawBars() {
    const { run, context, view, tops, laneHeight } = this
    const { arrival, admitted, ttft, life, taskStart, taskEnd, taskLane } = run.numbers
    const perPixel = view.msPerPixel(this.canvas)
    const thickness = laneHeight > 3 ? laneHeight - 1 : Math.max(laneHeight, 0.3)
    /** @type {(from: number, to: number, y: number, leastWidth: number) => void} */
    const bar = (from, to, y, leastWidth) => {
      from = Math.max(from, view.from)
      const width = (Math.min(to, view.to) - from) / perPixel
      if (width >= 0 && width + leastWidth > 0.1) context.fillRect(LEFT + (from - view.from) / perPixel, y, Math.max(width, leastWidth), thickness)
    }
    /** @type {(name: string, length: Float64Array, leastWidth: number, done?: boolean) => void} */
    const paint = (name, length, leastWidth, done = true) => {
      context.fillStyle = colour(name)
      arrival.forEach((t, i) => { if (completed(run, i) === done) bar(t, t + length[i], tops[i], leastWidth) })
    }
    context.fillStyle = colour('rest')
    if (this.byTask) taskLane.forEach((lane, k) => { bar(taskStart[k], taskEnd[k], lane * laneHeight, 0) })
    paint('decode', life, 0.6)
    paint('own_prefill', ttft, 0)
    paint('queue', admitted, 0)
    paint('bad', life, 2, false)
  }

  /** @param {PointerEvent} e */
  describe(e) {
    const { numbers: n, texts } = this.run
    const t = this.view.timeAt(this.canvas, e)
    const near = 2 * this.view.msPerPixel(this.canvas)
    const i = this.tops.findIndex((top, k) =>
      e.offsetY >= top && e.offsetY < top + Math.max(1, this.laneHeight) && t >= n.arrival[k] - near && t <= n.arrival[k] + n.life[k] + near)
    if (i < 0) return []
    return [[
      `${texts.id[i]}${texts.task ? ` of task ${texts.task[n.task[i]]}` : ''}, ${texts.instance[n.instance[i]]}`,
      `${number(n.input[i])} input tokens (${number(n.cached[i])} cached), ${number(n.output[i])} output tokens`,
      `started after ${duration(n.admitted[i])}, first token after ${duration(n.ttft[i])}, ended after ${duration(n.life[i])}`,
      texts.failure[n.failure[i]],
    ].join('\n').trim()]
  }
}
