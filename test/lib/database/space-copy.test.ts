// load with an expiry for each entry, and load of a whole space.
import { setImmediate as turn } from 'node:timers/promises'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { Database } from '../../../lib/database/database.ts'
import { ExclusiveWriter } from '../../../lib/database/exclusive-writes.ts'
import { open, type Space, verify } from '../../../lib/index.ts'
import { scratch } from '../../support/directory.ts'
import { failureOf } from '../support/databases.ts'

let nowMs = 1_000_000
const clock = (): number => nowMs
const names = (count: number): string[] => Array.from({ length: count }, (_, i) => `name ${i}`)

test.each([10, 2_000])('each of %i entries of a load may have its own expiry', async (count) => {
  await using db = await open(scratch(), { clock, memtableBytes: 16 << 10 })
  await db.load(
    [
      ...names(count).map((name, i) => [name, 'v', { ttl: 1 + i }] as const),
      ['at', 'v', { expiresAt: new Date(nowMs + 7) }],
      ['never', 'v', { ttl: Number.POSITIVE_INFINITY }],
      ['none', 'v', { expiresAt: undefined }],
      ['entry', 'v', { value: 'v', sequence: 1, expiresAt: undefined } as object]
    ],
    { ttl: 50 }
  )
  const ttls = await Promise.all(['name 8', 'at', 'never', 'none', 'entry'].map((key) => db.ttl(key)))
  expect(ttls).toEqual([9, 7, Number.POSITIVE_INFINITY, 50, 50])
  expect((await failureOf(() => db.load([['a', 'v', { ttl: -1 }]]))).message).toMatch(/ttl must be/)
})

async function fill(space: Space, size: number): Promise<void> {
  const all = names(size)
  await space.load(all.map((name, i) => [name, name, i % 2 === 0 ? { ttl: 9_000 + i } : undefined] as const))
  await space.list('list').pushMany(all)
  await space.set('set').addMany(all)
  await Promise.all(
    all.flatMap((name, i) => [
      space.hash('hash').set(name, name, i % 2 === 0 ? { ttl: 5_000 + i } : {}),
      space.sortedSet('sorted').add(name, -i),
      space.stream('stream').add({ name })
    ])
  )
  await space.touch('list', { ttl: 7_000 })
  await space.touch('hash', { ttl: 90_000 })
  const group = space.stream('stream').group('workers')
  await group.create({ after: '0-0' })
  await group.consumer('ada').read({ limit: 3 })
}

async function contentOf(space: Space): Promise<unknown> {
  const keys = await space.keys({ collections: true }).toArray()
  const fields = (await space.hash('hash').toArray()).sort()
  const stream = space.stream('stream')
  return {
    ttls: await Promise.all(keys.map(async (key) => [key, await space.ttl(key)])),
    values: await space.iterator().toArray(),
    hash: await Promise.all(fields.map(async ([name, value]) => [name, value, await space.hash('hash').ttl(name)])),
    list: await space.list('list').toArray(),
    set: (await space.set('set').toArray()).sort(),
    sorted: await space.sortedSet('sorted').toArray(),
    stream: [
      await stream.toArray(),
      await stream.info(),
      await stream.groups(),
      await stream.group('workers').pending()
    ]
  }
}

