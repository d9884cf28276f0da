// Every key that reaches its expiry time is reported once. The tests set the clock of the process.

import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import type { ClusterMember } from '../../../../server/cluster/member/member.ts'
import { Expiries } from '../../../../server/core/services/notifications/expiries.ts'
import { ExpirySchedule } from '../../../../server/core/services/notifications/expiry-schedule.ts'
import type { Store, StoreOperation } from '../../../../server/core/store/store.ts'
import { seedOf } from '../../../support/campaign.ts'
import { stopClock } from '../../../support/clock.ts'
import { scratch } from '../../../support/directory.ts'
import { findMarks } from '../../../support/marks.ts'
import { drawsOf, randomOf } from '../../../support/random.mjs'
import { Members } from '../../cluster/support/members.ts'
import { connectTo } from '../../support/ask.ts'
import { atEnd, databaseStore, served } from '../../support/served.ts'

const patiently = { timeout: 60_000, interval: 5 }
const del = (key: string): StoreOperation => ({ type: 'del', key: Buffer.from(key) })
const put = (key: string, ms?: number): StoreOperation => ({
  type: 'put',
  key: Buffer.from(key),
  value: Buffer.of(),
  ...(ms === undefined ? {} : { expiresAt: Date.now() + ms })
})

/** Holds up the scans of the store until the returned function is called, as a large database would. */
function holdScans(store: Store): () => void {
  const pin = store.pin.bind(store)
  let release = (): void => {}
  const released = new Promise<void>((resolve) => (release = resolve))
  store.pin = (database) => {
    const pinned = pin(database)
    const page = pinned.page.bind(pinned)
    pinned.page = (...asked) => released.then(() => page(...asked))
    return pinned
  }
  return release
}

function listen(store: Store, bytesMax?: number, nowMs = () => Date.now()) {
  const expired: string[] = []
  const after = (_: number, call: () => void) => {
    const timer = setTimeout(call, 1)
    return () => clearTimeout(timer)
  }
  const expiries = new Expiries(store, { monotonicMs: () => 0, dateMs: nowMs, after }, bytesMax)
  const onGap = vi.fn()
  const stop = expiries.listen((_, key) => expired.push(String(key)), onGap)
  atEnd(async () => {
    stop()
    await expiries.idle()
  })
  return { expired, onGap, stop }
}

test('a lock that is taken again in the millisecond of its expiry has expired first', async () => {
  const pass = stopClock()
  const { address } = await served({ store: await databaseStore(), keyspaceEvents: 'K$x' })
  const [ask, subscriber] = [await connectTo(address), await connectTo(address)]
  await ask('SET lock a PX 1')
  await subscriber('SUBSCRIBE __keyspace@0__:lock')
  pass(1)
  await ask('SET lock b NX')
  expect(await subscriber.next()).toMatch(/expired$/)
  expect(await subscriber.next()).toMatch(/set$/)
})

test.each([
  ['in memory', undefined],
  ['on disk', 1_000]
])('random writes during and after the first scan, with the times %s', async (_, bytesMax) => {
  const { below } = drawsOf(randomOf(seedOf('expiries')))
  const pass = stopClock()
  const store = await databaseStore()
  const times = new Map(Array.from({ length: 600 }, (_, i) => [`k${i}`, Date.now() + 1 + below(3_000)]))
  await store.write([...times].map(([key, atMs]) => put(key, atMs - Date.now())))
  const release = holdScans(store)
  const { expired } = listen(store, bytesMax)
  const expected: string[] = []
  for (let step = 0; step < 1_000; step++) {
    if (step === 400) release()
    pass(below(8))
    const [key, kind, ms] = [`k${below(700)}`, below(4), 1 + below(2_000)]
    if (Number(times.get(key)) <= Date.now()) expected.push(key)
    times.delete(key)
    if (kind > 1) times.set(key, Date.now() + ms)
    await store.write([kind === 0 ? del(key) : put(key, kind > 1 ? ms : undefined)])
  }
  pass(10_000)
  await expect.poll(() => expired.sort(), patiently).toEqual([...expected, ...times.keys()].sort())
})

test('the times on disk are encrypted if the database is', async () => {
  const store = await databaseStore(scratch(), { encryptionKey: '1a'.repeat(32) })
  const pass = stopClock()
  await store.write(Array.from({ length: 50 }, (_, i) => put(`marked-key-${i}`, 1_000)))
  const { expired } = listen(store, 1)
  await expect.poll(() => existsSync(join(store.database.path, 'expiries', 'CURRENT')), patiently).toBe(true)
  expect(existsSync(join(store.database.path, 'expiries', 'KEY'))).toBe(true)
  pass(10_000)
  await expect.poll(() => expired.length, patiently).toBe(50)
  // The search is repeated only if it throws, which a temporary file that is renamed meanwhile can cause.
  expect(await vi.waitFor(() => findMarks(store.database.path, ['marked-key']), patiently)).toEqual([])
})

