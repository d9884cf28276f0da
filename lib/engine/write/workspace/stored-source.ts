// StoredSource: the stored entries of a database as a Source. It shows a snapshot, or else the latest state. A source
// of the latest state is valid only until the event loop continues.
//
// A source of a snapshot keeps the result of each fetch. So the read that is repeated after a CacheMiss succeeds, even
// if the block cache has dropped the block again.
import native from '#native'
import { noBytes, noop } from '../../../base/empty.ts'
import { isCorruption, type VarveError } from '../../../base/errors.ts'
import { cacheBucketOf, cacheBuckets } from '../../../base/hash.ts'
import type { KeyList } from '../../../base/key-list.ts'
import { isEmpty, rangeAfter } from '../../../base/key-ranges.ts'
import { textOf } from '../../../base/key-text.ts'
import {
  type AheadPage,
  type AheadRequest,
  CacheMiss,
  DiskMiss,
  type Entries,
  type Entry,
  type LogMark,
  type Neighbourhood,
  type Neighbours,
  type Page,
  type PageLimits,
  type PageRange,
  type Pair,
  type Range,
  type Source,
  type TableShare,
  type ValueVisitor,
  type Visited,
  type WrittenKeys
} from '../../../base/source.ts'
import { timers } from '../../../base/timers.ts'
import { keyEncodingOf, valueEncodingOf } from '../../../bytes/encodings.ts'
import { isPaged } from '../../../collections/structures/head.ts'
import type { Settings } from '../../../options/options.ts'
import type { Time } from '../../log/time.ts'
import { type CountRequest, type KeyCount, type KeyCounter, noKeys } from '../../read/counted-ranges.ts'
import { countIn } from '../../read/counting.ts'
import { EntryReader, longValue, type StoredEntry } from '../../read/entry.ts'
import { readIndexPage } from '../../read/index-page.ts'
import { NeighbourScans } from '../../read/neighbours.ts'
import { PageReader } from '../../read/page-reader.ts'
import { diskNeeded, type Tier, tiers } from '../../read/reader.ts'
import type { Slabs } from '../../read/slabs.ts'
import type { Snapshot } from '../../read/snapshot.ts'
import { TableLayout } from '../../read/table-layout.ts'
import { visitValues } from '../../read/visit.ts'
import type { FileGc } from '../../tree/file-gc.ts'
import type { LsmTree } from '../../tree/lsm-tree.ts'
import type { Applier } from '../applier.ts'
import { never } from '../expiry.ts'
import { systemSpace } from '../spaces/space-records.ts'
import type { Writer } from '../writer.ts'
import { compareKeys } from './key-index.ts'

export interface SourceContext {
  readonly engine: native.Engine
  readonly entries: EntryReader
  readonly slabs: Slabs
  readonly time: Time
  readonly tree: LsmTree
  readonly fileGc: FileGc
  readonly writer: Writer
  readonly applier: Applier | undefined
  readonly keyCounts: KeyCounter
  readonly settings: Settings
  checkOpen(): void
}

export interface SourceOptions {
  /** The id of the space with this number; undefined if nothing was ever written into it. */
  readonly idOf: (space: number) => number | undefined
  /** Without a snapshot, the source shows the latest state. Closing the source closes the snapshot. */
  readonly snapshot?: Snapshot | undefined
  /**
   * By default, a read that needs the disk throws a CacheMiss. With `blocking` it waits instead. With `short`, a value
   * that exceeds a slab causes a CacheMiss too, and with `bounded` one whose copy would hold the event loop.
   */
  readonly mode?: 'blocking' | 'short' | 'bounded' | undefined
  /** Pages leave out the entries that expire up to this time, although `get` returns them. */
  readonly dueMs?: number | undefined
  /** Reads also return the entries that have expired, until a compaction drops them. */
  readonly includesExpired?: true
  /**
   * Allows reads after `close` of the database was called, so that calls that were accepted before can finish. That is
   * safe only if `close` waits for the code that uses the source, or closes the snapshot, which makes reads throw.
   */
  readonly outlastsClose?: boolean
  /** It shows what is applied, without waiting for earlier writes. Code that runs within the writer needs that. */
  readonly skipsDrain?: true
}

