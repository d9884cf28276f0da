// The queue of the client's updates. indexes/cases.ts has the contract of `update`.
import { AsyncLocalStorage } from 'node:async_hooks'
import { setImmediate } from 'node:timers/promises'
import { expect, test, vi } from 'vitest'
import { sleep } from '../../../lib/base/clock.ts'
import { open } from '../../../lib/index.ts'
import { Client } from '../../../server/client/index.ts'
import { Updates } from '../../../server/client/updates.ts'
import { serve } from '../../../server/start/index.ts'
import { scratch } from '../../support/directory.ts'
import { atEnd, databaseStore, served } from '../support/served.ts'
import { connected } from './indexes/connected.ts'

test('the updates of a client spoil no attempt of each other, and close waits for them', async () => {
  const { port } = (await served({ store: await databaseStore() })).address
  const [client, other] = [await connected({ port }), await connected({ port })]
  const change = vi.fn((person?: { born?: number }) => ({ born: (person?.born ?? 0) + 1 }))
  const results = Promise.all(Array.from({ length: 64 }, () => client.update('k', change)))
  const closed = client.close()
  for (const late of [client.get('k'), client.update('k', change)])
    await expect(late).rejects.toMatchObject({ code: 'CLOSED' })
  await closed
  expect((await results).map(({ born }) => born)).toEqual(Array.from({ length: 64 }, (_, i) => i + 1))
  expect([change.mock.calls.length, await other.get('k')]).toEqual([64, { born: 64 }])
})

type Named = { name?: string; vector?: unknown }

async function withRequests() {
  const { port } = (await served({ store: await databaseStore() })).address
  const client = await Client.connect<string, Named>({ port, valueEncoding: 'json' })
  atEnd(() => client.close())
  const applies = async (): Promise<number> =>
    Number(/cmdstat_apply:calls=(\d+)/.exec(String(await client.call(['INFO', 'commandstats'])))?.[1] ?? 0)
  const append = (text: string, options = {}) =>
    client.update('k', (one) => ({ name: (one?.name ?? '') + text }), options).then(({ name }) => name, codeOf)
  return { port, client, applies, append }
}

const codeOf = (error: { code?: string; message: string }): string => error.code ?? error.message

test('waiting updates share a request, and each has its own result, error and AsyncLocalStorage', async () => {
  const { client, applies, append } = await withRequests()
  const storage = new AsyncLocalStorage<string>()
  const failing = (one?: Named): never => {
    throw new Error(`${one?.name} ${storage.getStore()}`)
  }
  using feed = client.changes()
  const calls = [
    append('a'),
    append('b', { ttl: 3_600_000 }),
    storage.run('own', () => client.update('k', failing).catch(codeOf)),
    client.update('k', () => undefined),
    append('c')
  ]
  expect([await Promise.all(calls), await applies()]).toEqual([['a', 'ab', 'ab own', undefined, 'abc'], 1])
  storage.disable()
  expect(await client.ttl('k')).toBeLessThanOrEqual(3_600_000)
  for (const name of ['a', 'ab', 'abc']) expect(await feed.next()).toMatchObject({ value: { name } })
})

test('an index refuses a value that a later update would have replaced', async () => {
  const { client, append } = await withRequests()
  await client.index('name', 'name', { unique: true }).ready
  await client.index('vector', 'vector', { vector: { dimensions: 1, metric: 'l2' } }).ready
  await client.put('other', { name: 'ab' })
  expect(await Promise.all([...'abc'].map((text) => append(text)))).toEqual(['a', 'DUPLICATE_KEY', 'ac'])
  const misfit = () => client.update('k', () => ({ vector: 'none' })).catch(codeOf)
  expect(await Promise.all([append('d'), misfit(), append('e')])).toEqual(['acd', 'REFUSED', 'acde'])
  expect(await client.index('name').verify()).toMatchObject({ ok: true, entries: 2 })
})

test('an index by function checks each value, too', async () => {
  await using db = await open(scratch(), { valueEncoding: 'json' })
  await db.index('name', (one) => (one as Named).name, { unique: true }).ready
  await db.put('other', { name: 'ab' })
  await using server = await serve({ db, port: 0 })
  await using client = await Client.connect<string, Named>({ port: server.port as number, valueEncoding: 'json' })
  const runs: string[] = []
  const append = (text: string) =>
    client
      .update('k', (one) => {
        runs.push(text)
        return { name: (one?.name ?? '') + text }
      })
      .catch(codeOf)
  expect(await Promise.all([...'abc'].map(append))).toEqual([{ name: 'a' }, 'DUPLICATE_KEY', { name: 'ac' }])
  // Only the last function gets another value after the refusal.
  expect(runs).toEqual([...'abcc'])
})

