// The programs that are clients of a server or a cluster. The probe measures only the servers.

import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { Redis } from 'ioredis'
import { serving, spawnVarve } from '../../../scripts/support/servers.mjs'
import { each, makeRandom, makeValues } from '../../support/data.mjs'
import { withNodes } from '../../support/nodes.mjs'
import { sized } from '../../support/trial.mjs'
import { requireSuccess } from './probe.mjs'

/**
 * @typedef {object} Run
 * @property {string} checkout The directory of the build.
 * @property {string} directory A new directory for the data.
 * @property {import('./probe.mjs').Probe} probe
 * @property {import('./calls.mjs').Calls} calls
 *
 * @typedef {(port: number, run: Run) => Promise<unknown>} Clients
 */

/** @param {Run} run */
const cliOf = ({ checkout }) => join(checkout, 'dist', 'server', 'cli.js')

/**
 * The connection does not reconnect, and its commands report its errors.
 *
 * @param {number} port
 * @param {number} [commandTimeout]
 */
function connect(port, commandTimeout) {
  const options = { retryStrategy: null, enableReadyCheck: false, disconnectTimeout: 0, commandTimeout }
  return new Redis(port, '127.0.0.1', options).on('error', () => {})
}

/**
 * Runs the clients while another one reads an unrelated key.
 *
 * @param {Run} run
 * @param {number} port
 * @param {Clients} clients
 */
async function besideReader(run, port, clients) {
  const reader = connect(port)
  const read = () => reader.get('settings')
  try {
    await reader.set('settings', '{}')
    await run.calls.beside(read, () => clients(port, run))
  } finally {
    reader.disconnect()
  }
}

/**
 * @param {Run} run
 * @param {Clients} clients
 * @param {string[]} [flags]
 */
async function onServer(run, clients, flags = []) {
  const options = { program: cliOf(run), node: [...run.probe.prefix, process.execPath], cwd: run.directory }
  const args = ['--data-dir', join(run.directory, 'data'), '--port', '0', ...flags]
  const server = await run.calls.timed(() => serving(spawnVarve(args, options)))
  try {
    await besideReader(run, server.port, clients)
  } finally {
    await run.calls.closing(async () => requireSuccess(await server.end('SIGTERM'), server.output))
  }
}

/**
 * @param {Run} run
 * @param {Clients} clients
 */
function onCluster(run, clients) {
  const work = async (nodes) => {
    await nodes.whole()
    const leader = await nodes.leader()
    await besideReader(run, nodes.port(leader), clients)
    const stop = async (id) => requireSuccess(await nodes.kill(id, 'SIGTERM'), nodes.log(id))
    await run.calls.closing(() => stop(leader))
    // The time of the other members is left out, because it depends on which of them loses its majority first.
    await Promise.all(nodes.ids.map(stop))
  }
  return withNodes(run.directory, work, { program: cliOf(run), prefixOf: () => run.probe.prefix })
}

/** @type {Clients} */
function bullmq(port) {
  const program = join(import.meta.dirname, '../../support/queue-process.mjs')
  const task = JSON.stringify({ count: sized(2000, 20), ports: [port] })
  // BullMQ waits for a server that has ended.
  return promisify(execFile)(process.execPath, [program, task], { timeout: 60_000 })
}

/** @type {Clients} */
async function sessions(port) {
  const random = makeRandom()
  const [value, pool] = [makeValues(random, 500), Array.from({ length: 8 }, () => connect(port))]
  const visit = async (i) => {
    const [redis, user] = [pool[i % pool.length], random(20_000)]
    const key = `session:${user}`
    const writes = redis.pipeline().set(key, value(), 'EX', 3600).hincrby(`user:${user}`, 'visits', 1)
    for (const [error] of await writes.zadd('online', i, user).exec()) assert.ifError(error)
    assert.ok(await redis.getBuffer(key))
  }
  try {
    await each(sized(10_000, 100), 64, visit)
  } finally {
    for (const redis of pool) redis.disconnect()
  }
}

const syncMs = 20

/**
 * Records events through a pool that discards a connection after a timeout. The disk stalls once.
 *
 * @type {Clients}
 */
async function withTimeouts(port, { probe, calls }) {
  const idle = []
  const record = async (i) => {
    const redis = idle.pop() ?? connect(port, sized(400, 60_000))
    try {
      await Promise.all([redis.hincrby('totals', 'clicks', 1), redis.rpush('events', `click ${i}`)])
      idle.push(redis)
    } catch (error) {
      redis.disconnect()
      throw error
    }
  }
  const stall = async () => {
    await sleep(sized(800, 20))
    probe.slowDown({ syncMs, isStalled: true })
    await sleep(sized(1200, 20))
    probe.slowDown({ syncMs })
  }
  try {
    await Promise.all([calls.arriving({ perSecond: 100, seconds: sized(5, 0.1) }, record), stall()])
  } finally {
    for (const redis of idle) redis.disconnect()
  }
}

/** @type {Record<string, (run: Run) => Promise<unknown>>} */
export const serverPrograms = {
  bullmq: (run) => onServer(run, bullmq),
  sessions: (run) => onServer(run, sessions),
  server_timeouts(run) {
    run.probe.slowDown({ syncMs })
    return onServer(run, withTimeouts, ['--appendfsync', 'always'])
  },
  cluster_timeouts(run) {
    run.probe.slowDown({ syncMs })
    return onCluster(run, withTimeouts)
  }
}
