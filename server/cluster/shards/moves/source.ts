// MoveSource: the work of the source's leader during a move (moves.ts has the overview). It sends batches (window.ts),
// commits the fence when the target has nearly caught up, sends the rest, and records the outcome that the target
// reports.
//
// The source stores no progress. Each answer of the target has the position of its last committed batch. The next
// batch is read from there, or behind those that are in flight. After an error or a change of leader, the source first asks for that position.
//
// Once the fence is committed, the target may take over at any moment. So only its answer lifts the fence, and no
// timeout does: otherwise both shards could serve the same slots.

import { type Fields, features, noop } from '../../../../lib/internal/base.ts'
import { allSubkeys } from '../../../../lib/internal/collections.ts'
import { slotsIn } from '../../../base/topology/shards/map.ts'
import { abortedIn, completedIn } from '../../../base/topology/shards/move-steps.ts'
import type { Move } from '../../../base/topology/shards/moves.ts'
import { sizeOf } from '../../../base/topology/shards/slot-set.ts'
import { fetched } from '../../../core/store/reading.ts'
import {
  declarationsIn,
  declaringSlot,
  hasRestoredDeclarations,
  type SharedDeclaration
} from '../../../core/store/shard-indexes.ts'
import { putMarker } from '../../../core/store/shard-state.ts'
import { decideOnRecord, type MovesContext, skewMsMax, skewReason } from './context.ts'
import {
  type Answer,
  type BatchHeader,
  callNames,
  type Fence,
  isSame,
  isSameProgress,
  moveNameOf,
  type Position,
  type Progress,
  type Receiving
} from './messages.ts'
import { isScanned } from './scan.ts'
import { BrokenStream, MoveStream, type ReadBatch } from './stream.ts'
import type { MoveTask } from './task.ts'
import { Throttle } from './throttle.ts'
import { Window } from './window.ts'

/** A batch whose answer has not been taken. */
interface InFlight extends Pick<ReadBatch, 'neededIndex'> {
  /** That of the target, once it has accepted the batch. */
  readonly progress: Progress
  readonly answered: Promise<{ readonly answer: Answer; readonly ms: number }>
}

/** A longer batch is sent in several messages. */
const fragmentBytes = 2 ** 20
/** While the rate of the move allows no further page of the scan, logged changes are sent at this interval. */
const changesEveryMs = 50
/**
 * Clients wait from the fence until the rest of the log is sent. So the fence is delayed while that rest exceeds one
 * batch, but at most this many times.
 */
const delaysMax = 8
const notFinalized =
  'The target has not completed an earlier upgrade. Run "varve cluster upgrade finalize" there, and repeat the move.'

/**
 * Before the fence, this aborts the move and tells the target. After the fence, it only asks the target to abort, and
 * MoveSource learns the outcome from its next call.
 */
export async function abortFromSource({ store, calls }: MovesContext, move: Move, reason: string): Promise<void> {
  const isFenced = await decideOnRecord(store, (record, view) => {
    if (!isSame(record.move, move)) return { result: false }
    if (record.move?.step === 'fenced') return { result: true }
    return { result: false, next: abortedIn(record, reason, view.nowMs) }
  })
  const told = calls.call(move.targetId, callNames.abort, { fields: { name: moveNameOf(move), reason } })
  // Before the fence the call may be lost, because the target also polls the source (MoveTarget.watch).
  if (isFenced) await told
  else told.catch(noop)
}

export class MoveSource {
  readonly #task: MoveTask
  readonly #stream: MoveStream
  readonly #throttle: Throttle
  readonly #window = new Window()
  /** The oldest first. */
  readonly #inFlight: InFlight[] = []
  /** The last answer of the target. It is undefined if the target has to be asked for its position. */
  #target: Receiving | undefined
  /** Set once the fence is committed. Every later call carries it, which allows the target to take over. */
  #fence: Fence | undefined
  /** The estimated number of entries to scan, for reporting progress. */
  #entries: number | undefined
  #sent = 0
  #delays = 0

  constructor(task: MoveTask) {
    this.#task = task
    this.#stream = new MoveStream(task)
    this.#throttle = new Throttle(task)
  }

