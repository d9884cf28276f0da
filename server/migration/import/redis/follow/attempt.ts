// FollowAttempt: the tasks that follow the source from one state of the target on. The first error ends all of them.
import { setTimeout } from 'node:timers/promises'
import { isTemporary } from '../../../../tooling/connection/retry.ts'
import { isExit } from '../../../../tooling/terminal/exit.ts'

/**
 * An error that ends an attempt, after which the next one reads the state of the target again. Its message is the
 * reason, as a part of a sentence.
 */
export class Restart extends Error {
  /** Whether the next attempt has to copy the source again, even if the import records allow it to resume. */
  readonly needsCopy: boolean

  constructor(reason: string, { needsCopy }: { readonly needsCopy: boolean }) {
    super(reason)
    this.needsCopy = needsCopy
  }
}

/** The error that ends an attempt when another process has claimed the target. */
export class TakenOver extends Error {}

/** Whether the error is a lost connection or another temporary fault, so that the server should be tried again. */
export const isTransient = (error: unknown): error is Error =>
  isExit(error) && isTemporary(error, { isIdempotent: true })

/** The pause before a lost server is tried again. */
export const reconnectMs = 200
const pollMs = 2

export class FollowAttempt {
  readonly #tasks = new Set<Promise<void>>()
  readonly #cleanups: (() => void)[] = []
  #end: { readonly error: unknown } | undefined

  /** Throws the error that has ended the attempt. */
  check(): void {
    if (this.#end !== undefined) throw this.#end.error
  }

  async sleep(ms: number): Promise<void> {
    // A long sleep must not delay the end.
    for (let left = ms; left > 0 && this.#end === undefined; left -= 100) await setTimeout(Math.min(left, 100))
    this.check()
  }

  async until(isMet: () => boolean): Promise<void> {
    this.check()
    while (!isMet()) await this.sleep(pollMs)
  }

  spawn(work: () => Promise<unknown>): void {
    const task: Promise<void> = work()
      .catch((error: unknown) => this.#stop(error))
      .then(() => void this.#tasks.delete(task))
    this.#tasks.add(task)
  }

  /**
   * Registers a cleanup, which has to release all that the tasks may wait for. It runs when the attempt ends, and again
   * after its last task.
   */
  onEnd(cleanup: () => void): void {
    this.#cleanups.push(cleanup)
  }

  /** Runs the main task, and then ends the others. Rejects with the first error of any. */
  async run(work: () => Promise<void>): Promise<void> {
    const done = new Error('The attempt has ended.')
    this.spawn(() => work().then(() => this.#stop(done)))
    while (this.#tasks.size > 0) await Promise.all(this.#tasks)
    for (const cleanup of this.#cleanups) cleanup()
    if (this.#end?.error !== done) this.check()
  }

  #stop(error: unknown): void {
    if (this.#end !== undefined) return
    this.#end = { error }
    for (const cleanup of this.#cleanups) cleanup()
  }
}
