// Conditional: writes that depend on existing entries: of one key (putIf, delIf, increment, touch, persist) or of
// several (decide). Each decision and its write are one atomic step. Only the resulting puts and deletes are logged.

import { invalid } from '../../base/errors.ts'
import { CacheMiss, type Entry, putFlags } from '../../base/source.ts'
import type { Batch } from '../../bytes/batch.ts'
import { addToCounter, type CounterCodec } from '../../bytes/counters.ts'
import { holdsCollection } from '../../bytes/explained.ts'
import { keyExpiryOf, withKeyExpiry } from '../../collections/structures/field-expiry/trailer.ts'
import { isPaged } from '../../collections/structures/head.ts'
import type { Time } from '../log/time.ts'
import type { EntryReader, StoredEntry } from '../read/entry.ts'
import { diskNeeded, type Tier } from '../read/reader.ts'
import type { Turn } from '../read/turn.ts'
import type { Expected } from './checks.ts'
import type { Decisions } from './decisions.ts'
import { never } from './expiry.ts'
import { encodeApart } from './spaces/encode-apart.ts'
import { checkNotDropped, type KnownSpace, type Spaces } from './spaces/spaces.ts'
import type { Writer } from './writer.ts'

export interface ConditionalContext {
  readonly writer: Writer
  readonly spaces: Spaces
  readonly decisions: Decisions
  readonly entries: EntryReader
  readonly time: Time
  readonly turn: Turn
}

export interface SpaceKey {
  readonly space: KnownSpace
  readonly key: string | Uint8Array
}

/** The result of a decision: the operations to write, and the value that the caller receives. */
export interface ConditionalOutcome<Result> {
  readonly result: Result
  /** Writes the operations to a batch; undefined if there is nothing to write. */
  readonly writeTo: ((batch: Batch, into: (space: KnownSpace) => void) => void) | undefined
}

export interface Increment {
  readonly by: number
  readonly codec: CounterCodec | undefined
  /** Applies only if the key is missing. */
  readonly expiresAtMs: number
}

export class Conditional {
  readonly #context: ConditionalContext

  constructor(context: ConditionalContext) {
    this.#context = context
  }

  /** Resolves to whether the condition held and the value was put. */
  putIf(
    place: SpaceKey,
    expected: Expected,
    value: string | Uint8Array,
    expiresAtMs: number,
    sync: boolean
  ): Promise<boolean> {
    return this.#writeIf(place, expected, () => this.#put(place, value, expiresAtMs, sync))
  }

