// The timeouts that follow from the configured election timeout.
import type { RaftConfig } from '../core/types.ts'
import { defaultTransportLimits, type TransportLimits } from '../transport/limits.ts'

export const tickMs = 25
/** The default, and the lowest value that can be configured. */
const electionMsMin = 500

export interface Timeouts {
  readonly core: Pick<RaftConfig, 'electionTicks' | 'electionTicksMin'>
  readonly transport: Partial<TransportLimits>
  /** For how long the other members leave the first campaign of a new cluster to the chosen member. */
  readonly firstTicks: number
}

export function timeoutsOf(electionTimeoutMs = electionMsMin): Timeouts {
  const electionTicks = Math.ceil(electionTimeoutMs / tickMs)
  const scaled = (ms: number): number => Math.ceil((ms * electionTimeoutMs) / electionMsMin)
  const { dialMs, handshakeMs, silentMs } = defaultTransportLimits
  return {
    core: { electionTicks, electionTicksMin: electionMsMin / tickMs },
    transport: { dialMs: scaled(dialMs), handshakeMs: scaled(handshakeMs), silentMs: scaled(silentMs) },
    firstTicks: 4 * electionTicks
  }
}
