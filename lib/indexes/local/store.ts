// IndexStore: the reads and writes that indexes need, on spaces that are given by their ids. In this folder, keys are
// latin1 text of their bytes, which compares like the bytes and can be the key of a Map.

import native from '#native'
import type { DataFormat } from '../../base/data-format.ts'
import { noop } from '../../base/empty.ts'
import type { Emit } from '../../base/events.ts'
import { bytesOf, isAscii, textOf } from '../../base/key-text.ts'
import type { Range } from '../../base/source.ts'
import type { Batch } from '../../bytes/batch.ts'
import type { Encoding } from '../../bytes/codec.ts'
import { keyEncodingOf, lenientUtf8, valueEncodingOf } from '../../bytes/encodings.ts'
import type { CrashGuard } from '../../disk/crash-guard.ts'
import { callNative } from '../../disk/fs.ts'
import type { LoadContext } from '../../engine/load/table-load.ts'
import { type CountedRange, countEntries, countIn, countInFromDisk } from '../../engine/read/counting.ts'
import type { StoredEntry } from '../../engine/read/entry.ts'
import { EntryIterator } from '../../engine/read/iterator.ts'
import type { Pins } from '../../engine/read/pins.ts'
import { diskNeeded, missing, Reader, tiers } from '../../engine/read/reader.ts'
import type { Snapshot } from '../../engine/read/snapshot.ts'
import type { Turn } from '../../engine/read/turn.ts'
import type { ReadOrder } from '../../engine/write/read-order.ts'
import { systemSpace } from '../../engine/write/spaces/space-records.ts'
import type { KnownSpace } from '../../engine/write/spaces/spaces.ts'
import type { SweepPace } from '../../engine/write/sweep-pace.ts'
import { type SourceContext, StoredSource } from '../../engine/write/workspace/stored-source.ts'
import type { IndexSource } from '../model/document.ts'
import { beyond, type Span } from '../model/spans.ts'
import type { OwnerLog } from './owner-writes.ts'

export interface IndexContext extends LoadContext, Omit<SourceContext, 'settings'> {
  readonly turn: Turn
  readonly order: ReadOrder
  readonly pins: Pins
  readonly crashGuard: CrashGuard
  /** The running background work, for which closing waits. */
  readonly orphanGcPasses: Set<Promise<void>>
  readonly skipsUnbuiltIndexes: boolean
  /** Is set while the steps of a migration run. */
  readonly migrationRunner: unknown
  readonly emit: Emit
  readonly dispatcher: { readonly source: OwnerLog }
  /** The orphan GC of collections. It and the steps of indexes pause while a server holds its write lock. */
  readonly orphanGc: {
    readonly isPaused: (() => boolean) | undefined
    readonly sweeps: SweepPace | undefined
    paceSweeps(): SweepPace
  }
  readonly dataFormat: DataFormat
  prepareFormat(format: DataFormat): Promise<void>
  readonly closing: AbortController
  readonly closeDeadline: { readonly hasPassed: boolean; readonly hasTimedOut: boolean }
  readonly shortRun: { readonly isFinishing: boolean; readonly remainingMs: number; readonly buildMs: number }
  readonly activation: { readonly isActive: boolean; activate(): void; whenActive(start: () => void): void }
  checkWritable(): void
  checkBackgroundWrite(): void
  snapshot(opened: (...options: never[]) => unknown): Snapshot
}

export interface Scan {
  readonly space: number
  readonly span: Span
  readonly reverse?: boolean
  /** Whether the values are read. Default: true. */
  readonly values?: boolean
  /** Whether the heads of collections are included. REQUIRES: `values` is false. */
  readonly collections?: boolean
  /** Whether keys, bounds and values are UTF-8 instead of latin1. Such a scan needs no slab (engine/read/slabs.ts). */
  readonly isUtf8?: boolean
  /** The snapshot to read. Default: the latest state. */
  readonly snapshot?: Snapshot
  /** The time by which entries count as expired. Default: the time of the snapshot, or the present. */
  readonly timeMs?: number
}

