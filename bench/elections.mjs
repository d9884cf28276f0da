// Measures the time from the failure of a leader to the first write that its successor acknowledges. The cluster has three
// members with the default timeouts. SIGKILL closes the leader's connections, as a crash of the process does. SIGSTOP
// leaves them open and silent, as a failure of the machine or the network does. The median of the rounds counts.

import { setTimeout as sleep } from 'node:timers/promises'
import { waitFor, withNodes } from './support/nodes.mjs'
import { median, printRows } from './support/report.mjs'
import { sized } from './support/trial.mjs'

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

export function run({ directory, rounds = sized(3, 1) }) {
  const measure = async (nodes) => {
    const results = []
    for (const [name, signal] of Object.entries(signals)) {
      const times = []
      while (times.length < rounds) {
        await sleep(settleMs)
        const leader = await nodes.leader()
        times.push(await failoverMs(nodes, leader, signal))
        nodes.start(leader)
        await nodes.whole()
      }
      results.push({ name, medianMs: median(times), longestMs: Math.max(...times) })
    }
    printRows(results)
    return { results }
  }
  return withNodes(directory, measure, { mayElect: true })
}
