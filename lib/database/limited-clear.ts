// `clear` with a limit: reads the first keys of a range and deletes them, at its place in the order of calls. One batch
// is a decision. More keys, and any number outside of the owner, are sliced work, for which the calls on the space wait.

import { textOf } from '../base/key-text.ts'
import { CacheMiss, type PageRange } from '../base/source.ts'
import type { Components } from '../components/components.ts'
import type { Bounds } from '../engine/read/bounds.ts'
import { tiers } from '../engine/read/reader.ts'
import { fetchesMax } from '../engine/write/decisions.ts'
import { checkNotDropped, type KnownSpace } from '../engine/write/spaces/spaces.ts'
import type { Note } from '../engine/write/transactions/write-gate.ts'
import { StoredSource } from '../engine/write/workspace/stored-source.ts'
import { limits } from '../options/options.ts'

/** The cost of a page in point reads. */
const pageWeight = 200

/** May throw instead of rejecting. @internal */
export function clearSome(
  components: Components,
  space: KnownSpace,
  { start, end }: Bounds,
  limit: number,
  reverse: boolean,
  sync: boolean
): Promise<void> {
  const { decisions, spaces, settings } = components
  components.checkOpen()
  // The caller may overwrite the bounds after its call has returned.
  const bounds = { ...(start && { gte: Buffer.from(start) }), ...(end && { lt: Buffer.from(end) }) }
  const range = { ...bounds, reverse, values: false, collections: true }
  const clearing = new Clearing(components, space, range, limit, sync)
  const target = { space, keys: undefined }
  // A decision would wait for the build of a unique index, which deletes need not.
  if (settings.attach || limit > limits.slicedOperations || spaces.blocked.guardOf([space]) !== undefined)
    return spaces.blocked.runSlicedCall(target, () => clearing.inBatches())
  return decisions.write(target, (tier, isForced) => clearing.nextBatch(tier === tiers.mayBlock, !isForced))
}

class Clearing {
  readonly #components: Components
  readonly #space: KnownSpace
  readonly #sync: boolean
  readonly #note: Note | undefined
  /** The part of the range that is not read yet; undefined at its end. */
  #rest: PageRange | undefined
  /** How many keys may still be read. */
  #left: number
  /** The keys of the next batch that are read already. */
  readonly #keys: Buffer[] = []

  constructor(components: Components, space: KnownSpace, range: PageRange, limit: number, sync: boolean) {
    this.#components = components
    this.#space = space
    this.#rest = range
    this.#left = limit
    this.#sync = sync
    this.#note = components.spaces.blocked.noteLater()
  }

  get #hasMore(): boolean {
    return this.#rest !== undefined && this.#left > 0
  }

  async inBatches(): Promise<void> {
    await this.#components.writer.drain()
    for (let fetches = 0; this.#hasMore;) {
      const outcome = this.nextBatch(fetches >= fetchesMax, true)
      fetches = outcome instanceof CacheMiss ? fetches + 1 : 0
      await (outcome instanceof CacheMiss ? outcome.fetch() : outcome)
    }
  }

  /** Writes a batch, or returns what it has to wait for. REQUIRES: no other write of the space precedes the next call. */
  nextBatch(mayBlock: boolean, mayPause: boolean): Promise<void> | CacheMiss {
    const { writer, spaces, turn } = this.#components
    const space = this.#space
    checkNotDropped(space)
    const mode = mayBlock ? 'blocking' : undefined
    const source = new StoredSource(this.#components, { idOf: (id) => id, mode, outlastsClose: true, skipsDrain: true })
    try {
      while (this.#readPage(source)) {
        const pause = turn.spend(pageWeight)
        if (pause !== undefined && mayPause) return new CacheMiss(() => pause)
      }
    } catch (error) {
      if (error instanceof CacheMiss) return error
      throw error
    }
    const keys = this.#keys.splice(0)
    if (keys.length === 0) return writer.confirm(this.#sync) ?? turn.answer(undefined)
    this.#note?.((written) => written.addTexts(space, keys.map(textOf)))
    return spaces.blocked.pass(() =>
      spaces.write((batch, into) => {
        into(space)
        for (const key of keys) batch.del(space.id, key)
      }, this.#sync)
    )
  }

  /** Returns whether the batch needs a further page. */
  #readPage(source: StoredSource): boolean {
    const entriesMax = Math.min(this.#left, limits.slicedOperations - this.#keys.length)
    if (this.#rest === undefined || entriesMax === 0) return false
    const { entries, rest } = source.page(this.#space.id, this.#rest, { entriesMax, bytesMax: limits.slicedBytes })
    for (const [key] of entries) this.#keys.push(key)
    this.#rest = rest
    this.#left -= entries.length
    return this.#hasMore && this.#keys.length < limits.slicedOperations
  }
}
