// RoundTrips: how far away the other members are, from the answers to the questions about their clocks.
import { type Halves, majorityMs } from '../../raft/quorum.ts'
import type { NodeId } from '../../raft/types.ts'

/** The shortest of this many counts, because a busy member or a full link only adds to the time. */
const samplesMax = 4
/** Smaller differences are noise. */
const clearMs = 10

export class RoundTrips {
  /** The round trip to the nearest majority, as of the last `update`; 0 if that is unknown. */
  quorumMs = 0
  readonly #samples = new Map<NodeId, number[]>()

  note(id: NodeId, ms: number): void {
    this.#samples.set(id, [...(this.#samples.get(id) ?? []), ms].slice(-samplesMax))
  }

  forget(id: NodeId): void {
    this.#samples.delete(id)
  }

  update(voters: Halves, ownId: NodeId): void {
    this.quorumMs = majorityMs(voters, (id) => (id === ownId ? 0 : this.#msOf(id))) ?? 0
  }

  /** 0 if none of these members has answered. */
  longestMs(ids: readonly NodeId[]): number {
    return Math.max(0, ...ids.map((id) => this.#msOf(id) ?? 0))
  }

  /** Whether a member is so far away that it is farther from the other one than this member is. False if that is unknown. */
  isFarther(id: NodeId, other: NodeId): boolean {
    return (this.#msOf(id) ?? 0) > 2 * (this.#msOf(other) ?? Number.POSITIVE_INFINITY) + clearMs
  }

  #msOf(id: NodeId): number | undefined {
    const samples = this.#samples.get(id)
    return samples && Math.min(...samples)
  }
}
