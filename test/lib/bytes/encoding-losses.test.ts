// What the encodings do not keep as it is, as docs/library/encodings.md lists it.
import { createRequire } from 'node:module'
import { runInNewContext } from 'node:vm'
import { expect, test, vi } from 'vitest'
import native from '#native'
import { loadMsgpack } from '../../../lib/bytes/msgpack.ts'
import { openMemory } from '../support/databases.ts'

const refused = Symbol('refused')
const cycle: unknown[] = []
cycle.push(cycle)

class Lake {
  depth = 12
}

class Tagged extends Lake {
  readonly [Symbol.toStringTag] = 'Lake'
}
class Day extends Date {
  override toJSON = (): string => 'a day'
}
const foreign = (code: string): unknown => runInNewContext(`(${code})`)
const nested = (depth: number, inner: unknown): unknown => Array.from({ length: depth }).reduce((a) => ({ a }), inner)
const shared = { depth: 12 }

// biome-ignore format: a table
const rows: [name: string, put: unknown, json: unknown, msgpack: unknown][] = [
  ...[
    'new Map([[1, 2]])', 'new Set', 'new WeakMap', 'new WeakRef({})', '/a/g', 'Promise.resolve(1)', '{ then() {}, __proto__: { constructor: 1 } }',
    'Object.assign(new Error("why"), { code: 1 })', '[1].values()', 'new Map().keys()', '(function* () {})()', '(async function* () {})()',
    '[() => {}]', 'new (class { #a = 1; get a() { return this.#a } })', '[Symbol()]', '{ toJSON: () => new Set }', 'new (class { #a = [1]; [Symbol.iterator]() { return this.#a.values() } })'
  ].flatMap((code) => [foreign(code), new Function(`return (${code})`)()].map((value): (typeof rows)[0] => [code, { value }, refused, refused])),
  ['objects of the web', [new Headers({ a: 'b' })], refused, refused],
  ['a small bigint', 10n, refused, refused],
  ['a bigint of 64 bits', 2n ** 53n + 1n, refused, 2n ** 53n + 1n],
  ['a larger bigint', 2n ** 64n, refused, refused],
  ['a Date', new Date(5), '1970-01-01T00:00:00.005Z', new Date(5)],
  ['a Date of another realm', foreign('{ at: new Date(5) }'), { at: '1970-01-01T00:00:00.005Z' }, { at: new Date(5) }],
  ['an object that only has the tag of a Date', new (class { a = 1; [Symbol.toStringTag] = 'Date' })(), { a: 1 }, { a: 1 }],
  ['an invalid Date', [new Date(Number.NaN)], refused, [new Date(Number.NaN)]],
  ['a Date with its own toJSON', [new Day(5)], ['a day'], ['a day']],
  ['NaN and Infinity', [Number.NaN, 1 / 0], refused, [Number.NaN, 1 / 0]],
  ['boxed primitives', [Object(1), Object('a')], [1, 'a'], [1, 'a']],
  ['-0', -0, 0, 0],
  ['undefined in an object', { a: undefined, b: 1 }, { b: 1 }, { b: 1 }],
  ['a function in an object', { f() {} }, {}, refused],
  ['undefined in an array', [undefined], [null], refused],
  ['undefined', undefined, refused, refused],
  ['a Buffer', Buffer.of(1), { type: 'Buffer', data: [1] }, Buffer.of(1)],
  ['a Uint8Array', [Uint8Array.of(1), foreign('Uint8Array.of(2)')], [[1], [2]], [Buffer.of(1), Buffer.of(2)]],
  ['an ArrayBuffer', foreign('Uint8Array.of(2).buffer'), refused, Buffer.of(2)],
  ['a typed array', Object.freeze({ a: Object.freeze([Float32Array.of(0.5)]) }), { a: [[0.5]] }, refused],
  ['NaN in a typed array', Float32Array.of(Number.NaN), refused, refused],
  ['an instance of a class', [new Lake(), new Tagged()], [{ depth: 12 }, { depth: 12 }], [{ depth: 12 }, { depth: 12 }]],
  ['no prototype', [{ __proto__: null, a: 1 }, Object.create(null)], [{ a: 1 }, {}], [{ a: 1 }, {}]],
  ['a Set without a prototype around it', { __proto__: null, a: new Set() }, refused, refused],
  ['inherited fields', Object.create({ a: new Set() }), {}, {}],
  ['toJSON', { a: Object.assign(new Set([1]), { toJSON: (name: string) => name }) }, { a: 'a' }, { a: 'a' }],
  ['toJSON that returns its object', { a: 1, toJSON() { return this } }, { a: 1 }, { a: 1 }],
  ['a lone surrogate', 'a\ud800', 'a\ud800', refused],
  ['the field __proto__', JSON.parse('{"__proto__":1}'), JSON.parse('{"__proto__":1}'), refused],
  ['an object in two deep places', nested(50, [shared, shared]), nested(50, [shared, shared]), nested(50, [shared, shared])],
  ['a cycle', cycle, refused, refused]
]

