// Runs every method that takes or returns keys, values or members with every encoding: in a space, a transaction, an
// attached thread, a sharing process and a client. test/lib/database/counters.test.ts does that for `increment`.
import { deserialize, serialize } from 'node:v8'
import { expect, test } from 'vitest'
import { type Database, open } from '../../../lib/index.ts'
import { opened, served } from './support.ts'

/** An encoding with two of its values in ascending order. One type stands for all of them. */
type Sample = readonly [encoding: 'utf8', low: string, high: string]

const utf8 = ['utf8', 'a', 'ü']
const buffer = ['buffer', Buffer.of(0, 255), Buffer.of(200)]
const view = ['view', Uint8Array.of(0, 255), Uint8Array.of(200)]
const json = ['json', 0, null]
const ordered = ['ordered', 0, ['a', 1]]
const codec = [{ name: 'v8', encode: serialize, decode: deserialize }, new Set([1]), new Set([2])]
const samples = (...given: unknown[]): Sample[] => given as Sample[]
const keySamples = samples(utf8, buffer, view, ordered, codec)
const valueSamples = samples(utf8, buffer, json, view, ['msgpack', 0, null], codec)

async function all<Item>(items: AsyncIterable<Item>): Promise<Item[]> {
  const found: Item[] = []
  for await (const item of items) found.push(item)
  return found
}

const gives = async (call: unknown, expected: unknown): Promise<void> => expect(await call).toStrictEqual(expected)

/** `o` has the encodings of each call, or none if the host has them. */
async function entries(db: Database, [, a, b]: Sample, [, x, y]: Sample, o: object): Promise<void> {
  await db.put(a, x, o)
  await db.put(b, y, o)
  await gives(db.touch(a, { ttl: 1e9, ...o }), true)
  await gives(db.persist(a, o), true)
  await gives(db.get(a, o), x)
  await gives(db.getMany([b, a], o), [y, x])
  await gives(db.has(b, o), true)
  await gives(all(db.iterator({ gt: a, ...o })), [[b, y]])
  await gives(all(db.keys(o)), [a, b])
  await gives(all(db.values({ reverse: true, ...o })), [y, x])
  await gives(db.count({ prefix: b, ...o }), 1)
  if (db.query !== undefined) {
    await gives(db.query({ range: { gt: a }, ...o }), [[b, y]])
    expect((await db.page({ limit: 1, ...o })).entries).toStrictEqual([[a, x]])
  }
  if (db.getSync !== undefined) {
    await gives(db.getSync(b, o), y)
    expect(await db.getInto(b, Buffer.alloc(99), o)).toBeGreaterThan(0)
    expect(db.getIntoSync(b, Buffer.alloc(99), o)).toBeGreaterThan(0)
  }
  if (db.batch !== undefined) {
    await gives(db.first(o), [a, x])
    await gives(db.last(o), [b, y])
    await gives(db.ttl(a, o), Number.POSITIVE_INFINITY)
    await gives(db.putIf(a, y, { value: x }, o), true)
    await gives((await db.getEntry(a, o))?.value, y)
    await gives(db.delIf(a, { value: x }, o), false)
    await gives(db.delIf(a, { value: y }, o), true)
    await db.clear({ gte: b, limit: 1, ...o })
    await gives(db.hasMany([a, b], o), [false, false])
    await db.batch([{ type: 'put', key: a, value: y, ...o }])
    await db.decide([], () => ({ operations: [{ type: 'put', key: b, value: x, ...o }], result: 0 }))
    await gives(db.getMany([a, b], o), [y, x])
  }
  await db.del(a, o)
  await gives(db.increment(a, 5, o), 5)
  await db.deleteRange({ gte: a, lte: b }, o)
  await gives(db.count(), 0)
}

async function hashes(db: Database, [fieldEncoding, a, b]: Sample, [valueEncoding, x, y]: Sample): Promise<void> {
  const hash = db.hash('hash', { fieldEncoding, valueEncoding })
  await gives(hash.set(a, x), true)
  await gives(hash.random(), [a, x])
  for (const call of [hash.randomMany(2), hash.toArray(), all(hash.entries())]) await gives(call, [[a, x]])
  await gives(Promise.all([all(hash.keys()), all(hash.values()), hash.has(a)]), [[a], [x], true])
  await gives(hash.increment(b), 1)
  await gives(hash.setMany([[b, y]]), 0)
  await gives(hash.get(b), y)
  await gives(hash.getMany([b, a]), [y, x])
  await gives(hash.delete(a), true)
  await gives(hash.deleteMany([a, b]), 1)
}

async function lists(db: Database, [valueEncoding, x, y]: Sample): Promise<void> {
  const list = db.list('list', { valueEncoding })
  await Promise.all([list.push(x), list.pushMany([y]), list.unshift(x), list.unshiftMany([x])])
  await Promise.all([list.insertBefore(y, x), list.insertAfter(y, x), list.set(0, y)])
  for (const call of [list.toArray(), list.slice(), all(list.values())]) await gives(call, [y, x, x, x, y, x])
  await gives(Promise.all([list.at(0), list.indexOf(x), list.lastIndexOf(y), list.includes(y)]), [y, 1, 4, true])
  await gives(list.moveTo(list), y)
  await gives(Promise.all([list.pop(), list.popMany(2), list.shift(), list.shiftMany(1)]), [y, [x, y], x, [x]])
  await gives(list.delete(x), 1)
}

