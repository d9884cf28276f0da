// Puts three member processes under heavy load: overwrites that cause flushes and compactions, values of 8 MiB, and
// listings of a million keys, all at once. The leader must not change, and no event loop may be blocked for long.

import { expect, test } from 'vitest'
import { steadyPorts } from '../../../scripts/support/ports.mjs'
import { campaign, isLong, report, seedOf } from '../../support/campaign.ts'
import { atEnd } from '../../support/cleanup.ts'
import { drawsOf, randomOf } from '../../support/random.mjs'
import { ClusterProcesses, withoutElectionsUnderLoad } from './support/nodes.ts'
import { Counting } from './support/noisy.ts'

const { keys, seconds } = campaign('noise', {
  short: { keys: 2_000, seconds: 1 },
  long: { keys: 1_000_000, seconds: 600 }
})
const delayMsMax = 100
const longBytes = 8 << 20
const { below } = drawsOf(randomOf(seedOf('noise')))

interface Node {
  readonly port: number
  readonly http: number
}

async function start(): Promise<Node[]> {
  const ports = await steadyPorts(3)
  const cluster = await ClusterProcesses.start({
    ...(!isLong && withoutElectionsUnderLoad),
    yaml: (id) => `http: { port: ${ports[id - 1]} }\nlogging: { level: error }`
  })
  atEnd(() => cluster[Symbol.asyncDispose]())
  return cluster.nodes.map(({ port }, i) => ({ port, http: ports[i] as number }))
}

interface Metrics {
  readonly leads: boolean
  readonly term: number
  readonly switches: number
  /** The delay of the event loop since the previous request for metrics: the 99.9th percentile, and the maximum. */
  readonly delayMs: number
  readonly delayMsMax: number
}

async function metricsOf({ http }: Node): Promise<Metrics | undefined> {
  const text = await fetch(`http://127.0.0.1:${http}/metrics`).then(
    (response) => response.text(),
    () => ''
  )
  const of = (name: string) =>
    Number(
      text
        .split('\n')
        .find((line) => line.startsWith(`${name} `))
        ?.split(' ')
        .at(-1)
    )
  if (Number.isNaN(of('varve_cluster_term'))) return undefined
  return {
    leads: of('varve_cluster_role{role="leader"}') === 1,
    term: of('varve_cluster_term'),
    switches: of('varve_cluster_leader_switches_total'),
    delayMs: of('nodejs_event_loop_delay_seconds{share="0.999"}') * 1000,
    delayMsMax: of('nodejs_event_loop_delay_seconds{share="1"}') * 1000
  }
}

/** Metrics are served before the port for clients is open. */
const isReady = ({ http }: Node): Promise<boolean> =>
  fetch(`http://127.0.0.1:${http}/readyz`).then(
    ({ ok }) => ok,
    () => false
  )

/** Waits until all three members agree on a leader. Returns the leader first. */
async function settled(nodes: readonly Node[]): Promise<Node[]> {
  const untilMs = performance.now() + 60_000
  while (performance.now() < untilMs) {
    const said = await Promise.all(nodes.map(metricsOf))
    const terms = new Set(said.map((one) => one?.term))
    const leader = nodes.find((_, i) => said[i]?.leads)
    const areReady = (await Promise.all(nodes.map(isReady))).every(Boolean)
    if (areReady && terms.size === 1 && leader !== undefined)
      return [leader, ...nodes.filter((node) => node !== leader)]
    await new Promise((resolve) => setTimeout(resolve, 100))
  }
  throw new Error('there is no leader after a minute')
}

const keyOf = (number: number): string => `key:${String(number).padStart(8, '0')}`
const value = Buffer.alloc(200, 'v')
const inBatch = 100
const inFilling = 1_000

async function fill(leader: Node): Promise<void> {
  const connection = await Counting.open(leader.port)
  for (let at = 0; at < keys; at += inFilling) {
    await connection.send(
      Array.from({ length: Math.min(inFilling, keys - at) }, (_, i) => ['SET', keyOf(at + i), value])
    )
  }
  expect(connection.errors).toEqual([])
  connection.close()
}

/** Runs `work` once, repeats it until the time is over, and returns how often it ran. */
async function again(port: number, untilMs: number, work: (connection: Counting) => Promise<void>): Promise<number> {
  const connection = await Counting.open(port)
  let times = 0
  do {
    await work(connection)
    times++
  } while (performance.now() < untilMs && connection.errors.length === 0)
  expect(connection.errors).toEqual([])
  connection.close()
  return times
}

test('the leader does not change, and no event loop is blocked for long', async () => {
  const nodes = await settled(await start())
  const [leader, ...followers] = nodes as [Node, Node, Node]
  await fill(leader)
  // Reading the metrics here resets their maxima, so that they cover only the load below.
  const before = await Promise.all(nodes.map(metricsOf))
  const untilMs = performance.now() + seconds * 1000
  const long = Buffer.alloc(longBytes, 'l')
  const overwrite = (connection: Counting) =>
    connection.send(Array.from({ length: inBatch }, () => ['SET', keyOf(below(keys)), value]))
  const list = async (connection: Counting) => {
    await connection.send([['KEYS', '*']])
    expect(connection.errors).toEqual([])
    expect(connection.elements).toBeGreaterThanOrEqual(keys)
  }
  const [batches, longs, ...lists] = await Promise.all([
    again(leader.port, untilMs, overwrite),
    again(leader.port, untilMs, (connection) => connection.send([['SET', `long:${below(4)}`, long]])),
    again(leader.port, untilMs, list),
    again(followers[0]?.port ?? 0, untilMs, list)
  ])
  const after = await Promise.all(nodes.map(metricsOf))
  const changes = after.map((one, i) => (one?.term ?? 0) - (before[i]?.term ?? 0))
  const switches = after.map((one, i) => (one?.switches ?? 0) - (before[i]?.switches ?? 0))
  const delaysMs = after.map((one) => Math.round(one?.delayMs ?? Number.POSITIVE_INFINITY))
  const figures = {
    seconds,
    keys,
    writes: batches * inBatch,
    longs,
    lists,
    changes,
    switches,
    delaysMs,
    delaysMsMax: after.map((one) => Math.round(one?.delayMsMax ?? 0))
  }
  report('noise', figures)
  console.log(`noise: ${JSON.stringify(figures)}`)
  expect(batches).toBeGreaterThan(0)
  expect(Math.min(longs, ...lists)).toBeGreaterThan(0)
  expect({ changes, switches }).toEqual({ changes: [0, 0, 0], switches: [0, 0, 0] })
  if (isLong) expect(Math.max(...delaysMs)).toBeLessThanOrEqual(delayMsMax)
})
