// The totals of queries that have ranges beside other conditions.
import { expect, onTestFinished, test, vi } from 'vitest'
import { ValueDocument } from '../../../../../lib/indexes/model/document.ts'
import { KeySet } from '../../../../../lib/indexes/query/key-set.ts'
import { startCluster } from '../../../cluster/support/steered-cluster.ts'
import { callOf } from '../../../support/decoding-client.ts'
import { useCheapHashes, usersWith } from '../../../support/users.ts'
import { searching } from './support/searching.ts'

useCheapHashes()

const schema = 'ON JSON SCHEMA $.t AS t TAG $.n AS n NUMERIC $.m AS m NUMERIC'
/** The keys are long enough to fill several buffers. Some documents have several numbers, and some have none. */
const items = Array.from({ length: 1_500 }, (_, i) => ({
  key: `${'ab'[i % 2]}:${'é'.repeat(i % 50)}${i}`,
  t: `t${i % 3}`,
  n: i % 7 === 0 ? [] : i % 5 === 0 ? [i % 100, (i * 3) % 100] : [i % 100],
  m: i
}))
type Item = (typeof items)[number]
const pairs = items.flatMap(({ key, ...item }) => [key, JSON.stringify(item)])
const has = ({ n }: Item, min: number, max: number): boolean => n.some((one) => one >= min && one <= max)
const isFirst = (item: Item): boolean => item.t === 't1' && has(item, 10, 89)

const queries: [string, (item: Item) => boolean][] = [
  ['@t:{t1} @n:[10 89]', isFirst],
  ['@t:{t1|t2} @n:[(9 (40]', (item) => item.t !== 't0' && has(item, 10, 39)],
  ['@n:[0 70] @m:[100 inf]', (item) => has(item, 0, 70) && item.m >= 100],
  ['@t:{t0} -@n:[20 50]', (item) => item.t === 't0' && !has(item, 20, 50)],
  ['@n:[0 30] | @n:[20 60] | @t:{t2}', (item) => has(item, 0, 60) || item.t === 't2'],
  ['(@t:{t1} @n:[0 50]) | @m:[0 99]', (item) => (item.t === 't1' && has(item, 0, 50)) || item.m < 100],
  ['-@n:[0 10] -(@t:{t1} @m:[0 700])', (item) => !has(item, 0, 10) && !(item.t === 't1' && item.m <= 700)]
]

async function filled(options: Parameters<typeof searching>[0] = {}) {
  const { send, search } = await searching(options)
  if (options.users !== undefined) await send('AUTH secret')
  await send(`FT.CREATE i ${schema}`)
  await send('MSET', ...pairs)
  const json = vi.spyOn(ValueDocument.prototype, 'json')
  onTestFinished(() => json.mockRestore())
  const documentsRead = (): number => new Set(json.mock.contexts.map((one) => (one as ValueDocument).key)).size
  return { send, search, documentsRead, total: (query: string) => search(query, 'LIMIT 0 0 DIALECT 2') }
}

test('a total needs no document, and a page only those before its end', async () => {
  const { search, total, documentsRead } = await filled()
  for (const [query, holds] of queries) expect(await total(query), query).toEqual([items.filter(holds).length])
  expect(documentsRead()).toBe(0)
  for (const order of ['', 'SORTBY n ', 'SORTBY m DESC '])
    expect(await search('@t:{t1} @n:[10 89]', `${order}NOCONTENT`)).toHaveProperty('0', items.filter(isFirst).length)
  expect(documentsRead()).toBeLessThan(150)
})

test('a total has only readable keys, and the writes of its transaction', async () => {
  const { send, total, documentsRead } = await filled({ users: await usersWith('ada', '+@all ~b:*') })
  await send('AUTH ada ada')
  const readable = items.filter(({ key }) => key.startsWith('b:'))
  for (const [query, holds] of queries) expect(await total(query), query).toEqual([readable.filter(holds).length])
  expect(documentsRead()).toBe(0)
  const matches = readable.filter(isFirst)
  await send('MULTI')
  await send('DEL', ...matches.slice(0, 3).map(({ key }) => key))
  await send('SET b:new {"t":"t1","n":[10,11]}')
  await total('@t:{t1} @n:[10 89]')
  expect(await send('EXEC')).toEqual([3, 'OK', [matches.length - 2]])
})

test('a wide range is counted by the entries outside of it, while each document has one number', async () => {
  const { send, search } = await searching({})
  await send(`FT.CREATE i ${schema}`)
  await send('MSET', ...Array.from({ length: 6_000 }, (_, n) => [`k${n}`, `{"t":"t${n % 6}","n":${n}}`]).flat())
  using lookups = vi.spyOn(KeySet.prototype, 'numberOf')
  const total = (range = '@n:[60 (5940]') => search(`@t:{t0} ${range}`, 'LIMIT 0 0 DIALECT 2')
  expect(await total()).toEqual([980])
  expect(lookups.mock.calls.length).toBe(120)
  lookups.mockRestore()
  expect(await total('@n:[(60 5940]')).toEqual([980])
  expect(await total('@n:[-inf 5940]')).toEqual([991])
  expect(await total('@n:[-inf inf]')).toEqual([1_000])
  expect(await total('-@n:[60 inf]')).toEqual([10])
  await send('MULTI')
  await send('SET k600 {"t":"t0","n":-1}')
  await total()
  await send('SET k600 {"t":"t0"}')
  await total()
  expect(await send('EXEC')).toEqual(['OK', [979], 'OK', [979]])
  expect(await total()).toEqual([979])
  // There are as many numbers as documents again.
  await send('SET k601 {"t":"t1","n":[1,601]}')
  expect(await total()).toEqual([979])
  await send('SET k600 {"t":"t0","n":[1,600]}')
  expect(await total()).toEqual([980])
})

test('a follower does not count expired documents', async () => {
  const { group, clock } = await startCluster()
  const [leader, follower] = [await callOf(group.ports[0] as number), await callOf(group.ports[1] as number)]
  await leader('FT.CREATE', 'i', ...schema.split(' '))
  await leader('MSET', ...pairs.slice(0, 400))
  await leader('SET', 'brief', '{"t":"t1","n":50}', 'PX', 100)
  const total = () => follower('FT.SEARCH', 'i', '@t:{t1} @n:[10 89]', 'LIMIT', 0, 0)
  const lasting = items.slice(0, 200).filter(isFirst).length
  expect(await total()).toEqual([lasting + 1])
  clock.pass(1)
  expect(await total()).toEqual([lasting])
})
