// TimedSource: the entries of a member as clients see them, with expiry times by the clock of the majority. An entry has
// expired only once a committed record has reached its time. Until then it is *due*, and a read that depends on it must
// have such a record committed. So no member reports an entry as expired that another member could still return.

import type {
  AheadPage,
  AheadRequest,
  Entries,
  Entry,
  KeyList,
  Neighbourhood,
  Neighbours,
  Page,
  PageLimits,
  PageRange,
  Range,
  Source,
  TableShare,
  ValueVisitor,
  Visited
} from '../../../../lib/internal/base.ts'
import { hasFieldExpiry, shiftedHead, trailerOf } from '../../../../lib/internal/collections.ts'
import type { Ownership } from '../../../base/topology/shards/ownership.ts'
import { ownershipIn } from '../../../core/store/shard-state.ts'
import { type Snapshot, systemDatabase } from '../../../core/store/store.ts'
import type { LogTime } from './log-time.ts'

type WrittenKeysOf = NonNullable<Source['writtenKeys']>

export interface DueEntries {
  /** Entries that expire up to this log time are due. */
  readonly dueMs: number
  /** Whether any entry may be due. */
  mayBeDue(): boolean
  /** A read depends on a due entry, or on a clock that is not set. If the call returns, the entry counts as missing. */
  onDue(): void
}

export class TimedSource implements Snapshot {
  readonly #open: () => Source & Partial<Snapshot>
  readonly #due: DueEntries
  readonly #leadMs: number
  readonly #nowMs: number
  readonly #isSet: boolean
  readonly #ordered: (() => Ownership | undefined) | undefined
  #opened: (Source & Partial<Snapshot>) | undefined

  /**
   * `open` returns the entries with their expiry times in log time. The first read calls it.
   *
   * `ordered` returns which hash slots the shard owns after all proposed entries, including those not yet applied. The
   * leader passes it for decisions, because their writes follow those entries in the log. Reads omit it, and get the
   * ownership that is stored in the source.
   */
  constructor(
    open: () => Source & Partial<Snapshot>,
    time: LogTime,
    due: DueEntries,
    ordered?: () => Ownership | undefined
  ) {
    this.#ordered = ordered
    this.#open = open
    this.#due = due
    this.#leadMs = time.leadMs
    this.#isSet = time.isSet
    this.#nowMs = time.isSet && due.dueMs > 0 ? due.dueMs - time.leadMs : time.clientMs()
  }

  get nowMs(): number {
    if (!this.#isSet) this.#due.onDue()
    return this.#nowMs
  }

  get ownership(): Ownership | undefined {
    return this.#ordered === undefined ? ownershipIn(this.#source) : this.#ordered()
  }

  get(space: number, key: Uint8Array, wantsValue: boolean): Entry | undefined {
    const stored = this.#source.get(space, key, wantsValue)
    const entry = stored?.isTyped === true ? this.#withFieldTimes(stored) : stored
    if (entry?.expiresAt === undefined) return entry
    if (entry.expiresAt > this.#due.dueMs) return this.#inClientTime(entry)
    this.#due.onDue()
    return undefined
  }

  /** It leaves the entries that may be due to `get`. Nothing in the system space expires. */
  getMany(space: number, keys: KeyList): Entries | undefined {
    let stored: Entries | undefined
    try {
      stored = this.#source.getMany?.(space, keys)
    } catch {
      // `get` reports why the source cannot be opened.
    }
    if (space === systemDatabase) return stored
    return stored?.map((entry) => {
      if (entry === undefined || entry === null) return entry
      const isDue = entry.expiresAt !== undefined && entry.expiresAt <= this.#due.dueMs
      return isDue || (entry.isTyped === true && hasFieldExpiry(entry.value)) ? null : this.#inClientTime(entry)
    })
  }

  page(space: number, range: PageRange, limits: PageLimits): Page {
    // Nothing in the system space expires.
    if (space !== systemDatabase && this.#due.mayBeDue()) this.#due.onDue()
    return this.#source.page(space, range, limits)
  }

  /** Its values come without their expiry times. So it needs to know that none of them is due by `nowMs`. */
  pageAhead(index: number, documents: number, request: AheadRequest): AheadPage | undefined {
    const hasNoneDue = this.#isSet && this.#due.dueMs > 0 && !this.#due.mayBeDue()
    return hasNoneDue ? this.#source.pageAhead?.(index, documents, request) : undefined
  }

  count(space: number, range: Range): Promise<number> {
    if (this.#due.mayBeDue()) this.#due.onDue()
    return (this.#source as Required<Source>).count(space, range)
  }

  countUpTo(space: number, range: Range, keysMax: number, withCollections?: boolean): number | undefined {
    if (this.#due.mayBeDue()) this.#due.onDue()
    return this.#source.countUpTo?.(space, range, keysMax, withCollections)
  }

  recallCount(space: number, range: Range): number | undefined {
    if (this.#due.mayBeDue()) this.#due.onDue()
    return this.#source.recallCount?.(space, range)
  }

  writtenKeys(...asked: Parameters<WrittenKeysOf>): ReturnType<WrittenKeysOf> {
    return this.#source.writtenKeys?.(...asked)
  }

  tableShare(space: number, range: Range): TableShare | undefined {
    return this.#source.tableShare?.(space, range)
  }

  tableBound(space: number, range: Range, entries: number): Uint8Array | undefined {
    return this.#source.tableBound?.(space, range, entries)
  }

  unstoredKeys(space: number, range: Range): Uint8Array[] {
    return this.#source.unstoredKeys?.(space, range) ?? []
  }

  boundNear(space: number, range: Range, rank: number): Uint8Array | undefined {
    return this.#source.boundNear?.(space, range, rank)
  }

  visitValues(space: number, range: Range, visit: ValueVisitor): Visited | undefined {
    if (this.#due.mayBeDue()) this.#due.onDue()
    return this.#source.visitValues?.(space, range, visit)
  }

  nearest(space: number, range: Range, around: Neighbourhood): Promise<Neighbours> | undefined {
    if (this.#due.mayBeDue()) this.#due.onDue()
    return this.#source.nearest?.(space, range, around)
  }

  prefetch(space: number, keys: readonly Uint8Array[], valueBytesMax?: number): Promise<unknown> {
    return this.#source.prefetch(space, keys, valueBytesMax)
  }

  forget(): void {
    this.#opened?.forget()
  }

  close(): void {
    this.#source.close?.()
  }

  #inClientTime(entry: Entry): Entry {
    const { expiresAt } = entry
    return expiresAt === undefined || this.#leadMs === 0 ? entry : { ...entry, expiresAt: expiresAt - this.#leadMs }
  }

  /** The fields of a hash are due in the same way as entries. */
  #withFieldTimes(head: Entry): Entry {
    const trailer = trailerOf(head)
    if (trailer === undefined) return head
    if (trailer.firstMs <= this.#due.dueMs) this.#due.onDue()
    const fieldsAtMs = Math.max(this.#due.dueMs, this.#source.nowMs) - this.#leadMs
    return { ...head, value: shiftedHead(head.value, -this.#leadMs), fieldsAtMs }
  }

  get #source(): Source & Partial<Snapshot> {
    this.#opened ??= this.#open()
    return this.#opened
  }
}
