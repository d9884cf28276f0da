// IndexIterator: the entries to which a range of an index refers, read in pages.
import { noop } from '../../../lib/internal/base.ts'
import { aborted, ClientError, invalid } from '../errors.ts'
import { pageEntriesMax } from '../pages.ts'
import type { RemoteQuery } from './query.ts'
import type { FoundPage } from './replies.ts'

/** Many loops end early, so pages begin at this size and then double. */
const firstPageEntries = 64

/** An iterator over entries `[key, value]`, returned by `index.iterator()`. Its pages are not one snapshot. */
export class IndexIterator<Key, Value> {
  readonly #query: RemoteQuery
  readonly #signal: AbortSignal | undefined
  #page: FoundPage | undefined
  /** The entries that were returned, of the page and in all. */
  #takenOfPage = 0
  #taken = 0
  #lastCall: Promise<unknown> | undefined
  #isClosed = false

  /** @internal */
  constructor(query: RemoteQuery, signal: AbortSignal | undefined) {
    this.#query = query
    this.#signal = signal
  }

  /** Resolves to the next entry, or undefined at the end. */
  async next(): Promise<[Key, Value] | undefined> {
    return (await this.nextv(1))[0]
  }

  /** Resolves to up to `count` entries; an empty array at the end. After an error, every call rejects with it. */
  async nextv(count: number): Promise<[Key, Value][]> {
    if (!Number.isSafeInteger(count) || count < 1)
      throw invalid(`nextv takes a count of at least 1, not ${String(count)}.`)
    if (this.#isClosed) throw new ClientError('CLOSED', 'The iterator is closed.')
    const entries = this.#lastCall?.then(() => this.#take(count)) ?? this.#take(count)
    this.#lastCall = entries
    return entries
  }

  /** Resolves to all remaining entries, and closes the iterator. */
  all(): Promise<[Key, Value][]> {
    const entries = this.nextv(Number.MAX_SAFE_INTEGER)
    this.#isClosed = true
    return entries
  }

  /** The same as `all`. */
  toArray(): Promise<[Key, Value][]> {
    return this.all()
  }

  /** Closes the iterator after all earlier calls have been answered. */
  async close(): Promise<void> {
    this.#isClosed = true
    await this.#lastCall?.catch(noop)
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<[Key, Value], void> {
    try {
      for (let entry = await this.next(); entry !== undefined; entry = await this.next()) yield entry
    } finally {
      await this.close()
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #take(count: number): Promise<[Key, Value][]> {
    if (this.#signal?.aborted === true) throw aborted(this.#signal)
    const entries: [Key, Value][] = []
    while (entries.length < count && this.#taken < this.#query.limit) {
      const found = this.#page?.found[this.#takenOfPage]
      if (found !== undefined) {
        entries.push(this.#query.decode(found) as [Key, Value])
        this.#takenOfPage++
        this.#taken++
      } else if (this.#page === undefined || this.#page.cursor !== undefined) await this.#fetch(count - entries.length)
      else break
    }
    return entries
  }

  async #fetch(wanted: number): Promise<void> {
    const count = Math.max(wanted, firstPageEntries, Math.min(this.#taken, pageEntriesMax))
    this.#page = await this.#query.fetch(Math.min(count, this.#query.limit - this.#taken), this.#page?.cursor)
    this.#takenOfPage = 0
  }
}