  async run(): Promise<void> {
    const { context, move } = this.#task
    await this.#task.repeat(() =>
      this.#step().catch((error: unknown) => {
        this.#target = undefined
        this.#forgetInFlight()
        this.#throttle.reset()
        if (error instanceof BrokenStream) return abortFromSource(context, move, error.message)
        throw error
      })
    )
    this.#stream.close()
  }

  /**
   * Sends the next batch. If the target's position is unknown, or the target has all data and waits for the time of the
   * fence (`waitMs`), it asks for the target's state instead.
   */
  async #step(): Promise<void> {
    const { context, move } = this.#task
    const { shard, database, time } = context.store
    // Expiry times can be converted only once this member has compared its clock with those of the others.
    if (!time.isSet) return time.reach(0)
    if (shard.record?.move?.step === 'fenced') {
      const { sequence, timeMs } = database.history.end
      const indexes = move.slots[0]?.[0] === declaringSlot ? await this.#declarations() : undefined
      this.#fence ??= { sequence, timeMs, indexes }
    }
    if (this.#target !== undefined && this.#target.waitMs === undefined) return this.#copy(this.#target)
    await this.#task.sleep(this.#target?.waitMs ?? 0)
    const asked = this.#fence === undefined ? this.#call(callNames.begin, { move }) : this.#call(callNames.batch, {})
    await this.#take(await asked)
  }

  /**
   * Sends one batch, and waits until the window has room for the next. If the batch has reached the end of the log, it
   * pauses for the rate, or commits the fence once the scan is complete.
   */
  async #copy(target: Receiving): Promise<void> {
    // A shard of 0.8.0 may still have the cluster version of an earlier release, without indexes and the expiry of fields.
    if (target.formatMax < features.fieldExpiry.format) throw new BrokenStream(notFinalized)
    const task = this.#task
    this.#entries ??= await this.#estimateEntries()
    const before = this.#inFlight.at(-1)?.progress
    const from = (before ?? target).position
    const read = await this.#stream.read(from, this.#inFlight[0])
    await this.#send(read, (before ?? target).pieces, before)
    const { position } = read
    const isLast = read.isCurrent && isScanned(position)
    const pauses = read.isCurrent && !isLast
    // The throttle stays on until the fence, because the clients that it delays would otherwise all write just before that.
    if (pauses || this.#fence !== undefined) this.#throttle.reset()
    else this.#throttle.note(read, position.sequence - (from ?? position).sequence, this.#lagOf(position))
    if (pauses) await task.sleep(Math.min(task.restMs, changesEveryMs))
    const areAccepted = await this.#takeAnswers(isLast)
    if (isLast && areAccepted && this.#fence === undefined) await this.#commitFence(position)
    // Without a wait for an answer, all batches of the window would be built in one turn.
    else if (this.#inFlight.length > 0) await new Promise(setImmediate)
  }

  /** Waits for all answers, or until the window has room. Returns false if the target has not simply accepted each batch. */
  async #takeAnswers(takesAll: boolean): Promise<boolean> {
    while (this.#inFlight.length >= (takesAll ? 1 : this.#window.size)) {
      const { progress, answered } = this.#inFlight.shift() as InFlight
      const { answer, ms } = await answered
      this.#throttle.noteAnswer('batch')
      await this.#take(answer)
      if (answer.state !== 'receiving' || answer.waitMs !== undefined || !isSameProgress(answer, progress)) {
        this.#forgetInFlight()
        return false
      }
      this.#window.accepted(ms)
    }
    return true
  }

  /** The next batch follows the last answer of the target. It ignores that batch if it has accepted another one meanwhile. */
  #forgetInFlight(): void {
    this.#inFlight.length = 0
    this.#window.reset()
  }

  #declarations(): Promise<SharedDeclaration[]> {
    const { store } = this.#task.context
    const snapshot = store.databases.source(true)
    return fetched(snapshot, () => declarationsIn(store, snapshot)).finally(() => snapshot.close())
  }

  /** The number of logged operations after the position. */
  #lagOf({ sequence }: Position): number {
    return this.#task.context.store.database.history.end.sequence - sequence
  }

  /** The lag is checked inside the decision, because a long write may come before it in the queue. */
  #commitFence(position: Position): Promise<void> {
    return this.#task.change((record, move, view) => {
      if (move.step !== 'copying') return record
      if (this.#lagOf(position) > this.#task.batchLimits.entriesMax && ++this.#delays <= delaysMax) return record
      const givesDeclarations = move.slots[0]?.[0] === declaringSlot
      if (givesDeclarations && hasRestoredDeclarations(view.workspace))
        throw new Error('The restored shard first has to ask the others for their indexes.')
      // The marker tells the readers of change feeds that the changes of these slots end here.
      putMarker(view.workspace, { type: 'slotsOut', moveId: move.id, slots: move.slots, shardId: move.targetId })
      return { ...record, move: { ...move, step: 'fenced' } }
    })
  }

  /** Resolves when the last message of the batch is sent. `after` is set if the batch before it is in flight. */
  async #send(
    { content, position, neededIndex }: ReadBatch,
    number: number,
    after: Progress | undefined
  ): Promise<void> {
    const { context, move, term } = this.#task
    const bytes = content.batch.openPayload()
    let fragment = { pieceId: `${term}.${this.#sent++}`, offset: 0, length: bytes.length }
    for (let end = fragmentBytes; end < bytes.length; end += fragmentBytes) {
      const message = { fields: { name: moveNameOf(move), fragment }, bytes: bytes.subarray(fragment.offset, end) }
      await context.calls.call(move.targetId, callNames.fragment, message)
      this.#throttle.noteAnswer('fragment')
      fragment = { ...fragment, offset: end }
    }
    const header: BatchHeader = {
      ...(after === undefined ? { number } : { number: -1, after }),
      position,
      leadMs: content.leadMs,
      format: content.format,
      hasCollections: content.format >= features.collections.format,
      fragment
    }
    const sentMs = context.clock.monotonicMs()
    const answered = this.#call(callNames.batch, { piece: header }, bytes.subarray(fragment.offset)).then((answer) => ({
      answer,
      ms: context.clock.monotonicMs() - sentMs
    }))
    // It may fail before its turn has come, or after it was forgotten.
    answered.catch(noop)
    this.#inFlight.push({ progress: { pieces: number + 1, position }, neededIndex, answered })
  }

  async #call(callName: string, request: Fields, bytes?: Uint8Array): Promise<Answer> {
    const { context, move } = this.#task
    const { time } = context.store
    const sentMs = time.clientMs()
    const fields = { ...request, name: moveNameOf(move), ...(this.#fence && { fence: this.#fence }) }
    const answer = (await context.calls.call(move.targetId, callName, { fields, bytes })).fields as Answer
    if (answer.state !== 'receiving') return answer
    // If the clocks agree, the target's time lies between the start and the end of the call.
    const skewMs = Math.max(sentMs - answer.timeMs, answer.timeMs - time.clientMs())
    if (skewMs > skewMsMax && time.isSet) throw new BrokenStream(skewReason(skewMs))
    return answer
  }

  /** Keeps the position of the target, or records its outcome. */
  async #take(answer: Answer): Promise<void> {
    this.#target = answer.state === 'receiving' ? answer : undefined
    if (answer.state !== 'receiving') return this.#conclude(answer)
    const { position } = answer
    if (position === undefined || this.#entries === undefined) return
    const share = isScanned(position) ? 1 : Math.min(0.99, position.scanned / Math.max(1, this.#entries))
    this.#task.progress = { keys: position.keys, bytes: position.bytes, share }
  }

  /** Records the outcome that the target has committed. Nothing else lifts the fence. */
  #conclude(answer: Exclude<Answer, Receiving>): Promise<void> {
    this.#throttle.reset()
    return this.#task.change((record, move, { nowMs }) => {
      if (answer.state === 'aborted') return abortedIn(record, answer.reason, nowMs)
      if (answer.state !== 'done') throw new Error('The answer of the target has an unknown form. Upgrade varve.')
      if (move.step === 'fenced') return completedIn(record, move, nowMs)
      return abortedIn(record, 'The target knows of a later owner of these slots.', nowMs)
    })
  }

  async #estimateEntries(): Promise<number> {
    const { context, move } = this.#task
    const { shard, database } = context.store
    const share = sizeOf(move.slots) / Math.max(1, sizeOf(slotsIn(shard.record?.owned ?? [])))
    return share * database.systemBytes.estimateCount(allSubkeys) + (await this.#task.estimateKeys())
  }
}
