// The command line, the line protocol and the calls of varve/client for strings, on a database with collections.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Client } from '../../../server/client/index.ts'
import { pagesOfServer } from '../../../server/migration/export/sources.ts'
import { rangeOf } from '../../../server/tooling/connection/range.ts'
import { Wire } from '../../../server/tooling/connection/wire.ts'
import { RawClient } from '../support/raw-client.ts'
import { run } from './support/in-process.ts'
import { type LocalServer, startServer } from './support/local-server.ts'

let server: LocalServer
let wire: Wire
const later = 4_000_000_000_000
const binary = Buffer.of(0xff, 0)
const many = Array.from({ length: 1_500 }, (_, i) => `m${i}`)
const varve = (line: string, input?: string) =>
  run([...line.split(' '), '--port', String(server.port)], input === undefined ? {} : { input })
const pathOf = (name: string): string => join(server.directory, name)

beforeAll(async () => {
  server = await startServer()
  wire = await Wire.connect({ host: '127.0.0.1', port: server.port })
  await wire.call('MSET', 'a', '1', 'zz', '2')
  await wire.call('HSET', 'h', 'name', 'Ada', binary, '')
  await wire.call('RPUSH', 'l', 'x', binary, 'x')
  await wire.call('SADD', 's', '1')
  await wire.call('ZADD', 'z', '-inf', 'low', 0.1, 'a', 2, binary, 'inf', 'high')
  await wire.call('PEXPIREAT', 'h', later)
  await wire.call('SELECT', 1)
  await wire.call('HSET', 'h', ...many.flatMap((member) => [member, binary]))
  await wire.call('RPUSH', binary, ...many)
  await wire.call('SADD', 's', ...many)
  await wire.call('ZADD', 'z', ...many.flatMap((member, i) => [i / 3 - 1e-9, member]))
  await wire.call('PEXPIREAT', 'z', later)
  await wire.call('SELECT', 0)
})
afterAll(async () => {
  await wire.close()
  await server[Symbol.asyncDispose]()
})

const small = `{"key":"a","value":"1"}
{"key":"h","type":"hash","expiresAt":${later},"elements":[["name","Ada"],[{"base64":"/wA="},""]]}
{"key":"l","type":"list","elements":["x",{"base64":"/wA="},"x"]}
{"key":"s","type":"set","elements":["1"]}
{"key":"z","type":"zset","elements":[["low","-inf"],["a",0.1],[{"base64":"/wA="},2],["high","inf"]]}
{"key":"zz","value":"2"}
`

test('an export has a line for each small collection, and counts the types', async () => {
  const { stdout, stderr } = await varve('export - --db 0')
  expect(stdout).toBe(small)
  expect(stderr).toContain('2 strings, 1 hash, 1 list, 1 set, 1 sorted set; 10 elements in the collections.')
})

/** The content of an export, whatever the order of hashes and sets, and the cuts between lines. */
function contentOf(text: string): unknown {
  const found = new Map<string, string[]>()
  for (const line of text.trim().split('\n')) {
    const { elements = [], offset: _, ...others } = JSON.parse(line) as { elements?: unknown[]; offset?: number }
    const name = JSON.stringify(others)
    found.set(name, [...(found.get(name) ?? []), ...elements.map((element) => JSON.stringify(element))])
  }
  return [...found].map(([name, elements]) => [name, /"(hash|set)"/.test(name) ? elements.sort() : elements])
}

test.each([0, 1])('database %i stays the same through a directory and a server, also over older data', async (db) => {
  const { stdout: first } = await varve(`export - --db ${db}`)
  const [dir, target] = [`--dir ${pathOf(`copy${db}`)} --db 3`, `--db ${5 + db}`]
  const counts = {
    entries: db === 0 ? 6 : 4,
    types: { hash: 1, list: 1, set: 1, zset: 1 },
    elements: db === 0 ? 10 : 6_000
  }
  const older = '{"key":"h","value":"old"}\n{"key":"s","type":"set","expiresAt":4100000000000,"elements":["old"]}\n'
  for (const place of [dir, target]) {
    await varve(`import - --format jsonl ${place}`, older)
    expect(JSON.parse((await varve(`import - --format jsonl --json ${place}`, first)).stdout)).toMatchObject(counts)
    expect(JSON.parse((await varve(`export ${pathOf('out.jsonl')} --json ${place}`)).stdout)).toMatchObject(counts)
    expect(contentOf(readFileSync(pathOf('out.jsonl'), 'utf8'))).toEqual(contentOf(first))
  }
})

