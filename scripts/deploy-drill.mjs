// Tests the first boot of the nodes on EC2 without EC2. Three Debian containers run the user data of the Terraform
// module, with replacements for the AWS CLI and the metadata service. Their network namespaces have no connection to
// the outside.
//
//   node scripts/deploy-drill.mjs [--artefact=FILE] [--keep]
//
// The volumes begin as random bytes. deploy.sh brings the cluster up, and then works with it while a node is stopped. A
// replaced node must find its data on the old volume, and must leave a damaged volume untouched. At the end the
// cluster is restored to an earlier moment of its archive.
//
// --artefact is an archive that scripts/artefact.mjs has created for this processor; by default the drill creates one
// with the addon in build/Release. The Debian root directory is kept in .cache/, or in the directory VARVE_CHECK_CACHE.
// Exits with 77 if this machine lacks something that the drill needs.
import { createHash } from 'node:crypto'
import { copyFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { renderUserData, sampleAddresses, sampleValues } from './deploy-check/user-data.mjs'
import { Account, archiveUrl } from './deploy-drill/account.mjs'
import { DrillError, ensureRoot, Machine, Network, sh, Volume } from './deploy-drill/machines.mjs'
import { helpIfAsked } from './support/help.mjs'
import { exitNotThere, inRoot, output, run } from './support/project.mjs'
import { reportSkip } from './support/skips.mjs'

helpIfAsked(import.meta.url)

const bootMs = 180_000
const { values: options } = parseArgs({
  options: { artefact: { type: 'string' }, keep: { type: 'boolean', default: false } }
})
const cache = process.env.VARVE_CHECK_CACHE || inRoot('.cache')
const root = join(cache, 'debian-12')
const work = mkdtempSync(join(tmpdir(), 'varve-drill-'))
const shared = join(work, 'shared')
const names = ['node1', 'node2', 'node3']

/** The reason why the drill cannot run on this machine, or undefined. */
function obstacle() {
  if (process.getuid?.() !== 0) return 'needs root'
  const missing = ['systemd-nspawn', 'debootstrap', 'losetup', 'ip', 'nsenter'].find(
    (tool) => output('which', [tool]) === undefined
  )
  if (missing !== undefined) return `needs ${missing}`
  if (output('losetup', ['--find']) === undefined) return 'needs loop devices'
  const probe = `varve-probe-${process.pid}`
  if (output('ip', ['netns', 'add', probe]) === undefined) return 'needs network namespaces'
  output('ip', ['netns', 'delete', probe])
  return undefined
}

function makeArtefact() {
  if (options.artefact !== undefined) return options.artefact
  const path = join(work, 'varve.tar.gz')
  const args = [`--arch=${process.arch}`, `--addon=${inRoot('build', 'Release', 'varve.node')}`, `--out=${path}`]
  if (run(process.execPath, [inRoot('scripts', 'artefact.mjs'), '--allow-older-node', ...args]) !== 0)
    throw new DrillError('there is no artefact')
  return path
}

/** Fills the directory that the machines see as /drill. */
function fillShared(volumes, account) {
  mkdirSync(shared)
  const artefact = account.pathOf(sampleValues(1).artefact_url)
  copyFileSync(makeArtefact(), artefact)
  for (const name of ['bin/aws', 'metadata.mjs', 'first-boot.sh'])
    copyFileSync(inRoot('scripts', 'deploy-drill', name), join(shared, basename(name)))
  // The metadata service needs Node.js, with its libraries, before the user data has unpacked the archive.
  mkdirSync(join(shared, 'runtime'))
  sh('tar', '-xzf', artefact, '-C', join(shared, 'runtime'), '--exclude=lib/varve')
  const artefactSha256 = createHash('sha256').update(readFileSync(artefact)).digest('hex')
  for (const [i, name] of names.entries()) {
    const values = sampleValues(i + 1, { artefact_sha256: artefactSha256, archive_url: archiveUrl })
    writeFileSync(join(shared, `user-data-${name}`), renderUserData(values))
    writeFileSync(join(shared, `volume-${name}`), `${values.volume_id} ${volumes[i].device}\n`)
  }
}

async function until(what, holds, machines) {
  const began = Date.now()
  while (!holds()) {
    const failed = machines.find((machine) => /^exit code [^0]/m.test(machine.log('first-boot.log')))
    if (failed) throw new DrillError(`the user data of ${failed.name} failed:\n${failed.log('first-boot.log')}`)
    if (Date.now() - began > bootMs)
      throw new DrillError(`not in ${bootMs / 1000} s: ${what}\n${machines.map(logsOf).join('\n')}`)
    await sleep(500)
  }
  console.log(`drill: ${what}, after ${((Date.now() - began) / 1000).toFixed(1)} s`)
}

function logsOf(machine) {
  const journal = machine.ask(
    'journalctl',
    '--no-pager',
    '--lines=30',
    '--unit=varve',
    '--unit=varve-secrets',
    '--unit=var-lib-varve.mount'
  )
  return `--- ${machine.name}\n${machine.log('first-boot.log')}\n${journal ?? machine.log('console.log').slice(-2000)}`
}

function expectAnswer(machine, command, expected) {
  const answer = machine.ask('varve-admin', ...command)?.trim()
  if (answer !== expected)
    throw new DrillError(
      `${machine.name}: ${command.join(' ')} answered ${answer}, not ${expected}\n${logsOf(machine)}`
    )
  console.log(`drill: ${machine.name}: ${command.join(' ')}: ${answer}`)
}

const isSetUp = (machine) => /^exit code 0$/m.test(machine.log('first-boot.log'))
const answers = (machine) => machine.ask('varve-admin', 'ping')?.startsWith('PONG')

function prepare(open) {
  ensureRoot(root)
  const volumes = names.map((name, i) => open(new Volume(join(work, `${name}.img`), i)))
  volumes[1].resemblePartitionTable()
  const account = new Account(join(work, 'account'), names)
  fillShared(volumes, account)
  const network = open(new Network(`varve-drill-${process.pid}`, sampleAddresses))
  const machines = []
  let boots = 0
  /** Gives a node a new machine. */
  const boot = async (i) => {
    await machines[i]?.stop()
    const own = {
      name: names[i],
      network: network.paths[i],
      volume: volumes[i],
      out: join(work, `${names[i]}-${++boots}`)
    }
    machines[i] = open(new Machine({ ...own, root, shared, account: account.directory }))
  }
  const expectDeploy = (line, code, pattern, input) => {
    const { status, text } = account.deploy(machines, line.split(' '), input)
    console.log(`drill: deploy.sh ${line}\n${text.trimEnd().replace(/^/gm, '  ')}`)
    if (status !== code || !pattern.test(text))
      throw new DrillError(
        `expected exit code ${code}, not ${status}, and ${pattern}\n${machines.map(logsOf).join('\n')}`
      )
  }
  return { volumes, account, machines, boot, expectDeploy }
}

async function firstBoot({ machines, boot, expectDeploy }) {
  for (const i of names.keys()) await boot(i)
  await until('the user data has run on all nodes', () => machines.every(isSetUp), machines)
  if (machines.some(answers)) throw new DrillError('a node serves without its secret')
  expectDeploy('apply', 0, /All nodes serve/)
  expectDeploy('test', 0, /The cluster works/)
  expectAnswer(machines[1], ['set', 'city', 'Vienna'], 'OK')
}

async function stoppedNode({ machines, expectDeploy }) {
  await machines[0].stop()
  expectAnswer(machines[2], ['get', 'city'], 'Vienna')
  expectDeploy('status', 1, /^node1 .*SSM does not reach it.*active {2}leader/s)
  expectDeploy('ssh leader', 0, /leader is node[23]/)
}

async function replacedNode({ volumes, machines, boot }) {
  await boot(0)
  await until('a new node1 with the old volume answers PING', () => answers(machines[0]), machines)
  if (machines[0].log('first-boot.log').includes('Formatting'))
    throw new DrillError('node1 formatted a volume that had data')
  expectAnswer(machines[0], ['get', 'city'], 'Vienna')

  const size = () => Number(machines[0].ask('stat', '--file-system', '--format=%b', '/var/lib/varve'))
  const before = size()
  volumes[0].grow(64)
  machines[0].ask('systemctl', 'start', 'varve-grow')
  await until('the file system has grown with its volume', () => size() > before, machines)
}

async function damagedVolume({ volumes, account, machines, boot, expectDeploy }) {
  await machines[2].stop()
  volumes[2].damage()
  const before = volumes[2].checksum()
  await boot(2)
  await until(
    'the user data of a node with a damaged volume ends',
    () => /^exit code/m.test(machines[2].log('first-boot.log')),
    []
  )
  expectDeploy('apply', 1, /was formatted before.*The setup of node3 has failed/s)
  await machines[2].stop()
  if (volumes[2].checksum() !== before) throw new DrillError('node3 wrote to its damaged volume')

  rmSync(account.pathOf(sampleValues(3).volume_record))
  await boot(2)
  await until('without the record, node3 formats the volume', () => isSetUp(machines[2]), machines)
  expectDeploy('apply', 0, /All nodes serve/)
  expectAnswer(machines[2], ['get', 'city'], 'Vienna')
  expectDeploy('status', 0, /^node3 .*follower/m)
}

function restoredMoment({ machines, expectDeploy }) {
  const time = new Date().toISOString()
  expectAnswer(machines[1], ['set', 'city', 'Graz'], 'OK')
  expectDeploy(`restore --time ${time}`, 0, /The backup is restored/, 'varve\n')
  expectAnswer(machines[2], ['get', 'city'], 'Vienna')
}

async function drill(open) {
  const cluster = prepare(open)
  for (const step of [firstBoot, stoppedNode, replacedNode, damagedVolume, restoredMoment]) await step(cluster)
}

const reason = obstacle()
if (reason !== undefined) {
  reportSkip('deploy drill', reason)
  process.exit(exitNotThere)
}
const opened = []
const open = (thing) => {
  opened.push(thing)
  return thing
}
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => void close().then(() => process.exit(1)))

async function close() {
  await Promise.all(opened.map((thing) => thing.stop?.()))
  for (const thing of opened.toReversed()) thing.close?.()
  if (options.keep) console.log(`drill: logs are in ${work}`)
  else rmSync(work, { recursive: true, force: true })
}

try {
  await drill(open)
  console.log('drill: passed')
} catch (error) {
  if (!(error instanceof DrillError)) throw error
  console.error(`drill: ${error.message}`)
  process.exitCode = 1
} finally {
  await close()
}
