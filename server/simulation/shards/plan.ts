// The kinds of faults in simulations with shards, the seed classes, and the settings that a seed draws.
import type { Weights } from '../plan.ts'
import { drawSettings, type ProductionSettings } from '../production/settings.ts'
import type { Random } from '../random.ts'

/** They hit one group, as in simulations of production code. */
const groupFaultKinds = [
  'kill',
  'power',
  'powerAll',
  'pause',
  'slowDisk',
  'failSync',
  'transfer',
  'handback',
  'isolate',
  'oneWay',
  'storm'
] as const

export const shardFaultKinds = [
  ...groupFaultKinds,
  /** A group cannot reach the others, or they cannot reach it, or both. */
  'sever',
  /** The wall clocks of one group are set ahead or back. */
  'skew',
  /** Earlier requests between the shards arrive once more. */
  'replay',
  /** The controller cancels a move, repeats an earlier order, or dies. */
  'cancel',
  'repeat',
  'controller',
  /** A snapshot of a group starts at its addresses, does so after it was replaced, or starts at others (disks.ts). */
  'oldDisk',
  'replacedDisk',
  'clone'
] as const

export type ShardFaultKind = (typeof shardFaultKinds)[number]
export type WorkloadName =
  'registers' | 'counters' | 'locks' | 'stock' | 'transactions' | 'collections' | 'queues' | 'fields'

export interface ShardClass {
  readonly name: string
  readonly weights: Weights<ShardFaultKind>
  readonly clients: Readonly<Partial<Record<WorkloadName, number>>>
  /** The wall clocks of each group differ from the true time by up to this much. */
  readonly skewMsMax?: number
  /** Each process also runs the links between shards, which the faults of disks need. */
  readonly hasLinks?: boolean
}

const crashes = { kill: 6, power: 5, powerAll: 1 }
const leaders = { pause: 3, isolate: 3, oneWay: 1, handback: 2, transfer: 2 }
const mixed = { ...crashes, ...leaders, slowDisk: 2, failSync: 1, storm: 1, sever: 3, replay: 4, cancel: 3, repeat: 1 }

/** Seed n uses class n modulo the number of classes. */
export const shardClasses: readonly [ShardClass, ...ShardClass[]] = [
  {
    name: 'mixed',
    weights: { ...mixed, skew: 2, controller: 1 },
    clients: { registers: 1, counters: 2, locks: 1, stock: 1 }
  },
  { name: 'crashes', weights: { ...crashes, cancel: 1 }, clients: { registers: 2, counters: 2, stock: 1 } },
  {
    name: 'partitions',
    weights: { ...leaders, sever: 8, replay: 4, storm: 1 },
    clients: { registers: 3, counters: 2 }
  },
  {
    name: 'orders',
    weights: { cancel: 8, repeat: 4, controller: 3, replay: 8, kill: 3, power: 2 },
    clients: { registers: 2, counters: 1, stock: 1 }
  },
  { name: 'clocks', weights: { skew: 4, transfer: 1, kill: 2, power: 2 }, clients: { locks: 4 }, skewMsMax: 400 },
  { name: 'transactions', weights: mixed, clients: { transactions: 4 } },
  { name: 'collections', weights: mixed, clients: { collections: 3 } },
  { name: 'queues', weights: { ...mixed, kill: 2, power: 1, powerAll: 0 }, clients: { queues: 5 } },
  {
    name: 'disks',
    weights: { oldDisk: 6, replacedDisk: 3, clone: 6, kill: 1, power: 1, pause: 1, isolate: 1, transfer: 2 },
    clients: { registers: 1, counters: 1 },
    hasLinks: true
  },
  { name: 'fields', weights: { ...mixed, skew: 6 }, clients: { fields: 4 }, skewMsMax: 400 }
]

export function drawGroupSettings(random: Random, { clients }: ShardClass): ProductionSettings {
  // A group of one member costs a fraction of the events.
  const voters = random.chance(35) ? 3 : 1
  const { node, disk, conditions, ...rest } = drawSettings(random, { voters, keepEntries: random.oneOf([5, 1e6, 1e6]) })
  return {
    ...rest,
    node: {
      ...node,
      tickMs: 40,
      electionTicks: 6,
      messageBytesMax: 1 << 20,
      catchUpBytesPerTick: 1 << 20,
      hasServer: true,
      fillsBatches: random.chance(60),
      hasScripts: clients.transactions !== undefined,
      clockSkewMsMax: 10
    },
    disk: { ...disk, msMax: Math.min(disk.msMax, 3), tasksMax: 8 },
    conditions: {
      ...conditions,
      delayMsMax: Math.min(conditions.delayMsMax, 5),
      lossPercent: Math.min(conditions.lossPercent, 1)
    }
  }
}
