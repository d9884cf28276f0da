// Faults of the network: links that are cut in one or both directions, flapping links, and high delay and loss.
import type { NodeId } from '../cluster/raft/types.ts'
import { bridge, type Link, type Network, oneWay, split } from './network.ts'
import type { Fault } from './plan.ts'
import type { Scheduler } from './scheduler.ts'
import type { FaultEffect } from './timetable.ts'

export interface LinkedNodes {
  readonly scheduler: Scheduler
  readonly network: Network
  readonly ids: readonly NodeId[]
}

const linkFaultKinds = ['split', 'isolate', 'oneWay', 'bridge', 'flap', 'storm'] as const
export type LinkFaultKind = (typeof linkFaultKinds)[number]

export const isOfLinks = (kind: string): kind is LinkFaultKind => linkFaultKinds.some((one) => one === kind)

const flapMs = 60

/** The implementation of each kind of fault. `id` is the affected node. */
export const linkFaults = (
  cluster: LinkedNodes
): Readonly<Record<LinkFaultKind, (fault: Fault<string>, id: NodeId) => FaultEffect>> => ({
  split: (fault) => cut(cluster, split(cluster.ids, half(cluster, fault))),
  isolate: (_fault, id) => cut(cluster, split(cluster.ids, new Set([id]))),
  oneWay: ({ second }, id) => cut(cluster, oneWay(cluster.ids, new Set([id]), second % 2 === 0)),
  bridge: (fault, id) => cut(cluster, bridge(cluster.ids, half(cluster, fault), id)),
  flap: (fault, id) => flap(cluster, split(cluster.ids, fault.second % 2 === 0 ? half(cluster, fault) : new Set([id]))),
  storm: ({ second }) => storm(cluster, second)
})

function half({ ids }: LinkedNodes, { second }: Fault<string>): ReadonlySet<NodeId> {
  const start = second % ids.length
  const count = Math.max(1, Math.floor(ids.length / 2))
  return new Set(Array.from({ length: count }, (_, at) => ids[(start + at) % ids.length] ?? 0))
}

function cut({ network }: LinkedNodes, links: readonly Link[]): FaultEffect {
  if (links.length === 0) return 'nothing'
  network.cut(links)
  return () => network.heal(links)
}

function flap({ network, scheduler }: LinkedNodes, links: readonly Link[]): FaultEffect {
  if (links.length === 0) return 'nothing'
  let isCut = false
  let isOver = false
  const toggle = (): void => {
    if (isOver) return
    isCut = !isCut
    if (isCut) network.cut(links)
    else network.heal(links)
    scheduler.after(flapMs, toggle)
  }
  toggle()
  return () => {
    isOver = true
    if (isCut) network.heal(links)
  }
}

function storm({ network }: LinkedNodes, second: number): FaultEffect {
  network.conditions = {
    delayMsMin: 1,
    delayMsMax: 10 + (second % 60),
    lossPercent: (second >>> 8) % 31,
    duplicatePercent: (second >>> 16) % 51,
    strayPercent: (second >>> 24) % 20
  }
  return () => network.endStorm()
}