describe('load of a space', () => {
  test.each([
    ['another space', 4, undefined],
    ['another database', 600, { memtableBytes: 64 << 10 }],
    ['a shared database', 600, { shared: true }]
  ])('copies all types and expiries into %s', async (_, size, options) => {
    const path = scratch()
    {
      await using db = await open(options === undefined ? path : scratch(), { clock })
      await using other = options && (await open(path, { clock, ...options }))
      const [source, target] = [db.space('source'), (other ?? db).space('target')]
      await fill(source, size)
      await db.flush()
      const expected = await contentOf(source)
      const copied = target.load(source)
      await source.clear()
      expect(await copied).toBe(size + 5)
      expect(await contentOf(target)).toEqual(expected)
    }
    expect(await verify(path)).toMatchObject({ ok: true })
    await using reopened = await open(path, { clock })
    nowMs += 8_000
    expect(await reopened.space('target').hash('hash').size()).toBe(size / 2)
  })

  test('replaces keys of any type, keeps other keys, updates indexes and serves waits', async () => {
    await using db = await open(scratch(), { valueEncoding: 'json' })
    const [source, target] = [db.space('source'), db.space('target')]
    const byAge = target.index('age', 'age')
    await Promise.all([source.put('ada', { age: 36 }), source.list('jobs').push(1), source.list('was a value').push(2)])
    await Promise.all([target.set('ada').add('a'), target.put('was a value', 0), target.put('kept', 0)])
    const popped = target.list('jobs').shift({ waitMs: Number.POSITIVE_INFINITY })
    await target.load(source)
    expect([await popped, await byAge.get(36), await target.list('was a value').toArray()]).toEqual([
      1,
      { age: 36 },
      [2]
    ])
    expect(await target.get('kept')).toBe(0)
  })

  test('the orphan GC leaves the stored parts of a large collection alone', async () => {
    await using db = await open(scratch())
    await db.space('source').set('set').addMany(names(10_000))
    const { spaces, orphanGc } = Database.componentsOf(db as Database<unknown, unknown>)
    const paused: boolean[] = []
    const write = spaces.write.bind(spaces)
    vi.spyOn(spaces, 'write').mockImplementation((...given) => {
      if (given[2] !== undefined) paused.push(orphanGc.isPaused())
      return write(...given)
    })
    await db.load(db.space('source'))
    expect([paused.length > 1, paused.includes(false), orphanGc.isPaused()]).toEqual([true, false, false])
    expect(await db.set('set').size()).toBe(10_000)
  })

  test('refuses the same space of another open', async () => {
    await using first = await open(scratch(), { shared: true })
    await using second = await open(first.path, { shared: true })
    await first.space('users').put('ada', '1')
    expect((await failureOf(() => second.space('users').load(first.space('users')))).message).toMatch(/into itself/)
    expect(await second.space('copy').load(first.space('users'))).toBe(1)
  })

  test('copies a large batch that is still being applied, and no later write', async () => {
    await using db = await open(scratch())
    await using other = await open(scratch())
    const value = 'v'.repeat(1 << 20)
    const written = db.batch(names(8).map((key) => ({ type: 'put', key, value })))
    const copied = other.load(db)
    await Promise.all([written, db.put('later', '1')])
    expect([await copied, await other.keys().toArray()]).toEqual([8, names(8)])
  })

  test('ends at its signal and at close, and refuses what it cannot do', async () => {
    await using db = await open(scratch())
    await using other = await open(scratch())
    await db.list('list').push('a')
    const codeOf = async (call: () => unknown) => (await failureOf(call)).code
    expect(await codeOf(() => db.load(db))).toBe('VARVE_INVALID_ARGUMENT')
    expect(await codeOf(() => other.load(db, { ttl: 5 } as never))).toBe('VARVE_INVALID_ARGUMENT')
    const ending = new AbortController()
    const aborted = codeOf(() => other.load(db, { signal: ending.signal }))
    ending.abort()
    expect(await aborted).toBe('VARVE_ABORTED')
    const closed = codeOf(() => other.load(db))
    await other.close()
    expect([await closed, db.stats().snapshots.count]).toEqual(['VARVE_CLOSED', 0])
  })

  test.each([
    ['its signal', 'VARVE_ABORTED'],
    ['the close of the target', 'VARVE_CLOSED'],
    ['the close of the source', 'VARVE_CLOSED']
  ])('has stopped writing when it rejects after %s within a collection', async (cause, code) => {
    await using db = await open(scratch())
    await using other = await open(scratch())
    await db.list('list').pushMany(names(5_000).map((name) => name.padEnd(200)))
    const ending = new AbortController()
    const { commit } = ExclusiveWriter.prototype
    let running = 0
    const spy = vi.spyOn(ExclusiveWriter.prototype, 'commit')
    onTestFinished(() => spy.mockRestore())
    spy.mockImplementationOnce(async function (this: ExclusiveWriter) {
      running++
      const written = commit.call(this)
      if (cause === 'its signal') ending.abort()
      else void (cause.endsWith('target') ? other : db).close()
      await written.finally(turn).finally(() => running--)
    })
    const failure = await failureOf(() => other.load(db, { signal: ending.signal }))
    expect([
      failure.code,
      running,
      Database.componentsOf(other as Database<unknown, unknown>).orphanGc.isPaused()
    ]).toEqual([code, 0, false])
  })
})