interface Fetched {
  readonly entry?: StoredEntry | undefined
  readonly page?: Page
  /** The fetch has met a damaged block. The repeated read throws this error, so that its caller can handle it. */
  readonly damage?: VarveError
  isTaken: boolean
}

interface Recent {
  readonly id: number
  readonly key: Uint8Array
  readonly entry: Entry | undefined
}

const encodings = { key: keyEncodingOf('buffer'), value: valueEncodingOf('buffer') }
const keysOnly = { key: encodings.key, value: undefined }
/** A page of up to this many entries needs only a few blocks, so its CacheMiss does not count as long. */
const shortPageEntriesMax = 64
const boundedBytesMax = 4 << 20
/** To count these takes about half a millisecond. */
const edgeKeysMax = 4_096
/** This many lookups read together, and to submit them takes up to three milliseconds. */
const prefetchKeysMax = 256
const lastPage: Page = { entries: [], rest: undefined }
const neighbourScans = new WeakMap<LsmTree, NeighbourScans>()

export class StoredSource implements Source {
  readonly nowMs: number
  readonly #context: SourceContext
  readonly #options: SourceOptions
  readonly #sequence: number
  readonly #timeMs: number
  readonly #tier: Tier
  /** Earlier writes that a thread has not applied yet. */
  #unapplied: Promise<unknown> | undefined
  #fetched: Map<string, Fetched> | undefined
  /** A long value causes only one CacheMiss. A caller that reads it again after `forget` might otherwise never finish. */
  #fetchedLong: Set<string> | undefined
  /** Heads and missing keys that were read lately. Scripts and pipelines ask for the same few again and again. */
  #recent: (Recent | undefined)[] | undefined

  constructor(context: SourceContext, options: SourceOptions) {
    const { snapshot, mode, dueMs } = options
    this.#context = context
    this.#options = options
    this.#checkOpen()
    this.#unapplied = options.skipsDrain ? undefined : context.writer.drain()
    // A member applies long entries on a thread, also during synchronous reads.
    this.#sequence = snapshot?.sequence ?? (context.applier === undefined ? -1 : native.visibleSequence(context.engine))
    this.#timeMs = options.includesExpired ? 1 : (snapshot?.timeMs ?? context.time.now())
    this.nowMs = dueMs ?? this.#timeMs
    this.#tier = mode === 'blocking' ? tiers.mayBlock : tiers.noWait
  }

  get(space: number, key: Uint8Array, wantsValue: boolean): Entry | undefined {
    const id = this.#idOf(space)
    if (id === undefined) return undefined
    const kept = this.#fetched?.get(entryNameOf(id, key, wantsValue))
    if (kept !== undefined) {
      // The caller may free a value, so it gets each buffer once.
      const { entry, isTaken } = kept
      kept.isTaken = true
      return entry && entryOf(isTaken ? { ...entry, value: Buffer.from(entry.value) } : entry)
    }
    const bucket = id === systemSpace ? undefined : cacheBucketOf(key)
    const recent = bucket === undefined ? undefined : this.#recent?.[bucket]
    if (recent?.id === id && (recent.key === key || compareKeys(recent.key, key) === 0)) return recent.entry
    const bytesMax = this.#copiedBytesMax(id, key)
    const entry = this.#reader().get(id, key, this.#sequence, this.#timeMs, this.#tier, wantsValue, bytesMax)
    if (typeof entry !== 'symbol') {
      const found = entry && entryOf(entry)
      if (bucket === undefined) return found
      if (found === undefined ? this.#options.snapshot === undefined : wantsValue && found.isTyped === true) {
        this.#recent ??= new Array(cacheBuckets)
        this.#recent[bucket] = { id, key, entry: found }
      }
      return found
    }
    throw this.#missOf(id, key, wantsValue, entry === longValue)
  }

