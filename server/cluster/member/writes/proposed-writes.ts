// ProposedWrites: the writes of the entries that a leader has proposed and not applied. A read finds them with one lookup,
// however many entries there are. Most entries are applied before a decision reads, and are never indexed.
import { assert, type Source } from '../../../../lib/internal/base.ts'
import { Workspace, type Write, WriteSet } from '../../../../lib/internal/workspace.ts'
import { isZeroCopy, recordWriteIn, type Writes, writesAt } from '../../../core/store/databases.ts'
import type { LogIndex } from '../../raft/types.ts'

interface Proposed {
  readonly index: LogIndex
  readonly entryWrites: readonly Writes[]
  /** Where its writes end in the set, if it is one of the first `#inSet` entries. */
  end: number
}

export class ProposedWrites {
  readonly #entries: Proposed[] = []
  #set: WriteSet | undefined
  #inSet = 0
  #recordAt: LogIndex = 0
  /** The last of their writes of the record `shard`. */
  record: Write | undefined

  get isEmpty(): boolean {
    return this.#entries.length === 0
  }

  add(index: LogIndex, entryWrites: readonly Writes[]): void {
    assert(index > (this.#entries.at(-1)?.index ?? 0), 'proposed writes are added in the order of the log')
    this.#entries.push({ index, entryWrites, end: 0 })
    const record = recordWriteIn(entryWrites)
    if (record !== undefined) [this.record, this.#recordAt] = [record, index]
  }

  /** Forgets the entries up to this one. */
  release(index: LogIndex): void {
    if (this.#recordAt <= index) this.record = undefined
    while (this.#entries.length > 0 && (this.#entries[0] as Proposed).index <= index) {
      const { end } = this.#entries.shift() as Proposed
      if (this.#set === undefined) continue
      this.#set.first = end
      // A set cannot free its first writes, so it is built again once they are the majority.
      if (--this.#inSet === 0 || 2 * end > this.#set.writes.length) [this.#set, this.#inSet] = [undefined, 0]
    }
  }

  /** The entries of the source as they will be once all proposed writes are applied. */
  over(source: Source): Source {
    if (this.isEmpty) return source
    this.#set ??= new WriteSet()
    const set = this.#set
    for (; this.#inSet < this.#entries.length; this.#inSet++) {
      const entry = this.#entries[this.#inSet] as Proposed
      for (const writes of entry.entryWrites)
        for (const write of isZeroCopy(writes) ? writesAt(writes) : writes) set.addForReads(write)
      entry.end = set.writes.length
    }
    return new Workspace(source, { writes: set })
  }
}
