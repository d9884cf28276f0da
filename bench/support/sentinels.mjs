// Redis with Sentinel on this machine: three machines in all, each with a redis-server and a Sentinel. Server 1 begins as the
// primary.

import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Redis } from 'ioredis'
import { steadyPorts } from '../../scripts/support/ports.mjs'
import { ServerProcess } from '../../scripts/support/servers.mjs'
import { waitFor } from './nodes.mjs'

const ids = [1, 2, 3]
const host = '127.0.0.1'
const name = 'redis'
/** The defaults are 30 seconds and 3 minutes, which would only make the pauses longer. */
const timeouts = { 'down-after-milliseconds': 1000, 'failover-timeout': 10_000 }

/** Runs the work when the replicas have caught up, and ends all processes afterwards. */
export async function withSentinels({ directoryOf, appendfsync }, work) {
  const machines = new Machines(directoryOf, await steadyPorts(6))
  try {
    for (const id of ids) machines.configure(id, appendfsync)
    machines.startAll()
    await machines.whole()
    return await work(machines)
  } finally {
    await machines.killAll()
  }
}

/** Undefined if the process does not answer. */
async function ask(port, ...words) {
  const redis = new Redis(port, host, { retryStrategy: null, enableReadyCheck: false, protocol: 2 })
  redis.on('error', () => {})
  try {
    return await redis.call(...words)
  } catch {
    return undefined
  } finally {
    redis.disconnect()
  }
}

class Machines {
  #directoryOf
  #ports
  /** By the path of the configuration. */
  #running = new Map()

  constructor(directoryOf, ports) {
    this.#directoryOf = directoryOf
    this.#ports = ports
  }

  get connection() {
    return { name, sentinels: this.#sentinelPorts.map((port) => ({ host, port })) }
  }

  get #sentinelPorts() {
    return this.#ports.slice(ids.length)
  }

  /** Both programs rewrite their file when their role changes. */
  configure(id, appendfsync) {
    const primary = `${host} ${this.#ports[0]}`
    const write = (program, port, lines) => {
      const all = [`bind ${host}`, `port ${port}`, `dir "${this.#directoryOf(id)}"`, ...lines]
      writeFileSync(this.#fileOf(id, program), `${all.join('\n')}\n`, { flush: true })
    }
    mkdirSync(this.#directoryOf(id), { recursive: true })
    const role = id === 1 ? [] : [`replicaof ${primary}`]
    write('server', this.#ports[id - 1], ['appendonly yes', `appendfsync ${appendfsync}`, ...role])
    write('sentinel', this.#sentinelPorts[id - 1], [
      `sentinel monitor ${name} ${primary} 2`,
      ...Object.entries(timeouts).map(([key, ms]) => `sentinel ${key} ${name} ${ms}`)
    ])
  }

  start(id, program = 'server') {
    const file = this.#fileOf(id, program)
    const command = ['redis-server', file, ...(program === 'sentinel' ? ['--sentinel'] : [])]
    // A process group of its own includes the children that write its files.
    this.#running.set(file, new ServerProcess(command, { detached: true }))
  }

  startAll() {
    for (const program of ['server', 'sentinel']) for (const id of ids) this.start(id, program)
  }

  /** Kills the server. Its Sentinel goes on. */
  kill(id) {
    return this.#kill(this.#fileOf(id, 'server'))
  }

  killAll() {
    return Promise.all([...this.#running.keys()].map((file) => this.#kill(file)))
  }

  /** Waits until all Sentinels name the same server, and that is a primary. */
  leader() {
    return waitFor('a primary', async () => {
      const named = await Promise.all(
        this.#sentinelPorts.map(async (port) => (await ask(port, 'SENTINEL', 'GET-MASTER-ADDR-BY-NAME', name))?.[1])
      )
      if (named[0] === undefined || new Set(named).size > 1) return undefined
      return (await ask(Number(named[0]), 'ROLE'))?.[0] === 'master' && this.#ports.indexOf(Number(named[0])) + 1
    })
  }

  /** Waits until both replicas are in sync, and each Sentinel knows that and the other Sentinels. */
  whole() {
    const isReady = async (port) => {
      const replicas = (await ask(port, 'SENTINEL', 'REPLICAS', name)) ?? []
      const inSync = replicas.filter(
        (fields) => fields.includes('ok') && fields[fields.indexOf('flags') + 1] === 'slave'
      )
      return inSync.length === 2 && /status=ok.*sentinels=3/.test(await ask(port, 'INFO', 'sentinel'))
    }
    return waitFor('two replicas', async () => {
      const info = await ask(this.#ports[(await this.leader()) - 1], 'INFO', 'replication')
      if (info?.match(/state=online/g)?.length !== 2) return false
      return (await Promise.all(this.#sentinelPorts.map(isReady))).every(Boolean)
    })
  }

  #fileOf(id, program) {
    return join(this.#directoryOf(id), `${program}.conf`)
  }

  async #kill(file) {
    const server = this.#running.get(file)
    this.#running.delete(file)
    await server.end()
  }
}
