// Tests the evictor with a host and a clock of the test: its policies, its marks, and the signals for writers.
import { expect, test, vi } from 'vitest'
import { encodedKeyHash } from '../../../lib/base/hash.ts'
import { evictorOf } from '../../../lib/database/evictor-of.ts'
import { Marks, TickHistory } from '../../../lib/eviction/recency.ts'
import type { EvictorOptions } from '../../../lib/eviction/types.ts'
import { keyAt, keysFrom, opened, putAll } from '../support/caches.ts'

const hourMs = 3_600_000

async function hosted(options: Partial<EvictorOptions>, beforeRemoval?: () => Promise<void>) {
  const db = await opened()
  const timers = new Set<() => void>()
  let nowMs = 0
  const evictor = evictorOf(db, {
    spaces: ['', 'late'],
    maxBytes: 100_500,
    policy: 'allkeys-lru',
    clock: {
      monotonicMs: () => nowMs,
      after: (_, call) => {
        timers.add(call)
        return () => void timers.delete(call)
      }
    },
    async remove(victims) {
      await beforeRemoval?.()
      let removed = 0
      for (const { space, key, sequence } of victims)
        if (await (space === '' ? db : db.space(space)).delIf(key.toString(), { sequence })) removed++
      return removed
    },
    ...options
  })
  await evictor.settled()
  const pass = (ms: number): void => {
    const due = [...timers]
    nowMs += ms
    timers.clear()
    for (const call of due) call()
  }
  return { db, evictor, pass, timers }
}

test('spaces share a bound, also one that is created later', async () => {
  const { db, evictor, pass, timers } = await hosted({})
  await putAll(db.space('late'), keysFrom(0, 60))
  await putAll(db, keysFrom(0, 60))
  await evictor.settled()
  expect(await db.space('late').keys().all()).toEqual(keysFrom(20, 60))
  expect(await db.count()).toBe(60)
  pass(1000)
  expect(timers.size).toBe(0)
})

test.each(['volatile-lru', 'volatile-lfu', 'volatile-random', 'volatile-ttl'] as const)(
  '%s evicts only keys that expire, and tells when none is left',
  async (policy) => {
    const { db, evictor } = await hosted({ policy })
    await putAll(db, keysFrom(0, 80))
    await putAll(db, keysFrom(200, 250), 1000, hourMs)
    await evictor.settled()
    expect([evictor.evictedKeys, evictor.isExhausted]).toEqual([30, false])
    await putAll(db, keysFrom(80, 120))
    await evictor.settled()
    expect(await db.keys().all()).toEqual(keysFrom(0, 120))
    expect([evictor.isExhausted, evictor.isBehind]).toEqual([true, false])
    for (const key of keysFrom(0, 20)) await db.touch(key, { ttl: hourMs })
    await evictor.settled()
    expect([await db.count(), evictor.isExhausted]).toEqual([100, false])
  }
)

test('a hash whose fields expire is not volatile unless its key expires', async () => {
  const { db, evictor } = await hosted({
    policy: 'volatile-lru',
    maxBytes: 100,
    remove: async (victims) => {
      for (const { key } of victims) await db.del(key.toString())
      return victims.length
    }
  })
  await db.hash('hash').set('field', 'x'.repeat(500), { ttl: hourMs })
  await evictor.settled()
  expect([evictor.evictedKeys, evictor.isExhausted]).toEqual([0, true])
  await db.touch('hash', { ttl: 2 * hourMs })
  await evictor.settled()
  expect([evictor.evictedKeys, evictor.isExhausted]).toEqual([1, false])
})

test('volatile-ttl evicts the keys that expire first', async () => {
  const { db, evictor } = await hosted({ policy: 'volatile-ttl' })
  await putAll(db, keysFrom(0, 100), 1000, 2 * hourMs)
  await putAll(db, keysFrom(100, 150), 1000, hourMs)
  await evictor.settled()
  expect(await db.keys().all()).toEqual(keysFrom(0, 100))
})

test('allkeys-random evicts old and new keys, if the host accepts them', async () => {
  const { db, evictor } = await hosted({ policy: 'allkeys-random', accepts: (key) => key.toString() >= keyAt(20) })
  await putAll(db, keysFrom(0, 200))
  await evictor.settled()
  expect([await db.count(), await db.count({ lt: keyAt(20) })]).toEqual([100, 20])
  expect(Math.abs((await db.count({ gte: keyAt(110) })) - 40)).toBeLessThan(15)
})

test('allkeys-lfu keeps frequent keys through a flood of new ones, and its counters decay', async () => {
  const { db, evictor, pass } = await hosted({ policy: 'allkeys-lfu' })
  const [{ usage }, hash] = [evictor, encodedKeyHash(keyAt(0))]
  await putAll(db, keysFrom(0, 10))
  expect(usage.frequency(hash, 1)).toBe(5)
  for (let count = 0; count < 1000; count++) usage.touch(hash)
  expect(Math.abs(usage.frequency(hash, 1) - 19)).toBeLessThan(6)
  await putAll(db, keysFrom(10, 300))
  await evictor.settled()
  expect([await db.keys({ lt: keyAt(10) }).all(), await db.count()]).toEqual([[keyAt(0)], 100])
  usage.setFrequency(hash, 100)
  pass(hourMs)
  expect(usage.frequency(hash, 1)).toBe(40)
})

