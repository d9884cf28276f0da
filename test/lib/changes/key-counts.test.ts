// The counts of keys that DBSIZE uses, compared with a model, and how much they read.
import { expect, test } from 'vitest'
import type { Range } from '../../../lib/base/source.ts'
import type { StoredSource } from '../../../lib/engine/write/workspace/stored-source.ts'
import { type Database, open } from '../../../lib/index.ts'
import { campaign, seedOf } from '../../support/campaign.ts'
import { atEnd } from '../../support/cleanup.ts'
import { scratch } from '../../support/directory.ts'
import { drawsOf, randomOf } from '../../support/random.mjs'

const keyOf = (number: number): string => `k${String(number).padStart(6, '0')}`
const never = Number.POSITIVE_INFINITY

async function filled(keys: number) {
  const time = { nowMs: 1_700_000_000_000 }
  const db: Database = await open(scratch(), { clock: () => time.nowMs })
  atEnd(() => db.close())
  await db.batch(Array.from({ length: keys }, (_, i) => ({ type: 'put', key: keyOf(2 * i), value: 'v' })))
  const pin = (): StoredSource => db.source({ idOf: () => db.storedId, snapshot: db.snapshot() })
  /** The number of keys, and that of the entries that were read for it. */
  async function count(range: Range = {}): Promise<[keys: number, read: number]> {
    const [source, before] = [pin(), db.stats().reads.entriesScanned]
    return [await source.count(0, range).finally(() => source.close()), db.stats().reads.entriesScanned - before]
  }
  return { db, time, pin, count }
}

test('a count reads only the keys near those that were written or have expired since the last one', async () => {
  const { db, time, count } = await filled(10_000)
  const few = expect.toSatisfy((read: number) => read < 400)
  expect(await count()).toEqual([10_000, 10_000])
  expect(await count()).toEqual([10_000, 0])
  await Promise.all([db.put(keyOf(1), 'v', { ttl: 1_000 }), db.put(keyOf(9_000), 'v'), db.del(keyOf(15_000))])
  await db.space('other').put(keyOf(5_001), 'v')
  expect(await count()).toEqual([10_000, few])
  await db.flush()
  time.nowMs += 999
  expect(await count()).toEqual([10_000, 0])
  time.nowMs += 1
  expect(await count()).toEqual([9_999, few])
  expect(await count({ gte: Buffer.from(keyOf(101)), lt: Buffer.from(keyOf(10_101)) })).toEqual([5_000, few])
  expect(db.stats().snapshots.count).toBe(0)
})

test('any part of what was counted is recalled without a snapshot, until it changes', async () => {
  const { below } = drawsOf(randomOf(seedOf('recalled counts')))
  const { db, time, count } = await filled(10_000)
  const rangeOf = (first: number, end: number) => ({ gte: Buffer.from(keyOf(first)), lt: Buffer.from(keyOf(end)) })
  const recalled = (range: Range = {}) => db.source({ idOf: () => db.storedId }).recallCount(0, range)
  expect(recalled()).toBeUndefined()
  await count(rangeOf(100, 19_000))
  expect([rangeOf(100, 19_000), rangeOf(99, 19_000), {}].map(recalled)).toEqual([9_450, undefined, undefined])
  await count()
  for (let round = 0; round < 300; round++) {
    const [first, keys] = [below(10_000), below(round % 2 === 0 ? 100 : 5_000)]
    expect(recalled(rangeOf(first, first + 2 * keys))).toBe(keys)
  }
  await db.space('other').put(keyOf(1), 'v')
  expect(recalled()).toBe(10_000)
  await db.put(keyOf(1), 'v', { ttl: 1_000 })
  expect([recalled(), recalled(rangeOf(1_000, 30_000))]).toEqual([undefined, 9_500])
  await count()
  expect(recalled()).toBe(10_001)
  time.nowMs += 1_000
  expect(recalled()).toBeUndefined()
})

test('a write that is too long to read from the log, or has left it, is counted too', async () => {
  const { db, count } = await filled(1_000)
  await count()
  await db.put('long', 'v'.repeat(5 << 20))
  expect(await count()).toEqual([1_001, 1_001])
  await db.put('flushed', 'v')
  await db.flush()
  expect((await count())[0]).toBe(1_002)
})

