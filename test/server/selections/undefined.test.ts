// An option that is undefined counts as left out. The lint checks these calls with exactOptionalPropertyTypes, so the types
// have to accept them. `keyEncoding` and `valueEncoding` are the exception, because they decide the types of results.
import { expect, test } from 'vitest'
import { VarveLevel } from '../../../lib/adapters/level/index.ts'
import {
  type CallEncodings,
  destroy,
  type IteratorOptions,
  type OpenOptions,
  open,
  pruneBackups,
  type RangeOptions,
  repair,
  resetTime,
  restore,
  type SortedSetSelection,
  verify,
  verifyBackup
} from '../../../lib/index.ts'
import { Client, type ClientOptions, type RangeOptions as ClientRange } from '../../../server/client/index.ts'
import { scratch } from '../../support/directory.ts'
import { opened, served } from '../start/support.ts'

const unset = <const Names extends readonly string[]>(...names: Names) =>
  Object.fromEntries(names.map((name) => [name, undefined])) as { readonly [Name in Names[number]]: undefined }

const between = unset('gt', 'gte', 'lt', 'lte')
const range = { ...between, prefix: undefined }
const read = unset('snapshot', 'signal', 'timeoutMs')
const scan = { ...range, ...read, ...unset('reverse', 'limit', 'keys', 'values', 'fillCache', 'collections') }
const put = unset('ttl', 'expiresAt', 'sync', 'signal', 'timeoutMs')
const query = { ...read, ...unset('where', 'range', 'filter', 'orderBy', 'nearest', 'cursor', 'reverse', 'limit') }
const indexed = unset('unique', 'version', 'hashes', 'numeric', 'nulls', 'vector', 'onProgress')
const entries = [['a', { n: 1 }]]

test('the calls of a database', async () => {
  const db = await opened<unknown>({ valueEncoding: 'json' })
  const space = db.space('other', unset('compression', 'maxBytes'))
  await space.put('a', { n: 0 }, put)
  await space.batch([{ type: 'put', key: 'a', value: { n: 1 }, space: undefined, ...put }], { sync: undefined })
  expect(await space.decide(['a'], () => ({ operations: undefined, result: 1 }))).toBe(1)
  expect([await space.get('a', read), await space.ttl('a', read)]).toEqual([{ n: 1 }, Number.POSITIVE_INFINITY])
  expect([await space.iterator(scan).all(), [await space.first(scan)], await space.count(scan)]).toEqual([
    entries,
    entries,
    1
  ])
  const index = space.index('n', 'n', indexed)
  expect([await index.iterator({ ...range, ...read }).all(), await index.count(range)]).toEqual([entries, 1])
  expect([await space.query(query), (await space.page(query)).entries]).toEqual([entries, entries])
  expect(await space.query({ where: { n: { ...range, gte: 1 } }, range })).toEqual(entries)
  const inTransaction = db.transaction((tx) => tx.space(space).iterator(scan).all(), unset('retries', 'sync'))
  expect(await inTransaction).toEqual(entries)
  await using feed = space.changes({ ...range, ...read, ...unset('since', 'follow', 'collections') })
  await space.load([['b', 1, unset('ttl', 'expiresAt')]], put)
  expect(await feed.next()).toMatchObject({ key: 'b' })
})

test('the calls of a client', async () => {
  const server = await served({ temporary: true, config: { auth: { password: 'a long password' } } })
  const client = await server.client({
    ...unset('user', 'password', 'connectTimeoutMs', 'reconnect', 'queueBytesMax', 'valueBytesMax'),
    ...unset('readFrom', 'exactlyOnce', 'name', 'poolSize', 'timeoutMs', 'silenceMs', 'windowBytes'),
    valueEncoding: 'json'
  })
  await client.put('a', { n: 1 }, put)
  expect(await client.decide(['a'], () => ({ operations: undefined, result: 1 }), put)).toBe(1)
  expect([await client.get('a', read), await client.iterator(scan).toArray()]).toEqual([{ n: 1 }, entries])
  const index = client.index('n', 'n', indexed)
  expect([await index.count(range), await client.query(query)]).toEqual([1, entries])
  expect(await client.query({ where: { n: { ...range, gte: 1 } }, range })).toEqual(entries)
})

test.each(['database', 'client'])('the collections of a %s', async (host) => {
  const db = await opened()
  const client = await (await served({ db })).client()
  const coded = unset('fieldEncoding', 'memberEncoding', 'valueEncoding')
  const [hash, list, ranking] =
    host === 'client'
      ? [client.hash('h', coded), client.list('l', coded), client.sortedSet('z', coded)]
      : [db.hash('h', coded), db.list('l', coded), db.sortedSet('z', coded)]
  await hash.set('f', 'v', { ...put, only: undefined })
  await list.push('v', put)
  expect(await list.moveTo(list, unset('from', 'to', 'waitMs', 'signal', 'sync'))).toBe('v')
  await ranking.add('m', 1, unset('only', 'direction', 'sync'))
  const selection = unset('rank', 'score', 'member', 'reverse', 'offset', 'limit', 'snapshot')
  for (const by of [{}, { score: between }, { member: between }, { rank: unset('start', 'end') }])
    expect(await ranking.range({ ...selection, ...by })).toEqual([['m', 1]])
  expect(await ranking.union([], unset('weights', 'aggregate'))).toEqual([['m', 1]])
  expect([await hash.get('f', read), await ranking.deleteRange({ rank: undefined, score: { lt: 2 } })]).toEqual([
    'v',
    1
  ])
})