export type Pair = [key: string, value: string]

/** The numbers of spaces in the sources of the library, where the number of a space is its id. */
export const byIds = { system: systemSpace, entriesOf: (id: number): number => id }

const latin1 = { name: 'latin1', encode: bytesOf, decode: textOf }
const encodings = { keyEncoding: keyEncodingOf(latin1), valueEncoding: valueEncodingOf(latin1) }
const utf8Encodings = { keyEncoding: keyEncodingOf(lenientUtf8), valueEncoding: valueEncodingOf(lenientUtf8) }
const firstPageEntries = 16
const pageEntriesMax = 256

export class IndexStore {
  readonly context: IndexContext
  readonly #checkOpen: () => void

  constructor(context: IndexContext, checkOpen = (): void => context.checkOpen()) {
    this.context = context
    this.#checkOpen = checkOpen
  }

  /** Whether this thread maintains the indexes. */
  get isWriter(): boolean {
    const { readOnly, attach } = this.context.settings
    return !readOnly && !attach
  }

  /** Reads the latest state, and blocks if the disk is needed. REQUIRES: earlier writes are applied. */
  entryNow(space: number, key: string, nowMs = this.context.time.now()): StoredEntry | undefined {
    return this.context.entries.get(space, bytesOf(key), -1, nowMs, tiers.mayBlock, true) as StoredEntry | undefined
  }

  /** Returns a source at a snapshot or in the latest state. REQUIRES: the writes that it shows are applied. */
  sourceOf(documents: number, mayBlock: boolean, snapshot?: Snapshot): IndexSource {
    const { system, entriesOf } = byIds
    const mode = mayBlock ? 'blocking' : undefined
    const source = new StoredSource(this.context, {
      idOf: entriesOf,
      snapshot,
      mode,
      outlastsClose: true,
      skipsDrain: true
    })
    return { source, documents, system, entriesOf }
  }

  /** Counts the keys of the latest state, with those of collections. */
  countKeys(space: number, range: Range): Promise<number> {
    const source = new StoredSource(this.context, {
      idOf: byIds.entriesOf,
      snapshot: this.context.snapshot(this.countKeys)
    })
    return source.count(space, range).finally(() => source.close())
  }

  /** Returns the first entries of a scan, and blocks if the disk is needed. REQUIRES: earlier writes are applied. */
  pageNow(scan: Scan, limit: number): Pair[] {
    return [...this.#iterator(scan, limit)]
  }

  #rangeOf(space: number, { start, end }: Span, entriesMax: number): CountedRange {
    const nowMs = this.context.time.now()
    return { space, start: bytesOf(start), end: end === undefined ? null : bytesOf(end), nowMs, entriesMax }
  }

  /** Returns the value of the first entry with a term, or `diskNeeded`. REQUIRES: earlier writes are applied. */
  firstValue(space: number, term: string | Uint8Array): string | Buffer | undefined | typeof diskNeeded {
    const { engine, time } = this.context
    const value = callNative(() => native.firstValue(engine, space, term, time.now()))
    if (typeof value !== 'number') return value
    return value === missing ? undefined : diskNeeded
  }

  /** Returns a reader of a space. It skips heads, because an orphan may refer to a key that has become a collection. */
  reader(space: number): Reader {
    const { engine, slabs, time } = this.context
    return new Reader({ engine, space, slabs, clock: time.now, skipsHeads: true })
  }

  /** Reads one value. REQUIRES: the writes that the snapshot shows are applied, as they are after `page`. */
  get(usual: Reader, key: string, encoding: Encoding, snapshot?: Snapshot): Promise<unknown> {
    const reader = snapshot?.engine === undefined ? usual : usual.on(snapshot.engine)
    const bytes = isAscii(key) ? key : bytesOf(key)
    const sequence = snapshot?.check() ?? -1
    const nowMs = snapshot?.timeMs ?? 0
    const value = reader.get(bytes, encoding, sequence, nowMs, tiers.noWait)
    return value === diskNeeded
      ? reader.getFromDisk(bytes, encoding, sequence, nowMs)
      : this.context.turn.answer(value, 4)
  }

