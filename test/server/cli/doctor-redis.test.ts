// Tests `varve doctor <url>` against mocks. test/system/redis/live.test.ts has the real servers.
import { expect, test } from 'vitest'
import type { Finding } from '../../../server/cli/doctor/finding.ts'
import { run as varve } from './support/in-process.ts'
import {
  bulk,
  closing,
  forbidden,
  list,
  type MockOptions,
  mockCluster,
  mockRedis,
  renamed
} from './support/mock-redis.ts'

const keysNamed = (...names: string[]) => names.map((key) => ({ key, value: 'v' }))

async function check(url: string, ...flags: string[]) {
  const { code, stdout } = await varve(['doctor', url, '--json', ...flags])
  const { ok, findings } = JSON.parse(stdout) as { ok: boolean; findings: Finding[] }
  expect(ok).toBe(code === 0)
  const lines = findings.map(({ state, name, text }) => `${state} ${name}: ${text}`)
  return { code, findings, lines, problems: lines.filter((line) => !line.startsWith('ok')) }
}

async function checkMock(options: MockOptions, ...flags: string[]) {
  using redis = await mockRedis(options)
  return { ...(await check(redis.url, ...flags)), requests: redis.requests }
}

test('a server that uses nothing else passes, and only gets commands that read', async () => {
  using redis = await mockRedis({ keys: [...keysNamed('a', 'b'), { database: 3, key: 'c', value: 'v' }] })
  expect(await varve(['doctor', redis.url])).toEqual({
    code: 0,
    stderr: '',
    stdout: `ok    server        Redis 7.0.0
ok    commands      varve offers 1 of the 1 commands called since the start 10 days ago, or since CONFIG RESETSTAT
ok    types         all 3 keys: 3 string
ok    limits        no key of the sample is found to exceed one
ok    databases     0, 3
ok    eviction      none
`
  })
  const reading = /^(PING|INFO|CLUSTER SLOTS|SELECT|SCAN|TYPE|MEMORY USAGE|CONFIG GET|ACL USERS)\b/
  expect(redis.requests.filter((request) => !reading.test(request))).toEqual([])
})

test('commands that varve lacks come with their calls, and those of operators only warn', async () => {
  const calls = {
    vadd: 5,
    vsim: 9,
    'JSON.SET': 1,
    'JSON.RESP': 1,
    psync: 2,
    'config|rewrite': 1,
    'object|freq': 0,
    'object|encoding': 3
  }
  const info = Object.fromEntries(
    Object.entries(calls).map(([name, count]) => [`cmdstat_${name}`, `calls=${count},usec=1`])
  )
  const { code, findings, lines } = await checkMock({ info })
  expect(code).toBe(1)
  expect(findings.filter(({ calls }) => calls).map(({ state, calls }) => [state, calls])).toEqual([
    ['bad', { VSIM: 9, VADD: 5 }],
    ['warning', { PSYNC: 2 }],
    ['bad', { 'JSON.RESP': 1 }],
    ['warning', { 'CONFIG REWRITE': 1 }]
  ])
  expect(lines).toContainEqual(expect.stringContaining('VSIM (9 calls), VADD (5 calls): varve has no vector sets'))
})

const typeOfB = (type: string) => ({ TYPE: ([key]: readonly string[]) => (key === 'b' ? `+${type}\r\n` : undefined) })
const huge = () => `:${2 ** 30}\r\n`

