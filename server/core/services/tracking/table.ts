// TrackingTable: which connections may have which keys in their caches. A change of a key is reported once, and the key
// is then forgotten until it is read again. As in Redis, the table does not distinguish the databases.

import { textOf } from '../../../../lib/internal/base.ts'
import type { Change, Changes } from '../../store/changes.ts'
import type { Expiries } from '../notifications/expiries.ts'
import { matchingPrefixes } from './prefixes.ts'

/** Keys and prefixes are latin1 text. */
export interface Tracked {
  /** All keys with these prefixes are reported, whether they were read or not. */
  readonly prefixes: readonly string[]
  changed(keys: readonly string[]): void
  allChanged(): void
}

const keyBytes = 250
const readerBytes = 30
const reportedAtOnceMax = 2_000
/** Of a member with more prefixes, `sizes` does not look for those that it shares with others. */
const comparedPrefixesMax = 1_000

export class TrackingTable {
  readonly #listen: () => (() => void)[]
  readonly #expiries: Pick<Expiries, 'hasten'>
  readonly #bytesMax: number
  readonly #members = new Map<number, Tracked>()
  readonly #broadcasts = new Map<number, Tracked>()
  /** The ids of the members that have read each key. Those of former members stay until the key is forgotten. */
  readonly #readers = new Map<string, Set<number>>()
  /** The prefixes of each member as they were counted, the number of members with each, and the number of all others. */
  readonly #counted = new Map<number, readonly string[]>()
  readonly #sharers = new Map<string, number>()
  #uncomparedCount = 0
  #stops: (() => void)[] = []
  #bytes = 0
  #items = 0
  #lastId = 0
  #keysMax = 1_000_000

  constructor(
    changes: Pick<Changes, 'listen'> | undefined,
    expiries: Pick<Expiries, 'listen' | 'hasten'>,
    bytesMax = 64 * 2 ** 20
  ) {
    this.#expiries = expiries
    this.#bytesMax = bytesMax
    this.#listen = () => [
      changes?.listen((some) => this.#apply(some)) ?? (() => {}),
      expiries.listen(
        (database, key) => this.#apply([{ type: 'del', database, key }]),
        () => this.#apply([{ type: 'reset' }])
      )
    ]
  }

  /** `items` counts a key once for each of its readers. */
  get sizes(): { readonly keys: number; readonly items: number; readonly prefixes: number; readonly members: number } {
    const prefixes = this.#sharers.size + this.#uncomparedCount
    return { keys: this.#readers.size, items: this.#items, prefixes, members: this.#members.size }
  }

  /** A limit beside that of the memory; 0 means none. */
  get keysMax(): number {
    return this.#keysMax
  }

  set keysMax(count: number) {
    this.#keysMax = count
    // One message is better than a long pause for many.
    if (count > 0 && this.#readers.size > count + reportedAtOnceMax) this.invalidateAll()
    else this.#makeRoom()
  }

  /** Returns the id of the new member. */
  join(member: Tracked): number {
    if (this.#members.size === 0) this.#stops = this.#listen()
    this.#members.set(++this.#lastId, member)
    if (member.prefixes.length > 0) this.#broadcasts.set(this.#lastId, member)
    this.recount(this.#lastId)
    return this.#lastId
  }

  /** The prefixes of this member have changed. */
  recount(id: number): void {
    this.#countPrefixes(this.#counted.get(id) ?? [], -1)
    const prefixes = this.#broadcasts.get(id)?.prefixes
    if (prefixes === undefined) this.#counted.delete(id)
    else this.#counted.set(id, prefixes)
    this.#countPrefixes(prefixes ?? [], 1)
  }

  #countPrefixes(prefixes: readonly string[], change: 1 | -1): void {
    if (prefixes.length > comparedPrefixesMax) this.#uncomparedCount += change * prefixes.length
    else {
      for (const prefix of prefixes) {
        const count = (this.#sharers.get(prefix) ?? 0) + change
        if (count === 0) this.#sharers.delete(prefix)
        else this.#sharers.set(prefix, count)
      }
    }
  }

  leave(id: number): void {
    this.#members.delete(id)
    this.#broadcasts.delete(id)
    this.recount(id)
    if (this.#members.size > 0) return
    for (const stop of this.#stops.splice(0)) stop()
    this.#clear()
  }

  /** When the table is full, its oldest keys are reported as changed. */
  remember(id: number, key: string): void {
    const readers = this.#readers.get(key) ?? new Set()
    if (readers.has(id)) return
    if (readers.size === 0) this.#expiries.hasten(key)
    this.#bytes += readerBytes + (readers.size === 0 ? key.length + keyBytes : 0)
    this.#readers.set(key, readers.add(id))
    this.#items++
    this.#makeRoom()
  }

  #makeRoom(): void {
    const keysMax = this.#keysMax || Number.POSITIVE_INFINITY
    if (this.#bytes <= this.#bytesMax && this.#readers.size <= keysMax) return
    // Several keys go at once, because a Map finds its first key slowly after many deletes.
    for (const oldest of this.#readers.keys()) {
      this.#invalidate(oldest)
      if (this.#bytes <= 0.999 * this.#bytesMax && this.#readers.size <= Math.ceil(0.999 * keysMax)) return
    }
  }

  /** Tells all members to drop their caches. */
  invalidateAll(): void {
    this.#clear()
    for (const member of this.#members.values()) member.allChanged()
  }

  #apply(changes: readonly Change[]): void {
    const keys = changes.flatMap((change) => ('key' in change ? [textOf(change.key)] : []))
    if (keys.length < changes.length) {
      this.invalidateAll()
      return
    }
    for (const key of keys) this.#invalidate(key)
    for (const member of this.#broadcasts.values()) {
      member.changed(keys.filter((key) => matchingPrefixes(member.prefixes, key).length > 0))
    }
  }

  #invalidate(key: string): void {
    const readers = this.#readers.get(key)
    if (readers === undefined) return
    this.#readers.delete(key)
    this.#items -= readers.size
    this.#bytes -= key.length + keyBytes + readers.size * readerBytes
    for (const id of readers) this.#members.get(id)?.changed([key])
  }

  #clear(): void {
    this.#readers.clear()
    this.#bytes = this.#items = 0
  }
}
