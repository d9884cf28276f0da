// What the encodings do not keep, as docs/library/encodings.md lists it.
import { expect, test } from 'vitest'
import native from '#native'
import { openMemory } from '../support/databases.ts'

const refused = Symbol('refused')
const unreadable = Symbol('unreadable')
const cycle: unknown[] = []
cycle.push(cycle)

class Lake {
  depth = 12
}

// biome-ignore format: a table
const rows: [name: string, put: unknown, json: unknown, msgpack: unknown][] = [
  ['a Map', new Map<unknown, number>([['a', 1], [2, 3]]), {}, { a: 1, 2: 3 }],
  ['a Map with an object as key', new Map([[{}, 1]]), {}, unreadable],
  ['a Set', new Set([1]), {}, [1]],
  ['a small bigint', 10n, refused, 10],
  ['a bigint of 64 bits', 2n ** 53n + 1n, refused, 2n ** 53n + 1n],
  ['a larger bigint', 2n ** 64n, refused, refused],
  ['a Date', new Date(5), '1970-01-01T00:00:00.005Z', new Date(5)],
  ['NaN and Infinity', [Number.NaN, 1 / 0], [null, null], [Number.NaN, 1 / 0]],
  ['-0', -0, 0, 0],
  ['undefined and functions in an object', { a: undefined, f() {} }, {}, { a: null, f: null }],
  ['undefined in an array', [undefined], [null], [null]],
  ['undefined', undefined, refused, refused],
  ['a Buffer', Buffer.of(1), { type: 'Buffer', data: [1] }, Buffer.of(1)],
  ['a typed array', Uint16Array.of(258), { 0: 258 }, Buffer.of(2, 1)],
  ['an instance of a class', new Lake(), { depth: 12 }, { depth: 12 }],
  ['a RegExp', /a/g, {}, ['a', 'g']],
  ['an Error', new Error('why'), {}, ['Error', 'why', null]],
  ['a lone surrogate', 'a\ud800', 'a\ud800', 'a\ufffd'],
  ['the field __proto__', JSON.parse('{"__proto__":1}'), JSON.parse('{"__proto__":1}'), { __proto_: 1 }],
  ['a cycle', cycle, refused, refused]
]

test('json and msgpack return what the manual says', async () => {
  await using db = await openMemory(native.memoryFileSystem())
  for (const [name, value, ...expected] of rows) {
    for (const [i, valueEncoding] of (['json', 'msgpack'] as const).entries()) {
      const got = await db.put('key', value as never, { valueEncoding }).then(
        () => db.get('key', { valueEncoding }).catch(() => unreadable),
        () => refused
      )
      expect(got, `${name} with ${valueEncoding}`).toStrictEqual(expected[i])
    }
  }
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
