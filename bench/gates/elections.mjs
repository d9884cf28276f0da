// Measures the time from the failure of a leader to the first write that its successor acknowledges. The cluster has three
// members with the default timeouts. SIGKILL closes the leader's connections, as a crash of the process does. SIGSTOP
// leaves them open and silent, as a failure of the machine or the network does.
//
// In the part `idle` the cluster has no clients. In the part `load` it has 64, which look for the new leader themselves.

import { setTimeout as sleep } from 'node:timers/promises'
import { makeRandom } from '../support/data.mjs'
import { waitFor, withNodes } from '../support/nodes.mjs'
import { limit, median, printRows } from '../support/report.mjs'
import { sized } from '../support/trial.mjs'
import { Clients } from './elections/clients.mjs'

const signals = { killed: 'SIGKILL', silent: 'SIGSTOP' }
const pollMs = 5
/** A member that has just started needs this long to connect to both others. */
const settleMs = 1000

/** Resolves to true if one of the members leads and has acknowledged a write. */
async function writeAtLeader(nodes, ids) {
  for (const id of ids) {
    if ((await nodes.status(id))?.role !== 'leader') continue
    return (await nodes.use(id, (redis) => redis.set('key', 'value')).catch(() => undefined)) === 'OK'
  }
  return false
}

async function failoverMs(nodes, leader, signal) {
  const others = nodes.ids.filter((id) => id !== leader)
  const start = performance.now()
  nodes.signal(leader, signal)
  try {
    await waitFor('a write at a new leader', () => writeAtLeader(nodes, others), pollMs)
    return Math.round(performance.now() - start)
  } finally {
    // A stopped process would ignore the SIGTERM that ends the cluster.
    await nodes.kill(leader)
  }
}

const rowOf = (name, times) => ({ name, medianMs: median(times), longestMs: Math.max(...times) })

async function idle(nodes, rounds = sized(3, 1)) {
  const rows = []
  for (const [name, signal] of Object.entries(signals)) {
    const times = []
    while (times.length < rounds) {
      await sleep(settleMs)
      const leader = await nodes.leader()
      times.push(await failoverMs(nodes, leader, signal))
      nodes.start(leader)
      await nodes.whole()
    }
    rows.push(rowOf(name, times))
  }
  return { rows, limits: [] }
}

/** Returns the longest time between two acknowledged writes, from the leader's failure until it has caught up again. */
async function longestPauseMs(nodes, signal, random) {
  // The clients of a silent leader have to give up by themselves.
  const clients = new Clients(nodes, random, signal === 'SIGSTOP' ? sized(200, 2500) : 2500)
  try {
    await clients.more(sized(200 + random(1000), 10))
    const { leader } = clients
    clients.longestPauseMs = 0
    const ended = signal === 'SIGKILL' ? nodes.kill(leader) : nodes.signal(leader, signal)
    try {
      await clients.more(sized(500, 10), leader)
    } finally {
      if (signal === 'SIGSTOP') nodes.signal(leader, 'SIGCONT')
    }
    await ended
    if (signal === 'SIGKILL') nodes.start(leader)
    await nodes.whole()
    await clients.more(sized(200, 10))
    return Math.round(clients.longestPauseMs)
  } finally {
    await clients.end()
  }
}

async function load(nodes, rounds = sized(50, 1)) {
  const random = makeRandom()
  const rows = []
  for (const [name, signal] of Object.entries(signals)) {
    const times = []
    while (times.length < rounds) times.push(await longestPauseMs(nodes, signal, random))
    rows.push(rowOf(`${name}, under load`, times))
  }
  const [killed, silent] = rows
  const limits = [
    limit('pause of the writes after SIGKILL, median', killed.medianMs, 400, 'ms'),
    limit('pause of the writes after SIGKILL, longest', killed.longestMs, 1200, 'ms'),
    limit('pause of the writes after SIGSTOP, longest', silent.longestMs, 2500, 'ms')
  ]
  return { rows, limits }
}

const parts = { idle, load }

export function run({ directory, rounds, only = Object.keys(parts), UsageError }) {
  const unknown = only.find((name) => !Object.hasOwn(parts, name))
  if (unknown !== undefined) throw new UsageError(`--only takes ${Object.keys(parts).join(', ')}, not ${unknown}.`)
  const measure = async (nodes) => {
    const outcomes = []
    for (const name of only) outcomes.push(await parts[name](nodes, rounds))
    const results = outcomes.flatMap(({ rows }) => rows)
    printRows(results)
    return { results, limits: outcomes.flatMap(({ limits }) => limits) }
  }
  return withNodes(directory, measure, { mayElect: true })
}
