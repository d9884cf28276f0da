// LocalReader: the QueryReader of the library. It reads a snapshot. In a transaction it keeps the read set, and shows
// the transaction's own writes.

import { checkSignal } from '../../base/abort.ts'
import { invalid, VarveError } from '../../base/errors.ts'
import { encodedKeyHash } from '../../base/hash.ts'
import { bytesOf, textOf } from '../../base/key-text.ts'
import {
  type AheadPage,
  type AheadRequest,
  CacheMiss,
  type Entry,
  type LogMark,
  type Source,
  type Steps,
  type Stored,
  type WrittenKeys
} from '../../base/source.ts'
import { runSteps } from '../../base/steps.ts'
import { type Encodings, valueEncodingOf } from '../../bytes/encodings.ts'
import { readIndexPage } from '../../engine/read/index-page.ts'
import type { Snapshot } from '../../engine/read/snapshot.ts'
import type { RangeCheck } from '../../engine/write/checks.ts'
import { systemSpace } from '../../engine/write/spaces/space-records.ts'
import type { KnownSpace } from '../../engine/write/spaces/spaces.ts'
import type { Accessible } from '../../engine/write/transactions/access.ts'
import type { TransactionAttempt } from '../../engine/write/transactions/attempt.ts'
import { entryOfPending, type FrozenWrites, type PendingWrites } from '../../engine/write/transactions/pending.ts'
import type { ScannedIndex } from '../../engine/write/transactions/read-set.ts'
import { StoredSource } from '../../engine/write/workspace/stored-source.ts'
import type { IndexedSpace } from '../local/indexed-space.ts'
import type { LiveIndex } from '../local/live-index.ts'
import { byIds, type IndexStore, type Scan } from '../local/store.ts'
import { noTerms } from '../model/attribute.ts'
import { type Document, documentOf, type HashDocument, type IndexSource, ValueDocument } from '../model/document.ts'
import { markKey } from '../model/records.ts'
import { beyond, contains, isEmpty, type Span } from '../model/spans.ts'
import { primaryOf, type StoredIndex } from '../model/stored-index.ts'
import type { Terms } from '../model/term-set.ts'
import type { Condition } from '../query/query.ts'
import {
  awaited,
  type Extent,
  fetched,
  type IndexPage,
  indexPageOf,
  type PageRequest,
  type QueryReader
} from '../query/reader.ts'
import { entriesOfDocument } from '../write/entries.ts'
import { keysWrittenByOwner } from './owner-writes.ts'
import { QueryReads } from './query-reads.ts'
import { type Decoded, decodeHash, ReadEntry } from './read-entry.ts'
import { TrackedScan } from './tracked-scan.ts'

/** The place where a read is called: a space, or a transaction on it. */
export interface Scope {
  readonly space: Accessible
  readonly indexed: IndexedSpace
  readonly encodings: Encodings
  readonly transaction?: { readonly attempt: TransactionAttempt; freeze(): Promise<FrozenWrites> }
}

interface ReaderOptions {
  readonly snapshot?: Snapshot | undefined
  readonly signal?: AbortSignal | undefined
  /** The encodings of the result. Default: those of the scope. */
  readonly encodings?: Encodings
  /** Whether it runs one query, and not an iterator. In a transaction, `endQuery` then has to follow. */
  readonly isQuery?: boolean
}

/** The subject in the message of VARVE_ABORTED. */
export const theRead = 'The read'

const firstPageEntries = 16
const aheadEntriesMax = 64
/** The cost of a page in point reads. With this weight, the clock is read before each one. */
const pageWeight = 16

export class LocalReader implements QueryReader {
  readonly limits = undefined
  readonly store: IndexStore
  readonly snapshot: Snapshot
  readonly signal: AbortSignal | undefined
  /** The writes that the transaction had made when the read was called. */
  readonly #own: PendingWrites | undefined
  readonly #transaction: Scope['transaction']
  readonly #queryReads: QueryReads | undefined
  readonly #space: number
  readonly #knownSpace: KnownSpace
  readonly #encodings: Encodings
  readonly #readsHashes: boolean
  /** A source of subkeys that also shows those that the transaction has written. */
  readonly #subkeys: Source | undefined
  /** The source of the snapshot. It is created on first use, because values that were read ahead do not need it. */
  #source: IndexSource | undefined
  #hashes: WeakMap<Document, Decoded> | undefined
  readonly #release: (() => void) | undefined
  readonly #ownsSnapshot: boolean
  readonly #indexes: readonly { readonly live: LiveIndex; readonly id: number }[]

