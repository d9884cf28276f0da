// db.migrate: the order and the record of steps, several runners, and copies. migrated-indexes.test.ts has the indexes.
import { once } from 'node:events'
import { existsSync, readdirSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { Worker } from 'node:worker_threads'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { Database } from '../../../lib/database/database.ts'
import { destroy, type Migration, open, repair, restore, rewrite } from '../../../lib/index.ts'
import { scratch } from '../../support/directory.ts'
import { failureOf } from '../support/databases.ts'
import { imageOf } from '../support/encryption.ts'
import { type JsonDb, modes, openAs } from '../support/modes.ts'
import { inThread, isOwner, join } from '../support/sharers.ts'

/** Steps that count their runs in the keys of their names. */
const counting = <Value = string>(...names: string[]): Migration<string, Value>[] =>
  names.map((name) => ({ name, run: (db) => db.increment(name) }))

/** A step that waits until the test lets it go on. */
function held<Value>(name: string, after: Migration<string, Value>['run'] = (db) => db.increment(name)) {
  const [begun, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const run = async (db: Database<string, Value>) => {
    begun.resolve()
    await released.promise
    await after(db)
  }
  return { step: { name, run }, begun: begun.promise, release: released.resolve }
}

describe.each(modes)('in %s', (mode) => {
  test('each step runs once, in order, and gets the database', async () => {
    const { db, owner } = await openAs(mode)
    const order: unknown[] = []
    const steps = ['a', 'b', 'c'].map((name) => ({ name, run: (given: JsonDb) => order.push(given === db && name) }))
    expect(await db.migrate([])).toEqual([])
    expect(await db.migrate(steps.slice(0, 2))).toEqual(['a', 'b'])
    expect(await db.migrate(steps)).toEqual(['c'])
    expect(await owner.migrate(steps)).toEqual([])
    expect(order).toEqual(['a', 'b', 'c'])
  })

  test('a step that has thrown runs again, and may be replaced', async () => {
    const { db, owner } = await openAs(mode)
    const error = new Error('no good')
    const failing = { name: 'b', run: () => Promise.reject(error) }
    const steps = [...counting<unknown>('a'), failing, ...counting<unknown>('c')]
    await expect(db.migrate(steps)).rejects.toBe(error)
    await expect(db.migrate(steps)).rejects.toBe(error)
    expect(await db.migrate(counting('a'))).toEqual([])
    expect(await owner.migrate(counting('a', 'other', 'c'))).toEqual(['other', 'c'])
    expect(await db.getMany(['a', 'other', 'c'])).toEqual([1, 1, 1])
  })

  test('of concurrent calls, one runs the steps, and none resolves before their end', async () => {
    const { db, owner } = await openAs(mode)
    const { step, begun, release } = held<unknown>('a')
    const steps = [step, ...counting<unknown>('b')]
    const calls = [db, owner, db].map(async (one) => [await one.migrate(steps), await one.getMany(['a', 'b'])])
    await begun
    await sleep(20)
    release()
    const results = await Promise.all(calls)
    expect(results.flatMap(([names]) => names)).toEqual(['a', 'b'])
    expect(results.flatMap(([, counts]) => counts)).toEqual([1, 1, 1, 1, 1, 1])
  })

  test('a waiter runs a step that has thrown, and an older one is refused', async () => {
    const { db, owner } = await openAs(mode)
    const { step, begun, release } = held<unknown>('a', () => Promise.reject(new Error('no good')))
    const failing = db.migrate([step]).catch(({ message }) => message)
    await begun
    const waiting = owner.migrate(counting('a'))
    release()
    expect([await failing, await waiting]).toEqual(['no good', ['a']])

    const next = held<unknown>('b')
    const newer = db.migrate([...counting<unknown>('a'), next.step, ...counting<unknown>('c')])
    await next.begun
    const older = failureOf(() => owner.migrate(counting('a', 'b')))
    next.release()
    expect([await newer, (await older).code]).toEqual([['b', 'c'], 'VARVE_MIGRATION_MISMATCH'])
  })

  test('a step cannot migrate its own database, but another one, and so can its timers later', async () => {
    const { db, owner } = await openAs(mode)
    const tenant = (await openAs(mode)).db
    const ended = Promise.withResolvers<void>()
    let later: Promise<string[]> | undefined
    const run = async () => {
      const nested = { name: 'inner', run: () => failureOf(() => db.migrate(counting('a', 'b'))) }
      expect((await failureOf(() => owner.migrate(counting('a')))).message).toContain("'a' has called migrate")
      expect(await tenant.migrate([nested])).toEqual(['inner'])
      later = ended.promise.then(() => db.migrate(counting('a', 'b')))
    }
    await db.migrate([{ name: 'a', run }])
    ended.resolve()
    expect(await later).toEqual(['b'])
  })

  test('close ends a running call and a waiting one, and frees the lock', async () => {
    const { db, owner } = await openAs(mode)
    const { step, begun } = held<unknown>('a')
    const running = failureOf(() => db.migrate([step]))
    await begun
    const waiting = failureOf(() => db.migrate([step]))
    await db.close()
    expect([(await running).code, (await waiting).code]).toEqual(['VARVE_CLOSED', 'VARVE_CLOSED'])
    expect((await failureOf(() => db.migrate([]))).code).toBe('VARVE_CLOSED')
    const next = db === owner ? (await openAs(mode, {}, db.path)).db : owner
    expect(await next.migrate(counting('a'))).toEqual(['a'])
  })

  test('the record is no key of the user, and stays when all are removed', async () => {
    const { db } = await openAs(mode)
    await using feed = db.changes()
    await db.migrate([{ name: 'a', run() {} }])
    expect([await db.keys().all(), await db.count(), db.spaces()]).toEqual([[], 0, []])
    await db.put('migrations', 1)
    expect(await feed.next()).toMatchObject({ type: 'put', key: 'migrations', value: 1 })
    await db.clear()
    expect(await db.migrate(counting('a'))).toEqual([])
  })
})

test.each([
  ['an older program', ['a'], "the migration 'b', which this program lacks"],
  ['a renamed step', ['a', 'B', 'c'], "the migration 'b', which this program lacks"],
  ['a removed step', ['b', 'c'], "the migration 'a', which this program lacks"],
  ['another order', ['b', 'a'], "the migration 'a' in the place where the list has 'b'"],
  ['an inserted step', ['a', 'c', 'b'], "the migration 'b' in the place where the list has 'c'"]
])('%s is refused, and runs nothing', async (_, names, text) => {
  await using db = await open(scratch())
  await db.migrate(counting('a', 'b'))
  const { code, message } = await failureOf(() => db.migrate(counting(...names)))
  expect([code, message]).toEqual(['VARVE_MIGRATION_MISMATCH', expect.stringContaining(text)])
  expect(await db.values().all()).toEqual(['1', '1'])
})

test('a wrong list is refused before any step runs', async () => {
  await using db = await open(scratch())
  const [good] = counting('a')
  const run = () => {}
  const wrong: [unknown, string][] = [
    [undefined, 'takes an array'],
    [good, 'takes an array'],
    [[good, undefined], 'index 1 of migrate must be { name, run }'],
    [[good, run], 'must be { name, run }, not a function'],
    [[good, { run }], 'needs a name'],
    [[good, { name: 2, run }], 'needs a name'],
    [[good, { name: 'b' }], "'b' needs a function"],
    [[good, { name: 'b', run, down: run }], "has no option 'down'"],
    [[good, good], "Two migrations have the name 'a'"]
  ]
  for (const [steps, text] of wrong) {
    const { code, message } = await failureOf(() => db.migrate(steps as never))
    expect([code, message]).toEqual(['VARVE_INVALID_ARGUMENT', expect.stringContaining(text)])
  }
  expect((await failureOf(() => db.migrate(...([[good], { dryRun: true }] as unknown as [[]])))).message).toContain(
    'ignore'
  )
  expect(await db.count()).toBe(0)
})

test('a step may be a module or an instance of a class, and have any name', async () => {
  await using db = await open(scratch())
  class Step {
    readonly name = 'half \ud83d'
    run(given: Database) {
      return given.put('name', JSON.stringify(this.name))
    }
  }
  const source = 'data:text/javascript,export const name = "module"; export function run() {}'
  const steps = [new Step(), await import(source)]
  expect([await db.migrate(steps), await db.migrate(steps)]).toEqual([['half \ud83d', 'module'], []])
  expect(await db.get('name')).toBe('"half \\ud83d"')
})

test('with nothing to do, the call neither writes nor locks', async () => {
  await using first = await open(scratch())
  await first.migrate(counting('a'))
  const path = scratch()
  await first.checkpoint(path)
  await using db = await open(path)
  const state = () => [readdirSync(path), db.stats().log.lastSequence, db.stats().writes.records]
  const before = state()
  expect(await db.migrate(counting('a'))).toEqual([])
  expect(state()).toEqual(before)
  expect(readdirSync(path)).not.toContain('.migration-lock')
})

test.each([false, true])(
  'with nothing to do, a visit stays passive and changes no data, shared: %s',
  async (shared) => {
    const path = scratch()
    {
      await using db = await open(path, { shared })
      await db.migrate(counting('a'))
    }
    const files = () => ({ ...imageOf(path), POSITION: undefined })
    const before = files()
    const db = await open(path, { shared })
    const { activation } = Database.componentsOf(db)
    // This cancels the timer, which a slow run would reach.
    activation.end()
    const activate = vi.spyOn(activation, 'activate')
    expect(await db.migrate(counting('a'))).toEqual([])
    expect(activate).not.toHaveBeenCalled()
    await db.close()
    expect(files()).toEqual(before)
  }
)

test('with nothing to do, the call needs no owner', async () => {
  const path = scratch()
  const owner = await inThread(path)
  const first = await join(path)
  await first.migrate(counting('a'))
  await first.close()
  await owner.hang()
  const db = await join(path, { ownerTimeoutMs: 600_000 })
  expect(await db.migrate(counting('a'))).toEqual([])
  await db.close()
})

test('a read-only database checks the record, and refuses a step', async () => {
  await using db = await open(scratch())
  await db.migrate(counting('a'))
  await using reader = await open(db.path, { readOnly: true })
  expect(await reader.migrate(counting('a'))).toEqual([])
  expect((await failureOf(() => reader.migrate([]))).code).toBe('VARVE_MIGRATION_MISMATCH')
  const { code, message } = await failureOf(() => reader.migrate(counting('a', 'b')))
  expect([code, message]).toEqual(['VARVE_READ_ONLY', expect.stringContaining("lacks the migration 'b'")])
  await db.migrate(counting('a', 'b'))
  await reader.refresh()
  expect(await reader.migrate(counting('a', 'b'))).toEqual([])
})

test('the record follows a write that waits for a build, and is synced', async () => {
  await using db = await open<string, unknown>(scratch(), { valueEncoding: 'json', durability: 'os' })
  await db.load(Array.from({ length: 5_000 }, (_, id) => [`user:${id}`, { id }] as const))
  const run = () => {
    db.index('id', 'id', { unique: true })
    void db.put('late', { id: -1 })
  }
  await db.migrate([{ name: 'a', run }])
  const { syncedIndex, lastIndex } = db.stats().log
  const [late, record] = [await db.getEntry('late'), await db.system.getEntry('migrations')]
  expect(late?.sequence).toBeLessThan(record?.sequence as number)
  expect(syncedIndex).toBe(lastIndex)
})

test.each([
  [{ formatVersion: 2 }, 'VARVE_UNSUPPORTED'],
  [{ formatVersion: 1, names: [1] }, 'VARVE_CORRUPTION'],
  [null, 'VARVE_CORRUPTION']
])('the record %j is refused with %s', async (record, code) => {
  await using db = await open(scratch())
  await db.system.put('migrations', record)
  expect((await failureOf(() => db.migrate(counting('a')))).code).toBe(code)
})

test('a checkpoint, a backup, an archive, a repair and a rewrite keep the record', async () => {
  const [path, checkpoint, backups, restored, replayed] = [scratch(), scratch(), scratch(), scratch(), scratch()]
  const archive = pathToFileURL(scratch()).href
  const db = await open(path, { archive: { url: archive } })
  await db.flushArchive()
  await db.migrate(counting('a'))
  await db.checkpoint(checkpoint)
  await db.backup(backups)
  await db.close()
  await restore(backups, restored)
  await restore(archive, replayed)
  await repair(path)
  const encryptionKey = Buffer.alloc(32, 7)
  await rewrite(checkpoint, { newEncryptionKey: encryptionKey })
  for (const copy of [path, checkpoint, restored, replayed]) {
    await using opened = await open(copy, copy === checkpoint ? { encryptionKey } : {})
    expect(await opened.migrate(counting('a', 'b'))).toEqual(['b'])
  }
  await destroy(path)
  expect(existsSync(path)).toBe(false)
})

const runner = `
  const { parentPort, workerData: { entry, path, options, gate } } = require('node:worker_threads')
  import(entry).then(async ({ open }) => {
    const db = await open(path, options)
    const run = async () => {
      await db.increment('a')
      parentPort.postMessage('')
      Atomics.wait(gate, 0, 0)
    }
    await db.migrate([{ name: 'a', run }])
    await db.close()
  })`

/** Resolves when a thread blocks within the step 'a'. */
async function blockedRunner(path: string, options: object) {
  const gate = new Int32Array(new SharedArrayBuffer(4))
  const entry = new URL('../../../dist/lib/index.js', import.meta.url).href
  const worker = new Worker(runner, { eval: true, workerData: { entry, path, options, gate } })
  const kill = async (): Promise<void> => void (await worker.terminate())
  onTestFinished(kill)
  await once(worker, 'message')
  const resume = (): Promise<unknown> => {
    Atomics.store(gate, 0, 1)
    Atomics.notify(gate, 0)
    return once(worker, 'exit')
  }
  return { kill, resume }
}

test.each(['attach', 'shared'])('a waiter takes over from a thread with %s that has ended', async (option) => {
  await using db = await open(scratch(), { shared: option === 'shared' })
  const { kill } = await blockedRunner(db.path, { [option]: true })
  const waiting = db.migrate(counting('a'))
  await kill()
  expect([await waiting, await db.get('a')]).toEqual([['a'], '2'])
})

test('a runner that blocks keeps its step while the owner changes', async () => {
  const owner = await join(scratch())
  const db = await join(owner.path)
  const { resume } = await blockedRunner(db.path, { shared: true })
  const waiting = db.migrate(counting('a'))
  await owner.close()
  await expect.poll(() => isOwner(db)).toBe(true)
  await sleep(200)
  await resume()
  expect([await waiting, await db.get('a')]).toEqual([[], '1'])
})

test('a step runs again within the call if the owner dies under its write', async () => {
  const path = scratch()
  const owner = await inThread(path)
  const db = await join(path, { ownerTimeoutMs: 600_000 })
  let runs = 0
  const run = async () => {
    if (++runs > 1) return db.put('a', 'written')
    await owner.hang()
    await Promise.all([db.put('a', 'lost'), sleep(20).then(owner.kill)])
  }
  expect([await db.migrate([{ name: 'a', run }]), runs, await db.get('a')]).toEqual([['a'], 2, 'written'])
})
