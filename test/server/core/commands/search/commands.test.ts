// The replies of the search commands, and how they work with users, transactions, expiry and restarts.
import { readFileSync } from 'node:fs'
import { expect, test, vi } from 'vitest'
import { restore } from '../../../../../lib/index.ts'
import { DatabaseStore } from '../../../../../server/core/store/stand-alone.ts'
import { scratch } from '../../../../support/directory.ts'
import { atEnd, databaseStore } from '../../../support/served.ts'
import { useCheapHashes, usersWith } from '../../../support/users.ts'
import { searching, vectorOf } from './support/searching.ts'

useCheapHashes()

test('the example of the manual, in RESP2 and RESP3, and its plan', async () => {
  const { send } = await searching()
  const page = readFileSync(new URL('../../../../../docs/server/search.md', import.meta.url), 'utf8')
  let reply: unknown
  for (const line of /```text\n(.*?)\n```/s.exec(page)?.[1]?.split('\n') ?? []) {
    const [name = '', ...words] = line.match(/"[^"]*"|\S+/g) ?? []
    reply = await send(name, ...words.map((word) => word.replaceAll('"', '')))
  }
  expect(reply).toEqual([2, 'bike:2', ['name', 'Mountain bike'], 'bike:1', ['name', 'Light city bike']])
  expect(await send('FT.SEARCH bikes * LIMIT 0 0')).toEqual([2])
  expect(await send('FT.SEARCH bikes * LIMIT 0 1 RETURN 0 WITHOUTCOUNT')).toEqual([1, 'bike:1'])
  expect(await send('FT.EXPLAIN bikes', '@kind:{city} -@price:[(1 inf]')).toMatch(
    /^INTERSECT {\n {2}TAG:@kind {city}\n {2}NOT {\n {4}NUMERIC {1 < @price <= inf}\n {2}}\n}\nPlan: .* read: 1\.\n$/
  )
  await send('HELLO 3')
  const row = Object.entries({ id: 'bike:2', extra_attributes: [['cost', '900']], values: [] })
  expect(await send('FT.SEARCH bikes mountain RETURN 4 price AS cost none')).toEqual(
    Object.entries({ attributes: [], format: 'STRING', results: [row], total_results: 1, warning: [] })
  )
})

test('JSON documents are found once by each of their values, and keep their digits', async () => {
  const { send, search, keys } = await searching()
  const text = '{"n":[1,2],"on":true,"t":["x y","z\\n\\ud800"],"id":12345678901234567890}'
  await send('MSET a', text, ...'a:count 5 a:text { b {} c {"n":"1"}'.split(' '))
  await send('FT.CREATE i ON JSON PREFIX 3 c a a: SCHEMA $.n[*] AS n NUMERIC $.on AS on TAG $.t TEXT')
  expect([await keys('*'), await keys('@on:{true} @$.t:z'), await keys('"y z"')]).toEqual(['a c', 'a', ''])
  expect(await search('@n:[0 5]')).toEqual([1, 'a', ['$', text]])
  expect(await search('@n:[0 5]', 'LIMIT 0 0')).toEqual([1])
  expect(await search('z', 'RETURN 4 $.id n $.t[0] $.none')).toEqual([
    1,
    'a',
    ['$.id', '12345678901234567890', 'n', '1', '$.t[0]', 'x y']
  ])
  expect(await search('z', 'RETURN 1 n DIALECT 3')).toEqual([1, 'a', ['n', '[1,2]']])
})

test('a tag without a separator keeps its outer spaces, as the keys of LangGraph need', async () => {
  const { send, keys } = await searching()
  await send('FT.CREATE i ON JSON SCHEMA $[0] AS t TAG')
  await send('MSET', 'a', '[" k"]', 'b', '["k "]', 'c', '["k"]')
  expect([await keys('@t:{\\ k}'), await keys('@t:{k\\  }'), await keys('@t:{ k }')]).toEqual(['a', 'b', 'c'])
})