test('the idle time counts from the last read or write, or is given', async () => {
  const { db, evictor, pass } = await hosted({})
  const [{ usage }, hash] = [evictor, encodedKeyHash('key')]
  pass(hourMs)
  await db.put('key', '')
  pass(5000)
  expect(usage.idleMs(hash, 1)).toBe(5000)
  usage.touch(hash)
  pass(2000)
  expect(usage.idleMs(hash, 1)).toBe(2000)
  usage.setIdle(hash, 9 * hourMs)
  expect(usage.idleMs(hash, 1)).toBe(9 * hourMs)
  await db.put('key', '')
  expect(usage.idleMs(hash, 2)).toBe(0)
})

test('puts wait while eviction is behind, but not those of other spaces', async () => {
  let resume = (): void => undefined
  const held = new Promise<void>((resolve) => {
    resume = resolve
  })
  const { db, evictor } = await hosted({ delaysPuts: true }, () => held)
  const written = putAll(db, keysFrom(0, 150)).then(() => evictor.liveBytes)
  expect(await db.count()).toBe(150)
  await db.space('other').put('key', '')
  expect(evictor.isBehind).toBe(true)
  resume()
  expect(await written).toBeLessThan(107_000)
})

test('the estimate goes on while the host forbids eviction, and a failed removal is repeated', async () => {
  let [isAllowed, failures] = [false, 1]
  const { db, evictor, pass } = await hosted({ mayEvict: () => isAllowed }, async () => {
    if (failures-- > 0) throw new Error('no leader')
  })
  await putAll(db, keysFrom(0, 150))
  await evictor.settled()
  expect([evictor.liveBytes, evictor.isBehind]).toEqual([150_000, false])
  isAllowed = true
  evictor.wake()
  await evictor.settled()
  pass(1000)
  await db.drain()
  expect([failures < 0, evictor.liveBytes]).toEqual([true, 100_000])
})

test('the tables of a small cache are small', async () => {
  const db = await opened()
  await db.space('first', { maxBytes: 1e6 }).put('key', 'value')
  let bytes = 0
  for (const type of ['Int32Array', 'Uint16Array', 'Uint8Array'] as const) {
    const construct = (target: Uint8ArrayConstructor, args: unknown[], newTarget: () => void): Uint8Array => {
      const array = Reflect.construct(target, args, newTarget)
      if (typeof args[0] === 'number') bytes += array.byteLength
      return array
    }
    vi.stubGlobal(type, new Proxy(globalThis[type] as Uint8ArrayConstructor, { construct }))
  }
  try {
    db.space('second', { maxBytes: 1e9 })
  } finally {
    vi.unstubAllGlobals()
  }
  expect(bytes).toBeGreaterThan(0)
  expect(bytes).toBeLessThan(2_000)
})

test('the reads during the initial scan are kept, although the number of keys is not known', async () => {
  const db = await opened()
  await putAll(db.space('cache'), keysFrom(0, 2000), 100)
  const cache = db.space('cache', { maxBytes: 100_000 })
  for (const key of keysFrom(0, 600)) cache.getSync(key)
  await db.drain()
  expect(await cache.count({ lt: keyAt(600) })).toBeGreaterThan(590)
})

test('marks outlast the growth of their table', () => {
  const marks = new Marks((mark) => mark)
  const hashes = keysFrom(0, 50_000).map(encodedKeyHash)
  for (const [at, hash] of hashes.entries()) {
    marks.set(hash, at)
    marks.grow(2 * at)
  }
  expect(hashes.filter((hash, at) => marks.get(hash) === at).length).toBeGreaterThan(40_000)
})

test('a thinned tick history places a write within 1 % of its age', () => {
  const history = new TickHistory(0, 0)
  history.grow(10_000)
  for (let tick = 2; tick <= 50_000; tick++) history.advance(tick ** 2, tick)
  for (const tick of [10, 20_000, 49_000, 49_990])
    expect(Math.abs(history.tickOfWrite(tick ** 2 + 1) - tick)).toBeLessThan((50_000 - tick) / 100)
})

test.each([
  ['writes go on', 0],
  ['the data is far above the bound', 8_000]
])('allkeys-random takes about the same share of each group of names when %s', async (_, atOnce) => {
  const { db, evictor } = await hosted({ policy: 'allkeys-random', maxBytes: 400_000 })
  const prefixes = ['a', `b${':'.repeat(60)}`, 'y', 'z']
  for (let first = 0; first < 8_000; first += atOnce || 200) {
    const keys = Array.from({ length: atOnce || 200 }, (_, i) => `${prefixes[i % 4]}${first + i}`)
    await db.batch(keys.map((key) => ({ type: 'put', key, value: 'v'.repeat(100 - key.length) })))
    await evictor.settled()
  }
  const left = await db.keys().all()
  const shares = prefixes.map((prefix) => (4 * left.filter((key) => key.startsWith(prefix)).length) / left.length)
  expect(left.length).toBeLessThan(4_400)
  for (const share of shares) expect(Math.abs(share - 1), `${shares}`).toBeLessThan(0.15)
})
