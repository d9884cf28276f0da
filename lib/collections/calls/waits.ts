// LibraryWaits: the calls of the library that wait, and the connection between all waiters (waits/) and its writes. Calls of
// collections serve them in their own batch. After any other write, such as a commit, a batch of its own does.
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
   * Only for the wait of another process, which does not keep this one alive. Is told when the call has found nothing,
   * and with false before it may take something. If it throws then, the call takes nothing.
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
const servingUnitsMax = 1_000

export const closedWhileWaiting = (): VarveError =>
  new VarveError('VARVE_CLOSED', 'The database was closed while the call waited. The call has taken nothing.')

export const somethingOf = (answer: unknown): unknown =>
  Array.isArray(answer) && answer.length === 0 ? undefined : answer

export class LibraryWaits implements KeyWatcher {
  readonly #waiters = new Waiters()
  readonly #context: CollectionsContext
  readonly #calls: Calls
  readonly #own = new Set<Waiter<unknown>>()
  #isPlanned = false

  readonly mayWant: KeyFilter = (bytes, start, end) => this.#waiters.mayHave(bytes, start, end)

  constructor(context: CollectionsContext, calls: Calls) {
    this.#context = context
    this.#calls = calls
  }

  get isReady(): boolean {
    return this.#waiters.isReady
  }

  /** Returns the waiters, which see the writes of the library from then on. */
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
      if (somethingOf(answer) === undefined) waiter ??= this.#limited(waiters.add(wait, isInOrder), limits)
      return answer
    }
    const first: typeof begin = (store) => {
      checkSignal('The call', limits.signal)
      if (waiters.isBusy(space.name, request.keys[0], wait.queues[0] as string)) return orWait(undefined)
      const outcome = begin(store, request)
      return isSteps(outcome) ? then(outcome, orWait) : orWait(outcome)
    }
    try {
      const answer = orWait(await this.#calls.write(space, request, sync, { begin: first }), false)
      if (waiter === undefined) return answer
    } catch (error) {
      if (waiter === undefined) throw error
      waiter.end({ error })
    }
    const answer = await waiter.result
    if (answer === timedOut) return undefined
    // The batch of another call has served it. Closing syncs, too.
    if (sync && !this.#context.isClosed) await this.#context.spaces.write(noop, true)
    return answer
  }

  close(): void {
    for (const waiter of this.#own) waiter.end({ error: closedWhileWaiting() })
  }

  /** Serves ready waiters in the batch. Returns whether none are left. */
  serve(batch: SharedBatch): boolean {
    const { spaces, turn } = this.#context
    const { workspace } = batch
    const numbersOf = (name: string) => {
      const space = name === '' ? spaces.default : spaces.of(name)
      used.set(space.id, space)
      return { heads: space.id, subEntries: systemSpace }
    }
    const used = new Map<number, KnownSpace>()
    const start = workspace.writes.length
    void turn.spend(this.#waiters.serve({ workspace, numbersOf }, servingUnitsMax))
    for (const { space } of workspace.writes.slice(start))
      if (used.has(space)) batch.spaces.add(used.get(space) as KnownSpace)
    batch.answerLater(noop, noop, undefined)
    this.#plan()
    return !this.isReady
  }

  /** `serve` after a call whose writes begin at `start`. */
  serveAfter(batch: SharedBatch, { id, name }: KnownSpace, start: number): void {
    const waiters = this.#waiters
    if (waiters.count === 0) return
    const { writes } = batch.workspace
    for (let at = start; at < writes.length; at++) {
      const write = writes[at] as Write
      if (write.space !== id || write.type === 'deleteRange') continue
      if (waiters.needsAllWrites || (write.type === 'put' && isHead(write)))
        waiters.written((space) => space === name, write.key)
    }
    if (this.isReady) this.serve(batch)
  }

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

  readonly #plan = (): void => {
    if (this.#isPlanned || !this.isReady) return
    this.#isPlanned = true
    void Promise.resolve().then(() => {
      this.#isPlanned = false
      if (this.isReady && !this.#context.isClosed) this.#calls.serveWaiters()
    })
  }

  #limited(waiter: Waiter<unknown>, { waitMs, signal, onIdle }: WaitLimits): Waiter<unknown> {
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
      numbers: { heads: space.id, subEntries: systemSpace },
      attempt: (workspace, key, work) => {
        checkNotDropped(space)
        const store = new LocalStore(this.#context, space, workspace)
        const head = store.get(key, false)?.isTyped === true ? store.get(key) : undefined
        if (!needsKey && (head === undefined || typeOf(head) !== request.type)) return undefined
        const answer = runAtOnce(store, () => begin(store, request), slicesAtOnceMax)
        work.units += store.units + (Array.isArray(answer) ? answer.length : 0)
        if (answer === tooLong || answer instanceof CacheMiss) throw answer
        if (somethingOf(answer) !== undefined) onIdle?.(false)
        return somethingOf(answer)
      },
      runSeparately: async () => {
        if (this.#context.isClosed) throw closedWhileWaiting()
        onIdle?.(false)
        const answer = somethingOf(await this.#calls.write(space, request, sync))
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
