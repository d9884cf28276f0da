// MoveTarget: the leader of the target stores the batches in their order, and decides the outcome of a fenced move.

import { noBytes } from '../../../lib/base/empty.ts'
import { type Fields, fieldsOf } from '../../../lib/base/fields.ts'
import { VarveError } from '../../../lib/index.ts'
import { countOf } from '../../peers/calls.ts'
import { putMarker } from '../../store/shard-state.ts'
import { type DecisionView, systemDatabase } from '../../store/store.ts'
import type { ShardMessage } from '../../topology/shards/calls.ts'
import { rangeOf, slotsIn } from '../../topology/shards/map.ts'
import { abortedIn, completedIn } from '../../topology/shards/move-steps.ts'
import type { Move } from '../../topology/shards/moves.ts'
import type { ShardRecord } from '../../topology/shards/record.ts'
import { intersectionOf } from '../../topology/shards/slot-set.ts'
import { writeBatch } from './batch.ts'
import { type Decided, decideOnRecord, type MovesContext, skewMsMax, skewReason } from './context.ts'
import {
  type Answer,
  type BatchHeader,
  callNames,
  type Fence,
  isSame,
  type MoveName,
  moveNameOf,
  parseOrder,
  type Receiving,
  type SourceState
} from './messages.ts'
import { isScanned } from './scan.ts'
import type { MoveTask } from './task.ts'

/** The system record `move:position`, which is written with each batch. */
interface Received extends Pick<Receiving, 'pieces' | 'position'> {
  /** The most that was added to an expiry time on its way from the log time of the source to that of the target. */
  readonly shiftMs?: number
}

const receivedKey = Buffer.from('move:position')
const batchBytesMax = 2 ** 30
const askEveryMs = 1_000
const overQuota = 'The data of the target exceeds maxmemory. Raise that limit, or choose another target.'
const diskFull = 'The disks of the target are full. Free some space, or choose another target.'

export class MoveTarget {
  readonly #context: MovesContext
  #partial: { readonly id: string; readonly bytes: Buffer; filled: number } | undefined

  constructor(context: MovesContext) {
    this.#context = context
  }

