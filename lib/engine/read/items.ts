// Iterator: the public iterator object. It wraps an EntryIterator, which is closed if the user's object is
// garbage-collected.

import type { carried } from '../../bytes/encodings.ts'
import type { RangeKey } from '../../bytes/input.ts'
import type { EntryIterator } from './iterator.ts'

/**
 * An iterator over the entries, keys or values of a range, returned by `iterator()`, `keys()` and `values()`. A call
 * may begin before the previous one has resolved; calls are answered in order. `for await` loops close the iterator at
 * their end. Otherwise close it after use, because compaction keeps all entries that it can see.
 */
export class Iterator<Key, Value, Item> {
  readonly #entries: EntryIterator<Item>
  declare readonly [carried]: readonly [Key, Value]

  /** @internal */
  constructor(entries: EntryIterator<Item>) {
    this.#entries = entries
  }

  /** Resolves to the next item, or undefined at the end. */
  next(): Promise<Item | undefined> {
    return this.#entries.next(this)
  }

  /** Resolves to up to `count` items; an empty array at the end. */
  nextv(count: number): Promise<Item[]> {
    return this.#entries.nextv(count, this)
  }

  /** Resolves to all remaining items, and closes the iterator. */
  all(): Promise<Item[]> {
    return this.#entries.all(this)
  }

  /** The same as `all`. */
  toArray(): Promise<Item[]> {
    return this.all()
  }

  /** Moves to the first key at or after `key`, or in reverse to the last key at or before it. */
  seek(key: RangeKey<Key>): void {
    this.#entries.seek(key)
  }

  /** Closes the iterator after all earlier calls have been answered. Later calls reject with VARVE_CLOSED. */
  close(): Promise<void> {
    return this.#entries.close()
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Item> {
    try {
      for (;;) {
        const items = await this.nextv(256)
        if (items.length === 0) return
        for (const item of items) {
          this.#entries.checkSignal()
          yield item
        }
      }
    } finally {
      await this.close()
    }
  }

  /** Iterates synchronously. The event loop is blocked until the loop ends; use `for await` to keep it free. */
  *[Symbol.iterator](): Generator<Item> {
    yield* this.#entries
  }

  [Symbol.dispose](): void {
    void this.close()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }
}
