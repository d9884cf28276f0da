// VARVE.INDEX, VARVE.QUERY, VARVE.COUNT and VARVE.EXPLAIN as a client of Redis types them.
import { expect, test } from 'vitest'
import { open } from '../../../../../lib/index.ts'
import { scratch } from '../../../../support/directory.ts'
import { callOf, outcomeOf } from '../../../support/decoding-client.ts'
import { databaseStore, served } from '../../../support/served.ts'
import { useCheapHashes, usersWith } from '../../../support/users.ts'

useCheapHashes()

type Say = (line: string, ...more: (string | Buffer)[]) => Promise<unknown>

async function start(path = scratch()): Promise<{ say: Say; ann: Say }> {
  const users = await usersWith('ann', '+@read +@write ~ann:*')
  const { port } = (await served({ store: await databaseStore(path), users })).address
  const loggedIn = async (...login: string[]): Promise<Say> => {
    const call = await callOf(port)
    await call('AUTH', ...login)
    return (line, ...more) => call(...line.split(' '), ...more)
  }
  return { say: await loggedIn('secret'), ann: await loggedIn('ann', 'ann') }
}

function fieldsOf(reply: unknown): Record<string, unknown> {
  const flat = reply as unknown[]
  return Object.fromEntries(flat.flatMap((name, i) => (i % 2 === 0 ? [[name, flat[i + 1]]] : [])))
}

const listed = async (say: Say) => ((await say('VARVE.INDEX LIST')) as unknown[]).map(fieldsOf)

test('values and hashes are found, in RESP2 and RESP3', async () => {
  const { say } = await start()
  await say('SET a {"city":"Oslo","n":2}')
  await say('HSET b city Oslo n 10')
  expect(await say('varve.index create city hashes')).toBe('OK')
  expect(await say('VARVE.INDEX CREATE size ON n HASHES NUMERIC n')).toBe('OK')
  const query = 'VARVE.QUERY where city = Oslo and size gte 2 orderby size rev limit 1'
  const [cursor, entries] = (await say(query)) as [string, unknown]
  expect(entries).toEqual([['b', ['city', 'Oslo', 'n', '10']]])
  expect(await say(`${query} KEYS WITHCURSORS`)).toEqual([cursor, [['b', cursor]]])
  expect(await say(`${query} CURSOR`, cursor)).toEqual([null, [['a', '{"city":"Oslo","n":2}']]])
  expect([await say('VARVE.COUNT WHERE size IN [2,10]'), await say('VARVE.COUNT WHERE size = "2"')]).toEqual([2, 0])
  await say('HELLO 3')
  expect(await say(query)).toEqual([cursor, [['b', Object.entries({ city: 'Oslo', n: '10' })]]])
  await say('SELECT 1')
  expect(outcomeOf(await say(query))).toBe('-NOINDEX')
})

test('transactions and scripts see their own declarations and writes', async () => {
  const { say } = await start()
  for (const line of ['MULTI', 'SET a {"n":1}', 'VARVE.INDEX CREATE n', 'SET b {"n":1}', 'VARVE.COUNT WHERE n = 1'])
    await say(line)
  expect(await say('EXEC')).toEqual(['OK', 'OK', 'OK', 2])
  const script = "redis.call('DEL', 'a') return redis.call('VARVE.QUERY', 'WHERE', 'n', '=', 1, 'KEYS')[2]"
  expect(await say('EVAL', script, '0')).toEqual([['b']])
})

test('a server with cold caches lists all kinds of indexes, and reads those by field', async () => {
  const path = scratch()
  const db = await open<string, { n: number }>(path, { valueEncoding: 'json' })
  await db.batch(Array.from({ length: 500 }, (_, n) => ({ type: 'put', key: `k${n}`, value: { n } })))
  await Promise.all([db.index('field', 'n').ready, db.index('function', ({ n }) => n).ready])
  await db.compact()
  await db.close()
  const { say } = await start(path)
  expect(await say('VARVE.QUERY WHERE field > 498')).toEqual([null, [['k499', '{"n":499}']]])
  expect(fieldsOf(await say('VARVE.INDEX VERIFY field'))).toMatchObject({ ok: 1, entries: 500 })
  await say('DEL k1')
  await say('FT.CREATE schema PREFIX 1 none: SCHEMA n NUMERIC')
  expect(await listed(say)).toMatchObject([
    { name: 'field', kind: 'field', state: 'ready', declaration: '{"fields":"n","unique":false}', error: null },
    { name: 'function', kind: 'function', state: 'outdated', declaration: null },
    { name: 'schema', kind: 'schema' }
  ])
  expect(await say('VARVE.QUERY ORDERBY function')).toMatch(/^-BADQUERY .* a server cannot run/)
  expect(await say('VARVE.QUERY ORDERBY schema')).toMatch(/^-BADQUERY .* FT.SEARCH/)
  expect([await say('VARVE.INDEX DROP function'), await say('VARVE.INDEX DROP function')]).toEqual([1, 0])
})