  /** The call may be older than all that the record remembers, so the source has to confirm it. */
  async begin(name: MoveName, { move: order }: Fields): Promise<Answer> {
    const { store } = this.#context
    const move: Move = { ...parseOrder(order), epoch: name.epoch, startedAt: name.startedAt, step: 'receiving' }
    const lastEnded = JSON.stringify(store.shard.record?.ended.at(-1))
    const isConfirmed = isSame(move, name) && (await this.#ask(name)).step === 'copying'
    return decideOnRecord(store, (record, view): Decided<Answer> => {
      if (isReceiving(record.move, name)) return { result: answerOf(receivedIn(view), view) }
      if (record.ended.some((ended) => isSame(ended, name))) return { result: outcomeIn(record, name) }
      if (!isConfirmed || lastEnded !== JSON.stringify(record.ended.at(-1)))
        throw new Error('The source has not confirmed the move.')
      const reason = refusalOf(record, move)
      if (reason !== undefined) return { result: { state: 'aborted', reason } }
      if (record.move !== undefined) throw new Error('The target has to finish another move first.')
      view.workspace.del(systemDatabase, receivedKey)
      return { result: answerOf({ pieces: 0 }, view), next: { ...record, move } }
    })
  }

  /** Returns the bytes of the batch once they are complete. */
  collect(name: MoveName, fragment: unknown, bytes: Uint8Array = noBytes): Uint8Array | undefined {
    const { pieceId, offset, length } = fieldsOf(fragment)
    if (length === bytes.length) return bytes
    if (!isReceiving(this.#context.store.shard.record?.move, name)) return undefined
    if (countOf(length) > batchBytesMax) throw new Error('A piece of the move is too long.')
    const id = JSON.stringify([name, pieceId])
    if (offset === 0 && this.#partial?.id !== id)
      this.#partial = { id, bytes: Buffer.allocUnsafe(countOf(length)), filled: 0 }
    const partial = this.#partial
    if (partial?.id !== id || partial.filled !== offset) return undefined
    partial.bytes.set(bytes, partial.filled)
    partial.filled += bytes.length
    if (partial.filled < partial.bytes.length) return undefined
    this.#partial = undefined
    return partial.bytes
  }

  async receive(name: MoveName, message: ShardMessage): Promise<Answer> {
    const { store, isOverQuota } = this.#context
    const { piece: header, fence } = message.fields as { readonly piece?: BatchHeader; readonly fence?: Fence }
    const bytes = header && this.collect(name, header.fragment, message.bytes)
    if (isOverQuota?.() === true) return this.abort(name, overQuota)
    try {
      if (header?.hasCollections === true) await store.databases.prepareCollections()
      return await decideOnRecord(store, (record, view): Decided<Answer> => {
        const { move } = record
        let received = receivedIn(view)
        const isWanted = isReceiving(move, name) && header?.number === received.pieces
        if (isWanted && header !== undefined && bytes !== undefined) {
          const { workspace } = view
          writeBatch(bytes, { workspace, record, databases: store.databases })
          received = receivedWith(received, header, store.time.leadMs)
          workspace.put(systemDatabase, receivedKey, Buffer.from(JSON.stringify(received)))
        }
        if (!isReceiving(move, name)) return { result: outcomeIn(record, name) }
        if (fence === undefined) return { result: answerOf(received, view) }
        return this.#takeOver({ ...record, move }, view, received, fence)
      })
    } catch (error) {
      if (error instanceof VarveError && error.code === 'VARVE_DISK_FULL') return this.abort(name, diskFull)
      throw error
    }
  }

  #takeOver(
    record: ShardRecord & { move: Move },
    view: DecisionView,
    received: Received,
    fence: Fence
  ): Decided<Answer> {
    const { position, shiftMs = 0 } = received
    const hasAll = position !== undefined && isScanned(position) && position.sequence >= fence.sequence
    if (!hasAll) return { result: answerOf(received, view) }
    // A key that has expired in the source must not return.
    const waitMs = countOf(fence.timeMs) + shiftMs - (view.nowMs + this.#context.store.time.leadMs)
    if (waitMs > skewMsMax) return aborting(record, view, skewReason(waitMs))
    if (waitMs > 0) return { result: { ...answerOf(received, view), waitMs } }
    const { id, slots, sourceId, targetId } = record.move
    view.workspace.del(systemDatabase, receivedKey)
    putMarker(view.workspace, {
      type: 'slotsIn',
      moveId: id,
      slots,
      shardId: sourceId,
      targetId,
      sourceSequence: fence.sequence
    })
    return { result: { state: 'done' }, next: completedIn(record, record.move, view.nowMs) }
  }

  abort(name: MoveName, reason: string): Promise<Answer> {
    return decideOnRecord(this.#context.store, (record, view) =>
      isReceiving(record.move, name) ? aborting(record, view, reason) : { result: outcomeIn(record, name) }
    )
  }

  /** Aborts the move if the source has given it up. */
  async watch(task: MoveTask): Promise<void> {
    const name = moveNameOf(task.move)
    await task.repeat(async () => {
      await task.sleep(askEveryMs)
      if (task.isOver) return
      const { step, reason = 'The source does not know this move.', progress } = await this.#ask(name)
      if (step !== 'copying' && step !== 'fenced') await this.abort(name, reason)
      task.progress = progress ?? task.progress
    })
    this.#partial = undefined
  }

  async #ask(name: MoveName): Promise<SourceState> {
    return (await this.#context.calls.call(name.sourceId, callNames.ask, { fields: { name } })).fields
  }
}

const isReceiving = (move: Move | undefined, name: MoveName): move is Move & { readonly step: 'receiving' } =>
  move?.step === 'receiving' && isSame(move, name)

function receivedIn({ workspace }: DecisionView): Received {
  const stored = workspace.get(systemDatabase, receivedKey)
  return stored === undefined ? { pieces: 0 } : JSON.parse(stored.value.toString())
}

function receivedWith({ pieces, shiftMs }: Received, header: BatchHeader, leadMs: number): Received {
  const ownMs = leadMs - countOf(header.leadMs)
  return { pieces: pieces + 1, position: header.position, shiftMs: Math.max(ownMs, shiftMs ?? ownMs) }
}

const answerOf = ({ pieces, position }: Received, view: DecisionView): Receiving => ({
  state: 'receiving',
  pieces,
  position,
  timeMs: view.nowMs
})

function aborting(record: ShardRecord, view: DecisionView, reason: string): Decided<Answer> {
  view.workspace.del(systemDatabase, receivedKey)
  return { result: { state: 'aborted', reason }, next: abortedIn(record, reason, view.nowMs) }
}

/** The epoch tells the outcome of a forgotten move, because no other move can take slots from a fenced source. */
function outcomeIn({ ended, map }: ShardRecord, name: MoveName): Answer {
  const known = ended.find((move) => isSame(move, name))
  const isDone = known ? known.outcome === 'done' : (rangeOf(map.ranges, name.slot)?.epoch ?? 0) >= name.epoch
  return isDone
    ? { state: 'done' }
    : { state: 'aborted', reason: known?.reason ?? 'The target does not know this move.' }
}

function refusalOf(record: ShardRecord, move: Move): string | undefined {
  if (move.targetId !== record.shardId) return 'The move has reached another shard than its target.'
  // Two shards that wait for each other would wait forever.
  if (record.move?.step === 'copying') return 'The target is the source of another move. Repeat this one afterwards.'
  if (record.move === undefined && intersectionOf(slotsIn(record.owned), move.slots).length > 0)
    return 'The target owns some of these slots already.'
  return undefined
}
