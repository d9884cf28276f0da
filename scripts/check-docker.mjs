// Checks the Docker image and the three nodes of docker-compose.yml, also while nodes are killed. It uses its own
// Compose project and volumes, and the ports 9000 to 9008 of this machine.
//
//   node scripts/check-docker.mjs            first builds the image from a package, and then from the sources
//   node scripts/check-docker.mjs --built    uses the existing image "varve"
//   node scripts/check-docker.mjs --shards   checks only compose.shards.yml
//
// An engine that reaches no registry needs local images of Node.js and etcd: name them in VARVE_BASE_IMAGE and
// VARVE_ETCD_IMAGE.
//
// Exits with 77 if no Docker engine answers.
import { chmodSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { checkAlone } from './docker-check/alone.mjs'
import { HostLoad, NetworkLoad } from './docker-check/load.mjs'
import { checkShards, shardFiles } from './docker-check/shards.mjs'
import { CheckError, counts, docker, expect, project, until } from './docker-check/tools.mjs'
import { makeCertificates } from './support/certificates.mjs'
import { baseImage, buildImage } from './support/docker-image.mjs'
import { helpIfAsked } from './support/help.mjs'
import { exitNotThere, inRoot, output, run } from './support/project.mjs'
import { reportSkip } from './support/skips.mjs'

helpIfAsked(import.meta.url)

const ports = [9000, 9001, 9002]
const healthySecondsMax = 20
const layersBytesMax = 30e6
const writesBetween = 200

/** A command of scripts/docker.mjs, as npm runs it. */
function script(env, ...args) {
  const began = performance.now()
  const variables = { COMPOSE_PROJECT_NAME: project, ...env }
  if (run(process.execPath, [inRoot('scripts', 'docker.mjs'), ...args], { env: variables }) !== 0)
    throw new CheckError(`docker.mjs ${args.join(' ')} failed`)
  return (performance.now() - began) / 1000
}

/** The id of a node's container. Versions of Docker Compose differ in how they join the parts of its name. */
const containerOf = (id) => docker('ps', '--all', '--quiet', '--filter', `name=^${project}[-_]varve${id}[-_]1$`)

/** Sends lines of the line protocol, as nc does, and returns the reply; undefined if the connection fails. */
function talk(port, session) {
  return new Promise((resolve) => {
    let reply = ''
    const socket = connect({ host: '127.0.0.1', port })
    socket.on('data', (chunk) => {
      reply += chunk
    })
    socket.on('error', () => resolve(undefined))
    socket.on('close', () => resolve(reply))
    socket.end(session)
  })
}

/** The image of the second build stays for the other checks. */
function checkBuilds() {
  const { version } = JSON.parse(readFileSync(inRoot('package.json'), 'utf8'))
  script({}, 'build')
  expect('the image of a package runs', docker('run', '--rm', 'varve', '--version').includes(version))
  if (!buildImage(inRoot())) throw new CheckError('"docker build -t varve ." failed')
}

function checkImage() {
  // BuildKit does not list the base among the images.
  if (output('docker', ['image', 'inspect', baseImage]) === undefined) docker('pull', baseImage)
  const sizes = docker('history', '--human=false', '--format', '{{.Size}} {{.CreatedBy}}', 'varve').split('\n')
  const base = docker('history', '--quiet', baseImage).split('\n').length
  const bytes = sizes.slice(0, -base).reduce((sum, line) => sum + Number(line.split(' ', 1)[0]), 0)
  expect(
    `the layers of varve have at most ${layersBytesMax / 1e6} MB`,
    bytes <= layersBytesMax,
    `${(bytes / 1e6).toFixed(1)} MB`
  )
}

function checkHardening() {
  const format = '{{.Config.User}} {{.HostConfig.ReadonlyRootfs}} {{.HostConfig.CapDrop}} {{.HostConfig.SecurityOpt}}'
  for (const id of [1, 2, 3]) {
    const told = docker('inspect', '--format', format, containerOf(id))
    expect(
      `node ${id} has no root, no writable image, no capabilities`,
      told === '1000:1000 true [ALL] [no-new-privileges:true]',
      told
    )
    const held = docker('exec', containerOf(id), 'grep', '-c', '^Cap.*:\t0*$', '/proc/1/status')
    expect(`the kernel knows of no capabilities of node ${id}`, held === '5')
  }
}

/** The first steps of the documentation: writes on one node, and reads from the others. */
async function checkSession() {
  const [, lines, replies] = /^\$ printf '(.*)' \| nc localhost 9000\n([^`]*)/m.exec(
    readFileSync(inRoot('README.md'), 'utf8')
  )
  expect('the lines of the README', (await talk(9000, lines.replaceAll('\\n', '\n'))) === replies)
  expect('PUT on port 9000', (await talk(9000, 'PUT test value\n')) === '+OK\n')
  for (const port of [9001, 9002]) expect(`GET on port ${port}`, (await talk(port, 'GET test\n')) === 'value\n')
  expect('PUT on port 9002, which need not lead', (await talk(9002, 'PUT test again\n')) === '+OK\n')
}

const serves = async (port) => (await talk(port, 'GET test\n')) === 'again\n'

async function checkKills() {
  const loads = [new HostLoad(ports), new NetworkLoad(`${project}_default`)]
  const all = () => loads.reduce((sum, { errors }) => sum + errors.length, 0)
  const goesOn = (what) => {
    const before = loads.map(({ acknowledged }) => acknowledged)
    const isFurther = () => all() > 0 || loads.every((load, i) => load.acknowledged >= before[i] + writesBetween)
    return until(`${writesBetween} more writes of each program ${what}`, isFurther)
  }
  await goesOn('at the beginning')
  for (const id of [1, 2, 3]) {
    docker('kill', containerOf(id))
    const ms = await goesOn(`without node ${id}`)
    docker('start', containerOf(id))
    await until(`node ${id} serves again`, () => serves(ports[id - 1]))
    console.log(
      `docker: node ${id} was killed; ${writesBetween} more writes of each program took ${(ms / 1000).toFixed(1)} s`
    )
  }
  await goesOn('at the end')
  await Promise.all(loads.map((load) => load.end()))
  const [host, network] = loads
  for (const [name, { acknowledged, errors }] of [
    ['this machine', host],
    ['the network of the containers', network]
  ])
    expect(`programs of ${name} see no error`, errors.length === 0, [`${acknowledged} writes`, ...errors].join('; '))
  expect('nothing is lost that they wrote', (await host.missingAt(9001)) === 0 && network.missing === 0)
  return host
}

async function checkRestart(load) {
  docker('kill', ...[1, 2, 3].map(containerOf))
  docker('start', ...[1, 2, 3].map(containerOf))
  const ms = await until('all nodes serve again', async () => (await Promise.all(ports.map(serves))).every(Boolean))
  const missing = await Promise.all(ports.map((port) => load.missingAt(port)))
  expect(
    'all were killed and started, and all data is there',
    missing.every((count) => count === 0),
    `after ${(ms / 1000).toFixed(1)} s`
  )
  docker('stop', ...[1, 2, 3].map(containerOf))
  const codes = docker('inspect', '--format', '{{.State.ExitCode}}', ...[1, 2, 3].map(containerOf))
  expect('they stop with exit code 0', codes === '0\n0\n0')
}

/** Checks the same nodes with TLS and a password. */
async function checkSecure(work) {
  const certificates = join(work, 'certs')
  makeCertificates(certificates, ['localhost', '127.0.0.1', 'varve1', 'varve2', 'varve3'])
  const password = join(certificates, 'password')
  writeFileSync(password, 'a password of this check')
  for (const name of ['password', 'key.pem']) chmodSync(join(certificates, name), 0o644)
  const files = { COMPOSE_FILE: 'docker-compose.yml:compose.secure.yml', VARVE_CERTS: certificates }
  script(files, 'up')
  const varve = (env, ...args) =>
    output(process.execPath, [inRoot('dist', 'server', 'cli.js'), ...args, '--ca', join(certificates, 'ca.pem')], {
      env: { ...process.env, ...env }
    })
  const login = { VARVE_PASSWORD_FILE: password }
  expect(
    'with TLS, a node takes a write',
    varve(login, 'set', 'a', '1', '--port', '9001', '--user', 'default') === 'OK\n'
  )
  expect('and another one has it', varve(login, 'get', 'a', '--port', '9002', '--user', 'default') === '1\n')
  expect('but not for strangers', varve({}, 'get', 'a', '--port', '9002') === undefined)
  script(files, 'down', '--volumes')
}

const obstacle = () => {
  if (output('docker', ['version'], { stdio: ['ignore', 'pipe', 'ignore'] }) === undefined)
    return 'no Docker engine answers'
  return undefined
}

async function check(work) {
  for (const port of ports)
    if ((await talk(port, 'QUIT\n')) !== undefined)
      throw new CheckError(`port ${port} of this machine is taken: stop what listens there`)
  if (!process.argv.includes('--built')) checkBuilds()
  await checkShards(work, script, containerOf)
  if (process.argv.includes('--shards')) return
  checkImage()
  const seconds = script({}, 'up')
  expect(`all nodes are healthy within ${healthySecondsMax} s`, seconds <= healthySecondsMax, `${seconds.toFixed(1)} s`)
  checkHardening()
  await checkSession()
  await checkRestart(await checkKills())
  script({}, 'down', '--volumes')
  await checkSecure(work)
  await checkAlone()
}

const reason = obstacle()
if (reason !== undefined) {
  reportSkip('docker', reason)
  process.exit(exitNotThere)
}
const work = mkdtempSync(join(tmpdir(), 'varve-check-docker-'))

function cleanUp() {
  const left = output('docker', ['ps', '--all', '--quiet', '--filter', `name=^${project}-alone$`])?.trim()
  if (left) output('docker', ['rm', '--force', '--volumes', left])
  run(process.execPath, [inRoot('scripts', 'docker.mjs'), 'down', '--volumes'], {
    env: { COMPOSE_PROJECT_NAME: project, COMPOSE_FILE: shardFiles }
  })
  rmSync(work, { recursive: true, force: true })
}

for (const signal of ['SIGINT', 'SIGTERM'])
  process.once(signal, () => {
    cleanUp()
    process.exit(1)
  })
try {
  await check(work)
} catch (error) {
  if (!(error instanceof CheckError)) throw error
  expect(error.message, false)
  run(process.execPath, [inRoot('scripts', 'docker.mjs'), 'logs', '--tail=30'], {
    env: { COMPOSE_PROJECT_NAME: project, COMPOSE_FILE: shardFiles }
  })
} finally {
  cleanUp()
}
if (process.env.VARVE_TEST_SUMMARY) writeFileSync(process.env.VARVE_TEST_SUMMARY, `${JSON.stringify(counts)}\n`)
console.log(`\n${counts.passed} passed, ${counts.failed} failed`)
process.exitCode = counts.failed > 0 ? 1 : 0
