// Snapshot: a sequence and a time to read at. Flush and compaction keep the entries that it can see. It keeps no files,
// except after all tables were replaced (kept-view.ts).

import type native from '#native'
import { VarveError } from '../../base/errors.ts'
import type { KeptView } from './kept-view.ts'
import type { Pin, Pins } from './pins.ts'

// The state is an object of its own. So the pin can refer to it without keeping the Snapshot object from being
// garbage-collected.
interface State {
  isClosed: boolean
  /** The old view to read from; undefined for the current view. */
  kept: KeptView | undefined
  letGo: () => void
}

/** A fixed state of the database, for the option `snapshot` of reads. Returned by `db.snapshot()`. */
export class Snapshot {
  /** The sequence of the last write that the snapshot shows. */
  readonly sequence: number
  /** When the snapshot was made, in milliseconds since 1970. Entries that had expired by then are not visible in it. */
  readonly timeMs: number
  readonly #pins: Pins
  readonly #pin: Pin
  readonly #state: State = { isClosed: false, kept: undefined, letGo: () => {} }

  /** @internal Use db.snapshot(). */
  constructor(
    pins: Pins,
    at: { readonly sequence: number; readonly timeMs: number },
    opened: (...options: never[]) => unknown
  ) {
    this.sequence = at.sequence
    this.timeMs = at.timeMs
    this.#pins = pins
    const state = this.#state
    const release = (): void => {
      state.isClosed = true
      state.letGo()
    }
    const keep = (view: KeptView): void => {
      // If the tables are replaced twice, the snapshot belongs to the first, older view.
      if (state.isClosed || state.kept !== undefined) return
      state.kept = view
      state.letGo = view.hold()
    }
    this.#pin = pins.add('snapshot', at, { release, keep }, opened, this)
  }

  /** Returns the sequence to read at. Throws VARVE_CLOSED after close. @internal */
  check(): number {
    if (this.#state.isClosed) throw new VarveError('VARVE_CLOSED', 'The snapshot is closed.')
    return this.sequence
  }

  /** The engine to read from, if it is not that of the database. @internal */
  get engine(): native.Engine | undefined {
    return this.#state.kept?.engine
  }

  /** The view of that engine. @internal */
  get kept(): KeptView | undefined {
    return this.#state.kept
  }

  /** Closes the snapshot, so that compaction can remove the entries that only this snapshot could see. */
  close(): void {
    this.#state.isClosed = true
    this.#state.letGo()
    this.#pins.delete(this.#pin)
  }

  [Symbol.dispose](): void {
    this.close()
  }
}