test('brief counts read a bounded number of keys, and together reach the exact number', async () => {
  const { db, pin } = await filled(2_500)
  const counts = []
  for (let i = 0; i < 4; i++) {
    const [source, before] = [pin(), db.stats().reads.entriesScanned]
    counts.push((await source.countBriefly(0, 1_000).finally(() => source.close()))?.keys)
    expect(db.stats().reads.entriesScanned - before).toBeLessThan(1_100)
  }
  expect(counts).toEqual([undefined, undefined, 2_500, 2_500])
})

test('counts of old and new snapshots, in any order and at the same time, equal those of a model', async () => {
  const { below, oneOf } = drawsOf(randomOf(seedOf('key counts')))
  const { db, time, pin } = await filled(2_000)
  const model = new Map(Array.from({ length: 2_000 }, (_, i) => [keyOf(2 * i), never]))
  const anyKey = (): string => keyOf(below(4_000)) + oneOf(['', '', '', '\0', 'x'.repeat(600)])
  const put = (key: string, ttl = below(3) === 0 ? 1 + below(3_000) : never): Promise<void> => {
    model.set(key, time.nowMs + ttl)
    return db.put(key, 'v', ttl === never ? {} : { ttl })
  }
  const write = (): Promise<unknown> => {
    const [kind, first] = [below(200), below(4_000)]
    if (kind < 120) return put(anyKey())
    if (kind < 122) return Promise.all(Array.from({ length: below(400) }, (_, i) => put(keyOf(first + i))))
    if (kind < 124) return db.flush()
    const [gte, lt] = [keyOf(first), keyOf(first + below(300))]
    if (kind >= 127) return db.del(gte).then(void model.delete(gte))
    for (const key of model.keys()) if (key >= gte && key < lt) model.delete(key)
    return db.clear({ gte, lt })
  }
  const check = async ({ source, live }: (typeof pinned)[number]): Promise<void> => {
    const [gte, lt] = [anyKey(), anyKey()]
    const kind = below(4)
    expect([live.length, undefined]).toContain(source.recallCount(0, {}))
    expect([live.filter(([key]) => key >= gte && key < lt).length, undefined]).toContain(
      source.recallCount(0, { gte: Buffer.from(gte), lt: Buffer.from(lt) })
    )
    if (kind === 0) {
      const count = await source.count(0, { gte: Buffer.from(gte), lt: Buffer.from(lt) })
      expect(count).toBe(live.filter(([key]) => key >= gte && key < lt).length)
    } else if (kind === 1) {
      const times = live.map(([, atMs]) => atMs).filter(Number.isFinite)
      const whole = { keys: live.length, expiring: times.length, expirySumMs: times.reduce((a, b) => a + b, 0) }
      expect([whole, undefined]).toContainEqual(await source.countBriefly(0, oneOf([0, 300, 10_000])))
    } else expect(await source.count(0, {})).toBe(live.length)
  }
  const pinned: { source: StoredSource; live: [string, number][] }[] = []
  for (let round = campaign('key counts', { short: 150, long: 20_000 }); round > 0; round--) {
    for (let i = below(6); i > 0; i--) await write()
    time.nowMs += oneOf([0, 0, 1, 200])
    pinned.unshift({ source: pin(), live: [...model].filter(([, atMs]) => atMs > time.nowMs) })
    for (const { source } of pinned.splice(4)) source.close()
    const checks = [pinned[0], oneOf(pinned), pinned[0]].slice(below(3)).map((one) => check(one as (typeof pinned)[0]))
    await Promise.all([...checks, write()])
  }
  for (const { source } of pinned) source.close()
})

test('counts with any bounds among many keys are exact between writes, and read few keys', async () => {
  const { below } = drawsOf(randomOf(seedOf('bounded counts')))
  const { db, count } = await filled(40_000)
  const model = Uint8Array.from({ length: 80_000 }, (_, i) => 1 - (i % 2))
  await count()
  for (let round = 0; round < 200; round++) {
    const [first, end, written] = [below(40_000), 30_000 + below(50_000), below(80_000)]
    const deleted = round >= 150 && round % 20 === 10 ? 17_000 : below(5)
    model.fill(0, written, written + deleted)[written] = 1
    await db.deleteRange({ gte: keyOf(written), lt: keyOf(written + deleted) })
    await db.put(keyOf(written), 'v')
    const [keys, read] = await count({ gte: Buffer.from(keyOf(first)), lt: Buffer.from(keyOf(end)) })
    expect(keys).toBe(model.subarray(first, end).reduce((sum, one) => sum + one, 0))
    // A scan also passes the entries of a deleted range.
    if (round < 150) expect(read).toBeLessThan(1_000)
  }
})
