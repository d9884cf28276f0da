// Writes the figures of bench/results/manual.json into the manual. A page marks each place with a line
// `<!-- figures: NAME -->` and a line `<!-- end of figures -->`, and the text between them is replaced.

import { titles as libraryTitles } from '../../support/comparison.mjs'
import { usualSections } from './sections.mjs'

export const resultFile = 'bench/results/manual.json'
export const pageFiles = ['README.md', 'docs/internals/performance.md', 'docs/deploy/sizing.md']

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
  load: 'a load in the order of the keys',
  overwrites: 'random overwrites, 64 in flight',
  'gets.c1': 'gets, one at a time',
  'gets.c64': 'gets, 64 in flight',
  getMany: '`getMany` of 100 keys',
  absent: 'gets of absent keys, 64 in flight',
  ranges: 'ranges of 20 entries, 16 in flight',
  scans: 'scans of 100 000 entries',
  popular: 'gets of popular keys, 64 in flight',
  mixed: 'popular keys, half of them puts, 64 in flight',
  jobs: 'jobs of BullMQ, with varve in its process',
  'jobs.new': 'jobs of BullMQ, on a new server',
  'jobs.warm': 'jobs of BullMQ, on a server that has run as many before',
  killed: 'its process is killed',
  silent: 'it stops answering, as when its machine fails'
}

const rivalsOfCores = { valkey: 'Valkey', kvrocks: 'Kvrocks' }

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

const rowsOnDisk = (sections, disk) => sections.beyond_memory?.rows.filter((row) => row.disk === disk) ?? []

/** The lines of the README's table, by the part of varve. A workload belongs to the first line of its part that takes it. */
const summaryLines = {
  library: {
    'puts, 64 in flight': ({ name }) => /^fill.*c64$/.test(name),
    'synced puts, one at a time': ({ name }) => name.startsWith('fill'),
    'reads of 100 bytes': ({ valueBytes }) => valueBytes === 100,
    'reads of 16 KB': ({ valueBytes }) => valueBytes !== undefined,
    'the start of a process': ({ name }) => name === 'process',
    'more data than memory': () => true
  },
  server: {
    'GET and SET': ({ name }) => /^[gs]et\./.test(name),
    'counters, collections, scripts, BullMQ': ({ rival }) => rival === 'Redis',
    'more data than memory': () => true
  },
  'a model of a server with I/O threads': { 'GET, SET, INCR, HSET': () => true },
  cluster: { 'writes and reads': () => true }
}

const storeOf = (rival) =>
  rival.includes('rocksdb') ? 'RocksDB' : ({ 'better-sqlite3': 'SQLite', 'classic-level': 'LevelDB' }[rival] ?? rival)

function rangeOf(rows) {
  const sorted = rows.toSorted((a, b) => a.varve / a.other - b.varve / b.other)
  return unique([sorted[0], sorted.at(-1)].map(ratioOf)).join(' to ')
}

function summary(sections) {
  const rowsOf = (...names) => names.flatMap((name) => sections[name]?.rows ?? [])
  const parts = {
    library: [...libraryRows(sections), ...rowsOf('beyond_memory')],
    server: rowsOf('server', 'queue', 'large_server'),
    'a model of a server with I/O threads': coresRows(sections),
    cluster: rowsOf('cluster')
  }
  const lines = Object.entries(summaryLines).flatMap(([part, takes]) => {
    const titles = Object.keys(takes)
    return titles.flatMap((title) => {
      const rows = parts[part].filter((row) => titles.find((first) => takes[first](row)) === title)
      const rivals = unique(rows.map(({ rival }) => storeOf(rival))).join(', ')
      return rows.length === 0 ? [] : [[`${part}: ${title}`, rivals, rangeOf(rows)]]
    })
  })
  return table(['workloads', 'compared with', 'ratio'], lines)
}

function coresSummary({ cores }) {
  if (cores === undefined) return ''
  const gains = cores.results.filter(({ server }) => server === 'varve').map(({ gain }) => gain)
  const [least, most] = [Math.min(...gains), Math.max(...gains)].map((gain) => gain.toFixed(1))
  return `In the model, [${cores.threads[1]} threads](docs/deploy/sizing.md#cores) give a single server ${least} to ${most} times its rate with one, for clients of Redis. A cluster gains less.\n\n`
}

