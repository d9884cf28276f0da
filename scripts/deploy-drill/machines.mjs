// The machines of the drill: Debian containers with their own systemd, on an isolated network.
import { spawn } from 'node:child_process'
import { createCipheriv } from 'node:crypto'
import { appendFileSync, existsSync, mkdirSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { output, run } from '../support/project.mjs'

export class DrillError extends Error {}

/** Runs a system command, and returns its output. Throws if it fails. */
export function sh(command, ...args) {
  const printed = output(command, args, { stdio: ['ignore', 'pipe', 'inherit'] })
  if (printed === undefined) throw new DrillError(`${command} ${args.join(' ')} failed`)
  return printed.trim()
}

const packages = 'systemd,systemd-sysv,dbus,curl,ca-certificates,xfsprogs,libstdc++6,libatomic1'

const unit = `[Unit]
Description=First boot
After=network.target
[Service]
Type=exec
ExecStart=/drill/first-boot.sh
RemainAfterExit=yes
`

/**
 * Creates the Debian root directory if it does not exist, which takes minutes. The machines do not change it: they
 * write to an overlay in memory.
 */
export function ensureRoot(directory) {
  const done = `${directory}.done`
  if (existsSync(done) && readFileSync(done, 'utf8') === packages) return
  console.log('drill: installing Debian 12 for the machines …')
  rmSync(directory, { recursive: true, force: true })
  mkdirSync(directory, { recursive: true })
  const args = ['--variant=minbase', `--include=${packages}`, 'bookworm', directory]
  if (run('debootstrap', args, { stdio: ['ignore', 'ignore', 'inherit'] }) !== 0)
    throw new DrillError('debootstrap failed')
  const units = join(directory, 'etc', 'systemd', 'system')
  writeFileSync(join(units, 'first-boot.service'), unit)
  mkdirSync(join(units, 'multi-user.target.wants'), { recursive: true })
  sh('ln', '-s', '../first-boot.service', join(units, 'multi-user.target.wants', 'first-boot.service'))
  writeFileSync(done, packages)
}

/** One network namespace for each address, connected by a bridge. There is no connection to the outside. */
export class Network {
  #names = []

  constructor(prefix, addresses) {
    const hub = this.#add(`${prefix}-hub`)
    sh('ip', '-n', hub, 'link', 'add', 'br0', 'type', 'bridge')
    sh('ip', '-n', hub, 'link', 'set', 'br0', 'up')
    this.paths = addresses.map((address, i) => {
      const name = this.#add(`${prefix}-${i + 1}`)
      sh('ip', '-n', hub, 'link', 'add', `v${i}`, 'type', 'veth', 'peer', 'name', 'host0', 'netns', name)
      sh('ip', '-n', hub, 'link', 'set', `v${i}`, 'master', 'br0', 'up')
      sh('ip', '-n', name, 'address', 'add', `${address}/20`, 'dev', 'host0')
      for (const device of ['lo', 'host0']) sh('ip', '-n', name, 'link', 'set', device, 'up')
      return `/run/netns/${name}`
    })
  }

  #add(name) {
    sh('ip', 'netns', 'add', name)
    this.#names.push(name)
    return name
  }

  close() {
    for (const name of this.#names) output('ip', ['netns', 'delete', name])
  }
}

const volumeMebibytes = 320

/** A block device that reads as a new encrypted volume of EBS does: as pseudorandom bytes. */
export class Volume {
  #path
  #bytes

  constructor(path, seed) {
    this.#path = path
    const cipher = createCipheriv('aes-128-ctr', Buffer.alloc(16, seed), Buffer.alloc(16))
    this.#bytes = () => cipher.update(Buffer.alloc(2 ** 20))
    this.#append(volumeMebibytes)
    this.device = sh('losetup', '--find', '--show', path)
  }

  #append(mebibytes) {
    for (let i = 0; i < mebibytes; i++) appendFileSync(this.#path, this.#bytes())
  }

  grow(mebibytes) {
    this.#append(mebibytes)
    sh('losetup', '--set-capacity', this.device)
  }

  #overwriteStart(bytes) {
    writeFileSync(this.device, bytes, { flag: 'r+', flush: true })
  }

  /** Overwrites the superblock. The volume then looks like a new one. */
  damage() {
    this.#overwriteStart(this.#bytes().subarray(0, 4_096))
  }

  /** Writes the bytes by which about one new volume in 1800 passes for a disk of an Atari. */
  resemblePartitionTable() {
    const sector = Buffer.alloc(512)
    sector.writeUInt32BE(4_096, 0x1c2)
    sector.write('\x01GEM', 0x1c6, 'latin1')
    sector.writeUInt32BE(2, 0x1ca)
    sector.writeUInt32BE(1_000, 0x1ce)
    this.#overwriteStart(sector)
    if (sh('blkid', '--probe', '--output=value', '--match-tag=PTTYPE', this.device) !== 'atari')
      throw new DrillError('blkid does not find the partition table')
  }

  checksum() {
    return sh('cksum', this.device)
  }

  close() {
    output('losetup', ['--detach', this.device])
  }
}

