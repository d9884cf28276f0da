// Tests that the class of streams behaves alike in the library, a transaction, an attached thread and a client, and that a
// server and its program see the same streams.
import { describe, expect, test } from 'vitest'
import { type Database, open, type Stream, type StreamEntry } from '../../../lib/index.ts'
import { Client } from '../../../server/client/index.ts'
import { atEnd } from '../../support/cleanup.ts'
import { LossyProxy } from '../support/lossy-proxy.ts'
import { messagesOf, opened, redisOf, served } from './support.ts'

type Host = Pick<Database, 'stream' | 'type'> & { put(key: string, value: string): unknown }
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

const forever = Number.POSITIVE_INFINITY
const highest = '18446744073709551615-18446744073709551615'
const idsOf = (entries: readonly { readonly id: string }[]): string[] => entries.map(({ id }) => id)
const failure = (code: string, text: string) => ({
  code: expect.stringMatching(new RegExp(`${code}$`)),
  message: expect.stringContaining(text)
})

async function all<Element>(elements: AsyncIterable<Element>): Promise<Element[]> {
  const found: Element[] = []
  for await (const element of elements) found.push(element)
  return found
}

async function nextIds(iterator: AsyncIterator<{ readonly id: string }>, count: number): Promise<string[]> {
  const ids: string[] = []
  while (ids.length < count) ids.push((await iterator.next()).value.id)
  return ids
}

/** Adds the entries 1-0, 1-1, 2-0, 2-1, … */
async function fill(stream: Stream, size: number): Promise<StreamEntry<Record<string, string>>[]> {
  const model = Array.from({ length: size }, (_, i) => ({ id: `${1 + (i >> 1)}-${i % 2}`, fields: { n: `${i}` } }))
  expect(await Promise.all(model.map(({ id, fields }) => stream.add(fields, { id })))).toEqual(idsOf(model))
  return model
}

async function entries(db: Host, size: number): Promise<void> {
  const stream = db.stream('s')
  expect([await stream.size(), await stream.info(), await stream.read(), await stream.groups()]).toEqual([
    0,
    undefined,
    [],
    []
  ])
  const model = await fill(stream, size)
  expect([await db.type('s'), await stream.toArray(), await all(stream)]).toEqual(['stream', model, model])
  for (const [range, expected] of [
    [{ reverse: true }, model.toReversed()],
    [{ reverse: true, lt: '4', limit: 3 }, model.slice(3, 6).reverse()],
    [{ gt: '1-0', limit: size - 2 }, model.slice(1, -1)],
    [{ gt: '1', lte: '3' }, model.slice(2, 6)],
    [{ gte: '2', lt: '3-1' }, model.slice(2, 5)],
    [{ limit: 0 }, []],
    [{ gte: '3', lte: '2' }, []],
    [{ gt: highest }, []],
    [{ lt: '0' }, []]
  ] as const)
    expect([await stream.range(range), await all(stream.entries(range))]).toEqual([expected, expected])
  expect([await stream.get('2-1'), await stream.get('2-2')]).toEqual([{ n: '3' }, undefined])
  expect(await stream.read({ after: '1-0' })).toEqual(model.slice(1, 101))
  expect([await stream.read({ limit: 2 }), await stream.read({ after: 'last' })]).toEqual([model.slice(0, 2), []])
  expect([await stream.delete('2-1'), await stream.delete('2-1'), await stream.deleteMany([])]).toEqual([
    true,
    false,
    0
  ])
  expect([await stream.deleteMany(['1-0', '9999-0']), await stream.trim({ minId: '3' })]).toEqual([1, 2])
  const lastId = model.at(-1)?.id
  expect(await stream.info()).toEqual({ size: size - 4, firstId: '3-0', lastId, entriesAdded: size, groups: 0 })
  await stream.trim({ maxSize: 2, approximate: true })
  expect(await stream.size()).toBeLessThanOrEqual(3)
  await stream.add({ n: 'x' }, { id: '99999999999999-5', trim: { maxSize: 2 } })
  expect([idsOf(await stream.toArray()), await stream.trim({ maxSize: 0 })]).toEqual([[lastId, '99999999999999-5'], 2])
  expect([(await stream.info())?.firstId, await stream.add({ n: 'y' })]).toEqual([undefined, '99999999999999-6'])
  await expect(stream.add({ n: 'z' }, { id: '7' })).rejects.toThrow(
    "The id 7-0 is not above the last id of the stream 's'"
  )
  await stream.add({ n: 'z' }, { id: highest })
  await expect(stream.add({ n: 'z' })).rejects.toThrow('highest possible id')
  await stream.clear()
  expect(await db.type('s')).toBeUndefined()
}

