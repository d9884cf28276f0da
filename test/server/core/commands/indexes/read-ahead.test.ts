// A query that reads its documents together with the index returns what single reads return.
import { expect, test, vi } from 'vitest'
import native from '#native'
import { newestClusterVersion } from '../../../../../lib/base/features.ts'
import type { Source } from '../../../../../lib/base/source.ts'
import { StoredSource } from '../../../../../lib/engine/write/workspace/stored-source.ts'
import { TimedSource } from '../../../../../server/cluster/member/time/timed-source.ts'
import { DatabaseStore } from '../../../../../server/core/store/stand-alone.ts'
import { openMemory } from '../../../../lib/support/databases.ts'
import { scratch } from '../../../../support/directory.ts'
import { ServedMembers } from '../../../cluster/support/served-members.ts'
import { type Call, callOf } from '../../../support/decoding-client.ts'
import { atEnd, databaseStore, served } from '../../../support/served.ts'

type Row = [key: string, value: string]

const keyOf = (i: number): string => `k${String(i).padStart(3, '0')}`
const rowOf = (i: number, bytes = 0): Row => [keyOf(i), JSON.stringify({ n: i % 2, i }).padEnd(bytes)]
const rowsOf = (count: number): Row[] => Array.from({ length: count }, (_, i) => rowOf(i))
const evenOf = (rows: readonly Row[]): Row[] => rows.filter(([, value]) => JSON.parse(value).n === 0)
const whereEven = ['VARVE.QUERY', 'WHERE', 'n', '=', 0]

async function fill(call: Call, rows: readonly Row[]): Promise<void> {
  await call('VARVE.INDEX', 'CREATE', 'n')
  expect(await call('MSET', ...rows.flat())).toBe('OK')
}

async function allPages(call: Call, ...words: (string | number)[]): Promise<Row[]> {
  const rows: Row[] = []
  for (let cursor: string[] = []; ;) {
    const [next, page] = (await call(...whereEven, ...words, ...cursor)) as [string | null, Row[]]
    rows.push(...page)
    if (next === null) return rows
    cursor = ['CURSOR', next]
  }
}

/** Returns a function that lists the documents that were looked up singly since this call. */
function watchLookups(): () => string[] {
  const get = vi.spyOn(StoredSource.prototype, 'get')
  atEnd(() => get.mockRestore())
  return () => get.mock.calls.filter(([space]) => space === 0).map(([, key]) => String(key))
}

test('only long documents need a lookup of their own', async () => {
  const call = await callOf((await served({ store: await databaseStore() })).address.port)
  const rows = rowsOf(200).with(4, rowOf(4, 4_097)).with(6, rowOf(6, 4_096))
  await fill(call, rows)
  const lookups = watchLookups()
  expect(await allPages(call)).toEqual(evenOf(rows))
  expect([...new Set(lookups())]).toEqual([keyOf(4)])
})

test.each([false, true])('pages have the documents of all sizes, in both directions (cold: %s)', async (isCold) => {
  const fs = native.memoryFileSystem()
  const options = { blockCacheBytes: 0, largeValueBytes: 1_024, keyEncoding: 'buffer', valueEncoding: 'buffer' }
  const database = await openMemory(fs, options as never)
  const store: DatabaseStore = Reflect.construct(DatabaseStore, [database, false])
  atEnd(() => store.close())
  const call = await callOf((await served({ store })).address.port)
  const sizes = [0, 300, 3_000, 4_096, 900, 4_097, 0]
  const rows = Array.from({ length: 600 }, (_, i) => rowOf(i, sizes[i % sizes.length]))
  await fill(call, rows)
  await database.flush()
  // These are in the memtable, between the others.
  for (let i = 0; i < rows.length; i += 10) rows[i] = rowOf(i, 50)
  await call('MSET', ...rows.filter((_, i) => i % 10 === 0).flat())
  native.memoryCold(fs, isCold)
  for (const limit of [7, 150, 1_000]) {
    expect(await allPages(call, 'LIMIT', limit)).toEqual(evenOf(rows))
    expect(await allPages(call, 'LIMIT', limit, 'REV')).toEqual(evenOf(rows).reverse())
  }
})

