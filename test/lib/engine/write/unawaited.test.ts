// Each kind of write keeps its place among the other calls although it is not awaited, whatever it has to wait for.
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import native from '#native'
import { open } from '../../../../lib/index.ts'
import { sampleInCi } from '../../../support/ci-size.ts'
import { scratch } from '../../../support/directory.ts'
import { openMemory } from '../../support/databases.ts'
import { type JsonDb, type Mode, modes, type Opened, openAs } from '../../support/modes.ts'

type Call = (db: JsonDb, key: string) => Promise<unknown>
const get: Call = (db, key) => db.get(key)
const expires: Call = (db, key) => db.ttl(key).then(Number.isFinite)
const hourMs = 3_600_000

/** The keys of values begin with the value 1, and those of collections are missing. */
const values: Record<string, [write: Call, read: Call, wanted: unknown]> = {
  put: [(db, key) => db.put(key, 2), get, 2],
  del: [(db, key) => db.del(key), (db, key) => db.has(key), false],
  increment: [(db, key) => db.increment(key), (db, key) => db.getMany([key, 'missing']), [2, undefined]],
  putIf: [(db, key) => db.putIf(key, 2, { value: 1 }), (db, key) => db.getEntry(key).then((one) => one?.value), 2],
  delIf: [(db, key) => db.delIf(key, { value: 1 }), (db, key) => db.hasMany([key]), [false]],
  touch: [(db, key) => db.touch(key, { ttl: hourMs }), expires, true],
  persist: [(db, key) => db.persist(key), expires, false],
  decide: [
    (db, key) => db.decide([key], ([one]) => ({ result: 0, operations: [{ type: 'put', key, value: [one?.value] }] })),
    get,
    [1]
  ],
  deleteRange: [(db, key) => db.deleteRange({ prefix: key }), get, undefined],
  'clear of one key': [(db, key) => db.clear({ gte: key, limit: 1 }), get, undefined],
  'clear of many keys': [(db, key) => db.clear({ prefix: key, limit: 5000 }), get, undefined]
}
const collections: typeof values = {
  list: [(db, key) => db.list(key).push('a'), (db, key) => db.list(key).size(), 1],
  hash: [(db, key) => db.hash(key).set('a', 1), (db, key) => db.hash(key).get('a'), 1],
  'expiring field': [(db, key) => db.hash(key).set('a', 1, { ttl: hourMs }), (db, key) => db.hash(key).get('a'), 1],
  set: [(db, key) => db.set(key).add('a'), (db, key) => db.set(key).has('a'), true],
  sortedSet: [(db, key) => db.sortedSet(key).increment('a', 1), (db, key) => db.sortedSet(key).size(), 1],
  stream: [(db, key) => db.stream(key).add({ a: 1 }), (db, key) => db.type(key), 'stream']
}
const kinds = Object.entries({ ...values, ...collections })
const many = Array.from({ length: 3000 }, (_, i) => i)

const obstacles: Record<string, (db: JsonDb) => Promise<unknown>> = {
  nothing: async () => undefined,
  'a large write': (db) => db.put('upload', 'x'.repeat(2_000_000)),
  'a long write of a collection': (db) => Promise.all([db.list('long').pushMany(many), db.del('long')])
}

/** The entries are in a table, and no block of it is in memory. */
async function filled(mode: Mode): Promise<Opened> {
  const { db } = await openAs('the owner')
  for (const key of Object.keys(values)) await db.put(key, 1, key === 'persist' ? { ttl: hourMs } : {})
  await db.flush()
  await db.close()
  return openAs(mode, { blockCacheBytes: 0 }, db.path)
}

const wanted = Object.fromEntries(kinds.map(([key, [, , value]]) => [key, value]))
const byKind = async (calls: Promise<unknown>[]) =>
  Object.fromEntries((await Promise.all(calls)).map((value, i) => [kinds[i]?.[0], value]))

describe.each(modes)('in %s', (mode) => {
  test.each(sampleInCi(Object.entries(obstacles), 3))(
    'a read sees each kind of write behind %s',
    async (_, obstruct) => {
      const { db } = await filled(mode)
      const found: Record<string, unknown> = {}
      for (const [key, [write, read]] of kinds)
        found[key] = (await Promise.all([obstruct(db), write(db, key), read(db, key)]))[2]
      expect(found).toEqual(wanted)
    }
  )

  test.each(Object.entries(obstacles))('a later put follows each kind of write behind %s', async (_, obstruct) => {
    const { db } = await filled(mode)
    await Promise.all([
      obstruct(db),
      ...kinds.flatMap(([key, [write]]) => [write(db, key), db.put(key, 7, { ttl: 2 * hourMs })])
    ])
    for (const [key] of kinds)
      expect([key, await db.get(key), Number(await db.ttl(key)) > hourMs]).toEqual([key, 7, true])
  })

  test.each(Object.entries(obstacles))('close completes each kind of write behind %s', async (_, obstruct) => {
    const { db, owner } = await filled(mode)
    await Promise.all([obstruct(db), ...kinds.map(([key, [write]]) => write(db, key)), db.close()])
    await owner.close()
    const { db: next } = await openAs('the owner', {}, db.path)
    expect(await byKind(kinds.map(([key, [, read]]) => read(next, key)))).toEqual(wanted)
  })

  test('close completes a transaction whose function has returned', async () => {
    const { db, owner } = await filled(mode)
    let closed: Promise<void> | undefined
    await db.transaction(async (tx) => {
      await tx.increment('increment')
      for (const i of many) tx.put(`key:${i}`, i)
      setImmediate(() => (closed = db.close()))
      void db.put('upload', 'x'.repeat(2_000_000))
    })
    await expect.poll(() => closed !== undefined).toBe(true)
    await closed
    await owner.close()
    const { db: next } = await openAs('the owner', {}, db.path)
    expect([await next.get('increment'), await next.count({ prefix: 'key:' })]).toEqual([2, many.length])
  })
})