test('long elements stay the same', async () => {
  const long = 'x'.repeat(300_000)
  const all = { hash: [[long, long]], list: [long, 'a', long], set: [long], zset: [[long, 1]] }
  const text = Object.entries(all).map(([type, elements]) => JSON.stringify({ key: type, type, elements }))
  for (const place of ['--db 10', `--dir ${pathOf('long')}`]) {
    await varve(`import - --format jsonl ${place}`, text.join('\n'))
    const lines = (await varve(`export - ${place}`)).stdout.trim().split('\n')
    expect(lines.flatMap((line) => JSON.parse(line).elements)).toEqual(Object.values(all).flat())
  }
})

test('an export shows a large collection as it was at its beginning', async () => {
  await using own = await Wire.connect({ host: '127.0.0.1', port: server.port, database: 2 })
  await own.call('SADD', 's', ...many)
  const pages = await pagesOfServer(own, rangeOf({}))
  await own.call('DEL', 's')
  const found: string[] = []
  for await (const [entry] of pages(rangeOf({})))
    for await (const elements of entry?.collection?.portions() ?? []) found.push(...elements.map(String))
  expect(found.sort()).toEqual([...many].sort())
})

test('CSV refuses collections, unless they are skipped', async () => {
  const refused = await varve(`export ${pathOf('all.csv')} --db 0`)
  expect([refused.code, refused.stderr]).toEqual([1, expect.stringContaining('h is a hash with 2 fields')])
  expect(() => readFileSync(pathOf('all.csv'))).toThrow('ENOENT')
  expect(await varve('export - --db 0 --format csv --skip-collections --limit 2')).toMatchObject({
    stdout: 'key,value\na,1\nzz,2\n',
    stderr: expect.stringContaining('Skipped 4 collections.')
  })
})

const part = (offset: number, key = 'k'): string =>
  JSON.stringify({ key, type: 'list', size: 3, offset, elements: ['a'] })

test.each([
  [`${part(0)}\n${part(1)}`, ':2: k is incomplete: it ends after 2 of its 3 elements'],
  [`${part(0)}\n${part(2)}`, ':1: k is incomplete'],
  [`${part(0)}\n${part(1, 'other')}`, ':1: k is incomplete'],
  [part(1), ':1: the first elements of k are missing'],
  [part(3), 'do not fit'],
  ['{"key":"k","type":"set","elements":[]}', 'at least one element'],
  ['{"key":"k","type":"hash","elements":["a"]}', 'each element of a hash must be ["field", "value"]'],
  ['{"key":"k","type":"list","elements":[null]}', 'each element of a list'],
  ['{"key":"k","type":"zset","elements":[["a","nan"]]}', 'a score must be']
])('an import refuses %s', async (text, message) => {
  expect(await varve('import - --format jsonl --dry-run', text)).toMatchObject({
    code: 1,
    stderr: expect.stringContaining(message)
  })
})

/** As in Redis, only a sorted set that is not compact keeps the score -0. */
const long = 'a'.repeat(65)

test.each([
  ['json', `{"key":"k","type":"zset","elements":[["${long}",-0]]}`],
  ['yaml', `- key: k\n  type: zset\n  elements: [[${long}, "-0"]]`],
  ['redis', `DEL j\nZADD j -0 ${long}\nZRANGESTORE k j 0 -1\nDEL j`]
])('a collection is imported from %s', async (format, text) => {
  writeFileSync(pathOf(`in.${format}`), text)
  expect(await varve(`import ${pathOf(`in.${format}`)} --db 8 --prefix ${format}:`)).toMatchObject({ code: 0 })
  const { stdout } = await varve(`export - --db 8 --prefix ${format}:`)
  expect(stdout).toBe(`{"key":"${format}:k","type":"zset","elements":[["${long}",-0]]}\n`)
})

test.each([
  ['jsonl', '{"key":"k","type":"SET","elements":["a"]}'],
  ['json', '{\n"key":"k","type":"Set","elements":["a"]}'],
  ['yaml', '- key: k\n  type: SET\n  elements: [a]']
])('the type of a collection in %s may have capital letters', async (format, text) => {
  const place = `--db 8 --prefix capital-${format}:`
  expect(await varve(`import - --format ${format} ${place}`, text)).toMatchObject({ code: 0 })
  expect((await varve(`export - ${place}`)).stdout).toBe(
    `{"key":"capital-${format}:k","type":"set","elements":["a"]}\n`
  )
})

