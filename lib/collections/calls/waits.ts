// LibraryWaits: connects the library to the wait queues (waits/waiters.ts, which explains the terms). It has two tasks:
//
// 1. It turns a call with `waitMs` that finds nothing into a waiter, and ends that at its timeout, its signal or
//    `close`.
// 2. It reports the library's writes to all waiters, including the clients of a server on this database. A call of a
//    collection then serves them in its own batch (`serveAfter`). Any other write, such as the commit of a transaction,
//    is seen through the writer (`written`), and a new batch serves them.
import { abortedError, checkSignal, onAbort } from '../../base/abort.ts'
import { afterAnyTime } from '../../base/clock.ts'
import { noop } from '../../base/empty.ts'
import { VarveError } from '../../base/errors.ts'
import { CacheMiss, type Steps } from '../../base/source.ts'
import { keepAliveTimers, timers } from '../../base/timers.ts'
import type { Batch } from '../../bytes/batch.ts'
import type { KeyFilter, LoggedOperation } from '../../bytes/batch-reader.ts'
import type { KeyWatcher } from '../../engine/write/observer.ts'
import { systemSpace } from '../../engine/write/spaces/space-records.ts'
import { checkNotDropped, type KnownSpace } from '../../engine/write/spaces/spaces.ts'
import { isHead, type Write } from '../../engine/write/workspace/write-set.ts'
import type { CollectionRequest } from '../api/backend.ts'
import { typeOf } from '../structures/head.ts'
import { type Wait, type Waiter, Waiters } from '../waits/waiters.ts'
import type { CollectionsContext } from './context.ts'
import { begin, isSteps, waitQueueOf } from './operations.ts'
import { runAtOnce, slicesAtOnceMax, tooLong } from './running.ts'
import type { SharedBatch } from './shared-batch.ts'
import { LocalStore } from './store.ts'

export interface WaitLimits {
  /** More than 0, and perhaps infinite. */
  readonly waitMs: number
  readonly signal?: AbortSignal | undefined
  /**
   * Set only for a call of another process, whose wait does not keep this process alive. It is called with true when
   * the call has found nothing, and with false before the call may take an element. If it throws then, nothing is
   * taken.
   */
  readonly onIdle?: ((isIdle: boolean) => void) | undefined
}

/** @see CollectionCalls */
interface Calls {
  write(space: KnownSpace, request: CollectionRequest, sync: boolean, more?: { begin: typeof begin }): Promise<unknown>
  serveWaiters(): void
}

/** The answer of a waiter whose time is over. */
const timedOut = Symbol('timed out')
/** One `serve` works for about a millisecond. */
const servingUnitsMax = 1_000

export const closedWhileWaiting = (): VarveError =>
  new VarveError('VARVE_CLOSED', 'The database was closed while the call waited. The call has taken nothing.')

/** An operation that finds nothing answers with undefined or an empty array. This turns both into undefined. */
export const unlessEmpty = (answer: unknown): unknown =>
  Array.isArray(answer) && answer.length === 0 ? undefined : answer

export class LibraryWaits implements KeyWatcher {
  readonly #waiters = new Waiters()
  readonly #context: CollectionsContext
  readonly #calls: Calls
  /** The waiters that are calls of the library, and not clients of a server. */
  readonly #own = new Set<Waiter<unknown>>()
  #isPlanned = false

  readonly mayWant: KeyFilter = (bytes, start, end) => this.#waiters.mayHave(bytes, start, end)

  constructor(context: CollectionsContext, calls: Calls) {
    this.#context = context
    this.#calls = calls
  }

  /** Whether waiters have to be served before the next call runs. */
  get isReady(): boolean {
    return this.#waiters.isReady
  }

  /** Begins to watch the library's writes and dropped spaces, and returns the waiters. */
  open(): Waiters {
    const { writer, spaces } = this.#context
    writer.observers.watcher = this
    spaces.onDrop ??= (name) => {
      this.#waiters.rangeWritten((space) => space === name, {})
      this.#plan()
    }
    return this.#waiters
  }

