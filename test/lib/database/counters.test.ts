// Tests `increment` with encodings and expiry, wherever it can be called, and `touch` and `persist` of transactions.
import { deserialize, serialize } from 'node:v8'
import { describe, expect, onTestFinished, test } from 'vitest'
import { type Codec, type Database, open, type ValueEncoding } from '../../../lib/index.ts'
import { scratch } from '../../support/directory.ts'
import { type Options, pair } from '../support/sharers.ts'

async function opened(options: Options = {}, path = scratch()): Promise<Database> {
  const db = await open(path, options)
  onTestFinished(() => db.close())
  return db
}

const int32: Codec<number> = {
  name: 'int32',
  encode: (number) => new Uint8Array(Int32Array.of(number).buffer),
  decode: (bytes) => bytes.readInt32LE()
}
const int64: Codec<bigint> = {
  name: 'int64',
  encode: (number) => new Uint8Array(BigInt64Array.of(number).buffer),
  decode: (bytes) => bytes.readBigInt64LE()
}
const utf16: Codec<string> = {
  name: 'utf16',
  encode: (text) => Buffer.from(text, 'utf16le'),
  decode: (bytes) => bytes.toString('utf16le')
}
const forms: [ValueEncoding, (number: number) => unknown][] = [
  ['utf8', String],
  ['json', Number],
  ['buffer', (number) => Buffer.from(String(number))],
  ['view', (number) => new TextEncoder().encode(String(number))],
  ['msgpack', Number],
  [{ name: 'v8', encode: serialize, decode: deserialize }, Number],
  [int32, Number],
  [int64, BigInt],
  [utf16, String]
]

const hosts: Record<string, (options?: Options) => Promise<{ owner: Database; db: Database }>> = {
  'the owner': (options) => opened(options).then((db) => ({ owner: db, db })),
  'an attached thread': async (options) => {
    const owner = await opened(options)
    return { owner, db: await opened({ ...options, attach: true }, owner.path) }
  },
  'a sharing process': pair
}

describe.each(Object.entries(hosts))('in %s', (_, start) => {
  test('increment and get agree in every encoding, and calls keep their order', async () => {
    const { db } = await start()
    for (const [i, [valueEncoding, form]] of forms.entries()) {
      const space = db.space(`space ${i}`, { valueEncoding: valueEncoding as 'json' })
      const check = async (put: (value: unknown) => unknown, add: (by: number) => unknown, get: () => unknown) => {
        expect(await Promise.all([add(7), get()]), space.name).toEqual([7, form(7)])
        const [, up, down] = await Promise.all([put(form(50)), add(1), add(-100_000), put(form(3))])
        expect([up, down, await get()], space.name).toEqual([51, -99_949, form(3)])
      }
      const both = async (
        host: Pick<typeof space, 'hash' | 'increment' | 'get'> & { put(key: string, value: unknown): unknown },
        key: string
      ) => {
        const hash = host.hash('hash')
        await check(
          (value) => host.put(key, value),
          (by) => host.increment(key, by),
          () => host.get(key)
        )
        await check(
          (value) => hash.set(key, value),
          (by) => hash.increment(key, by),
          () => hash.get(key)
        )
      }
      await both(space, 'a')
      await db.transaction((tx) => both(tx.space(space), 'b'))
    }
  })

  test('conditions, lists and sets find the numbers 48 to 57 in the MessagePack of 0.3.0', async () => {
    const { db } = await start()
    const packed = { valueEncoding: 'msgpack' } as const
    await Promise.all([db.put('a', '2'), db.put('b', '2'), db.list('list').push('2'), db.set('set').add('2')])
    const calls = [
      db.putIf('a', 0, { value: 51 }, packed),
      db.putIf('a', 51, { value: 50 }, packed),
      db.putIf('a', 52, { value: 51 }, packed),
      db.increment('a', 1, packed),
      db.delIf('a', { value: 53 }, packed),
      db.delIf('b', { value: 50 }, packed),
      db.list('list', packed).includes(50),
      db.set('set', { memberEncoding: 'msgpack' }).has(50)
    ]
    expect(await Promise.all(calls)).toEqual([false, true, true, 53, true, true, true, true])
  })

  test('concurrent increments lose nothing, and close waits for them', async () => {
    for (const valueEncoding of ['msgpack', int32] as const) {
      const { owner, db } = await start()
      const add = (one: Database) => [
        one.increment('n', 1, { valueEncoding }),
        one.hash('h', { valueEncoding }).increment('n')
      ]
      await Promise.all(Array.from({ length: 20 }, (_, i) => add(i % 2 === 0 ? owner : db)).flat())
      expect(await Promise.all([...add(db), db.close()])).toEqual([21, 21, undefined])
    }
  })

  test('an expiry applies only to a new counter', async () => {
    let nowMs = 1_000
    const { db } = await start({ clock: () => nowMs })
    for (const [valueEncoding] of forms) {
      const add = async () => [await db.increment('n', 1, { ttl: 100, valueEncoding }), await db.ttl('n')]
      expect(await add()).toEqual([1, 100])
      nowMs += 60
      expect(await add()).toEqual([2, 40])
      nowMs += 40
      expect(await add()).toEqual([1, 100])
      await db.persist('n')
      expect(await add()).toEqual([2, Number.POSITIVE_INFINITY])
      await db.del('n')
    }
    expect([await db.increment('n', 2, { expiresAt: new Date(nowMs + 5) }), await db.ttl('n')]).toEqual([2, 5])
  })

  test('a transaction changes counters and expiries, or nothing', async () => {
    const { owner, db } = await start({ clock: () => 1_000 })
    await db.put('session', 'ada', { ttl: 5 })
    await db.list('list').pushMany(Array.from({ length: 600 }, String))
    let runs = 0
    const results = await db.transaction(async (tx) => {
      const calls = await Promise.all([
        tx.increment('n', 1, { ttl: 10 }),
        tx.increment('n', 1, { ttl: 20 }),
        tx.increment('contended'),
        tx.persist('session'),
        tx.list('list').pushMany(Array.from({ length: 600 }, String)),
        tx.touch('list', { ttl: 30 }),
        tx.list('list').push('last'),
        tx.touch('missing', { ttl: 30 })
      ])
      if (runs++ === 0) await owner.increment('contended', 10)
      return calls
    })
    expect(results).toEqual([1, 2, 11, true, 1200, true, 1201, false])
    const failing = db.transaction((tx) => Promise.all([tx.increment('n'), tx.persist('n'), tx.increment('list')]))
    await expect(failing).rejects.toMatchObject({ code: 'VARVE_WRONG_TYPE' })
    expect(await Promise.all(['n', 'session', 'list', 'missing'].map((key) => db.ttl(key)))).toEqual([
      10,
      Number.POSITIVE_INFINITY,
      30,
      undefined
    ])
    expect([await db.getMany(['n', 'session']), await db.list('list').at(1200)]).toEqual([['2', 'ada'], 'last'])
  })
})

