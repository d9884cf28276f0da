// Reads of an index that fetch its values page by page return what single reads return.
import { expect, test } from 'vitest'
import native from '#native'
import type { Database } from '../../../lib/index.ts'
import { seedOf } from '../../support/campaign.ts'
import { drawsOf, randomOf } from '../../support/random.mjs'
import { failureOf, openMemory } from '../support/databases.ts'
import { keyOf, keysOf, users } from '../support/users.ts'

const tagsOf = (value: string): string[] => [...value.slice(0, value.indexOf(':'))]
const openTagged = (fs = native.memoryFileSystem()): Promise<Database> =>
  openMemory(fs, { blockCacheBytes: 0, largeValueBytes: 1024 })

test.each(['in memory', 'on the disk'])('values of all kinds are those of the snapshot, %s', async (where) => {
  const { below, oneOf } = drawsOf(randomOf(seedOf('read ahead')))
  const fs = native.memoryFileSystem()
  await using db = await openTagged(fs)
  const index = db.index('tags', tagsOf)
  await index.ready
  // Long keys fill the room of a page, or do not fit into it at all.
  const keys = Array.from({ length: 200 }, (_, i) => keyOf(i).padEnd(i === 50 ? 17_000 : i % 9 === 0 ? 3000 : 0, 'ü'))
  const write = (): Promise<unknown> => {
    const value = `${oneOf(['a', 'b', 'ab', 'bc'])}:${oneOf(['', 'é'])}`.padEnd(
      oneOf([0, 30, 30, 2000, 4096, 4097]),
      'x'
    )
    return db.put(oneOf(keys), value, below(4) === 0 ? { ttl: 1e9 } : {})
  }
  await Promise.all(Array.from({ length: 300 }, write))
  await db.flush()
  await Promise.all([...Array.from({ length: 50 }, write), db.del(keyOf(7)), db.hash('head').set('a', 'a:')])
  using snapshot = db.snapshot()
  await Promise.all([...Array.from({ length: 50 }, write), db.deleteRange({ lt: keyOf(20) })])
  const all = await db.iterator({ snapshot }).all()
  native.memoryCold(fs, where === 'on the disk')
  const tagged = (tag: string) => all.filter(([, value]) => tagsOf(value).includes(tag))
  const expected = [...'abc'].flatMap(tagged)
  expect(await index.iterator({ snapshot }).all()).toEqual(expected)
  expect(await db.query({ where: { tags: 'b' }, snapshot, limit: 70 })).toEqual(tagged('b').slice(0, 70))
  const backwards = index.iterator({ snapshot, reverse: true, limit: 150, valueEncoding: 'buffer' })
  const found: [string, Buffer][] = []
  for (let some = await backwards.nextv(1); some.length > 0; some = await backwards.nextv(1 + below(40)))
    found.push(...some)
  expect(found.map(([key, value]) => [key, String(value)])).toEqual(expected.toReversed().slice(0, 150))
})

test('a value that is not JSON fails with its key, and only when it is reached', async () => {
  await using db = await openTagged()
  const index = db.index('all', () => 'x')
  for (const [key, value] of Object.entries({ a: '1', b: '1,2', c: '[1', d: '2]' })) await db.put(key, value)
  const iterator = index.iterator({ valueEncoding: 'json' })
  expect(await iterator.next()).toEqual(['a', 1])
  const { code, message } = await failureOf(() => iterator.all())
  expect([code, message]).toEqual(['VARVE_ENCODING_MISMATCH', expect.stringContaining("The key of the entry is 'b'.")])
  expect(db.stats().snapshots.count).toBe(0)
})

test('entries that were read ahead are not returned after their snapshot is closed', async () => {
  await using db = await users(100)
  const index = db.index('born', 'born')
  await index.ready
  const snapshot = db.snapshot()
  const iterator = index.iterator({ snapshot })
  await iterator.nextv(40)
  await iterator.next()
  snapshot.close()
  expect((await failureOf(() => iterator.next())).code).toBe('VARVE_CLOSED')
})

test('a read with a limit looks at no further entries than the next one', async () => {
  await using db = await users(300)
  const index = db.index('born', 'born')
  await index.ready
  const before = db.stats().reads.entriesScanned
  expect(keysOf(await index.iterator({ gt: 3, limit: 2 }).all())).toEqual([keyOf(4), keyOf(14)])
  expect(await db.query({ where: { born: 3 }, limit: 5 })).toHaveLength(5)
  expect(db.stats().reads.entriesScanned - before).toBe(3 + 6)
})
