// ChangeFeed: the object that `space.changes` returns.

import { closingIterator } from '../base/closing-iterator.ts'
import { invalid, VarveError } from '../base/errors.ts'
import { checkOptions } from '../base/known-options.ts'
import type { Encodings } from '../bytes/encodings.ts'
import { type Bounds, boundsOf, type RangeOptions } from '../read/bounds.ts'
import { checkNotDropped, type KnownSpace } from '../write/spaces.ts'
import { type Change, changeOf } from './change.ts'
import { Cursor, type Logged } from './cursor.ts'
import type { History } from './history.ts'

/** Options of `changes`. */
export interface ChangesOptions<Key> extends RangeOptions<Key> {
  /** The sequence after which the feed begins; 'start' for the oldest change that is kept. Default: 'now'. */
  readonly since?: number | 'start' | 'now'
  /** false: the feed ends after the last write before the call, instead of waiting for further ones. */
  readonly follow?: boolean
  /** Aborting this signal ends the feed with VARVE_ABORTED. */
  readonly signal?: AbortSignal
}

/** @internal */
export interface FeedSource {
  readonly history: History
  readonly space: KnownSpace
  readonly encodings: Encodings
  readonly isReadOnly: boolean
}

const optionNames = ['since', 'follow', 'signal', 'prefix', 'gt', 'gte', 'lt', 'lte']
// A feed that waits checks this often whether the database can still be written.
const sleepMs = 1000

/** The changes of a space in the order in which they were written. A `for await` loop closes the feed at its end. */
export class ChangeFeed<Key = string, Value = string> {
  readonly #source: FeedSource
  readonly #bounds: Bounds
  readonly #signal: AbortSignal | undefined
  readonly #cursor: Cursor
  readonly #lastSequence: number
  readonly #changes = this.#read()
  #position: number
  #isClosed = false

  /** @internal */
  constructor(source: FeedSource, options: ChangesOptions<unknown>) {
    checkOptions('changes', options, optionNames)
    const { history, encodings, isReadOnly } = source
    const { since = 'now', follow, signal } = options
    const now = history.context.writer.lastSequence()
    this.#position = since === 'now' ? now : since === 'start' ? history.start : since
    if (!Number.isSafeInteger(this.#position) || this.#position < 0 || (this.#position > now && since !== 'start')) {
      throw invalid(
        `since must be 'start', 'now', or a sequence of this database from 0 to ${now}, not ${String(since)}.`
      )
    }
    this.#source = source
    this.#bounds = boundsOf(options, encodings.keyEncoding)
    this.#lastSequence = follow === false || isReadOnly ? now : Number.POSITIVE_INFINITY
    this.#signal = signal
    this.#cursor = new Cursor(history, this.#position)
    signal?.addEventListener('abort', this.#release)
  }

  /** The sequence up to which the feed has returned all of its changes. It also advances with writes to other keys. */
  get position(): number {
    return this.#position
  }

  /** Resolves to the next change, or to undefined after the end of the feed. An error ends the feed. */
  async next(): Promise<Change<Key, Value> | undefined> {
    return (await this.#changes.next()).value
  }

  async *#read(): AsyncGenerator<Change<Key, Value>, undefined> {
    const { space, encodings } = this.#source
    try {
      for (let slice = await this.#nextSlice(); slice !== undefined; slice = await this.#nextSlice()) {
        for (const logged of slice) {
          if (!this.#goesOn() || logged.sequence > this.#lastSequence) return
          const change = logged.operation.space === space.id ? changeOf(logged, this.#bounds, encodings) : undefined
          this.#position = logged.sequence
          if (change !== undefined) yield change as Change<Key, Value>
        }
      }
      return
    } finally {
      this.close()
    }
  }

  // Resolves to operations that are applied and on disk, or to undefined at the end of the feed.
  async #nextSlice(): Promise<Logged[] | undefined> {
    const { history, space } = this.#source
    const { writer, turn } = history.context
    while (this.#goesOn() && this.#position < this.#lastSequence) {
      const waiting = writer.settle()
      if (!this.#cursor.isAtEnd) {
        const slice = await writer.whenFree(() => (this.#goesOn() ? this.#cursor.take() : []))
        if (this.#goesOn()) await history.sync(slice.at(-1)?.record.index ?? 0)
        return turn.answer(slice, 16)
      }
      if (waiting === undefined) {
        if (Number.isFinite(this.#lastSequence)) break
        checkNotDropped(space)
        if (writer.failure !== undefined) throw writer.failure
      }
      await (waiting ?? history.sleep(sleepMs))
    }
    return undefined
  }

  // Returns false after `close`. Throws if the feed was aborted or the database closed.
  #goesOn(): boolean {
    if (this.#isClosed) return false
    if (this.#signal?.aborted === true) {
      throw new VarveError('VARVE_ABORTED', 'The change feed was aborted by its signal.', {
        cause: this.#signal.reason
      })
    }
    this.#source.history.context.checkOpen()
    return true
  }

  readonly #release = (): void => {
    this.#signal?.removeEventListener('abort', this.#release)
    this.#cursor.close()
    this.#source.history.wake()
  }

  /** Ends the feed without an error, also while a loop waits for it. */
  close(): void {
    this.#isClosed = true
    this.#release()
  }

  [Symbol.asyncIterator](): AsyncIterator<Change<Key, Value>, undefined> {
    return closingIterator(this.#changes, () => this.close())
  }

  [Symbol.dispose](): void {
    this.close()
  }
}