test('open, serve, copies and repairs', async () => {
  const options = {
    ...unset('durability', 'syncIntervalMs', 'memoryBytes', 'memoryBudget', 'memtableBytes', 'blockCacheBytes'),
    ...unset('tableBytes', 'compression', 'largeValueBytes', 'historyBytes', 'logExpiries', 'readThreads', 'readOnly'),
    ...unset('lock', 'attach', 'shared', 'ownerTimeoutMs', 'lockTimeoutMs', 'createIfMissing', 'errorIfExists'),
    ...unset('logger', 'events', 'clock', 'archive'),
    limits: unset('diskReserveBytes', 'snapshotAgeMaxMs', 'checkedEntriesMax', 'openFilesMax')
  }
  const [path, backups] = [scratch(), scratch()]
  const copy = unset('onProgress', 'signal')
  const db = await open(path, options)
  await db.put('a', 'text')
  await db.backup(backups, { ...copy, incremental: undefined })
  await db.close()
  await destroy(path)
  await restore(backups, path, { ...copy, backup: undefined })
  expect((await verifyBackup(backups, { ...copy, backup: undefined })).ok).toBe(true)
  await pruneBackups(backups, { keep: 1, remove: undefined })
  await repair(path, { ...copy, ...unset('dryRun', 'onCollectionProgress') })
  await resetTime(path, unset('clock', 'signal'))
  expect((await verify(path, unset('onProgress', 'onCollectionProgress'))).ok).toBe(true)
  const level = new VarveLevel(path, unset('cacheSize', 'writeBufferSize', 'maxFileSize', 'multithreading', 'shared'))
  expect(await level.get('a')).toBe('text')
  await level.close()
  const server = await served({ path, config: { limits: undefined } })
  expect(await (await server.client()).get('a')).toBe('text')
})

test('a range serves reads and deletions, and spread options keep an encoding', async () => {
  const options: OpenOptions<'utf8', 'json'> = { durability: 'os' }
  await using db = await open<{ n: number }>({ valueEncoding: 'json', ...options, temporary: true })
  const encodings: CallEncodings<'utf8', 'json'> = { valueEncoding: 'json' }
  await using other = await open(scratch(), encodings)
  await other.space<number>('numbers', { valueEncoding: 'json', ...encodings }).put('a', 1)
  const { port } = await served({ db, port: 0 })
  expect(port).toBeGreaterThan(0)
  const given: ClientOptions<'utf8', 'json'> = { port }
  await using client = await Client.connect<string, { n: number }>({ valueEncoding: 'json', ...given })
  const [local, remote]: [RangeOptions<string>, ClientRange<string>] = [{ prefix: 'a' }, { prefix: 'a' }]
  const some: IteratorOptions<string> = { prefix: 'a', limit: 1 }
  const deletions = [
    () => db.clear(local),
    () => db.clear(some),
    () => db.deleteRange(local),
    () => db.batch([{ type: 'deleteRange', range: local }]),
    () => db.transaction((tx) => tx.deleteRange(local)),
    () => client.clear(remote),
    () => client.deleteRange(remote)
  ]
  for (const deletion of deletions) {
    await client.put('a', { n: 1 })
    expect(await db.get('a')).toEqual({ n: 1 })
    await deletion()
    expect(await db.count(local), String(deletion)).toBe(0)
  }
  const selection: SortedSetSelection<string> = { score: { lt: 2 } }
  expect(await db.sortedSet('z').deleteRange(selection)).toBe(0)
})

test('no call accepts an undefined that would widen a deletion or a lookup', async () => {
  const db = await opened<unknown>({ valueEncoding: 'json' })
  const client = await (await served({ db })).client()
  await db.index('n', 'n').ready
  const refused: (() => Promise<unknown>)[] = [
    () => db.clear({ prefix: undefined }),
    () => db.clear({ limit: undefined }),
    () => db.deleteRange({ gte: 'a', lt: undefined }),
    () => db.batch([{ type: 'deleteRange', range: { gte: 'a', lt: undefined } }]),
    () => db.transaction((tx) => tx.deleteRange({ gte: 'a', lt: undefined })),
    () => client.clear({ prefix: undefined }),
    () => client.deleteRange({ gte: 'a', lt: undefined }),
    () => db.sortedSet('z').deleteRange({ score: { lt: undefined } }),
    // @ts-expect-error
    () => db.list('l').delete('v', { limit: undefined }),
    // @ts-expect-error
    () => db.query({ where: { n: undefined } }),
    // @ts-expect-error
    () => db.query({ where: { n: { eq: undefined } } }),
    // @ts-expect-error
    () => db.query({ where: { n: { in: undefined } } })
  ]
  for (const call of refused)
    await expect((async () => call())(), String(call)).rejects.toMatchObject({
      code: expect.stringContaining('INVALID_ARGUMENT')
    })
})
