// The charts of the overview, drawn by uPlot from the history that the server keeps.
import { byId, call, count, element, latency, percent, size, timeOf } from './shared.js'
import uPlot from './uplot.js'

const compact = (number) => number.toLocaleString('en', { notation: 'compact', maximumSignificantDigits: 3 })
const powers = (base, exponents, ...factors) =>
  Array.from({ length: exponents }, (_, i) => factors.map((factor) => factor * base ** i)).flat()

/** `top`: the least value at the upper end of the axis. `steps`: the possible distances of its ticks. */
const whole = { format: count, tick: compact, top: 4, steps: powers(10, 13, 1, 2, 5) }
const units = {
  whole,
  rate: { ...whole, format: (rate) => `${count(rate)}/s`, tick: (rate) => `${compact(rate)}/s` },
  bytes: { format: size, top: 4096, steps: powers(2, 52, 1) },
  cores: { ...whole, format: percent, tick: percent, top: 10 },
  share: { format: percent, top: 100, isFixed: true, steps: [25, 50] },
  micros: { format: (micros) => `< ${latency(micros)}`, tick: latency, isLogarithmic: true }
}

/** A chart is shown if the history has its first series. */
const charts = [
  { title: 'Requests', unit: units.rate, series: { requests: 'All', errors: 'Errors' } },
  { title: 'Latency', unit: units.micros, series: { p50Micros: 'p50', p99Micros: 'p99' } },
  { title: 'Hit rate', unit: units.share, series: { hitPercent: 'Reads that found their key' } },
  { title: 'Clients', unit: units.whole, series: { clients: 'Connected', waitingClients: 'Blocked' } },
  { title: 'Writes', unit: units.rate, series: { writes: 'Entries, also of indexes' } },
  { title: 'Keys', unit: units.whole, series: { keys: 'Total' } },
  { title: 'Memory', unit: units.bytes, series: { residentBytes: 'Resident', usedBytes: 'In use' } },
  { title: 'CPU', unit: units.cores, series: { cpuPercent: 'Share of one core' } },
  { title: 'Storage', unit: units.bytes, series: { tableBytes: 'Tables', logBytes: 'Log' } }
]

const height = 150
const spanMsMin = 120_000
/** After this many steps without a point, the line is interrupted: the server did not run. */
const gapSteps = 3

let history = { times: [], series: {} }
let loadedFor
let isLoading = false
const plots = new Map()

const color = (name) => getComputedStyle(byId('charts')).getPropertyValue(name)
const chosenSpanMs = () => Number(byId('span').querySelector(':checked').value)

/** Asks for the points that the page lacks. */
export async function showCharts({ historyMs, visitor }) {
  const wantedFor = JSON.stringify(visitor)
  if (isLoading || (historyMs === history.times.at(-1) && wantedFor === loadedFor)) return
  isLoading = true
  // A failure also shows in the next state.
  const more = await call('history', wantedFor === loadedFor ? { after: String(history.times.at(-1)) } : {}, 10_000)
    .catch(() => undefined)
    .finally(() => {
      isLoading = false
    })
  if (more === undefined) return
  history = more.isWhole ? more : joined(history, more)
  loadedFor = wantedFor
  draw()
}

function joined(old, more) {
  const times = [...old.times, ...more.times]
  const start = times.findIndex((atMs) => atMs >= times.at(-1) - more.spanMs)
  const series = Object.entries(more.series).map(([name, values]) => [
    name,
    [...(old.series[name] ?? old.times.map(() => null)), ...values].slice(start)
  ])
  return { ...more, times: times.slice(start), series: Object.fromEntries(series) }
}

/** The columns that uPlot takes. */
function dataOf(names) {
  const { times, series, stepMs } = history
  const rows = times.flatMap((atMs, i) => {
    if (atMs < times.at(-1) - chosenSpanMs()) return []
    const row = [atMs / 1000, ...names.map((name) => series[name][i])]
    return atMs - times[i - 1] > gapSteps * stepMs ? [[(atMs - stepMs) / 1000], row] : [row]
  })
  return ['time', ...names].map((_, column) => rows.map((row) => row[column] ?? null))
}

