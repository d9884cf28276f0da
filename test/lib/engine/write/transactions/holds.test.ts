// Which calls wait for a transaction with repeated conflicts, and for how long. The time is virtual.
import { AsyncLocalStorage, AsyncResource } from 'node:async_hooks'
import { expect, test } from 'vitest'
import { sleep } from '../../../../../lib/base/clock.ts'
import { timers } from '../../../../../lib/base/timers.ts'
import type { Transaction } from '../../../../../lib/index.ts'
import { Machine, machineTime, useMachineTime } from '../../../support/machine.ts'
import type { JsonDb } from '../../../support/modes.ts'

useMachineTime()

type Call = (db: JsonDb) => Promise<unknown>

const elsewhere = new AsyncResource('other code')
const pause = (ms: number): Promise<void> => sleep(machineTime(), ms)

/** Makes a call outside of any transaction, and resolves to its duration, rounded to 10 ms. */
async function msOf(call: () => Promise<unknown>): Promise<number> {
  const startMs = timers.monotonicMs()
  await elsewhere.runInAsyncScope(call)
  return 10 * Math.round((timers.monotonicMs() - startMs) / 10)
}

async function withDb<Result>(use: (db: JsonDb) => Promise<Result>): Promise<Result> {
  const machine = new Machine(1)
  const db = (await machine.run(machine.open({ durability: 'os', valueEncoding: 'json' }))) as unknown as JsonDb
  await machine.run(db.index('room', 'room').ready)
  await machine.run(Promise.all([db.put('guest', { room: 7 }), db.list('list').push(0)]))
  try {
    return await machine.run(use(db), 10_000)
  } finally {
    await machine.run(db.close())
  }
}

async function read(tx: Transaction<string, unknown>, run: number): Promise<void> {
  await tx.getMany(['hot', `run${run}`])
  await Promise.all([tx.keys({ prefix: 'job' }).all(), tx.count({ where: { room: 7 } }), tx.list('list').size()])
}

/** Resolves to the duration of a call for which the function waits in this run, after a conflict in each earlier one. */
async function msInRun(db: JsonDb, run: number, call: Call): Promise<number> {
  let [runs, ms] = [0, -1]
  await db.transaction(async (tx) => {
    await read(tx, ++runs)
    if (runs < run) await msOf(() => db.increment('hot'))
    if (runs === run) ms = await msOf(() => call(db))
    tx.put('result', runs)
  })
  return ms
}

const counters: Call = (db) => Promise.all(Array.from({ length: 9 }, () => db.transaction((tx) => tx.increment('n'))))

test.each<[string, Call]>([
  ['a put of another key', (db) => db.put('cold', 1)],
  ['the same key in another space', (db) => db.space('other').increment('hot')],
  ['a key that only older runs have read', (db) => db.put('run2', 1)],
  ['a batch', (db) => db.batch([{ type: 'del', key: 'joc' }])],
  ['another range', (db) => db.deleteRange({ gt: 'hot', lt: 'job' })],
  ['another part of the index', (db) => db.put('visitor', { room: 8 })],
  ['another collection', (db) => db.hash('hash').set('field', 1)],
  ['decide', (db) => db.decide(['n'], () => ({ result: 0, operations: [{ type: 'put', key: 'n', value: 1 }] }))],
  [
    'a transaction that only reads the same key',
    (db) => db.transaction(async (tx) => tx.put('n', await tx.get('hot')))
  ],
  ['transactions that conflict with each other', counters]
])('no wait: %s', async (_, call) => {
  for (const run of [4, 5]) expect(await withDb((db) => msInRun(db, run, call))).toBe(0)
})

