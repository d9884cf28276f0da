// The sweeps of deleted ranges keep up with the writers, so few of their snapshots are open at a time.
import { beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { RemovalWait } from '../../../lib/base/removal-wait.ts'
import type { Database } from '../../../lib/database/database.ts'
import { SweepPace } from '../../../lib/engine/write/sweep-pace.ts'
import type { OpenOptions } from '../../../lib/index.ts'
import { rangesMax } from '../../../lib/indexes/write/range-sweep.ts'
import { sampleInCi } from '../../support/ci-size.ts'
import { Machine, useMachineTime } from '../support/machine.ts'

beforeAll(useMachineTime)

type Events = Database<string, unknown>
type Index = ReturnType<Events['index']>

const batchEntries = 1_000
const keyOf = (n: number): string => String(n).padStart(9, '0')
const eventOf = (n: number) => ({ id: n, user: n % 97, tags: [`a${n % 7}`, `b${n % 11}`], at: [n, 1] })
const puts = (first: number, count = batchEntries) =>
  Array.from({ length: count }, (_, i) => ({ type: 'put' as const, key: keyOf(first + i), value: eventOf(first + i) }))

async function opened(options: OpenOptions = {}) {
  const machine = new Machine(1)
  const errors: unknown[] = []
  const events = { 'background-error': (event: unknown) => void errors.push(event) }
  const db = (await machine.run(machine.open({ valueEncoding: 'json', events, ...options }))) as Events
  onTestFinished(async () => {
    await machine.run(db.close())
    machine.release()
    expect(errors).toEqual([])
  })
  return { machine, db }
}

function watchWaits() {
  const join = vi.spyOn(RemovalWait.prototype, 'join')
  onTestFinished(() => join.mockRestore())
  return join
}

async function expectSwept(machine: Machine, db: Events, indexes: readonly Index[], entries: number): Promise<void> {
  await machine.sleep(1_000)
  expect(db.stats().snapshots.count).toBe(0)
  for (const index of indexes) expect(await machine.run(index.verify())).toMatchObject({ missing: 0, extra: 0 })
  expect(await machine.run(db.count())).toBe(entries)
}

interface Kind {
  readonly options?: OpenOptions
  readonly declare?: (db: Events) => Index[]
  readonly write?: (db: Events, first: number) => Promise<unknown> | undefined
  readonly remove?: (db: Events, lt: string) => Promise<unknown> | undefined
}

const kinds: Record<string, Kind> = {
  batches: {},
  'synced batches': { options: { durability: 'sync' } },
  'several kinds of indexes': {
    declare: (db) => [
      db.index('id', 'id', { unique: true }),
      db.index('tags', 'tags'),
      db.index('at', 'at', { vector: { dimensions: 2, metric: 'l2' } }),
      db.index('twice', (value) => 2 * (value as { id: number }).id)
    ]
  },
  clear: { remove: (db, lt) => db.clear({ lt }) },
  'concurrent puts': { write: (db, first) => Promise.all(puts(first).map(({ key, value }) => db.put(key, value))) },
  transactions: {
    write: (db, first) =>
      db.transaction((transaction) => {
        for (const { key, value } of puts(first)) transaction.put(key, value)
      })
  },
  loads: { write: (db, first) => db.load(puts(first).map(({ key, value }) => [key, value] as const)) },
  'synchronous batches': {
    write: (db, first) => void db.batchSync(puts(first)),
    remove: (db, lt) => void db.batchSync([{ type: 'deleteRange', range: { lt } }])
  }
}

test.each(sampleInCi(Object.entries(kinds), 3))(
  'retention with %s leaves at most two ranges to each index',
  async (_, kind) => {
    const { machine, db } = await opened(kind.options)
    const { declare = () => [db.index('user', 'user')] } = kind
    const { write = (_, first) => db.batch(puts(first)), remove = (_, lt) => db.deleteRange({ lt }) } = kind
    const indexes = declare(db)
    await machine.run(Promise.all(indexes.map(({ ready }) => ready)))
    let most = 0
    async function retain(): Promise<void> {
      for (let first = 0; first < 12 * batchEntries; first += batchEntries) {
        const removed = remove(db, keyOf(Math.max(0, first - batchEntries)))
        if (removed !== undefined) await removed
        most = Math.max(most, db.stats().snapshots.count)
        const written = write(db, first)
        if (written !== undefined) await written
      }
    }
    await machine.run(retain(), 0)
    expect(most / indexes.length).toBeLessThanOrEqual(2)
    await expectSwept(machine, db, indexes, 2 * batchEntries)
  }
)

test('small writes, and large ones to a space without an index, do not wait for a sweep', async () => {
  const { machine, db } = await opened()
  const index = db.index('user', 'user')
  await machine.run(db.batch(puts(0, 10_000)))
  const waits = watchWaits()
  await machine.run(db.deleteRange({ lt: keyOf(10_000) }))
  await machine.run(db.space('other').batch(puts(0, 5_000)))
  for (let n = 10_000; n < 10_010; n++) await machine.run(db.put(keyOf(n), eventOf(n)))
  expect(db.stats().snapshots.count).toBe(1)
  await expectSwept(machine, db, [index], 10)
  await machine.run(db.batch(puts(0, 5_000)))
  expect(waits).not.toHaveBeenCalled()
})

test('a pass over the whole index replaces too many ranges', async () => {
  const { machine, db } = await opened()
  const index = db.index('user', 'user')
  await machine.run(db.batch(puts(0, 600)))
  const ranges = Array.from({ length: rangesMax }, (_, i) => ({ gte: keyOf(300), lt: keyOf(600 + i) }))
  const deleted = db.batch([...ranges, { lt: keyOf(299) }].map((range) => ({ type: 'deleteRange', range })))
  await machine.run(deleted)
  expect(db.stats().snapshots.count).toBeLessThanOrEqual(1)
  await expectSwept(machine, db, [index], 1)
})

function behind(units: number) {
  const pace = new SweepPace(() => 0)
  pace.add({})
  pace.noteWritten(units)
  const state = { hasEnded: false }
  void pace.keepUp()?.then(() => {
    state.hasEnded = true
  })
  return { pace, state }
}

test('a huge batch waits for longer than a second, until the steps have made up for it', async () => {
  const { machine } = await opened()
  const { pace, state } = behind(1_000_000)
  for (let steps = 0; steps < 4; steps++) {
    expect(state.hasEnded).toBe(false)
    pace.noteSwept(500_000)
    await machine.sleep(900)
  }
  expect(state.hasEnded).toBe(true)
})

test('small writes that keep arriving do not prolong the wait of earlier ones', async () => {
  const { machine } = await opened()
  const { pace, state } = behind(3_000)
  for (let ms = 0; ms < 2_000; ms += 300) {
    pace.noteSwept(2_000)
    for (let write = 0; write < 20; write++) {
      pace.noteWritten(100)
      void pace.keepUp()
    }
    await machine.sleep(300)
  }
  expect([pace.isBehind, state.hasEnded]).toEqual([true, true])
})

test('a sweep that makes no step delays the writers only once', async () => {
  const { machine } = await opened()
  const { pace, state } = behind(1_000_000)
  await machine.sleep(1_100)
  expect([state.hasEnded, pace.keepUp()]).toEqual([true, undefined])
  pace.noteSwept(1)
  const wait = pace.keepUp()
  expect(wait).toBeInstanceOf(Promise)
  await machine.run(wait as Promise<void>)
})
