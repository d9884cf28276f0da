// Checks compose.shards.yml on top of a cluster that has data, and then with TLS and a password.
import { join } from 'node:path'
import { makeDocumentedCertificates } from '../support/certificates.mjs'
import { inRoot, output } from '../support/project.mjs'
import { docker, expect, project, until } from './tools.mjs'

export const shardFiles = 'docker-compose.yml:compose.shards.yml'
/** Each is in another third of the slots. */
const keys = ['a', 'b', 'c']

const commandWith =
  (env, ...flags) =>
  (...args) =>
    output(
      process.execPath,
      [inRoot('dist', 'server', 'cli.js'), ...args, '--host', '127.0.0.1', '--port', '9001', ...flags],
      { env: { ...process.env, ...env } }
    )
const statusBy = (varve) => JSON.parse(varve('shards', 'status', '--json') ?? '{}')
const hasKeys = (varve) => keys.every((key) => varve('get', key) === `${key}\n`)

function expectBalance(title, varve) {
  const { shards = [], etcd, map } = statusBy(varve)
  const slots = shards
    .map(({ slotCount }) => slotCount)
    .sort()
    .join()
  expect(title, slots === '5461,5461,5462' && etcd.isAvailable, slots)
  return JSON.stringify(map?.ranges)
}

export async function checkShards(work, script, containerOf) {
  const plain = { COMPOSE_FILE: shardFiles }
  const varve = commandWith({})
  script({}, 'up')
  for (const key of keys) varve('set', key, key)
  script(plain, 'up')
  const ranges = expectBalance('a cluster grows to three balanced shards', varve)
  expect('they have its keys', hasKeys(varve))
  script(plain, 'up')
  expect('a second run of the job moves nothing', JSON.stringify(statusBy(varve).map?.ranges) === ranges)
  const format = '{{.Config.User}} {{.HostConfig.ReadonlyRootfs}} {{.HostConfig.CapDrop}} {{.HostConfig.SecurityOpt}}'
  const settings = docker('inspect', '--format', format, ...[1, 4, 9].map(containerOf)).split('\n')
  expect('the added nodes are locked down like the first', new Set(settings).size === 1)
  docker('kill', docker('ps', '--quiet', '--filter', `name=^${project}[-_]etcd`), ...[1, 4, 7].map(containerOf))
  await until('all keys are served without etcd and one node of each shard', () => hasKeys(varve))
  // A killed container closes no connection in time, so its absence may show only when a request times out.
  const ms = await until('the status says that etcd is away', () => statusBy(varve).etcd?.isAvailable === false)
  expect('the status says that etcd is away', true, `after ${(ms / 1000).toFixed(1)} s`)
  script(plain, 'down', '--volumes')
  checkSecure(work, script)
}

function checkSecure(work, script) {
  makeDocumentedCertificates('shard-certs', work)
  const certificates = join(work, 'shard-certs')
  const files = { COMPOSE_FILE: `${shardFiles}:compose.shards.secure.yml`, VARVE_CERTS: certificates }
  const tls = ['--ca', join(certificates, 'ca.pem')]
  const varve = commandWith({ VARVE_PASSWORD_FILE: join(certificates, 'password') }, ...tls, '--user', 'default')
  script(files, 'up')
  expectBalance('with TLS, three shards are balanced', varve)
  for (const key of keys) varve('set', key, key)
  expect('each of them takes a write', hasKeys(varve))
  expect('but not without a login', commandWith({}, ...tls)('set', 'a', '1') === undefined)
  script(files, 'down', '--volumes')
}