function draw() {
  for (const chart of charts) {
    const names = Object.keys(chart.series)
    const isKnown = names[0] in history.series
    chart.figure.hidden = !isKnown
    if (!isKnown) continue
    if (!plots.has(chart)) plots.set(chart, plotOf(chart))
    plots.get(chart).setData(dataOf(names))
  }
}

function plotOf({ title, unit, series, figure }) {
  const area = figure.lastElementChild
  const style = { stroke: () => color('--note'), font: '11px system-ui, sans-serif', ticks: { show: false } }
  const grid = { stroke: () => color('--line'), width: 1 }
  const times = (_, ticks) => ticks.map((tick) => timeOf(1000 * tick, 'short'))
  const values = (_, ticks) => ticks.map((tick) => (tick === null ? '' : (unit.tick ?? unit.format)(tick)))
  const steps = unit.isLogarithmic ? { splits: decades, filter: (_, ticks) => ticks } : { incrs: unit.steps }
  const options = {
    width: area.clientWidth,
    height,
    padding: [8, 16, 0, 0],
    cursor: { y: false, drag: { x: false }, sync: { key: 'overview' } },
    legend: { markers: { width: 0, fill: (_, i) => `var(--series-${i})` } },
    scales: {
      x: { range: (_, first, last) => [Math.min(first, last - spanMsMin / 1000), last] },
      y: unit.isLogarithmic ? { distr: 3, range: logarithmicRange } : { range: (_, _min, max) => rangeOf(unit, max) }
    },
    axes: [
      {
        ...style,
        grid: { show: false },
        size: 24,
        space: 48,
        incrs: [60, 120, 300, 600, 900, 1800],
        values: times
      },
      { ...style, ...steps, grid, size: 56, space: 24, values }
    ],
    series: [
      { value: (_, seconds) => (seconds === null ? '' : timeOf(1000 * seconds)) },
      ...Object.values(series).map((label, i) => seriesOf(label, i + 1, unit))
    ]
  }
  const plot = new uPlot(options, dataOf(Object.keys(series)), area)
  Object.assign(plot.ctx.canvas, { role: 'img', ariaLabel: `Chart: ${title}` })
  new ResizeObserver(() => area.clientWidth > 0 && plot.setSize({ width: area.clientWidth, height })).observe(area)
  return plot
}

const seriesOf = (label, column, unit) => ({
  label,
  width: 1.5,
  stroke: () => color(`--series-${column}`),
  fill: () => (column === 1 && !unit.isLogarithmic ? color('--series-fill') : null),
  // A point between two gaps has no line.
  points: {
    show: false,
    size: 4,
    fill: () => color(`--series-${column}`),
    filter: ({ data: { [column]: all } }) => [...all.keys()].filter((i) => (all[i - 1] ?? all[i + 1] ?? null) === null)
  },
  // Without the pointer, the legend has the latest value.
  value: ({ data }, pointed, _column, at) => {
    const value = (at === null ? data[column].at(-1) : pointed) ?? null
    return value === null ? '–' : unit.format(value)
  }
})

const rangeOf = ({ top, isFixed }, max) => [0, isFixed ? top : Math.max(top, 1.1 * (max ?? 0))]

const logarithmicRange = (_, min, max) => [
  10 ** Math.floor(Math.log10(Math.min(min ?? 10, 10))),
  10 ** Math.ceil(Math.log10(Math.max(max ?? 1000, 1000)))
]

const decades = (_, _axis, min, max) => powers(10, 10, 1).filter((tick) => tick >= min && tick <= max)

for (const chart of charts) {
  chart.figure = element('figure', { hidden: true }, element('figcaption', {}, chart.title), element('div', {}))
  byId('charts').append(chart.figure)
}
byId('span').onchange = draw
matchMedia('(prefers-color-scheme: dark)').addEventListener('change', draw)
