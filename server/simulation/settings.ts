// The settings of a cluster, drawn from the seed: sizes, speeds, limits and switches of the core, including extreme
// values. Switches that ensure safety have the values of the production server, except in seed classes that test
// others.
import type { NetworkConditions } from './network.ts'
import type { Random } from './random.ts'

export interface NodeSettings {
  readonly tickMs: number
  /** Maximum deviation of a clock, in percent of a tick. */
  readonly driftPercent: number
  readonly electionTicks: number
  readonly heartbeatTicks: number
  readonly diskMsMin: number
  readonly diskMsMax: number
  /** Maximum duration of applying entries; with 0 they are applied within the same event. */
  readonly applyMsMax: number
  /** Number of entries between two snapshots of the state machine. */
  readonly checkpointEvery: number
  /** Number of entries before a snapshot that stay in the log. */
  readonly keepEntries: number
  readonly messageBytesMax: number
  readonly inflightMessagesMax: number
  readonly inflightBytesMax: number
  readonly uncommittedBytesMax: number
  readonly applyingBytesMax: number
  readonly reads: 'safe' | 'lease'
  readonly preVote: boolean
  readonly checkQuorum: boolean
  readonly forwardProposals: boolean
  readonly readRetryMs: number
}

export interface ClientSettings {
  readonly count: number
  readonly thinkMsMax: number
  readonly attemptTimeoutMs: number
  readonly attemptsMax: number
  /** Whether to retry an attempt whose outcome is unknown. The state machine must then detect duplicates. */
  readonly retriesUnknown: boolean
  readonly readPercent: number
  readonly keys: number
}

export interface Settings {
  readonly voters: number
  readonly learners: number
  readonly node: NodeSettings
  readonly client: ClientSettings
  readonly conditions: NetworkConditions
  /** Average time between two faults. */
  readonly faultEveryMs: number
}

/** Settings that a seed class fixes. */
export interface Tuning {
  /** Serve reads from the leader's lease. All clocks then run at the same speed, because leases rely on that. */
  readonly usesLease?: boolean
  readonly voters?: number
  readonly messageBytesMax?: number
  readonly keepEntries?: number
  readonly faultEveryMs?: number
}

/** Payload size of a command. The core adds 32 bytes per entry. */
export const commandBytes = 16

export function drawSettings(random: Random, tuning: Tuning): Settings {
  const usesLease = tuning.usesLease ?? false
  const electionTicks = random.oneOf([8, 10, 15])
  const messageBytesDrawn = random.oneOf([0, 100, 400, 1 << 20])
  const messageBytesMax = tuning.messageBytesMax ?? messageBytesDrawn
  const node: NodeSettings = {
    tickMs: 20,
    driftPercent: usesLease ? 0 : random.oneOf([0, 5, 20]),
    electionTicks,
    heartbeatTicks: random.oneOf([1, 2, 3]),
    diskMsMin: 1,
    diskMsMax: random.oneOf([1, 3, 8]),
    applyMsMax: random.oneOf([0, 0, 0, 4]),
    checkpointEvery: random.oneOf([10, 25, 60]),
    keepEntries: tuning.keepEntries ?? random.oneOf([0, 2, 10, 1_000]),
    messageBytesMax,
    inflightMessagesMax: random.oneOf([1, 4, 64]),
    inflightBytesMax: random.chance(30) ? messageBytesMax + 200 : 1 << 24,
    uncommittedBytesMax: random.chance(20) ? 8 * commandBytes : 1 << 24,
    applyingBytesMax: random.oneOf([64, 1000, 1 << 20]),
    reads: usesLease ? 'lease' : 'safe',
    preVote: usesLease || random.chance(85),
    checkQuorum: usesLease || random.chance(85),
    forwardProposals: random.chance(70),
    readRetryMs: random.oneOf([60, 150])
  }
  const delayMsMax = random.oneOf([2, 5, 15])
  const conditions: NetworkConditions = {
    delayMsMin: 1,
    delayMsMax,
    lossPercent: random.oneOf([0, 0, 1, 5]),
    duplicatePercent: random.oneOf([0, 1, 10]),
    strayPercent: random.oneOf([0, 1, 5])
  }
  const client: ClientSettings = {
    count: random.between(4, 8),
    thinkMsMax: random.oneOf([10, 40, 100]),
    attemptTimeoutMs: random.oneOf([150, 400, 1_000]),
    attemptsMax: random.oneOf([1, 2, 4]),
    retriesUnknown: true,
    readPercent: random.oneOf([25, 50]),
    keys: random.oneOf([2, 4, 8])
  }
  return {
    voters: tuning.voters ?? random.oneOf([3, 3, 3, 5]),
    learners: random.oneOf([0, 0, 1]),
    node,
    client,
    conditions,
    faultEveryMs: tuning.faultEveryMs ?? random.oneOf([150, 300, 600])
  }
}
