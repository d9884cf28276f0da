// A write may find its result in place, left by an earlier write that is not on disk yet. It then logs nothing, but it
// still has to keep the promise of its durability.
import { describe, expect, test } from 'vitest'
import native from '#native'
import { type Database, open } from '../../../../lib/index.ts'
import { scratch } from '../../../support/directory.ts'
import { openMemory } from '../../support/databases.ts'
import { Machine } from '../../support/machine.ts'

type Call = (db: Database, options: { sync?: boolean }) => Promise<unknown>

const members = Array.from({ length: 5_000 }, (_, i) => `member ${i}`)

/** After `prepare`, each call changes something only the first time. */
const writes: Record<string, Call> = {
  'set.add': (db, options) => db.set('set').add('new', options),
  'set.addMany of many': (db, options) => db.set('set').addMany(members, options),
  'hash.delete': (db, options) => db.hash('hash').delete('field', options),
  'list.trim': (db, options) => db.list('list').trim(0, 1, options),
  persist: (db, options) => db.persist('expiring', options),
  'clear with a limit': (db, options) => db.space('space').clear({ limit: 5, ...options }),
  dropSpace: (db, options) => db.dropSpace('space', options)
}
const functions: Record<string, Call> = {
  transaction: (db, options) => db.transaction((transaction) => transaction.set('set').add('new'), options),
  decide: (db, options) =>
    db.decide(
      ['key'],
      ([entry]) => ({ result: 0, operations: entry ? [] : [{ type: 'put', key: 'key', value: 'v' }] }),
      options
    )
}

async function prepare(db: Database): Promise<void> {
  await db.hash('hash').set('field', 'v')
  await db.list('list').pushMany(['a', 'b'])
  await db.space('space').put('key', 'v')
  await db.put('expiring', 'v', { ttl: 3_600_000, sync: true })
}

function unsyncedOf(db: Database): number {
  const { lastIndex, syncedIndex } = db.stats().log
  return lastIndex - syncedIndex
}

describe.each(['the owner', 'an attached database'])('with sync: true in %s', (place) => {
  test.each(Object.entries({ ...writes, ...functions }))('%s syncs the earlier write', async (_, call) => {
    await using owner = await open(scratch(), { durability: 'os' })
    await using attached = await open(owner.path, { attach: true, durability: 'os' })
    const db = place === 'the owner' ? owner : attached
    await prepare(db)
    await call(db, {})
    await call(db, {})
    expect(unsyncedOf(owner)).toBeGreaterThan(0)
    await call(db, { sync: true })
    expect(unsyncedOf(owner)).toBe(0)
  })
})

test('a member that was added again with sync: true survives a power cut', async () => {
  const fs = native.memoryFileSystem()
  const db = await openMemory(fs, { durability: 'os' })
  await db.set('paid').add('order')
  await db.set('paid').add('order', { sync: true })
  native.memoryCrash(fs, 0)
  native.memoryFaults(fs, { atCall: 1, forever: true })
  await db.close().catch(() => undefined)
  native.memoryFaults(fs, null)
  await using again = await openMemory(fs)
  expect(await again.set('paid').has('order')).toBe(true)
})

test('dropSpace syncs an earlier one that waits behind a large batch, although the database closes', async () => {
  const machine = new Machine(1)
  const db = await machine.run(machine.open({ durability: 'os' }))
  await machine.run(prepare(db))
  void db.batch(members.map((key) => ({ type: 'put', key, value: 'v' })))
  void db.dropSpace('space')
  const dropped = db.dropSpace('space', { sync: true })
  const closed = db.close().catch(() => undefined)
  await machine.run(dropped)
  native.memoryCrash(machine.fs, 0)
  native.memoryFaults(machine.fs, { atCall: 1, forever: true })
  await machine.run(closed)
  native.memoryFaults(machine.fs, null)
  await using again = await openMemory(machine.fs)
  expect(await again.space('space').has('key')).toBe(false)
})

// The disk of a machine does nothing outside `run`.
describe("with the durability 'sync'", () => {
  async function withPendingSync(first: Call, work: (db: Database, machine: Machine) => Promise<void>) {
    const machine = new Machine(1)
    const db = await machine.run(machine.open({ durability: 'sync' }))
    await machine.run(prepare(db))
    const written = first(db, {})
    while (unsyncedOf(db) === 0) await new Promise(setImmediate)
    await work(db, machine)
    await machine.run(Promise.all([written, db.close()]))
  }

  // A large record needs the machine's thread before it is in the log.
  const small = Object.entries(writes).filter(([name]) => !name.endsWith('many'))

  test.each(small)('%s waits for the sync of the earlier write', (_, call) =>
    withPendingSync(call, async (db, machine) => {
      const unsynced = call(db, {}).then(() => unsyncedOf(db))
      for (let turn = 0; turn < 5; turn++) await new Promise(setImmediate)
      expect(await machine.run(unsynced)).toBe(0)
    })
  )

  test('a failed condition, a transaction that only reads and a poll do not wait for the disk', () =>
    withPendingSync(
      (db) => db.put('key', 'v'),
      async (db) => {
        expect(await db.putIf('key', 'other', { absent: true })).toBe(false)
        expect(await db.transaction((transaction) => transaction.get('key'))).toBe('v')
        expect(await db.list('empty').shift({ waitMs: 1 })).toBeUndefined()
        expect(await db.list('empty').shift()).toBeUndefined()
        expect(await db.list('empty').moveTo(db.list('list'))).toBeUndefined()
        expect(unsyncedOf(db)).toBe(1)
      }
    ))

  test('a write that changes nothing needs no disk if all is synced', async () => {
    const machine = new Machine(1)
    const db = await machine.run(machine.open({ durability: 'sync' }))
    await machine.run(db.set('set').add('old'))
    expect(await db.set('set').add('old')).toBe(false)
    await machine.run(db.close())
  })
})

const queued = Array.from({ length: 2000 }, (_, i) => ({ type: 'put', key: `${i}`, value: 'v'.repeat(500) }) as const)

test.each([false, true])('an empty batch resolves after the writes before it (sync: %s)', async (sync) => {
  const machine = new Machine(1)
  const db = await machine.run(machine.open({ durability: 'os' }))
  const earlier = Promise.allSettled([db.batch(queued), db.batch(queued), db.put('last', 'v')])
  await undefined
  await machine.run(db.batch([], { sync }))
  if (sync) native.memoryCrash(machine.fs, 0)
  else native.memoryKill(machine.fs)
  await machine.run(Promise.allSettled([earlier, db.close()]))
  const again = await machine.run(machine.open({}))
  const last = await machine.run(again.get('last'))
  await machine.run(again.close())
  expect(last).toBe('v')
})

test.each([false, true])('an empty batch rejects if a write before it poisons (getSync: %s)', async (reads) => {
  const machine = new Machine(1)
  const db = await machine.run(machine.open({ durability: 'os' }))
  const calls = [db.batch(queued), db.batch([])]
  native.memoryKill(machine.fs)
  if (reads) expect(db.getSync('0')).toBeUndefined()
  const outcomes = await machine.run(Promise.allSettled(calls))
  await machine.run(db.close())
  expect(outcomes).toMatchObject(Array(2).fill({ reason: { code: 'VARVE_POISONED' } }))
})
