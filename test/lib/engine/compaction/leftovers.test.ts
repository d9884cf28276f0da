// After `compact()`, no file has a byte of what was expired, deleted or dropped. The cases mark that data.
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import type { Components } from '../../../../lib/components/components.ts'
import { type Database, type OpenOptions, open, verify } from '../../../../lib/index.ts'
import { scratch } from '../../../support/directory.ts'

const mark = 'DOOMED'
const hourMs = 3_600_000
const ttl = { ttl: hourMs }
const some = <Item>(count: number, itemOf: (i: number) => Item): Item[] =>
  Array.from({ length: count }, (_, i) => itemOf(i))
// A block leaves out the prefix that a key shares with the one before, so the mark comes last.
const marked = (i: number): string => `${i}${mark}`
const fields = (count: number): [string, string][] => some(count, (i) => [`f${i}`, marked(i)])
const long = mark.repeat(1000)
const documents = (db: Database) => db.space<string, { tag: string }>('documents', { valueEncoding: 'json' })
const putDocuments = (db: Database, count: number, options = {}): Promise<void> =>
  documents(db).batch(some(count, (i) => ({ type: 'put', key: `d${i}`, value: { tag: marked(i) }, ...options })))

const filesWithMark = (path: string): string[] =>
  readdirSync(path).filter((name) => name !== 'SOCKET' && readFileSync(join(path, name)).includes(mark))

type Step = (db: Database) => Promise<unknown>

/** The second step removes what the first has written, unless that expires. */
const kinds: Record<string, readonly [write: Step, remove?: Step]> = {
  'expired entries': [(db) => Promise.all([db.put(marked(1), mark, ttl), db.put('long', long, ttl)])],
  'deleted and overwritten entries': [
    (db) => Promise.all([db.put(marked(1), mark), db.put('long', long)]),
    (db) => Promise.all([db.del(marked(1)), db.put('long', 'short')])
  ],
  'a deleted range': [
    (db) => Promise.all(some(20, (i) => db.put(`r${marked(i)}`, long))),
    (db) => db.deleteRange({ prefix: 'r' })
  ],
  'a dropped space': [
    async (db) => {
      await db.space('dropped').put(mark, long)
      await db.space('dropped').hash('hash').setMany(fields(300))
    },
    (db) => db.dropSpace('dropped')
  ],
  'deleted and overwritten collections': [
    async (db) => {
      await db.hash('c1').setMany(fields(300))
      await db.list('c2').pushMany(some(2000, marked))
      await db.set('c3').addMany(some(300, marked))
      await db.sortedSet('c4').addMany(some(300, (i) => [marked(i), i]))
      await Promise.all(some(300, (i) => db.stream('c5').add({ field: marked(i) })))
    },
    (db) =>
      Promise.all([db.del('c1'), db.put('c2', 'plain'), db.set('c3').clear(), db.deleteRange({ gte: 'c4', lte: 'c5' })])
  ],
  'an expired collection': [
    async (db) => {
      await db.hash('session').setMany(fields(300))
      await db.touch('session', ttl)
    }
  ],
  'expired fields': [
    async (db) => {
      for (const count of [3, 1500]) {
        await db.hash(`fields${count}`).set('stays', 'v')
        await db.hash(`fields${count}`).setMany(fields(count), ttl)
        await db.hash(`only${count}`).setMany(fields(count), ttl)
      }
    }
  ],
  'removed elements': [
    async (db) => {
      await db.list('queue').pushMany([...some(2000, marked), 'stays'])
      await db.hash('hash').setMany([...fields(300), ['stays', 'v']])
      await db.sortedSet('ranks').addMany(some(1500, (i) => [i % 3 === 0 ? `${i}` : marked(i), i]))
      await Promise.all(some(300, (i) => db.stream('events').add({ field: marked(i) })))
    },
    async (db) => {
      await db.list('queue').shiftMany(2000)
      await db.sortedSet('ranks').deleteMany(some(1500, marked))
      await db.hash('hash').deleteMany(fields(300).map(([field]) => field))
      await db.stream('events').add({ field: 'stays' }, { trim: { maxSize: 1 } })
    }
  ],
  'the index entries of expired documents': [
    async (db) => {
      await documents(db).index('tag', 'tag').ready
      await putDocuments(db, 20, ttl)
    }
  ],
  'the index entries of a long deleted range': [
    async (db) => {
      await documents(db).index('tag', 'tag').ready
      await putDocuments(db, 2000)
    },
    (db) => documents(db).deleteRange({ prefix: 'd' })
  ],
  'a dropped index': [
    async (db) => {
      await db.space('plain').put('key', 'doomed')
      await db.space('plain').index('upper', (value) => value.toUpperCase()).ready
    },
    (db) => db.space('plain').dropIndex('upper')
  ]
}

