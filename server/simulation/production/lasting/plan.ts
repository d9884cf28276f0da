// The classes of simulations with lasting conditions, and the conditions that a seed draws. Times are those of
// production. Sizes and rates are a hundred to a thousand times smaller, in the same proportion to each other.
import { catchUpBytesPerTick, timeoutsOf } from '../../../cluster/member/timing.ts'
import type { Random } from '../../random.ts'
import { drawSettings, type ProductionSettings } from '../settings.ts'

export type SlowMembers = 'leader' | 'follower' | 'majority' | 'all'

type NetworkEvent = 'failovers' | 'value' | 'drops'

/** The paths between members. Those from and to a far member have the delay and the rate, and the others are clear. */
export interface NetworkPlan {
  /** A minority consists of followers. */
  readonly farMembers: 'minority' | 'all'
  /** The longest delay in one direction, and the lowest rate. */
  readonly delayMs: number
  readonly bytesPerSecond: number
  /** For the event `value`: its size, and for how long the leader's connections are down while it travels. */
  readonly valueBytes: number
  readonly outageMs: number
  /** For the event `drops`. The paths *of* a member are those from it and to it. */
  readonly droppingPaths: 'from the leader' | 'of the leader' | 'to a majority' | 'of a minority' | 'all'
}

export interface Conditions {
  /**
   * What happens under the conditions:
   *
   *   nothing   all members run
   *   failover  the leader ends, and stays down
   *   outage    all members end, and start again
   *   restart   as many members as a majority can spare are down, and one of the others starts again
   *   full      the disk of a member is full while `missedBytes` are written, and is then enlarged
   *   deletes   the disk of a member fills up, the data grows by `missedBytes`, and nearly all of it is then deleted
   *   join      a follower loses its disk, and joins under a new id
   *   absence   a follower is down while `missedBytes` are written, and returns
   *
   * The other events need a `network`:
   *
   *   failovers  one leader after the other ends, and starts again
   *   value      a large value is written
   *   drops      some paths begin to drop large packets
   */
  readonly event: 'nothing' | 'failover' | 'outage' | 'restart' | 'full' | 'deletes' | 'join' | 'absence' | NetworkEvent
  /** Without it, all paths between members are short and alike. */
  readonly network?: NetworkPlan
  readonly dataBytes: number
  readonly writtenBytesPerSecond: number
  readonly slowMembers: SlowMembers
  /** The duration of a sync on those members; 0: they are not slow. */
  readonly syncMs: number
  /** The duration of a lookup of the name of a running member. */
  readonly lookupMs: number
  /** The limits of what a member receives, and of the snapshots that it sends. */
  readonly linkBytesPerSecond: number
  readonly snapshotBytesPerSecond: number
  /** The size of each disk; 0: it has no limit. */
  readonly diskBytes: number
  readonly missedBytes: number
  /** How often the member that catches up is killed during its snapshot, or while its disk is full. */
  readonly interruptions: number
  /** What happens to the leader during the absence, or else during the snapshot. */
  readonly leaderChange: 'none' | 'transfer' | 'restart'
}

const KiB = 1024

const usual: Conditions = {
  event: 'nothing',
  dataBytes: 128 * KiB,
  writtenBytesPerSecond: 16 * KiB,
  slowMembers: 'all',
  syncMs: 0,
  lookupMs: 0,
  linkBytesPerSecond: Number.POSITIVE_INFINITY,
  snapshotBytesPerSecond: 512 * KiB,
  diskBytes: 0,
  missedBytes: 0,
  interruptions: 0,
  leaderChange: 'none'
}

const usualNetwork: NetworkPlan = {
  farMembers: 'all',
  delayMs: 0,
  bytesPerSecond: Number.POSITIVE_INFINITY,
  valueBytes: 0,
  outageMs: 0,
  droppingPaths: 'all'
}

/** The manual asks for ten times the longest round trip, and the default is the minimum. */
export const electionMsUnder = (network?: NetworkPlan): number => Math.max(500, 20 * (network?.delayMs ?? 0))

const slowSyncs = (random: Random): Partial<Conditions> => ({
  slowMembers: random.oneOf(['leader', 'follower', 'majority', 'all', 'all']),
  syncMs: random.oneOf([200, 450, 700, 700, 1_200, 2_000]),
  writtenBytesPerSecond: 8 * KiB
})

/** Either the link or the configured rate limits a snapshot. The writes take this percentage of its rate. */
function transfer(random: Random, percent: number): Partial<Conditions> {
  const dataBytes = random.between(1_500, 2_500) * KiB
  const bytesPerSecond = random.oneOf([400, 600]) * KiB
  const limit = random.chance(50)
    ? { snapshotBytesPerSecond: bytesPerSecond }
    : { linkBytesPerSecond: bytesPerSecond, snapshotBytesPerSecond: 8 * bytesPerSecond }
  return { ...limit, dataBytes, diskBytes: 5 * dataBytes, writtenBytesPerSecond: (bytesPerSecond * percent) / 100 }
}