  /** Waits until the indexes are built, and opens a reader of the given snapshot, or else of the latest state. */
  static async open(
    scope: Scope,
    indexes: readonly LiveIndex[],
    options: ReaderOptions,
    isDue = false
  ): Promise<LocalReader> {
    const { indexed, transaction } = scope
    const { store, space } = indexed
    if (transaction !== undefined && options.snapshot !== undefined)
      throw invalid('A transaction reads at its own snapshot. Leave out the option snapshot.')
    const given = transaction?.attempt.snapshot ?? options.snapshot
    let own: Partial<FrozenWrites> | undefined
    if (transaction !== undefined)
      own = coverHashes(indexes) ? await transaction.freeze() : { pending: transaction.attempt.pendingOf(space).copy() }
    if (given === undefined && !isDue) {
      const delayed = store.context.order.beforeQuery(space, (isDue) =>
        LocalReader.open(scope, indexes, options, isDue)
      )
      if (delayed !== undefined) return delayed
    }
    for (;;) {
      for (const live of indexes) if (!live.isComplete) await live.whenBuilt()
      // A snapshot of an attached thread shows only the writes that the owner has answered.
      if (store.context.settings.attach) await store.context.writer.drain()
      if (transaction !== undefined) for (const live of indexes) noteIndex(transaction.attempt, live)
      for (const live of indexes) live.check(given)
      const reader = new LocalReader(scope, indexes, options, given, own)
      // Each of these steps catches up with the owner, which may have replaced an index.
      if (indexes.every((live) => live.isComplete && live.failure === undefined)) return reader
      reader.close()
    }
  }

  private constructor(
    scope: Scope,
    indexes: readonly LiveIndex[],
    { signal, encodings = scope.encodings, isQuery }: ReaderOptions,
    given?: Snapshot,
    own?: Partial<FrozenWrites>
  ) {
    const { store, space } = scope.indexed
    this.store = store
    this.snapshot = given ?? store.context.snapshot(LocalReader.open)
    this.signal = signal
    this.#own = own?.pending
    this.#subkeys = own?.subkeys
    this.#release = own?.release
    this.#encodings = encodings
    this.#readsHashes = coverHashes(indexes)
    this.#transaction = scope.transaction
    this.#queryReads = isQuery && scope.transaction ? new QueryReads(scope.transaction.attempt, space.id) : undefined
    this.#space = space.id
    this.#knownSpace = space
    this.#ownsSnapshot = given === undefined
    this.#indexes = indexes.map((live) => ({ live, id: live.record.id }))
  }