test.each<[MockOptions, number, RegExp]>([
  [{ keys: keysNamed('a', 'b'), on: typeOfB('TSDB-TYPE') }, 1, /^bad types: .* TSDB-TYPE: 1 key .* "b" in database 0/],
  [{ keys: keysNamed('b'), on: typeOfB('\x1b[2J') }, 1, /^bad types: varve has no type \?\[2J/],
  [{ keys: keysNamed('k'.repeat(65_536)) }, 1, /^bad limits: a key has at most 65535 bytes.*"k{80}…"/],
  [{ keys: keysNamed('b'), on: { MEMORY: huge, STRLEN: huge } }, 0, /^warning limits: .*"b".*limits\.bulk/],
  [
    { keys: keysNamed('b'), on: { MEMORY: huge, ...typeOfB('set') } },
    0,
    /^warning limits: .*an element.*"b".*limits\.bulk/
  ],
  [{ keys: [{ database: 20, key: 'a', value: 'v' }] }, 1, /^bad databases: .*: 20\..*--source-db 20 --db/],
  [
    { info: { module: 'name=search,ver=1\r\nmodule:name=vectorset,ver=1' } },
    0,
    /^warning modules: .* has search\. .* FT.CREATE again/
  ],
  [{ info: { module: 'name=bf,ver=1' } }, 0, /^warning modules: .* has bf\./],
  [{ info: { maxmemory: 100, maxmemory_policy: 'allkeys-lru' } }, 0, /^warning eviction: .*eviction: allkeys-lru/],
  [{ info: { evicted_keys: 12 } }, 0, /^warning eviction: .* 12 keys/],
  [{ version: 9 }, 0, /^warning server: Valkey 9\.1\.0; varve has the commands of Redis 8\.2/],
  [{ info: { role: 'slave' } }, 0, /^warning replication: this is a replica/],
  [{ info: { connected_slaves: 2 } }, 0, /^warning replication: 2 replicas/],
  [{ info: { connected_clients: 2_000 } }, 0, /^warning clients: .*limits\.connections/],
  [{ on: { CONFIG: () => list(bulk('it'), bulk('xE')) } }, 0, /^warning events: .*server\.keyspace_events: xE/],
  [{ on: { ACL: () => list(bulk('default'), bulk('ada')) } }, 0, /^warning users: 1 user besides/]
])('finding %#', async (options, code, problem) => {
  expect(await checkMock(options)).toMatchObject({ code, problems: [expect.stringMatching(problem)] })
})

test('the module and the type of RedisJSON are no problem', async () => {
  const options = { keys: keysNamed('b'), on: typeOfB('ReJSON-RL'), info: { module: 'name=ReJSON,ver=80200' } }
  expect(await checkMock(options)).toMatchObject({ code: 0, problems: [] })
})

test("varve's own search module is no problem", async () => {
  const { problems } = await checkMock({ info: { varve_version: '0.5.0', module: 'name=search,ver=20600' } })
  expect(problems).toEqual([])
})

test('the sample is bounded, covers each database, and is whole on request', async () => {
  const keys = [...keysNamed(...Array.from({ length: 500 }, (_, i) => `k${i}`)), { database: 1, key: 'c', value: 'v' }]
  const few = await checkMock({ keys }, '--sample', '20')
  expect(few.lines).toContain('ok types: 21 keys of about 501 (--sample all reads all): 21 string')
  expect(few.requests.filter((request) => request.startsWith('TYPE'))).toHaveLength(21)
  expect((await checkMock({ keys }, '--sample', 'all')).lines).toContain('ok types: all 501 keys: 501 string')
  const endless = await checkMock(
    { keys: keysNamed('a'), on: { SCAN: () => list(bulk('7'), list()) } },
    '--sample',
    '50'
  )
  expect(endless.requests.filter((request) => request.startsWith('SCAN'))).toHaveLength(6)
})

test('what a service forbids is named, and the rest is checked', async () => {
  const keys = [...keysNamed('a'), { database: 2, key: 'c', value: 'v' }]
  const { code, lines, problems } = await checkMock({ keys, on: { INFO: forbidden, MEMORY: renamed, CONFIG: closing } })
  expect([code, lines]).toEqual([0, expect.arrayContaining(['ok types: all 2 keys: 2 string', 'ok databases: 0, 2'])])
  expect(problems.map((line) => line.split('.')[0])).toEqual(
    ['the statistics', 'the sizes of collections', 'the settings'].map((what) => `warning not checked: ${what}`)
  )
  const blind = await checkMock({ keys, on: { INFO: forbidden, SCAN: forbidden } })
  expect([blind.code, blind.problems.at(-1)]).toEqual([1, expect.stringContaining('neither commands nor keys')])
})

test('all masters of a cluster are added up', async () => {
  const info = { cmdstat_vsim: 'calls=2' }
  const nodes = await mockCluster({ keys: keysNamed('a'), info }, { keys: keysNamed('b', 'c'), info })
  using one = nodes[0]
  using _other = nodes[1]
  const { lines, findings } = await check(one.url)
  expect(lines).toEqual(expect.arrayContaining(['ok types: all 3 keys: 3 string', expect.stringContaining('2 nodes')]))
  expect(findings.find(({ calls }) => calls)?.calls).toEqual({ VSIM: 4 })
})

test('the options for a server are refused with a directory', async () => {
  expect(await varve(['doctor', './data', '--sample', '5'])).toMatchObject({
    code: 2,
    stderr: '--sample needs the URL of a server, such as redis://host.\n'
  })
  expect((await varve(['doctor', 'example://bucket'])).stderr).toContain('not a URL')
})
