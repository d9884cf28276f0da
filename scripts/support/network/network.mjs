// Network: gives each member its own network namespace, connected to one bridge, so that iptables can cut single
// directions between members. The clients run at the bridge; only `silence` cuts their traffic.
//
//   10.77.0.1, .2, .3 (e0 of varve-<pid>-1, …)  ─veth─  bridge of varve-<pid>-0, 10.77.0.254
import { execFileSync, spawn } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { memberConfig, spawnVarve } from '../servers.mjs'

/**
 * @typedef {import('node:child_process').ChildProcess} ChildProcess
 * @typedef {{ at: number, from: number }} Cut Member `at` does not receive packets from member `from`.
 *
 * @typedef {object} NetworkMember
 * @property {number} id
 * @property {string} directory
 * @property {readonly number[]} peers The machines on which it looks for the cluster.
 * @property {Record<string, object>} sections
 */

const asker = join(import.meta.dirname, 'ask.mjs')
/** @type {(command: string, ...args: string[]) => Buffer} */
const run = (command, ...args) => execFileSync(command, args, { stdio: 'pipe' })

/** Whether this process can create namespaces and use iptables. It tries, because containers often lack the rights. */
export function canPart() {
  if (process.getuid?.() !== 0) return false
  const name = `varve-${process.pid}-try`
  try {
    run('ip', 'netns', 'add', name)
  } catch {
    return false
  }
  try {
    run('ip', '-n', name, 'link', 'add', 'e0', 'type', 'veth', 'peer', 'name', 'e1')
    run('ip', 'netns', 'exec', name, 'iptables', '-A', 'INPUT', '-s', '10.77.0.1', '-j', 'DROP')
    return true
  } catch {
    return false
  } finally {
    run('ip', 'netns', 'del', name)
  }
}

export class Network {
  #names
  #track
  #asker
  /** @type {Map<number, (answer: string) => void>} */
  #asked = new Map()
  #lastId = 0

  /**
   * Creates the namespaces of members 1 to `count`.
   *
   * @param {number} count
   * @param {(child: ChildProcess) => unknown} [track] Gets each new process, so that a test can end it after a failure.
   */
  constructor(count, track = () => {}) {
    this.#track = track
    this.#names = Array.from({ length: count + 1 }, (_, i) => `varve-${process.pid}-${i}`)
    for (const name of this.#names) run('ip', 'netns', 'add', name)
    const [hub = ''] = this.#names
    run('ip', '-n', hub, 'link', 'add', 'bridge', 'type', 'bridge')
    run('ip', '-n', hub, 'link', 'set', 'bridge', 'up')
    run('ip', '-n', hub, 'link', 'set', 'lo', 'up')
    run('ip', '-n', hub, 'addr', 'add', '10.77.0.254/24', 'dev', 'bridge')
    for (let member = 1; member <= count; member++) {
      const name = this.#nameOf(member)
      run('ip', '-n', name, 'link', 'add', 'e0', 'type', 'veth', 'peer', 'name', `p${member}`, 'netns', hub)
      run('ip', '-n', hub, 'link', 'set', `p${member}`, 'master', 'bridge', 'up')
      run('ip', '-n', name, 'addr', 'add', `${this.addressOf(member)}/24`, 'dev', 'e0')
      run('ip', '-n', name, 'link', 'set', 'e0', 'up')
      run('ip', '-n', name, 'link', 'set', 'lo', 'up')
    }
    this.#asker = this.#spawn(hub, [process.execPath, asker])
    createInterface({ input: this.#asker.stdout }).on('line', (line) => {
      const { id, answer } = JSON.parse(line)
      this.#asked.get(id)?.(answer)
      this.#asked.delete(id)
    })
  }

  /** @param {number} member */
  addressOf(member) {
    return `10.77.0.${member}`
  }

  /**
   * The command line that runs a command in the namespace of a member, or with 0 in that of the bridge.
   *
   * @param {number} member
   * @param {readonly string[]} command
   */
  inside(member, command) {
    return ['ip', 'netns', 'exec', this.#nameOf(member), ...command]
  }

  /**
   * Starts a process in the namespace of a member, or with 0 in that of the bridge.
   *
   * @param {number} member
   * @param {readonly string[]} command
   * @returns {ChildProcess}
   */
  spawn(member, command) {
    return this.#spawn(this.#nameOf(member), command)
  }

  /**
   * Writes the configuration of a member whose data is in `directory`, and starts it in the namespace of `machine`.
   *
   * @param {number} machine
   * @param {NetworkMember} member
   */
  serve(machine, { id, directory, peers, sections }) {
    const others = peers.filter((peer) => peer !== machine).map((peer) => ({ host: this.addressOf(peer), port: 9100 }))
    const member = { id, directory, port: 9000, peerPort: 9100, peers: others }
    const server = { ...sections.server, host: this.addressOf(machine), insecure: true }
    writeFileSync(`${directory}.yaml`, memberConfig(member, { ...sections, server }))
    const node = this.inside(machine, [process.execPath])
    const started = spawnVarve(['-f', `${directory}.yaml`], { node })
    this.#track(started.child)
    return started
  }

  /**
   * Sends a request as a client. Returns everything that arrived within the time limit; '' if nothing did.
   *
   * @param {number} member
   * @param {string} text
   * @param {number} waitMs
   * @returns {Promise<string>}
   */
  ask(member, text, waitMs) {
    const id = ++this.#lastId
    return new Promise((resolve) => {
      this.#asked.set(id, resolve)
      this.#asker.stdin?.write(`${JSON.stringify({ id, host: this.addressOf(member), port: 9000, text, waitMs })}\n`)
    })
  }

  /**
   * Cuts these directions, in addition to earlier ones.
   *
   * @param {readonly Cut[]} cuts
   */
  cut(cuts) {
    for (const { at, from } of cuts) this.#filter(at, '-A', 'INPUT', '-s', this.addressOf(from), '-j', 'DROP')
  }

  /**
   * Makes a member a black hole, also for clients: nothing resets its connections, and new ones hang.
   *
   * @param {number} member
   */
  silence(member) {
    for (const chain of ['OUTPUT', 'INPUT']) this.#filter(member, '-A', chain, '-j', 'DROP')
  }

  /** Removes all cuts. */
  heal() {
    for (let member = 1; member < this.#names.length; member++) this.#filter(member, '-F')
  }

  close() {
    this.#asker.kill('SIGKILL')
    for (const name of this.#names) run('ip', 'netns', 'del', name)
  }

  #filter(member, ...args) {
    run('ip', 'netns', 'exec', this.#nameOf(member), 'iptables', '-w', ...args)
  }

  #nameOf(member) {
    return this.#names[member] ?? ''
  }

  #spawn(name, command) {
    const child = spawn('ip', ['netns', 'exec', name, ...command], { stdio: ['pipe', 'pipe', 'inherit'] })
    this.#track(child)
    return child
  }
}
