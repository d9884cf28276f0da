// Runs one load of slow-loads.mjs on one build, and writes its figures to the file `out`.

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { schedule, slowLoads } from './slow-loads.mjs'

const { checkout, path, name, out } = JSON.parse(process.argv[2])
const { open } = await import(pathToFileURL(join(checkout, 'dist', 'lib', 'index.js')).href)
const { prepare, write, read } = slowLoads[name]
const db = await open(path)

function counts() {
  const { background, reads, levels } = db.stats()
  return {
    tableBytes: background.flushBytes + background.compactionBytesWritten,
    keptBytes: levels.reduce((sum, { bytes }) => sum + bytes, 0),
    entries: reads.entriesScanned,
    filters: reads.filterChecks,
    blocks: reads.cacheHits + reads.cacheMisses
  }
}

// The statistics also count the samples of background work, so they are taken around each read.
const work = { entries: 0, filters: 0, blocks: 0 }
async function countRead(step) {
  const before = counts()
  await read(db, step)
  const after = counts()
  for (const figure of Object.keys(work)) work[figure] += after[figure] - before[figure]
}

await prepare(db)
await db.compact()
const prepared = counts()
for (let step = 0; step < schedule.steps; step++) {
  // A process that has fallen behind does not catch up, because its database would then be busy.
  const pause = sleep(schedule.stepMs)
  await write(db, step)
  if (read) await countRead(step)
  await pause
}
await db.drain()
const { tableBytes, keptBytes } = counts()
await db.close()
writeFileSync(out, JSON.stringify({ tableBytes: tableBytes - prepared.tableBytes, keptBytes, ...work }))