test.each<[string, Call]>([
  ['a key of the run before', (db) => db.put('run4', 1)],
  ['a key of this run', (db) => db.putIf('run5', 1, { absent: true })],
  ['a key in a range', (db) => db.batch([{ type: 'put', key: 'job1', value: 1 }])],
  ['a range around a key', (db) => db.deleteRange({ prefix: 'ho' })],
  ['a range within a range', (db) => db.deleteRange({ prefix: 'job1' })],
  ['a value that enters the part of the index', (db) => db.put('visitor', { room: 7 })],
  ['a value that leaves it', (db) => db.put('guest', { room: 8 })],
  ['a collection', (db) => db.list('list').push(1)],
  ['a commit', (db) => db.transaction((tx) => tx.put('job1', 1))]
])('held and reported: %s', (_, call) =>
  withDb(async (db) => {
    const events: string[] = []
    for (const name of ['stall', 'recovered'] as const) db.on(name, ({ reason }) => events.push(`${name} ${reason}`))
    expect([await msInRun(db, 5, call), events]).toEqual([250, ['stall transaction', 'recovered transaction']])
  })
)

test.each<[string, number, Call]>([
  ['a put', 50, (db) => db.put('cold', 1)],
  ['a transaction', 50, (db) => db.transaction((tx) => tx.put('cold', 1))],
  ['a read of its key', 50, async (db) => expect(await db.get('hot')).toBe('held')],
  ['a read of another key', 0, (db) => db.get('cold')],
  ['a synchronous put', 0, async (db) => db.putSync('cold', 1)],
  ['a flush', 0, (db) => db.flush()]
])('behind a held write, %s waits for %i ms and keeps its place', (_, ms, call) =>
  withDb(async (db) => {
    const behind: Call = () => {
      void db.put('hot', 'held')
      return call(db)
    }
    expect(await msInRun(db, 5, behind)).toBe(ms)
    const [hot, cold] = await Promise.all([db.getEntry('hot'), db.getEntry('cold')])
    expect([hot?.value, Number(hot?.sequence) < (cold?.sequence ?? Number.POSITIVE_INFINITY)]).toEqual(['held', true])
  })
)

test('a held call keeps the async context of its caller', () =>
  withDb(async (db) => {
    const user = new AsyncLocalStorage<string>()
    const seen: unknown[] = []
    const decide = (name: string) =>
      user.run(name, () => db.decide(['hot'], () => ({ result: seen.push(user.getStore()) })))
    const ms = await msInRun(db, 5, () => Promise.all(['ada', 'alan'].map(decide)))
    user.disable()
    expect([ms, seen]).toEqual([250, ['ada', 'alan']])
  }))

test('holds become rarer, and no longer, if the function keeps waiting for a held write', () =>
  withDb(async (db) => {
    const waits: number[] = []
    await db.transaction(async (tx) => {
      await tx.increment('hot')
      if (waits.length < 15) waits.push(await msOf(() => db.increment('hot')))
    })
    expect(waits).toEqual([0, 0, 0, 0, 250, 0, 250, 0, 0, 250, 0, 0, 0, 0, 250])
  }))

test.each([
  { runMs: 30, isAwaited: false, waitMsMax: 30, runsMax: 5 },
  { runMs: 600, isAwaited: true, waitMsMax: 50, runsMax: 6 },
  { runMs: 600, isAwaited: false, waitMsMax: 600, runsMax: 16 }
])(
  'two transactions succeed beside steady conflicting and unrelated writes: %o',
  ({ runMs, isAwaited, waitMsMax, runsMax }) =>
    withDb(async (db) => {
      let isDone = false
      const waits: Promise<number>[] = []
      const repeat = async (call: () => unknown): Promise<void> => {
        for (; !isDone; await pause(23)) await call()
      }
      const keys = ['a', 'b']
      const loops = keys.map((key) => repeat(() => (isAwaited ? db.increment(key) : void db.increment(key))))
      loops.push(repeat(() => waits.push(msOf(() => db.put('cold', 1)))))
      const add = (key: string): Promise<void> => {
        let runs = 0
        return db.transaction(async (tx) => {
          expect(++runs).toBeLessThanOrEqual(runsMax)
          await tx.increment(key)
          await pause(runMs)
        })
      }
      await Promise.all(keys.map(add)).finally(() => (isDone = true))
      await Promise.all(loops)
      expect(Math.max(...(await Promise.all(waits)))).toBeLessThanOrEqual(waitMsMax)
    })
)