const classes: Readonly<Record<string, (random: Random) => Partial<Conditions>>> = {
  syncs: slowSyncs,
  elections: (random) => ({ ...slowSyncs(random), event: random.oneOf(['failover', 'outage']) }),
  joins: (random) => ({ ...transfer(random, random.between(35, 55)), event: 'join' }),
  interruptions: (random) => ({
    ...transfer(random, 3),
    event: 'join',
    interruptions: random.between(2, 5),
    leaderChange: random.oneOf(['none', 'none', 'transfer', 'restart'])
  }),
  absences: (random) => ({
    ...transfer(random, 20),
    event: 'absence',
    missedBytes: random.between(150, 300) * KiB,
    leaderChange: random.oneOf(['none', 'transfer', 'restart'])
  }),
  // The member misses more than the log keeps, and its snapshot has to fit beside its old tables.
  space: (random) => {
    const drawn = transfer(random, 40)
    const missedBytes = random.between(900, 1_400) * KiB
    return { ...drawn, event: random.oneOf(['absence', 'full']), missedBytes, syncMs: random.oneOf([0, 5]) }
  },
  lookups: (random) => ({ event: 'restart', lookupMs: random.oneOf([0, 700, 2_000, 4_000]) }),
  mixed: (random) => ({
    ...transfer(random, random.between(15, 35)),
    event: random.oneOf(['join', 'absence']),
    missedBytes: random.between(900, 1_400) * KiB,
    slowMembers: random.oneOf(['follower', 'all']),
    syncMs: random.oneOf([0, 5, 10]),
    interruptions: 2,
    leaderChange: random.oneOf(['transfer', 'restart'])
  }),
  distances: (random) => ({
    event: 'failovers',
    network: { ...usualNetwork, farMembers: random.oneOf(['minority', 'all', 'all']), delayMs: random.between(20, 150) }
  }),
  zones: (random) => {
    const far = { delayMs: random.between(40, 150), bytesPerSecond: random.oneOf([200, 400]) * KiB }
    return { ...transfer(random, 10), event: 'join', network: { ...usualNetwork, ...far, farMembers: 'minority' } }
  },
  // On the quickest path, the value takes 4 s or more.
  values: (random) => {
    const bytesPerSecond = random.oneOf([32, 64]) * KiB
    const value = { valueBytes: random.between(8, 12) * bytesPerSecond, outageMs: random.oneOf([0, 100, 400]) }
    return {
      event: 'value',
      writtenBytesPerSecond: 8 * KiB,
      syncMs: random.oneOf([0, 0, 700, 3_500]),
      network: { ...usualNetwork, ...value, bytesPerSecond, delayMs: random.oneOf([0, 20]) }
    }
  },
  packets: (random) => {
    const droppingPaths = random.oneOf([
      'from the leader',
      'of the leader',
      'to a majority',
      'of a minority',
      'all'
    ] as const)
    return { event: 'drops', network: { ...usualNetwork, droppingPaths, delayMs: random.oneOf([0, 5, 25]) } }
  },
  // The log keeps what the member misses, or moves on.
  deletes: (random) => ({
    ...transfer(random, 20),
    event: 'deletes',
    diskBytes: random.oneOf([12, 20]) * KiB * KiB,
    missedBytes: random.between(500, 2_000) * KiB,
    interruptions: random.below(2),
    leaderChange: random.oneOf(['none', 'transfer', 'restart'])
  })
}

interface LastingClass {
  readonly name: string
  readonly weights: Record<string, never>
  readonly tuning: Record<string, never>
  readonly conditions: (random: Random) => Conditions
}

/** Seed n uses class n modulo the number of classes. */
export const lastingClasses: readonly LastingClass[] = Object.entries(classes).map(([name, draw]) => ({
  name,
  weights: {},
  tuning: {},
  conditions: (random) => ({ ...usual, ...draw(random) })
}))

/** No message is lost or reordered by chance, and values are not compressed, so that bytes can be compared. */
export function settingsUnder(conditions: Conditions, random: Random): ProductionSettings {
  const { snapshotBytesPerSecond, diskBytes, network } = conditions
  const { core, transport } = timeoutsOf(electionMsUnder(network))
  const client = { count: 3, thinkMsMax: 600, attemptTimeoutMs: 2_500, readPercent: 25 }
  const drawn = drawSettings(random, { client, bulkEvery: 1_000_000, memtableBytes: 128 * KiB, paddingBytesMax: 10 })
  const delayMs = random.oneOf([1, 2, 5])
  return {
    ...drawn,
    ...(network !== undefined && { silentMs: transport.silentMs as number }),
    node: {
      ...drawn.node,
      electionTicks: core.electionTicks,
      driftPercent: random.oneOf([0, 5]),
      messageBytesMax: 32 * KiB,
      inflightMessagesMax: 256,
      inflightBytesMax: 256 * KiB,
      catchUpBytesPerTick: catchUpBytesPerTick(snapshotBytesPerSecond),
      tableBytes: 64 * KiB,
      layout: { ...drawn.node.layout, compression: 'none' },
      snapshotBytesPerSecond
    },
    disk: { ...drawn.disk, msMax: 1, tasksMax: 8, capacityBytes: diskBytes },
    conditions: { delayMsMin: delayMs, delayMsMax: delayMs, lossPercent: 0, duplicatePercent: 0, strayPercent: 0 }
  }
}
