// Writes, flushes, compacts, scans and replays a database with the functions of the addon.
// asan: yes

import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import native from '#native'
import { scratch } from '../support/directory.ts'
import { Database, idOf, lifeOf, nameOf, openIn, readAll } from './support/database.ts'
import { done } from './support/jobs.ts'

const executor = native.threadExecutor(2, 1)
const workDirectory = scratch()

describe.each([
  { name: 'posix', make: () => openIn(executor, native.posixFileSystem(), join(workDirectory, 'db')) },
  { name: 'memory', make: () => openIn(executor, native.memoryFileSystem(), '/db') }
])('$name', ({ make }) => {
  test('reads the same data after writes, flush, compaction and replay', async () => {
    const database = await make()
    for (let i = 0; i < 300; i++) database.write({ put: nameOf(i), value: `first ${i}` })
    await done(native.syncJob(database.engine))
    const { outputs } = await database.flush(10)
    expect(outputs).toMatchObject([{ file: 0, properties: { entries: 300, sequenceFirst: 1, sequenceLast: 300 } }])
    expect(outputs[0]?.properties.keyFirst).toEqual(Buffer.from(`\0${nameOf(0)}`))
    for (let i = 0; i < 300; i += 2) database.write({ put: nameOf(i), value: `second ${i}` })
    database.write({ del: nameOf(1) }, { delRange: [nameOf(100), nameOf(200)] })
    await database.flush(11)
    for (let i = 0; i < 300; i += 3) database.write({ put: nameOf(i), value: `third ${i}` })

    const expected: [string, string][] = []
    for (let i = 0; i < 300; i++) {
      const deleted = i === 1 || (i >= 100 && i < 200)
      if (i % 3 === 0) expected.push([nameOf(i), `third ${i}`])
      else if (!deleted) expected.push([nameOf(i), i % 2 === 0 ? `second ${i}` : `first ${i}`])
    }
    const check = (engine: native.Engine): void => {
      for (const flags of [0, 1]) {
        const scan = native.openScan(engine, 0, flags, null, null, -1, 0)
        expect(readAll(scan, 7)).toEqual(flags ? expected.toReversed() : expected)
        native.release(scan)
      }
      for (const [key, value] of expected) expect(native.getText(engine, 0, key, -1, 0, 2)).toBe(value)
      expect(native.has(engine, 0, nameOf(1), -1, 0, 2)).toBe(-1)
    }
    check(database.engine)
    const { entriesIn, entriesOut, entriesDropped } = await database.compact([20, 21, 22])
    expect(entriesIn).toBe(entriesOut + entriesDropped)
    check(database.engine)
    expect(native.engineStats(database.engine).blockBytesRead).toBeGreaterThan(0)
    await replayAndCheck(database, check)
  })
})

/** Opens the files of `database` a second time, from its tables and its log. */
async function replayAndCheck(database: Database, check: (engine: native.Engine) => void): Promise<void> {
  const before = native.walState(database.engine)
  const flushed = { flushedIndex: 451, flushedTerm: 1, flushedSequence: 452, flushedTimeMs: 1000 }
  const again = new Database(executor, database.fs, database.directory)
  const segment = await done(native.createSegment(again.engine, database.path('2.wal'), 1 << 16))
  const result = await done(
    native.replayJob(again.engine, {
      segments: [{ path: database.path('1.wal'), number: 1, id: idOf(1) }],
      ...flushed,
      syncedIndex: 0,
      memtable: again.memtable,
      isOwner: true
    })
  )
  const request = { segment, number: 2, id: idOf(2), life: lifeOf(2), flushedIndex: flushed.flushedIndex }
  expect(await done(native.restartJob(again.engine, request))).toEqual([])
  expect(result).toMatchObject({ index: before.index, sequence: before.sequence, cut: null, unused: [] })
  expect(native.walState(again.engine).syncedIndex).toBe(result.index)
  expect(native.memtableStats(again.memtable).entries).toBe(100)
  again.levels = database.levels
  again.show()
  check(again.engine)
  again.write({ put: 'more', value: 'goes on' })
  expect(again.text('more')).toBe('goes on')
  expect(native.segmentBytes(segment)).toBeGreaterThan(0)
  expect(native.dropSegments(again.engine, before.index)).toContain(database.path('1.wal'))
  const lines = await done(native.describeSegment(executor, database.fs, database.path('2.wal')))
  expect(lines.split('\n').length).toBeGreaterThan(2)
}