  /** Resolves to whether the condition held and the key was removed. */
  delIf(place: SpaceKey, expected: Expected, sync: boolean): Promise<boolean> {
    const { space, key } = place
    return this.#writeIf(place, expected, () =>
      this.#context.spaces.write((batch, into) => {
        into(space)
        batch.del(space.id, key)
      }, sync)
    )
  }

  async #writeIf({ space, key }: SpaceKey, expected: Expected, write: () => Promise<void>): Promise<boolean> {
    const { decisions } = this.#context
    const check = { type: 'key', space: space.id, key, expected } as const
    return decisions.write({ space, keys: [key] }, (tier) => {
      checkNotDropped(space)
      const failed = decisions.firstFailed([check], tier)
      if (failed instanceof CacheMiss) return failed
      // If a failed condition waited for the disk, loops of compare-and-swap would get one success for each sync.
      return failed === undefined ? this.#answer(true, write()) : this.#answer(false)
    })
  }

  /** Adds to the whole number at a key and resolves to the sum. */
  async increment(place: SpaceKey, increment: Increment, sync: boolean): Promise<number> {
    checkAddend(increment.by)
    return this.#onEntry(place, (entry) => {
      const { sum, value, expiresAtMs } = incremented(place.key, entry, increment)
      return this.#answer(sum, this.#put(place, value, expiresAtMs, sync))
    })
  }

  /** Sets the expiry of an entry (`never`: none). Resolves to whether the entry exists. */
  async expireAt(place: SpaceKey, expiresAtMs: number, sync: boolean): Promise<boolean> {
    return this.#onEntry(place, (entry) => {
      if (entry === undefined) return this.#answer(false)
      const put = touched(entry, expiresAtMs)
      if (put === undefined) return this.#answer(true, this.#context.writer.confirm(sync))
      return this.#answer(true, this.#put(place, put.value, put.expiresAtMs, sync, put.flags))
    })
  }

  /**
   * Reads the entries of the keys, calls `decide` once, and writes its operations. No other write happens in between.
   */
  async decide<Result>(
    space: KnownSpace,
    keys: readonly SpaceKey[],
    decide: (entries: readonly (StoredEntry | undefined)[], nowMs: number) => ConditionalOutcome<Result>,
    sync: boolean
  ): Promise<Result> {
    const { writer, spaces, decisions, time } = this.#context
    return decisions.write({ space, keys: keys.map(({ key }) => key), isOpen: true }, (tier) => {
      checkNotDropped(space)
      const nowMs = time.now()
      const entries = this.#entriesOf(keys, nowMs, tier)
      if (entries instanceof CacheMiss) return entries
      const { result, writeTo } = decide(entries, nowMs)
      if (writeTo === undefined) return this.#answer(result, sync ? writer.confirm(true) : undefined)
      const done = encodeApart(writeTo, (each, prepared) => spaces.write(each, sync, prepared))
      return this.#answer(result, done)
    })
  }

  // Writes take their own pauses. A loop of calls that write nothing needs them, too.
  #answer<Result>(result: Result, done?: Promise<void>): Promise<Result> {
    return done === undefined ? this.#context.turn.answer(result) : done.then(() => result)
  }

  #entriesOf(keys: readonly SpaceKey[], nowMs: number, tier: Tier): (StoredEntry | undefined)[] | CacheMiss {
    const { entries } = this.#context
    const found: (StoredEntry | undefined)[] = []
    const absent: SpaceKey[] = []
    for (const place of keys) {
      const entry = entries.getWhole(place.space.id, place.key, -1, nowMs, tier)
      if (entry === diskNeeded) absent.push(place)
      else found.push(entry)
    }
    if (absent.length === 0) return found
    const load = ({ space, key }: SpaceKey) => entries.getWholeInSlices(space.id, key, -1, this.#context.time.now)
    return new CacheMiss(() => Promise.all(absent.map(load)))
  }

  #put(
    { space, key }: SpaceKey,
    value: string | Uint8Array,
    expiresAtMs: number,
    sync: boolean,
    flags = 0
  ): Promise<void> {
    return this.#context.spaces.write((batch, into) => {
      into(space)
      batch.put(space.id, key, value, expiresAtMs, flags)
    }, sync)
  }

  #onEntry<Result>(
    { space, key }: SpaceKey,
    decide: (entry: StoredEntry | undefined) => Promise<Result>
  ): Promise<Result> {
    const { decisions, entries, time } = this.#context
    return decisions.write({ space, keys: [key] }, (tier) => {
      checkNotDropped(space)
      const entry = entries.get(space.id, key, -1, time.now(), tier, true)
      if (entry === diskNeeded) return new CacheMiss(() => entries.getFromDisk(space.id, key, -1, time.now()))
      return decide(entry)
    })
  }
}

export function checkAddend(by: number): void {
  if (!Number.isSafeInteger(by)) throw invalid(`increment takes a whole number, not ${String(by)}.`)
}

/** The sum of an increment, and the entry that stores it. */
export function incremented(
  key: string | Uint8Array,
  entry: Entry | undefined,
  { by, codec, expiresAtMs }: Increment
): { readonly sum: number; readonly value: string | Buffer; readonly expiresAtMs: number } {
  if (entry?.isTyped && !isPaged(entry)) throw holdsCollection(key)
  // The head of a paged string is no decimal text, but a codec might take it for a number.
  const { sum, value } = addToCounter(entry?.value, by, entry?.isTyped ? undefined : codec, key)
  return { sum, value, expiresAtMs: entry === undefined ? expiresAtMs : (entry.expiresAt ?? never) }
}

/** What `touch` and `persist` have to put; undefined if the key has this expiry. */
export function touched(
  entry: Entry,
  expiresAtMs: number
): { value: Buffer; expiresAtMs: number; flags: number } | undefined {
  if (((entry.isTyped ? keyExpiryOf(entry) : entry.expiresAt) ?? never) === expiresAtMs) return undefined
  if (entry.isTyped !== true) return { value: entry.value, expiresAtMs, flags: 0 }
  const { value, expiresAt = never } = withKeyExpiry(entry.value, expiresAtMs === never ? undefined : expiresAtMs)
  return { value, expiresAtMs: expiresAt, flags: putFlags.typed }
}
