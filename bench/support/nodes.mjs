// Nodes: processes of `varve serve` on this machine. Nodes 1 to 3 found a cluster, and node 4 may join it.

import { execFile } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { Redis } from 'ioredis'
import { steadyPorts } from '../../scripts/support/ports.mjs'
import { memberConfig, spawnVarve } from '../../scripts/support/servers.mjs'
import { sized } from './trial.mjs'

const cli = new URL('../../dist/server/cli.js', import.meta.url).pathname

/** Runs `varve`, and rejects if it fails. */
const varve = (...args) => promisify(execFile)(process.execPath, [cli, ...args])

/** Calls `find` until it returns a truthy value, and returns that. */
export async function waitFor(what, find, intervalMs = 100) {
  for (const endMs = performance.now() + 180_000; performance.now() < endMs; await sleep(intervalMs)) {
    const found = await find()
    if (found) return found
  }
  throw new Error(`Gave up waiting for ${what} after 3 minutes.`)
}

const objectOf = (list) => Object.fromEntries(list.flatMap((name, i) => (i % 2 === 0 ? [[name, list[i + 1]]] : [])))

/**
 * Runs the work with a new cluster of three nodes, and ends all nodes afterwards. `directoryOf` returns the data directory of a
 * node. `mayElect`: the work does not depend on which node leads. `config`: further sections of their configuration, or a
 * function that returns them for a node. `prefixOf` returns the words before the command of a node. `program`: the `cli.js`
 * of another build. `relayTo` returns the port through which the others reach a founder.
 */
export async function withNodes(directory, work, options = {}) {
  const nodes = new Nodes(directory, await steadyPorts(8), options)
  try {
    if (options.relayTo)
      for (const id of nodes.founders) nodes.relayPorts.set(id, await options.relayTo(nodes.peerPort(id)))
    nodes.startAll()
    for (const id of nodes.founders) await waitFor(`node ${id}`, async () => (await nodes.status(id))?.leader)
    return await work(nodes)
  } catch (error) {
    for (const id of nodes.ids) console.error(`The log of node ${id} ends with:\n${nodes.log(id).slice(-2_000)}`)
    throw error
  } finally {
    await nodes.killAll('SIGTERM')
  }
}

class Nodes {
  founders = [1, 2, 3]
  relayPorts = new Map()
  #root
  #ports
  #options
  #running = new Map()

  constructor(root, ports, options) {
    this.#root = root
    this.#ports = ports
    this.#options = options
  }

  /** The nodes that were started and not killed. */
  get ids() {
    return [...this.#running.keys()]
  }

  port(id) {
    return this.#ports[id - 1]
  }

  peerPort(id) {
    return this.#ports[id + 3]
  }

  directory(id) {
    return this.#options.directoryOf?.(id) ?? this.#fileOf(id, '')
  }

  log(id) {
    return readFileSync(this.#fileOf(id, '.log'), 'utf8')
  }

  pid(id) {
    return this.#running.get(id).child.pid
  }

  start(id, joinToken) {
    const peers = this.founders
      .filter((other) => other !== id)
      .map((other) => this.relayPorts.get(other) ?? this.peerPort(other))
    const member = { id, port: this.port(id), peerPort: this.peerPort(id), peers, directory: this.directory(id) }
    const { config, prefixOf, program, mayElect, electionTimeoutMs } = this.#options
    const sections = {
      ...(this.relayPorts.has(id) && { replication: { advertise: `127.0.0.1:${this.relayPorts.get(id)}` } }),
      ...(typeof config === 'function' ? config(id) : config),
      node: { role: id === 1 ? 'leader' : 'follower' },
      // A trial shares its machine with other tests, which must not cause an election.
      cluster: {
        join_token: joinToken,
        election_timeout_ms: electionTimeoutMs ?? (mayElect ? undefined : sized(undefined, 2500))
      }
    }
    writeFileSync(this.#fileOf(id, '.yaml'), memberConfig(member, sections))
    // VARVE_BENCH_NODE has options of Node.js for the nodes, for example to profile them.
    const options = (process.env.VARVE_BENCH_NODE ?? '').split(' ').filter((option) => option !== '')
    const node = [...(prefixOf?.(id) ?? []), process.execPath, ...options]
    const logFile = this.#fileOf(id, '.log')
    const server = spawnVarve(['-f', this.#fileOf(id, '.yaml')], { program, node, logFile })
    this.#running.set(id, server)
  }

  startAll() {
    for (const id of this.founders) this.start(id)
  }

  /** Sends a signal, without waiting for its effect. */
  signal(id, signal) {
    this.#running.get(id).signal(signal)
  }

  killAll(signal) {
    return Promise.all(this.ids.map((id) => this.kill(id, signal)))
  }

  async kill(id, signal = 'SIGKILL') {
    const server = this.#running.get(id)
    this.#running.delete(id)
    return await server.end(signal)
  }

  /** Runs the work with a new connection, which does not reconnect. */
  async use(id, work) {
    const redis = new Redis(this.port(id), '127.0.0.1', { retryStrategy: null, enableReadyCheck: false })
    // The commands report the errors.
    redis.on('error', () => {})
    try {
      return await work(redis)
    } finally {
      redis.disconnect()
    }
  }

  /** The reply to VARVE.CLUSTER STATUS; undefined if the node does not answer. */
  async status(id) {
    const status = await this.use(id, (redis) => redis.call('VARVE.CLUSTER', 'STATUS')).then(objectOf, () => undefined)
    return status && { ...status, members: status.members.map(objectOf) }
  }

  leader() {
    return waitFor('a leader', async () => {
      for (const id of this.ids) if ((await this.status(id))?.role === 'leader') return id
    })
  }

  /** Waits until every node has applied what the leader has committed by now. */
  async whole() {
    const { commit_index: committed } = await waitFor('the leader', async () => this.status(await this.leader()))
    for (const id of this.ids)
      await waitFor(`node ${id}`, async () => (await this.status(id))?.applied_index >= committed)
  }

  /** Repeats `step` at the leader while `goesOn`. After a failure it looks for the leader again. */
  async repeat(goesOn, step) {
    for (let failures = 0; goesOn();) {
      await this.use(await this.leader(), async (redis) => {
        for (; goesOn(); failures = 0) await step(redis)
      }).catch((error) => (++failures < 100 ? sleep(50) : Promise.reject(error)))
    }
  }

  /** Rejects unless all members have the same data. */
  async verify() {
    await varve('cluster', 'verify', '--port', this.port(await this.leader()))
  }

  #fileOf(id, ending) {
    return join(this.#root, `varve-${id}${ending}`)
  }
}
