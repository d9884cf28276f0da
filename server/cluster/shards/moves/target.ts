// MoveTarget: the work of the target's leader during a move (moves.ts has the overview). It answers the calls of the
// source (messages.ts): it records the move, commits the batches in their order, and finally takes over the slots.
//
// Once the source is fenced, the target alone decides whether the move is completed or aborted. Both are changes of its
// record, so whichever is committed first excludes the other, and later calls are answered with that outcome.

import { VarveError } from '../../../../lib/index.ts'
import {
  allowedFormat,
  type Fields,
  fieldsOf,
  noBytes,
  type Steps,
  type WorkCounter
} from '../../../../lib/internal/base.ts'
import { isRefusal } from '../../../../lib/internal/indexes.ts'
import type { Workspace } from '../../../../lib/internal/workspace.ts'
import { countOf } from '../../../base/peers/calls.ts'
import type { ShardMessage } from '../../../base/topology/shards/calls.ts'
import { rangeOf, slotsIn, within } from '../../../base/topology/shards/map.ts'
import { abortedIn, completedIn } from '../../../base/topology/shards/move-steps.ts'
import type { Move } from '../../../base/topology/shards/moves.ts'
import { plannedIdOf } from '../../../base/topology/shards/operation.ts'
import type { ShardRecord } from '../../../base/topology/shards/record.ts'
import { intersectionOf } from '../../../base/topology/shards/slot-set.ts'
import { cleaningOutdated } from '../../../base/topology/shards/suspension.ts'
import { orIfLong, writeInSlices } from '../../../core/store/long-decisions.ts'
import { changesTo, parseDeclarations } from '../../../core/store/shard-indexes.ts'
import { putMarker } from '../../../core/store/shard-state.ts'
import { type DecisionView, systemDatabase } from '../../../core/store/store.ts'
import { writeBatch } from './batch.ts'
import { type Decided, decideOnRecord, type MovesContext, skewMsMax, skewReason } from './context.ts'
import {
  type Answer,
  type BatchHeader,
  callNames,
  type Fence,
  isSame,
  isSameProgress,
  type MoveName,
  moveNameOf,
  type Progress,
  parseOrder,
  type Receiving,
  type SourceState
} from './messages.ts'
import { indexingLargeHashes, sweepHashIndexes } from './moved-hashes.ts'
import { Room } from './room.ts'
import { isScanned } from './scan.ts'
import type { MoveTask } from './task.ts'

/**
 * The system record `move:position`. It is committed together with each batch, so it always matches the stored data.
 */
interface Received extends Progress {
  /** The most that any batch has added to its expiry times, from the source's log time to the target's (batch.ts). */
  readonly shiftMs?: number
}

const receivedKey = Buffer.from('move:position')
const batchBytesMax = 2 ** 30
/** The work of storing a batch. Batches that arrive together are spread over several turns by it. */
const batchUnits = 2_000
const askEveryMs = 1_000
const overQuota = 'The data of the target exceeds maxmemory. Raise that limit, or choose another target.'
const diskFull = 'The disks of the target are full. Free some space, or choose another target.'

export class MoveTarget {
  readonly #context: MovesContext
  readonly #room: Room
  /** The batch whose fragments are arriving. It is only in memory: if it is lost, the source sends the batch again. */
  #partial: { readonly id: string; readonly bytes: Buffer; filled: number } | undefined

  constructor(context: MovesContext) {
    this.#context = context
    this.#room = new Room(context)
  }