test('a user is told nothing of forbidden keys, and may not declare or drop', async () => {
  const { say, ann } = await start()
  await say('MSET ann:1 {"n":5} bob:1 {"n":1} bob:2 {"n":1} bob:3 {"n":5} bob:4 {"n":9}')
  await say('VARVE.INDEX CREATE n UNIQUE')
  expect(await listed(say)).toMatchObject([{ state: 'duplicates', error: expect.stringContaining('bob:1') }])
  expect(await ann('VARVE.QUERY ORDERBY n LIMIT 1 KEYS')).toEqual([null, [['ann:1']]])
  expect([await ann('VARVE.COUNT WHERE n = 1'), await ann('VARVE.COUNT')]).toEqual([0, 1])
  expect(await ann('VARVE.EXPLAIN WHERE n = 1')).toEqual(await ann('VARVE.EXPLAIN WHERE n = 2'))
  expect(fieldsOf(await ann('VARVE.INDEX VERIFY n'))).toMatchObject({ entries: 1, duplicates: [] })
  const told = [await ann('SET ann:2 {"n":9}'), await ann('VARVE.INDEX LIST')]
  expect([outcomeOf(told[0]), JSON.stringify(told)]).toEqual(['-DUPLICATE', expect.not.stringContaining('bob')])
  for (const word of ['CREATE', 'DROP']) expect(outcomeOf(await ann(`VARVE.INDEX ${word} n`))).toBe('-NOPERM')
})

test('a build that cannot take an entry shows why', async () => {
  const { say } = await start()
  await say('SET long', JSON.stringify({ n: Array.from({ length: 101 }, (_, i) => i) }))
  await say('VARVE.INDEX CREATE n COLUMNS 2 n n')
  await expect
    .poll(() => listed(say), { interval: 2, timeout: 60_000 })
    .toMatchObject([{ state: 'failed', error: expect.stringContaining("'long'") }])
  expect(await say('VARVE.INDEX VERIFY n')).toContain('is not built')
})

test('a hash with too many fields is refused, but its key is returned', async () => {
  const { say } = await start()
  await say('VARVE.INDEX CREATE n HASHES')
  await say('HSET wide n one', ...Array.from({ length: 2 * 16_384 }, (_, i) => String(i)))
  expect(await say('VARVE.QUERY WHERE n = one')).toMatch(/^-TOO_LARGE .*KEYS/)
  expect(await say('VARVE.QUERY WHERE n = one KEYS')).toEqual([null, [['wide']]])
})

const zeros = (count: number): string => JSON.stringify(new Array(count).fill(0))