  get source(): IndexSource {
    this.#source ??= {
      source: new StoredSource(this.store.context, { idOf: byIds.entriesOf, snapshot: this.snapshot }),
      documents: this.#space,
      ...byIds
    }
    return this.#source
  }

  get isInTransaction(): boolean {
    return this.#transaction !== undefined
  }

  /** The most entries that a query can return. The writes of a transaction do not count towards its limit. */
  get resultsMax(): number {
    return (this.#transaction?.attempt.readSet.entriesMax ?? Number.POSITIVE_INFINITY) + (this.#own?.size ?? 0)
  }

  /** Throws the error for more than `resultsMax` entries. */
  refuseResult(): void {
    this.#transaction?.attempt.readSet.refuse()
  }

  get hasOwnWrites(): boolean {
    return this.#own?.isEmpty === false
  }

  /** Takes all steps, and waits for what they yield. */
  run<Result>(steps: Steps<Result>): Promise<Result> {
    return runSteps(
      steps,
      () => this.store.context.turn.spend(0),
      () => this.check()
    )
  }

  check(): void {
    checkSignal(theRead, this.signal)
    this.#transaction?.attempt.check()
  }

  /** Throws if an index has moved to another build, which the snapshot does not show. */
  checkIndexes(): void {
    for (const { live, id } of this.#indexes) {
      if (live.record.id === id) continue
      const text = `The index '${live.record.name}' was built again during this read. Repeat the read.`
      throw new VarveError('VARVE_CLOSED', text)
    }
  }

  spend(units: number): boolean {
    return this.store.context.turn.spend(units) !== undefined
  }

  forget(): void {
    this.#source?.source.forget()
    this.#subkeys?.forget()
  }

  *page(request: PageRequest): Steps<IndexPage> {
    const { store } = this
    const { index, span, reverse } = request
    let limit = Math.max(firstPageEntries, request.limit)
    this.check()
    // A transaction reads each value itself, because it has to note the read.
    if (index !== undefined && request.readsDocuments && this.#transaction === undefined) {
      if (this.spend(pageWeight)) yield
      const applied = store.context.writer.drain()
      if (applied !== undefined) yield applied
      store.context.checkOpen()
      this.checkIndexes()
      limit = Math.min(aheadEntriesMax, request.limit)
      const asText = this.#encodings.valueEncoding.isText
      const page = this.#pageAhead(index, { span, reverse, limit, asText })
      if (page !== undefined) return indexPageOf(page, request)
    }
    const entries = yield* awaited(store.page(this.#scanOf(request, reverse), limit))
    this.checkIndexes()
    const last = entries[limit - 1]
    return { entries, rest: last && beyond(span, last[0], reverse) }
  }

  #pageAhead({ record }: StoredIndex, request: AheadRequest): AheadPage | undefined {
    const { snapshot } = this
    const { slabs } = this.store.context
    const engine = snapshot.engine ?? this.store.context.engine
    const sequence = snapshot.check()
    return readIndexPage(
      { engine, index: record.id, space: record.spaceId, sequence, nowMs: snapshot.timeMs, slabs },
      request
    )
  }

  #scanOf({ index, span }: Extent, reverse: boolean): Scan {
    const { snapshot } = this
    if (index !== undefined) return { space: index.record.id, span, reverse, snapshot }
    return { space: this.#space, span, reverse, snapshot, values: false, collections: this.#readsHashes }
  }

  track(extent: Extent, reverse: boolean, isOfAllPlans = false): TrackedScan | undefined {
    if (this.#transaction === undefined) return undefined
    const index = extent.index && scannedIndex(this.store, this.#knownSpace, extent.index, this.snapshot)
    const tracked = new TrackedScan(this.#scanOf(extent, reverse), this.snapshot.sequence, index)
    const reads = (isOfAllPlans ? undefined : this.#queryReads) ?? this.#transaction.attempt.readSet
    reads.noteScan(tracked)
    return tracked
  }

  *trackKeys(span: Span): Steps<void> {
    if (isEmpty(span)) return
    const entries = yield* awaited(this.store.countAt(this.#space, span, this.snapshot, this.signal, this.#readsHashes))
    this.track({ index: undefined, span }, false, true)?.end(entries)
  }

  abandonPlan(): void {
    this.#queryReads?.forget()
  }

  /** In a transaction, counts an entry of the result towards its limit. It may throw a CacheMiss. */
  noteResult(key: string): void {
    if (this.#queryReads === undefined || this.isOwn(key)) return
    this.#queryReads.noteResult(key, () => this.source.source.get(this.#space, bytesOf(key), false))
  }

  /** @see QueryReads.end */
  endQuery(isDecidedByIndex: boolean): Promise<void> | undefined {
    return this.#queryReads?.end(this.store, { isDecidedByIndex, withHeads: this.#readsHashes })
  }

  estimate({ index, span }: Extent, keysMax: number): Steps<number> {
    this.check()
    return awaited(this.store.count(index?.record.id ?? this.#space, span, keysMax, this.#readsHashes))
  }

  *isExact(index: StoredIndex): Steps<boolean> {
    if (this.#transaction !== undefined) return false
    const live = index as LiveIndex
    const key = bytesOf(markKey(live.record.id, 'swept'))
    const mark = yield* fetched(this, () => this.source.source.get(systemSpace, key, false))
    live.check()
    this.checkIndexes()
    return mark !== undefined
  }

  count({ record }: StoredIndex, span: Span): Steps<number> {
    return awaited(this.store.countAt(record.id, span, this.snapshot, this.signal))
  }

  writtenKeys(after: LogMark | undefined, waitMs: number): Steps<WrittenKeys | undefined> {
    const { context } = this.store
    if (!context.settings.attach) return fetched(this, () => this.source.source.writtenKeys?.(this.#space, after))
    return awaited(keysWrittenByOwner(context.dispatcher.source, this.#space, this.snapshot.sequence, after, waitMs))
  }

  ownKeys(): Iterable<string> {
    return this.#own?.keys() ?? []
  }

  isOwn(key: string): boolean {
    return this.#own?.get(key) !== undefined
  }

  document(key: string, ahead?: Stored): Document | undefined {
    this.check()
    this.snapshot.check()
    if (ahead !== undefined) return new ReadEntry(key, ahead, this.#encodings)
    const entry = this.#entryAt(key)
    if (entry === undefined) return undefined
    this.spend(entry.value.length >>> 7)
    if (entry.isTyped !== true) return new ReadEntry(key, entry.value, this.#encodings)
    if (!this.#readsHashes) return undefined
    return documentOf({ source: this.#subkeys ?? this.source.source, system: systemSpace }, key, entry)
  }

  #entryAt(key: string): Entry | undefined {
    const write = this.#own?.get(key)
    if (write !== undefined) {
      const own = entryOfPending(write, this.snapshot.timeMs)
      // The caller may change the value that it gets.
      return own && { ...own, value: Buffer.from(own.value) }
    }
    const bytes = bytesOf(key)
    const entry = this.source.source.get(this.#space, bytes, true)
    const readSet = this.#transaction?.attempt.readSet
    if (this.#queryReads !== undefined) this.#queryReads.noteExamined(key, entry)
    else readSet?.noteKey(this.#space, key, bytes, entry?.sequence, entry?.expiresAt !== undefined)
    return entry
  }

  termsOf(document: Document, { index, attribute }: Condition): Terms {
    const { definition } = index
    if (!definition.covers(document)) return noTerms
    return (definition.keysOf && (document as ReadEntry).termsByFunction(definition)) ?? attribute.termsOf(document)
  }

  /** Returns the decoded key and value. For a hash it throws a CacheMiss until all fields are read. */
  decoded(document: Document): Decoded {
    if (document instanceof ReadEntry) return document.decoded()
    const hashes = this.#hashes ?? new WeakMap<Document, Decoded>()
    this.#hashes = hashes
    const known = hashes.get(document)
    if (known !== undefined) return known
    const steps = decodeHash(this, document as HashDocument, this.#encodings)
    throw new CacheMiss(async () => hashes.set(document, await this.run(steps)))
  }

  /** Tells a cache that the caller gets the value of this key. */
  noteUse(key: string): void {
    this.#knownSpace.usage?.touch(encodedKeyHash(bytesOf(key)))
  }

  close(): void {
    if (this.#ownsSnapshot) this.snapshot.close()
    this.#release?.()
  }
}

const coverHashes = (indexes: readonly LiveIndex[]): boolean =>
  indexes.some(({ definition }) => definition.coversHashes)

// Adds the mark 'complete' to the read set, because the ranges of an index prove nothing once it is dropped or
// outdated.
function noteIndex(attempt: TransactionAttempt, live: LiveIndex): void {
  const { id, name } = live.record
  attempt.check()
  live.check()
  if (attempt.sequence < live.completeSequence) {
    attempt.isOutdated = true
    throw new VarveError('VARVE_CONFLICT', `The index '${name}' is newer than the transaction, which runs again.`)
  }
  const key = markKey(id, 'complete')
  if (!attempt.readSet.hasKey(systemSpace, key))
    attempt.readSet.noteUncounted(systemSpace, key, bytesOf(key), live.completeSequence, false)
}

function scannedIndex(store: IndexStore, space: KnownSpace, index: StoredIndex, snapshot: Snapshot): ScannedIndex {
  const keysIn = async ({ space, start, end }: RangeCheck): Promise<string[]> => {
    const span = { start: start === null ? '' : textOf(start), end: end === null ? undefined : textOf(end) }
    const keys: string[] = []
    for await (const page of store.pages({ space, span })) {
      for (const [key, value] of page) keys.push(primaryOf(index, key, bytesOf(value)))
      if (keys.length > 2 * store.context.settings.limits.checkedEntriesMax) break
    }
    return keys
  }
  const wouldList = (key: string, value: string | Uint8Array, part: Span): boolean => {
    try {
      const document = new ValueDocument(key, Buffer.from(value))
      return [...entriesOfDocument(index, document)].some((entry) => contains(part, textOf(entry.key)))
    } catch {
      // The write reports the error.
      return false
    }
  }
  const hasListed = async (key: string, part: Span): Promise<boolean> => {
    const value = await store.get(store.reader(space.id), key, valueEncodingOf('buffer'), snapshot)
    return value !== undefined && wouldList(key, value as Buffer, part)
  }
  return { space, keysIn, wouldList, hasListed }
}