test('deleted ranges hide exactly the earlier keys, before, during and after pruning', () => {
  const { below } = drawsOf(randomOf(seedOf('expiries')))
  const [schedule, model] = [new ExpirySchedule(), new Map<string, number>()]
  const wrong: string[] = []
  for (let step = 0; step < 50_000; step++) {
    const number = 10_000 + below(6_000)
    // All bounds have five digits, so that they sort as text like the numbers of the model.
    const [key, end] = [String(number), number > 15_900 ? undefined : String(Math.max(10_000, number - 5 + below(60)))]
    if (schedule.take(key) !== model.get(key)) wrong.push(key)
    schedule.add(key, step)
    model.set(key, step)
    if (below(2_000) === 0) schedule.prune()
    if (below(50) > 0) continue
    schedule.deleteRange(key, end)
    for (let each = number; each < Number(end ?? 16_000); each++) model.delete(String(each))
  }
  expect(wrong).toEqual([])
})

test('a range that is deleted during the first scan does not expire', async () => {
  const pass = stopClock()
  const store = await databaseStore()
  await store.write([put('a', 10), put('z', 500)])
  const release = holdScans(store)
  const { expired } = listen(store)
  await store.write([{ type: 'deleteRange', range: { lt: Buffer.from('b') } }])
  pass(1_000)
  release()
  await expect.poll(() => expired, patiently).toEqual(['z'])
})

test('a cached key is invalidated although the first scan has not reached it', async () => {
  const pass = stopClock()
  const store = await databaseStore()
  holdScans(store)
  const reader = await connectTo((await served({ store })).address)
  for (const line of ['HELLO 3', 'SELECT 3', 'SET k v PX 10', 'CLIENT TRACKING on', 'GET k']) await reader(line)
  pass(1_000)
  expect(await reader.next()).toBe('>2 $10 invalidate *1 $1 k')
})

test('the times on disk are removed with the last listener', async () => {
  const store = await databaseStore()
  const { stop } = listen(store, 1)
  await store.write([put('a', 1e9), put('b', 1e9)])
  const exists = (): boolean => existsSync(join(store.database.path, 'expiries'))
  await expect.poll(exists, patiently).toBe(true)
  stop()
  await expect.poll(exists, patiently).toBe(false)
})

test('listeners learn that times cannot be stored', async () => {
  const store = await databaseStore()
  const file = join(store.database.path, 'file')
  writeFileSync(file, '')
  vi.spyOn(store.databases, 'directory', 'get').mockReturnValue(file)
  const { onGap } = listen(store, 1)
  await store.write([put('a', 1e9), put('b', 1e9)])
  await expect.poll(() => onGap, patiently).toHaveBeenCalled()
})

test('all members report a lock that is taken again as soon as it expires', async () => {
  const members = await Members.start(3, seedOf('expiries'))
  atEnd(() => members.close())
  const leader = await members.elected()
  const heard = members.nodes.map(
    ({ store }) => listen(store as ClusterMember, undefined, () => members.wallMs).expired
  )
  const key = Buffer.from('lock')
  // The time is taken in the decision, because a put that is already due would be written as a delete.
  await leader.decide({ keys: [key], decide: (view) => view.put(key, key, view.nowMs + 50) })
  for (let isTaken = false; !isTaken;) {
    isTaken = await leader.decide({
      keys: [key],
      decide: (view) => {
        if (view.get(key) === undefined) view.put(key, key)
        return view.get(key)?.expiresAt === undefined
      }
    })
  }
  await expect.poll(() => heard.map((keys) => keys[0]), patiently).toEqual(['lock', 'lock', 'lock'])
})

test('collections are reported, whether they were written before or after the listener began', async () => {
  const pass = stopClock()
  const store = await databaseStore()
  const ask = await connectTo((await served({ store })).address)
  for (const request of ['HSET before f v', 'PEXPIRE before 100']) await ask(request)
  const { expired } = listen(store)
  for (const request of ['SADD later m', 'PEXPIRE later 100']) await ask(request)
  pass(1_000)
  await expect.poll(() => expired.sort(), patiently).toEqual(['before', 'later'])
})
