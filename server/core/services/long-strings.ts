// LongStrings: the long plain strings of which commands have lately read a few bits. The store reads a value only as a
// whole, so each GETBIT on an imported bitmap would copy all of it. The sequence of an entry tells whether it is still valid.
import type { Entry } from '../../../lib/internal/base.ts'
import { valueBytesForMemory } from '../../base/protocol/long-arguments.ts'

/** A shorter value is read faster than it is looked up twice. */
const valueBytesMin = 16 * 2 ** 10
const idleTicksMax = 10

interface Kept {
  readonly entry: Entry
  idleTicks: number
}

const mapKey = (database: number, key: Buffer): string => `${database} ${key.toString('latin1')}`

export class LongStrings {
  readonly #bytesMax = valueBytesForMemory()
  /** The one that was used last comes last. */
  readonly #kept = new Map<string, Kept>()
  #bytes = 0

  /** The entry that was kept for a key, which may be outdated. Its value must not change or leave the command. */
  find(database: number, key: Buffer): Entry | undefined {
    return this.#kept.size === 0 ? undefined : this.#kept.get(mapKey(database, key))?.entry
  }

  /** Keeps the entry of a key if that is worth it. */
  keep(database: number, key: Buffer, entry: Entry | undefined): void {
    const isLong = entry !== undefined && entry.isTyped !== true && entry.value.length >= valueBytesMin
    if (!isLong && this.#kept.size === 0) return
    const name = mapKey(database, key)
    this.#drop(name)
    // An entry that is not stored yet has no sequence.
    if (!isLong || entry.sequence < 0) return
    this.#kept.set(name, { entry, idleTicks: 0 })
    this.#bytes += name.length + entry.value.length
    for (const oldest of this.#kept.keys()) {
      if (this.#bytes <= this.#bytesMax || oldest === name) break
      this.#drop(oldest)
    }
  }

  /** Has to be called about once a second. */
  tick(): void {
    for (const [name, kept] of this.#kept) if (++kept.idleTicks > idleTicksMax) this.#drop(name)
  }

  #drop(name: string): void {
    const kept = this.#kept.get(name)
    if (kept !== undefined) this.#bytes -= name.length + kept.entry.value.length
    this.#kept.delete(name)
  }
}
