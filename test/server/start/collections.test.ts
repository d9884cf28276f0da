// Tests that the classes of collections behave alike in the library, a transaction, an attached thread and a client, and that
// a server and its program see the same collections.
import { describe, expect, test } from 'vitest'
import { type Database, open } from '../../../lib/index.ts'
import { messagesOf, opened, redisOf, served } from './support.ts'

type Host = Pick<Database, 'hash' | 'list' | 'set' | 'sortedSet' | 'type'> & {
  put(key: string, value: string): unknown
  del(key: string): unknown
  has(key: string): Promise<boolean>
}
type Use = (work: (db: Host) => Promise<void>) => Promise<void>

const hosts: Record<string, Use> = {
  library: async (work) => work((await opened()).space('named')),
  transaction: async (work) => (await opened()).transaction((tx) => work(tx)),
  'attached thread': async (work) => {
    await using attached = await open((await opened()).path, { attach: true })
    await work(attached.space('named'))
  },
  client: async (work) => {
    await work((await (await served()).client()) as Host)
  }
}

const names = (count: number): string[] => Array.from({ length: count }, (_, i) => `m${String(i).padStart(4, '0')}`)

async function all<Element>(elements: AsyncIterable<Element>): Promise<Element[]> {
  const found: Element[] = []
  for await (const element of elements) found.push(element)
  return found
}

async function hashes(db: Host, size: number): Promise<void> {
  const hash = db.hash('h')
  const entries = names(size).map((name): [string, string] => [name, `${name}!`])
  expect([await hash.size(), await hash.get('x'), await hash.random()]).toEqual([0, undefined, undefined])
  expect([await hash.setMany(new Map(entries)), await hash.setMany([]), await db.type('h')]).toEqual([size, 0, 'hash'])
  for (const found of [await hash.toArray(), await all(hash)]) expect(found.sort()).toEqual(entries)
  expect((await all(hash.keys())).sort()).toEqual(names(size))
  expect((await all(hash.values())).sort()).toEqual(entries.map(([, value]) => value))
  expect(entries).toContainEqual(await hash.random())
  expect(new Set((await hash.randomMany(4)).map(String)).size).toBe(4)
  const sets = [hash.set('x', '1'), hash.set('x', '2'), hash.set('x', '3', { only: 'new' })]
  expect(await Promise.all(sets)).toEqual([true, false, false])
  expect([await hash.increment('x', 5), await hash.increment('n'), await hash.has('n')]).toEqual([7, 1, true])
  await expect(hash.increment('m0000')).rejects.toThrow("key 'h'")
  expect([await hash.getMany(['x', 'y']), await hash.getMany([])]).toEqual([['7', undefined], []])
  expect([await hash.delete('x'), await hash.delete('x'), await hash.has('x')]).toEqual([true, false, false])
  await expiringFields(db, entries)
  expect([await hash.deleteMany([...names(size), 'n', 'y']), await db.type('h')]).toEqual([size + 1, undefined])
}

async function expiringFields(db: Host, entries: readonly [string, string][]): Promise<void> {
  const [hash, ttl] = [db.hash('expiring'), 3_600_000]
  const sets = [hash.set('x', '1', { ttl }), hash.set('x', '2', { ttl }), hash.set('x', '3', { ttl, only: 'new' })]
  expect([await Promise.all(sets), await hash.setMany(entries, { ttl })]).toEqual([
    [true, false, false],
    entries.length
  ])
  expect([await hash.increment('x'), await hash.touch('m0001', { ttl: 2 * ttl })]).toEqual([3, true])
  expect([await hash.persist('m0002'), await hash.persist('m0002'), await hash.set('m0003', '')]).toEqual([
    true,
    true,
    false
  ])
  const left = await Promise.all(['x', 'm0001', 'm0002', 'm0003', 'y'].map((field) => hash.ttl(field)))
  expect(left.map((ms) => ms && Math.round(ms / ttl))).toEqual([1, 2, Infinity, Infinity, undefined])
  expect([await hash.touch('y', { ttl }), await hash.persist('y')]).toEqual([false, false])
  expect([await hash.touch('x', { expiresAt: new Date(5) }), await hash.has('x')]).toEqual([true, false])
  for (const options of [{}, { ttl: 0 }, { ttl, expiresAt: 5 }, { expiresAt: 2 ** 46 }])
    await expect(hash.touch('x', options)).rejects.toThrow("hash 'expiring' takes")
  await hash.clear()
}