test('counters in decimal text stay decimal text in every encoding', async () => {
  const db = await opened()
  for (const [valueEncoding] of forms) {
    for (const number of valueEncoding === 'msgpack' ? [10, -3, 12_345] : [0, 2, 9, 10, -3, 12_345]) {
      await Promise.all([db.put('n', String(number)), db.hash('h').set('n', String(number))])
      const sums = [await db.increment('n', 1, { valueEncoding }), await db.hash('h', { valueEncoding }).increment('n')]
      expect(sums).toEqual([number + 1, number + 1])
      expect([await db.get('n'), await db.hash('h').get('n')]).toEqual(sums.map(String))
    }
  }
  for (const [text, fault] of [
    ['9', 'is the decimal text 9'],
    ['-1', 'would be the decimal text 0']
  ] as const) {
    await db.put('n', text)
    await expect(db.increment('n', 1, { valueEncoding: 'msgpack' })).rejects.toThrow(`key 'n' ${fault}`)
    expect(await db.get('n')).toBe(text)
  }
  await db.put('n', '999')
  for (const sum of [1000, 1001]) expect(await db.increment('n', 1, { valueEncoding: int32 })).toBe(sum)
  const date: Codec<Date> = {
    name: 'date',
    encode: (at) => at.toISOString(),
    decode: (bytes) => new Date(String(bytes))
  }
  expect([await db.increment('text', 5, { valueEncoding: date }), await db.get('text')]).toEqual([5, '5'])
})

test('increment refuses other values, and sums that the encoding cannot hold', async () => {
  const db = await opened()
  const packed = db.space('packed', { valueEncoding: 'msgpack' })
  for (const value of ['5', 1.5, null, true, [1], new Date(1), 2n ** 60n]) {
    await packed.put('n', value)
    await expect(packed.increment('n')).rejects.toThrow("key 'n' is not a whole number")
  }
  await expect(db.increment('n', 2 ** 31, { valueEncoding: int32 })).rejects.toThrow('cannot hold')
  expect(await db.has('n')).toBe(false)
})