  #copiedBytesMax(id: number, key: Uint8Array): number {
    const { mode } = this.#options
    if (mode === 'short') return 0
    // A server counts the memory of a value only when it has arrived, so threads copy one at a time.
    const isBounded =
      mode === 'bounded' &&
      this.#context.entries.longReads === 0 &&
      this.#fetchedLong?.has(entryNameOf(id, key, true)) !== true
    return isBounded ? boundedBytesMax : Number.POSITIVE_INFINITY
  }

  #missOf(id: number, key: Uint8Array, wantsValue: boolean, isLong: boolean): CacheMiss {
    const isOverBound = isLong && this.#options.mode === 'bounded'
    return new (isLong ? CacheMiss : DiskMiss)(async () => {
      const fetched = await (isOverBound
        ? this.#reader().getLong(id, key, this.#sequence, this.#timeMs)
        : this.#reader().getFromDisk(id, key, this.#sequence, this.#timeMs, wantsValue))
      if (isOverBound) this.#fetchedLong = (this.#fetchedLong ?? new Set<string>()).add(entryNameOf(id, key, true))
      if (this.#options.snapshot === undefined) return
      this.#fetched ??= new Map()
      this.#fetched.set(entryNameOf(id, key, wantsValue), { entry: fetched, isTaken: false })
    }, isLong)
  }

  getMany(space: number, keys: KeyList): Entries | undefined {
    try {
      const id = this.#idOf(space)
      return id === undefined ? undefined : this.#reader().getMany(id, keys, this.#sequence, this.#timeMs)
    } catch {
      // `get` meets the same obstacle.
      return undefined
    }
  }

  page(space: number, range: PageRange, limits: PageLimits): Page {
    const id = this.#idOf(space)
    if (id === undefined || isEmpty(range)) return lastPage
    const kept = this.#fetched?.get(pageNameOf(id, range, limits))
    if (kept !== undefined) {
      kept.isTaken = true
      if (kept.damage !== undefined) throw kept.damage
      return kept.page as Page
    }
    const reader = this.#pageReader(id, range, limits)
    try {
      const page = this.#fill(reader, range, limits)
      if (page !== undefined) return page
    } finally {
      reader.close()
    }
    throw new DiskMiss(() => this.#fetchPage(id, range, limits), limits.entriesMax > shortPageEntriesMax)
  }

  pageAhead(entries: number, documents: number, request: AheadRequest): AheadPage | undefined {
    const index = this.#idOf(entries)
    const space = this.#idOf(documents)
    const { nowMs } = this
    if (index === undefined || space === undefined || nowMs < this.#timeMs) return undefined
    const engine = this.#options.snapshot?.engine ?? this.#context.engine
    return readIndexPage({ engine, index, space, sequence: this.#sequence, nowMs, slabs: this.#context.slabs }, request)
  }

  async count(space: number, range: Range): Promise<number> {
    const request = await this.#countRequest(space, range)
    return request === undefined ? 0 : (await this.#context.keyCounts.count(request)).keys
  }

  countUpTo(space: number, range: Range, keysMax: number, withCollections = true): number | undefined {
    const id = this.#idOf(space)
    if (id === undefined || isEmpty(range)) return 0
    const { gte: start = null, lt: end = null } = range
    const asked = { space: id, start, end, nowMs: this.nowMs, entriesMax: keysMax, withHeads: withCollections }
    const counted = countIn(this.#options.snapshot?.engine ?? this.#context.engine, asked, this.#tier, this.#sequence)
    return counted === diskNeeded ? undefined : counted.entries
  }

  recallCount(space: number, range: Range): number | undefined {
    const id = this.#idOf(space)
    if (id === undefined || isEmpty(range)) return 0
    if (this.#options.snapshot?.engine !== undefined) return undefined
    const { engine, keyCounts } = this.#context
    const sequence = this.#sequence < 0 ? native.visibleSequence(engine) : this.#sequence
    const recalled = keyCounts.recall(id, range, { sequence, nowMs: this.nowMs })
    if (recalled === undefined) return undefined
    let { keys } = recalled
    for (const edge of recalled.edges) {
      const counted = this.countUpTo(space, edge, edgeKeysMax)
      if (counted === undefined || counted > edgeKeysMax) return undefined
      keys += counted
    }
    return keys
  }

  writtenKeys(space: number, after: LogMark | undefined): WrittenKeys | undefined {
    const id = this.#idOf(space)
    if (id === undefined || this.#options.snapshot?.engine !== undefined) return undefined
    const { engine, keyCounts, writer } = this.#context
    const shown = this.#sequence < 0 ? native.visibleSequence(engine) : this.#sequence
    if (after?.space === id && after.sequence >= shown) return { shown, mark: after, keys: [] }
    if (!writer.isFree) throw new CacheMiss(() => writer.whenFree(noop))
    const part = keyCounts.writtenKeys(id, after)
    return part.keys === undefined && part.mark.sequence < shown ? undefined : { shown, ...part }
  }

  tableShare(space: number, range: Range): TableShare | undefined {
    const id = this.#idOf(space)
    return id === undefined ? undefined : new TableLayout(this.#context.tree, id, range).share
  }

  tableBound(space: number, range: Range, entries: number): Uint8Array | undefined {
    const id = this.#idOf(space)
    return id === undefined ? undefined : new TableLayout(this.#context.tree, id, range).boundAfter(entries)
  }

  boundNear(space: number, range: Range, rank: number): Uint8Array | undefined {
    const id = this.#idOf(space)
    return id === undefined ? undefined : this.#context.keyCounts.boundNear(id, range, rank)
  }

  visitValues(space: number, range: Range, visit: ValueVisitor): Visited | undefined {
    const id = this.#idOf(space)
    if (id === undefined || isEmpty(range)) return { count: 0, rest: undefined }
    const engine = this.#options.snapshot?.engine ?? this.#context.engine
    const context = { engine, space: id, sequence: this.#sequence, nowMs: this.nowMs, tier: this.#tier }
    return visitValues(context, range, visit)
  }

  /** @see KeyCounts.countBriefly */
  async countBriefly(space: number, readMax: number): Promise<KeyCount | undefined> {
    const request = await this.#countRequest(space, {})
    return request === undefined ? noKeys : this.#context.keyCounts.countBriefly(request, readMax)
  }

  async #countRequest(space: number, range: Range): Promise<CountRequest | undefined> {
    const { snapshot, idOf } = this.#options
    if (snapshot === undefined) throw new Error('Only the keys of a snapshot can be counted.')
    await this.#unapplied
    const id = idOf(space)
    return id === undefined || isEmpty(range) ? undefined : { space: id, range, snapshot, nowMs: this.nowMs }
  }

  nearest(space: number, range: Range, around: Neighbourhood): Promise<Neighbours> | undefined {
    const { snapshot, mode } = this.#options
    const { engine, tree, settings } = this.#context
    const id = this.#idOf(space)
    if (snapshot === undefined || mode === 'blocking' || id === undefined || isEmpty(range)) return undefined
    const scans = neighbourScans.get(tree) ?? new NeighbourScans(settings.readThreads)
    neighbourScans.set(tree, scans)
    return scans
      .next({ engine, snapshot, nowMs: this.nowMs, space: id, range }, around)
      .finally(() => this.#afterScan())
  }

  async prefetch(space: number, keys: readonly Uint8Array[], valueBytesMax = 0): Promise<void> {
    try {
      await this.#unapplied?.catch(() => undefined)
      for (let from = 0, bytesLeft = valueBytesMax; from < keys.length; from += prefetchKeysMax) {
        if (from > 0) await new Promise<void>((resolve) => timers.nextTurn(resolve))
        this.#context.checkOpen()
        const id = this.#options.idOf(space)
        if (id === undefined) return
        const slice = keys.slice(from, from + prefetchKeysMax)
        bytesLeft = await this.#reader().cache(id, slice, this.#sequence, this.#timeMs, bytesLeft)
      }
    } catch {
      // The read that needs the key reports the error.
    }
  }

  forget(): void {
    if (this.#fetched === undefined) return
    for (const [name, { isTaken }] of this.#fetched) if (isTaken) this.#fetched.delete(name)
    if (this.#fetched.size === 0) this.#fetched = undefined
  }

  close(): void {
    this.#options.snapshot?.close()
  }

  #checkOpen(): void {
    if (this.#options.outlastsClose === true) this.#options.snapshot?.check()
    else this.#context.checkOpen()
  }

  #reader(): EntryReader {
    const engine = this.#options.snapshot?.engine
    return engine === undefined ? this.#context.entries : new EntryReader(engine)
  }

  #idOf(space: number): number | undefined {
    if (this.#unapplied !== undefined) throw this.#missOfUnapplied()
    this.#options.snapshot?.check()
    return this.#options.idOf(space)
  }

  #missOfUnapplied(): CacheMiss {
    return new CacheMiss(async () => {
      await this.#unapplied
      this.#unapplied = undefined
    })
  }

  #pageReader(id: number, range: PageRange, { entriesMax }: PageLimits): PageReader<[Buffer, Buffer | undefined]> {
    const { engine, slabs, time } = this.#context
    return new PageReader(
      { engine: this.#options.snapshot?.engine ?? engine, space: id, slabs, clock: time.local, view: () => 0 },
      {
        bounds: { start: range.gte ?? null, end: range.lt ?? null },
        isReverse: range.reverse === true,
        fillsCache: true,
        heads: range.collections === true ? 'marked' : 'paged',
        limit: entriesMax,
        encodings: range.values === false ? keysOnly : encodings,
        shape: 'entry',
        at: { sequence: this.#sequence, timeMs: this.nowMs }
      }
    )
  }

  /** Undefined if not even one entry can be read without waiting. */
  #fill(reader: PageReader<[Buffer, Buffer | undefined]>, range: PageRange, limits: PageLimits): Page | undefined {
    const entries: Pair[] = []
    for (let bytes = 0; entries.length < limits.entriesMax && bytes < limits.bytesMax;) {
      if (reader.isAtEnd) return { entries, rest: undefined }
      if (!reader.hasItem && !reader.read(this.#tier)) break
      for (const entry of reader.takeSome(limits.entriesMax - entries.length)) {
        entry[1] ??= noBytes
        bytes += entry[0].length + entry[1].length
        entries.push(entry as [Buffer, Buffer])
        // The value that a reader makes of a paged string may be long.
        if (
          bytes >= limits.bytesMax ||
          ((entry as Pair).isTyped === true && isPaged({ value: entry[1], isTyped: true }))
        )
          return { entries, rest: rangeAfter(range, entry[0]) }
      }
    }
    const last = entries.at(-1)
    return last && { entries, rest: rangeAfter(range, last[0]) }
  }

  async #fetchPage(id: number, range: PageRange, limits: PageLimits): Promise<void> {
    const reader = this.#pageReader(id, range, limits)
    try {
      await reader.readOnThread(() => this.#checkOpen())
      const page = this.#fill(reader, range, limits) ?? lastPage
      this.#fetched ??= new Map()
      this.#fetched.set(pageNameOf(id, range, limits), { page, isTaken: false })
    } catch (error) {
      if (!isCorruption(error)) throw error
      this.#fetched ??= new Map()
      this.#fetched.set(pageNameOf(id, range, limits), { damage: error, isTaken: false })
    } finally {
      reader.close()
      this.#afterScan()
    }
  }

  /** The scan may have been the last user of files that a compaction has replaced meanwhile. */
  #afterScan(): void {
    if (this.#context.tree.obsolete.size > 0) void this.#context.fileGc.collect()
  }
}

const entryNameOf = (id: number, key: Uint8Array, wantsValue: boolean): string => `${id} ${wantsValue} ${textOf(key)}`

const pageNameOf = (id: number, { gte, lt, reverse, values, collections }: PageRange, limits: PageLimits): string =>
  JSON.stringify([
    id,
    gte && textOf(gte),
    lt && textOf(lt),
    reverse,
    values,
    collections,
    limits.entriesMax,
    limits.bytesMax
  ])

const entryOf = ({ value, sequence, expiresAt, isTyped }: StoredEntry): Entry => ({
  value,
  sequence,
  expiresAt: expiresAt === never ? undefined : expiresAt,
  isTyped
})