async function groups(db: Host, size: number): Promise<void> {
  const stream = db.stream('s')
  const [group, late] = [stream.group('g'), stream.group('late')]
  const [ann, bob] = [group.consumer('ann'), group.consumer('bøb')]
  const expectMissing = async (): Promise<void> => {
    for (const call of [
      () => ann.read(),
      () => ann.claim([]),
      () => ann.delete(),
      () => group.consumers(),
      () => group.pending(),
      () => group.seek('0')
    ])
      await expect(call()).rejects.toMatchObject(failure('NO_GROUP', "'s' has no stream with the consumer group 'g'"))
    expect([await group.delete(), await group.acknowledge('1-0')]).toEqual([false, false])
  }
  await expectMissing()
  expect([await group.create(), await group.create({ after: '5' }), await ann.read()]).toEqual([true, false, []])
  const model = await fill(stream, size)
  await late.create({ after: 'last' })
  expect([await ann.read({ limit: 3 }), await bob.read({ limit: size })]).toEqual([model.slice(0, 3), model.slice(3)])
  expect([await late.consumer('ann').read(), await group.acknowledge('1-1'), await group.acknowledge('1-1')]).toEqual([
    [],
    true,
    false
  ])
  expect([await ann.readPending(), await ann.readPending({ after: '1-0' })]).toEqual([[model[0], model[2]], [model[2]]])
  const idleMs = expect.any(Number)
  expect(await group.pending({ gt: '1', limit: 2 })).toEqual([
    { id: '2-0', consumer: 'ann', idleMs, deliveries: 3 },
    { id: '2-1', consumer: 'bøb', idleMs, deliveries: 1 }
  ])
  for (const range of [{ consumer: 'nobody' }, { idleMs: 1e9 }, { limit: 0 }])
    expect(await group.pending(range)).toEqual([])
  expect([await ann.claim(['2-1'], { idleMs: 1e9 }), await ann.claimIdle({ idleMs: 1e9 })]).toEqual([[], []])
  expect([await ann.claim(['2-1', '1-1']), await ann.claim([])]).toEqual([[model[3]], []])
  expect(await group.consumers()).toEqual([
    { name: 'ann', pending: 3, idleMs },
    { name: 'bøb', pending: size - 4, idleMs }
  ])
  const lastDeliveredId = model.at(-1)?.id
  expect(await stream.groups()).toEqual([
    { name: 'g', consumers: 2, pending: size - 1, lastDeliveredId, lag: 0 },
    { name: 'late', consumers: 0, pending: 0, lastDeliveredId, lag: 0 }
  ])

  await stream.deleteMany(['1-0', '3-0'])
  expect(await ann.readPending({ limit: 1 })).toEqual([model[2]])
  expect(await ann.claimIdle({ idleMs: 0, limit: 3 })).toEqual([model[2], model[3], model[5]])
  expect(idsOf(await group.pending({ consumer: 'ann' }))).toEqual(['2-0', '2-1', '3-1'])
  expect([await group.acknowledgeMany(idsOf(model.slice(5))), await group.acknowledgeMany([])]).toEqual([size - 5, 0])
  expect([await ann.delete(), await ann.delete(), await group.pending()]).toEqual([2, 0, []])
  await group.seek('2')
  expect([await bob.read({ limit: 1 }), await group.delete()]).toEqual([[model[3]], true])
  await expectMissing()
  await stream.clear()
}

async function encodings(db: Host): Promise<void> {
  const typed = db.stream<{ count: number; tags?: string[] | undefined }>('s', { valueEncoding: 'json' })
  const id = await typed.add({ count: 2, tags: undefined })
  expect([await typed.get(id), await db.stream('s').get(id)]).toStrictEqual([{ count: 2 }, { count: '2' }])

  const json = db.stream('s', { valueEncoding: 'json' })
  const text = '{"__proto__":{"admin":true},"constructor":1,"toString":2,"":3}'
  const fields = await json.get(await json.add(JSON.parse(text)))
  expect([JSON.stringify(fields), Object.getPrototypeOf(fields)]).toEqual([text, Object.prototype])

  const bytes = db.stream('s', { valueEncoding: 'buffer' })
  const given = Uint8Array.of(0, 255)
  const added = bytes.add({ given })
  given.fill(7)
  expect(await bytes.get(await added)).toEqual({ given: Buffer.of(0, 255) })
  await expect(json.toArray()).rejects.toThrow(`the field 'given' of the entry ${await added} in the stream 's'`)

  const wide = Object.fromEntries(Array.from({ length: 700 }, (_, i) => [`field ${i}`, i]))
  expect(await json.get(await json.add(wide))).toEqual(wide)
}