async function opened(options: OpenOptions = {}) {
  const [path, time] = [scratch(), { ms: 1_700_000_000_000 }]
  const reopen = (): Promise<Database> => open(path, { compression: 'none', clock: () => time.ms, ...options })
  return { path, time, reopen, db: await reopen() }
}

for (const [name, [write, remove]] of Object.entries(kinds)) {
  test(`nothing is left of ${name}, which an earlier call has put on the last level`, async () => {
    const { path, time, db } = await opened()
    await db.put('stays', 'v'.repeat(5000))
    await write(db)
    await db.compact()
    expect(filesWithMark(path)).not.toEqual([])
    await remove?.(db)
    time.ms += hourMs
    await db.compact()
    expect(filesWithMark(path)).toEqual([])
    expect(await db.get('stays')).toHaveLength(5000)
    await db.close()
  })
}

test('the compaction of a space covers its collections and indexes, and rewrites them only for garbage', async () => {
  const { path, time, db } = await opened()
  const space = documents(db)
  await space.index('tag', 'tag').ready
  await space.put('stays', { tag: 'v' })
  await putDocuments(db, 20, ttl)
  await space.hash('overwritten').setMany(some(300, (i) => [`f${i}`, { tag: marked(i) }]))
  await db.hash('stays').setMany(some(300, (i) => [`f${i}`, 'v']))
  await db.compact()
  await space.put('overwritten', { tag: 'v' })
  time.ms += hourMs
  await space.compact()
  expect(filesWithMark(path)).toEqual([])
  const { compactions } = db.stats().background
  await space.compact()
  expect(db.stats().background.compactions).toBe(compactions + 1)
  expect(await db.hash('stays').size()).toBe(300)
  await db.close()
})

test('a compaction ends although fields keep expiring as fast as they are removed', async () => {
  const { time, db } = await opened()
  let count = 0
  const add = (): Promise<unknown> => Promise.all(some(300, () => db.hash(`h${count++}`).set('f', 'v', { ttl: 1 })))
  await add()
  time.ms++
  await add()
  const { orphanGc, turn } = Reflect.get(db, 'components') as Components
  const spend = turn.spend.bind(turn)
  let steps = 0
  // Between two steps of the removal, more fields expire than a step takes.
  turn.spend = (weight) => {
    if (weight !== 256 || ++steps > 20) return spend(weight)
    time.ms++
    return add().then(() => {})
  }
  await orphanGc.removeExpiredFields()
  expect(steps).toBeLessThan(20)
  await db.close()
})

test('a feed that has read everything, and a reader beside the writer, continue after a compaction', async () => {
  const { path, time, db } = await opened()
  const feed = db.changes()
  await db.put('first', 'v', ttl)
  await feed.next()
  const since = feed.token
  feed.close()
  const reader = await open(path, { readOnly: true, clock: () => time.ms })
  time.ms += hourMs
  await db.compact()
  await db.put('second', 'v')
  expect(await db.changes({ since, follow: false }).next()).toMatchObject({ key: 'second' })
  await reader.refresh()
  expect(await reader.keys().all()).toEqual(['second'])
  await reader.close()
  await db.close()
})