  /** Resolves to the first entries of a scan. */
  async page(scan: Scan, limit: number): Promise<Pair[]> {
    await this.context.writer.drain()
    this.#checkOpen()
    return this.#iterator(scan, limit).all()
  }

  /** Yields all entries of a scan. Nothing is open between two pages, so the caller may stop at any time. */
  async *pages(scan: Scan): AsyncGenerator<Pair[], void> {
    let { span } = scan
    for (let limit = firstPageEntries; ; limit = Math.min(limit * 4, pageEntriesMax)) {
      const page = await this.page({ ...scan, span }, limit)
      const last = page[limit - 1]
      yield page
      if (last === undefined) return
      span = beyond(span, last[0], scan.reverse === true)
    }
  }

  #iterator(
    { space, span, reverse = false, values = true, collections, isUtf8, snapshot, timeMs }: Scan,
    limit: number
  ): EntryIterator<Pair> {
    const { engine, slabs, time, turn } = this.context
    const { keyEncoding, valueEncoding } = isUtf8 === true ? utf8Encodings : encodings
    return new EntryIterator<Pair>(
      {
        engine: snapshot?.engine ?? engine,
        space,
        keyEncoding,
        valueEncoding,
        turn,
        slabs,
        clock: time.now,
        view: () => 0,
        drain: noop,
        drainSync: noop,
        onClose: noop
      },
      { gte: span.start, lt: span.end, reverse, values, limit, heads: collections === true ? 'included' : 'none' },
      { sequence: snapshot?.check() ?? -1, timeMs: timeMs ?? snapshot?.timeMs ?? time.now() }
    )
  }

  /** Counts the entries of the latest state in C++, but stops at `entriesMax + 1`. */
  async count(space: number, span: Span, entriesMax: number, withHeads = false): Promise<number> {
    const { engine, turn, writer } = this.context
    await writer.drain()
    this.#checkOpen()
    const range = { ...this.#rangeOf(space, span, entriesMax), withHeads }
    const counted = countIn(engine, range, tiers.noWait)
    if (counted === diskNeeded) return (await countInFromDisk(engine, range)).entries
    return turn.answer(counted.entries, counted.entries / 8)
  }

  /** Counts all entries of a span at a snapshot. REQUIRES: the writes that the snapshot shows are applied. */
  countAt(
    space: number,
    span: Span,
    snapshot: Snapshot,
    signal: AbortSignal | undefined,
    withHeads = false
  ): Promise<number> {
    const { engine, turn } = this.context
    const at = { engine: snapshot.engine ?? engine, sequence: snapshot.check(), nowMs: snapshot.timeMs }
    return countEntries({ ...at, space, bounds: this.#rangeOf(space, span, 0), turn, signal, withHeads })
  }

  /** Writes a batch at once, so that the caller knows within the same turn whether the log has taken it. */
  writeNow(
    each: (batch: Batch, into: (space: KnownSpace) => void) => void,
    check = (): void => this.context.checkBackgroundWrite()
  ): {
    isWritten: boolean
    done: Promise<void>
  } {
    const { engine, writer, spaces } = this.context
    check()
    this.context.activation.activate()
    writer.drainSync()
    const before = native.visibleSequence(engine)
    const done = spaces.blocked.pass(() => spaces.write(each, false))
    writer.drainSync()
    return { isWritten: native.visibleSequence(engine) > before, done }
  }
}

export function logWarning({ logger }: Pick<IndexContext['settings'], 'logger'>, text: string): void {
  if (logger === undefined) process.emitWarning(`varve: ${text}`)
  else logger.warn(`varve: ${text}`)
}
