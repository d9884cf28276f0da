// Tests handles: small integers, of which stale and wrong ones are detected.
// asan: yes

import { expect, test } from 'vitest'
import native from '#native'
import { Database, idOf, lifeOf } from './support/database.ts'
import { failure, stepped } from './support/jobs.ts'

const executor = native.steppedExecutor(0)
const fs = native.memoryFileSystem()
const engine = native.createEngine(executor, fs, 1 << 20)

test('a handle is a positive 31-bit integer', () => {
  for (const handle of [executor, fs, engine]) {
    expect(handle).toBeGreaterThan(0)
    expect(handle).toBeLessThan(2 ** 31)
    expect(Number.isInteger(handle)).toBe(true)
  }
})

test('handles of another kind, released handles and other numbers throw', () => {
  const memtable = native.createMemtable(engine, 1000)
  for (const wrong of [fs, executor, 0, -1, 1.5, 2 ** 31, 2 ** 40, Number.NaN]) {
    const error = failure(() => native.memtableStats(wrong as native.Memtable))
    expect(error).toMatchObject({ code: 'INVALID_ARGUMENT', message: 'memtable must be a live Memtable handle' })
  }
  expect(native.memtableStats(memtable).entries).toBe(0)
  native.release(memtable)
  expect(failure(() => native.memtableStats(memtable)).code).toBe('INVALID_ARGUMENT')
  expect(failure(() => native.release(memtable)).code).toBe('INVALID_ARGUMENT')
})

test('the number of a released handle is not reused for a long time', () => {
  const stale = native.createMemtable(engine, 64)
  native.release(stale)
  for (let i = 0; i < 20_000; i++) {
    const memtable = native.createMemtable(engine, 64)
    expect(memtable).not.toBe(stale)
    native.release(memtable)
  }
  expect(failure(() => native.memtableStats(stale)).code).toBe('INVALID_ARGUMENT')
})

test('there are at most 262,144 handles, and release makes room for new ones', () => {
  const handles: native.FileSystem[] = []
  const error = failure(() => {
    for (;;) handles.push(native.posixFileSystem())
  })
  expect(error.code).toBe('TOO_LARGE')
  expect(handles.length).toBeGreaterThan(260_000)
  for (const handle of handles) native.release(handle)
  native.release(native.posixFileSystem())
})

test('objects that an engine uses stay alive after the release of their handles', () => {
  const ownExecutor = native.steppedExecutor(0)
  const ownFs = native.memoryFileSystem()
  const owner = native.createEngine(ownExecutor, ownFs, 1 << 20)
  native.release(ownExecutor)
  native.release(ownFs)
  const memtable = native.createMemtable(owner, 1000)
  native.setView(owner, memtable, [], [])
  native.release(memtable)
  expect(native.getText(owner, 0, 'key', -1, 0, 2)).toBe(-1)
  native.release(owner)
})

test.each([
  { kilobytes: 100, tasks: 0 },
  { kilobytes: 4_000, tasks: 1 }
])('a memtable of $kilobytes kB that nothing uses any more leaves $tasks tasks to a thread', ({ kilobytes, tasks }) => {
  const ownExecutor = native.steppedExecutor(0)
  const ownFs = native.memoryFileSystem()
  stepped(ownExecutor, native.makeDirectory(ownExecutor, ownFs, '/d'))
  const database = new Database(ownExecutor, ownFs, '/d')
  database.openWal()
  const segment = stepped(ownExecutor, native.createSegment(database.engine, database.path('1.wal'), 1 << 16))
  native.activateSegment(database.engine, segment, 1, idOf(1), lifeOf(1))
  while (native.step(ownExecutor));
  for (let i = 0; i < kilobytes / 50; i++) database.write({ put: `${i}`, value: 'v'.repeat(50_000) })
  const { memtable } = database
  database.memtable = native.createMemtable(database.engine, 1 << 20)
  database.show()
  native.release(memtable)
  let steps = 0
  while (native.step(ownExecutor)) steps++
  expect(steps).toBe(tasks)
})
