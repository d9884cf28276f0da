// The kinds of faults in simulations of production code, and the seed classes, which set how often each kind happens.
import type { Weights } from '../plan.ts'
import type { Random } from '../random.ts'
import type { Conditions } from './lasting/plan.ts'
import type { ProductionTuning } from './settings.ts'

export const productionFaultKinds = [
  /** Power cuts of one machine, of some, of all at once. */
  'power',
  'powerMany',
  'powerAll',
  /** Processes are killed, but their machines keep running. */
  'kill',
  'killMany',
  'killAll',
  'pause',
  'slowDisk',
  /** A sync fails, so the node stops. */
  'failSync',
  /** A write, sync or directory operation fails, once or from then on. */
  'failDisk',
  'transfer',
  /** The leader is isolated, and gets leadership back as soon as another one was elected. */
  'handback',
  /** The leader is killed, loses power or is replaced between two batches of a collection that it builds. */
  'interrupt',
  /** A follower is isolated until the leader has truncated the entries that it lacks, so that it needs a snapshot. */
  'leaveBehind',
  /** A byte of a table changes. Only one node of a simulation gets damaged tables. */
  'damage',
  /** The wall clock of one node, always the same in a simulation, is set ahead or back by up to a day. */
  'clock',
  /** All wall clocks are set ahead or back by up to a minute. */
  'clockAll',
  /** A member is added, promoted or removed. */
  'grow',
  'shrink',
  /** A member loses its directory, or gets an old copy of it, and comes back under a new id. */
  'wipe',
  'oldCopy',
  /** Copies of all disks run as a cluster of their own. Then one of them takes the place of its original. */
  'clone',
  /** All nodes stop, and a new cluster continues from the most complete log. */
  'recover',
  'split',
  'isolate',
  'oneWay',
  'bridge',
  'flap',
  'storm'
] as const

export type ProductionFaultKind = (typeof productionFaultKinds)[number]

export interface ProductionClass {
  readonly name: string
  readonly weights: Weights<ProductionFaultKind>
  readonly tuning: ProductionTuning
  /** Draws the lasting conditions that take the place of faults. */
  readonly conditions?: (random: Random) => Conditions
}

const partitions: Weights<ProductionFaultKind> = { split: 2, isolate: 4, oneWay: 3, bridge: 2, flap: 1 }

