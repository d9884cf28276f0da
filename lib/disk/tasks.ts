// Tasks: asynchronous work that a synchronous call can finish. The event loop drives a task like an async function.
// A caller that cannot return to the event loop passes its promise to `finish`, which blocks and runs the same steps.
//
// A task is a generator that yields the promises for which it waits. It can be finished as far as those are
// *finishable*: the promises of jobs (jobs.ts), of other tasks, and of `withShortcut`. A promise that `then`, `catch`,
// `finally` or an async function has made is not.

import { noop } from '../base/empty.ts'

export type Task<Result> = Generator<Promise<unknown>, Result, unknown>

type Outcome = { readonly result: unknown } | { readonly error: unknown }

const ofPromise = Symbol('work')
type Finishable = Promise<unknown> & { [ofPromise]?: Work }

/**
 * The work behind a finishable promise. Tasks wait for it without a reaction to that promise, because reactions would
 * pile up in the queue of microtasks while a caller blocks again and again.
 */
export abstract class Work {
  readonly promise: Promise<unknown>
  outcome: Outcome | undefined
  #resolve: (result: unknown) => void = noop
  #reject: (error: unknown) => void = noop
  #waiting: RunningTask[] | undefined

  constructor() {
    const promise: Finishable = new Promise((resolve, reject) => {
      this.#resolve = resolve
      this.#reject = reject
    })
    promise[ofPromise] = this
    this.promise = promise
  }

  /** Blocks until there is an outcome, unless the work needs the event loop. */
  abstract finish(): void

  /** Only the first call has an effect. */
  end(outcome: Outcome): void {
    if (this.outcome !== undefined) return
    this.outcome = outcome
    if ('error' in outcome) this.#reject(outcome.error)
    else this.#resolve(outcome.result)
    if (this.#waiting !== undefined) for (const task of this.#waiting.splice(0)) this.wakeAtEnd(task)
  }

  wakeAtEnd(task: RunningTask): void {
    if (this.outcome === undefined) {
      this.#waiting ??= []
      this.#waiting.push(task)
      return
    }
    // The task handles the error.
    if ('error' in this.outcome) this.promise.catch(noop)
    ready.add(task)
    if (!isResumeDue) void Promise.resolve().then(resumeReady)
    isResumeDue = true
  }
}

/** The tasks whose wait has ended. One microtask resumes them, unless `finish` comes first. */
const ready = new Set<RunningTask>()
let isResumeDue = false

function resumeReady(): void {
  for (const task of ready) task.resume()
  isResumeDue = false
}

/**
 * Blocks until the work of the promise has succeeded or failed. Returns false if there is no work, if the rest of it
 * needs the event loop, or if the caller runs within one of its steps. The reactions to the promise run later as usual.
 */
export function finish(promise: Finishable | undefined): boolean {
  const work = promise?.[ofPromise]
  if (work !== undefined && work.outcome === undefined) work.finish()
  return work?.outcome !== undefined
}

/** A wait for any promise. */
class Wait extends Work {
  readonly #shortcut: (() => unknown) | undefined

  constructor(promise: Promise<unknown>, shortcut?: () => unknown) {
    super()
    this.#shortcut = shortcut
    promise.then(
      (result) => this.end({ result }),
      (error: unknown) => this.end({ error })
    )
  }

  finish(): void {
    try {
      if (this.#shortcut !== undefined && this.#shortcut() !== false) this.end({ result: undefined })
    } catch (error) {
      this.end({ error })
    }
  }
}

class RunningTask extends Work {
  readonly #task: Task<unknown>
  /** Undefined during a step, and after the last one. */
  #awaited: Work | undefined

  constructor(task: Task<unknown>) {
    super()
    this.#task = task
    this.#step({ result: undefined })
  }

  finish(): void {
    while (finish(this.#awaited?.promise)) this.resume()
  }

  /** Makes the next step if the wait has ended. */
  resume(): void {
    ready.delete(this)
    const outcome = this.#awaited?.outcome
    if (outcome !== undefined) this.#step(outcome)
  }

  #step(outcome: Outcome): void {
    this.#awaited = undefined
    try {
      const next = 'error' in outcome ? this.#task.throw(outcome.error) : this.#task.next(outcome.result)
      if (next.done === true) this.end({ result: next.value })
      else this.#awaited = (next.value as Finishable)[ofPromise] ?? new Wait(next.value)
      this.#awaited?.wakeAtEnd(this)
    } catch (error) {
      this.end({ error })
    }
  }
}

/** Runs the task up to its first wait, and returns a finishable promise of its result. */
export const startTask = <Result>(task: Task<Result>): Promise<Result> =>
  new RunningTask(task).promise as Promise<Result>

/** `yield* resultOf(promise)` is the `await` of a task that needs the result. */
export function* resultOf<Result>(promise: Promise<Result>): Task<Result> {
  return (yield promise) as Result
}

/** Like `resultOf`, but the result is undefined if the promise rejects. */
export function* ignoringError<Result>(promise: Promise<Result>): Task<Result | undefined> {
  try {
    return (yield promise) as Result
  } catch {
    return undefined
  }
}

/** `promise.finally(call)` that stays finishable. */
export const afterwards = <Result>(promise: Promise<Result>, call: () => void): Promise<Result> =>
  startTask(
    (function* () {
      try {
        return yield* resultOf(promise)
      } finally {
        call()
      }
    })()
  )

/** Makes a wait finishable. `shortcut` does at once what it waits for, or returns false if that is not possible yet. */
export const withShortcut = (wait: Promise<unknown>, shortcut: () => unknown): Promise<unknown> =>
  new Wait(wait, shortcut).promise

/** Runs tasks one after the other. To finish one of them also finishes those before it. */
export class TaskQueue {
  #last: Promise<unknown> = withShortcut(Promise.resolve(), () => true)

  add<Result>(task: Task<Result>): Promise<Result> {
    const added = startTask(this.#inTurn(task))
    this.#last = added
    return added
  }

  *#inTurn<Result>(task: Task<Result>): Task<Result> {
    yield* ignoringError(this.#last)
    return yield* task
  }

  /** Resolves when the tasks so far have succeeded or failed. */
  async ended(): Promise<void> {
    await this.#last.catch(noop)
  }
}
