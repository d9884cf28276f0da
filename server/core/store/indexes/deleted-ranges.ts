// DeletedRanges: the large ranges that a leader has deleted, each with a snapshot that still shows its documents. They let
// the leader sweep only those documents (services/index-builds.ts). They are kept in memory and for one term, so the next
// leader sweeps the whole index.
import { noop, type Range, type Source, type WorkCounter } from '../../../../lib/internal/base.ts'
import {
  hasOnlyRanges,
  type IndexSource,
  noteOrphans,
  noteSweepFrom,
  noteSwept,
  RangeSweep,
  rangesMax,
  type Sink,
  type Span,
  type StoredIndex,
  spanOf
} from '../../../../lib/internal/indexes.ts'
import { SweepPace, type Workspace } from '../../../../lib/internal/workspace.ts'
import { indexSourceOf } from './catalog.ts'

type Snapshot = Source & { close(): void }

interface Deleted {
  /** The part that is not swept yet. */
  span: Span
  readonly snapshot: Snapshot
  /** The number that the database has in the snapshot. */
  readonly database: number
  readonly sweep: RangeSweep
}

interface Pending {
  readonly term: number
  readonly ranges: Deleted[]
  /** Where a pass over the whole index continues after the ranges, if one was under way. */
  readonly position: string | undefined
  hasUnknownTerms: boolean
}

interface Deletes {
  readonly database: number
  readonly ranges: readonly Range[]
  /** Where the pass over the whole index stood before the deletes; undefined if the index had no orphans. */
  readonly position: string | undefined
}

export class DeletedRanges {
  readonly pace: SweepPace
  readonly #snapshot: () => Snapshot
  readonly #term: () => number
  /** By the id of the index. All orphans of such an index are in its ranges or behind its position, as long as `hasOnlyRanges` holds. */
  readonly #pending = new Map<number, Pending>()

  /** `snapshot` shows the applied state. */
  constructor(snapshot: () => Snapshot, term: () => number, dataBytes: () => number) {
    this.pace = new SweepPace(dataBytes)
    this.#snapshot = snapshot
    this.#term = term
  }

  get ids(): Iterable<number> {
    return this.#pending.keys()
  }

  has(id: number): boolean {
    return this.#pending.has(id)
  }

  /** Notes the ranges that the workspace deletes. */
  add(workspace: Workspace, index: StoredIndex, { database, ranges, position }: Deletes): void {
    const { id } = index.record
    const pending = this.#ofThisTerm(id) ?? { term: this.#term(), ranges: [], position, hasUnknownTerms: false }
    if (pending.ranges.length + ranges.length > rangesMax) {
      this.drop(id)
      return
    }
    this.#pending.set(id, pending)
    this.pace.add(pending)
    for (const range of ranges) this.#addRange(workspace, index, pending, database, range)
  }

  #addRange(workspace: Workspace, index: StoredIndex, pending: Pending, database: number, range: Range): void {
    const { id } = index.record
    const onUnknownTerms = (): void => {
      pending.hasUnknownTerms = true
    }
    const sweep = new RangeSweep(index, { onDocument: this.pace.noteSwept, onUnknownTerms })
    const deleted = { span: spanOf(range), snapshot: this.#snapshot(), database, sweep }
    pending.ranges.push(deleted)
    workspace.afterWrite(noop, (error) => {
      const isRolledBack = error === undefined && pending.ranges.length > 1 && pending.ranges.at(-1) === deleted
      if (isRolledBack) pending.ranges.pop()?.snapshot.close()
      else this.drop(id)
    })
  }

  /**
   * Makes one step of the sweep. Returns false if the whole index has to be swept instead. REQUIRES: `drop` follows if the
   * step is not stored.
   */
  step(id: number, at: IndexSource, sink: Sink, counter: WorkCounter): boolean {
    const pending = this.#ofThisTerm(id)
    const first = pending?.ranges[0]
    if (pending === undefined || first === undefined || !hasOnlyRanges(at, id)) {
      this.drop(id)
      return false
    }
    const before = indexSourceOf(first.snapshot, first.database)
    const next = first.sweep.step(first.span, { before, at, sink, counter })
    first.snapshot.forget()
    if (next === undefined) pending.ranges.shift()?.snapshot.close()
    else first.span = { ...first.span, start: next }
    if (pending.hasUnknownTerms) noteOrphans(sink, at.system, id)
    else if (pending.ranges.length > 0) return true
    else if (pending.position === undefined) noteSwept(sink, at.system, id)
    else noteSweepFrom(sink, at.system, id, pending.position)
    this.drop(id)
    return true
  }

  drop(id: number): void {
    const pending = this.#pending.get(id)
    if (pending === undefined) return
    for (const { snapshot } of pending.ranges) snapshot.close()
    this.pace.delete(pending)
    this.#pending.delete(id)
  }

  #ofThisTerm(id: number): Pending | undefined {
    if (this.#pending.get(id)?.term !== this.#term()) this.drop(id)
    return this.#pending.get(id)
  }
}