function writtenSummary({ steady_writes }) {
  if (steady_writes === undefined) return unmeasured('steady_writes')
  const figuresOf = (name) => steady_writes.stores.map((store) => store[name].toFixed(1))
  const [[own, other], [afterwards]] = ['written', 'afterwards'].map(figuresOf)
  return `Under steady overwrites of ${sizeOf(steady_writes.valueBytes)}, varve writes ${own} bytes to the disk for each byte put, and RocksDB ${other}.
When the writes have ended, varve writes ${afterwards} times the size of the data once more, to free space.`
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

const unmeasured = (names) =>
  `These figures are not measured yet. \`npm run bench -- manual --only=${names}\` adds them.`
const kilobytes = (bytes) => `${rounded(Math.round(bytes / 10) / 100)} KB`

function beyondMemory(sections) {
  if (sections.beyond_memory === undefined) return unmeasured('beyond_memory')
  const { entries, valueBytes, memoryMiB, failures = [] } = sections.beyond_memory
  const notes = failures.map(({ store, message }) => ` ${store} is missing from the later rows. ${message}`)
  const cost = (cpuUs, readBytes) => `${rounded(cpuUs)} µs, ${kilobytes(readBytes)}`
  const tableOf = (disk, title) =>
    table(
      [title, 'varve', 'its cost', 'compared with', 'its rate', 'its cost', 'ratio'],
      rowsOnDisk(sections, disk).map((row) => [
        titleOf(row),
        rounded(row.varve),
        cost(row.cpuUs, row.readBytes),
        row.rival,
        rounded(row.other),
        cost(row.otherCpuUs, row.otherReadBytes),
        ratioOf(row)
      ])
    )
  return `Each store has ${grouped(entries)} values of ${sizeOf(valueBytes)}, and ${grouped(memoryMiB)} MiB of memory.${notes.join('')}

${tableOf('local', 'operations a second')}

${tableOf('gp3', 'with 3 000 IOPS and 125 MiB/s')}`
}

function steadyWrites(sections) {
  if (sections.steady_writes === undefined) return unmeasured('steady_writes')
  const { entries, valueBytes, stores } = sections.steady_writes
  const cells = {
    'rate of the puts': ({ putMBps }) => `${putMBps} MB/s`,
    'bytes written for each byte put': ({ written }) => written.toFixed(1),
    'written once after the last put': ({ afterwards }) => `${afterwards.toFixed(1)} times the data`,
    'largest size of the files': ({ peakSpace }) => `${peakSpace.toFixed(1)} times the data`
  }
  return table(
    [`${grouped(entries)} values of ${sizeOf(valueBytes)}`, ...stores.map(({ name }) => name)],
    Object.entries(cells).map(([title, cellOf]) => [title, ...stores.map(cellOf)])
  )
}

function largeServer(sections) {
  if (sections.large_server === undefined) return unmeasured('large_server')
  const { entries, memoryMiB, diskMB, rows } = sections.large_server
  return `${rates(rows)}

Each server has ${grouped(memoryMiB)} MiB of memory, and ${grouped(entries)} strings and as many hashes of 500 bytes each. There are a tenth as many lists and sorted sets.
The files of varve take ${rounded(diskMB.varve)} MB, and those of Kvrocks ${rounded(diskMB.Kvrocks)} MB.`
}

/** The rows of `cores` with many threads, beside the faster of the two rivals. */
function coresRows({ cores }) {
  const rivalsOf = (row) =>
    cores.results.filter(({ server, command }) => command === row.command && rivalsOfCores[server] !== undefined)
  return (cores?.results ?? [])
    .filter(({ server }) => server === 'varve')
    .map((row) => {
      const [best] = rivalsOf(row).sort((a, b) => b.many - a.many)
      return { name: row.command, varve: row.many, rival: rivalsOfCores[best.server], other: best.many }
    })
}

function cores(sections) {
  if (sections.cores === undefined) return unmeasured('cores')
  const { share, clients, threads, results } = sections.cores
  const [few, many] = threads
  const names = {
    varve: 'varve',
    tls: 'varve, TLS',
    line: 'varve, line protocol',
    leader: 'varve, leader of three',
    ...rivalsOfCores
  }
  const order = unique(results.map(({ command }) => command))
  const rows = results
    .toSorted((a, b) => order.indexOf(a.command) - order.indexOf(b.command))
    .map((row) => [
      row.command,
      names[row.server],
      rounded(row.few),
      rounded(row.many),
      row.gain.toFixed(2),
      `${row.fewBusiestUs.toFixed(1)} and ${row.manyBusiestUs.toFixed(1)} µs`
    ])
  return `${table(['requests a second', 'server', `${few} thread`, `${many} threads`, 'gain', 'busiest thread'], rows)}

${grouped(clients)} connections send one request at a time, and each thread has 1/${share} of a core.`
}

function replace(sections) {
  if (sections.replace === undefined) return unmeasured('replace')
  const { dataBytes, memoryMiB, perSecond, valueBytes, sentBytes, sentRatio, before, during, lost } = sections.replace
  const { catchUpSeconds, pauseSeconds } = sections.replace
  const gigabytes = (bytes) => `${rounded(bytes / 1e9)} GB`
  const times = (figure) => `${rounded(before[figure])} ms before the transfer, ${rounded(during[figure])} ms during it`
  const load = `${grouped(perSecond)} writes of ${sizeOf(valueBytes)} a second`
  return table(
    [`${gigabytes(dataBytes)} of data, ${grouped(memoryMiB)} MiB of memory`, load],
    [
      [
        'sent to the new member',
        `${gigabytes(sentBytes)}, or ${sentRatio.toFixed(2)} times the data and the new writes`
      ],
      ['time until it votes', `${rounded(catchUpSeconds)} s`],
      ['pause of the writes', `${rounded(pauseSeconds)} s`],
      ['99th percentile of the other writes', times('p99Ms')],
      ['longest of them', times('longestMs')],
      ['acknowledged writes that a member lacks', grouped(Math.max(...lost))]
    ]
  )
}

function capacity(sections) {
  const names = ['capacity_1kb', 'capacity_16b', 'capacity_5kb']
  const measured = names.flatMap((name) => sections[name] ?? [])
  const missing = names.filter((name) => sections[name] === undefined)
  if (measured.length === 0) return unmeasured(missing)
  const databases = measured.flatMap(({ databases }) => databases)
  const gigabytes = (megabytes) => `${rounded(megabytes / 1000)} GB`
  const cells = {
    'size of the keys': ({ keyBytes }) => sizeOf(keyBytes),
    'size of the files at rest': ({ diskMB }) => gigabytes(diskMB),
    'largest size of the files': ({ diskMB, peakDiskMB }) => gigabytes(Math.max(diskMB, peakDiskMB)),
    'number of files': ({ files }) => grouped(files),
    'most memory, without the page cache': ({ peakMiB }) => `${grouped(peakMiB)} MiB`,
    '`open`': ({ openMs }) => `${grouped(openMs)} ms`,
    '`open` after a kill': ({ openAfterKillMs }) => `${grouped(openAfterKillMs)} ms`,
    'disk reads for a get': ({ getReads }) => getReads.toFixed(2),
    'read for a get': ({ getBytes }) => kilobytes(getBytes),
    'random overwrites a second': ({ overwritesPerSecond }) => rounded(overwritesPerSecond),
    'bytes written for each byte put': ({ writeFactor }) => writeFactor?.toFixed(1) ?? 'not measured',
    '`verify`': ({ verifySeconds }) => `${rounded(verifySeconds)} s`,
    'a full backup to the same disk': ({ backupSeconds }) =>
      backupSeconds === undefined ? 'not measured' : `${rounded(backupSeconds)} s`
  }
  const head = databases.map(({ entries, valueBytes }) => `${rounded(entries / 1e6)} million of ${sizeOf(valueBytes)}`)
  const figures = table(
    [`values, in ${unique(measured.map(({ memoryMiB }) => memoryMiB)).join(' or ')} MiB of memory`, ...head],
    Object.entries(cells).map(([title, cellOf]) => [title, ...databases.map(cellOf)])
  )
  return missing.length === 0 ? figures : `${figures}\n\n${unmeasured(missing).replace('These', 'Further')}`
}

const machinesOfAll = (sections) =>
  unique(
    sections.map(
      ({ machine: { cpu, cores, memoryGiB, system, node } }) =>
        `${cpu}, ${cores} cores, ${memoryGiB} GiB of memory, ${system}, Node.js ${node.slice(1)}`
    )
  )

/** The machines of the usual sections, and of those that run only if they are named. Each list should have at most one. */
export function machinesOf(sections) {
  const of = (isUsual) =>
    machinesOfAll(
      Object.keys(sections)
        .filter((name) => usualSections.includes(name) === isUsual)
        .map((name) => sections[name])
    )
  return { usual: of(true), long: of(false) }
}

function setup(sections) {
  const { usual, long } = machinesOf(sections)
  const differs = long.some((machine) => !usual.includes(machine))
  const all = Object.values(sections)
  const versions = all.flatMap(({ versions }) => Object.entries(versions).map((pair) => pair.join(' ')))
  return [
    `- Machine: ${usual.join('; ')}`,
    ...(differs ? [`- Machine of the long benchmarks: ${long.join('; ')}`] : []),
    `- Date: ${unique(all.map(({ date }) => date))
      .sort()
      .join(', ')}`,
    `- Versions: ${unique(versions).join(', ')}`
  ].join('\n')
}

const blocks = {
  summary: (sections) => `${summary(sections)}\n\n${coresSummary(sections)}${writtenSummary(sections)}`,
  library,
  server,
  cluster: ({ cluster }) => rates(cluster.rows),
  failover,
  space,
  steady_writes: steadyWrites,
  large_server: largeServer,
  cores,
  beyond_memory: beyondMemory,
  replace,
  capacity,
  setup
}

/** Returns the text of a page with the figures of the sections. */
export function withFigures(page, sections) {
  const isPlaceholder = Object.values(sections).some(({ isTrial }) => isTrial)
  const warning = isPlaceholder ? '**These figures are placeholders from a trial run, and mean nothing.**\n\n' : ''
  return page.replace(
    /^(<!-- figures: (\w+) -->)$.*?^(<!-- end of figures -->)$/gms,
    (_, begin, name, end) => `${begin}\n\n${warning}${blocks[name](sections)}\n\n${end}`
  )
}
