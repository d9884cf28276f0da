// RemoteCollectionCalls: the calls of collections in an attached thread or a sharing process. It reads from snapshots.
// The owner runs its writes, so they have no conflicts, however many threads use a collection.
import { checkSignal, onAbort, unlessAborted } from '../../base/abort.ts'
import { afterAnyTime, type Cancel } from '../../base/clock.ts'
import { noop } from '../../base/empty.ts'
import type { VarveError } from '../../base/errors.ts'
import { keepAliveTimers, timers } from '../../base/timers.ts'
import { Batch } from '../../bytes/batch.ts'
import type { CollectionRequest, Item } from '../../collections/api/backend.ts'
import { type Call, CollectionCalls } from '../../collections/calls/calls.ts'
import type { CollectionsContext } from '../../collections/calls/context.ts'
import { TransactionCalls } from '../../collections/calls/transaction-calls.ts'
import { closedWhileWaiting, type WaitLimits } from '../../collections/calls/waits.ts'
import { Snapshot } from '../../engine/read/snapshot.ts'
import { checkNotDropped, type KnownSpace } from '../../engine/write/spaces/spaces.ts'
import { TransactionAttempt } from '../../engine/write/transactions/attempt.ts'
import { ReadSet } from '../../engine/write/transactions/read-set.ts'
import { addItem, addKeys, receivedAnswer, sentAnswer, sentRequest } from './collection-messages.ts'
import { type OptimisticWrites, untilCommitted } from './decision-rounds.ts'
import type { Link } from './link.ts'
import type { SentWait } from './messages.ts'
import { commitRemotely } from './remote-decisions.ts'
import type { RemoteSpaces } from './remote-writes.ts'

/** For how long after its `waitMs` a read still waits for the answer of the owner. */
const graceMs = 250

export class RemoteCollectionCalls extends CollectionCalls {
  /** They end the waits of this thread. */
  readonly #ends = new Set<() => void>()
  readonly #optimistic: OptimisticWrites

  constructor(context: CollectionsContext, optimistic: OptimisticWrites) {
    super(context)
    this.#optimistic = optimistic
  }

  override write(
    space: KnownSpace,
    request: CollectionRequest,
    sync: boolean,
    more?: Pick<Call, 'begin' | 'wait'>
  ): Promise<unknown> {
    const written = super.write(space, request, sync, more)
    const { codec } = request.flags
    if (codec?.isMsgpack !== true) return written
    return written.catch((error: VarveError) => {
      if (error.code !== 'VARVE_MISSING_PACKAGE') throw error
      return super.write(space, { ...request, flags: { codec: { ...codec, isMsgpack: false } } }, sync)
    })
  }