test('nothing is left in reused files of the log, after compactions of ranges, or in the manifest', async () => {
  const { path, time, db, reopen } = await opened({ memtableBytes: 64 << 10 })
  await db.put('stays', 'v')
  for (let i = 0; i < 60; i++) await db.put(`zz${mark}${i}`, long, i % 2 === 0 ? ttl : {})
  await db.compact({ gte: 'zz', lt: `zz${mark}3` })
  for (let i = 0; i < 60; i++) await db.put(`zz${mark}${i}`, long, ttl)
  time.ms += hourMs
  await db.compact()
  expect(filesWithMark(path)).toEqual([])
  const manifest = readFileSync(
    join(path, readdirSync(path).find((name) => name.startsWith('MANIFEST')) as string),
    'utf8'
  )
  const bounds = [...manifest.matchAll(/"key(?:First|Last)":"(.*?)"/g)].map(([, key]) =>
    Buffer.from(key as string, 'base64url')
  )
  expect(bounds.map((key) => key.subarray(1).toString())).toEqual(['stays', 'stays'])
  await db.close()
  expect(await verify(path)).toMatchObject({ ok: true })
  time.ms -= hourMs
  await using again = await reopen()
  expect(await again.keys().all()).toEqual(['stays'])
})

test('nothing is left in an index by function that was not declared when its documents were deleted', async () => {
  const { path, db, reopen } = await opened({ logger: { ...console, warn: () => {} } })
  const declare = (db: Database) => documents(db).index('tag', ({ tag }) => tag)
  await declare(db).ready
  await putDocuments(db, 3)
  await db.close()
  await using again = await reopen()
  await documents(again).batch(some(3, (i) => ({ type: 'put', key: `d${i}`, value: { tag: 'new' } })))
  await again.compact()
  expect(filesWithMark(path)).toEqual([])
  expect(await declare(again).iterator().all()).toHaveLength(3)
})

test('only the log is left in a shared database, whose feeds need it for a takeover', async () => {
  const { path, time, db, reopen } = await opened({ shared: true })
  const other = await reopen()
  for (const kind of ['expired entries', 'an expired collection']) await kinds[kind]?.[0](other)
  await other.compact()
  time.ms += hourMs
  await other.compact()
  expect(filesWithMark(path).filter((name) => !name.endsWith('.wal'))).toEqual([])
  await db.put('later', 'v')
  expect(await other.keys().all()).toEqual(['later'])
  await other.close()
  await db.close()
})

test('a snapshot, an open feed and the history keep what they need', async () => {
  const { path, time, db } = await opened()
  const feed = db.changes()
  await db.put('key', mark, ttl)
  const snapshot = db.snapshot()
  time.ms += hourMs
  await db.compact()
  expect(await db.get('key', { snapshot })).toBe(mark)
  expect(await feed.next()).toMatchObject({ value: mark })
  feed.close()
  snapshot.close()
  await db.compact()
  expect(filesWithMark(path)).toEqual([])
  await db.close()

  await using kept = (await opened({ historyBytes: 1 << 20 })).db
  await kept.put('key', mark)
  await kept.del('key')
  await kept.compact()
  expect(await kept.changes({ since: 'start', follow: false }).next()).toMatchObject({ value: mark })
})

test.each([0, 1, 3, 10])('closing after %i turns of a compaction leaves a sound database', async (turns) => {
  const { path, db } = await opened()
  await db.hash('hash').setMany(fields(300))
  await db.put('hash', 'plain')
  await db.flush()
  const compacted = db.compact().catch(({ code }) => code)
  for (let i = 0; i < turns; i++) await db.put('turn', 'v', { sync: true })
  await db.close()
  expect([undefined, 'VARVE_CLOSED', 'VARVE_ABORTED']).toContain(await compacted)
  expect(await verify(path)).toMatchObject({ ok: true })
})
