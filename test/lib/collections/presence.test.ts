// The background work of collections runs only in a database whose data needs it.
import { expect, test, vi } from 'vitest'
import { PassDriver } from '../../../lib/base/pass-driver.ts'
import { putFlags } from '../../../lib/base/source.ts'
import { systemPrefixesOf } from '../../../lib/bytes/system-keys.ts'
import { lookForCollections } from '../../../lib/components/presence.ts'
import { Database } from '../../../lib/database/database.ts'
import { open } from '../../../lib/index.ts'
import { batchesOf } from '../../../lib/member/member.ts'
import { scratch } from '../../support/directory.ts'

const many = Array.from({ length: 2000 }, (_, i) => `member ${i}`)
const factsOf = ({ collectionPresence }: Database) => [
  collectionPresence.hasSubkeys,
  collectionPresence.hasExpiringFields
]

test.each<[string, (db: Database) => Promise<unknown>, boolean[]]>([
  ['strings', (db) => db.space('other').put('\x02a', '1', { ttl: 1e9 }), [false, false]],
  ['a small set', (db) => db.set('s').add('a'), [false, false]],
  ['a large set', (db) => db.set('s').addMany(many), [true, false]],
  ['a large set in a transaction', (db) => db.transaction((tx) => tx.set('s').addMany(many)), [true, false]],
  ['a field that expires', (db) => db.hash('h').set('f', '1', { ttl: 1e9 }), [true, true]]
])('the writes of %s and the next open start the passes that they need', async (_, write, facts) => {
  const passes = facts.filter(Boolean).length
  for (const attach of [false, true]) {
    using starts = vi.spyOn(PassDriver.prototype, 'start')
    const path = scratch()
    {
      await using owner = await open(path)
      await using thread = await open(path, { attach: true })
      await write(attach ? thread : owner)
      expect([factsOf(owner), starts.mock.calls.length]).toEqual([facts, passes])
      if (attach) await owner.flush()
    }
    await using db = await open(path)
    await db.drain()
    expect([factsOf(db), starts.mock.calls.length]).toEqual([facts, 2 * passes])
  }
})

test('an open finds the orphans of a collection whose head is gone', async () => {
  const first = await open(scratch())
  await first.set('s').addMany(many)
  await first.put('s', 'text')
  await first.flush()
  await first.close()
  await using db = await open(first.path)
  const subkeys = () => db.systemBytes.count({ gte: Buffer.of(1), lt: Buffer.of(4) })
  expect(await subkeys()).toBeGreaterThan(0)
  await db.compact()
  expect(await subkeys()).toBe(0)
})

test.each([
  [100, 2, [false, false]],
  [100, 3, [false, false]],
  [50_000, 2, [true, false]],
  [50_000, 3, [true, true]]
])(
  'the look passes few deleted entries, and takes many for present (%i with prefix %i)',
  async (count, prefix, facts) => {
    await using db = await open(scratch(), { compression: 'none' })
    // It keeps merges from dropping the tombstones.
    using _ = db.snapshot()
    await db.writeBatch((batch) => {
      for (let i = 0; i < count; i++) batch.del(0, Buffer.from(`${String.fromCharCode(prefix)}${i} of the deleted`))
    }, false)
    await db.flush()
    await lookForCollections(Database.componentsOf(db))
    expect(factsOf(db)).toEqual(facts)
  }
)

test('a member finds a timer behind other operations, and takes no other key for one', () => {
  const prefixesWith = (...keys: Buffer[]): number => {
    const { payload } = batchesOf((batch) => {
      batch.put(1, 'k'.repeat(200), 'v'.repeat(300), 5_000)
      batch.put(1, '\x03h', '\x01', 0, putFlags.typed)
      batch.put(128, '\x03', '')
      batch.del(0, '\x03gone')
      batch.deleteRange(0, Buffer.of(2), Buffer.of(3))
      for (const key of keys) batch.put(0, key, 'owner')
    }, 1)
    return systemPrefixesOf(payload)
  }
  expect([prefixesWith(), prefixesWith(Buffer.from('spaces')), prefixesWith(Buffer.of(2), Buffer.of(3, 7))]).toEqual([
    0, 0, 0b1100
  ])
})