async function lists(db: Host, size: number): Promise<void> {
  const list = db.list('l')
  const model = ['a', 'b', 'c', ...names(size), 'b']
  expect([await list.pop(), await list.shiftMany(2), await list.set(0, 'x')]).toEqual([undefined, [], false])
  const pushes = [list.pushMany(names(size)), list.push('b'), list.unshift('c'), list.unshiftMany(['a', 'b'])]
  expect(await Promise.all(pushes)).toEqual([size, size + 1, size + 2, size + 4])
  expect([await all(list), await all(list.values({ reverse: true }))]).toEqual([model, model.toReversed()])
  for (const [start, end] of [[], [2], [-3], [1, -1], [0, 0], [3, 1], [-9999, 2], [0, -9999], [2, 9999]])
    expect(await list.slice(start, end)).toEqual(model.slice(start, end))
  for (const index of [0, 4, -1, -2, 9999, -9999]) expect(await list.at(index)).toBe(model.at(index))
  expect([await list.indexOf('b'), await list.lastIndexOf('b'), await list.includes('x')]).toEqual([1, size + 3, false])
  expect([await list.set(-2, 'z'), await list.set(9999, 'z'), await list.insertAfter('x', 'y')]).toEqual([
    true,
    false,
    false
  ])
  expect([await list.insertBefore('c', 'b'), await list.insertAfter('c', 'd')]).toEqual([true, true])
  expect([await list.delete('b', { limit: 1, reverse: true }), await list.pop(), await list.delete('b')]).toEqual([
    1,
    'z',
    2
  ])
  expect([await list.shift(), await list.shiftMany(2)]).toEqual(['a', ['c', 'd']])
  expect(await list.popMany(2)).toEqual(names(size).slice(-3, -1).reverse())
  await list.trim(1, 4)
  const other = db.list('other')
  expect([await list.moveTo(other), await list.moveTo(other, { from: 'end', to: 'start' })]).toEqual(['m0001', 'm0003'])
  expect([await other.moveTo(other), await other.toArray(), await list.pushMany([])]).toEqual([
    'm0003',
    ['m0001', 'm0003'],
    1
  ])
  await Promise.all([list.trim(0, 0), other.clear()])
  expect([await list.moveTo(other), await db.has('l'), await db.has('other')]).toEqual([undefined, false, false])
}

async function sets(db: Host, size: number): Promise<void> {
  const [set, other] = [db.set('s'), db.set('other')]
  expect([await set.addMany(new Set(names(size))), await set.add('m0001'), await other.add('x')]).toEqual([
    size,
    false,
    true
  ])
  await other.addMany(['m0001', 'm0002'])
  expect([await set.has('m0001'), await set.hasMany(['x', 'm0002'])]).toEqual([true, [false, true]])
  for (const found of [await set.toArray(), await all(set)]) expect(found.sort()).toEqual(names(size))
  expect((await set.union([other, db.set('none')])).sort()).toEqual([...names(size), 'x'])
  expect([(await set.intersection(other)).sort(), await other.difference(set)]).toEqual([['m0001', 'm0002'], ['x']])
  expect([(await other.randomMany(9)).length, (await other.randomMany(9, { repeats: true })).length]).toEqual([3, 9])
  expect(names(size)).toContain(await set.random())
  expect([await set.delete('m0000'), await set.deleteMany(['m0000', 'm0001'])]).toEqual([true, 1])
  expect([await set.pop(), ...(await set.popMany(size))].sort()).toEqual(names(size).slice(2))
  expect([await set.pop(), await set.size(), await db.type('other')]).toEqual([undefined, 0, 'set'])
}

