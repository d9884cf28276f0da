// Scans of members whose hashes lie as close together as in the largest collections.
import { expect, test } from 'vitest'
import type { PageRange, Pair } from '../../../lib/base/source.ts'
import { cursorAt } from '../../../lib/collections/structures/member-cursors.ts'
import { Members } from '../../../lib/collections/structures/members.ts'
import type { CollectionStore } from '../../../lib/collections/structures/store.ts'
import { subkeyKinds, subkeyOf, subkeyPrefixBytes } from '../../../lib/collections/structures/subkeys.ts'

const id = Buffer.alloc(12, 7)
/** Every even hash at both ends and around the highest bit. */
const hashes = [0, 2 ** 31 - 600, 2 ** 32 - 1_200].flatMap((first) =>
  Array.from({ length: 600 }, (_, i) => first + 2 * i)
)

/** Each member is its hash as text. */
const entries = hashes.map((hash): Pair => {
  const key = subkeyOf(id, subkeyKinds.member, 4)
  key.writeUInt32BE(hash, subkeyPrefixBytes)
  return [Buffer.concat([key, Buffer.from(String(hash))]), Buffer.alloc(0)]
})

function pageSubkeys({ gte, lt }: PageRange, { entriesMax }: { entriesMax: number }) {
  const inRange = entries.filter(([key]) => key.compare(gte as Buffer) >= 0 && key.compare(lt as Buffer) < 0)
  const next = inRange[entriesMax]
  return { entries: inRange.slice(0, entriesMax), rest: next && { gte: next[0], lt } }
}

function scanFrom(first: number, count: number): number[] {
  const members = new Members({ pageSubkeys } as unknown as CollectionStore, id, subkeyKinds.member)
  const found: number[] = []
  let cursor = first
  do {
    const scanned = members.scan(cursor, count)
    cursor = scanned.cursor
    expect(cursor).toBeLessThan(2 ** 31)
    expect(scanned.elements.length).toBeLessThanOrEqual(Math.max(count + 1, 128))
    found.push(...scanned.elements.map(([member]) => Number(String(member))))
  } while (cursor !== 0 && found.length <= hashes.length)
  return found
}

test.each([1, 10, 127, 128, 300])('a scan of %i members at a time returns each once', (count) => {
  expect(scanFrom(0, count)).toEqual(hashes)
})

test.each([2, 301, 2 ** 31 - 2, 2 ** 31, 2 ** 31 + 255, 2 ** 32 - 2])(
  'the cursor %i of 0.7.0, which is a hash, continues at that hash',
  (cursor) => {
    expect(scanFrom(cursor, 10)).toEqual(hashes.filter((hash) => hash >= cursor))
  }
)

test('0.7.0 skips no member when it takes a cursor for a hash', () => {
  for (const hash of [256, 2 ** 31 - 256, 2 ** 31, 2 ** 32 - 256]) expect(cursorAt(hash)).toBeLessThanOrEqual(hash)
})