/** Seed n uses class n modulo the number of classes. */
export const productionClasses: readonly [ProductionClass, ...ProductionClass[]] = [
  {
    name: 'mixed',
    tuning: {},
    weights: {
      ...partitions,
      power: 4,
      powerMany: 2,
      powerAll: 3,
      kill: 4,
      killMany: 1,
      killAll: 2,
      pause: 3,
      slowDisk: 3,
      failSync: 2,
      failDisk: 2,
      transfer: 2,
      handback: 1,
      storm: 2
    }
  },
  { name: 'power', tuning: {}, weights: { power: 5, powerMany: 4, powerAll: 8, slowDisk: 1 } },
  {
    name: 'ends',
    tuning: {},
    // A power cut soon after the end of a process loses the data that it had written but not synced.
    weights: { kill: 4, killMany: 3, killAll: 6, power: 2, powerMany: 2, powerAll: 5, pause: 1 }
  },
  { name: 'disks', tuning: {}, weights: { slowDisk: 4, failSync: 5, failDisk: 5, power: 2, powerAll: 2, kill: 2 } },
  { name: 'partitions', tuning: {}, weights: { ...partitions, storm: 2, pause: 2, kill: 2, power: 1, transfer: 1 } },
  // Leaders that are replaced while many writes are pending, and are soon elected again.
  {
    name: 'leaders',
    tuning: {
      faultEveryMs: 400,
      bulkEvery: 4,
      // One key of each kind, so that the next leader decides on the same keys as the previous one.
      client: { count: 12, thinkMsMax: 10, attemptTimeoutMs: 800, readPercent: 25, keys: 3 }
    },
    weights: { handback: 20, isolate: 2, oneWay: 1, transfer: 3, pause: 1 }
  },
  // Logs that are truncated early, so that nodes that were away need a snapshot.
  {
    name: 'snapshots',
    // Small memtables, because the log is truncated only after a flush.
    tuning: { keepEntries: 0, faultEveryMs: 300, bulkEvery: 3, memtableBytes: 16 * 1024, paddingBytesMax: 2_000 },
    weights: { leaveBehind: 10, isolate: 2, power: 4, powerAll: 2, kill: 3, slowDisk: 2, failDisk: 2 }
  },
  {
    name: 'clocks',
    // Few other writes, so that reads have to move log time.
    tuning: {
      checksExpiry: true,
      faultEveryMs: 400,
      client: { count: 5, thinkMsMax: 150, readPercent: 25, attemptTimeoutMs: 400 }
    },
    weights: { clock: 10, clockAll: 3, transfer: 4, kill: 3, power: 1, powerAll: 1, isolate: 2, oneWay: 1, storm: 1 }
  },
  {
    name: 'damage',
    tuning: { faultEveryMs: 300, bulkEvery: 3, memtableBytes: 16 * 1024, paddingBytesMax: 2_000 },
    weights: { damage: 12, transfer: 4, kill: 3, power: 3, powerAll: 1, isolate: 2, leaveBehind: 1 }
  },
  // Pushes and blocking pops on the servers of all nodes. Few processes end, because that excuses lost elements.
  {
    name: 'queues',
    tuning: {
      transactionClients: 10,
      workload: 'queues',
      faultEveryMs: 300,
      bulkEvery: 50,
      memtableBytes: 16 * 1024,
      client: { count: 2, thinkMsMax: 150, attemptTimeoutMs: 400, readPercent: 25 }
    },
    weights: {
      ...partitions,
      transfer: 6,
      handback: 6,
      leaveBehind: 2,
      pause: 3,
      slowDisk: 2,
      storm: 2,
      kill: 2,
      power: 1
    }
  },
  {
    name: 'members',
    tuning: { faultEveryMs: 200, bulkEvery: 3, memtableBytes: 16 * 1024, paddingBytesMax: 2_000 },
    weights: {
      grow: 10,
      shrink: 10,
      isolate: 3,
      split: 1,
      kill: 3,
      power: 3,
      powerAll: 1,
      slowDisk: 2,
      transfer: 2,
      damage: 2
    }
  },
  {
    name: 'losses',
    tuning: { faultEveryMs: 200 },
    weights: {
      wipe: 6,
      oldCopy: 10,
      clone: 10,
      recover: 4,
      isolate: 3,
      oneWay: 1,
      kill: 3,
      power: 3,
      powerAll: 1,
      transfer: 2
    }
  },
  // WATCH, MULTI and scripts on the servers of all nodes.
  {
    name: 'transactions',
    tuning: {
      transactionClients: 8,
      faultEveryMs: 300,
      bulkEvery: 50,
      memtableBytes: 16 * 1024,
      client: { count: 4, thinkMsMax: 10, attemptTimeoutMs: 400, readPercent: 25 }
    },
    weights: {
      ...partitions,
      transfer: 5,
      handback: 2,
      leaveBehind: 3,
      pause: 3,
      slowDisk: 3,
      kill: 3,
      power: 2,
      failSync: 1,
      grow: 2,
      shrink: 2
    }
  },
  // Hash fields that expire, on the servers of all nodes.
  {
    name: 'fields',
    tuning: {
      transactionClients: 6,
      workload: 'fields',
      faultEveryMs: 400,
      bulkEvery: 50,
      memtableBytes: 64 * 1024,
      client: { count: 3, thinkMsMax: 100, attemptTimeoutMs: 400, readPercent: 25 }
    },
    weights: {
      clock: 5,
      clockAll: 2,
      transfer: 4,
      isolate: 2,
      leaveBehind: 2,
      pause: 1,
      kill: 3,
      power: 2,
      powerAll: 1
    }
  },
  // Lists, sorted sets, sets and hashes on the servers of all nodes. No member joins: under these writes a learner may
  // need one snapshot after another, which takes minutes to simulate.
  {
    name: 'collections',
    tuning: {
      transactionClients: 6,
      workload: 'collections',
      faultEveryMs: 200,
      bulkEvery: 50,
      memtableBytes: 256 * 1024,
      client: { count: 4, thinkMsMax: 40, attemptTimeoutMs: 400, readPercent: 25 }
    },
    weights: {
      interrupt: 10,
      isolate: 2,
      oneWay: 1,
      transfer: 3,
      handback: 1,
      leaveBehind: 2,
      pause: 1,
      slowDisk: 1,
      kill: 2,
      power: 2,
      powerAll: 2,
      failSync: 1
    }
  },
  // Servers that evict. The other clients write little, because their keys cannot be evicted.
  {
    name: 'cache',
    tuning: {
      transactionClients: 8,
      workload: 'cache',
      faultEveryMs: 400,
      bulkEvery: 1_000_000,
      memtableBytes: 64 * 1024,
      paddingBytesMax: 10,
      client: { count: 2, thinkMsMax: 150, attemptTimeoutMs: 400, readPercent: 25 }
    },
    weights: { transfer: 5, handback: 3, isolate: 2, leaveBehind: 2, pause: 1, kill: 3, power: 2, powerAll: 1 }
  }
]