async function sortedSets(db: Host, size: number): Promise<void> {
  const set = db.sortedSet('z')
  const model = names(size).map((name, i): [string, number] => [name, i / 2])
  expect([await set.addMany(model.toReversed()), await db.type('z')]).toEqual([size, 'sortedSet'])
  for (const [range, expected] of [
    [{}, model],
    [{ reverse: true, limit: 3, offset: 1 }, model.toReversed().slice(1, 4)],
    [{ limit: 0 }, []],
    [{ score: { gt: 0.5, lte: 2 } }, model.slice(2, 5)],
    [{ score: { gte: 0.5, lt: 2 }, reverse: true, offset: 1 }, model.slice(1, 3).reverse()],
    [{ rank: { start: 1, end: -1 } }, model.slice(1, -1)],
    [{ rank: { end: 2 }, reverse: true }, model.slice(-2).reverse()]
  ] as const)
    expect([await set.range(range), await all(set.entries(range))]).toEqual([expected, expected])
  expect([await set.rank('m0002'), await set.rank('m0002', { reverse: true }), await set.rank('x')]).toEqual([
    2,
    size - 3,
    undefined
  ])
  expect([await set.at(-1), await set.count({ score: { lt: 1 } }), await set.count()]).toEqual([model.at(-1), 2, size])
  expect(model).toContainEqual(await set.random())
  const adds = [
    set.add('x', Number.NEGATIVE_INFINITY),
    set.add('x', 1, { only: 'new' }),
    set.add('y', 1, { only: 'existing' }),
    set.add('m0001', 0.1, { direction: 'up' })
  ]
  expect(await Promise.all(adds)).toEqual([true, false, false, false])
  expect(await set.scoreMany(['x', 'y', 'm0001'])).toEqual([Number.NEGATIVE_INFINITY, undefined, 0.5])
  await expect(set.increment('x', Number.POSITIVE_INFINITY)).rejects.toThrow("key 'z'")
  expect([await set.increment('m0000', 1e6), await set.popMax(), await set.has('m0000')]).toEqual([
    1e6,
    ['m0000', 1e6],
    false
  ])
  expect([await set.popMin(), await set.popMinMany(1)]).toEqual([['x', Number.NEGATIVE_INFINITY], [model[1]]])
  expect([await set.popMaxMany(2), await set.delete('m0002')]).toEqual([model.slice(-2).reverse(), true])
  expect([await set.deleteRange({ rank: { end: 1 } }), await set.deleteRange({ score: { gt: 2 } })]).toEqual([
    1,
    size - 7
  ])
  expect(await all(set.values())).toEqual(['m0004'])

  const words = db.sortedSet('words')
  await words.addMany(names(size).map((name) => [name, 0]))
  const member = { gt: 'm0001', lte: 'm0003' }
  expect(await words.range({ member, reverse: true })).toEqual([
    ['m0003', 0],
    ['m0002', 0]
  ])
  expect(await all(words.values({ member: { gte: 'm0002' } }))).toEqual(names(size).slice(2))
  expect([await words.count({ member }), await words.deleteRange({ member })]).toEqual([2, 2])
}

async function encodings(db: Host): Promise<void> {
  const jobs = db.list<{ id: number }>('jobs', { valueEncoding: 'json' })
  await jobs.push({ id: 1 })
  expect([await db.list('jobs').at(0), (await jobs.shift())?.id]).toEqual(['{"id":1}', 1])
  const pairs = db.set<object>('pairs', { memberEncoding: 'json' })
  expect(
    await pairs.addMany([
      { a: 1, b: 2 },
      { a: 1, b: 2 },
      { b: 2, a: 1 }
    ])
  ).toBe(2)
  const bytes = db.hash('bytes', { fieldEncoding: 'buffer', valueEncoding: 'buffer' })
  const given = Buffer.of(0, 255)
  const written = bytes.set(given, given)
  given.fill(7)
  ;(await bytes.get(Uint8Array.of(0, 255)))?.fill(9)
  expect([await written, await bytes.toArray()]).toEqual([true, [[Buffer.of(0, 255), Buffer.of(0, 255)]]])
  await expect(db.hash('bytes', { valueEncoding: 'json' }).toArray()).rejects.toThrow("'bytes'")
}

async function refusals(db: Host): Promise<void> {
  const list = db.list('k')
  await db.put('k', 'text')
  for (const call of [() => list.push('a'), () => db.hash('k').size(), () => all(db.set('k')), () => all(list)])
    await expect(call()).rejects.toMatchObject({
      code: expect.stringMatching(/WRONG_TYPE$/),
      message: expect.stringContaining("'k'")
    })
  expect(await db.type('k')).toBe('string')
  await list.clear()
  for (const call of [
    () => list.push('a', 'b' as never),
    () => list.push(1 as never),
    () => list.pushMany('ab'),
    () => list.pushMany([...names(900), '\ud800']),
    () => list.at(0.5),
    () => db.set('k').randomMany(2 ** 40, { repeats: true }),
    () => list.popMany(-1),
    () => list.moveTo(db.set('s') as never),
    () => db.sortedSet('k').add('a', Number.NaN),
    () => db.sortedSet('k').range({ gte: 1 } as never),
    () => db.sortedSet('k').range({ rank: {}, limit: 1 }),
    () => db.sortedSet('k').deleteRange({})
  ])
    await expect(call()).rejects.toMatchObject({
      code: expect.stringMatching(/INVALID_ARGUMENT$/),
      message: expect.stringContaining("'k'")
    })
  expect(() => db.set('k', 'value' as never)).toThrow('put(key, value)')
  expect(await db.type('k')).toBeUndefined()
}