test('json and msgpack return what the manual says', async () => {
  await using db = await openMemory(native.memoryFileSystem())
  for (const [name, value, ...expected] of rows) {
    for (const [i, valueEncoding] of (['json', 'msgpack'] as const).entries()) {
      const got = await db.put('key', value as never, { valueEncoding }).then(
        () => db.get('key', { valueEncoding }),
        (error) => (error.code === 'VARVE_INVALID_ARGUMENT' ? refused : error)
      )
      expect(got, `${name} with ${valueEncoding}`).toStrictEqual(expected[i])
    }
  }
})

test('every write names the field that it refuses, and changes nothing', async () => {
  await using db = await openMemory(native.memoryFileSystem())
  const space = db.space('json', { valueEncoding: 'json' })
  const value = { cart: [{ 'a b': new Set() }] }
  await space.put('key', 1)
  const writes = [
    () => space.put('key', value),
    async () => space.putSync('key', value),
    () => space.batch([{ type: 'put', key: 'key', value }]),
    () => space.load([['key', value]]),
    () => space.update('key', () => value),
    () => db.transaction((tx) => tx.put('key', value, { valueEncoding: 'json' })),
    () => space.list('list').push(value)
  ]
  for (const write of writes) await expect(write()).rejects.toThrow('The field cart[0]["a b"] of the value is a Set')
  await expect(space.put('key', nested(200_000, 1))).rejects.toThrow(RangeError)
  expect(await space.iterator().all()).toEqual([['key', 1]])
})

test('the other encodings refuse what they cannot keep, but for the class of bytes and the sign of 0', async () => {
  await using db = await openMemory(native.memoryFileSystem())
  const invalid = { code: 'VARVE_INVALID_ARGUMENT' }
  await expect(db.put('a', '\ud800')).rejects.toMatchObject(invalid)
  await expect(db.put('a', Uint16Array.of(1) as never, { valueEncoding: 'buffer' })).rejects.toMatchObject(invalid)
  await db.put('a', Buffer.of(1), { valueEncoding: 'view' })
  expect(await db.get('a', { valueEncoding: 'view' })).toStrictEqual(Uint8Array.of(1))
  const ordered = db.space('ordered', { keyEncoding: 'ordered' })
  for (const key of [10n, {}, '\ud800']) await expect(ordered.put(key as never, '')).rejects.toMatchObject(invalid)
  await ordered.put([-0, Uint8Array.of(1)], '')
  expect(await ordered.keys().all()).toStrictEqual([[0, Buffer.of(1)]])
})

test.each(['json', 'msgpack'] as const)(
  '%s keeps dates while a test has replaced the function Date',
  async (valueEncoding) => {
    await using db = await openMemory(native.memoryFileSystem())
    const dates = [new Date(5), foreign('new Date(6)'), new Date(7)]
    const space = db.space('dates', { valueEncoding })
    await space.put('before', dates)
    {
      using _ = vi.spyOn(globalThis, 'Date').mockImplementation(function fixed() {
        return dates[2] as string
      })
      space.putSync('during', dates)
    }
    expect(await space.get('during')).toEqual(await space.get('before'))
  }
)

test("'msgpack' leaves a class with an extension of msgpackr to that extension", async () => {
  class Money {
    readonly cents: bigint
    constructor(cents: bigint) {
      this.cents = cents
    }
    toJSON(): string {
      return `${this.cents} cents`
    }
  }
  class Tags extends Set {}
  const { addExtension } = createRequire(import.meta.url)('msgpackr')
  addExtension({
    Class: Money,
    type: 11,
    write: ({ cents }: Money) => `${cents}`,
    read: (text: string) => new Money(BigInt(text))
  })
  addExtension({
    Class: Tags,
    type: 12,
    pack: (tags: Tags) => Buffer.from([...tags].join()),
    unpack: (bytes: Buffer) => new Tags(`${bytes}`.split(','))
  })
  await using db = await openMemory(native.memoryFileSystem())
  const space = db.space('orders', { valueEncoding: 'msgpack' })
  const order = { prices: [new Money(5n), new Money(6n)], tags: new Tags(['a', 'b']) }
  await space.put('order', { ...order, note: undefined })
  expect(await space.get('order')).toStrictEqual(order)
  await expect(space.put('other', new Set([1]))).rejects.toThrow('is a Set')
})

