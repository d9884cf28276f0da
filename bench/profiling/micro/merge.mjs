// Measures a compaction job that merges overlapping tables into one, in memory and on the calling thread. This includes
// reading the blocks, the k-way merge, dropping old versions, and writing the new table. Each table has 10,000 entries.
// The keys are distributed at random, so that the merge switches between the tables all the time. In the "overwritten"
// case all tables have the same keys, and only the newest version of each is kept.

import native from '#native'
import { Core, frameOf } from '../../support/core.mjs'
import { makeRandom, makeValues, shuffled } from '../../support/data.mjs'

const tableEntries = 10_000

function tablesOf(core, parts, value) {
  return parts.map((numbers) => {
    core.write(frameOf(numbers.toSorted(), value))
    const memtable = core.freeze()
    const table = core.open(core.flush([memtable], {}))
    native.release(memtable)
    return table
  })
}

function makeCase(core, { name, parts, value, survivors }) {
  // Newest first, as in the compactions of a database.
  const tables = tablesOf(core, parts, value).reverse()
  const call = () => {
    const merged = core.merge(tables)
    if (merged.entries !== survivors) throw new Error(`${merged.entries} entries are left.`)
    core.remove(merged)
  }
  return { name, units: parts.length * tableEntries, unit: 'entry', call }
}

export function suite() {
  const random = makeRandom()
  const value = makeValues(random)
  const core = new Core(64 << 20)
  const distribute = (count) => {
    const numbers = shuffled(count * tableEntries, random)
    return Array.from({ length: count }, (_, i) => numbers.subarray(i * tableEntries, (i + 1) * tableEntries))
  }
  const same = Array.from({ length: 4 }, () => distribute(1)[0])
  const cases = [
    ...[2, 4, 12].map((count) => ({
      name: `${count} tables`,
      parts: distribute(count),
      survivors: count * tableEntries
    })),
    { name: '4 tables, overwritten', parts: same, survivors: tableEntries }
  ].map((one) => makeCase(core, { ...one, value }))
  return { cases, close: () => core.close() }
}
