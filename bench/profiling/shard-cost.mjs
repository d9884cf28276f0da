// The CPU time of a write without shards, and with 1, 2 and 4 of them. All four clusters run at once and take turns.
// Only the first shard of each gets the writes: on one machine, several busy shards would make smaller batches.

import { once } from 'node:events'
import { connect } from 'node:net'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { rangeOf } from '../../dist/server/base/topology/shards/map.js'
import { slotOf } from '../../dist/server/base/topology/slots.js'
import { hundredths, limit, median, printRows } from '../support/report.mjs'
import { withShards } from '../support/shards.mjs'
import { sized } from '../support/trial.mjs'

const connections = 32
const keyCount = 16_384
const value = 'x'.repeat(100)
const workloads = [
  { name: 'SET, 1 in flight', depth: 1, share: 0.1, wordsOf: (key) => ['SET', key, value] },
  { name: 'SET, 16 in flight', depth: 16, share: 1, wordsOf: (key) => ['SET', key, value] },
  { name: 'HSET, 16 in flight', depth: 16, share: 0.25, wordsOf: (key) => ['HSET', key, 'field', value] }
]

const sumOf = (numbers) => numbers.reduce((sum, number) => sum + number, 0)
const cpuSecondsOf = ({ groups }) => sumOf(groups.map((nodes) => nodes.cpuSeconds()))
const requestOf = (words) => `*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join('')}`

/** Pipelines of requests for keys of the first shard. */
function pipelinesOf({ known }, { depth, wordsOf }) {
  const requests = []
  for (let n = 1e9; requests.length < keyCount; n++) {
    const key = `${wordsOf('')[0]}:${n}`
    if (known === null || rangeOf(known.map.ranges, slotOf(Buffer.from(key))).shardId === known.ownId)
      requests.push(requestOf(wordsOf(key)))
  }
  return Array.from({ length: keyCount / depth }, () => Buffer.from(requests.splice(-depth).join('')))
}

/** Each reply is one line. */
async function send(port, pipelines, depth, count) {
  let sent = 0
  const work = async () => {
    const socket = connect({ port, host: '127.0.0.1', noDelay: true }).setEncoding('latin1')
    try {
      while (sent < count) {
        socket.write(pipelines[sent++ % pipelines.length])
        for (let lines = 0; lines < depth; ) {
          const [text] = await once(socket, 'data')
          if (text.includes('-')) throw new Error(`A write has failed: ${text}`)
          lines += text.split('\n').length - 1
        }
      }
    } finally {
      socket.destroy()
    }
  }
  await Promise.all(Array.from({ length: connections }, work))
}

/**
 * Microseconds for a write in the members of its shard. The idle time of the cluster is shown separately and not subtracted,
 * because it is lower on a busy machine, so subtracting it would favor more shards.
 */
async function costOf(cluster, pipelines, { depth, share }, entries) {
  const [first] = cluster.groups
  const port = first.port(await first.leader())
  const count = Math.ceil((entries * share) / depth)
  const startSeconds = first.cpuSeconds()
  await send(port, pipelines, depth, count)
  return ((first.cpuSeconds() - startSeconds) * 1e6) / (count * depth)
}

async function measureIdle(clusters) {
  const idleMs = sized(10_000, 100)
  await sleep(idleMs)
  const before = clusters.map(cpuSecondsOf)
  await sleep(idleMs)
  return clusters.map((cluster, i) => {
    const memory = cluster.groups.flatMap((nodes) => nodes.ids.map((id) => nodes.residentMiB(id)))
    const idleShare = ((cpuSecondsOf(cluster) - before[i]) * 1_000) / idleMs
    return {
      name: cluster.name,
      corePercentPerShard: hundredths((100 * idleShare) / cluster.groups.length),
      memberMiB: Math.round(median(memory)),
      mapBytes: JSON.stringify(cluster.known?.map)?.length ?? 0
    }
  })
}

async function measure(clusters, entries) {
  console.log('measuring the idle clusters')
  const idle = await measureIdle(clusters)
  const [limits, micros] = [[], []]
  for (const workload of workloads) {
    console.log(`measuring ${workload.name}`)
    const series = clusters.map((cluster) => ({ cluster, pipelines: pipelinesOf(cluster, workload), costs: [] }))
    // The rounds before round 0 warm up.
    for (let round = sized(-2, 0); round < sized(15, 1); round++)
      for (const { cluster, pipelines, costs } of round % 2 === 0 ? series : series.toReversed()) {
        const cost = await costOf(cluster, pipelines, workload, entries)
        if (round >= 0) costs.push(cost)
      }
    const medians = series.map(({ cluster, costs }) => [cluster.name, hundredths(median(costs))])
    micros.push({ name: workload.name, ...Object.fromEntries(medians) })
    for (const { cluster, costs } of series.slice(1)) {
      const ratio = hundredths(median(costs.map((cost, round) => cost / series[0].costs[round])))
      limits.push(limit(`${workload.name}, ${cluster.name}`, ratio, 1.1, 'times the CPU time without shards'))
    }
  }
  console.log('While idle:')
  printRows(idle)
  console.log(
    `Microseconds of CPU time for a write, in the members of its shard together, with ${connections} connections:`
  )
  printRows(micros)
  return { limits, figures: { idle, micros } }
}

export function run({ directory, entries, count: size = sized(3, 1) }) {
  const clusters = []
  const start = ([count, ...others]) => {
    if (count === undefined) return measure(clusters, entries)
    const name = count === 1 ? '1 shard' : `${count || 'no'} shards`
    console.log(`starting a cluster with ${name}`)
    return withShards(join(directory, `shards${count}`), { count, size }, async (groups, shards) => {
      if (count > 1) await shards('rebalance')
      const known = JSON.parse(await groups[0].use(1, (redis) => redis.call('VARVE.SHARDS', 'MAP')))
      clusters.push({ name, groups, known })
      return start(others)
    })
  }
  return start(sized([0, 1, 2, 4], [0, 1]))
}
