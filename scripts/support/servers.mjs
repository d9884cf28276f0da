// Starts servers as processes of this machine, for scripts, tests and benchmarks: varve, alone or as a member of a
// cluster, Redis and etcd. ETCD_PROGRAM can name another build of etcd than that in PATH.

import { spawn, spawnSync } from 'node:child_process'
import { closeSync, openSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { steadyPorts } from './ports.mjs'
import { inRoot } from './project.mjs'

/**
 * @typedef {[code: number | null, signal: NodeJS.Signals | null]} Exit
 *
 * @typedef {object} ProcessOptions
 * @property {string | undefined} [cwd]
 * @property {NodeJS.ProcessEnv} [env]
 * @property {boolean} [detached] Gives the server a process group, so that signals also reach its children.
 * @property {string} [logFile] The output is appended there. A caller that blocks would let a pipe fill up.
 * @property {boolean} [ipc] Opens a channel for `child.send`.
 *
 * @typedef {object} VarveOptions
 * @property {string | undefined} [program] The `cli.js` of another build.
 * @property {readonly string[]} [node] The command that runs Node.js, for example with flags or in a namespace.
 */

const keptCharactersMax = 1 << 20

/** @type {Set<ServerProcess>} */
const running = new Set()
process.on('exit', () => {
  for (const server of running) server.signal('SIGKILL')
})

/** A child process with its output. It is killed when this process exits. */
export class ServerProcess {
  /** @type {import('node:child_process').ChildProcess} */
  child
  /** @type {Promise<Exit>} Resolves when the process has ended and its output is complete. */
  exited
  #commandLine
  #options
  #logStart = 0
  #texts = { stdout: '', stderr: '', both: '' }

  /**
   * @param {readonly string[]} command
   * @param {ProcessOptions} [options]
   */
  constructor(command, options = {}) {
    const { logFile, cwd, env, detached, ipc } = options
    this.#commandLine = command.join(' ')
    this.#options = options
    const log = logFile === undefined ? 'pipe' : openSync(logFile, 'a')
    this.clearOutput()
    const stdio = ipc ? ['ignore', log, log, 'ipc'] : ['ignore', log, log]
    this.child = spawn(command[0], command.slice(1), { cwd, env, detached, stdio })
    if (log !== 'pipe') closeSync(log)
    for (const name of ['stdout', 'stderr'])
      this.child[name]?.setEncoding('utf8').on('data', (text) => this.#keep(name, text))
    this.child.on('error', ({ message }) => this.#keep('stderr', message))
    this.exited = new Promise((resolve) => this.child.on('close', (...exit) => resolve(exit)))
    running.add(this)
    this.exited.then(() => running.delete(this))
  }

  get isRunning() {
    return this.child.exitCode === null && this.child.signalCode === null
  }

  /** @returns {string} stdout and stderr so far. */
  get output() {
    return this.#read('both')
  }

  clearOutput() {
    const { logFile } = this.#options
    if (logFile !== undefined) this.#logStart = statSync(logFile).size
    this.#texts = { stdout: '', stderr: '', both: '' }
  }

  /**
   * Resolves to the text of a stream once it matches. Rejects with the output if the process ends before.
   *
   * @param {RegExp} pattern
   * @param {'stdout' | 'stderr'} [stream]
   * @returns {Promise<string>}
   */
  async printed(pattern, stream = 'stdout') {
    const pipe = this.child[stream]
    for (let exit; !pattern.test(this.#read(stream));) {
      if (exit) throw new Error(`${this.#commandLine} ended with ${exit[0] ?? exit[1]}:\n${this.output.slice(-8000)}`)
      const more = pipe ? new Promise((resolve) => pipe.once('data', () => resolve())) : sleep(20)
      exit = await Promise.race([this.exited, more])
    }
    return this.#read(stream)
  }

  /** @param {NodeJS.Signals} signal */
  signal(signal) {
    if (!this.isRunning) return
    if (this.#options.detached) process.kill(-this.child.pid, signal)
    else this.child.kill(signal)
  }

  /**
   * Sends a signal, and waits until the process has ended.
   *
   * @param {NodeJS.Signals} [signal]
   * @returns {Promise<Exit>}
   */
  async end(signal = 'SIGKILL') {
    this.signal(signal)
    if (signal !== 'SIGKILL') return this.exited
    // The children of a killed process can keep its pipes open, so this does not wait for the end of the output.
    if (this.isRunning) await Promise.race([this.exited, new Promise((resolve) => this.child.once('exit', resolve))])
    return [this.child.exitCode, this.child.signalCode]
  }

  async [Symbol.asyncDispose]() {
    await this.end()
  }

  #keep(stream, text) {
    for (const name of [stream, 'both']) {
      const kept = this.#texts[name]
      this.#texts[name] = (kept.length > keptCharactersMax ? kept.slice(-keptCharactersMax / 2) : kept) + text
    }
  }

  #read(name) {
    const { logFile } = this.#options
    return (logFile === undefined ? '' : readFileSync(logFile).toString('utf8', this.#logStart)) + this.#texts[name]
  }
}

/**
 * Runs `varve serve`, without waiting for it.
 *
 * @param {readonly string[]} args
 * @param {ProcessOptions & VarveOptions} [options]
 */
export function spawnVarve(args, options = {}) {
  const { program = inRoot('dist', 'server', 'cli.js'), node = [process.execPath] } = options
  return new ServerProcess([...node, program, 'serve', ...args], options)
}

/**
 * Waits for the last line of varve's banner, and adds the `port`, which is 0 if there is only a Unix socket.
 *
 * @param {ServerProcess} server
 */
export async function serving(server) {
  const banner = await server.printed(/Ctrl-C\n/)
  return Object.assign(server, { port: Number(/listening on \S+:(\d+)\b/.exec(banner)?.[1] ?? 0) })
}

/**
 * The configuration file of a member, with one line for each section.
 *
 * @param {{ id: number, port: number, peerPort: number, directory: string, peers: readonly (number | object)[] }} member
 *   A number among the `peers` is a port on loopback.
 * @param {Record<string, object | undefined>} [sections] Further keys, by their section.
 */
export function memberConfig({ id, port, peerPort, directory, peers }, sections = {}) {
  const config = {
    node: { id },
    server: { port },
    replication: { port: peerPort },
    peers: peers.map((peer) => (typeof peer === 'number' ? { host: '127.0.0.1', port: peer } : peer)),
    storage: { data_dir: directory }
  }
  for (const [name, keys] of Object.entries(sections)) config[name] = { ...config[name], ...keys }
  // JSON is valid YAML.
  return Object.entries(config)
    .map(([name, keys]) => `${name}: ${JSON.stringify(keys)}\n`)
    .join('')
}

/**
 * Starts Redis or a Sentinel, and resolves when it has loaded its data and serves.
 *
 * @param {readonly string[]} args
 * @param {ProcessOptions & { program?: string | undefined }} [options]
 */
export async function startRedisProcess(args, { program = 'redis-server', ...options } = {}) {
  const server = new ServerProcess([program, ...args], options)
  await server.printed(/ready to accept|\+monitor/i)
  return server
}

const etcdProgram = process.env.ETCD_PROGRAM || 'etcd'

export const hasEtcd = () => spawnSync(etcdProgram, ['--version']).status === 0

/** One process of etcd. It keeps its ports and its directory when it is started again. */
export class EtcdMember {
  /** @type {ServerProcess | undefined} */
  process
  #args

  /** @param {{ directory: string, port: number, url: string, args: string[] }} options */
  constructor({ directory, port, url, args }) {
    this.directory = directory
    this.port = port
    this.url = url
    this.#args = ['--data-dir', directory, '--listen-client-urls', url, '--advertise-client-urls', url, ...args]
  }

  /** Resolves when it serves clients, which needs a majority of the members. */
  async start() {
    // etcd also takes settings from variables. Version 3.4 starts on Arm only with this one.
    const env = { PATH: process.env.PATH, ...(process.arch === 'arm64' && { ETCD_UNSUPPORTED_ARCH: 'arm64' }) }
    this.process = new ServerProcess([etcdProgram, ...this.#args], { env })
    this.process.child.stderr.on('data', (text) => {
      if (text.includes('flocked')) console.error(`etcd waits for ${this.directory}. Stop the etcd that uses it.`)
    })
    await this.process.printed(/serving client traffic/, 'stderr')
  }

  /** @param {NodeJS.Signals} signal */
  async stop(signal = 'SIGKILL') {
    await this.process?.end(signal)
  }
}

/**
 * Starts a cluster of etcd with its data below `directory`. `ports` has those for clients first, and then those
 * for the traffic between the members. The scheme `https` needs the certificate among the `flags`. `relayTo` returns the port
 * through which the others reach a member.
 *
 * @param {string} directory
 * @param {{ size?: number, ports?: number[], scheme?: string, flags?: string[], relayTo?: (port: number) => Promise<number> }} [options]
 */
export async function startEtcd(directory, { size = 1, ports, scheme = 'http', flags = [], relayTo } = {}) {
  const taken = ports ?? (await steadyPorts(2 * size))
  const peers = []
  for (const port of taken.slice(size)) peers.push(`http://127.0.0.1:${(await relayTo?.(port)) ?? port}`)
  const cluster = peers.map((peer, i) => `m${i}=${peer}`).join(',')
  // A single member waits for one election timeout at its start.
  const timing = size === 1 ? ['--heartbeat-interval', '20', '--election-timeout', '100'] : []
  const members = peers.map((peer, i) => {
    const own = `http://127.0.0.1:${taken[size + i]}`
    const urls = ['--listen-peer-urls', own, '--initial-advertise-peer-urls', peer, '--initial-cluster', cluster]
    const args = ['--name', `m${i}`, '--logger', 'zap', ...urls, ...timing, ...flags]
    const [port, url] = [taken[i], `${scheme}://127.0.0.1:${taken[i]}`]
    return new EtcdMember({ directory: join(directory, `etcd-m${i}`), port, url, args })
  })
  const start = () => Promise.all(members.map((member) => member.start()))
  /** @param {NodeJS.Signals} [signal] */
  const stop = (signal) => Promise.all(members.map((member) => member.stop(signal)))
  await start().catch(async (error) => {
    await stop()
    throw error
  })
  return { members, endpoints: members.map(({ url }) => url), start, stop }
}
