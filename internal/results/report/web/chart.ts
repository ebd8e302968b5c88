import { LineChart } from 'echarts/charts'
import { GridComponent, LegendPlainComponent, TooltipComponent } from 'echarts/components'
import { format, init, use, type EChartsCoreOption } from 'echarts/core'
import { LabelLayout } from 'echarts/features'
import { CanvasRenderer } from 'echarts/renderers'
import type { Axis, Plot, Point, Run, Series } from './data'
import { colour, find, runColour } from './dom'
import { number, quantity } from './format'

use([LineChart, GridComponent, LegendPlainComponent, TooltipComponent, LabelLayout, CanvasRenderer])

/** Puts a chart into the figure of a plot, unless the plot has no data. Returns how to draw it. */
export function mount(plot: Plot, option: (element: HTMLElement) => EChartsCoreOption): () => void {
  if (!plot.series) return () => {}
  const element = find(`#plot-${plot.key} .plot`)
  const chart = init(element)
  return () => {
    if (!element.clientWidth) return
    if (element.clientWidth !== chart.getWidth()) chart.resize()
    const textStyle = { fontFamily: getComputedStyle(element).fontFamily }
    // Without notMerge, ECharts would match series by position and keep those of hidden runs.
    chart.setOption({ animation: false, textStyle, ...option(element) }, { notMerge: true })
  }
}

export function axis(a: Axis, labels: object = {}) {
  return {
    type: a.log ? 'log' : 'value',
    axisLine: { lineStyle: { color: colour('line') } },
    axisTick: { show: false },
    axisLabel: { color: colour('soft'), hideOverlap: true, formatter: (v: number) => quantity(v, a.unit), ...labels },
    splitLine: { lineStyle: { color: colour('grid') } },
  }
}

export function line(s: Series, data: Point[]) {
  const color = colour(runColour(s.colour))
  return { type: 'line', name: s.name, data, color, symbol: 'circle', symbolSize: 7, showSymbol: data.length < 3, lineStyle: { width: 1.8 } }
}

interface Hit { marker: string; name: string; seriesName: string; value: Point }

function tooltipStyle() {
  return { confine: true, backgroundColor: colour('bg'), borderColor: colour('line'), textStyle: { color: colour('ink'), fontSize: 12 } }
}

/** A tooltip with the value of each run at one x. */
export function tooltip(plot: Plot, heading: (x: number) => string) {
  const row = (h: Hit) => `${h.marker}${format.encodeHTML(h.seriesName)} <b>${quantity(h.value[1], plot.y.unit)}</b>`
  const formatter = (hits: Hit[]) => [heading(hits[0].value[0]), ...hits.map(row)].join('<br>')
  return { ...tooltipStyle(), trigger: 'axis', appendTo: 'body', confine: false, formatter }
}

export const shown = (plot: Plot, runs: Run[]) => plot.series!.filter(s => runs[s.run - 1].shown)

export function distribution(plot: Plot, runs: Run[]) {
  const percentiles = [Math.log10(2), 1, 2, 3, 4, 5, 6]
  return mount(plot, () => ({
    grid: { left: 4, right: 16, top: 14, bottom: 26 },
    tooltip: tooltip(plot, x => quantity(x, plot.x.unit)),
    xAxis: { ...axis(plot.x, { customValues: percentiles }), max: 'dataMax', interval: 1 },
    yAxis: axis(plot.y),
    series: shown(plot, runs).map(s => line(s, s.line)),
  }))
}

export function frontier(plot: Plot, runs: Run[]) {
  const marks = (s: Series) => ({
    ...line(s, []),
    data: s.marks!.filter(m => runs[m.run - 1].shown).map(m => ({ name: m.name, value: m.at })),
    symbolSize: 10,
    labelLayout: { hideOverlap: true },
    lineStyle: { width: 0 },
    label: { show: true, position: 'top', color: colour('ink'), formatter: (h: Hit) => h.name },
  })
  const describe = (h: Hit) => `${format.encodeHTML(h.name)}: <b>${number(h.value[1])}</b> at ${number(h.value[0])}`
  return mount(plot, () => ({
    grid: { left: 4, right: 48, top: 44, bottom: 48 },
    legend: { show: plot.series!.length > 1, top: 0, selectedMode: false, textStyle: { color: colour('ink') } },
    tooltip: { ...tooltipStyle(), formatter: describe },
    xAxis: { ...axis(plot.x), name: plot.x.label, nameLocation: 'middle', nameGap: 28, nameTextStyle: { color: colour('soft') } },
    yAxis: axis(plot.y),
    series: plot.series!.flatMap(s => [{ ...line(s, s.line), showSymbol: false, silent: true }, marks(s)]),
  }))
}
