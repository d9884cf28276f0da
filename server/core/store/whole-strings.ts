// WholeStrings: gives the readers of a source a paged string (lib/collections/structures/bitmaps/pages.ts) as a plain
// entry. A long one is joined by a CacheMiss, in slices, and is kept for the repeated read.
import { setImmediate } from 'node:timers/promises'
import { assert, CacheMiss, type Entry, type PageRange, type Source } from '../../../lib/internal/base.ts'
import { allBitmapPagesOf, BitmapPageCheck, isPaged, positionOf, sizeOf } from '../../../lib/internal/collections.ts'
import { systemDatabase } from './store.ts'

/** A string up to this length is joined within the call. */
const shortBytesMax = 256 * 2 ** 10
const pageLimits = { entriesMax: 64, bytesMax: 2 ** 20 } as const
const pagesPerTurn = 8

export const isLongPaged = (entry: Entry): boolean => isPaged(entry) && sizeOf(entry.value) > shortBytesMax

export class WholeStrings {
  /** By their heads. */
  readonly #kept = new Map<string, { readonly value: Buffer; readonly sequence: number; isTaken: boolean }>()

  /** Returns any other entry as it is. */
  of(source: Source, key: Uint8Array, entry: Entry): Entry {
    if (!isPaged(entry)) return entry
    const { value: head, sequence, expiresAt } = entry
    const name = head.toString('latin1')
    const kept = this.#kept.get(name)
    if (kept !== undefined) {
      // Each change of a page writes the head.
      assert(kept.sequence === sequence, 'a string has changed between its CacheMiss and the repeated read')
      kept.isTaken = true
      return { value: kept.value, sequence, expiresAt }
    }
    if (isLongPaged(entry)) {
      const join = async () =>
        this.#kept.set(name, { value: await joinInTurns(source, key, head), sequence, isTaken: false })
      throw new CacheMiss(join, true)
    }
    const join = new Join(source, key, head)
    while (join.readPage());
    return { value: join.value, sequence, expiresAt }
  }

  /** @see Source.forget. It has to be called before a string that was read is changed. */
  forget(): void {
    for (const [name, { isTaken }] of this.#kept) if (isTaken) this.#kept.delete(name)
  }
}

class Join {
  readonly value: Buffer
  readonly #source: Source
  readonly #check: BitmapPageCheck
  #rest: PageRange

  constructor(source: Source, key: Uint8Array, head: Buffer) {
    this.value = Buffer.alloc(sizeOf(head))
    this.#source = source
    this.#check = new BitmapPageCheck(key, head)
    this.#rest = allBitmapPagesOf(head)
  }

  /** Returns whether there are more. It can be repeated after a CacheMiss. */
  readPage(): boolean {
    const { entries, rest } = this.#source.page(systemDatabase, this.#rest, pageLimits)
    for (const [key, bytes] of entries) {
      this.#check.add(positionOf(key), bytes.length)
      this.value.set(bytes, positionOf(key))
    }
    if (rest === undefined) this.#check.end()
    else this.#rest = rest
    return rest !== undefined
  }
}

async function joinInTurns(source: Source, key: Uint8Array, head: Buffer): Promise<Buffer> {
  const join = new Join(source, key, head)
  for (let pages = 1; ; pages++) {
    try {
      if (!join.readPage()) return join.value
      source.forget()
    } catch (error) {
      if (!(error instanceof CacheMiss)) throw error
      await error.fetch()
    }
    if (pages % pagesPerTurn === 0) await setImmediate()
  }
}
