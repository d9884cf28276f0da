// The documents of RedisJSON in RESTORE and in each kind of import.
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { atOnce } from '../../../../lib/base/source.ts'
import { open } from '../../../../lib/index.ts'
import { checksumOf } from '../../../../server/base/rdb/checksum.ts'
import { decodeDump } from '../../../../server/core/commands/keys/dump-format.ts'
import { CoveredStrings } from '../../../../server/migration/import/covered-strings.ts'
import { versionOf } from '../../../../server/migration/import/redis/follow/apply.ts'
import { differenceOf } from '../../../../server/migration/import/redis/follow/meaning.ts'
import { requestsOfCommand } from '../../../../server/migration/import/redis/follow/requests.ts'
import { infoIn } from '../../../../server/migration/import/redis/live/nodes.ts'
import { Report } from '../../../../server/migration/import/report.ts'
import { serve } from '../../../../server/start/index.ts'
import { campaign, seedOf } from '../../../support/campaign.ts'
import { drawsOf, randomOf } from '../../../support/random.mjs'
import { directoryOf, dumpOf, logOf, partsOf, rdbOf, records } from '../../cli/support/aof.ts'
import { run } from '../../cli/support/in-process.ts'
import { startServer } from '../../cli/support/local-server.ts'
import { connectTo } from '../../support/ask.ts'
import { hex } from '../../support/rdb-values.ts'

const field = (bytes: Buffer): string => `05 80${bytes.length.toString(16).padStart(8, '0')} ${bytes.toString('hex')}`
const text = (given: string): string => field(Buffer.from(given))
const valueIn = (version: number, fields: string): Buffer => hex(`8145e25238df912c0${version} ${fields} 00`)
const cbor = (digits: string): Buffer => valueIn(4, field(hex(digits)))

function payloadOf(value: Buffer): Buffer {
  const bytes = Buffer.concat([hex('07'), value, hex('0e00')])
  return Buffer.concat([bytes, atOnce(checksumOf(bytes))])
}

const restored = (value: Buffer) => atOnce(decodeDump(payloadOf(value)))

const nodes = `0201 0210 05c001 0208 0281${'ff'.repeat(8)} 0204 04000000000000f03f 0202 ${text('é"')}`
const valid: [string, Buffer][] = [
  ['{"a":[null,true,-1,1.0,"é\\""]}', valueIn(0, `0220 0201 024080 ${text('a')} 024040 0205 ${nodes}`)],
  ['[2]', valueIn(2, `${text('[2]')} 0201 ${text('index')} ${text('field')}`)],
  ['{"n":1.0}', valueIn(3, text('{"n":1.0}'))],
  ['7', valueIn(3, '05c007')],
  [
    '{"a":[false,true,null,-1000,18446744073709551615,"ü\\n"]}',
    cbor(`a1 6161 86 f4 f5 f6 3903e7 1b${'ff'.repeat(8)} 63c3bc0a`)
  ],
  ['[-4.0,65504.0,5.960464477539063e-8,100000.0,1.1]', cbor('85 f9c400 f97bff f90001 fa47c35000 fb3ff199999999999a')],
  [
    '[[255,1],[-2],[1.5],[1.5],[-1.5]]',
    cbor('85 d840 42ff01 d84d 42feff d854 42003e d855 440000c03f da00010000 42c0bf')
  ]
]

test.each(valid)('RESTORE reads %s', (json, value) => expect(String(restored(value))).toBe(json))

test.each([
  [valueIn(3, text('{')), /^Bad data format$/],
  [cbor('a1 01 01'), /^Bad data format$/],
  [cbor(`9b${'ff'.repeat(8)}`), /^Bad data format$/],
  [cbor('81'.repeat(50_000)), /more than 128 levels/],
  [valueIn(5, ''), /the encoding 5 of RedisJSON/]
])('RESTORE refuses %#', (value, message) =>
  expect(restored(value)).toMatchObject({ message: expect.stringMatching(message) })
)

test('a damaged value is refused, or is JSON', () => {
  const { below, oneOf } = drawsOf(randomOf(seedOf('RedisJSON values')))
  for (let left = campaign('RedisJSON values', { short: 2_000, long: 50_000 }); left > 0; left--) {
    const value = Buffer.from(oneOf(valid)[1])
    value[8 + below(value.length - 8)] = below(256)
    const result = restored(value)
    if (Buffer.isBuffer(result)) expect(JSON.parse(String(result))).toBeDefined()
    else expect(result).toMatchObject({ kind: 'error' })
  }
})

