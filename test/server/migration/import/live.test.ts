// Tests `varve import <url>` against mocks. test/system/redis/live.test.ts has the real servers, TLS and signals.
import { mkdirSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { Wire } from '../../../../server/tooling/connection/wire.ts'
import { modeOf } from '../../../support/modes.ts'
import { needsModes, skipUnless } from '../../../support/skip.ts'
import { run as varve } from '../../cli/support/in-process.ts'
import { type LocalServer, startServer } from '../../cli/support/local-server.ts'
import * as mock from '../../cli/support/mock-redis.ts'
import { useCheapHashes } from '../../support/users.ts'

useCheapHashes()

const { bulk, closing, first, forbidden, mockRedis, page, payloadOf, rdbOf, renamed, silent } = mock

let server: LocalServer
let wire: Wire
let temporary: string

beforeAll(async () => {
  server = await startServer()
  wire = await Wire.connect({ host: '127.0.0.1', port: server.port })
  temporary = join(server.directory, 'temporary')
  mkdirSync(temporary)
})

afterAll(async () => {
  await wire.close()
  await server[Symbol.asyncDispose]()
})

const expiresAt = Date.UTC(2100, 0, 1)
const keys = [
  { key: 'a', value: 'one\r\n' },
  { key: 'b', value: 'two', expiresAt },
  { database: 3, key: 'a', value: 'three' }
]
const all = ['0 a one\r\n', '0 b two', '3 a three']

async function stored(): Promise<string[]> {
  const lines: string[] = []
  for (const database of [0, 3, 5]) {
    await wire.call('SELECT', database)
    const names = (await wire.call('KEYS', '*')) as Buffer[]
    lines.push(...(await Promise.all(names.map(async (name) => `${database} ${name} ${await wire.call('GET', name)}`))))
  }
  await wire.call('SELECT', 0)
  return lines
}

/** Imports into the empty server, and checks that no download remains. */
async function importFrom(url: string, flags: readonly string[] = [], env: Record<string, string> = {}) {
  await wire.call('FLUSHALL')
  const ended = await varve(['import', url, '--port', String(server.port), ...flags], {
    env: { TMPDIR: temporary, XDG_CONFIG_HOME: temporary, ...env }
  })
  expect(readdirSync(temporary)).toEqual([])
  return { ...ended, stored: await stored() }
}

async function importMock(options: mock.MockOptions, ...flags: string[]) {
  using redis = await mockRedis({ keys, ...options })
  return { ...(await importFrom(redis.url, flags)), requests: redis.requests }
}

const containing = (text: string) => expect.stringContaining(text)
const scan = ['--method', 'scan']
/** For a source that stays silent. On a busy machine, an earlier step may reach the limit with the same result. */
const impatient = ['--source-timeout', '0.05']

describe('as a replica', () => {
  test.each<[string, mock.MockOptions]>([
    ['Redis 2.6', { version: 2.6 }],
    ['Redis 5, which sends later writes too', { version: 5, pieceBytes: 3 }],
    ['the same with a mark', { version: 5, isDiskless: true }],
    ['Redis 7 with a mark, byte by byte', { isDiskless: true, pieceBytes: 1 }],
    ['Valkey 9', { version: 9, isDiskless: true }],
    ['a user that may only replicate', { on: { INFO: forbidden, PING: forbidden, SYNC: forbidden } }],
    ['a user that may only use SYNC', { on: { REPLCONF: forbidden, PSYNC: forbidden } }],
    ['a server that is loading', { on: { PING: first('+PONG\r\n', '-LOADING Redis is loading\r\n') } }],
    ['a replica that is connecting', { on: { PSYNC: first("-NOMASTERLINK Can't SYNC\r\n") } }]
  ])('%s', async (_, options) => {
    const imported = await importMock(options)
    expect(imported).toMatchObject({ code: 0, stored: all, stderr: containing('one moment') })
    expect(await wire.call('PEXPIRETIME', 'b')).toBe(expiresAt)
    expect(imported.requests.filter((request) => request.startsWith('SCAN'))).toEqual([])
  })

  const rdb = rdbOf(keys)
  const sending = (text: string): mock.MockOptions => ({
    on: { PSYNC: (_, socket) => (socket.end(text, 'latin1') ? '' : '') }
  })

  test.each([
    ['a length that is too large', `$${rdb.length + 1}\r\n${rdb}`, `ends after ${rdb.length} bytes`],
    ['a length that is too small', `$${rdb.length - 12}\r\n${rdb}`, 'offset'],
    ['a length beyond the disk', '$900000000000000\r\nREDIS', 'TMPDIR names another'],
    ['a negative length', '$-1\r\n', 'neither a length nor a mark'],
    ['a short mark', `$EOF:abc\r\n${rdb}abc`, 'neither a length nor a mark'],
    ['a missing mark', `$EOF:${mock.mark}\r\n${rdb}`, 'it closed the connection'],
    ['an endless line', `$${'1'.repeat(200_000)}`, 'a line is too long'],
    ['a damaged byte', `$${rdb.length}\r\n${rdb.replace('two', 'tvo')}`, 'checksum']
  ])('%s is refused before anything is written', async (_, text, fault) => {
    const { code, ...rest } = await importMock(sending(text))
    expect(rest).toMatchObject({ stderr: containing(fault), stored: [] })
    expect(code).not.toBe(0)
  })

  test.runIf(skipUnless(...needsModes))('only the user can read the download', async () => {
    const modes: number[] = []
    const PSYNC = () => {
      const paths = readdirSync(temporary, { recursive: true }).map((name) => join(temporary, String(name)))
      modes.push(...paths.filter((path) => !path.endsWith('LOCK')).map(modeOf))
      return undefined
    }
    expect((await importMock({ on: { PSYNC } })).code).toBe(0)
    expect(modes).toEqual([0o700, 0o700, 0o600])
  })
})

describe('by SCAN', () => {
  test.each<[string, mock.MockOptions['on'], string]>([
    ['forbids', { REPLCONF: forbidden, PSYNC: forbidden, SYNC: forbidden }, 'NOPERM'],
    ['has renamed', { PSYNC: renamed, SYNC: renamed }, 'unknown command'],
    ['closes the connection at', { PSYNC: closing }, 'it closed the connection'],
    ['closes it at the start of', { REPLCONF: closing }, 'it closed the connection']
  ])('if the source %s replication', async (_, on = {}, reason) => {
    const { stderr, ...rest } = await importMock({ on })
    expect(rest).toMatchObject({ code: 0, stored: all })
    expect(stderr).toMatch(new RegExp(`gives no snapshot \\(.*${reason}.*no single moment`, 's'))
    expect(await wire.call('PEXPIRETIME', 'b')).toBe(expiresAt)
    expect(await importMock({ on }, '--method', 'replica')).toMatchObject({
      code: 1,
      stderr: containing(reason),
      stored: []
    })
  })

  test('without INFO and PEXPIRETIME, all databases and expiry times are found', async () => {
    const startMs = Date.now()
    const { requests, ...rest } = await importMock({ version: 5, on: { INFO: forbidden } }, ...scan)
    expect(rest).toMatchObject({ code: 0, stored: all })
    const earlyMs = expiresAt - Number(await wire.call('PEXPIRETIME', 'b'))
    expect(earlyMs >= 0 && earlyMs <= Date.now() - startMs).toBe(true)
    expect(requests.filter((request) => /SYNC|REPLCONF/.test(request))).toEqual([])
  })

  test('keys that SCAN repeats count once, and those that vanish are reported', async () => {
    const SCAN = first(page(5, 'a', 'gone', 'a'), page(9), page(0, 'late', 'b', 'a'))
    const DUMP = ([key]: readonly string[]) => (key === 'late' ? bulk(payloadOf('its expiry is unknown')) : undefined)
    const { stdout, ...rest } = await importMock({ version: 9, on: { SCAN, DUMP } }, ...scan, '--json')
    expect(rest).toMatchObject({ code: 0, stored: all })
    expect(JSON.parse(stdout)).toMatchObject({
      entries: 3,
      method: 'scan',
      skipped: [{ what: 'keys that were gone before they were read', count: 2, key: '"gone"' }]
    })
  })

  test('large values are asked for one by one, and small ones in batches', async () => {
    const longestRun = async (count: number, value: string): Promise<number> => {
      const many = Array.from({ length: count }, (_, i) => ({ key: `k${i}`, value: i === 0 ? value : 'v' }))
      const written: number[] = []
      const DUMP: mock.Handler = (_, socket) => void written.push(socket.bytesWritten)
      using redis = await mockRedis({ keys: many, on: { DUMP } })
      expect((await varve(['import', redis.url, ...scan, '--port', String(server.port)])).code).toBe(0)
      return Math.max(...written.map((bytes) => written.filter((other) => other === bytes).length))
    }
    expect(await longestRun(63, 'v')).toBe(32)
    expect(await longestRun(3, 'v'.repeat(2 ** 22))).toBe(1)
  })

  const payload = payloadOf('v')

  test.each<[string, mock.MockOptions['on'], string]>([
    ['a payload beyond the disk', { DUMP: () => '$900000000000000\r\n\0' }, 'TMPDIR names another'],
    ['a payload longer than announced', { DUMP: () => `$${payload.length - 1}\r\n${payload}\r\n` }, 'wrong length'],
    ['a damaged payload', { DUMP: () => bulk(payload.replace('v', 'w')) }, 'wrong length or checksum'],
    ['a payload without a footer', { DUMP: () => bulk('abc') }, 'is no payload'],
    ['a payload of a later version', { DUMP: () => bulk(payloadOf('v', 16)) }, 'version 16'],
    ['a key of a gigabyte', { SCAN: () => '*2\r\n$1\r\n0\r\n*1\r\n$1000000000\r\n' }, 'over its limit'],
    ['a page that is none', { SCAN: () => ':1\r\n' }, 'not a cursor with keys'],
    ['an expiry time that is none', { PEXPIRETIME: () => bulk('soon') }, 'is not a number'],
    ['a forbidden DUMP', { DUMP: forbidden }, 'export an RDB file'],
    ['a forbidden SCAN', { SCAN: forbidden }, 'refuses SCAN'],
    ['a forbidden database', { SELECT: forbidden }, 'refuses the database 3'],
    ['a key that has moved', { DUMP: () => '-ASK 1 127.0.0.1:1\r\n' }, 'refuses DUMP of "a": ASK']
  ])('%s ends the import before anything is written', async (_, on = {}, fault) => {
    const { code, ...rest } = await importMock({ on }, ...scan, '--skip-unsupported')
    expect(rest).toMatchObject({ stderr: containing(fault), stored: [] })
    expect(code).not.toBe(0)
  })

  test('a key that the user may not read ends the import, unless it is skipped', async () => {
    const refuse = ([key]: readonly string[]) =>
      key === 'a' ? '-NOPERM No permissions to access a key\r\n' : undefined
    const options = { on: { DUMP: refuse, PEXPIRETIME: refuse } }
    expect(await importMock(options, ...scan)).toMatchObject({ code: 1, stderr: containing('DUMP of "a"'), stored: [] })
    const skipped = await importMock(options, ...scan, '--skip-unsupported')
    expect(skipped).toMatchObject({ code: 0, stderr: containing('2, the first is "a"'), stored: ['0 b two'] })
  })

  test('a proxy may close the connection at every command that it does not know', async () => {
    const on = { REPLCONF: closing, FUNCTION: closing, PEXPIRETIME: closing }
    expect(await importMock({ on })).toMatchObject({ code: 0, stored: all })
  })

  test('libraries that cannot be read are reported', async () => {
    const imported = await importMock({ info: { number_of_libraries: 1 }, on: { FUNCTION: forbidden } }, ...scan)
    expect(imported).toMatchObject({ code: 0, stderr: containing('No function libraries are imported'), stored: all })
  })
})

describe.each(['replica', 'scan'])('with the method %s', (method) => {
  test('a URL with a database imports only that', async () => {
    using redis = await mockRedis({ keys: [...keys, { database: 20, key: 'far', value: 'v' }] })
    const of = (path: string, ...flags: string[]) => importFrom(redis.url + path, ['--method', method, ...flags])
    expect(await of('/3')).toMatchObject({ code: 0, stored: ['3 a three'], stderr: containing('have keys too: 0, 20') })
    expect(await of('/20', '--db', '5', '--prefix', 'p:')).toMatchObject({ code: 0, stored: ['5 p:far v'] })
    expect(await of('')).toMatchObject({ code: 1, stored: [], stderr: containing('20') })
  })

  test('all masters of a cluster are imported, or one on request', async () => {
    const nodes = await mock.mockCluster(
      { keys: keys.slice(0, 1) },
      { keys: keys.slice(1, 2), on: { INFO: forbidden } }
    )
    using _one = nodes[0]
    using other = nodes[1]
    const of = (...flags: string[]) => importFrom(other.url, ['--method', method, ...flags])
    expect(await of()).toMatchObject({ code: 0, stored: all.slice(0, 2), stderr: containing('2 masters') })
    expect(await of('--single-node')).toMatchObject({
      code: 0,
      stored: ['0 b two'],
      stderr: containing('only its own')
    })
  })
})

test('nothing is written if a master of a cluster is missing or damaged', async () => {
  const nodes = await mock.mockCluster({ keys }, { on: { PSYNC: () => '$9\r\nREDIS0010' } })
  using one = nodes[0]
  expect(await importFrom(one.url)).toMatchObject({ stored: [], stderr: containing(`:${nodes[1].port}`) })
  nodes[1][Symbol.dispose]()
  expect(await importFrom(one.url)).toMatchObject({ code: 3, stored: [], stderr: containing('--single-node') })
  const partial = await importMock({ info: { redis_mode: 'cluster' }, on: { CLUSTER: () => mock.list() } })
  expect(partial).toMatchObject({ code: 1, stderr: containing('0 of the 16384 slots') })
})

describe('an import takes no part of the data in silence', () => {
  test.each([{ cluster_enabled: 1 }, { cluster_enabled: 0 }, {}])('a cluster with %j in INFO', async (fields) => {
    const info = { redis_mode: 'standalone', ...fields }
    const nodes = await mock.mockCluster({ keys: keys.slice(0, 1), info }, { keys: keys.slice(1, 2), info })
    using one = nodes[0]
    using _other = nodes[1]
    expect(await importFrom(one.url)).toMatchObject({ code: 0, stored: all.slice(0, 2) })
  })

  test.each<[string, string, mock.MockOptions]>([
    ['INFO', 'replica', { info: { db0: 'keys=9,expires=1' } }],
    ['INFO', 'scan', { info: { db0: 'keys=9,expires=1' }, on: { DBSIZE: closing, CLUSTER: closing } }],
    ['DBSIZE', 'replica', { on: { DBSIZE: () => ':9\r\n' } }],
    ['DBSIZE', 'scan', { on: { INFO: forbidden, DBSIZE: () => ':9\r\n' } }]
  ])('%s counts more keys than arrive with the method %s', async (_, method, options) => {
    const stderr = containing('counts 9 keys in database 0, but gave 2')
    expect(await importMock(options, '--method', method)).toMatchObject({ code: 1, stderr, stored: [] })
    const allowed = await importMock(options, '--method', method, '--allow-partial')
    expect(allowed).toMatchObject({ code: 0, stderr, stored: all })
  })

  test.each<[string, mock.MockOptions]>([
    ['may have expired or been deleted', { info: { db0: 'keys=9,expires=8' } }],
    ['counts 8 keys', { on: { DBSIZE: first(':9\r\n', ':1\r\n', ':8\r\n') } }],
    ['was not checked', { on: { INFO: forbidden } }]
  ])('a doubt is reported: %s', async (text, options) => {
    expect(await importMock(options)).toMatchObject({ code: 0, stderr: containing(text), stored: all })
  })

  test.each([
    ['0-8191', '0-8190'],
    ['0-8191 [5->-b]', '0-8191 [5->-b]']
  ])('a master has the slots %s, and then %s', async (...slots) => {
    const CLUSTER: mock.Handler = () => bulk(`a 127.0.0.1:1@2 myself,master - 0 0 1 connected ${slots.shift()}\n`)
    const nodes = await mock.mockCluster({ keys }, { on: { CLUSTER } })
    using one = nodes[0]
    using _other = nodes[1]
    expect(await importFrom(one.url)).toMatchObject({ code: 1, stderr: containing('were moving'), stored: [] })
  })

  test('a user of varve sees only some keys', async () => {
    await using source = await startServer({ password: 'secret' })
    await using root = await Wire.connect({ host: '127.0.0.1', port: source.port, user: 'root', password: 'secret' })
    await root.call('MSET', 'a', 1, 'b', 2)
    await root.call('ACL', 'SETUSER', 'ada', 'on', '>secret', '~a*', '+@all')
    const imported = await importFrom(`redis://ada@127.0.0.1:${source.port}`, [], { VARVE_SOURCE_PASSWORD: 'secret' })
    expect(imported).toMatchObject({ code: 0, stderr: containing('only the keys that'), stored: ['0 a 1'] })
  })
})

test('a Sentinel names its masters', async () => {
  const info = { redis_mode: 'sentinel', master0: 'name=shop,status=ok,address=127.0.0.1:6380,slaves=1' }
  expect(await importMock({ info })).toMatchObject({ code: 2, stderr: containing('redis://127.0.0.1:6380 for shop') })
})

test.each<[string, mock.MockOptions['on']]>([
  ['at once', { PING: silent }],
  ['within a snapshot', { PSYNC: () => '$100\r\nREDIS', SCAN: silent }],
  ['within a payload', { PSYNC: renamed, SYNC: renamed, DUMP: () => '$100\r\n\0' }]
])('a source that goes silent %s ends the import', async (_, on = {}) => {
  const imported = await importMock({ on }, ...impatient)
  expect(imported).toMatchObject({
    code: 3,
    stderr: expect.stringMatching(/sent nothing for 0.05 s|no connection within 50 ms/),
    stored: []
  })
})

describe('logins', () => {
  const secret = 'open/sesame@%'

  test('each server gets only its own', async () => {
    await using target = await startServer({ password: 'of-the-target' })
    const env = { VARVE_PASSWORD: 'of-the-target', VARVE_SOURCE_PASSWORD: secret, XDG_CONFIG_HOME: temporary }
    const into = ['--port', String(target.port), '--user', 'root']
    using redis = await mockRedis({ keys, user: 'ada', password: secret })
    const url = redis.url.replace('//', '//ada@')
    expect((await varve(['import', url, ...into], { env })).code).toBe(0)
    expect(new Set(redis.requests.filter((line) => /AUTH|target|root/.test(line)))).toEqual(
      new Set([`AUTH ada ${secret}`])
    )
    redis.requests.length = 0
    const without = await varve(['import', redis.url, ...into], { env: { ...env, VARVE_SOURCE_PASSWORD: '' } })
    expect([without.code, without.stderr, redis.requests]).toEqual([3, containing('requires a login'), ['PING']])
    const swapped = await varve(['import', url, ...into], { env: { ...env, VARVE_PASSWORD: '' } })
    expect([swapped.code, swapped.stderr]).toEqual([2, containing('by VARVE_PASSWORD')])
  })

  test.each<[string, mock.MockOptions, number]>([
    ['the right password', { version: 2.6, password: secret }, 0],
    ['a password that is not needed', {}, 0],
    ['a wrong password', { password: 'another' }, 3],
    ['a server that repeats it', { on: { AUTH: renamed } }, 3],
    ['another one', { on: { AUTH: ([password]) => `-ERR ${password} is wrong\r\n` } }, 3]
  ])('no output shows the password, with %s', async (_, options, code) => {
    using redis = await mockRedis({ keys, ...options })
    const url = redis.url.replace('//', `//:${encodeURIComponent(secret)}@`)
    const imported = await importFrom(url, ['--json'])
    expect([imported.code, imported.stderr]).toEqual([code, containing('VARVE_SOURCE_PASSWORD keeps it private')])
    expect(imported.stdout + imported.stderr).not.toContain('sesame')
  })

  test.each(['redis://:sesame#@127.0.0.1:1', 'redis://sesame@127.0.0.1:1', 'redis://:sesame%@127.0.0.1:1'])(
    'nor does the error for %s',
    async (url) => {
      const { code, stderr } = await importFrom(url)
      expect([code, stderr.includes('sesame')]).toEqual([2, false])
    }
  )
})

test('a server is not imported into itself, except into another database', async () => {
  await wire.call('FLUSHALL')
  await wire.call('SET', 'a', 'own')
  const own = (path: string, ...flags: string[]) =>
    varve(['import', `redis://127.0.0.1:${server.port}${path}`, '--port', String(server.port), ...flags])
  expect(await own('')).toMatchObject({ code: 2, stderr: containing('the same server') })
  expect(await own('/0', '--db', '0')).toMatchObject({ code: 2, stderr: containing('the same server') })
  expect((await own('/0', '--db', '5')).code).toBe(0)
  expect(await stored()).toEqual(['0 a own', '5 a own'])
})

test('a target that does not answer is found before the source is asked for its data', async () => {
  using redis = await mockRedis({ keys })
  using target = await mockRedis({ password: 'unknown' })
  const { code, stderr } = await varve(['import', redis.url, '--port', String(target.port)])
  expect([code, stderr]).toEqual([1, containing('Log in with --user')])
  expect(redis.requests.filter((request) => request.includes('SYNC'))).toEqual([])
})

test.each([
  [['a.csv', '--method', 'scan'], '--method needs the URL'],
  [['redis://127.0.0.1:1', '--format', 'csv'], '--format'],
  [['redis://127.0.0.1:1', '--source-ca', 'ca.pem'], 'rediss://'],
  [['redis://127.0.0.1:1', '--source-insecure'], 'rediss://'],
  [['redis://127.0.0.1:1/x'], 'The database in the URL']
])('%j is refused', async (args, fault) => {
  expect(await varve(['import', ...args])).toMatchObject({ code: 2, stderr: containing(fault) })
})