test('a transaction succeeds that conflicts at another key in each run', () =>
  withDb(async (db) => {
    const writes: Promise<number>[] = []
    const work = async (tx: Transaction<string, unknown>): Promise<void> => {
      const key = `key${writes.length}`
      writes.push(msOf(() => db.put(key, 1)))
      await pause(10)
      await tx.increment(key)
    }
    await db.transaction(work, { retries: 20 })
    expect(await Promise.all(writes)).toEqual([0, 0, 0, 0, 0, 0, 0, 10])
  }))

/** Resolves to the number of runs of a transaction whose runs take this long. */
async function runsBesideSteadyWrites(db: JsonDb, msOfRun: (run: number) => number, options = {}): Promise<number> {
  let isDone = false
  let runs = 0
  const write = async (): Promise<void> => {
    for (; !isDone; await pause(23)) void Promise.all([db.increment('hot'), db.put('cold', 1)])
  }
  const work = async (tx: Transaction<string, unknown>): Promise<void> => {
    await Promise.all([tx.get('hot'), pause(msOfRun(++runs))])
    tx.put('result', 1)
  }
  await Promise.all([write(), db.transaction(work, options).finally(() => (isDone = true))])
  return runs
}

for (const [kind, msOfRun] of Object.entries<(run: number) => number>({
  'is slow': () => 300,
  'becomes slower': (run) => (run <= 4 ? 30 : 900),
  'has one fast run': (run) => (run === 3 ? 30 : 1500)
})) {
  test.each([4, 5, 6, 10])(`a transaction that ${kind} succeeds with %i retries beside steady writes`, (retries) =>
    withDb(async (db) => {
      await runsBesideSteadyWrites(db, msOfRun, { retries })
      expect(await db.get('result')).toBe(1)
    })
  )
}

// With fewer retries, at most one run holds plain writes.
test.each([5, 6])('the last hold of %i retries outlasts a run that a synchronous read has spoiled', (retries) =>
  withDb(async (db) => {
    let isDone = false
    let runs = 0
    const write = async (): Promise<void> => {
      for (; !isDone; await pause(23)) await db.put('hot', runs)
    }
    const read = async (): Promise<void> => {
      for (; !isDone; await pause(37)) db.getSync('hot')
    }
    const work = async (tx: Transaction<string, unknown>): Promise<void> => {
      await Promise.all([tx.get('hot'), pause(600 + 30 * ++runs)])
      tx.put('result', 1)
    }
    await Promise.all([write(), read(), db.transaction(work, { retries }).finally(() => (isDone = true))])
    expect(await db.get('result')).toBe(1)
  })
)

test.each([150, 500])('a transaction of %i ms needs seven runs beside steady writes', (ms) =>
  withDb(async (db) => expect(await runsBesideSteadyWrites(db, () => ms)).toBe(7))
)

test.each<[string, number, (db: JsonDb, key: string) => Promise<unknown>]>([
  ['commits', 3, (db, key) => db.transaction((tx) => tx.put(key, 1))],
  ['puts', 4, (db, key) => db.put(key, 1)]
])('beside %s of another key in each run, %i retries are enough', (_, retries, write) =>
  withDb(async (db) => {
    const writes: Promise<number>[] = []
    const work = async (tx: Transaction<string, unknown>): Promise<void> => {
      const key = `key${writes.length}`
      writes.push(msOf(() => write(db, key)))
      await pause(10)
      await tx.increment(key)
    }
    await db.transaction(work, { retries })
    expect(await Promise.all(writes)).toEqual([...Array(retries).fill(0), 10])
  })
)