const document = Buffer.concat([records.expiry(4e12), hex('07 0164'), valueIn(3, text('{"n":1.0}'))])
const indexData = hex(`f7 81${Buffer.from('ft_index0AAA', 'base64url').toString('hex', 0, 8)} 0202 0200 00`)
const log = logOf('FT._CREATEIFNX d ON JSON SCHEMA $.n NUMERIC', 'JSON.NUMINCRBY d $.n 1')

test.each([
  ['an RDB file', { 'dump.rdb': rdbOf(indexData, document) }, 'dump.rdb', '1.0'],
  ['an append-only file', partsOf(rdbOf(document), log), '', '2.0']
])('the import of %s takes the documents, and says that it leaves out the indexes', async (_, files, name, number) => {
  await using server = await startServer()
  const { code, stdout, stderr } = await run(['import', join(directoryOf(files), name), '--port', String(server.port)])
  expect([code, stdout + stderr]).toEqual([0, expect.stringContaining('run their FT.CREATE again')])
  const ask = await connectTo({ port: server.port })
  expect([await ask('JSON.GET d n'), await ask('PEXPIRETIME d')]).toEqual([`$3 ${number}`, ':4000000000000'])
})

function baseOf(version: string, release: string): Buffer {
  const fields = Buffer.concat([hex('fa'), records.string('redis-ver', release).subarray(1)])
  return Buffer.concat([Buffer.from(`REDIS00${version}`), rdbOf(fields).subarray(9)])
}

async function importLog(base: Buffer, ...lines: (string | (string | Buffer)[])[]) {
  await using server = await startServer()
  const { stderr } = await run(['import', directoryOf(partsOf(base, logOf(...lines))), '--port', String(server.port)])
  return { stderr, values: await (await connectTo({ port: server.port }))('MGET a b c d') }
}

test.each([
  ['Redis 7.4', baseOf('12', '7.4.2'), true],
  ['an unknown version', logOf('SELECT 0'), true],
  ['Redis 8.0', baseOf('12', '8.0.0'), false],
  ['Redis 8.10', baseOf('15', '8.10.0'), false]
])('JSON.DEL of the last member is replayed as by %s', async (_, base, keeps) => {
  const { stderr, values } = await importLog(
    base,
    'JSON.MSET a $ {"x":1} b $ [1] c $ {"x":1} d $ {}',
    ...['JSON.DEL a $.x', 'JSON.FORGET b $[*]', 'JSON.DEL c .x', 'JSON.SET c $ 5 NX', 'JSON.DEL d $']
  )
  expect(values).toBe(`*4 ${keeps ? '$2 {} $2 []' : '$-1 $-1'} $1 5 $-1`)
  expect(/Kept documents that JSON.DEL has emptied.*: 3, the first is "a"/.test(stderr)).toBe(keeps)
  expect(/may differ.*: 1, the first is "JSON.FORGET"/.test(stderr)).toBe(base[8] !== 0x35)
})

test('a log of Redis 8.10 is refused at HIMPORT and LMOVEM', async () => {
  const base = baseOf('15', '8.10.0')
  const { stderr } = await importLog(base, ['RESTORE', 'a', '0', hex(`1f 01 01 0166 0176 0f00 ${'00'.repeat(8)}`)])
  expect(stderr).toMatch(/"a" .*RESTORE cannot be replayed: varve does not read hashes with a template/)
  expect((await importLog(base, 'RPUSH a 1', 'LMOVEM a b LEFT LEFT', 'DEL a')).stderr).toContain('LMOVEM cannot')
})

test.each([
  ['redis_version:7.2.4', 'AOF.JSON.DEL'],
  ['redis_version:7.2.4\nvalkey_version:9.0.0', 'AOF.JSON.DEL'],
  ['redis_version:8.10.0', 'JSON.DEL'],
  ['redis_version:8.0.0\nmodule:name=ReJSON,ver=20819,api=1\nmodule:name=search,ver=80000', 'AOF.JSON.DEL'],
  ['redis_version:7.4.0\nmodule:name=ReJSON,ver=80001,api=1', 'JSON.DEL']
])('--follow takes the meaning of JSON.DEL from %j', (info, name) => {
  const args = [Buffer.from('a'), Buffer.from('$.x')]
  expect(requestsOfCommand({ name: 'JSON.DEL', args }, versionOf(infoIn(Buffer.from(info))))).toEqual([{ name, args }])
})