test.each(['the owner', 'a sharing process'] as const)('a checkpoint of %s has each kind of write', async (mode) => {
  const { db } = await filled(mode)
  const path = join(scratch(), 'copy')
  await Promise.all([...kinds.map(([key, [write]]) => write(db, key)), db.put('last', 1), db.checkpoint(path)])
  const { db: copy } = await openAs('the owner', {}, path)
  expect(await byKind(kinds.map(([key, [, read]]) => read(copy, key)))).toEqual(wanted)
  expect(await copy.get('last')).toBe(1)
})

describe('a conditional write that waits', () => {
  const large = 'x'.repeat(2_000_000)

  test.each<[string, (db: JsonDb) => unknown, unknown]>([
    ['getSync', (db) => db.getSync('increment'), 2],
    ['an iterator', (db) => db.values({ prefix: 'increment' }).all(), [2]],
    ['count', (db) => db.space('new').count(), 1],
    ['spaces', (db) => db.spaces(), ['new']],
    ['a transaction', (db) => db.transaction((tx) => tx.get('increment')), 2]
  ])('is seen by %s', async (_, read, value) => {
    const { db } = await filled('the owner')
    const writes = [db.put('upload', large), db.increment('increment'), db.space('new').increment('n')]
    expect(await read(db)).toEqual(value)
    await Promise.all(writes)
  })

  test('is not seen by an earlier read, and precedes a synchronous write and the drop of its space', async () => {
    const { db } = await filled('the owner')
    const calls = [db.put('upload', large), db.get('increment'), db.increment('increment')]
    db.putSync('increment', 10)
    calls.push(db.put('upload', large), db.space('new').increment('n'), db.dropSpace('new'))
    expect(await Promise.all(calls)).toEqual([undefined, 1, 2, undefined, 1, undefined])
    expect([await db.get('increment'), db.spaces()]).toEqual([10, []])
  })

  test('leaves a large value to a thread, and later calls wait for that', async () => {
    await using db = await openMemory(native.memoryFileSystem())
    const { writer } = Reflect.get(db, 'components')
    const written = [db.put('upload', large), db.putIf('key', large, { absent: true })]
    await written[0]
    await null
    expect(writer.isWriting).toBe(true)
    written.push(db.put('later', '1'))
    using snapshot = db.snapshot()
    expect(await db.hasMany(['key', 'later'], { snapshot })).toEqual([true, true])
    await Promise.all(written)
  })

  test('maintains indexes, and is refused by a unique one', async () => {
    const { db } = await filled('the owner')
    await db.index('email', 'email', { unique: true }).ready
    const claim = (key: string) => db.putIf(key, { email: 'a' }, { absent: true }).catch((error) => error.code)
    const calls = [db.put('upload', large), claim('ada'), claim('alan'), db.query({ where: { email: 'a' } })]
    expect(await Promise.all(calls)).toEqual([undefined, true, 'VARVE_DUPLICATE_KEY', [['ada', { email: 'a' }]]])
  })

  test('for the build of a unique index is seen by a read, and completed by close', async () => {
    const { db } = await filled('the owner')
    await db.batch(many.map((i) => ({ type: 'put', key: `user:${i}`, value: { email: i } })))
    db.index('email', 'email', { unique: true })
    expect(await Promise.all([db.increment('increment'), db.get('increment')])).toEqual([2, 2])
    db.index('again', 'email', { unique: true })
    await Promise.all([db.increment('increment'), db.close()])
    await using next = await open(db.path)
    expect(await next.get('increment')).toBe('3')
  })

  test('may read and write synchronously in the function of decide', async () => {
    const { db } = await filled('the owner')
    const decided = db.decide(['decide'], () => {
      void db.put('upload', large)
      db.putSync('inner', (db.getSync('upload') as string).length)
      return { result: db.increment('increment'), operations: [{ type: 'put', key: 'decide', value: 2 }] }
    })
    expect(await decided).toBe(2)
    expect(await db.getMany(['inner', 'decide'])).toEqual([large.length, 2])
  })

  test.each(Object.entries(obstacles))('for %s does not keep loops of later ones waiting', async (_, obstruct) => {
    const { db } = await filled('the owner')
    const loop = async () => {
      for (let i = 0; i < 5; i++) await db.increment('n')
      // It throws while blocked writes are left.
      db.putSync('done', true)
    }
    await Promise.all([obstruct(db), ...Array.from({ length: 50 }, loop)])
    expect(await db.get('n')).toBe(250)
  })
})
