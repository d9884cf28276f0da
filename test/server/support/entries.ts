// Entries in a map: the reference for the engine, and the data of MemoryStore.

import { contains, rangeAfter } from '../../../lib/base/key-ranges.ts'
import type { Entry, Pair } from '../../../lib/base/source.ts'
import type { Write } from '../../../lib/engine/write/workspace/write-set.ts'
import { writeIn } from '../../../lib/engine/write/workspace/write-set.ts'
import { databaseIndexes, type Key, type Snapshot } from '../../../server/core/store/store.ts'

interface Batch {
  readonly writes: readonly Write[]
  readonly order?: readonly number[] | undefined
}

const textOf = (key: Key): string => Buffer.from(key).toString('latin1')

/** Each write has the next sequence number. */
export class Entries {
  #spaces = [...databaseIndexes, 16].map(() => new Map<string, Entry>())
  #sequence = 0

  /** A copy that later batches do not change. */
  copy(): Entries {
    const copy = new Entries()
    copy.#spaces = this.#spaces.map((space) => new Map(space))
    copy.#sequence = this.#sequence
    return copy
  }

  apply({ writes, order }: Batch): void {
    for (const write of writes.flatMap(singleWritesOf)) {
      const entries = this.#spaces[write.space] as Map<string, Entry>
      const sequence = ++this.#sequence
      if (write.type === 'put')
        entries.set(textOf(write.key), { value: Buffer.from(write.value), sequence, expiresAt: write.expiresAt })
      else if (write.type === 'del') entries.delete(textOf(write.key))
      else
        for (const text of entries.keys()) if (contains(write.range, Buffer.from(text, 'latin1'))) entries.delete(text)
    }
    const spaces = this.#spaces
    this.#spaces = spaces.map((_, space) => spaces[order?.[space] ?? space] as Map<string, Entry>)
  }

  /** It shows later batches too. Each read returns a copy of the value, as the engine does. */
  source(nowMs: number): Snapshot {
    const get = (space: number, key: Key): Entry | undefined => {
      const entry = this.#spaces[space]?.get(textOf(key))
      if (entry === undefined || (entry.expiresAt ?? Number.POSITIVE_INFINITY) <= nowMs) return undefined
      return { ...entry, value: Buffer.from(entry.value) }
    }
    const page: Snapshot['page'] = (space, range, { entriesMax, bytesMax }) => {
      const texts = [...(this.#spaces[space]?.keys() ?? [])].sort()
      const entries: Pair[] = []
      let bytes = 0
      for (const text of range.reverse === true ? texts.reverse() : texts) {
        const key = Buffer.from(text, 'latin1')
        const entry = contains(range, key) ? get(space, key) : undefined
        if (entry === undefined) continue
        const value = range.values === false ? Buffer.alloc(0) : entry.value
        bytes += key.length + value.length
        if (entries.push([key, value]) >= entriesMax || bytes >= bytesMax)
          return { entries, rest: rangeAfter(range, key) }
      }
      return { entries, rest: undefined }
    }
    return { nowMs, get, page, prefetch: async () => {}, forget() {}, close() {} }
  }
}

function singleWritesOf(write: Write): Exclude<Write, { type: 'run' }>[] {
  if (write.type !== 'run') return [write]
  const writes: Exclude<Write, { type: 'run' }>[] = []
  for (let at = 0; at < write.run.bytes;) {
    const found = writeIn(write, at)
    writes.push(found.write)
    at = found.next
  }
  return writes
}