const covered = /Kept strings with JSON text, which the index "i" covers .*: (\d+), the first (.*)\./
const strings = [records.string('d1', '{}'), records.string('d2', '{'), records.string('x', '{}')]
const later = logOf('PERSIST d', 'PERSIST d1', 'SET d3 [1]', 'JSON.SET d4 $ {}')
const copies = logOf('COPY x d3', 'RENAME x d4', ['RESTORE', 'd5', '0', dumpOf('[]')], 'RENAME d d6')

test.each([
  ['', partsOf(rdbOf(document, ...strings), copies), ['4', 'is "d1"']],
  ['a.rdb', { 'a.rdb': rdbOf(document, ...strings) }, ['1', 'is "d1"']],
  ['', partsOf(rdbOf(document, ...strings), later), ['2', 'is "d1"']],
  ['a.redis', { 'a.redis': 'JSON.SET d $ {}\nMSET x {} d1 [] d2 1\nSELECT 1\nSET d {}\n' }, ['1', 'in line 2']],
  ['a.jsonl', { 'a.jsonl': '{"key":"x","value":{}}\n{"key":"d","value":{}}\n' }, ['1', 'in line 2']]
])('an import reports the strings that an index ON JSON covers: %#', async (name, files, expected) => {
  await using server = await startServer()
  const ask = await connectTo({ port: server.port })
  for (const line of ['i ON JSON PREFIX 1 d SCHEMA $.n TAG', 'h SCHEMA n TAG']) await ask(`FT.CREATE ${line}`)
  const { stderr } = await run(['import', join(directoryOf(files), name), '--port', String(server.port)])
  expect([covered.exec(stderr)?.slice(1), stderr.includes('"h"')]).toEqual([expected, false])
})

test('an import does not build the objects of such a string, which could fill the heap', async () => {
  const declaration = JSON.stringify({ schema: { on: 'json', prefixes: [''] } })
  const report = new Report()
  const strings = new CoveredStrings(async () => [{ name: 'i', declaration }], report, true)
  const value = `[${'{},'.repeat(1_000)}{}]`
  using parse = vi.spyOn(JSON, 'parse')
  for (const one of [value, `${value},`, ' 1'])
    await strings.note({ line: 1, key: 'k', value: one, expiresAt: undefined })
  expect(parse).not.toHaveBeenCalledWith(value)
  expect(report.json).toMatchObject({ kept: [{ count: 1 }] })
})

test('an import into a directory reports them too', async () => {
  const directory = directoryOf({ 'a.rdb': rdbOf(document, ...strings) })
  const db = await open(join(directory, 'data'))
  const server = await serve({ db })
  await (await server.client()).call('FT.CREATE i ON JSON PREFIX 1 d SCHEMA $.n TAG'.split(' '))
  await server.close()
  await db.close()
  const { stderr } = await run(['import', join(directory, 'a.rdb'), '--dir', db.path])
  expect(covered.exec(stderr)?.slice(1)).toEqual(['1', 'is "d1"'])
})

test('the JSON commands of a file get the prefix before their keys', async () => {
  await using server = await startServer()
  const file = join(directoryOf({ commands: 'JSON.MSET a $ 1 b $ []\nJSON.ARRAPPEND b $ 2\n' }), 'commands')
  await run(['import', file, '--format', 'redis', '--prefix', 'p:', '--port', String(server.port)])
  expect(await (await connectTo({ port: server.port }))('MGET p:a p:b')).toBe('*2 $1 1 $3 [2]')
})

test('--follow passes on the JSON commands, and compares documents by their meaning', () => {
  const counts = ['JSON.SET', 'FT._DROPINDEXIFX', '_FT.CREATE'].map(
    (name) => requestsOfCommand({ name, args: [] }, {}).length
  )
  expect(counts).toEqual([1, 0, 0])
  const source = ['ReJSON-RL', -1, payloadOf(valueIn(3, text('{"b":[0.3],"a":100.0}')))]
  const targets = ['{"a":1e2,"b":[0.30000001192092896]}', '{"a":100,"b":[0.31]}', 'text']
  expect(targets.map((json) => differenceOf(source, ['string', -1, dumpOf(json)], 0))).toEqual([
    undefined,
    'value',
    'value'
  ])
})
