// The interface between a simulated node and its storage, and MemoryDisk, the simple implementation. Other storage can
// implement it too: for the production log, `sync` would run the executor up to that write, and `crash` would cut the
// power of its memory backend.
//
// Invariants:
// 1. Writes become durable in the order in which they were appended.
// 2. The answers of `LogStorage` come from the durable state.
// 3. A crash keeps a prefix of the unsynced writes. The last of them may be kept in part, in the order snapshot,
//    entries, hard state.
import { limitEntries } from '../cluster/raft/entry.ts'
import { emptyMembership } from '../cluster/raft/membership.ts'
import type {
  Entry,
  HardState,
  LogIndex,
  LogStorage,
  NodeId,
  Snapshot,
  StorageAppend,
  Term
} from '../cluster/raft/types.ts'
import { none } from '../cluster/raft/types.ts'
import type { Random } from './random.ts'

/** The part of a `StorageAppend` that is stored. */
export type Write = Pick<StorageAppend, 'entries' | 'hardState' | 'snapshot'>

export interface NodeDisk extends LogStorage {
  /** The id of the node that owns the disk; undefined on an empty disk. */
  identity: NodeId | undefined
  /**
   * Appends a write and returns its number. The write is durable after `sync` was called with this number or a higher
   * one.
   */
  append(write: Write): number
  /**
   * Stores a snapshot of the state machine and removes the entries before `keepFrom`. It is ordered and synced like a
   * write.
   */
  checkpoint(snapshot: Snapshot, keepFrom: LogIndex): number
  sync(number: number): void
  /** Simulates a power cut: a random prefix of the unsynced writes is kept, the rest is lost. */
  crash(random: Random): void
  /**
   * The term of a durable entry. For an entry that only the durable snapshot covers, it may be 0. Undefined if the
   * entry is not durable.
   */
  durableTerm(index: LogIndex): Term | undefined
}

type Task =
  | { readonly kind: 'write'; readonly write: Write }
  | { readonly kind: 'checkpoint'; readonly snapshot: Snapshot; readonly keepFrom: LogIndex }

export class MemoryDisk implements NodeDisk {
  identity: NodeId | undefined
  #tasks: Task[] = []
  #synced = 0
  #hardState: HardState | undefined
  #snapshot: Snapshot | undefined
  #entries: Entry[] = []
  // Index and term of the entry before the first one in the log.
  #baseIndex = 0
  #baseTerm = 0

  append(write: Write): number {
    return this.#take({ kind: 'write', write })
  }

  checkpoint(snapshot: Snapshot, keepFrom: LogIndex): number {
    return this.#take({ kind: 'checkpoint', snapshot, keepFrom })
  }

  sync(number: number): void {
    while (this.#synced < number) {
      const task = this.#tasks.shift()
      if (task === undefined) throw new Error(`Write ${number} was never taken.`)
      this.#synced++
      this.#keep(task)
    }
  }

  crash(random: Random): void {
    if (random.chance(50)) {
      const kept = random.below(this.#tasks.length + 1)
      for (const task of this.#tasks.slice(0, kept)) this.#keep(task)
      const torn = this.#tasks[kept]
      if (torn?.kind === 'write') this.#keepPart(torn.write, random.below(torn.write.entries.length + 1))
    }
    this.#synced += this.#tasks.length
    this.#tasks = []
  }

  durableTerm(index: LogIndex): Term | undefined {
    return this.term(index) ?? (index <= (this.#snapshot?.index ?? 0) ? 0 : undefined)
  }

  initialState(): ReturnType<LogStorage['initialState']> {
    const kept = this.#hardState
    if (kept === undefined) return { hardState: undefined, membership: this.#snapshot?.membership ?? emptyMembership }
    // After a crash, entries of the last write may be there without its hard state. The term of the last entry then
    // counts: a node with a vote in a later term would have an entry or a hard state of it.
    const lastTerm = this.term(this.lastIndex()) ?? 0
    const commit = Math.min(Math.max(kept.commit, this.#snapshot?.index ?? 0), this.lastIndex())
    const hardState = lastTerm > kept.term ? { term: lastTerm, vote: none, commit } : { ...kept, commit }
    return { hardState, membership: this.#snapshot?.membership ?? emptyMembership }
  }

  firstIndex(): LogIndex {
    return this.#baseIndex + 1
  }

  lastIndex(): LogIndex {
    return this.#baseIndex + this.#entries.length
  }

  term(index: LogIndex): Term | undefined {
    if (index === this.#baseIndex) return this.#baseTerm
    return this.#entries[index - this.#baseIndex - 1]?.term
  }

  entries(first: LogIndex, end: LogIndex, bytesMax: number): readonly Entry[] | undefined {
    if (first <= this.#baseIndex) return undefined
    const base = this.#baseIndex + 1
    return limitEntries(this.#entries.slice(first - base, end - base), bytesMax)
  }

  snapshot(): Snapshot | undefined {
    return this.#snapshot
  }

  #take(task: Task): number {
    this.#tasks.push(task)
    return this.#synced + this.#tasks.length
  }

  #keep(task: Task): void {
    if (task.kind === 'checkpoint') {
      this.#checkpoint(task.snapshot, task.keepFrom)
      return
    }
    const { write } = task
    this.#keepPart(write, write.entries.length)
    if (write.hardState !== undefined) this.#hardState = write.hardState
  }

  // Applies the snapshot and the first `count` entries of a write.
  #keepPart({ snapshot, entries }: Write, count: number): void {
    if (snapshot !== undefined) {
      this.#snapshot = snapshot
      this.#baseIndex = snapshot.index
      this.#baseTerm = snapshot.term
      this.#entries = []
    }
    const [first] = entries
    if (first === undefined || count === 0) return
    this.#entries.length = first.index - this.#baseIndex - 1
    for (const entry of entries.slice(0, count)) this.#entries.push(entry)
  }

  #checkpoint(snapshot: Snapshot, keepFrom: LogIndex): void {
    if (snapshot.index <= (this.#snapshot?.index ?? 0)) return
    this.#snapshot = snapshot
    const base = Math.min(keepFrom - 1, snapshot.index)
    if (base <= this.#baseIndex) return
    this.#baseTerm = this.term(base) ?? snapshot.term
    this.#entries = this.#entries.slice(base - this.#baseIndex)
    this.#baseIndex = base
  }
}
