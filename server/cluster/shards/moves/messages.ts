// The calls between the leaders of the two shards of a move (moves.ts has the overview). A call may be lost, repeated
// or late. So each names its move, and the answer tells the receiver's committed state instead of confirming the call.
//
//   direction         call           request                              answer
//   source → target   move.begin     { name, move }                       Answer
//                     move.fragment  { name, fragment } and bytes         nothing
//                     move.piece     { name, piece?, fence? } and bytes   Answer
//                     move.abort     { name, reason }                     Answer
//   target → source   move.ask       { name }                             SourceState
//
// These names and the fields below are sent as JSON, also to other releases. In them, `piece` means a batch.
import { type DataFormat, fieldsOf } from '../../../../lib/internal/base.ts'
import { countOf } from '../../../base/peers/calls.ts'
import type { Move, MoveOrder, MoveProgress } from '../../../base/topology/shards/moves.ts'
import { isSlotRange, unionOf } from '../../../base/topology/shards/slot-set.ts'
import { slotCount } from '../../../base/topology/slots.ts'

export const callNames = {
  begin: 'move.begin',
  fragment: 'move.fragment',
  batch: 'move.piece',
  abort: 'move.abort',
  ask: 'move.ask'
} as const

type Identity = Pick<Move, 'id' | 'sourceId' | 'epoch' | 'startedAt'>

export interface MoveName extends Identity {
  /** The first slot of the move. Its epoch tells the outcome if the target has forgotten the move. */
  readonly slot: number
}

export const moveNameOf = ({ id, sourceId, epoch, startedAt, slots }: Move): MoveName => ({
  id,
  sourceId,
  epoch,
  startedAt,
  slot: slots[0]?.[0] ?? 0
})

export const isSame = (a: Identity | undefined, b: Identity): boolean =>
  a?.id === b.id && a.sourceId === b.sourceId && a.epoch === b.epoch && a.startedAt === b.startedAt

/**
 * How far the source has read its log and scanned its entries (stream.ts). The target stores the position with each
 * batch and returns it in its answers, so any leader of the source can continue there.
 */
export interface Position {
  /** The sequence of the last operation that was read from the source's log. */
  readonly sequence: number
  /**
   * The numbered database that is being scanned. `systemDatabase` follows the last one, and stands for the subkeys
   * of collections. A still higher number means that the scan is complete.
   */
  readonly database: number
  /** The key at which the scan continues, in base64. */
  readonly from: string
  /** Totals for reporting progress: entries examined, keys copied, and bytes sent. */
  readonly scanned: number
  readonly keys: number
  readonly bytes: number
}

/** Where the bytes of one message belong in their batch. A batch with a long value is split into several messages. */
export interface Fragment {
  /** Identifies one attempt to send a batch. Another attempt may have other bytes for the same batch number. */
  readonly pieceId: string
  readonly offset: number
  /** The length of the whole batch. */
  readonly length: number
}

/** The field `piece` of a request. It travels with the last fragment of its batch. */
export interface BatchHeader {
  /** The number of earlier batches. The target accepts only the next one, so repeated batches have no effect. */
  readonly number: number
  /**
   * Set if the batch before this one was still in flight. The target accepts it only in this state, because a late batch of
   * an earlier attempt may have taken the place of that one. `number` is then -1.
   */
  readonly after?: Progress
  /** The position after this batch. */
  readonly position: Position
  /** The source's lead, which it has subtracted from the expiry times in this batch (batch.ts). */
  readonly leadMs: number
  /** The target has to give its database this format first. */
  readonly format: DataFormat
  /** A target of 0.8.0 ignores `format` without it. */
  readonly hasCollections: boolean
  /** The fragment in this message, which completes the batch. */
  readonly fragment: Fragment
}

/** A point of the source's log at or after the fence, with its log time. The slots have no changes after it. */
export interface Fence {
  readonly sequence: number
  readonly timeMs: number
  /** The declarations of all indexes, if the move has the slot whose owner decides them (store/shard-indexes.ts). */
  readonly indexes?: unknown
}

export type Receiving = {
  readonly state: 'receiving'
  /** The number of batches that the target has committed. */
  readonly pieces: number
  /** The position after the last of them. It is missing before the first batch. */
  readonly position?: Position | undefined
  /** The time by the clocks of most of the target's members. The source compares it with its own. */
  readonly timeMs: number
  /**
   * Set if the target has all data, but its time is behind that of the fence. The source calls again after this delay.
   */
  readonly waitMs?: number
  /** The latest format that the target's cluster version allows. */
  readonly formatMax: DataFormat
  /** Without it, a source of 0.8.0 sends one batch at a time. */
  readonly takesSeveral: true
}

/** How far the target has come. */
export type Progress = Pick<Receiving, 'pieces' | 'position'>

export const isSameProgress = ({ pieces, position: a }: Progress, { pieces: others, position: b }: Progress): boolean =>
  pieces === others && a?.sequence === b?.sequence && a?.database === b?.database && a?.from === b?.from

/** The state of the move in the target. `done` means that the target has taken over the slots. */
export type Answer = Receiving | { readonly state: 'done' } | { readonly state: 'aborted'; readonly reason: string }

export type SourceState = {
  /** Missing if the source does not have this move. */
  readonly step?: Move['step'] | undefined
  /** Why the source has aborted it. */
  readonly reason?: string | undefined
  readonly progress?: MoveProgress | undefined
}

export function parseName(value: unknown, sourceId: string): MoveName {
  const { id, epoch, startedAt, slot } = fieldsOf(value)
  return { id: String(id), sourceId, epoch: countOf(epoch), startedAt: countOf(startedAt), slot: countOf(slot) }
}

/** Checks the controller's order to move slots, and returns it without unknown fields. */
export function parseOrder(value: unknown): MoveOrder {
  const { id, sourceId, targetId, slots, bytesPerSecond } = fieldsOf(value)
  if (typeof id !== 'string' || typeof sourceId !== 'string' || typeof targetId !== 'string' || sourceId === targetId)
    throw new Error('A move needs an id and two different shards.')
  if (!Array.isArray(slots) || slots.length === 0 || !slots.every(isSlotRange))
    throw new Error(`A move needs ranges of slots from 0 to ${slotCount - 1}.`)
  if (typeof bytesPerSecond !== 'number' || !Number.isFinite(bytesPerSecond) || bytesPerSecond <= 0)
    throw new Error('The rate of a move must be a number above 0.')
  return { id, sourceId, targetId, slots: unionOf(slots), bytesPerSecond }
}