async function order(db: Host, size: number, host: string): Promise<void> {
  const list = db.list('k')
  const calls: unknown[] = []
  const expected: unknown[] = []
  const write = (call: unknown, answer?: unknown) => calls.push(call) + expected.push(answer)
  // As with `get`, a read of an attached thread may also see later writes.
  const read = (call: () => unknown, answer: unknown) => host !== 'attached thread' && write(call(), answer)
  write(list.pushMany(names(size)), size)
  read(() => list.size(), size)
  write(db.del('k'))
  write(list.push('a'), 1)
  read(() => list.toArray(), ['a'])
  write(db.put('k', 'text'))
  read(() => db.type('k'), 'string')
  write(db.del('k'))
  write(list.pushMany(names(size)), size)
  write(list.shift(), 'm0000')
  expect(await Promise.all([...calls, db.has('k'), list.size()])).toEqual([...expected, true, size - 1])
}

async function combinations(db: Host, size: number): Promise<void> {
  const [large, small, plain] = [db.sortedSet('z'), db.sortedSet('other'), db.set('words')]
  const scored = names(size).map((name, i): [string, number] => [name, i])
  await Promise.all([
    large.addMany(scored),
    small.add('m0001', 1000),
    small.add('x', -1),
    plain.add('m0002'),
    db.put('k', 'v')
  ])
  expect(await large.union(small)).toEqual([['x', -1], ...scored.toSpliced(1, 1), ['m0001', 1001]])
  expect(await large.intersection(small, { weights: [3, 0.5] })).toEqual([['m0001', 503]])
  expect(await small.intersection([large, small], { aggregate: 'min' })).toEqual([['m0001', 1]])
  expect(await large.intersection(plain, { weights: [1, Infinity], aggregate: 'max' })).toEqual([['m0002', Infinity]])
  expect(await large.intersection(db.sortedSet('missing'))).toEqual([])
  expect(await large.difference([small, plain])).toEqual(scored.toSpliced(1, 2))
  await expect(large.union(small, { weights: [1] })).rejects.toThrow('2 numbers as weights')
  await expect(large.union(db.sortedSet('k'))).rejects.toMatchObject({ code: expect.stringContaining('WRONG_TYPE') })
}

describe.each(Object.entries(hosts))('%s', (host, use) => {
  for (const check of [hashes, lists, sets, sortedSets, combinations, order]) {
    test(`${check.name}, packed and large`, () =>
      use(async (db) => {
        for (const size of [8, 600]) {
          await check(db, size, host)
          for (const key of ['z', 'words', 'other', 'k']) await db.del(key)
        }
      }))
  }
  test('encodings', () => use(encodings))
  test('a refused call names the key and leaves no trace', () => use(refusals))
})

test('a server and its program share collections, and WATCH and notifications see the writes of the program', async () => {
  const db = await opened()
  const server = await served({ db, config: { server: { keyspace_events: 'EA' } } })
  const redis = redisOf(server)
  const messages = await messagesOf(redisOf(server), '__key*')
  await db.sortedSet('z').addMany(names(300).map((name, i) => [name, i]))
  await redis.watch('z')
  expect([await redis.zrank('z', 'm0200'), await db.sortedSet('z').popMin()]).toEqual([200, ['m0000', 0]])
  expect(await redis.multi().zcard('z').exec()).toBeNull()
  await redis.rpush('l', ...names(300))
  expect(await db.list('l').shiftMany(300)).toEqual(names(300))
  const events = ['zchange z', 'zchange z', 'rpush l', 'del l'].map((event) => `__keyevent@0__:${event}`)
  await expect.poll(() => messages).toEqual(events)
})

test('a write of a client with sync resolves when it is on disk', async () => {
  const db = await opened({ durability: 'os' })
  const client = await (await served({ db })).client({ exactlyOnce: false })
  await client.list('l').push('a')
  expect(db.stats().log.syncedIndex).toBeLessThan(db.stats().log.lastIndex)
  await client.list('l').push('b', { sync: true })
  expect(db.stats().log.syncedIndex).toBe(db.stats().log.lastIndex)
})
