// The set of candidates of a hash join, and its limits.
import { expect, test } from 'vitest'
import { KeySet } from '../../../lib/indexes/query/key-set.ts'

const viewOf = (text: string): DataView => new DataView(new Uint8Array(Buffer.from(text, 'latin1')).buffer)

function setOf(room: number, keys: readonly string[]): KeySet {
  const set = new KeySet(room)
  for (const key of keys) set.add(viewOf(key), 0, key.length)
  return set
}

/** 256 keys with the same hash: the second word of each pair takes back what the highest bit of the first one did. */
const colliding = Array.from({ length: 256 }, (_, n) =>
  Array.from({ length: 8 }, (_, bit) => ((n >> bit) & 1 ? '\0\0\0\x80\0\0\x01\x80' : '\0'.repeat(8))).join('')
)

test('each distinct key gets the next number', () => {
  const keys = ['', 'a', 'a\0', '\xff'.repeat(5_003), 'b', 'abcd', 'abcde', ...colliding.slice(0, 9)]
  const set = setOf(keys.length, [...keys, ...keys])
  expect([set.size, set.hasOverflowed]).toEqual([keys.length, false])
  expect(keys.map((_, number) => set.textAt(number))).toEqual(keys)
  expect([0, 1, 2].map((start) => set.numberOf(viewOf('abc'), start, start + 1))).toEqual([1, 4, -1])
  expect([8, 9].map((n) => set.numberOf(viewOf(colliding[n] as string), 0, 64))).toEqual([15, -1])
})

test('too many keys, too many bytes and too many collisions are reported', () => {
  const short = Array.from({ length: 17 }, (_, i) => `key${i}`)
  expect([short.slice(1), short].map((keys) => setOf(16, keys).hasOverflowed)).toEqual([false, true])
  expect(setOf(16, ['a'.repeat(9 << 20), 'b'.repeat(9 << 20)])).toMatchObject({ size: 1, hasOverflowed: true })
  expect(setOf(256, colliding)).toMatchObject({ size: 128, hasOverflowed: true })
})