test('a collection that has expired removes its key, and a record with a value stays a string', async () => {
  const lines = `{"key":"k","value":"old"}
{"key":"k","type":"list","size":2,"offset":0,"expiresAt":1600000000000,"elements":["a"]}
{"key":"k","type":"list","size":2,"offset":1,"expiresAt":1600000000000,"elements":["b"]}
{"key":"v","type":"set","elements":["a"],"value":"1"}`
  for (const place of ['--db 9', `--dir ${pathOf('expired')}`]) {
    expect((await varve(`import - --format jsonl ${place}`, lines)).stderr).toContain('entries that had expired: 1')
    expect((await varve(`export - ${place}`)).stdout).toBe('{"key":"v","value":"1"}\n')
  }
})

test('get and scan name collections', async () => {
  expect(await varve('get z')).toMatchObject({ code: 1, stderr: expect.stringContaining('z holds a sorted set') })
  expect(await varve('scan --limit 2')).toMatchObject({
    stdout: 'a\t1\nzz\t2\n',
    stderr: expect.stringContaining('Skipped 4')
  })
  expect((await varve('scan --collections --limit 3')).stdout).toBe(
    'a\t1\nh\t(hash with 2 fields)\nl\t(list with 3 values)\n'
  )
  expect((await varve('scan --collections --keys-only --json --prefix s')).stdout).toBe(
    '{"key":"s","type":"set","size":1}\n'
  )
})

test('the shell shows doubles, sets and maps of RESP3 without loss', async () => {
  const linesOf = async (flags: string, last: string) =>
    (await varve(`shell${flags}`, `HELLO 3\nZMSCORE z high "\\xff\\x00"\n${last}\n`)).stdout.trim().split('\n')
  expect((await linesOf('', 'SMEMBERS s')).slice(-3)).toEqual(['1) (double) inf', '2) (double) 2', '1) "1"'])
  expect((await linesOf(' --json', 'HGETALL h')).slice(-2)).toEqual([
    '["inf",2]',
    '[["name","Ada"],[{"base64":"/wA="},""]]'
  ])
})

test('the line protocol refuses to read a collection, and skips it in a range', async () => {
  using client = await RawClient.connect(server.server.address, { allowHalfOpen: true })
  client.send('GET a\nGET z\nSCAN  \nQUIT\n')
  const refusal = '-WRONGTYPE the key holds a sorted set: read it with the commands of Redis, or DELETE it'
  expect(await client.rest()).toBe(`1\n${refusal}\na 1\nzz 2\n+END 2 skipped 0\n+OK\n`)
})

test("varve's own commands treat collections like the library", async () => {
  for (const line of ['ENTRIES a h', 'CAS h x y', 'APPLY IFVALUE h x PUT a 2'])
    await expect(wire.request(line.split(' ')), line).rejects.toMatchObject({ word: 'WRONGTYPE' })
  expect(await wire.call('APPLY', 'IF', 'h', 0, 'PUT', 'a', 2)).toBeNull()
  expect(String(await wire.call('RANGE', '', ''))).toBe('a,1,zz,2')
  expect(String(await wire.call('PAGE', '', '', 'TIMES', 'COUNT', 2))).toBe('1,a,1,-1,zz,2,-1')
})

test('the calls of varve/client for strings treat collections like the library', async () => {
  await using client = await Client.connect({ port: server.port })
  const calls = [
    () => client.get('s'),
    () => client.getMany(['a', 's']),
    () => client.getEntry('s'),
    () => client.increment('s'),
    () => client.decide(['s'], () => ({ result: 0 })),
    () => client.putIf('s', '2', { value: '1' }),
    () => client.delIf('s', { value: '1' })
  ]
  for (const call of calls)
    await expect(call(), String(call)).rejects.toMatchObject({
      code: 'WRONG_TYPE',
      message: expect.stringMatching(/'s'.*type\(key\)/)
    })
  expect([await client.count(), await client.count({ collections: true })]).toEqual([2, 6])
  expect(await client.first({ gt: 'a' })).toEqual(['zz', '2'])
  await client.set('t').add('1')
  expect([await client.has('t'), await client.ttl('t')]).toEqual([true, Number.POSITIVE_INFINITY])
  expect(await client.putIf('t', '1', { absent: true })).toBe(false)
  expect(await client.touch('t', { ttl: 100_000, sync: true })).toBe(true)
  expect(await client.ttl('t')).toBeLessThanOrEqual(100_000)
  expect([await client.persist('t'), await client.persist('t')]).toEqual([true, true])
  expect([await client.ttl('t'), await client.set('t').toArray()]).toEqual([Number.POSITIVE_INFINITY, ['1']])
  await client.del('t')
  expect([await client.ttl('t'), await client.persist('t')]).toEqual([undefined, false])
})
