// Puts three member processes under heavy load: overwrites that cause flushes and compactions, values of 8 MiB, and
// listings of a million keys, all at once. Every request must succeed, and the leader must not change.

import { expect, test } from 'vitest'
import { fillKeys, makeNoise, metricsOf } from '../../../scripts/support/noise.mjs'
import { steadyPorts } from '../../../scripts/support/ports.mjs'
import { campaign, report, seedOf } from '../../support/campaign.ts'
import { atEnd } from '../../support/cleanup.ts'
import { drawsOf, randomOf } from '../../support/random.mjs'
import { ClusterProcesses, withoutElectionsUnderLoad } from './support/nodes.ts'

const { keys, seconds } = campaign('noise', {
  short: { keys: 2_000, seconds: 1 },
  long: { keys: 1_000_000, seconds: 600 }
})
const { below } = drawsOf(randomOf(seedOf('noise')))

interface Node {
  readonly port: number
  readonly http: number
}

async function start(): Promise<Node[]> {
  const ports = await steadyPorts(3)
  const cluster = await ClusterProcesses.start({
    ...withoutElectionsUnderLoad,
    yaml: (id) => `http: { port: ${ports[id - 1]} }\nlogging: { level: error }`
  })
  atEnd(() => cluster[Symbol.asyncDispose]())
  return cluster.nodes.map(({ port }, i) => ({ port, http: ports[i] as number }))
}

const metricsOfAll = (nodes: readonly Node[]) => Promise.all(nodes.map(({ http }) => metricsOf(http)))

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
    const said = await metricsOfAll(nodes)
    const terms = new Set(said.map((one) => one?.term))
    const leader = nodes.find((_, i) => said[i]?.leads)
    const areReady = (await Promise.all(nodes.map(isReady))).every(Boolean)
    if (areReady && terms.size === 1 && leader !== undefined)
      return [leader, ...nodes.filter((node) => node !== leader)]
    await new Promise((resolve) => setTimeout(resolve, 100))
  }
  throw new Error('there is no leader after a minute')
}

test('every request succeeds, and the leader does not change', async () => {
  const nodes = await settled(await start())
  const [leader, follower] = nodes as [Node, Node, Node]
  await fillKeys(leader.port, keys)
  const before = await metricsOfAll(nodes)
  const done = await makeNoise({ leader: leader.port, follower: follower.port }, { keys, seconds, below })
  const after = await metricsOfAll(nodes)
  const changes = after.map((one, i) => (one?.term ?? 0) - (before[i]?.term ?? 0))
  const switches = after.map((one, i) => (one?.switches ?? 0) - (before[i]?.switches ?? 0))
  report('noise', { seconds, keys, ...done, changes, switches })
  expect({ changes, switches }).toEqual({ changes: [0, 0, 0], switches: [0, 0, 0] })
})