async function refusals(db: Host): Promise<void> {
  const stream = db.stream('k')
  const consumer = stream.group('g').consumer('c')
  await db.put('k', 'text')
  for (const call of [() => stream.add({ a: '' }), () => stream.info(), () => all(stream), () => consumer.read()])
    await expect(call()).rejects.toMatchObject(failure('WRONG_TYPE', "'k'"))
  await stream.clear()
  for (const call of [
    ...[{}, 'text', ['a'], null, new Map([['a', 'b']]), { a: 1 }, { '\ud800': '' }].map(
      (given) => () => stream.add(given as never)
    ),
    ...[5, '', '*', '1-2-3', '18446744073709551616'].map((id) => () => stream.add({ a: '' }, { id: id as string })),
    ...[{}, null, { maxSize: -1 }, { maxSize: 1, minId: '1' }, { maxLen: 1 }].map(
      (trim) => () => stream.add({ a: '' }, { trim: trim as never })
    ),
    () => stream.trim(undefined as never),
    () => stream.range({ gt: '1', gte: '1' }),
    () => stream.range({ start: '1' } as never),
    () => stream.read({ after: '$' }),
    () => stream.read({ limit: 0 }),
    () => stream.read({ waitMs: -1 }),
    () => stream.deleteMany('1-0'),
    () => stream.group('g').seek(undefined as never),
    () => consumer.claimIdle({} as never),
    async () => stream.group(1 as never),
    async () => stream.follow({ limit: 1 } as never),
    async () => consumer.follow({ prefetch: 0 })
  ])
    await expect(call()).rejects.toMatchObject(failure('INVALID_ARGUMENT', "'k'"))
  expect(await db.type('k')).toBeUndefined()
}

async function waits(db: Host): Promise<void> {
  const stream = db.stream('s')
  const group = stream.group('g')
  expect(await stream.read({ waitMs: 1 })).toEqual([])
  await group.create()
  expect(await group.consumer('c').read({ waitMs: 1 })).toEqual([])
  const takers = ['ann', 'bob'].map((name) => group.consumer(name).read({ waitMs: forever, limit: 1 }))
  const readers = ['0', '1-0'].map((after) => stream.read({ after, limit: 1, waitMs: forever }))
  await stream.read({ waitMs: 5 })
  await fill(stream, 2)
  expect(idsOf((await Promise.all(takers)).flat()).sort()).toEqual(['1-0', '1-1'])
  expect(idsOf((await Promise.all(readers)).flat())).toEqual(['1-0', '1-1'])

  const aborting = new AbortController()
  const options = { waitMs: forever, signal: aborting.signal }
  const aborted = [stream.read({ ...options, after: 'last' }), group.consumer('ann').read(options)]
  const orphaned = group.consumer('bob').read({ waitMs: forever })
  const ends = Promise.all([...aborted, orphaned].map((call) => call.catch(({ code }) => code.replace('VARVE_', ''))))
  await stream.read({ after: 'last', waitMs: 5 })
  aborting.abort()
  await Promise.allSettled(aborted)
  await group.delete()
  expect(await ends).toEqual(['ABORTED', 'ABORTED', 'NO_GROUP'])
}

async function follows(db: Host): Promise<void> {
  const stream = db.stream('s')
  const ids = idsOf(await fill(stream, 250))
  const aborting = new AbortController()
  const [whole, late] = [stream.follow({ signal: aborting.signal }), stream.follow({ after: 'last' })]
  expect(await nextIds(whole, 150)).toEqual(ids.slice(0, 150))
  const rest = nextIds(whole, 120)
  for (let i = 0; i < 20; i++) ids.push(await stream.add({ n: 'new' }))
  expect([await rest, await nextIds(late, 20)]).toEqual([ids.slice(150), ids.slice(250)])
  const [returned, aborted] = [late.next(), whole.next().catch((error) => error)]
  await stream.read({ after: 'last', waitMs: 5 })
  await late.return()
  aborting.abort()
  expect([(await returned).done, await aborted]).toMatchObject([true, failure('ABORTED', 'signal')])
}