test('a malformed or oversized request is refused with its place or limit', async () => {
  const { say } = await start()
  await say('VARVE.INDEX CREATE n')
  const refusals: [string, RegExp][] = [
    ['QUERY REV ORDRBY n', /^-BADQUERY At argument 2 \('ORDRBY'\).*Did you mean ORDERBY\?/],
    ['QUERY WHERE n ~ 1', /argument 3 .*Expected an operator/],
    ['QUERY WHERE n =', /argument 3 .*followed by an index key/],
    ['COUNT WHERE n = 1 AND n = 2', /argument 7 .*already/],
    ['COUNT WHERE n IN 1', /argument 4 .*JSON array/],
    ['COUNT WHERE n IN [1;2]', /argument 4 .*position 2/],
    ['COUNT WHERE n = {}', /argument 4 .*An object is no index key/],
    ['COUNT WHERE n = {"date":"soon"}', /^-BADQUERY An invalid Date/],
    ['EXPLAIN LIMIT -1', /argument 2 .*at least 0/],
    ['QUERY CURSOR x', /^-BADQUERY The cursor/],
    ['QUERY NEAREST n [1]', /^-BADQUERY .*vector/],
    ['QUERY ORDERBY a\r\nb', /^-NOINDEX .*a.*b/],
    [`QUERY WHERE n = ${'['.repeat(30_000)}${']'.repeat(30_000)}`, /argument 4 .*64 arrays deep/],
    [`QUERY WHERE n IN ${zeros(5_001)}`, /^-TOO_LARGE .*5000/],
    [`QUERY WHERE n = ${zeros(70_000)}`, /^-TOO_LARGE .*65536/],
    [`QUERY WHERE n = ${'x'.repeat(2 ** 20)}`, /^-TOO_LARGE .*1048576/],
    [`QUERY${' REV'.repeat(1_025)}`, /^-TOO_LARGE .*1024/],
    ['INDEX CREATE a ON b..c', /^-BADQUERY .*address.city/],
    ['INDEX CREATE a COLUMNS 2 b', /argument 4 .*followed by a field/],
    ['INDEX CREATE a COLUMNS 65', /^-TOO_LARGE/],
    ['INDEX CREATE a VECTOR 3 manhattan', /argument 4 .*COSINE, L2, IP/],
    ['INDEX CREATE a VECTOR 99999 l2', /^-BADQUERY .*32768/],
    ['INDEX CREATE a VERSION [1]', /argument 3 .*string or a number/],
    ['INDEX LIST m', /^-NOINDEX .*Did you mean 'n'/]
  ]
  for (const [line, error] of refusals) expect(String(await say(`VARVE.${line}`)), line.slice(0, 50)).toMatch(error)
  expect(await say('VARVE.QUERY ORDERBY', Buffer.from([255]))).toMatch(/argument 2 .*UTF-8/)
  expect(await listed(say)).toHaveLength(1)
})

async function checkNeighbours(count: number): Promise<void> {
  const { say } = await start()
  const first = 10n ** 24n + 1n
  const keyOf = (i: number): string => `k${count - i}`
  await say('MSET', ...Array.from({ length: count }, (_, i) => [keyOf(i), `{"n":${first + BigInt(i)}}`]).flat())
  await say('VARVE.INDEX CREATE n')
  await expect.poll(async () => (await listed(say))[0]?.['state']).toBe('ready')
  expect(await say(`VARVE.QUERY WHERE n IN [${first + 1n},${first - 1n}] KEYS`)).toEqual([null, [[keyOf(1)]]])
  expect(await say(`VARVE.COUNT WHERE n > ${first} ORDERBY n EACH`)).toBe(count - 1)
  const [cursor, entries] = (await say('VARVE.QUERY ORDERBY n LIMIT 2 KEYS')) as [string, unknown]
  const [, next] = (await say('VARVE.QUERY ORDERBY n LIMIT 1 KEYS CURSOR', cursor)) as [string, unknown]
  expect([entries, next]).toEqual([[[keyOf(0)], [keyOf(1)]], [[keyOf(2)]]])
}

test('integers that round to the same float keep their digits', () => checkNeighbours(12))

test('more such integers than a scan holds are read again', () => checkNeighbours(4_200))

// A reader of varve 0.4.0 on the same directory would not notice another form of the entries, and would miss them.
test('a server, its program and a reader have the same neighbours in a unique index', async () => {
  const store = await databaseStore()
  const call = await callOf((await served({ store })).address.port)
  const textOf = (i: number): string => `{"n":${2n ** 60n + BigInt(i)}}`
  const put = (key: string, i: number) => store.database.put(Buffer.from(key), Buffer.from(textOf(i)))
  await call('VARVE.INDEX', 'CREATE', 'n', 'UNIQUE')
  await call('MSET', 'a', textOf(0), 's', '{"n":1}')
  await using reader = await open(store.database.path, { readOnly: true, valueEncoding: 'json' })
  expect(await reader.index('n').count()).toBe(2)
  await call('MULTI')
  await call('JSON.SET', 'b', '$', textOf(1))
  await call('VARVE.COUNT', 'WHERE', 'n', 'GT', '1')
  await call('SET', 'c', textOf(2))
  expect([await call('EXEC'), store.database.dataFormat]).toEqual([['OK', 2, 'OK'], 5])
  await put('d', 3)
  await expect(put('e', 2)).rejects.toMatchObject({ code: 'VARVE_DUPLICATE_KEY' })
  expect(await call('SET', 'e', textOf(3))).toMatch(/DUPLICATE/)
  await call('DEL', 'a', 'd')
  expect(fieldsOf(await call('VARVE.INDEX', 'VERIFY', 'n'))).toMatchObject({ ok: 1, entries: 3, extra: 0 })
  await reader.refresh()
  expect(await reader.index('n').get(2n ** 60n + 2n, { valueEncoding: 'utf8' })).toBe(textOf(2))
})