test("'msgpack' takes no class for one with an extension because of its content, and reports the error of one", async () => {
  class Price {
    readonly text: string | undefined
    constructor(text?: string) {
      this.text = text
    }
    toJSON(): string {
      return 'lost'
    }
  }
  class Box {
    readonly content: unknown
    constructor(content: unknown) {
      this.content = content
    }
    toJSON(): unknown {
      return this.content
    }
  }
  const write = ({ text }: Price): string => text ?? expect.fail('no text')
  createRequire(import.meta.url)('msgpackr').addExtension({ Class: Price, type: 13, write, read: String })
  await using db = await openMemory(native.memoryFileSystem())
  const space = db.space('boxes', { valueEncoding: 'msgpack' })
  await expect(space.put('a', new Price())).rejects.toThrow('no text')
  await space.put('a', new Box(new Price('1')))
  expect(await space.get('a')).toBe('1')
  await expect(space.put('a', new Box(new Set([1])))).rejects.toThrow('is a Set')
})

/** Extensions cannot be removed, and other tests of this process store the same built-in classes. */
function privateMsgpackr() {
  const require = createRequire(import.meta.url)
  const path = require.resolve('msgpackr')
  const shared = require.cache[path]
  delete require.cache[path]
  const own = require(path)
  require.cache[path] = shared
  return own
}

test.each([
  [URL, new URL('https://example.com/'), String, (text: string) => new URL(text)],
  [Set, new Set([1, 2]), Array.from, (items: number[]) => new Set(items)],
  [RegExp, /a+/, ({ source }: RegExp) => source, RegExp],
  [Float32Array, Float32Array.of(0.5), Array.from, (items: number[]) => Float32Array.from(items)]
])("'msgpack' leaves the built-in class %o to an extension of the program", (Class, value, write, read) => {
  const msgpackr = privateMsgpackr()
  msgpackr.addExtension({ Class, type: 20, write, read })
  const { encode, decode } = loadMsgpack(() => msgpackr)
  expect(decode(Buffer.from(encode({ value })))).toStrictEqual({ value })
  expect(() => encode(new WeakSet())).toThrow('is a WeakSet')
})

test("'msgpack' checks a Map in spite of an extension, which msgpackr would not use", () => {
  const msgpackr = privateMsgpackr()
  msgpackr.addExtension({ Class: Map, type: 20, write: () => [], read: () => new Map() })
  expect(() => loadMsgpack(() => msgpackr).encode(new Map([['a', new Set()]]))).toThrow(/is a (Map|Set)/)
})

test.each([1, 200, 255])("'msgpack' finds an extension of type %i that packs a field as it is", (type) => {
  class Id {
    readonly bytes: Buffer
    constructor(bytes: Buffer) {
      this.bytes = Buffer.from(bytes)
    }
    toJSON(): string {
      return 'lost'
    }
  }
  const msgpackr = privateMsgpackr()
  msgpackr.addExtension({ Class: Id, type, pack: (id: Id) => id.bytes, unpack: (bytes: Buffer) => new Id(bytes) })
  const { encode, decode } = loadMsgpack(() => msgpackr)
  const value = { id: new Id(Buffer.from('ab')) }
  expect(decode(Buffer.from(encode(value)))).toStrictEqual(value)
})

test("'msgpack' leaves a subclass of Array to its extension, and checks one that has none", () => {
  class Amounts extends Array {}
  class Others extends Array {}
  const msgpackr = privateMsgpackr()
  msgpackr.addExtension({
    Class: Amounts,
    type: 20,
    write: (amounts: Amounts) => Array.from(amounts, String),
    read: (texts: string[]) => Amounts.from(texts, BigInt)
  })
  const { encode, decode } = loadMsgpack(() => msgpackr)
  const amounts = Amounts.of(1n)
  for (const value of [amounts, [amounts], { amounts }]) expect(decode(Buffer.from(encode(value)))).toStrictEqual(value)
  expect(decode(Buffer.from(encode(Others.of(1))))).toStrictEqual([1])
  expect(() => encode(Others.of(new Set()))).toThrow('is a Set')
})

test("'msgpack' finds an extension of the type of timestamps while a test has replaced Date", ({ onTestFinished }) => {
  class Stamp {
    toJSON(): string {
      return 'lost'
    }
  }
  const msgpackr = privateMsgpackr()
  msgpackr.addExtension({ Class: Stamp, type: 255, pack: () => Buffer.alloc(4), unpack: () => new Stamp() })
  const { encode, decode } = loadMsgpack(() => msgpackr)
  onTestFinished(() => void vi.unstubAllGlobals())
  vi.stubGlobal(
    'Date',
    Object.assign(() => 0, { now: Date.now })
  )
  expect(decode(Buffer.from(encode(new Stamp())))).toBeInstanceOf(Stamp)
})