  /**
   * Records the move, or returns its state if it is known. The record remembers only the latest moves, so a very late
   * call could restart a forgotten one. The target therefore first asks the source whether it is still copying.
   */
  async begin(name: MoveName, { move: order }: Fields): Promise<Answer> {
    const { store } = this.#context
    const move: Move = { ...parseOrder(order), epoch: name.epoch, startedAt: name.startedAt, step: 'receiving' }
    // If any move ends here while the source is being asked, its confirmation may be out of date.
    const lastEnded = JSON.stringify(store.shard.record?.ended.at(-1))
    const isConfirmed = isSame(move, name) && (await this.#ask(name)).step === 'copying'
    const shortage = await this.#room.refusalOf(name)
    return decideOnRecord(store, (record, view): Decided<Answer> => {
      if (isReceiving(record.move, name)) return { result: this.#answerOf(receivedIn(view), view) }
      if (record.ended.some((ended) => isSame(ended, name))) return { result: outcomeIn(record, name) }
      if (!isConfirmed || lastEnded !== JSON.stringify(record.ended.at(-1)))
        throw new Error('The source has not confirmed the move.')
      const reason = refusalOf(record, move) ?? shortage
      if (reason !== undefined) return { result: { state: 'aborted', reason } }
      if (record.move !== undefined) throw new Error('The target has to finish another move first.')
      const stale = intersectionOf(record.outdated ?? [], move.slots)
      if (stale.length > 0) {
        const next = cleaningOutdated(record, stale, move.bytesPerSecond, view.nowMs)
        return { result: { state: 'aborted', reason: 'The target first deletes its old keys of these slots.' }, next }
      }
      view.workspace.del(systemDatabase, receivedKey)
      this.#room.noteBegun(name)
      return { result: this.#answerOf({ pieces: 0 }, view), next: { ...record, move } }
    })
  }

  /** Adds a fragment, and returns the bytes of the batch once they are complete. A fragment out of order is ignored. */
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

  /** Commits the batch if it is complete and the next in order. If the call has a fence, it also tries to take over. */
  async receive(name: MoveName, message: ShardMessage): Promise<Answer> {
    const { store, isOverQuota } = this.#context
    const { piece: header, fence } = message.fields as { readonly piece?: BatchHeader; readonly fence?: Fence }
    const bytes = header && this.collect(name, header.fragment, message.bytes)
    if (isOverQuota?.() === true) return this.abort(name, overQuota)
    // All attempts of a move share this work, because the controller repeats an aborted one.
    const work = store.databases.crashGuard.of('A move of slots', plannedIdOf(name), 'repeat the move')
    const stopReason = work.stopReason()
    if (stopReason !== undefined) return this.abort(name, stopReason)
    function* writePiece(workspace: Workspace, counter: WorkCounter): Steps<void> {
      const record = store.shard.recordIn(workspace) as ShardRecord
      const { databases, time } = store
      const { move } = record
      const received = receivedIn({ workspace })
      if (header === undefined || bytes === undefined || !isReceiving(move, name) || !isNext(header, received)) return
      const destination = { workspace, record, databases, leadMs: time.leadMs }
      if (store.indexes.mayExist) work.visit(String(received.pieces))
      yield* indexingLargeHashes(store, workspace, bytes, counter, () => writeBatch(bytes, destination))
      const next = receivedWith(received, header, time.leadMs)
      workspace.put(systemDatabase, receivedKey, Buffer.from(JSON.stringify(next)))
    }
    const decide = (): Promise<Answer> =>
      decideOnRecord(
        store,
        (record, view): Decided<Answer> => {
          store.indexes.runBriefly(view.workspace, writePiece)
          const { move } = record
          const received = receivedIn(view)
          if (!isReceiving(move, name)) return { result: outcomeIn(record, name) }
          if (fence === undefined) return { result: this.#answerOf(received, view) }
          return this.#takeOver({ ...record, move }, view, received, fence)
        },
        { units: batchUnits }
      )
    try {
      return await orIfLong(decide(), () => writeInSlices(store, writePiece).then(decide))
    } catch (error) {
      if (error instanceof VarveError && error.code === 'VARVE_DISK_FULL') {
        await this.#room.noteFull(name)
        return this.abort(name, diskFull)
      }
      if (isRefusal(error)) return this.abort(name, `${error.message} Change or delete that key, or drop the index.`)
      throw error
    }
  }

  /** Makes this shard the owner of the slots, if it has the whole scan and all changes up to the fence. */
  #takeOver(
    record: ShardRecord & { move: Move },
    view: DecisionView,
    received: Received,
    fence: Fence
  ): Decided<Answer> {
    const { store } = this.#context
    const { position, shiftMs = 0 } = received
    const hasAll = position !== undefined && isScanned(position) && position.sequence >= fence.sequence
    if (!hasAll) return { result: this.#answerOf(received, view) }
    // A key that has expired in the source, such as a lock, would return if the target's log time were behind. So the
    // target waits until that has reached the time of the fence, shifted as the expiry times were.
    const waitMs = countOf(fence.timeMs) + shiftMs - (view.nowMs + store.time.leadMs)
    if (waitMs > skewMsMax) return aborting(record, view, skewReason(waitMs))
    if (waitMs > 0) return { result: { ...this.#answerOf(received, view), waitMs } }
    const { id, slots, sourceId, targetId } = record.move
    sweepHashIndexes(store, view.workspace)
    if (fence.indexes !== undefined)
      for (const change of changesTo(parseDeclarations(fence.indexes), store, view.workspace)) change()
    view.workspace.del(systemDatabase, receivedKey)
    // The marker tells the readers of change feeds that the changes of these slots continue here.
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

  /** Aborts the move if it is still being received. Otherwise it returns the earlier outcome, which may be `done`. */
  abort(name: MoveName, reason: string): Promise<Answer> {
    return decideOnRecord(this.#context.store, (record, view) =>
      isReceiving(record.move, name) ? aborting(record, view, reason) : { result: outcomeIn(record, name) }
    )
  }

  /** Polls the source while the move lasts, and aborts the move if the source has given it up and its call was lost. */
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

  #answerOf({ pieces, position }: Received, view: DecisionView): Receiving {
    const formatMax = allowedFormat(this.#context.store.cluster?.version)
    return { state: 'receiving', pieces, position, timeMs: view.nowMs, formatMax, takesSeveral: true }
  }

  async #ask(name: MoveName): Promise<SourceState> {
    return (await this.#context.calls.call(name.sourceId, callNames.ask, { fields: { name } })).fields
  }
}

const isReceiving = (move: Move | undefined, name: MoveName): move is Move & { readonly step: 'receiving' } =>
  move?.step === 'receiving' && isSame(move, name)

const isNext = ({ number, after }: BatchHeader, received: Received): boolean =>
  after === undefined ? number === received.pieces : isSameProgress(after, received)

function receivedIn({ workspace }: Pick<DecisionView, 'workspace'>): Received {
  const stored = workspace.get(systemDatabase, receivedKey)
  return stored === undefined ? { pieces: 0 } : JSON.parse(stored.value.toString())
}

function receivedWith({ pieces, shiftMs }: Received, header: BatchHeader, leadMs: number): Received {
  const ownMs = leadMs - countOf(header.leadMs)
  return { pieces: pieces + 1, position: header.position, shiftMs: Math.max(ownMs, shiftMs ?? ownMs) }
}

function aborting(record: ShardRecord, view: DecisionView, reason: string): Decided<Answer> {
  view.workspace.del(systemDatabase, receivedKey)
  return { result: { state: 'aborted', reason }, next: abortedIn(record, reason, view.nowMs) }
}

/**
 * Returns the outcome of a move that this shard is not receiving. If the record has forgotten the move, the epoch of
 * its first slot tells: while the source is fenced, only this move can have raised it.
 */
function outcomeIn({ ended, map }: ShardRecord, name: MoveName): Answer {
  const known = ended.find((move) => isSame(move, name))
  const isDone = known ? known.outcome === 'done' : (rangeOf(map.ranges, name.slot)?.epoch ?? 0) >= name.epoch
  return isDone
    ? { state: 'done' }
    : { state: 'aborted', reason: known?.reason ?? 'The target does not know this move.' }
}

/** Returns why this shard cannot be the target of the move, if there is a reason that aborts it. */
function refusalOf(record: ShardRecord, move: Move): string | undefined {
  if (move.targetId !== record.shardId) return 'The move has reached another shard than its target.'
  // Two sources that are each other's target would otherwise wait for each other forever.
  if (record.move?.step === 'copying') return 'The target is the source of another move. Repeat this one afterwards.'
  if (record.move === undefined && intersectionOf(slotsIn(record.owned), move.slots).length > 0)
    return 'The target owns some of these slots already.'
  if (within(record.map.ranges, move.slots).some(({ epoch }) => epoch >= move.epoch))
    return 'The target knows of a later owner of these slots.'
  return undefined
}