async function consumes(db: Host): Promise<void> {
  const stream = db.stream('s')
  const group = stream.group('g')
  await group.create()
  const ids = idsOf(await fill(stream, 6))
  await group.consumer('dead').read({ limit: 1 })
  for await (const { id } of group.consumer('ann')) if (id === ids[3]) break
  expect(idsOf(await group.pending({ consumer: 'ann' }))).toEqual(ids.slice(1, 4))
  await stream.delete(ids[2] as string)

  const again = group.consumer('ann').follow({ prefetch: 2 })
  expect(await nextIds(again, 4)).toEqual([ids[1], ...ids.slice(3)])
  expect(await group.acknowledgeMany(ids.slice(1))).toBe(4)
  const waiting = nextIds(again, 1)
  const added = await stream.add({ n: 'new' })
  expect(await waiting).toEqual([added])
  await Promise.all([again.return(), group.acknowledge(added)])

  // The second delivery is that of an entry which this loop has not acknowledged.
  const successor = group.consumer('successor').follow({ claimIdleMs: 5 })
  expect(await nextIds(successor, 2)).toEqual([ids[0], ids[0]])
  await successor.return()
  expect(await group.pending()).toMatchObject([{ id: ids[0], consumer: 'successor', deliveries: 3 }])
}

describe.each(Object.entries(hosts))('%s', (host, use) => {
  // 8 entries are packed, and 260 are more than a page of the client.
  for (const check of [entries, groups])
    test(check.name, () => use((db) => check(db, host === 'attached thread' ? 8 : 260)))
  test('encodings and names of fields', () => use(encodings))
  test('a refused call names the key and leaves no trace', () => use(refusals))
  if (host === 'transaction') return
  test('a read waits for an entry, its time, its signal, or the end of its group', () => use(waits))
  test('follow yields old and new entries once, until it is ended', () => use(follows))
  test('the loop of a consumer yields its pending entries, new ones, and idle ones', () => use(consumes))
})

test('a server and its program share a stream and its groups, wake each other, and clients hear of it', async () => {
  const db = await opened()
  const server = await served({ db, config: { server: { keyspace_events: 'Et' } } })
  const [redis, stream] = [redisOf(server), db.stream('s')]
  const messages = await messagesOf(redisOf(server), '__key*')
  const followed = stream.follow().next()
  const id = await redis.xadd('s', '*', 'a', '1', '__proto__', 'é', 'a', '2')
  expect(JSON.stringify((await followed).value)).toBe(`{"id":"${id}","fields":{"a":"2","__proto__":"é"}}`)
  await stream.group('g').create({ after: 'last' })
  await expect.poll(() => messages, { interval: 2 }).toEqual(['__keyevent@0__:xadd s', '__keyevent@0__:xchange s'])
  const blocked = redis.xreadgroup('GROUP', 'g', 'c', 'BLOCK', 0, 'STREAMS', 's', '>')
  await stream.read({ after: 'last', waitMs: 5 })
  const added = await stream.add({ b: 'ü', c: '' })
  expect(await blocked).toEqual([['s', [[added, ['b', 'ü', 'c', '']]]]])
  expect(await stream.group('g').consumer('c').readPending()).toEqual([{ id: added, fields: { b: 'ü', c: '' } }])
})

test('call() of a client refuses a read that would hold up its connection', async () => {
  const client = await (await served()).client()
  await client.stream('block').group('block').create()
  const parts = ['XREADGROUP', 'GROUP', 'block', 'block', 'STREAMS', 'block', '>']
  expect(await client.call(parts)).toBeNull()
  for (const given of [parts.toSpliced(4, 0, 'BLOCK', '0'), ['xread', 'block', 0, 'streams', 's', '$']])
    await expect(client.call(given)).rejects.toMatchObject(failure('INVALID_ARGUMENT', 'waitMs'))
})

test.each([true, false])('the loop of a consumer outlasts a lost reply; exactlyOnce: %s', async (exactlyOnce) => {
  const db = await opened()
  const proxy = await LossyProxy.listen((await served({ db, port: 0 })).port)
  atEnd(() => proxy.close())
  await using client = await Client.connect({ port: proxy.port, exactlyOnce, reconnect: { firstMs: 1, mostMs: 2 } })
  await db.stream('s').group('g').create()
  // A session does not keep a reply of this length.
  const ids = await Promise.all(['first', 'lost'.repeat(20_000), 'last'].map((text) => db.stream('s').add({ text })))
  proxy.drops = (chunk) => proxy.dropped === 0 && chunk.includes('lostlost')
  const loop = client.stream('s').group('g').consumer('c').follow()
  expect([await nextIds(loop, 3), proxy.dropped]).toEqual([ids, 1])
})
