// A move of slots from one shard to another, as both record and report it.
import type { Slots } from './slot-set.ts'

export interface MoveOrder {
  /** An order with the id of an earlier one has no effect. */
  readonly id: string
  readonly sourceId: string
  readonly targetId: string
  readonly slots: Slots
  readonly bytesPerSecond: number
}

export interface Move extends MoveOrder {
  /** The epoch that the slots get in the target. */
  readonly epoch: number
  /**
   * The source is `copying`, then `fenced`, while the target is `receiving`. The shard that is left with keys of slots
   * which it does not own is `cleaning`.
   */
  readonly step: 'copying' | 'fenced' | 'receiving' | 'cleaning'
  readonly startedAt: number
}

export interface EndedMove extends Omit<Move, 'step'> {
  readonly outcome: 'done' | 'aborted'
  readonly reason?: string | undefined
  readonly endedAt: number
}

export interface MoveProgress {
  readonly keys: number
  readonly bytes: number
  /** An estimate for the current step, from 0 to 1. */
  readonly share: number
  /** Why the move does not advance. */
  readonly obstacle?: string | undefined
}

/** The moves of this shard. `begin` and `cancel` need the leader of the source, and can be repeated. */
export interface MoveControl {
  /** Only the leader knows it. */
  readonly progress: MoveProgress | undefined
  /** Resolves once the move is recorded. The two leaders do the rest. */
  begin(order: MoveOrder): Promise<void>
  /** After the fence, the move may be completed all the same. */
  cancel(id: string): Promise<void>
}

/** The key of the system space under which the log has the markers, as JSON. */
export const moveMarkerKey = 'move:marker'

/** Tells the readers of change feeds where the changes of slots end in one shard, and go on in another. */
type Handover = {
  readonly moveId: string
  readonly slots: Slots
  /** The other shard. */
  readonly shardId: string
} & (
  | { readonly type: 'slotsOut' }
  /** The feed of the source has all earlier changes of the slots up to `sourceSequence`. */
  | { readonly type: 'slotsIn'; readonly sourceSequence: number; readonly targetId: string }
)

/** `slotsOwned` precedes each deleted range, which concerns only these slots. */
export type MoveMarker = Handover | { readonly type: 'slotsOwned'; readonly slots: Slots }