  get #link(): Link {
    return (this.context.spaces as RemoteSpaces).link
  }

  /** An owner that leaves a shared database ends its waits. They continue at the next one. */
  override async wait(
    space: KnownSpace,
    request: CollectionRequest,
    sync: boolean,
    wait: WaitLimits
  ): Promise<unknown> {
    const endMs = timers.monotonicMs() + wait.waitMs
    for (let { waitMs, signal } = wait; ; waitMs = Math.max(1, endMs - timers.monotonicMs())) {
      // A request to a paused owner would hold up the reads of this process.
      const isPaused = this.#link.carrier.isOwnerPaused === true
      try {
        if (!isPaused) return await this.write(space, request, sync, { wait: { waitMs, signal } })
        if ((await this.#awaitOwner({ waitMs, signal })) === 'timeout') return undefined
      } catch (error) {
        const { code } = error as VarveError
        const mayRepeat =
          code === 'VARVE_ABORTED' ||
          (code === 'VARVE_OUTCOME_UNKNOWN' && request.name === 'readAfter') ||
          (code === 'VARVE_OWNER_TIMEOUT' && this.#link.carrier.isOwnerPaused === true)
        if (!mayRepeat) throw error
      }
      checkSignal('The wait', signal)
      if (this.context.isClosed) throw closedWhileWaiting()
    }
  }

  override outlastPause(error: unknown, signal: AbortSignal): Promise<unknown> | undefined {
    const { code } = error as VarveError
    if (code !== 'VARVE_OUTCOME_UNKNOWN' && code !== 'VARVE_OWNER_TIMEOUT') return undefined
    return this.#link.carrier.isOwnerPaused ? this.#awaitOwner({ waitMs: Number.POSITIVE_INFINITY, signal }) : undefined
  }

  /** Resolves when the pause of the owner ends, at the limits, or when the database closes. */
  async #awaitOwner({ waitMs, signal }: WaitLimits): Promise<'timeout' | undefined> {
    if (signal?.aborted === true || this.context.isClosed) return undefined
    let cancels: (Cancel | undefined)[] = []
    const outcome = await new Promise<'timeout' | undefined>((resolve) => {
      const end = (): void => resolve(undefined)
      cancels = [
        afterAnyTime(keepAliveTimers, waitMs, () => resolve('timeout')),
        this.#link.carrier.afterPause?.(end),
        this.#onEnd(signal, end)
      ]
    })
    for (const cancel of cancels) cancel?.()
    return outcome
  }

  /** Calls `end` at the signal or when the database closes, until the returned function is called. */
  #onEnd(signal: AbortSignal | undefined, end: () => void): () => void {
    const stopListening = signal && onAbort(signal, end)
    this.#ends.add(end)
    return () => {
      stopListening?.()
      this.#ends.delete(end)
    }
  }

  override endWaits(): void {
    for (const end of this.#ends) end()
  }

  protected override start(call: Call): boolean {
    const { items } = call.request
    if (call.kind === 'write') {
      if (call.request.flags.codec?.isMsgpack === false) return false
      if (Array.isArray(items)) this.#send(call, items)
      return Array.isArray(items)
    }
    const read = (): void => {
      this.context.checkOpen()
      checkNotDropped(call.space)
      this.answerFromSnapshot(call)
    }
    const waiting = this.context.writer.drain()
    if (waiting === undefined) read()
    else waiting.then(read).catch(call.reject)
    return true
  }

  protected override async startLong(call: Call): Promise<void> {
    if (call.request.flags.codec !== undefined)
      return call.resolve(await untilCommitted(() => this.#writeHere(call), this.#optimistic.withCommitLease))
    const { items } = call.request
    const batch = new Batch()
    batch.beginBatch()
    for (let i = 0; i < items.length; i++) {
      addItem(batch, items.at(i) as Item)
      const pause = this.context.turn.spend(1)
      if (pause !== undefined) await pause
    }
    this.#send(call, [], batch)
  }

  /** The owner lacks the codec of the call, so it runs here as a transaction. Resolves to undefined after a conflict. */
  async #writeHere({ space, request, sync }: Call): Promise<{ readonly result: unknown } | undefined> {
    const { context } = this
    await context.writer.drain()
    this.#optimistic.checkView()
    const snapshot = new Snapshot(context.pins, context.now(), this.#writeHere)
    try {
      const attempt = new TransactionAttempt(
        new ReadSet(request.keys.length),
        snapshot,
        context.spaces,
        { now: () => snapshot.timeMs, leadMs: 0 },
        context.turn
      )
      const result = await TransactionCalls.of(context, attempt).run(space, request, true)
      await attempt.end()
      return (await commitRemotely(context.spaces as RemoteSpaces, attempt, sync)) ? { result } : undefined
    } finally {
      snapshot.close()
    }
  }

  #send({ space, request, sync, wait, resolve, reject }: Call, items: readonly Item[], prepared?: Batch): void {
    const send = (sentWait?: SentWait): Promise<string> =>
      (this.context.spaces as RemoteSpaces).request<string>(
        { type: 'collection', request: sentRequest(request), ...(sentWait && { wait: sentWait }) },
        (batch, into) => {
          into(space)
          for (const item of items) addItem(batch, item)
          addKeys(batch, space.id, request.keys)
        },
        sync,
        prepared
      )
    const answered = wait === undefined ? send() : this.#wait(wait, request.name === 'readAfter', send)
    answered.then((text) => resolve(receivedAnswer(text)), reject)
  }

  /** A read ends by itself. Only the owner can end another wait, because only it knows what the call has taken. */
  async #wait(
    { waitMs, signal }: WaitLimits,
    isRead: boolean,
    send: (wait: SentWait) => Promise<unknown>
  ): Promise<string> {
    checkSignal('The call', signal)
    if (this.context.isClosed) throw closedWhileWaiting()
    const link = this.#link
    let end = noop
    const answered = link.later<string>((question) => {
      end = () => void link.request({ type: 'endWait', question }, false).catch(noop)
      return send({ question, waitMs: Number.isFinite(waitMs) ? waitMs : null })
    })
    const stopListening = this.#onEnd(signal, end)
    if (!isRead) return answered.finally(stopListening)
    let cancelTimer: Cancel = noop
    const late = new Promise<string>((resolve) => {
      cancelTimer = afterAnyTime(timers, waitMs + graceMs, () => {
        end()
        resolve(sentAnswer(undefined))
      })
    })
    return unlessAborted('The wait', signal, Promise.race([answered, late])).finally(() => {
      stopListening()
      cancelTimer()
    })
  }
}
