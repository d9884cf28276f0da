// Tests StoredSource, and the reads and decisions on top of it, on a database without caches: each read of a table needs
// the disk, also right after a fetch.
import { expect, test, vi } from 'vitest'
import native from '#native'
import { CacheMiss, type PageRange, type Source } from '../../../../lib/base/source.ts'
import { outcome } from '../../../../lib/disk/jobs.ts'
import { EntryReader } from '../../../../lib/engine/read/entry.ts'
import { tiers } from '../../../../lib/engine/read/reader.ts'
import type { Database } from '../../../../lib/index.ts'
import { DatabaseStore } from '../../../../server/core/store/stand-alone.ts'
import type { DecisionView } from '../../../../server/core/store/store.ts'
import { openMemory } from '../../../lib/support/databases.ts'
import { noise } from '../../../support/layouts.ts'
import { connectTo } from '../../support/ask.ts'
import { atEnd, served } from '../../support/served.ts'

const count = 300
const keyOf = (i: number): Buffer => Buffer.from(`k${String(i).padStart(3, '0')}`)
const valueAt = (i: number): string => noise(i, i % 100 === 7 ? 70_000 : 300)
const all = Array.from({ length: count }, (_, i) => i)
const limits = { entriesMax: 40, bytesMax: 20_000 }

async function start({ isDamaged = false } = {}) {
  const fs = native.memoryFileSystem()
  const options = { blockCacheBytes: 0, keyEncoding: 'buffer', valueEncoding: 'buffer' } as never
  const first = await openMemory(fs, options)
  for (const i of all) void first.put(keyOf(i) as never, Buffer.from(valueAt(i)) as never)
  await first.flush()
  await first.close()
  if (isDamaged) await damage(fs)
  const database = (await openMemory(fs, options)) as unknown as Database<Buffer, Buffer>
  native.memoryCold(fs, true)
  const store: DatabaseStore = Reflect.construct(DatabaseStore, [database, false])
  atEnd(() => store.close())
  const snapshot = () => {
    const source = store.reads.snapshot()
    atEnd(() => source.close())
    return source
  }
  return { store, snapshot }
}

/** Damages the block of entry 150. */
async function damage(fs: native.FileSystem): Promise<void> {
  const executor = native.threadExecutor(1, 1)
  const names = await outcome(native.list(executor, fs, '/data'))
  native.release(executor)
  for (const path of names.map((name) => `/data/${name}`)) {
    const bytes = Buffer.from(native.memoryDump(fs, path))
    const at = bytes.indexOf(valueAt(150).slice(0, 20))
    if (at >= 0) native.memoryOverwrite(fs, path, bytes.fill(0, at, at + 20))
  }
}

/** Repeats a read from its start after each CacheMiss. */
async function repeated<Result>(read: () => Result, fetchesMax: number): Promise<Result> {
  for (let fetches = 0; ; fetches++) {
    try {
      return read()
    } catch (error) {
      if (!(error instanceof CacheMiss)) throw error
      expect(fetches).toBeLessThan(fetchesMax)
      await error.fetch()
    }
  }
}

const read = (source: Source, i: number) => source.get(0, keyOf(i), true)?.value.toString()

test('a snapshot needs one fetch for each cold entry, and does not show later writes', async () => {
  const { store, snapshot } = await start()
  const source = snapshot()
  await store.write([{ type: 'deleteRange', range: {} }])
  await store.databases.flush()
  expect(() => read(source, 0)).toThrow(CacheMiss)
  const some = [0, 7, 107, 150, 299]
  expect(await repeated(() => some.map((i) => read(source, i)), some.length)).toEqual(some.map(valueAt))
})

test('each read of a fetched value gets memory of its own, and forget frees it', async () => {
  const { store, snapshot } = await start()
  const source = snapshot()
  const [one, other] = await repeated(() => [7, 7].map((i) => source.get(0, keyOf(i), true)?.value as Buffer), 1)
  store.discard(one as Buffer)
  expect([one?.length, String(other)]).toEqual([0, valueAt(7)])
  source.forget()
  expect(() => read(source, 7)).toThrow(CacheMiss)
})

