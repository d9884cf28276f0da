// WatchedKeys: the keys that one connection watches. A key has changed if its entry has another sequence than at WATCH,
// if its slot has another epoch, or if the store has touched its watch (store/watches.ts).

import { ownCopy } from '../../../lib/internal/base.ts'
import { clientHeapBytesMax } from '../../base/protocol/long-arguments.ts'
import { heldBytesMin, requestSetting } from '../../base/protocol/request.ts'
import type { Ownership } from '../../base/topology/shards/ownership.ts'
import { readEntries } from '../store/reading.ts'
import { type Entry, type Key, type Reads, StoreError } from '../store/store.ts'
import type { KeyWatch, Watches } from '../store/watches.ts'

export interface Watched {
  readonly database: number
  readonly key: Key
  /** Undefined if the key was missing. */
  readonly sequence: number | undefined
  /** The epoch of its slot before the key was read; undefined if the store was no shard. */
  readonly epoch?: number | undefined
  readonly watch: KeyWatch
}

export const isTouched = ({ watch }: Watched): boolean => watch.isTouched

/** `entry` is the key's entry in the decision of the transaction. */
export const isChanged = (watched: Watched, entry: Entry | undefined): boolean =>
  entry?.sequence !== watched.sequence || isTouched(watched)

export const watchesOf = (watched: readonly Watched[]): KeyWatch[] => watched.map(({ watch }) => watch)

export function endAll(watched: Iterable<Watched>, watches: Watches | undefined): void {
  for (const { watch } of watched) watches?.end(watch)
}

interface Watcher {
  readonly database: number
  readonly reads: Reads
  mayKeep(addedBytes: number): boolean
}

/** What each key counts toward `heldBytesMin`, and the further memory of its objects. */
const overheadBytes = 128
const objectBytes = 480

export class WatchedKeys {
  /** By database and latin1 text. */
  readonly #keys = new Map<string, Watched>()
  #watches: Watches | undefined
  #bytes = 0
  /** The memory of the keys that `add` is reading. */
  #addedBytes = 0

  get size(): number {
    return this.#keys.size
  }

  get keys(): Key[] {
    return Array.from(this.#keys.values(), ({ key }) => key)
  }

  get memoryBytes(): number {
    return this.#bytes + objectBytes * this.size + this.#addedBytes
  }

  async add(keys: readonly Buffer[], watcher: Watcher, watches: Watches, ownership?: Ownership): Promise<void> {
    const { database, reads } = watcher
    const added = new Map<string, Buffer>()
    let bytes = this.#bytes
    for (const key of keys) {
      const text = `${database} ${key.toString('latin1')}`
      if (this.#keys.has(text) || added.has(text)) continue
      bytes += key.length + overheadBytes
      const isLarge = bytes > heldBytesMin || bytes + objectBytes * (this.size + added.size) > clientHeapBytesMax
      if (isLarge && !watcher.mayKeep(bytes - this.#bytes + objectBytes * added.size))
        throw new StoreError('TOO_LARGE', `Too many keys are watched; raise ${requestSetting}.`)
      // The key may be a view into a large chunk, which the copy does not keep in memory.
      added.set(text, ownCopy(key))
    }
    const read = () => readWatching([...added.values()], database, reads, watches)
    let watched: Watched[]
    this.#addedBytes = bytes - this.#bytes + objectBytes * added.size
    try {
      watched = await read()
      // While a member catches up for the read, it applies writes that are older than WATCH. They are no change.
      if (watched.some(isTouched)) {
        endAll(watched, watches)
        watched = await read()
      }
    } finally {
      this.#addedBytes = 0
    }
    for (const [i, [text, key]] of [...added].entries())
      this.#keys.set(text, { ...(watched[i] as Watched), epoch: ownership?.epochOf(key) })
    this.#watches = watches
    this.#bytes = bytes
  }

  /** Forgets the keys and returns them. The caller has to end their watches. */
  take(): Watched[] {
    const watched = [...this.#keys.values()]
    this.#keys.clear()
    this.#bytes = 0
    return watched
  }

  clear(): void {
    endAll(this.take(), this.#watches)
  }
}

/** The watches begin before the read, so that no write falls between the two. */
async function readWatching(keys: Key[], database: number, reads: Reads, watches: Watches): Promise<Watched[]> {
  const begun = keys.map((key) => ({ database, key, sequence: undefined, watch: watches.begin(database, key) }))
  const entries = await readEntries(reads, keys, database, false).catch((error: unknown) => {
    endAll(begun, watches)
    throw error
  })
  return begun.map((watched, i) => {
    const entry = entries[i]
    if (entry === undefined) return watched
    // The sequence shows each put of an existing key, and only those that come after the read.
    watches.end(watched.watch)
    watched.watch.isWritten = false
    return { ...watched, sequence: entry.sequence }
  })
}
