// Tasks: asynchronous work that a synchronous call can finish. The event loop drives a task like an async function.
// A caller that cannot return to the event loop passes its promise to `finish`, which blocks and runs the same steps.
//
// A task is a generator that yields the promises for which it waits. It can be finished as far as those are
// *finishable*: the promises of jobs (jobs.ts), of other tasks, and of `withShortcut`. A promise that `then`, `catch`,
// `finally` or an async function has made is not.

export type Task<Result> = Generator<Promise<unknown>, Result, unknown>

export type Outcome = { readonly result: unknown } | { readonly error: unknown }

export interface Finisher {
  /** Blocks until the work has ended. Returns undefined if it needs the event loop. */
  finish(): Outcome | undefined
}

const finisher = Symbol('finisher')
type Finishable = Promise<unknown> & { [finisher]?: Finisher }

export function finishable<Result>(promise: Promise<Result>, by: Finisher): Promise<Result> {
  ;(promise as Finishable)[finisher] = by
  return promise
}

const outcomeNow = (promise: Finishable | undefined): Outcome | undefined => promise?.[finisher]?.finish()

/**
 * Blocks until the work of the promise has succeeded or failed. Returns false if there is no work, if the rest of it
 * needs the event loop, or if the caller runs within one of its steps. The reactions to the promise run later as usual.
 */
export const finish = (promise: Promise<unknown> | undefined): boolean => outcomeNow(promise) !== undefined

class RunningTask implements Finisher {
  readonly #settle: (outcome: Outcome) => void
  readonly #task: Task<unknown>
  /** Undefined during a step, and after the last one. */
  #awaited: Promise<unknown> | undefined
  #outcome: Outcome | undefined

  constructor(task: Task<unknown>, settle: (outcome: Outcome) => void) {
    this.#task = task
    this.#settle = settle
    this.#resume(undefined, { result: undefined })
  }

  finish(): Outcome | undefined {
    while (this.#outcome === undefined) {
      const awaited = this.#awaited
      const outcome = outcomeNow(awaited)
      if (outcome === undefined) return undefined
      this.#resume(awaited, outcome)
    }
    return this.#outcome
  }

  // Both `finish` and the event loop report the end of a wait. Only the first report counts.
  #resume(ended: Promise<unknown> | undefined, outcome: Outcome): void {
    if (ended !== this.#awaited) return
    this.#awaited = undefined
    try {
      const next = 'error' in outcome ? this.#task.throw(outcome.error) : this.#task.next(outcome.result)
      if (next.done === true) this.#outcome = { result: next.value }
      else this.#await(next.value)
    } catch (error) {
      this.#outcome = { error }
    }
    if (this.#outcome !== undefined) this.#settle(this.#outcome)
  }

  #await(awaited: Promise<unknown>): void {
    this.#awaited = awaited
    awaited.then(
      (result) => this.#resume(awaited, { result }),
      (error: unknown) => this.#resume(awaited, { error })
    )
  }
}

/** Runs the task up to its first wait, and returns a finishable promise of its result. */
export function startTask<Result>(task: Task<Result>): Promise<Result> {
  let running: RunningTask | undefined
  const promise = new Promise<Result>((resolve, reject) => {
    running = new RunningTask(task, (outcome) =>
      'error' in outcome ? reject(outcome.error) : resolve(outcome.result as Result)
    )
  })
  return finishable(promise, running as RunningTask)
}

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
export function withShortcut(wait: Promise<unknown>, shortcut: () => unknown): Promise<unknown> {
  const finish = (): Outcome | undefined => {
    try {
      return shortcut() === false ? undefined : { result: undefined }
    } catch (error) {
      return { error }
    }
  }
  // Others may share the given promise.
  return finishable(wait.then(), { finish })
}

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
    await this.#last.catch(() => undefined)
  }
}
