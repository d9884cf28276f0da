// After an error of the disk has ended, a database recovers without a new open.
import { expect, test, vi } from 'vitest'
import native from '#native'
import { timers } from '../../../lib/base/timers.ts'
import { Database } from '../../../lib/database/database.ts'
import { ServedIndexes } from '../../../lib/database/served-indexes.ts'
import type { OpenOptions } from '../../../lib/index.ts'
import { IndexedSpace } from '../../../lib/indexes/local/indexed-space.ts'
import { filesOf, Machine, machineWith, useMachineTime } from '../support/machine.ts'

const [opens, reads, names] = [1, 2, 32]
const ioError = { code: 'VARVE_IO_ERROR' }
const options = { valueEncoding: 'json', blockCacheBytes: 0 } as const

async function filled(count = 300, more: OpenOptions = {}) {
  useMachineTime()
  const machine = new Machine(1)
  const onError = vi.fn()
  const db = await machine.run(machine.open({ ...options, ...more, events: { 'background-error': onError } }))
  const run = machine.run.bind(machine)
  const fill = () =>
    run(db.batch(Array.from({ length: count }, (_, n) => ({ type: 'put', key: `k${n}`, value: { n } as never }))))
  await fill()
  await run(db.compact())
  return {
    ...{ machine, db, run, fill, onError },
    put: (n: number) => run(db.put('new', { n } as never)),
    fail: (operations: number) => native.memoryFaults(machine.fs, { atCall: 1, forever: true, operations }),
    failOnce: (operations: number, atCall = 1) => native.memoryFaults(machine.fs, { atCall, operations }),
    heal: () => native.memoryFaults(machine.fs, null),
    [Symbol.asyncDispose]: () => run(db.close())
  }
}

test('an open that succeeds despite a failed read has its spaces and indexes', async () => {
  const { machine, db, run } = await filled()
  await run(db.space('named').put('a', 'b'))
  await run(db.index('n', 'n').ready)
  await run(db.compact().then(() => db.close()))
  const files = await filesOf(machine)
  let opened = 0
  for (let atCall = 1; atCall < 60 && opened < 3; atCall++) {
    const copy = machineWith(files)
    native.memoryFaults(copy.fs, { atCall, forever: true, operations: reads })
    const again = await copy.run(copy.open(options)).catch((error) => void expect(error).toMatchObject(ioError))
    native.memoryFaults(copy.fs, null)
    if (again === undefined) continue
    await using _ = { [Symbol.asyncDispose]: () => copy.run(again.close()) }
    expect([again.spaces(), again.indexes()]).toEqual([['named'], ['n']])
    opened++
  }
  expect(opened).toBe(3)
})

test.each(['failOnce', 'fail'] as const)('a later load of the names stores no I/O error (%s)', async (kind) => {
  await using scene = await filled()
  const { db, run } = scene
  await run(db.space('named').put('a', 'b'))
  await run(db.flush())
  scene[kind](reads)
  await run(Database.componentsOf(db).spaces.load())
  scene.heal()
  expect(db.spaces()).toEqual(['named'])
})

test.each([16 << 10, 1 << 20])(
  'a build survives one failed read, with memtables of %i bytes',
  async (memtableBytes) => {
    for (let atCall = 1; atCall < 25; atCall++) {
      await using scene = await filled(300, { memtableBytes })
      scene.failOnce(reads, atCall)
      const index = scene.db.index('n', 'n', { unique: true })
      await scene.run(index.ready)
      scene.heal()
      expect(await scene.run(index.verify())).toMatchObject({ ok: true, entries: 300 })
    }
  }
)

