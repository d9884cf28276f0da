// Reads across many deleted entries. Their cost does not grow with the number of deleted entries, no native call visits
// many of them at once, and no live entry is missed.
import { describe, expect, test } from 'vitest'
import native from '#native'
import type { Database } from '../../../../lib/database/database.ts'
import { campaign, seedOf } from '../../../support/campaign.ts'
import { drawsOf, randomOf } from '../../../support/random.mjs'
import { openMemory } from '../../support/databases.ts'

const { total, steps } = campaign('deleted entries', {
  short: { total: 8_000, steps: 600 },
  long: { total: 30_000, steps: 1500 }
})
const keyOf = (i: number): string => String(i).padStart(8, '0')
const small = { memtableBytes: 64 << 10, tableBytes: 1 << 20, durability: 'os' } as const
const opened = (options = {}): Promise<Database> => openMemory(native.memoryFileSystem(), options)

async function putSome(db: Database, from: number, to: number): Promise<void> {
  for (let i = from; i < to; i += 1000) {
    const keys = Array.from({ length: Math.min(1000, to - i) }, (_, j) => keyOf(i + j))
    await db.batch(keys.map((key) => ({ type: 'put' as const, key, value: 'v'.repeat(20) })))
  }
}

/** Returns the result of `work` and the number of entries that its scans visited. */
async function scannedBy<Result>(db: Database, work: () => Promise<Result>): Promise<[Result, number]> {
  const before = db.stats().reads.entriesScanned
  const result = await work()
  return [result, db.stats().reads.entriesScanned - before]
}

describe.each([
  ['one memtable', {}],
  ['many small memtables', small]
])('%s', (_, options) => {
  test.each([
    ['queue', false],
    ['stack', true]
  ])('a %s costs the same for ever', async (_kind, reverse) => {
    await using db = await opened(options)
    const taken = 50
    await putSome(db, 0, total)
    let most = 0
    for (let turn = 0; turn < total / taken - 1; turn++) {
      const [keys, scanned] = await scannedBy(db, () => db.keys({ limit: taken, reverse }).all())
      expect(keys[0]).toBe(keyOf(reverse ? total - 1 - turn * taken : turn * taken))
      if (turn > 10) most = Math.max(most, scanned)
      await db.batch(keys.map((key) => ({ type: 'del' as const, key })))
      // New entries are added to the queue at the same time.
      if (!reverse) await db.put(keyOf(total + turn), 'v')
    }
    // The live entries, and a tombstone and a put for each entry that was taken in the last round.
    expect(most).toBeLessThan(6 * taken)
  })

  test('entries that were deleted together are visited once', async () => {
    await using db = await opened(options)
    await putSome(db, 0, 40_000)
    await db.put('x', 'the last one')
    for (let i = 0; i < 40_000; i += 1000) {
      await db.batch(Array.from({ length: 1000 }, (_, j) => ({ type: 'del' as const, key: keyOf(i + j) })))
    }
    expect((await db.first())?.[0]).toBe('x')
    const reads: [string, () => Promise<unknown>, unknown][] = [
      ['first', () => db.first(), ['x', 'the last one']],
      ['last of what was deleted', () => db.last({ lt: 'x' }), undefined],
      ['keys in reverse', () => db.keys({ reverse: true }).all(), ['x']],
      ['count', () => db.count(), 1],
      ['clear with a limit', () => db.clear({ limit: 1, lt: 'x' }), undefined],
      ['a transaction', () => db.transaction((tx) => tx.keys({ lt: 'x' }).all()), []],
      ['the middle of it', () => db.keys({ gte: keyOf(20_000), lt: keyOf(30_000) }).all(), []]
    ]
    for (const [name, read, expected] of reads) {
      const [answer, scanned] = await scannedBy(db, read)
      expect(answer, name).toEqual(expected)
      expect(scanned, name).toBeLessThan(200)
    }
  })
})

test.each([
  { kind: 'five priorities' },
  { kind: 'the highest priority first', reverse: true },
  { kind: 'bursts of new jobs', burst: 1000 },
  { kind: 'long keys', suffix: 'x'.repeat(1100), jobs: 1500 }
])('a queue with $kind does not pass its history again', async (shape) => {
  const { reverse = false, burst = 1, suffix = '', jobs = 4000 } = shape
  const { below } = drawsOf(randomOf(1))
  await using db = await opened()
  const head = () => (reverse ? db.last() : db.first())
  const waiting: string[] = []
  let most = 0
  for (let added = 0; added < jobs;) {
    while (waiting.length < 20 + burst) {
      const key = `${keyOf(below(5))}:${keyOf(added++)}${suffix}`
      waiting.push(key)
      void db.put(key, 'v')
    }
    waiting.sort()
    if (reverse) waiting.reverse()
    const isMeasured = added > 0.8 * jobs
    for (const key of waiting.splice(0, burst)) {
      const [entry, scanned] = isMeasured ? await scannedBy(db, head) : [await head(), 0]
      expect(entry?.[0]).toBe(key)
      most = Math.max(most, scanned)
      void db.del(key)
    }
  }
  expect(most).toBeLessThan(500)
})

