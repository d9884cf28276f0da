// DeletedRanges: the large ranges that a leader has deleted, each with a snapshot that still shows its documents. They let
// the leader sweep only those documents (services/index-builds.ts). They are kept in memory and for one term, so the next
// leader sweeps the whole index.
import { noop, type Range, type Source, type WorkCounter } from '../../../../lib/internal/base.ts'
import {
  hasOnlyRanges,
  type IndexSource,
  noteOrphans,
  noteSwept,
  RangeSweep,
  type Sink,
  type Span,
  type StoredIndex,
  spanOf
} from '../../../../lib/internal/indexes.ts'
import type { Workspace } from '../../../../lib/internal/workspace.ts'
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
  hasUnknownTerms: boolean
}

/** Each snapshot keeps garbage on the disk. With more ranges of one index, one sweep of the whole index replaces them. */
const rangesMax = 256

export class DeletedRanges {
  readonly #snapshot: () => Snapshot
  readonly #term: () => number
  /** By the id of the index. All orphans of such an index are in its ranges, as long as `hasOnlyRanges` holds. */
  readonly #pending = new Map<number, Pending>()

  /** `snapshot` shows the applied state. */
  constructor(snapshot: () => Snapshot, term: () => number) {
    this.#snapshot = snapshot
    this.#term = term
  }

  get ids(): Iterable<number> {
    return this.#pending.keys()
  }

  /** Notes a range that the workspace deletes. */
  add(workspace: Workspace, index: StoredIndex, database: number, range: Range): void {
    const { id } = index.record
    const begun = index.isOrphanFree ? { term: this.#term(), ranges: [], hasUnknownTerms: false } : undefined
    const pending: Pending | undefined = this.#ofThisTerm(id) ?? begun
    if (pending === undefined || pending.ranges.length === rangesMax) {
      this.drop(id)
      return
    }
    const onUnknownTerms = (): void => {
      pending.hasUnknownTerms = true
    }
    const sweep = new RangeSweep(index, { onUnknownTerms })
    const deleted = { span: spanOf(range), snapshot: this.#snapshot(), database, sweep }
    pending.ranges.push(deleted)
    this.#pending.set(id, pending)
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
    else if (pending.ranges.length === 0) noteSwept(sink, at.system, id)
    if (pending.hasUnknownTerms || pending.ranges.length === 0) this.drop(id)
    return true
  }

  drop(id: number): void {
    for (const { snapshot } of this.#pending.get(id)?.ranges ?? []) snapshot.close()
    this.#pending.delete(id)
  }

  #ofThisTerm(id: number): Pending | undefined {
    if (this.#pending.get(id)?.term !== this.#term()) this.drop(id)
    return this.#pending.get(id)
  }
}
