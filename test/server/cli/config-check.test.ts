// Tests that `varve config check` and a server agree on which configurations can be used.
import { existsSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { open } from '../../../lib/index.ts'
import { steadyPorts } from '../../../scripts/support/ports.mjs'
import { type Config, serve } from '../../../server/start/index.ts'
import { scratch, temporaryDirectory } from '../../support/directory.ts'
import { run } from './support/in-process.ts'

const files = temporaryDirectory()
const at = (...names: string[]): string => join(files.path, ...names)
const [port = 0, peerPort = 0] = await steadyPorts(2)
for (const name of ['a', 'b']) await run(['certs', at(name), 'localhost'])
writeFileSync(at('empty'), '')
writeFileSync(at('text'), 'some text')
mkdirSync(at('restoring', '.incomplete'), { recursive: true })
mkdirSync(at('leveldb'))
writeFileSync(at('leveldb', 'CURRENT'), 'MANIFEST-000002\n')
writeFileSync(at('leveldb', 'MANIFEST-000002'), 'leveldb.BytewiseComparator')
const [key, otherKey] = ['ab'.repeat(32), 'cd'.repeat(32)]
await (await open(at('encrypted'), { encryptionKey: key })).close()
await (await open(at('plain'))).close()
const used = { url: `file://${at('used')}` }
const archived = await open(at('archived'), { archive: used })
await archived.flushArchive()
await archived.close()

const tls = { cert: at('a', 'cert.pem'), key: at('a', 'key.pem'), ca: at('a', 'ca.pem') }
const auth = { password: 'secret' }
const anywhere = { host: '0.0.0.0', advertise: `127.0.0.1:${port}` }
const archive = { url: `file://${at('archive')}` }
const member = { replication: { port: peerPort }, peers: [{ host: '127.0.0.1', port: peerPort }] }
const modes = {
  single: {},
  member,
  shard: { ...member, shards: { etcd_endpoints: [`http://127.0.0.1:${port}`] } }
} satisfies Record<string, Config>

/** Adds a port and a data directory, and merges the sections. */
function configOf(...parts: Config[]): Config {
  const whole: Record<string, object> = { server: { port: 0 }, storage: { data_dir: join(scratch(), 'data') } }
  for (const [section, keys] of parts.flatMap((part) => Object.entries(part)))
    whole[section] = Array.isArray(keys) ? keys : { ...whole[section], ...keys }
  return whole
}

function fileOf(config: Config): string {
  const file = join(scratch(), 'varve.yaml')
  writeFileSync(file, JSON.stringify(config, undefined, 1))
  return file
}

const check = (config: Config, ...flags: string[]) => run(['config', 'check', fileOf(config), ...flags])

/** The error of the start; empty if the server has started. */
const refusalOf = (config: Config): Promise<string> =>
  serve({ config }).then(
    (server) => server.close().then(() => ''),
    (error: Error) => error.message
  )

type Row = [sentence: string | RegExp, config: Config]

const ofAll: Row[] = [
  ['TLS needs both', { tls: { cert: tls.cert } }],
  ['TLS needs both', { tls: { key: tls.key } }],
  ['TLS needs both', { tls: { ca: tls.ca } }],
  ['TLS needs both', { tls: { client_auth: true } }],
  ['needs tls.ca', { tls: { cert: tls.cert, key: tls.key, client_auth: true } }],
  ['needs tls.mode require', { tls: { ...tls, client_auth: true, mode: 'prefer' } }],
  ['tls.cert cannot be read', { tls: { ...tls, cert: at('missing') } }],
  ['tls.key cannot be read', { tls: { ...tls, key: at('missing') } }],
  ['tls.ca cannot be read', { tls: { ...tls, ca: at('a') } }],
  ['no certificate and its private key', { tls: { ...tls, key: at('b', 'key.pem') } }],
  ['no certificate and its private key', { tls: { ...tls, cert: at('text') } }],
  ['auth.password_file cannot be read', { auth: { password_file: at('missing') } }],
  ['has 1 to 16384 bytes', { auth: { password_file: at('empty') } }],
  ['without spaces', { auth: { ...auth, user: 'two words' } }],
  ['must contain 32 bytes', { storage: { encryption_key_file: at('text') } }],
  ['printable ASCII', { http: { port: 0, rest: true, rest_token_file: at('text') } }],
  ['are both', { server: { port }, http: { port } }],
  ['storage.cache_size must be at most', { storage: { cache_size: '2TiB' } }],
  ['storage.history must be at most', { storage: { history: '2TiB' } }],
  ['archive.every must be at most', { archive: { ...archive, every: '2d' } }],
  ['needs archive.url', { archive: { restore_if_missing: true } }],
  ['needs archive.secret_access_key', { archive: { ...archive, access_key_id: 'id' } }],
  ['printable ASCII', { archive: { ...archive, access_key_id: 'ïd', secret_access_key: 'secret' } }],
  ['needs peers', { cluster: { join_token: 'join-1234' } }],
  ['needs peers', { cluster: { join_token_file: at('text') } }],
  [/no directory|not a directory/i, { storage: { data_dir: at('text') } }],
  [/no directory|not a directory/i, { storage: { data_dir: at('text', 'data') } }],
  ['bucket cannot be used', { archive: { url: `file://${at('text', 'archive')}`, restore_if_missing: true } }],
  ['was interrupted', { storage: { data_dir: at('restoring') } }],
  ['LevelDB', { storage: { data_dir: at('leveldb') } }],
  ['storage.encryption_key_file', { storage: { data_dir: at('encrypted') } }],
  [/key/, { storage: { data_dir: at('encrypted'), encryption_key: otherKey } }],
  [/encrypt/, { storage: { data_dir: at('plain'), encryption_key: key } }]
]

/** A member finds these only after its election, so the shard leaves them out to save time. */
const late: Row[] = [
  ['there is no directory', { server: { socket: at('missing', 'socket') } }],
  ['is not a socket', { server: { socket: at('text') } }]
]

const ofSingle: Row[] = [
  ['archive.restore_if_missing', { archive: used }],
  ['needs peers', { node: { role: 'follower' } }],
  ['needs peers', { replication: { advertise: 'n1:9100' } }],
  ['requires no password', { server: { host: '0.0.0.0' } }],
  ['requires no password', { server: { host: '0.0.0.0' }, storage: { data_dir: at('plain') } }],
  ['no address of this machine', { server: { host: '192.0.2.1' }, auth }],
  ['no address of this machine', { http: { host: '192.0.2.1', port: 0 } }]
]

const ofMembers: Row[] = [
  ['not for a cluster', { storage: { durability: 'interval' } }],
  ['set server.advertise', { server: { host: '0.0.0.0' }, auth, tls }],
  ['would not be encrypted', { server: anywhere, auth }],
  ['would not be encrypted', { server: anywhere, auth, tls: { cert: tls.cert, key: tls.key } }],
  ['would not be encrypted', { server: anywhere, auth, tls: { ...tls, mode: 'prefer' } }],
  ['server.port and replication.port are both', { server: { port: peerPort } }],
  ['server.port and server.cluster_port are both', { server: { port, cluster_port: port } }]
]

const rowsOf = (mode: keyof typeof modes, ...rows: Row[][]) => rows.flat().map((row) => [mode, ...row] as const)

test.each([
  ...rowsOf('single', ofAll, ofSingle, late),
  ...rowsOf('member', ofAll, ofMembers, late, [['requires no password', { server: anywhere, tls }]]),
  ...rowsOf('shard', ofAll, ofMembers, [['needs shards.etcd_key', { shards: { etcd_cert: tls.cert } }]])
])('%s: both refuse with %s', async (mode, sentence, keys) => {
  const config = configOf(modes[mode], keys)
  const { code, stdout, stderr } = await check(config, '--strict')
  expect([code, stdout]).toEqual([2, ''])
  expect(stderr).toMatch(sentence)
  const isLacking = /\bmissing\b/.test(JSON.stringify(keys)) || sentence === 'no address of this machine'
  expect(await check(config)).toMatchObject({ code: isLacking ? 0 : 2, stderr: expect.stringMatching(sentence) })
  expect(await refusalOf(config)).toMatch(sentence)
})

test.each<Config>([
  {},
  { server: { host: '0.0.0.0' }, auth },
  { storage: { cache_size: '1TiB', history: '1TiB' }, archive: { ...archive, every: '1d' } },
  { storage: { data_dir: at('encrypted'), encryption_key: key } },
  { server: { socket: at('new', 'socket') }, storage: { data_dir: at('new') } },
  { server: { port, cluster_port: port }, replication: { port } },
  { ...member, server: anywhere, auth, tls, storage: { durability: 'sync' } }
])('both accept configuration %#', async (keys) => {
  const config = configOf(keys)
  expect(await check(config)).toMatchObject({ code: 0 })
  expect(await refusalOf(config)).toBe('')
})

test('the check looks into the data directory, also while its server runs, and changes nothing', async () => {
  const storage = { data_dir: join(scratch(), 'data') }
  const exposed = configOf({ storage, server: { host: '0.0.0.0', port } })
  expect(await check(exposed)).toMatchObject({ code: 2 })
  expect(existsSync(storage.data_dir)).toBe(false)
  await using _server = await serve({ config: configOf({ storage, auth, server: { port } }) })
  const before = readdirSync(storage.data_dir)
  expect(await check(exposed)).toMatchObject({ code: 0, stderr: '' })
  expect(readdirSync(storage.data_dir)).toEqual(before)
})

test('the directory of a member needs peers', async () => {
  const storage = { data_dir: scratch() }
  {
    await using _server = await serve({ config: configOf(member, { storage }) })
    const stderr = 'The data directory was not checked, because a running process uses it.\n'
    expect(await check(configOf(member, { storage }))).toMatchObject({ code: 0, stderr })
  }
  expect(await check(configOf(member, { storage }))).toMatchObject({ code: 0, stderr: '' })
  expect(await check(configOf({ storage }))).toMatchObject({ code: 2, stderr: expect.stringContaining('needs peers') })
  expect(await refusalOf(configOf({ storage }))).toContain('needs peers')
})

test('all faults are reported, each with its line', async () => {
  const file = join(scratch(), 'varve.yaml')
  writeFileSync(file, 'node:\n  role: follower\ntls:\n  key: key.pem\n')
  const { stderr } = await run(['config', 'check', file])
  expect(stderr.split('\n').map((line) => line.split(' ')[0])).toEqual([`${file}:2:`, `${file}:4:`, ''])
})

test('the environment counts, as it does for a server', async () => {
  const file = fileOf(configOf({ node: { role: 'follower' } }))
  expect(await run(['config', 'check', file], { env: { VARVE_PEERS: '127.0.0.1:9101' } })).toMatchObject({ code: 0 })
})

test('only a member in a program can do without its TCP port', async () => {
  const config = configOf(member, { server: { tcp: false, socket: at('member.sock') } })
  expect(await check(config)).toMatchObject({ code: 2, stderr: expect.stringContaining('needs its TCP port') })
  expect(await refusalOf(config)).toBe('')
})

test('only a server in a program makes up a token for Redis over HTTP', async () => {
  const config = configOf({ http: { port: 0, rest: true } })
  expect(await check(config)).toMatchObject({ code: 2, stderr: expect.stringContaining('needs a token') })
  expect(await refusalOf(config)).toBe('')
})

test('a file for another machine passes, with a note of what is lacking here and was not checked', async () => {
  const config = configOf({
    auth: { password_file: at('missing') },
    tls: { cert: at('missing'), key: tls.key },
    storage: { data_dir: at('text') }
  })
  const { code, stderr } = await check(config)
  expect([code, ...stderr.split('\n')]).toEqual([
    0,
    expect.stringMatching(/^On this machine, varve serve refuses this: .*auth.password_file cannot be read: ENOENT/),
    expect.stringMatching(/^On this machine, varve serve refuses this: .*tls.cert cannot be read: ENOENT/),
    'The files of these settings were not checked: auth.password_file, tls.cert, tls.key.',
    ''
  ])
})

test.each<Row>([
  ['despite cluster.writes', { cluster: { writes: 'forward' } }],
  ['despite server.advertise', { server: { advertise: 'n1:9000' } }],
  ['despite shards.move_rate', { shards: { move_rate: '2MiB' } }],
  ['no archive, despite archive.keep', { archive: { keep: '1d' } }],
  ['connections without TLS are accepted', { tls: { ...tls, mode: 'allow' } }]
])('both warn: %s', async (sentence, keys) => {
  const config = configOf(keys)
  expect(await check(config)).toMatchObject({ code: 0, stderr: expect.stringMatching(sentence) })
  const warnings: string[] = []
  const logger = { info() {}, error() {}, warn: (line: string) => void warnings.push(line) }
  await (await serve({ config, logger })).close()
  expect(warnings.join()).toMatch(sentence)
})

const peer = (host: string, port = 9101) => ({ host, port })

test.each<Row>([
  ['twice', { peers: [peer('127.0.0.1'), peer('127.0.0.1')] }],
  ['is this node', { peers: [peer('localhost', 9100), peer('127.0.0.1')] }],
  ['would not be encrypted', { peers: [peer('192.0.2.1')] }],
  ['Unless its data has users', { peers: [peer('192.0.2.1')], server: anywhere, tls }]
])('the check warns of what depends on the other members: %s', async (sentence, keys) => {
  expect(await check(configOf(keys))).toMatchObject({ code: 0, stderr: expect.stringMatching(sentence) })
})
