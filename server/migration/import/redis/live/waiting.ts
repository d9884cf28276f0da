// Waiting: shows that the command waits for the source, and ends a wait that takes too long.
import { exit, exitCodes } from '../../../../tooling/terminal/exit.ts'
import { say } from '../../../../tooling/terminal/output.ts'
import { Progress } from '../../../../tooling/terminal/progress.ts'
import type { SourceConnection } from './connection.ts'

/** The pause before a source that was not ready is asked again. */
export const retryMs = 100

export class Waiting {
  readonly #connection: SourceConnection
  readonly #what: string
  #progress: Progress | undefined

  /** `what` continues "Waiting for the source to". */
  constructor(connection: SourceConnection, what: string) {
    this.#connection = connection
    this.#what = what
  }

  /** Is called whenever the source shows that it is not ready. */
  goOn(): void {
    const { endpoint, source } = this.#connection
    if (this.#progress === undefined) say(`Waiting for the source ${endpoint} to ${this.#what}.`)
    this.#progress ??= new Progress('waiting')
    this.#progress.update({ done: 0, total: undefined, isWaiting: true })
    if (this.#progress.elapsedMs <= source.patienceMs) return
    throw exit(
      exitCodes.connection,
      `The source ${endpoint} did not ${this.#what} within ${source.patienceMs / 1000} s. --source-timeout raises this limit.`
    )
  }

  [Symbol.dispose](): void {
    this.#progress?.end()
  }
}
