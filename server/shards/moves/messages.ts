// The calls between the leaders of a move. Each may be lost, repeated or late, and each answer comes from a decision.
//
//   source → target   move.begin     { name, move }                        Answer
//                     move.fragment  { name, fragment } and bytes          nothing
//                     move.piece     { name, piece?, fence? } and bytes    Answer
//                     move.abort     { name, reason }                      Answer
//   target → source   move.ask       { name }                              SourceState
import { fieldsOf } from '../../../lib/base/fields.ts'
import { countOf } from '../../peers/calls.ts'
import type { Move, MoveOrder, MoveProgress } from '../../topology/shards/moves.ts'
import { type SlotRange, unionOf } from '../../topology/shards/slot-set.ts'
import { slotCount } from '../../topology/slots.ts'

export const callNames = {
  begin: 'move.begin',
  fragment: 'move.fragment',
  batch: 'move.piece',
  abort: 'move.abort',
  ask: 'move.ask'
} as const

type Identity = Pick<Move, 'id' | 'sourceId' | 'epoch' | 'startedAt'>

export interface MoveName extends Identity {
  /** The first of its slots. */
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

/** How far the stream has come. The target stores it, so that any leader of the source can continue. */
export interface Position {
  /** The last operation of the source's log. */
  readonly sequence: number
  /**
   * The database that is being scanned. The sub-entries of collections follow as `systemDatabase`, and then the scan is
   * over.
   */
  readonly database: number
  /** The key at which the scan continues, in base64. */
  readonly from: string
  readonly scanned: number
  readonly keys: number
  readonly bytes: number
}

/** Where the bytes of a message belong in a batch. Only a long value makes a batch longer than one message. */
export interface Fragment {
  /** Two leaders may read different batches for one number. */
  readonly pieceId: string
  readonly offset: number
  readonly length: number
}

export interface BatchHeader {
  /** The number of earlier batches. */
  readonly number: number
  /** After the batch. */
  readonly position: Position
  /** What was subtracted from log time to get its expiry times. */
  readonly leadMs: number
  readonly hasCollections: boolean
  /** The last one. */
  readonly fragment: Fragment
}

/** A point of the source's log at or after the fence, with its log time. */
export interface Fence {
  readonly sequence: number
  readonly timeMs: number
}

export type Receiving = {
  readonly state: 'receiving'
  readonly pieces: number
  /** Missing before the first batch. */
  readonly position?: Position | undefined
  /** By the clocks of the target's majority. */
  readonly timeMs: number
  /** The target has everything, and takes over once this time has passed. */
  readonly waitMs?: number
}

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

/** Returns only the fields of an order. */
export function parseOrder(value: unknown): MoveOrder {
  const { id, sourceId, targetId, slots, bytesPerSecond } = fieldsOf(value)
  if (typeof id !== 'string' || typeof sourceId !== 'string' || typeof targetId !== 'string' || sourceId === targetId)
    throw new Error('A move needs an id and two different shards.')
  if (!Array.isArray(slots) || slots.length === 0 || !slots.every(isRange))
    throw new Error(`A move needs ranges of slots from 0 to ${slotCount - 1}.`)
  if (typeof bytesPerSecond !== 'number' || !Number.isFinite(bytesPerSecond) || bytesPerSecond <= 0)
    throw new Error('The rate of a move must be a number above 0.')
  return { id, sourceId, targetId, slots: unionOf(slots), bytesPerSecond }
}

const isRange = (range: unknown): range is SlotRange =>
  Array.isArray(range) && range.every(Number.isInteger) && 0 <= range[0] && range[0] <= range[1] && range[1] < slotCount
