// The settings of a cluster of production code, drawn from the seed: the speed of disks, links and clocks, and small
// memtables, so that flushes, compactions, log truncation and snapshots happen within seconds.

import type { MemberOptions } from '../../../lib/internal/member.ts'
import type { ClusterMemberOptions } from '../../cluster/member/member-options.ts'
import type { ServerOptions } from '../../start/server.ts'
import type { NetworkConditions } from '../network.ts'
import type { Random } from '../random.ts'
import type { ClientSettings } from '../settings.ts'

export interface DiskSettings {
  /** Minimum and maximum time between two executions of jobs. */
  readonly msMin: number
  readonly msMax: number
  readonly tasksMax: number
  /** Whether jobs run in the order in which they were requested, regardless of their lane. */
  readonly isOrdered: boolean
  /** Without it the disk has no limit. */
  readonly capacityBytes?: number
}

export interface NodeSettings {
  readonly tickMs: number
  /** Maximum deviation of a clock, in percent of a tick. */
  readonly driftPercent: number
  readonly electionTicks: number
  readonly heartbeatTicks: number
  readonly messageBytesMax: number
  readonly inflightMessagesMax: number
  readonly inflightBytesMax?: number
  readonly catchUpBytesPerTick: number
  readonly memtableBytes: number
  readonly tableBytes: number
  readonly blockCacheBytes: number
  readonly layout: Pick<MemberOptions, 'compression' | 'largeValueBytes'>
  /** Number of applied entries that stay in the log. A follower that lacks more needs a snapshot. */
  readonly keepEntries: number
  /**
   * With it, the production code sends snapshots at this rate, measures the free space, and decides which entries stay
   * instead of `keepEntries`.
   */
  readonly snapshotBytesPerSecond?: number
  readonly paddingBytesMax: number
  /** Every n-th change of a client comes with many others, so that the store proposes them at once. */
  readonly bulkEvery: number
  /** Whether each process runs a server (served.ts). */
  readonly hasServer: boolean
  readonly hasScripts: boolean
  readonly quota?: Pick<ServerOptions, 'dataBytesMax' | 'evictionPolicy'> | undefined
  /**
   * Each request to a server fills its batch, as under a high load, so it is decided while earlier ones are only
   * proposed.
   */
  readonly fillsBatches: boolean
  /** Maximum deviation of a wall clock without faults. */
  readonly clockSkewMsMax: number
}

export interface ProductionSettings {
  readonly voters: number
  readonly node: NodeSettings
  readonly disk: DiskSettings
  readonly client: ClientSettings
  readonly conditions: NetworkConditions
  /** With it, the paths between nodes differ and carry connections (links.ts), which are closed after this silence. */
  readonly silentMs?: number
  /** Average time between two faults. */
  readonly faultEveryMs: number
}

/** Settings that a seed class fixes. */
export interface ProductionTuning {
  readonly checksExpiry?: boolean
  /** The number of clients that send transactions and scripts to the servers of the nodes. */
  readonly transactionClients?: number
  /** What those clients work on instead. */
  readonly workload?: 'collections' | 'fields' | 'queues' | 'cache'
  readonly keepEntries?: number
  readonly faultEveryMs?: number
  readonly voters?: number
  readonly bulkEvery?: number
  readonly memtableBytes?: number
  readonly paddingBytesMax?: number
  readonly client?: Partial<ClientSettings>
}

const KiB = 1024
export const clockSkewMsMax = 500

/** The policy is volatile, because the other clients rely on their keys. */
const drawQuota = (random: Random): NodeSettings['quota'] => ({
  dataBytesMax: random.oneOf([128, 256]) * KiB,
  evictionPolicy: random.oneOf(['volatile-lru', 'volatile-lfu', 'volatile-ttl', 'volatile-random'] as const)
})

export function drawSettings(random: Random, tuning: ProductionTuning): ProductionSettings {
  const node: NodeSettings = {
    tickMs: 25,
    driftPercent: random.oneOf([0, 5, 20]),
    electionTicks: random.oneOf([5, 8, 12]),
    heartbeatTicks: 2,
    messageBytesMax: random.oneOf([0, 1000, 1 << 20]),
    inflightMessagesMax: random.oneOf([1, 4, 256]),
    catchUpBytesPerTick: random.stream('catch-up').oneOf([2 * KiB, 16 * KiB, 1 << 20]),
    memtableBytes: tuning.memtableBytes ?? random.oneOf([16 * KiB, 16 * KiB, 64 * KiB]),
    tableBytes: random.oneOf([32 * KiB, 64 * KiB]),
    blockCacheBytes: random.oneOf([0, 64 * KiB]),
    layout: {
      compression: random.stream('compression').oneOf(['none', 'lz4', 'zstd'] as const),
      largeValueBytes: random.stream('large values').oneOf([0, 4, 200])
    },
    keepEntries: tuning.keepEntries ?? random.oneOf([0, 5, 20, 1_000_000]),
    paddingBytesMax: tuning.paddingBytesMax ?? random.oneOf([10, 400, 2_000]),
    bulkEvery: tuning.bulkEvery ?? random.oneOf([6, 20]),
    hasServer: tuning.transactionClients !== undefined,
    hasScripts: true,
    quota: tuning.workload === 'cache' ? drawQuota(random.stream('quota')) : undefined,
    fillsBatches: false,
    clockSkewMsMax
  }
  const disk: DiskSettings = {
    msMin: 0,
    msMax: random.oneOf([1, 3, 8]),
    tasksMax: random.oneOf([1, 3, 8]),
    isOrdered: random.chance(30)
  }
  const conditions: NetworkConditions = {
    delayMsMin: 1,
    delayMsMax: random.oneOf([2, 5, 15]),
    lossPercent: random.oneOf([0, 0, 1, 5]),
    duplicatePercent: random.oneOf([0, 1, 10]),
    strayPercent: random.oneOf([0, 1, 5])
  }
  const client: ClientSettings = {
    count: random.between(4, 8),
    thinkMsMax: random.oneOf([10, 40]),
    attemptTimeoutMs: random.oneOf([400, 1_000, 2_500]),
    attemptsMax: random.oneOf([2, 4]),
    readPercent: random.oneOf([25, 50]),
    keys: random.oneOf([4, 6, 8]),
    // An attempt with an unknown outcome may have taken effect, and the production store does not detect duplicates.
    retriesUnknown: false,
    ...tuning.client
  }
  return {
    voters: tuning.voters ?? random.oneOf([3, 3, 3, 5]),
    node,
    disk,
    client,
    conditions,
    faultEveryMs: tuning.faultEveryMs ?? random.oneOf([200, 400, 800])
  }
}

/** The configuration of the Raft core for one process of a node. */
export function configOf(settings: NodeSettings, random: Random): ClusterMemberOptions['config'] {
  const { electionTicks, heartbeatTicks, messageBytesMax, inflightMessagesMax, catchUpBytesPerTick } = settings
  return {
    electionTicks,
    heartbeatTicks,
    messageBytesMax,
    inflightMessagesMax,
    ...(settings.inflightBytesMax !== undefined && { inflightBytesMax: settings.inflightBytesMax }),
    catchUpBytesPerTick,
    repeatedBytesMax: 0,
    electionSeed: random.next(),
    readIdStart: random.next() * 2 ** 20,
    checkQuorum: true,
    preVote: true,
    reads: 'safe',
    stepDownOnRemoval: true,
    forwardProposals: false,
    validateMembership: true,
    applyUnstable: false
  }
}