async function sets(db: Database, [memberEncoding, a, b]: Sample): Promise<void> {
  const [set, other] = [db.set('set', { memberEncoding }), db.set('other', { memberEncoding })]
  await Promise.all([set.add(a), other.addMany([a, b])])
  await gives(Promise.all([set.has(a), set.hasMany([a, b]), set.random()]), [true, [true, false], a])
  for (const call of [set.toArray(), all(set.values()), set.randomMany(2), set.union(set), set.intersection(other)])
    await gives(call, [a])
  await gives(other.difference(set), [b])
  await gives(Promise.all([set.pop(), other.delete(a), other.popMany(2)]), [a, true, [b]])
  await gives(Promise.all([set.add(b), set.deleteMany([a, b])]), [true, 1])
}

async function sortedSets(db: Database, [memberEncoding, a, b]: Sample): Promise<void> {
  const set = db.sortedSet('sorted', { memberEncoding })
  const one = [a, 0]
  await set.add(a, 0)
  for (const call of [set.at(0), set.random()]) await gives(call, one)
  for (const call of [
    set.toArray(),
    all(set.entries()),
    set.randomMany(2),
    set.union(set),
    set.intersection(set),
    set.difference([])
  ])
    await gives(call, [one])
  await gives(set.increment(b, 0), 0)
  await gives(Promise.all([set.has(b), set.score(b), set.scoreMany([a]), set.rank(b)]), [true, 0, [0], 1])
  await gives(set.range({ member: { lt: b } }), [one])
  await gives(all(set.values()), [a, b])
  await gives(set.count({ member: { gt: a } }), 1)
  await gives(Promise.all([set.deleteRange({ member: { gt: a } }), set.delete(a)]), [1, true])
  const afterAdd = (call: () => unknown) => set.addMany([[a, 0]]).then(call)
  for (const name of ['popMin', 'popMax'] as const) {
    await gives(
      afterAdd(() => set[name]()),
      one
    )
    await gives(
      afterAdd(() => set[`${name}Many`](2)),
      [one]
    )
  }
  await gives(
    afterAdd(() => set.deleteMany([a, b])),
    1
  )
}

async function streams(db: Database, [valueEncoding, x, y]: Sample): Promise<void> {
  const stream = db.stream('stream', { valueEncoding })
  const fields = { x, y }
  const id = await stream.add(fields)
  await gives(stream.get(id), fields)
  for (const call of [stream.range(), stream.toArray(), stream.read(), all(stream.entries())])
    await gives(call, [{ id, fields }])
  await stream.group('group').create()
  const consumer = stream.group('group').consumer('consumer')
  await gives(consumer.read(), [{ id, fields }])
  await gives(consumer.readPending(), [{ id, fields }])
  await gives(consumer.claim([id], { idleMs: 0 }), [{ id, fields }])
  await gives(consumer.claimIdle({ idleMs: 0 }), [{ id, fields }])
  await stream.clear()
}

async function everything(host: unknown, keys = keySamples, values = valueSamples): Promise<void> {
  const db = host as Database
  for (const [i, value] of values.entries()) {
    const key = keys[i % keys.length] as Sample
    await entries(db, key, value, { keyEncoding: key[0], valueEncoding: value[0] })
    await lists(db, value)
    await streams(db, value)
  }
  for (const [i, member] of [...new Set([...keys, ...values])].entries()) {
    await hashes(db, member, values[i % values.length] as Sample)
    await sets(db, member)
    await sortedSets(db, member)
  }
}

test('in a database', async () => everything(await opened()))

test('in a transaction', async () => (await opened()).transaction((tx) => everything(tx)))

test.each([{ attach: true }, { shared: true }])('with %o', async (options) => {
  await using db = await open((await opened({ shared: 'shared' in options })).path, options)
  await everything(db)
})

test('in a client', async () =>
  everything(await (await served()).client(), samples(utf8, buffer), samples(utf8, buffer, json)))

test('with the encodings of a space', async () => {
  const db = await opened()
  for (const key of keySamples) {
    for (const value of valueSamples) {
      const space = db.space('space', { keyEncoding: key[0], valueEncoding: value[0] })
      await entries(space as Database, key, value, {})
      await using feed = space.changes()
      await space.put(key[1], value[1])
      expect(await feed.next()).toMatchObject({ key: key[1], value: value[1] })
      await gives(
        space.decide([key[1]], ([entry]) => ({ result: entry?.value })),
        value[1]
      )
      await gives(space.type(key[1]), 'string')
      await gives(space.estimateCount({ lt: key[2] }), 1)
      await space.clear()
    }
  }
})
