// Writes the figures of bench/results/manual.json into the manual. A page marks each place with a line
// `<!-- figures: NAME -->` and a line `<!-- end of figures -->`, and the text between them is replaced.

import { titles as libraryTitles } from '../support/comparison.mjs'

export const resultFile = 'bench/results/manual.json'
export const pageFiles = ['README.md', 'docs/internals/performance.md']

const titles = {
  ...libraryTitles,
  process: 'a process starts, reads one value and ends',
  'set.p1': 'SET, one at a time',
  'get.p1': 'GET, one at a time',
  'set.p16': 'SET, 16 in flight',
  'get.p16': 'GET, 16 in flight',
  'incr.p16': 'INCR, 16 in flight',
  'hset.p16': 'HSET, 16 in flight',
  'zadd.p16': 'ZADD, 16 in flight',
  'eval.p16': 'a Lua script with three calls, 16 in flight',
  jobs: 'jobs of BullMQ, with varve in its process',
  killed: 'its process is killed',
  silent: 'it stops answering, as when its machine fails'
}

/** The README always has these rows, and also every other row in which varve loses. */
const headlines = [
  'fillrandom.c64',
  'fillsync.c1',
  'get.c1',
  'process',
  'set.p1',
  'get.p1',
  'set.p16',
  'jobs',
  'writes'
]

const grouped = (number) => number.toLocaleString('en-US').replaceAll(',', ' ')
const rounded = (number) => grouped(Number(number.toPrecision(3)))
const sizeOf = (bytes) => (bytes < 1000 ? `${bytes} bytes` : `${bytes / 1000} KB`)
const unique = (items) => [...new Set(items)]

const isLost = ({ varve, other }) => Number((varve / other).toFixed(2)) < 1
const ratioOf = (row) => (isLost(row) ? '**#**' : '#').replace('#', (row.varve / row.other).toFixed(2))
const titleOf = ({ name, valueBytes }) => (titles[name] ?? name) + (valueBytes ? `, ${sizeOf(valueBytes)}` : '')

const table = (head, rows) =>
  [`| ${head.join(' | ')} |`, `|${'---|'.repeat(head.length)}`, ...rows.map((row) => `| ${row.join(' | ')} |`)].join(
    '\n'
  )

const rates = (rows) =>
  table(
    ['operations a second', 'varve', 'compared with', 'its rate', 'ratio'],
    rows.map((row) => [titleOf(row), rounded(row.varve), row.rival, rounded(row.other), ratioOf(row)])
  )

function libraryRows({ writes, reads, start }) {
  const bySize = [...writes.rows, ...reads.rows].sort((a, b) => a.valueBytes - b.valueBytes)
  return [...bySize, ...start.rows]
}

function summary(sections) {
  const { server, queue, cluster } = sections
  const parts = { library: libraryRows(sections), server: server.rows, queue: queue.rows, cluster: cluster.rows }
  const isShown = (row) => isLost(row) || (headlines.includes(row.name) && !(row.valueBytes > 100))
  const rows = Object.entries(parts).flatMap(([part, all]) =>
    all.filter(isShown).map((row) => [`${part}: ${titleOf(row)}`, row.rival, ratioOf(row)])
  )
  return table(['workload', 'compared with', 'ratio'], rows)
}

function library(sections) {
  const data = sections.reads.dataSets.map(
    ({ entries, valueBytes }) => `${grouped(entries)} values of ${sizeOf(valueBytes)}`
  )
  const orders = grouped(sections.start.entries)
  return `${rates(libraryRows(sections))}

Reads are among ${data.join(' or ')}. The process opens a store with ${orders} objects.`
}

const server = ({ server, queue }) => `${rates([...server.rows, ...queue.rows])}

Each command chooses among ${grouped(server.entries)} keys or members. BullMQ adds ${grouped(queue.entries)} jobs and then runs them, 50 at a time.
After the commands, the process of varve has ${server.residentMB.varve} MB of resident memory, and that of Redis ${server.residentMB.redis} MB.`

const failover = ({ failover }) =>
  table(
    ['the leader fails', 'median', 'longest'],
    failover.failures.map(({ name, medianMs, longestMs }) => [
      titles[name],
      `${grouped(medianMs)} ms`,
      `${grouped(longestMs)} ms`
    ])
  )

function space({ space: { entries, valueBytes, liveBytes, phases } }) {
  const megabytes = (share) => `${rounded((share * liveBytes) / 1e6)} MB`
  const cells = {
    'most resident memory': ({ peakResidentMB }) => `${rounded(peakResidentMB)} MB`,
    'largest size of the files': ({ space, peakSpace }) => megabytes(Math.max(space, peakSpace)),
    'size of the files at rest': ({ space }) => megabytes(space),
    'written to disk, with log and compactions': ({ written }) => megabytes(written)
  }
  return table(
    [`${megabytes(1)} in ${grouped(entries)} values of ${sizeOf(valueBytes)}`, ...phases.map(({ name }) => name)],
    Object.entries(cells).map(([title, cellOf]) => [title, ...phases.map(cellOf)])
  )
}

/** The machines on which the sections were measured. The manual should have only one. */
export const machinesOf = (sections) =>
  unique(
    Object.values(sections).map(
      ({ machine: { cpu, cores, memoryGiB, system, node } }) =>
        `${cpu}, ${cores} cores, ${memoryGiB} GiB of memory, ${system}, Node.js ${node.slice(1)}`
    )
  )

function setup(sections) {
  const all = Object.values(sections)
  const versions = all.flatMap(({ versions }) => Object.entries(versions).map((pair) => pair.join(' ')))
  return [
    `- Machine: ${machinesOf(sections).join('; ')}`,
    `- Date: ${unique(all.map(({ date }) => date))
      .sort()
      .join(', ')}`,
    `- Versions: ${unique(versions).join(', ')}`
  ].join('\n')
}

const blocks = { summary, library, server, cluster: ({ cluster }) => rates(cluster.rows), failover, space, setup }

/** Returns the text of a page with the figures of the sections. */
export function withFigures(page, sections) {
  const isPlaceholder = Object.values(sections).some(({ isTrial }) => isTrial)
  const warning = isPlaceholder ? '**These figures are placeholders from a trial run, and mean nothing.**\n\n' : ''
  return page.replace(
    /^(<!-- figures: (\w+) -->)$.*?^(<!-- end of figures -->)$/gms,
    (_, begin, name, end) => `${begin}\n\n${warning}${blocks[name](sections)}\n\n${end}`
  )
}