test.each([false, true])('each fetch of a page brings entries (reverse: %s)', async (reverse) => {
  const source = (await start()).snapshot()
  const seen: string[] = []
  for (let rest: PageRange | undefined = { reverse }; rest !== undefined; source.forget()) {
    const range: PageRange = rest
    const page = await repeated(() => source.page(0, range, limits), 1)
    expect(page.entries.length).toBeLessThanOrEqual(limits.entriesMax)
    seen.push(...page.entries.map(([, value]) => String(value)))
    rest = page.rest
  }
  expect(reverse ? seen.reverse() : seen).toEqual(all.map(valueAt))
})

test('a read of several cold pages makes progress', async () => {
  const source = (await start()).snapshot()
  const keys = [7, 107, 207].map(keyOf)
  const firsts = () => keys.map((gte) => source.page(0, { gte }, limits).entries[0]?.[0])
  expect(await repeated(firsts, keys.length)).toEqual(keys)
  source.forget()
  for (const gte of keys) expect(() => source.page(0, { gte }, limits)).toThrow(CacheMiss)
})

test('a fetch is kept until it is read, although an earlier step of the read calls forget', async () => {
  const source = (await start()).snapshot()
  const steps = () => {
    source.forget()
    return read(source, 7)
  }
  expect(await repeated(steps, 1)).toBe(valueAt(7))
})

test('the latest state refuses a long value in its short mode, also from memory', async () => {
  const { store } = await start()
  await store.write([7, 8].map((i) => ({ type: 'put', key: keyOf(i), value: Buffer.from(valueAt(i)) })))
  expect([read(store.reads.latest(), 7), read(store.reads.latest(true), 8)]).toEqual([valueAt(7), valueAt(8)])
  expect(() => read(store.reads.latest(true), 7)).toThrow(expect.objectContaining({ isLong: true }))
})

const appending = (i: number) => ({
  keys: [keyOf(i)],
  decide: (view: DecisionView) => {
    const value = `${view.get(keyOf(i))?.value}+`
    view.put(keyOf(i), Buffer.from(value))
    return value
  }
})

test('the writes that come while a decision needs the disk are executed after it', async () => {
  const { store } = await start()
  const put = { type: 'put', key: keyOf(7), value: Buffer.from('later') } as const
  const first = store.decide(appending(7))
  await new Promise(setImmediate)
  const calls = [first, store.write([put]), store.decide(appending(7))]
  expect(await Promise.all(calls)).toEqual([`${valueAt(7)}+`, undefined, 'later+'])
})

test('no command waits for the disk on the event loop, however many cold keys it reads', async () => {
  const { store } = await start()
  const ask = await connectTo((await served({ store })).address)
  using reads = vi.spyOn(EntryReader.prototype, 'get')
  const script = "local n = 0 for i = 100, 119 do n = n + redis.call('append', 'k' .. i, '+') end return n"
  const length = all.slice(100, 120).reduce((sum, i) => sum + valueAt(i).length + 1, 0)
  expect(await ask('EVAL', script, 0)).toBe(`:${length}`)
  expect(await ask('APPEND k007 +')).toBe(':70001')
  expect(new Set(reads.mock.calls.map((call) => call[4]))).toEqual(new Set([tiers.noWait]))
})

test('a damaged block fails the reads and the decision that need it, and no others', async () => {
  const { store } = await start({ isDamaged: true })
  const corruption = { code: 'VARVE_CORRUPTION' }
  await expect(store.getMany([keyOf(150)])).rejects.toMatchObject(corruption)
  const pinned = store.pin()
  await expect(pinned.page({ gte: keyOf(150) }, limits)).rejects.toMatchObject(corruption)
  expect(await pinned.page({ lt: keyOf(3) }, limits)).toHaveLength(3)
  await pinned.close()
  expect(await Promise.allSettled([0, 150, 299].map((i) => store.decide(appending(i))))).toMatchObject([
    { value: `${valueAt(0)}+` },
    { reason: corruption },
    { value: `${valueAt(299)}+` }
  ])
})
