// Queries that take many slices.
import { setImmediate } from 'node:timers/promises'
import { expect, test, vi } from 'vitest'
import { CacheMiss } from '../../../../lib/base/source.ts'
import { ClientConnection } from '../../../../server/core/connection/client-connection.ts'
import { callOf, DecodingClient } from '../../support/decoding-client.ts'
import { databaseStore, served } from '../../support/served.ts'

const documents = 2_000

async function filled() {
  const store = await databaseStore()
  const server = await served({ store })
  const { port } = server.address
  const call = await callOf(port)
  const ask = (line: string) => call(...line.split(' '))
  await ask('FT.CREATE docs ON JSON PREFIX 1 d: SCHEMA $.tag AS tag TAG $.n AS n NUMERIC')
  await ask('VARVE.INDEX CREATE n ON n')
  while (String(await ask('VARVE.INDEX LIST')).includes('building'));
  await call('MSET', ...Array.from({ length: documents }, (_, n) => [`d:${n}`, `{"tag":"tag${n}","n":${n}}`]).flat())
  return { store, port, call, ask }
}

test.each([
  ['FT.SEARCH docs * SORTBY tag', 'documents'],
  ['FT.SEARCH docs @tag:{*a*}', 'documents'],
  ['FT.SEARCH docs @tag:{ta*}', 'entries'],
  ['VARVE.QUERY ORDERBY n LIMIT 5000', 'documents'],
  ['VARVE.COUNT WHERE n >= 0', 'entries']
])('%s ends when its client has gone, while it reads %s', async (line, read) => {
  const { store, port } = await filled()
  using serve = vi.spyOn(ClientConnection.prototype, 'serve')
  const isGone = () => (serve.mock.contexts[0] as ClientConnection).isGone
  const client = new DecodingClient({ port })
  const leave = async (): Promise<void> => {
    client.socket.resetAndDestroy()
    while (!isGone()) await setImmediate()
  }
  // The client leaves while the query waits for its hundredth document, or its first part of the index entries.
  const snapshot = store.reads.snapshot()
  const [get, close] = [snapshot.get.bind(snapshot), snapshot.close.bind(snapshot)]
  const last = read === 'documents' ? 100 : 1
  let reads = 0
  snapshot.get = (space, ...rest) => {
    if (read === 'documents' && space === 0 && ++reads === last) throw new CacheMiss(leave)
    return get(space, ...rest)
  }
  snapshot.visitValues = () => {
    if (read === 'entries' && ++reads === last) throw new CacheMiss(leave)
    return undefined
  }
  const closed = new Promise((resolve) => (snapshot.close = () => resolve(close())))
  vi.spyOn(store.reads, 'snapshot').mockReturnValueOnce(snapshot)
  await Promise.all([client.ask([line.split(' ')]), closed])
  expect([isGone(), reads]).toEqual([true, last])
})

test.each([
  [0, [documents]],
  [400, { message: expect.stringContaining('The query was stopped') }]
])('after the end of the input, only a query is stopped, after a second; a slice takes %d ms', async (ms, reply) => {
  const { port } = await filled()
  let nowMs = performance.now()
  using _clock = vi.spyOn(performance, 'now').mockImplementation(() => (nowMs += ms))
  const client = new DecodingClient({ port })
  const lines = ['FT.SEARCH docs @tag:{*a*} LIMIT 0 0', 'DBSIZE', 'KEYS *:1999']
  const replies = client.ask(lines.map((line) => line.split(' ')))
  client.socket.end()
  expect(await replies).toMatchObject([reply, documents, { length: 1 }])
})

test('a large total needs no snapshot while its documents stay the same', async () => {
  const { store, call, ask } = await filled()
  const totalFrom = (n: number) => call('FT.SEARCH', 'docs', `@n:[${n} +inf]`, 'SORTBY', 'n', 'LIMIT', 0, 0)
  expect(await totalFrom(0)).toEqual([2000])
  await ask('SET other 1')
  using snapshot = vi.spyOn(store.reads, 'snapshot')
  expect(await totalFrom(777)).toEqual([1223])
  expect(snapshot).not.toHaveBeenCalled()
  await ask('DEL d:1500')
  expect(await totalFrom(777)).toEqual([1222])
})

test('a large total includes the earlier writes of its transaction or script', async () => {
  const { call, ask } = await filled()
  await ask('MULTI')
  for (const line of ['DEL d:0 d:1500', 'SET d:new {"n":[5000,5001]}', 'SET d:1 {"n":7000}']) await ask(line)
  for (const query of ['*', '@n:[1000 +inf]'])
    await call('FT.SEARCH', 'docs', query, 'NOCONTENT', 'SORTBY', 'n', 'DESC', 'LIMIT', 0, 2)
  expect(((await ask('EXEC')) as unknown[]).slice(3)).toEqual([
    [1999, 'd:1', 'd:new'],
    [1001, 'd:1', 'd:new']
  ])
  const script = "redis.call('DEL', KEYS[1]) return redis.call('FT.SEARCH', 'docs', '*', 'LIMIT', 0, 0)"
  expect(await call('EVAL', script, 1, 'd:2')).toEqual([1998])
})

test('a remembered total follows expiries, swaps and the keys of a user', async () => {
  const call = await callOf((await served({ store: await databaseStore() })).address.port)
  const ask = (line: string) => call(...line.split(' '))
  const totalOf = (query: string) => call('FT.SEARCH', 'h', query, 'LIMIT', 0, 0)
  const totals = async () => [await totalOf('*'), await totalOf('@n:[0 +inf]')].flat()
  await ask('FT.CREATE h SCHEMA n NUMERIC')
  while (String(await ask('VARVE.INDEX LIST')).includes('building'));
  await call('EVAL', "for n = 1, 300 do redis.call('HSET', 'h' .. n, 'n', n, 'other', 1) end", 0)
  expect(await totals()).toEqual([300, 300])
  for (const line of ['PEXPIRE h7 50', 'HPEXPIRE h8 50 FIELDS 2 n other', 'HPEXPIRE h9 50 FIELDS 1 n']) await ask(line)
  while ((await ask('HEXISTS h9 n')) === 1) await totals()
  expect(await totals()).toEqual([298, 297])
  for (const line of ['SWAPDB 0 1', 'SELECT 1', 'MOVE h6 0']) await ask(line)
  expect(await totals()).toEqual([297, 296])
  for (const line of ['ACL SETUSER ann on >secret +@all ~h1*', 'AUTH ann secret']) await ask(line)
  expect(await totals()).toEqual([111, 111])
})