test.each(['read', 'put', 'pause'])('a build rejects while the fault lasts, and continues at a %s', async (next) => {
  await using scene = await filled()
  const { db, run, put } = scene
  const index = db.index('n', 'n', { unique: true })
  scene.fail(reads)
  await expect(run(index.ready)).rejects.toMatchObject(ioError)
  scene.heal()
  if (next === 'read') expect(await run(index.get(7))).toEqual({ n: 7 })
  else if (next === 'put') await expect(put(299)).rejects.toThrow('is not built')
  else await scene.machine.sleep(1000)
  await expect(put(299)).rejects.toMatchObject({ code: 'VARVE_DUPLICATE_KEY' })
  await put(-1)
  expect(await run(index.ready.then(() => index.verify()))).toMatchObject({ ok: true, entries: 301 })
})

test('close ends the pause of a build', async () => {
  const { machine, db, run, fail, heal } = await filled()
  const { ready } = db.index('n', 'n')
  fail(reads)
  await machine.sleep(350)
  heal()
  const startMs = timers.monotonicMs()
  await run(Promise.allSettled([ready, db.close({ timeoutMs: 0 })]))
  await expect(ready).rejects.toMatchObject({ code: 'VARVE_CLOSED' })
  expect(timers.monotonicMs() - startMs).toBeLessThan(100)
})

test('a failed search for duplicates is repeated', async () => {
  await using scene = await filled()
  const { db, run } = scene
  await scene.put(7)
  await expect(run(db.index('n', 'n', { unique: true }).ready)).rejects.toMatchObject({ code: 'VARVE_DUPLICATE_KEY' })
  await run(db.del('new').then(() => db.flush()))
  const index = db.index('n', 'n', { unique: true })
  scene.fail(reads)
  await expect(run(index.ready)).rejects.toMatchObject(ioError)
  scene.heal()
  await run(index.ready)
})

test('a failed sweep is repeated', async () => {
  await using scene = await filled(5000)
  const { db, run, machine } = scene
  const index = db.index('n', 'n')
  await run(index.ready.then(() => db.flush()))
  db.batchSync([{ type: 'deleteRange', range: { gte: 'k1' } }])
  scene.fail(reads)
  await machine.sleep(100)
  expect(scene.onError).toHaveBeenCalledWith(expect.objectContaining({ what: "sweeping the index 'n'" }))
  scene.heal()
  await machine.sleep(2000)
  expect(await run(index.verify())).toMatchObject({ ok: true, entries: 1, extra: 0 })
  const components = Database.componentsOf(db)
  expect(IndexedSpace.of(components, components.spaces.default).named('n').isOrphanFree).toBe(true)
})

test('a change of the catalog that could not be read is adopted later', async () => {
  await using scene = await filled()
  const { db, run } = scene
  await run(db.index('n', 'n').ready.then(() => db.flush()))
  const served = new ServedIndexes(db as never, ['other'])
  scene.fail(reads)
  served.adopt()
  expect(served.existIn()).toBe(true)
  scene.heal()
  await scene.machine.sleep(1000)
  expect(served.existIn()).toBe(false)
})

test.each([false, true])('a manifest that cannot be opened does not poison (renewal: %s)', async (renews) => {
  await using scene = await filled()
  const { db, run } = scene
  const { installer, recovered } = Database.componentsOf(db)
  await scene.put(1)
  await run(db.flush())
  if (renews) recovered.manifest?.forgetEdits()
  scene.fail(opens)
  await expect(run(installer.install({ add: [], remove: [] }, [], []))).rejects.toMatchObject(ioError)
  scene.heal()
  await scene.put(2)
  await run(db.flush())
  expect(db.stats().health).toBe('ok')
})

test('files that could not be removed are removed later', async () => {
  await using scene = await filled()
  const { db, run, machine } = scene
  const { log, fileGc } = Database.componentsOf(db)
  await run(log.recycleSegments(false))
  const iterator = db.iterator()
  await run(iterator.next())
  await scene.fill()
  await run(db.compact())
  const count = async () => (await filesOf(machine)).size
  const before = await count()
  scene.fail(names)
  await run(iterator.close().then(() => fileGc.collect()))
  await machine.sleep(1000)
  scene.heal()
  expect(await count()).toBe(before)
  await machine.sleep(2000)
  expect(await count()).toBe(before - 1)
})

