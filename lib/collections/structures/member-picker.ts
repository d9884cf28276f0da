// MemberPicker: chooses members of a large collection (members.ts), each with about the same chance.
//
// An attempt reads a random *window* of hashes, and takes a random place in it. It fails if the window has fewer members,
// so those with few neighbours are not preferred. That is even as long as no window has more members than places.
// But a client that scans and deletes leaves the rest crowded together, mostly at an end of the hashes. So the picker
// first looks for a crowd, and narrows the window to fit it. If attempts would cost more than to read all keys, it
// does that once, and then chooses by rank.
import { textOf } from '../../base/key-text.ts'
import type { PageRange, Pair, Steps } from '../../base/source.ts'
import { damaged } from './head.ts'
import { hashCount, type Members, pairOf } from './members.ts'
import { pickCost } from './random.ts'
import { type CollectionStore, fetched, repeat } from './store.ts'
import { hashIn } from './subkeys.ts'

/** The members of a window: on average, the number of places, and the most that chance explains. */
const perWindow = { average: 8, places: 16, max: 20 } as const
/** If windows have fewer members than this on average, the others are crowded somewhere else. */
const plausibleMin = 6
const stretchesMax = 4_096
const pageMax = { entries: 256, bytes: 256 * 2 ** 10 } as const
/** A crowd is remembered if it narrows the window by this factor, which chance hardly does. */
const narrowingMin = 4
const crowdsMax = 1_024
/**
 * The hash at which a window has met a crowd, by the name of its collection. A few reads seldom meet a small crowd, so
 * later pickers look there too. It is only a hint, which each of them checks.
 */
const crowds = new Map<string, number>()

export class MemberPicker {
  readonly #store: CollectionStore
  readonly #key: Uint8Array
  readonly #members: Members
  readonly #size: number
  readonly #evenWidth: number
  #width: number
  /** The number of windows that gave no member. */
  #wasted = 0
  #isProbed = false
  #isCrowdedAtEnd = true
  /** Each range begins `#stretchSize` members after the one before. */
  #stretches: PageRange[] | undefined

  /** `size` includes hidden members. REQUIRES: it is above 0, and the collection does not change. */
  constructor(store: CollectionStore, key: Uint8Array, members: Members, size: number) {
    this.#store = store
    this.#key = key
    this.#members = members
    this.#size = size
    this.#width = this.#evenWidth = Math.min(hashCount, (hashCount * perWindow.average) / size)
  }