test('a restored backup has its index, which on a full disk answers, shrinks and is dropped', async () => {
  const [store, backups, path] = [await databaseStore(), scratch(), scratch()]
  const first = await searching({ store })
  await first.send('FT.CREATE i SCHEMA t TEXT v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2')
  for (const n of [1, 2, 3]) await first.send(`HSET k${n} t red v`, vectorOf(n))
  await store.database.backup(backups)
  await restore(backups, path)
  const full = await DatabaseStore.open(path, { diskReserveBytes: 2 ** 52 })
  atEnd(() => full.close())
  await expect.poll(() => full.database.health, { timeout: 30_000, interval: 5 }).toBe('stopped')
  const { send, keys } = await searching({ store: full })
  for (const line of ['HSET k4 t red', 'FT.CREATE j SCHEMA t TAG']) expect(await send(line)).toMatch(/^-MISCONF/)
  expect(await send('HDEL k2 t')).toBe(1)
  expect(await keys('red=>[KNN 5 @v $v]', 'PARAMS 2 v', vectorOf(9))).toBe('k3 k1')
  expect(await send('VARVE.INDEX VERIFY i')).toEqual([
    'ok',
    1,
    'entries',
    3,
    'missing',
    0,
    'extra',
    0,
    'duplicates',
    []
  ])
  expect([await send('FT.DROPINDEX i DD'), await send('DBSIZE'), await send('FT._LIST')]).toEqual(['OK', 0, []])
})

test.each([[[]], [['PREFIX', '0']], [['PREFIX', '1', '']], [['PREFIX', '2', 'doc:', '']]])(
  'DD is refused for an index of JSON with %j, which covers all strings',
  async (prefix) => {
    const { send } = await searching()
    await send('FT.CREATE i ON JSON', ...prefix, 'SCHEMA', '$.n', 'NUMERIC')
    await send('SET session {}')
    expect(await send('FT.DROPINDEX i DD')).toMatch(/^-.*without a PREFIX/)
    expect([await send('FT.DROPINDEX i'), await send('GET session')]).toEqual(['OK', '{}'])
  }
)

test('FT.INFO has its fields where node-redis 4 reads them', async () => {
  const { send } = await searching()
  await send('FT.CREATE i STOPWORDS 1 Foo SCHEMA f AS n NUMERIC SORTABLE')
  await send('HSET a f 1')
  expect({ ...((await send('FT.INFO i')) as unknown[]) }).toMatchObject({
    1: 'i',
    7: [['identifier', 'f', 'attribute', 'n', 'type', 'NUMERIC', 'SORTABLE', 'UNF']],
    9: 1,
    40: 'indexing',
    41: 0,
    43: '1',
    46: 'cursor_stats',
    49: ['foo']
  })
})

test('errors have the texts that libraries compare, and change nothing', async () => {
  const { send } = await searching()
  await send('FT.CREATE i SCHEMA t TAG')
  for (const [line, error] of Object.entries({
    'FT.CREATE i SCHEMA t TAG': /^-Index already exists$/,
    'FT.INFO j': /^-Unknown index name$/,
    'FT.DROPINDEX j DD': /^-Unknown index name$/,
    'FT.SEARCH j *': /^-j: no such index$/,
    'FT.DROPINDEX i D': /Unknown argument `D`/,
    'FT.SEARCH i * SORTBY x': /`x` not loaded nor in schema/,
    'FT.SEARCH i * LIMIT 0 -1': /LIMIT: Expected a whole number from 0 to 1000000/,
    'FT.SEARCH i * PARAMS 1 x': /PARAMS: Expected an argument/,
    'FT.CREATE j ON JSON': /No schema found/,
    'FT.CREATE j SCHEMA t TAG t TEXT': /Duplicate field/,
    'FT.CREATE j SCHEMA t WORDS': /the field `t`: Expected TAG or/,
    'FT.CREATE j SCHEMA t TEXT PHONETIC dm:en': /PHONETIC is not supported/,
    'FT.CREATE j ON JSON SCHEMA $.a[ TAG': /Invalid JSONPath .*\d/,
    'FT.CREATE j SCHEMA v VECTOR FLAT 2 TYPE FLOAT64': /FLOAT64 is not supported/,
    'FT.CREATE j SCHEMA v VECTOR FLAT 2 DIM 32769': /from 1 to 32768/,
    'FT.CREATE j SCHEMA v VECTOR FLAT 2 DIM 2': /needs TYPE, DIM and DISTANCE_METRIC/
  }))
    expect.soft(await send(line), line).toMatch(error)
  expect(await send('FT._LIST')).toEqual(['i'])
  expect(await send('INFO errorstats')).toContain('errorstat_ERR:count=16')
})

test('a user finds and counts only readable keys, and changes only the indexes of own keys', async () => {
  const { send, search } = await searching({ users: await usersWith('ada', '+@search ~b*') })
  for (const line of ['AUTH secret', 'FT.CREATE i SCHEMA t TAG', 'HSET a t x', 'HSET b t x', 'AUTH ada ada'])
    await send(line)
  for (const line of ['FT.DROPINDEX i', 'FT.DROPINDEX i DD', 'FT.CREATE j SCHEMA t TAG'])
    expect(await send(line)).toMatch(/^-NOPERM/)
  expect(await search('@t:{x}', 'LIMIT 0 1')).toEqual([1, 'b', ['t', 'x']])
  expect(await send('FT.INFO i')).toHaveProperty('9', 1)
  expect(await send('FT.EXPLAIN i @t:{x}')).toBe(
    'TAG:@t {x}\nOnly a user who may read all keys can see the plan and its costs.\n'
  )
  expect([await send('FT.CREATE j PREFIX 1 b SCHEMA t TAG'), await send('FT.DROPINDEX j DD')]).toEqual(['OK', 'OK'])
  expect(await search('*')).toEqual([0])
})