test('a segment that cannot be removed fails no flush, and is removed later', async () => {
  await using scene = await filled(3000, { memtableBytes: 16 << 10 })
  const { db, run, machine } = scene
  await run(Database.componentsOf(db).log.recycleSegments(false))
  const count = async () => [...(await filesOf(machine)).keys()].filter((name) => /wal|log/.test(name)).length
  scene.fail(names)
  for (let i = 0; i < 3; i++) await scene.fill().then(() => run(db.flush()))
  scene.heal()
  const before = await count()
  await machine.sleep(2000)
  expect(await count()).toBeLessThan(before)
  expect(scene.onError).not.toHaveBeenCalled()
})

test('idle maintenance continues after an error', async () => {
  await using scene = await filled(3000, { memtableBytes: 64 << 10 })
  const { db, run, machine } = scene
  await run(db.deleteRange({ gte: 'k1' }))
  scene.fail(reads)
  await machine.sleep(20_000)
  expect(scene.onError).toHaveBeenCalledWith(expect.objectContaining({ what: 'upkeep' }))
  scene.heal()
  const { reclaims } = db.stats().upkeep
  await machine.sleep(60_000)
  expect(db.stats().upkeep.reclaims).toBeGreaterThan(reclaims)
})

test('a program cannot write past an index of a server that could not be read', async () => {
  await using scene = await filled()
  const { db, run, put } = scene
  await run(
    db
      .space('other')
      .index('n', 'n')
      .ready.then(() => db.flush())
  )
  const served = new ServedIndexes(db as never, [''])
  scene.fail(reads)
  served.adopt()
  await expect(put(1)).rejects.toThrow('catalog of indexes')
  await run(db.space('unserved').put('a', 'b'))
  scene.heal()
  await expect(put(1)).rejects.toThrow('Repeat the write')
  await put(1)
  expect(served.existIn()).toBe(false)
})

test.each([opens, reads])('a resting log that cannot be opened fails only that write (calls: %i)', async (calls) => {
  await using scene = await filled()
  Database.componentsOf(scene.db).log.closeFiles()
  await scene.machine.sleep(1)
  scene.failOnce(calls)
  await expect(scene.put(1)).rejects.toMatchObject(ioError)
  await scene.put(2)
  expect(scene.db.health).toBe('ok')
})

test('the compression of a space is stored after an error', async () => {
  await using scene = await filled()
  const { db, machine } = scene
  const stored = () => Object.values(Database.componentsOf(db).tree.version.options?.spaces ?? {})
  scene.fail(opens)
  db.space('named', { compression: 'none' })
  await machine.sleep(100)
  scene.heal()
  expect(stored()).toEqual([])
  await machine.sleep(1000)
  expect(stored()).toEqual(['none'])
})

test('with a bad sector under the names, a database opens only for reading, and gets them later', async () => {
  const { machine, db, run, heal } = await filled(3000, { compression: 'none' })
  await run(db.space('named').put('a', 'b'))
  await run(db.compact().then(() => db.close()))
  const tables = [...(await filesOf(machine))].filter(([name]) => name.endsWith('.sst'))
  const [name, bytes] = tables.find(([, bytes]) => bytes.includes('named')) as [string, Buffer]
  native.memoryFaults(machine.fs, { atCall: 0, badFile: `/data/${name}`, badOffset: bytes.indexOf('named') })
  await expect(run(machine.open(options))).rejects.toThrow('with readOnly')
  const reader = await run(machine.open({ ...options, readOnly: true }))
  await using _ = { [Symbol.asyncDispose]: () => run(reader.close()) }
  expect(await run(reader.get('k2000'))).toEqual({ n: 2000 })
  await machine.sleep(1000)
  expect(() => reader.spaces()).toThrow(name)
  heal()
  await machine.sleep(1000)
  expect(reader.spaces()).toEqual(['named'])
})
