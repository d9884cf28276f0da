// Draws comparisons as an SVG with one row for each workload. The left side shows varve's speed as a ratio to the best
// other store; the right side shows its longest gap of the event loop. The same input always gives the same bytes.

const width = 1000
const labelsEnd = 226
const speed = { start: 240, end: 560 }
const figuresStart = 570
const gap = { start: 810, end: 930 }
const top = 64
const rowHeight = 15
const headingHeight = 28
const barHeight = 10
const gapGoalMs = 10

// Colour-blind readers can tell the two colours apart, on light and dark backgrounds.
const style = `
  .ground { fill: #ffffff } text { fill: #24292f; font: 12px system-ui, sans-serif } .quiet { fill: #57606a }
  .title { font-size: 15px; font-weight: 600 } .heading { font-weight: 600 } .line { stroke: #d0d7de }
  .mark { stroke: #24292f; stroke-dasharray: 3 3 } .good { fill: #4c7fb8 } .bad { fill: #d9480f }
  @media (prefers-color-scheme: dark) {
    .ground { fill: #0d1117 } text { fill: #e6edf3 } .quiet { fill: #9198a1 } .line { stroke: #30363d }
    .mark { stroke: #e6edf3 }
  }`

const escapes = { '&': '&amp;', '<': '&lt;', '>': '&gt;', '"': '&quot;' }
const escaped = (text) => String(text).replace(/[&<>"]/g, (character) => escapes[character])
const at = (number) => String(Math.round(number * 10) / 10)

function text(x, y, content, { kind = '', anchor = 'start' } = {}) {
  const attributes = `${kind && ` class="${kind}"`}${anchor === 'start' ? '' : ` text-anchor="${anchor}"`}`
  return `<text x="${at(x)}" y="${at(y)}"${attributes}>${escaped(content)}</text>`
}

const line = (x, bottom, kind) => `<line class="${kind}" x1="${at(x)}" y1="${top}" x2="${at(x)}" y2="${at(bottom)}"/>`

function bar(from, to, baseline, isGood) {
  const place = `x="${at(Math.min(from, to))}" y="${at(baseline - barHeight + 1)}"`
  const size = `width="${at(Math.max(1, Math.abs(to - from)))}" height="${barHeight}"`
  return `<rect ${place} ${size} class="${isGood ? 'good' : 'bad'}"/>`
}

export function shortNumber(number) {
  if (number >= 999_500) return `${(number / 1e6).toFixed(2)} M`
  if (number >= 10_000) return `${Math.round(number / 1000)} k`
  return number >= 1000 ? `${(number / 1000).toFixed(1)} k` : String(Math.round(number))
}

/** A logarithmic axis from the first mark to the last. Values beyond them are drawn at its ends. */
function axisOf({ start, end }, marks, goal, unit) {
  const [least, most] = [marks[0], marks.at(-1)]
  const share = (value) => Math.log(Math.min(Math.max(value, least), most) / least) / Math.log(most / least)
  const place = (value) => start + (end - start) * share(value)
  const draw = (bottom) =>
    marks.flatMap((value) => [
      line(place(value), bottom, value === goal ? 'mark' : 'line'),
      text(place(value), bottom + 14, `${value}${unit}`, { kind: 'quiet', anchor: 'middle' })
    ])
  return { place, draw }
}

const ratios = axisOf(speed, [0.5, 1, 2, 4, 8, 16], 1, '×')
const gaps = axisOf(gap, [1, gapGoalMs, 100], gapGoalMs, ' ms')

function drawRow({ title, varve, best, ratio, gapMs }, y) {
  const rate = `${shortNumber(varve)}/s`
  const shapes = [
    text(labelsEnd, y, title, { anchor: 'end' }),
    text(figuresStart, y, ratio === undefined ? rate : `${rate}, ${ratio.toFixed(2)}× ${best}`)
  ]
  if (ratio !== undefined) shapes.push(bar(ratios.place(1), ratios.place(ratio), y, ratio >= 1))
  // The caller of a synchronous method blocks the event loop on purpose.
  if (gapMs === undefined || title.includes('Sync')) return shapes
  return [...shapes, bar(gap.start, gaps.place(gapMs), y, gapMs <= gapGoalMs), text(gap.end + 8, y, `${at(gapMs)} ms`)]
}

function svgOf(heading, height, shapes) {
  const parts = [
    `<rect class="ground" width="${width}" height="${at(height)}" rx="6"/>`,
    text(20, 28, heading, { kind: 'title' }),
    ...shapes
  ]
  const box = `viewBox="0 0 ${width} ${at(height)}" role="img" aria-label="${heading}"`
  return `<svg xmlns="http://www.w3.org/2000/svg" ${box}>\n<style>${style}\n</style>\n${parts.join('\n')}\n</svg>\n`
}

/** Returns the SVG of `comparisons` (comparison.mjs). */
export function drawPicture(groups) {
  const heading = 'varve and the best other store in each workload'
  const shapes = []
  let y = top - headingHeight / 2
  for (const { title, rows } of groups) {
    y += headingHeight
    shapes.push(text(labelsEnd, y, title, { kind: 'heading', anchor: 'end' }))
    for (const row of rows) {
      y += rowHeight
      shapes.push(...drawRow(row, y))
    }
  }
  const [bottom, height] = [y + 8, y + 36]
  return svgOf(heading, height, [
    text(speed.start, top - 10, 'operations a second, divided by those of the other store', { kind: 'quiet' }),
    text(gap.start, top - 10, 'longest gap of the event loop', { kind: 'quiet' }),
    ...ratios.draw(bottom),
    ...gaps.draw(bottom),
    ...shapes
  ])
}