  /** @throws VarveError: VARVE_CORRUPTION */
  *pick(): Steps<Pair> {
    const store = this.#store
    if (!this.#isProbed) yield* this.#probe()
    let key: Buffer | undefined
    while (key === undefined && this.#areWindowsCheaper) {
      const keys = (yield* this.#randomWindow()) ?? []
      key = keys[Math.floor(store.random() * Math.max(perWindow.places, keys.length))]
      if (key === undefined) this.#wasted++
    }
    const chosen = key ?? (yield* this.#keyAt(Math.floor(store.random() * this.#size)))
    const stored = yield* fetched(store, () => store.getSubkey(chosen, true))
    if (stored === undefined) throw damaged(this.#key, 'a lookup misses one of its members')
    return pairOf(chosen, stored)
  }

  get #areWindowsCheaper(): boolean {
    const expected = (perWindow.places / perWindow.average) * (this.#evenWidth / this.#width)
    return (this.#wasted + expected) * pickCost < this.#size && this.#width >= 2
  }

  get #name(): string {
    return textOf(this.#members.range(0, 0).gte as Uint8Array)
  }

  get #isCrowded(): boolean {
    return this.#width * narrowingMin <= this.#evenWidth
  }

  /** Looks for a crowd where one was met, at both ends, and elsewhere while too many members are unaccounted for. */
  *#probe(): Steps<void> {
    this.#isProbed = true
    const known = crowds.size === 0 ? undefined : crowds.get(this.#name)
    if (known !== undefined) {
      yield* this.#window(known)
      if (!this.#isCrowded) crowds.delete(this.#name)
    }
    let lacking = 0
    for (const isAtEnd of [true, false]) {
      let keys: Buffer[] | undefined
      while (keys === undefined && this.#areWindowsCheaper) {
        keys = yield* this.#window(isAtEnd ? hashCount - this.#width : 0)
        if (keys === undefined) this.#isCrowdedAtEnd = isAtEnd
      }
      lacking += plausibleMin - (keys?.length ?? 0)
    }
    for (; lacking > 0 && this.#width === this.#evenWidth && this.#areWindowsCheaper; this.#wasted++)
      lacking += plausibleMin - ((yield* this.#randomWindow())?.length ?? 0)
  }

  /** It may reach beyond an end, so that all hashes lie in equally many windows. */
  #randomWindow(): Steps<Buffer[] | undefined> {
    return this.#window(this.#store.random() * (hashCount + this.#width) - this.#width)
  }

  /** The keys in a window. If they are too many, it narrows the window and returns undefined. */
  *#window(start: number): Steps<Buffer[] | undefined> {
    const range = this.#members.range(Math.max(0, Math.ceil(start)), Math.ceil(start + this.#width))
    const keys: Buffer[] = []
    yield* this.#read(range, perWindow.max + 1, (entries) => keys.push(...entries.map(([key]) => key)))
    if (keys.length <= perWindow.max) return keys
    const span = (hashIn(keys[perWindow.max] as Buffer) - hashIn(keys[0] as Buffer)) >>> 0
    this.#width = Math.max(1, (span * perWindow.average) / perWindow.max)
    if (this.#isCrowded) {
      crowds.set(this.#name, hashIn(keys[0] as Buffer) >>> 0)
      if (crowds.size > crowdsMax) crowds.delete(crowds.keys().next().value as string)
    }
    return undefined
  }

  *#keyAt(rank: number): Steps<Buffer> {
    this.#stretches ??= yield* this.#survey()
    const stretch = this.#stretches[Math.floor(rank / this.#stretchSize)] as PageRange
    let key: Buffer | undefined
    yield* this.#read(stretch, (rank % this.#stretchSize) + 1, (entries) => {
      key = entries.at(-1)?.[0]
    })
    return key as Buffer
  }

  get #stretchSize(): number {
    return Math.max(pickCost, Math.ceil(this.#size / stretchesMax))
  }

  /** Reads all keys. It begins at the crowd and ends with the last member, to avoid the tombstones of the others. */
  *#survey(): Steps<PageRange[]> {
    const stretches: PageRange[] = []
    let rest: PageRange | undefined = { ...this.#members.range(0, hashCount), reverse: this.#isCrowdedAtEnd }
    let rank = 0
    const count = (entries: readonly Pair[]): void => {
      rank += entries.length
    }
    while (rank < this.#size) {
      if (rest === undefined) throw damaged(this.#key, `its head counts ${this.#size} members, but it has ${rank}`)
      // A bound may be a view that keeps a whole page in memory.
      const range: PageRange = { ...rest, lt: Buffer.from(rest.lt as Uint8Array) }
      stretches.push(range)
      rest = yield* this.#read(range, Math.min(this.#stretchSize, this.#size - rank), count)
    }
    return stretches
  }

  /** Visits the first `count` keys of a range, and returns the rest of it. */
  *#read(range: PageRange, count: number, visit: (entries: readonly Pair[]) => unknown): Steps<PageRange | undefined> {
    let rest: PageRange | undefined = { ...range, values: false }
    let left = count
    if (this.#store.isSliceOver) yield
    yield* repeat(this.#store, () => {
      const limits = { entriesMax: Math.min(left, pageMax.entries), bytesMax: pageMax.bytes }
      const page = this.#store.pageSubkeys(rest as PageRange, limits)
      if (page.entries.length > 0) visit(page.entries)
      left -= page.entries.length
      rest = page.rest
      return rest !== undefined && left > 0
    })
    return rest
  }
}
