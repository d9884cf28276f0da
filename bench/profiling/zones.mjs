// Three members whose traffic passes through relays with a delay, beside the last release and etcd. The callers are next to
// the leader. Each sends one request at a time, and half of the requests are writes.

import { mkdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Redis } from 'ioredis'
import { root } from '../../scripts/support/project.mjs'
import { lastRelease } from '../../scripts/support/releases.mjs'
import { hasEtcd } from '../../scripts/support/servers.mjs'
import { builtDirectoryOf } from '../support/builds.mjs'
import { runJobs } from '../support/child.mjs'
import { withProcess } from '../support/contained.mjs'
import { clientOf, startThree } from '../support/etcd.mjs'
import { withNodes } from '../support/nodes.mjs'
import { floor, hundredths, median, printRows } from '../support/report.mjs'
import { sized } from '../support/trial.mjs'

const callers = 50
const keys = 1_000
const value = 'v'.repeat(256)
const links = new URL('./zones/links.mjs', import.meta.url)

/** The operations a second of all callers, which share so many connections. */
async function rateOf(connect, connections, ms) {
  const clients = Array.from({ length: connections }, connect)
  await Promise.all(clients.map((client) => client.get('key:0')))
  const beganMs = performance.now()
  let count = 0
  const call = async (_, caller) => {
    const client = clients[caller % connections]
    for (let step = caller; performance.now() - beganMs < ms; step++, count++) {
      const key = `key:${(31 * step + 97 * caller) % keys}`
      await (step % 2 === 0 ? client.set(key, value) : client.get(key))
    }
  }
  await Promise.all(Array.from({ length: callers }, call))
  for (const client of clients) client.disconnect()
  return (1_000 * count) / (performance.now() - beganMs)
}

/** The median time of a write, if four connections write at times that do not depend on each other. */
async function writeMsOf(connect, roundTripMs, ms) {
  const times = []
  const endMs = performance.now() + ms
  const write = async (_, writer) => {
    const client = connect()
    for (let step = 0; performance.now() < endMs; step++) {
      await sleep((((7 * step + 3 * writer) % 10) / 10) * roundTripMs)
      const beganMs = performance.now()
      await client.set(`key:${writer}`, value)
      times.push(performance.now() - beganMs)
    }
    client.disconnect()
  }
  await Promise.all(Array.from({ length: 4 }, write))
  return median(times)
}

async function figuresOf(connect, { roundTripMs, ms }) {
  await rateOf(connect, callers, ms)
  const many = await rateOf(connect, callers, ms)
  const one = await rateOf(connect, 1, ms)
  return { one, many, writeMs: await writeMsOf(connect, roundTripMs, ms / 2) }
}

const onVarve = (checkout) => (directory, relayTo, load) => {
  const measure = async (nodes) => {
    const port = nodes.port(await nodes.leader())
    const figures = await figuresOf(() => new Redis(port, '127.0.0.1'), load)
    const { rate } = await runJobs({ count: load.jobs, ports: [port] })
    return { ...figures, jobs: rate }
  }
  return withNodes(directory, measure, { program: join(checkout, 'dist', 'server', 'cli.js'), relayTo })
}

async function onEtcd(directory, relayTo, load) {
  const etcd = await startThree(directory, relayTo)
  try {
    return await figuresOf(() => clientOf(etcd.leader), load)
  } finally {
    await etcd.stop()
  }
}

/** The rounds of each store at one distance. The stores take turns. */
async function roundsOf(stores, directory, load, rounds) {
  const measured = Object.fromEntries(Object.keys(stores).map((name) => [name, []]))
  for (let round = 1; round <= rounds; round++) {
    console.log(`Members ${load.roundTripMs} ms apart, round ${round} of ${rounds} …`)
    for (const [name, measure] of Object.entries(stores)) {
      const path = join(directory, 'store')
      mkdirSync(path)
      const withLinks = ({ call }) =>
        measure(path, (port) => call('listen', { port, delayMs: load.roundTripMs / 2 }), load)
      measured[name].push(await withProcess(undefined, links, withLinks))
      rmSync(path, { recursive: true })
    }
  }
  return measured
}

function rowOf(roundTripMs, store, rounds) {
  const of = (figure) => median(rounds.map((round) => round[figure]))
  return {
    name: `${store} at ${roundTripMs} ms`,
    'one connection': Math.round(of('one')),
    '50 connections': Math.round(of('many')),
    ratio: hundredths(median(rounds.map(({ one, many }) => one / many))),
    'a write, ms': hundredths(of('writeMs')),
    'jobs/s': rounds[0].jobs === undefined ? '' : Math.round(of('jobs'))
  }
}

export async function run({ directory, flags, rounds = sized(3, 1), seconds = sized(3, 0.2) }) {
  const baseline = flags.baseline ?? sized(lastRelease.version, undefined)
  const stores = { varve: onVarve(root) }
  if (baseline !== undefined) stores[baseline] = onVarve(await builtDirectoryOf(baseline))
  if (hasEtcd()) stores.etcd = onEtcd
  else console.log('etcd is not installed, so it is left out.')
  const results = []
  for (const roundTripMs of sized([2, 30], [2])) {
    const load = { roundTripMs, ms: 1_000 * seconds, jobs: sized(roundTripMs > 10 ? 1_500 : 6_000, 50) }
    for (const [store, measured] of Object.entries(await roundsOf(stores, directory, load, rounds)))
      results.push(rowOf(roundTripMs, store, measured))
  }
  printRows(results)
  const limitOf = ({ name, ratio }) => floor(`${name}, one connection`, ratio, 0.8, 'of the rate of 50')
  return { results, limits: results.filter(({ name }) => name.startsWith('varve ')).map(limitOf) }
}