test('a long queue advances beside a writer that spoils each long round', async () => {
  await using db = await open(scratch())
  await using server = await serve({ db, port: 0 })
  await using client = await Client.connect({ port: server.port as number })
  let runs = 0
  const change = (): string => {
    if (++runs > 1000) throw new Error('The functions run too often.')
    if (runs % 5 === 0) db.putSync('k', `other ${runs}`)
    return `own ${runs}`
  }
  await expect(Promise.all(Array.from({ length: 100 }, () => client.update('k', change)))).resolves.toHaveLength(100)
})

test('slow functions end a round early', async () => {
  await using db = await open(scratch())
  await using server = await serve({ db, port: 0 })
  await using client = await Client.connect({ port: server.port as number })
  const stored = new Set<string | undefined>()
  const change = (value = ''): string => {
    stored.add(db.getSync('k'))
    for (const endMs = performance.now() + 1; performance.now() < endMs;);
    return `${value}x`
  }
  await Promise.all(Array.from({ length: 32 }, () => client.update('k', change)))
  expect(stored.size).toBeGreaterThanOrEqual(4)
})

test('a waiting update sees the writes that were called before it', async () => {
  const { client, append } = await withRequests()
  const calls = [client.update('k', () => undefined), client.put('k', { name: 'a' }), append('b')]
  expect(await Promise.all(calls)).toEqual([undefined, undefined, 'ab'])
  expect(await Promise.all([append('c'), client.put('k', { name: 'x' }), append('d')])).toEqual([
    'xc',
    undefined,
    'xcd'
  ])
})

test('the updates of several clients are all counted, each in its order', async () => {
  const { port } = await withRequests()
  const clients = [await connected({ port }), await connected({ port }), await connected({ port })]
  const older = (person?: { born?: number }) => ({ born: (person?.born ?? 0) + 1 })
  const counts = await Promise.all(
    clients.map((client) =>
      Promise.all(Array.from({ length: 300 }, async () => (await client.update('n', older)).born as number))
    )
  )
  for (const own of counts) expect(own).toEqual(own.toSorted((a, b) => a - b))
  expect(new Set(counts.flat()).size).toBe(900)
})

test('the time limit begins again with each success, and ends a wait as an abort does', async () => {
  const scheduler = new Scheduler()
  const updates = new Updates<number>(scheduler, async ({ work: ms, resolve, reject }, leftMs) => {
    await sleep(scheduler, Math.min(ms, leftMs))
    if (ms > leftMs) reject(new Error('late'))
    else resolve('done')
    return ms <= leftMs
  })
  const aborter = new AbortController()
  const outcomes: string[] = []
  const run = (ms: number, timeoutMs = 100, signal?: AbortSignal) =>
    updates
      .run('k', { timeoutMs, signal }, ms)
      .catch((error) => error.code ?? error.message)
      .then((outcome) => outcomes.push(`${outcome} ${scheduler.monotonicMs()}`))
  const all = [run(60), run(60, 100, aborter.signal), run(1, 10), run(60), run(60), run(200, 90), run(1, 80)]
  aborter.abort()
  await scheduler.run(Promise.all([...all, updates.ended()]))
  expect(outcomes).toEqual(['ABORTED 0', 'TIMEOUT 10', 'done 60', 'done 120', 'done 180', 'TIMEOUT 260', 'late 270'])
  expect(updates.ended()).toBeUndefined()
})

/** A clock that jumps to its next timer when nothing else can go on. */
class Scheduler {
  #nowMs = 0
  readonly #timers = new Set<{ atMs: number; call: () => void }>()
  readonly monotonicMs = (): number => this.#nowMs
  readonly after = (ms: number, call: () => void) => {
    const timer = { atMs: this.#nowMs + ms, call }
    this.#timers.add(timer)
    return () => void this.#timers.delete(timer)
  }

  async run(work: Promise<unknown>): Promise<unknown> {
    for (await setImmediate(); this.#timers.size > 0; await setImmediate()) {
      const next = [...this.#timers].reduce((a, b) => (b.atMs < a.atMs ? b : a))
      this.#timers.delete(next)
      this.#nowMs = next.atMs
      next.call()
    }
    return work
  }
}