/**
 * Creates a control group below that of this process, in each hierarchy that systemd uses. Machines in the same group
 * would share the groups of their services, and remove them from each other.
 */
function createControlGroups(name) {
  const own = readFileSync('/proc/self/cgroup', 'utf8')
  const hierarchies = { '': '', unified: '', systemd: 'name=systemd' }
  const groups = Object.entries(hierarchies).flatMap(([mount, controller]) => {
    const path = new RegExp(`^\\d+:${controller}:(.*)$`, 'm').exec(own)?.[1] ?? ''
    const parent = join('/sys/fs/cgroup', mount, path)
    if (!existsSync(join(parent, 'cgroup.procs'))) return []
    mkdirSync(join(parent, name))
    return join(parent, name)
  })
  if (groups.length === 0) console.log('drill: the machines share a control group, so a service may fail to start')
  return groups
}

export class Machine {
  #child
  #ended

  constructor({ name, root, network, volume, shared, account, out }) {
    mkdirSync(out, { recursive: true })
    writeFileSync(join(out, 'name'), name)
    this.out = out
    this.name = name
    const console = openSync(join(out, 'console.log'), 'a')
    const binds = [
      `--bind-ro=${shared}:/drill`,
      `--bind=${account}:/drill-account`,
      `--bind=${out}:/drill-out`,
      `--bind=${volume.device}`
    ]
    const place = [
      `--directory=${root}`,
      '--volatile=overlay',
      `--machine=${name}`,
      `--network-namespace-path=${network}`
    ]
    const groups = createControlGroups(`varve-drill-${process.pid}-${basename(out)}`)
    const inGroups = 'while [ "$1" != -- ]; do echo $$ >"$1/cgroup.procs"; shift; done; shift; exec "$@"'
    const command = ['systemd-nspawn', '--boot', '--register=no', '--keep-unit', ...place, ...binds]
    this.#child = spawn('sh', ['-ec', inGroups, 'sh', ...groups, '--', ...command], {
      stdio: ['ignore', console, console]
    })
    this.#ended = new Promise((resolve) => this.#child.once('exit', resolve)).then(() => {
      for (const group of groups) run('find', [group, '-type', 'd', '-delete'])
    })
  }

  /** The id of the machine's first process, as the host sees it; undefined unless the machine runs. */
  get init() {
    return output('ps', ['-o', 'pid=', '--ppid', String(this.#child.pid)])?.match(/\d+/)?.[0]
  }

  /** Runs a command in the machine. Returns its output, or undefined if it fails. */
  ask(...command) {
    const { init } = this
    if (!init) return undefined
    return output('nsenter', ['--target', init, '--all', '--root', '--wd', ...command], {
      stdio: ['ignore', 'pipe', 'pipe']
    })
  }

  log(name) {
    const path = join(this.out, name)
    return existsSync(path) ? readFileSync(path, 'utf8') : ''
  }

  /** Shuts the machine down in an orderly way, as EC2 does when an instance is stopped. */
  async stop() {
    this.#child.kill('SIGTERM')
    const timer = setTimeout(() => this.#child.kill('SIGKILL'), 60_000)
    await this.#ended
    clearTimeout(timer)
  }
}
