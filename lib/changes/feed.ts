// ChangeFeed: the object that `space.changes` returns.

import { closingIterator } from '../base/closing-iterator.ts'
import { invalid, VarveError } from '../base/errors.ts'
import { checkOptions } from '../base/known-options.ts'
import { resumePointOf } from '../base/resume-token.ts'
import {
  type CallEncodings,
  type Encodings,
  encodingsOf,
  type KeyEncoding,
  type ValueEncoding
} from '../bytes/encodings.ts'
import { boundsOf, type RangeOptions } from '../engine/read/bounds.ts'
import { sequenceOf, tokenAt } from '../engine/tree/lineage.ts'
import type { KnownSpace } from '../engine/write/spaces/spaces.ts'
import { type Change, changeOf } from './change.ts'
import { type FeedContext, FeedReader } from './feed-reader.ts'
import type { ChangeSource, Position } from './source.ts'

/** Options of `changes`. */
export interface ChangesOptions<Key, AskedKey extends KeyEncoding = never, AskedValue extends ValueEncoding = never>
  extends RangeOptions<Key>,
    CallEncodings<AskedKey, AskedValue> {
  /**
   * The `token` of an earlier feed, or a sequence, after which the feed begins; 'start' for the oldest change that is
   * kept. Default: 'now'.
   */
  readonly since?: number | 'start' | 'now' | (string & {}) | undefined
  /**
   * false: the feed ends after the last write before the call, instead of waiting for further ones. Default: true, but
   * false with `readOnly`. There, true refreshes the database whenever its writer has written.
   */
  readonly follow?: boolean | undefined
  /** false: leaves out the changes of the type 'collection'. Default: true. */
  readonly collections?: boolean | undefined
  /** Aborting this signal ends the feed with VARVE_ABORTED. */
  readonly signal?: AbortSignal | undefined
}

/** @internal */
export interface FeedSource {
  readonly context: FeedContext
  readonly space: KnownSpace
  readonly encodings: Encodings
  readonly follows: 'by default' | 'if asked' | 'never'
}

/** A change that cannot be decoded. */
interface Failure {
  readonly error: unknown
}

const optionNames = [
  'since',
  'follow',
  'collections',
  'signal',
  'keyEncoding',
  'valueEncoding',
  'prefix',
  'gt',
  'gte',
  'lt',
  'lte'
]
/** The event loop may continue after this many changes. */
const changesPerPause = 64

/**
 * The changes of a space in the order in which they were written. A `for await` loop closes the feed at its end.
 */
export class ChangeFeed<Key = string, Value = string> {
  readonly #context: FeedContext
  readonly #encodings: Encodings
  readonly #signal: AbortSignal | undefined
  readonly #reader: FeedReader
  readonly #showsCollections: boolean
  readonly #changes = this.#read()
  /** The position before a change that could not be decoded, until `next` passes that change. */
  #held: Position | undefined
  /** Ends the wait for the reader. */
  #interrupt: ((goesOn: true) => void) | undefined
  #isClosed = false

  /** @internal */
  constructor(
    { context, space, encodings, follows }: FeedSource,
    options: ChangesOptions<unknown, KeyEncoding, ValueEncoding>
  ) {
    checkOptions('changes', options, optionNames)
    const { source } = context.dispatcher
    const { follow = follows === 'by default', signal } = options
    this.#context = context
    this.#encodings = encodingsOf(options, encodings)
    this.#signal = signal
    this.#showsCollections = options.collections !== false
    const bounds = boundsOf(options, this.#encodings.keyEncoding)
    const now = source.now()
    const since = beginningOf(options.since, source, now)
    const isEndless = follow !== false && follows !== 'never'
    this.#reader = new FeedReader(context, { space, bounds, since, now, follows: isEndless })
    signal?.addEventListener('abort', this.#release)
    if (signal?.aborted === true) this.#release()
  }

  /** The sequence up to which the feed has returned all of its changes. It also advances with writes to other keys. */
  get position(): number {
    return (this.#held ?? this.#reader.position).sequence
  }

  /**
   * `position` together with the lineage. A feed that begins with it as `since` fails with VARVE_HISTORY_GONE if
   * the database lacks this position or the changes after it, as after a repair or in a copy.
   */
  get token(): string {
    const { lineage, sequence } = this.#held ?? this.#reader.position
    return tokenAt(lineage, sequence)
  }

  /**
   * Resolves to the next change, or to undefined after the end of the feed. If it rejects because the change cannot be
   * decoded, the next call passes that change. Any other error ends the feed.
   */
  async next(): Promise<Change<Key, Value> | undefined> {
    const { value } = await this.#changes.next()
    if (value !== undefined && 'error' in value) throw value.error
    return value
  }

  async *#read(): AsyncGenerator<Change<Key, Value> | Failure, undefined> {
    try {
      for (let count = 1; this.#goesOn(); count++) {
        this.#held = undefined
        const item = this.#take()
        if (item !== undefined) yield item
        else if (!(await this.#fill())) break
        if (count % changesPerPause === 0) await this.#context.dispatcher.turn.answer(undefined, 16)
      }
      return
    } finally {
      this.close()
    }
  }

  #take(): Change<Key, Value> | Failure | undefined {
    const reader = this.#reader
    for (let logged = reader.take(); logged !== undefined; logged = reader.take()) {
      if (!this.#showsCollections && logged.operation.type === 'put' && logged.operation.isTyped) continue
      try {
        const change = changeOf(logged, reader.bounds, this.#encodings, reader.isShared)
        if (change !== undefined) return change as Change<Key, Value>
      } catch (error) {
        this.#held = { sequence: logged.sequence - 1, lineage: reader.position.lineage }
        return { error }
      }
    }
    return undefined
  }

  #fill(): Promise<boolean> {
    return new Promise((resolve, reject) => {
      this.#interrupt = resolve
      this.#reader.fill().then(resolve, reject)
    })
  }

  // Returns false after `close`. Throws if the feed was aborted or the database closed.
  #goesOn(): boolean {
    if (this.#isClosed) return false
    if (this.#signal?.aborted === true) {
      throw new VarveError('VARVE_ABORTED', 'The change feed was aborted by its signal.', {
        cause: this.#signal.reason
      })
    }
    this.#context.dispatcher.source.checkOpen()
    return true
  }

  readonly #release = (): void => {
    this.#signal?.removeEventListener('abort', this.#release)
    this.#reader.close()
    this.#interrupt?.(true)
  }

  /** Ends the feed without an error, also while a loop waits for it. */
  close(): void {
    this.#isClosed = true
    this.#release()
  }

  [Symbol.asyncIterator](): AsyncIterator<Change<Key, Value>, undefined> {
    return closingIterator(this)
  }

  [Symbol.dispose](): void {
    this.close()
  }
}

function beginningOf(since: unknown, { lineage }: ChangeSource, now: number): Position | 'start' {
  if (since === 'start') return since
  if (since === 'now' || since === undefined) return { sequence: now, lineage }
  const point = resumePointOf(since)
  if (point !== undefined) return { sequence: sequenceOf(point, lineage, now), lineage }
  throw invalid(`since must be 'start', 'now', a sequence or the token of a feed, not ${String(since)}.`)
}
