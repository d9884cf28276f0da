// ChangeLog: the changes of the numbered databases, read from the log of the engine. Members of a cluster apply the same
// log, so a change has the same sequence on all of them.
import type { History } from '../../lib/changes/history.ts'
import { type ChangePage, ChangePages } from '../../lib/changes/pages.ts'
import { VarveError } from '../../lib/index.ts'

export type { ChangePage }

export interface ChangeLogContext {
  readonly history: History
  readonly databases: {
    storedIdOf(database: number): number | undefined
    swapSequenceOf(database: number): Promise<number>
  }
  /** Resolves when every write that was acknowledged before the call is applied here. */
  readonly refresh: () => Promise<unknown> | undefined
}

export interface ChangesRequest {
  readonly database: number
  readonly range: { readonly gte?: Uint8Array; readonly lt?: Uint8Array }
  readonly countMax: number
}

export class ChangeLog {
  readonly #context: ChangeLogContext
  readonly #pages: ChangePages

  constructor(context: ChangeLogContext) {
    this.#context = context
    this.#pages = new ChangePages(context.history)
  }

  /** A sequence that includes every write that was acknowledged before the call. */
  async now(): Promise<number> {
    await this.#context.refresh()
    return this.#context.history.end.sequence
  }

  /** The sequence after which the log has every change of the database. */
  async start(database: number): Promise<number> {
    const { history, databases } = this.#context
    const swap = await databases.swapSequenceOf(database)
    return history.context.writer.whenFree(() => Math.max(swap, history.start))
  }

  /** Rejects with VARVE_HISTORY_GONE. REQUIRES: `since` is not after `now()`. */
  async page(since: number, { database, range, countMax }: ChangesRequest): Promise<ChangePage> {
    const { databases } = this.#context
    const bounds = { start: range.gte ?? null, end: range.lt ?? null }
    const space = (): number | undefined => databases.storedIdOf(database)
    const page = await this.#pages.read({ since, space, bounds, countMax }).catch((error: unknown) => {
      const isGone = error instanceof VarveError && error.code === 'VARVE_HISTORY_GONE'
      throw isGone ? gone(`The changes after sequence ${since} have left the log; storage.history keeps more.`) : error
    })
    const swap = await databases.swapSequenceOf(database)
    if (swap > since) throw gone(`SWAPDB has replaced all entries of this database at sequence ${swap}.`)
    return page
  }

  /** Resolves when there may be a change after the sequence, or else after `ms`. Other work runs in between. */
  async wait(since: number, ms: number): Promise<void> {
    const { history } = this.#context
    if (history.end.sequence <= since) await history.sleep(ms)
    await new Promise(setImmediate)
  }
}

const gone = (cause: string): VarveError =>
  new VarveError('VARVE_HISTORY_GONE', `${cause} Begin a feed from now, and copy the entries again.`)