test('the history of each of many queues is visited once', async () => {
  await using db = await opened()
  const [queues, length] = [1000, 50]
  for (let i = 1; i <= queues * length; i++) void (i % length === 0 ? db.put(keyOf(i), 'v') : db.del(keyOf(i)))
  const readHeads = async (): Promise<void> => {
    for (let i = 0; i < queues * length; i += length)
      expect(await db.first({ gt: keyOf(i), lte: keyOf(i + length) })).toEqual([keyOf(i + length), 'v'])
  }
  await readHeads()
  // A busy queue leaves more marks than are kept.
  for (let i = 1; i <= 150_000; i++) {
    void db.del(`x${keyOf(i)}`)
    if (i % 32 === 0) await db.first({ gte: 'x', lte: `x${keyOf(i)}` })
  }
  const [, scanned] = await scannedBy(db, readHeads)
  expect(scanned).toBeLessThan(5 * queues)
})

test('the oldest spans are forgotten when their memory is used up', async () => {
  await using db = await opened()
  const [queues, length] = [400, 40]
  const liveKeyOf = (i: number): string => keyOf(i).padEnd(4000)
  for (let i = 0; i <= queues * length; i++) void (i % length === 0 ? db.put(liveKeyOf(i), 'v') : db.del(keyOf(i)))
  expect(await db.keys().all()).toHaveLength(queues + 1)
  const costOf = async (queue: number): Promise<number> =>
    (await scannedBy(db, () => db.first({ gt: liveKeyOf(queue * length), lt: keyOf((queue + 1) * length) })))[1]
  expect(await costOf(queues - 1)).toBeLessThan(5)
  expect(await costOf(0)).toBeGreaterThan(length)
})

test('expired entries are visited once', async () => {
  const clock = { nowMs: 1_700_000_000_000 }
  await using db = await opened({ clock: () => clock.nowMs })
  for (let i = 0; i < 20_000; i++) void db.put(keyOf(i), 'v', { ttl: 1000 + (i % 7) })
  await db.put('x', 'stays')
  const before = db.snapshot()
  clock.nowMs += 2000
  expect(await db.keys().all()).toEqual(['x'])
  const [keys, scanned] = await scannedBy(db, () => db.keys().all())
  expect([keys, scanned < 100]).toEqual([['x'], true])
  // The snapshot still reads at its own time, before the entries expired.
  expect((await db.keys({ snapshot: before }).all()).length).toBe(20_001)
  before.close()
})

test('readers, snapshots and writers beside deleted runs agree with a sorted map', async () => {
  const { below } = drawsOf(randomOf(seedOf('deleted runs')))
  const keys = 3000
  for (const options of [{}, small]) {
    await using db = await opened(options)
    const state = new Set<string>()
    const held: { snapshot: ReturnType<Database['snapshot']>; state: Set<string> }[] = []
    const walks: { iterator: ReturnType<Database['keys']>; rest: string[] }[] = []
    const within = (from: Set<string>, reverse: boolean, gte: string, lt: string): string[] => {
      const some = [...from].filter((key) => key >= gte && key < lt).sort()
      return reverse ? some.reverse() : some
    }
    for (let step = 0; step < steps; step++) {
      const die = below(100)
      const [gte, lt] = [keyOf(below(keys)), keyOf(below(keys) + 500)]
      const reverse = below(2) === 0
      if (die < 30) {
        const key = keyOf(below(keys))
        void db.put(key, 'v')
        state.add(key)
      } else if (die < 45) {
        const first = below(keys)
        const some = Array.from({ length: below(800) }, (_, i) => keyOf(first + i))
        if (below(8) === 0) void db.deleteRange({ gte: keyOf(first), lt: keyOf(first + some.length) })
        else void db.batch(some.map((key) => ({ type: 'del' as const, key })))
        for (const key of some) state.delete(key)
      } else if (die < 50) {
        if (held.length > 3) held.shift()?.snapshot.close()
        held.push({ snapshot: db.snapshot(), state: new Set(state) })
      } else if (die < 60 && held.length > 0) {
        const one = held[below(held.length)] as (typeof held)[0]
        const found = await db.keys({ gte, lt, reverse, snapshot: one.snapshot }).all()
        expect(found).toEqual(within(one.state, reverse, gte, lt))
      } else if (die < 80) {
        expect(await db.keys({ gte, lt, reverse }).all()).toEqual(within(state, reverse, gte, lt))
        expect(await db.count({ gte, lt })).toBe(within(state, false, gte, lt).length)
      } else if (die < 85) {
        if (walks.length > 3) await walks.shift()?.iterator.close()
        walks.push({ iterator: db.keys({ gte, lt, reverse }), rest: within(state, reverse, gte, lt) })
      } else if (walks.length > 0) {
        const walk = walks[below(walks.length)] as (typeof walks)[0]
        const count = 1 + below(100)
        expect(await walk.iterator.nextv(count)).toEqual(walk.rest.splice(0, count))
      }
    }
  }
})