test('a query sees expiries, and the writes and swaps of its transaction', async () => {
  let nowMs = Date.now()
  const call = await callOf(
    (await served({ store: await databaseStore(scratch(), { clock: () => nowMs }) })).address.port
  )
  const rows = rowsOf(6)
  await fill(call, rows)
  await call('PEXPIREAT', keyOf(0), nowMs + 3_600_000)
  expect(await allPages(call)).toEqual(evenOf(rows))
  nowMs += 3_600_000
  expect(await allPages(call)).toEqual([rowOf(2), rowOf(4)])
  const swap = ['SWAPDB', 0, 1]
  const requests = [swap, ['SELECT', 1], whereEven, ['SET', ...rowOf(2, 40)], ['DEL', keyOf(4)], whereEven]
  for (const request of [['MULTI'], ...requests]) await call(...request)
  const replies = (await call('EXEC')) as unknown[]
  expect([replies[2], replies[5]]).toEqual([
    [null, [rowOf(2), rowOf(4)]],
    [null, [rowOf(2, 40)]]
  ])
  expect(await allPages(call)).toEqual([rowOf(2, 40)])
})

test('the queries of one pipeline see each change of the indexes between them', async () => {
  const call = await callOf((await served({ store: await databaseStore() })).address.port)
  await fill(call, rowsOf(2))
  const requests = [
    whereEven,
    ['VARVE.INDEX', 'DROP', 'n'],
    whereEven,
    ['VARVE.INDEX', 'CREATE', 'n', 'ON', 'i'],
    whereEven
  ]
  const found = [null, [rowOf(0)]]
  const expected = [found, 1, expect.stringMatching(/^-NOINDEX/), 'OK', found]
  expect(await Promise.all(requests.map((request) => call(...request)))).toEqual(expected)
  for (const request of [['MULTI'], ...requests]) await call(...request)
  expect(await call('EXEC')).toEqual(expected)
})

test('an index may have the name of a property of objects', async () => {
  const call = await callOf((await served({ store: await databaseStore() })).address.port)
  await call('MSET', ...rowsOf(2).flat())
  for (const name of ['__proto__', 'constructor']) {
    await call('VARVE.INDEX', 'CREATE', name, 'ON', 'n')
    expect(await call('VARVE.QUERY', 'WHERE', name, '=', 1)).toEqual([null, [rowOf(1)]])
  }
})

test('a member reads ahead too, and leaves out what has expired', async () => {
  const cluster = await ServedMembers.start(1, { version: newestClusterVersion })
  const call = await callOf(cluster.port(1))
  const rows = rowsOf(20)
  await fill(call, rows)
  // The time of the cluster runs on while the test waits for a reply.
  await call('EXPIRE', keyOf(0), 1_000_000)
  const lookups = watchLookups()
  expect(await allPages(call)).toEqual(evenOf(rows))
  expect(lookups()).toEqual([])
  await call('EXPIRE', keyOf(0), 5)
  await cluster.pass(6)
  expect(await allPages(call)).toEqual(evenOf(rows).slice(1))
})

test.each([
  { isSet: true, dueMs: 5, mayBeDue: false, readsAhead: true },
  { isSet: true, dueMs: 5, mayBeDue: true, readsAhead: false },
  { isSet: true, dueMs: 0, mayBeDue: false, readsAhead: false },
  { isSet: false, dueMs: 5, mayBeDue: false, readsAhead: false }
])('a member does not read ahead if a document may be due: %o', ({ isSet, dueMs, mayBeDue, readsAhead }) => {
  const page = { entries: [], isLast: true }
  const stored = { pageAhead: () => page } as unknown as Source
  const time = { isSet, leadMs: 0, clientMs: () => 5 } as never
  const source = new TimedSource(() => stored, time, { dueMs, mayBeDue: () => mayBeDue, onDue: () => {} })
  const request = { span: { start: '', end: undefined }, reverse: false, limit: 4, asText: false }
  expect(source.pageAhead(17, 0, request)).toBe(readsAhead ? page : undefined)
})