test('a transaction and a script find their own writes', async () => {
  const { send } = await searching()
  for (const line of ['MULTI', 'HSET a t x', 'FT.CREATE i SCHEMA t TAG', 'HSET b t x', 'FT.SEARCH i @t:{x} NOCONTENT'])
    await send(line)
  expect(await send('EXEC')).toEqual([1, 'OK', 1, [2, 'a', 'b']])
  const script = "redis.call('HSET', 'a', 't', 'y') return redis.call('FT.SEARCH', 'i', '@t:{y}')"
  expect(await send('EVAL', script, 0)).toEqual([1, 'a', ['t', 'y']])
  expect(await send('EVAL', "return redis.pcall('FT.INFO', 'j')", 0)).toBe('-Unknown index name')
})

test('expired keys and fields are neither found nor counted', async () => {
  const { send, search, keys } = await searching()
  await send('FT.CREATE i SCHEMA t TAG')
  for (const line of ['HSET a t x', 'HSET b t x u y', 'HSET c t x', 'HSET d t x']) await send(line)
  for (const line of ['PEXPIRE a 5', 'HPEXPIRE b 5 FIELDS 1 t', 'HPEXPIRE c 5 FIELDS 1 t']) await send(line)
  await vi.waitFor(async () => expect(await send('HEXISTS c t')).toBe(0), { timeout: 30_000 })
  expect([await keys('*'), await keys('@t:{x}')]).toEqual(['b d', 'd'])
  expect([await search('*', 'LIMIT 0 0'), await search('@t:{x}', 'LIMIT 0 0')]).toEqual([[2], [1]])
})

test('many and large hashes are returned from the disk after a restart, and DD deletes only them', async () => {
  const path = scratch()
  const store = await databaseStore(path)
  const first = await searching({ store })
  const fill = "for n = 1, 2500 do redis.call('HSET', 'k' .. n, 'n', n) redis.call('HSET', 'k1', 'f' .. n, n) end"
  await first.send('EVAL', fill, 0)
  for (const line of ['HSET other n 1', 'SET k 1', 'FT.CREATE i PREFIX 1 k SCHEMA n NUMERIC']) await first.send(line)
  expect(await first.search('@n:[1 2000]', 'LIMIT 0 0')).toEqual([2_000])
  await first.server.stop()
  await store.close()
  const { send, search } = await searching({ store: await databaseStore(path) })
  const reply = (await search('*', 'SORTBY n LIMIT 0 5000')) as unknown[][]
  expect([reply.length, reply[2]?.length, reply.at(-1)]).toEqual([5_001, 5_002, ['n', '2500']])
  expect(await send('FT.DROPINDEX i DD')).toBe('OK')
  expect([await send('KEYS *'), await send('FT._LIST')]).toEqual([['k', 'other'], []])
})

test.each([2, 3])('a long value may be returned twice, in RESP%d', async (version) => {
  const { send, search } = await searching()
  const value = 'x'.repeat(2 ** 20 + 1)
  for (const line of [`HELLO ${version}`, 'FT.CREATE i SCHEMA t TAG', `HSET a f ${value}`]) await send(line)
  await send('EVAL', "for n = 1, 300 do redis.call('HSET', 'k' .. n, 'f', n) end", 0)
  for (const limit of [1, 400]) {
    const reply = (await search('*', 'RETURN 4 f f AS g LIMIT 0', limit)) as unknown[]
    expect(reply.flat(9).filter((item) => item === value).length).toBe(2)
  }
})

test('the total of a range under a prefix needs no documents', async () => {
  const { send, search } = await searching()
  await send('FT.CREATE i ON JSON PREFIX 1 k SCHEMA $[0] AS n NUMERIC')
  await send('MSET', ...Array.from({ length: 300 }, (_, n) => [`k${n}`, `[${n}]`]).flat())
  using parse = vi.spyOn(JSON, 'parse')
  expect(await search('@n>=100', 'SORTBY n LIMIT 0 1 NOCONTENT')).toEqual([200, 'k100'])
  expect(parse).toHaveBeenCalledWith('[100]')
  expect(parse).not.toHaveBeenCalledWith('[299]')
})