  /** @see CollectionCalls.wait */
  async run(space: KnownSpace, request: CollectionRequest, sync: boolean, limits: WaitLimits): Promise<unknown> {
    const waiters = this.open()
    const wait = this.#waitOf(space, request, sync, limits)
    let waiter: Waiter<unknown> | undefined
    const orWait = (answer: unknown, isInOrder = true): unknown => {
      if (unlessEmpty(answer) === undefined) waiter ??= this.#applyLimits(waiters.add(wait, isInOrder), limits)
      return answer
    }
    // The first attempt joins the wait queue in the same step in which it finds nothing, so it misses no write.
    const first: typeof begin = (store) => {
      checkSignal('The call', limits.signal)
      if (waiters.isBusy(space.name, request.keys[0], wait.queues[0] as string)) return orWait(undefined)
      const outcome = begin(store, request)
      return isSteps(outcome) ? then(outcome, orWait) : orWait(outcome)
    }
    try {
      // A write that runs in slices does not use `first`. It joins the queue only here, and may have missed a write.
      const answer = orWait(await this.#calls.write(space, request, sync, { begin: first }), false)
      if (waiter === undefined) return answer
    } catch (error) {
      if (waiter === undefined) throw error
      waiter.end({ error })
    }
    const answer = await waiter.result
    if (answer === timedOut) return undefined
    // The batch that served the waiter may not have been synced.
    if (sync) await this.#context.writer.confirm(true)
    return answer
  }

  close(): void {
    for (const waiter of this.#own) waiter.end({ error: closedWhileWaiting() })
  }

  /** Lets ready waiters run, and adds their writes to the batch. Returns false if some are left for a later `serve`. */
  serve(batch: SharedBatch): boolean {
    const { spaces, turn } = this.#context
    const { workspace } = batch
    const numbersOf = (name: string) => {
      const space = name === '' ? spaces.default : spaces.of(name)
      used.set(space.id, space)
      return { heads: space.id, subkeys: systemSpace }
    }
    const used = new Map<number, KnownSpace>()
    const start = workspace.writes.length
    void turn.spend(this.#waiters.serve({ workspace, numbersOf }, servingUnitsMax))
    for (const { space } of workspace.writes.slice(start))
      if (used.has(space)) batch.spaces.add(used.get(space) as KnownSpace)
    // A batch is submitted only if it has a call to answer, so this adds a dummy.
    batch.answerLater(noop, noop, undefined)
    this.#plan()
    return !this.isReady
  }

  /**
   * Serves the waiters of the keys that a call has just written. `start` is the index of its first write in the batch.
   */
  serveAfter(batch: SharedBatch, { id, name }: KnownSpace, start: number): void {
    const waiters = this.#waiters
    if (waiters.count === 0) return
    const { writes } = batch.workspace
    for (let at = start; at < writes.length; at++) {
      const write = writes[at] as Write
      if (write.space !== id || !('key' in write)) continue
      if (waiters.needsAllWrites || (write.type === 'put' && isHead(write)))
        waiters.written((space) => space === name, write.key)
    }
    if (this.isReady) this.serve(batch)
  }

  /** Whether the writer has to decode this batch for `written`. */
  wants(batch: Batch): boolean {
    return this.#waiters.count > 0 && (batch.mayHaveHeads || this.#waiters.needsAllWrites)
  }

  written(operations: Iterable<LoggedOperation>): void {
    const waiters = this.#waiters
    for (const operation of operations) {
      if (operation.space === systemSpace) continue
      if (!waiters.needsAllWrites && (operation.type !== 'put' || operation.isTyped !== true)) continue
      const isSpace = (name: string): boolean => this.#context.spaces.hasId(name, operation.space)
      if (operation.type === 'deleteRange') waiters.rangeWritten(isSpace, operation.range)
      else waiters.written(isSpace, operation.key)
    }
    this.#plan()
  }

  /** Schedules a microtask that serves the ready waiters, unless a call has served them by then. */
  readonly #plan = (): void => {
    if (this.#isPlanned || !this.isReady) return
    this.#isPlanned = true
    void Promise.resolve().then(() => {
      this.#isPlanned = false
      if (this.isReady && !this.#context.isClosed) this.#calls.serveWaiters()
    })
  }

  /** Ends the waiter at its timeout, at its signal, or when the database closes. */
  #applyLimits(waiter: Waiter<unknown>, { waitMs, signal, onIdle }: WaitLimits): Waiter<unknown> {
    onIdle?.(true)
    const clock = onIdle === undefined ? keepAliveTimers : timers
    const cancelTimer = afterAnyTime(clock, waitMs, () => waiter.end({ answer: timedOut }))
    const abort = () => waiter.end({ error: abortedError('The wait', signal as AbortSignal) })
    const stopListening = signal && onAbort(signal, abort)
    this.#own.add(waiter)
    const ended = (): void => {
      cancelTimer()
      stopListening?.()
      this.#own.delete(waiter)
    }
    waiter.result.then(ended, ended)
    if (signal?.aborted === true) abort()
    if (this.#context.isClosed) waiter.end({ error: closedWhileWaiting() })
    return waiter
  }

  #waitOf(space: KnownSpace, request: CollectionRequest, sync: boolean, { onIdle }: WaitLimits): Wait<unknown> {
    const { queue, needsKey, takes } = waitQueueOf(request)
    return {
      space: () => space.name,
      keys: [request.keys[0]],
      queues: [queue],
      needsKey,
      takes,
      numbers: { heads: space.id, subkeys: systemSpace },
      attempt: (workspace, key, work) => {
        checkNotDropped(space)
        const store = new LocalStore(this.#context, space, workspace)
        const head = store.get(key, false)?.isTyped === true ? store.get(key) : undefined
        // As in Redis, a waiter keeps waiting while its key holds another type.
        if (!needsKey && (head === undefined || typeOf(head) !== request.type)) return undefined
        const answer = runAtOnce(store, () => begin(store, request), slicesAtOnceMax)
        work.units += store.units + (Array.isArray(answer) ? answer.length : 0)
        // Throwing makes the waiter run separately.
        if (answer === tooLong || answer instanceof CacheMiss) throw answer
        if (unlessEmpty(answer) !== undefined) onIdle?.(false)
        return unlessEmpty(answer)
      },
      runSeparately: async () => {
        if (this.#context.isClosed) throw closedWhileWaiting()
        onIdle?.(false)
        const answer = unlessEmpty(await this.#calls.write(space, request, sync))
        if (answer === undefined) onIdle?.(true)
        return answer
      },
      failed: (error) => ({ error }),
      plan: this.#plan
    }
  }
}

function* then(steps: Steps<unknown>, next: (answer: unknown) => unknown): Steps<unknown> {
  return next(yield* steps)
}
