// Runs etcd on loopback, for `npm run cluster`, tests and benchmarks. ETCD_PROGRAM can name another build than that in PATH.

import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { steadyPorts } from './ports.mjs'

const program = process.env.ETCD_PROGRAM || 'etcd'

export const hasEtcd = () => spawnSync(program, ['--version']).status === 0

/** One process of etcd. It keeps its ports and its directory when it is started again. */
export class EtcdMember {
  /** @type {import('node:child_process').ChildProcess | undefined} */
  child
  #args
  /** @type {Promise<unknown> | undefined} */
  #ended

  /** @param {{ directory: string, port: number, url: string, args: string[] }} options */
  constructor({ directory, port, url, args }) {
    this.directory = directory
    this.port = port
    this.url = url
    this.#args = ['--data-dir', directory, '--listen-client-urls', url, '--advertise-client-urls', url, ...args]
  }

  /** Resolves when it serves clients, which needs a majority of the members. */
  start() {
    // etcd also takes settings from variables. Version 3.4 starts on Arm only with this one.
    const env = { PATH: process.env.PATH, ...(process.arch === 'arm64' && { ETCD_UNSUPPORTED_ARCH: 'arm64' }) }
    const child = spawn(program, this.#args, { env, stdio: ['ignore', 'ignore', 'pipe'] })
    const kill = () => child.kill('SIGKILL')
    process.on('exit', kill)
    this.child = child
    const ended = once(child, 'close').finally(() => process.off('exit', kill))
    this.#ended = ended.catch(() => {})
    let log = ''
    return new Promise((resolve, reject) => {
      child.stderr.on('data', (text) => {
        log = log.slice(-4000) + text
        if (text.includes('flocked')) console.error(`etcd waits for ${this.directory}. Stop the etcd that uses it.`)
        if (log.includes('serving client traffic')) resolve(undefined)
      })
      ended.then(() => reject(new Error(`etcd has ended:\n${log}`)), reject)
    })
  }

  /** @param {NodeJS.Signals} signal */
  async stop(signal = 'SIGKILL') {
    this.child?.kill(signal)
    await this.#ended
  }
}

/**
 * Starts a cluster whose members keep their data below `directory`. `ports` has those for clients first, and then those
 * for the traffic between the members. The scheme `https` needs the certificate among the `flags`.
 *
 * @param {string} directory
 * @param {{ size?: number, ports?: number[], scheme?: string, flags?: string[] }} [options]
 */
export async function startEtcd(directory, { size = 1, ports, scheme = 'http', flags = [] } = {}) {
  const taken = ports ?? (await steadyPorts(2 * size))
  const peers = taken.slice(size).map((port) => `http://127.0.0.1:${port}`)
  const cluster = peers.map((peer, i) => `m${i}=${peer}`).join(',')
  // A single member waits for one election timeout at its start.
  const timing = size === 1 ? ['--heartbeat-interval', '20', '--election-timeout', '100'] : []
  const members = peers.map((peer, i) => {
    const urls = ['--listen-peer-urls', peer, '--initial-advertise-peer-urls', peer, '--initial-cluster', cluster]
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
