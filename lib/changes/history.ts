// History: the write-ahead log as a source of changes. It keeps the records that open cursors have not read yet, as far
// as engine/log/retention.ts allows, and wakes the readers that wait for a write.

import native from '#native'
import { sleep, WakeSignal } from '../base/clock.ts'
import { VarveError } from '../base/errors.ts'
import type { Emit } from '../base/events.ts'
import type { RestClock } from '../base/rest.ts'
import type { ResumePoint } from '../base/resume-token.ts'
import { timers } from '../base/timers.ts'
import { join, parseName } from '../disk/files.ts'
import { callNative, type Disk, isFull, isNotFound, isWriteDenied } from '../disk/fs.ts'
import { entriesOf, firstSequenceOf, type LogEntry } from '../engine/log/entry.ts'
import type { Log } from '../engine/log/log.ts'
import type { Time } from '../engine/log/time.ts'
import type { Turn } from '../engine/read/turn.ts'
import { gapMin, type Lineage, lineageOf, notInHistory, sequenceOf, tokenAt } from '../engine/tree/lineage.ts'
import type { LsmTree } from '../engine/tree/lsm-tree.ts'
import type { Writer } from '../engine/write/writer.ts'

export interface HistoryContext {
  readonly engine: native.Engine
  readonly directory: string
  readonly settings: { readonly readOnly: boolean }
  readonly recovered: { readonly disk: Disk }
  readonly log: Log
  readonly tree: Pick<LsmTree, 'version'>
  readonly writer: Writer
  readonly time: Time
  readonly restClock: RestClock
  readonly turn: Turn
  readonly emit: Emit
  readonly closing: AbortController
  /** Only in a member of a cluster, whose log also has entries that are not committed. */
  readonly applier: { readonly position: LogEnd } | undefined
  checkOpen(): void
}

export interface LogEnd {
  readonly index: number
  readonly sequence: number
  readonly timeMs: number
}

export interface LogRecord extends Pick<LogEntry, 'kind' | 'index' | 'timeMs' | 'operations' | 'payload'> {
  readonly sequence: number
}

export class History {
  readonly context: HistoryContext
  readonly #translate: (error: unknown) => unknown
  /** For each cursor, the index of the next record that it reads. */
  readonly #needed = new Map<object, number>()
  /** For each of these indexes, the number of its cursors. Thousands of feeds may need the same record. */
  readonly #counts = new Map<number, number>()
  #firstNeeded = Number.POSITIVE_INFINITY
  #memberLineage: Lineage | undefined
  readonly #wakeSignal: WakeSignal
  /** The last record that is known to be on disk. */
  #syncedIndex = 0

  /** `translate` chooses the error that a failed read of the log reports. */
  constructor(context: HistoryContext, translate = (error: unknown): unknown => error) {
    this.#translate = translate
    // The owner of a member calls `wake` when entries are applied.
    this.#wakeSignal = context.applier === undefined ? context.log.changes : new WakeSignal()
    this.context = context
    context.closing.signal.addEventListener('abort', this.wake)
  }

  /** The last record whose changes may be read. */
  get end(): LogEnd {
    return this.context.applier?.position ?? this.context.log.state()
  }

  /** The same object is returned as long as the lineage stays the same. */
  get lineage(): Lineage {
    const { version } = this.context.tree
    if (version.member === undefined) return lineageOf(version)
    // A snapshot may have brought the ancestors.
    if (this.#memberLineage?.ancestors !== version.lineage?.ancestors) this.#memberLineage = undefined
    this.#memberLineage ??= lineageOf(version)
    return this.#memberLineage
  }

  /** The sequence after which a reader continues. Throws VARVE_HISTORY_GONE if the point is of another history. */
  sequenceOf(point: ResumePoint, now: number): number {
    return sequenceOf(point, this.lineage, now)
  }

  tokenAt(sequence: number): string {
    return tokenAt(this.lineage, sequence)
  }

  /** The sequence after which the log has every change. */
  get start(): number {
    const { firstIndex } = this.context.log.state()
    const { index, sequence } = this.end
    return firstIndex > index ? sequence : this.#recordAt(firstIndex).sequence - 1
  }

  /** Returns the index of the first record that may have a change after this sequence. */
  locate(since: number): number {
    const { firstIndex } = this.context.log.state()
    const { index, sequence } = this.end
    if (since >= sequence) return index + 1
    let low = firstIndex > index ? undefined : this.#recordAt(firstIndex)
    if (low === undefined || since + 1 < low.sequence) throw this.gone(since)
    let high = { index: index + 1, sequence: sequence + 1 }
    while (low.index + 1 < high.index) {
      const middle = this.#recordAt(Math.floor((low.index + high.index) / 2))
      if (middle.sequence <= since + 1) low = middle
      else high = middle
    }
    const last = low.sequence + low.operations - 1
    // A restored log spans the sequences that a new lineage has skipped. After a repair, only the log shows them.
    if (since > last && high.sequence - last > gapMin) throw notInHistory(`Sequence ${since}`, sequence)
    // A write that has met a full disk leaves a gap, too.
    return since < last ? low.index : high.index
  }

  #recordAt(index: number): LogRecord {
    return this.read(index, 0)[0] as LogRecord
  }

  /** Returns at least one record, and further ones up to `bytesMax`. REQUIRES: the log has the first one. */
  read(index: number, bytesMax: number): LogRecord[] {
    try {
      const records = callNative(() => native.readRecords(this.context.engine, index, bytesMax))
      return entriesOf(records)
        .slice(0, (this.context.applier?.position.index ?? Number.POSITIVE_INFINITY) - index + 1)
        .map((entry) => {
          const { kind, index, timeMs, operations, payload } = entry
          return { kind, index, timeMs, operations, payload, sequence: firstSequenceOf(records, entry) }
        })
    } catch (error) {
      throw this.#translate(error)
    }
  }

  gone(since: number): VarveError {
    return new VarveError(
      'VARVE_HISTORY_GONE',
      `The changes after sequence ${since} are gone: the log begins after ${this.start}. Either historyBytes is too small, or the database was restored or repaired since. Read a snapshot and continue from its sequence.`
    )
  }

  /** Keeps the records from `index` on for a cursor; undefined releases them. */
  keep(cursor: object, index: number | undefined): void {
    const before = this.#needed.get(cursor)
    if (before !== undefined) this.#count(before, -1)
    if (index === undefined) this.#needed.delete(cursor)
    else {
      this.#needed.set(cursor, index)
      this.#count(index, 1)
    }
    this.#firstNeeded = this.#counts.has(this.#firstNeeded)
      ? Math.min(this.#firstNeeded, index ?? Number.POSITIVE_INFINITY)
      : [...this.#counts.keys()].reduce((a, b) => Math.min(a, b), Number.POSITIVE_INFINITY)
    this.context.log.keepFrom(this.#firstNeeded, 'feeds')
  }

  #count(index: number, change: number): void {
    const count = (this.#counts.get(index) ?? 0) + change
    if (count === 0) this.#counts.delete(index)
    else this.#counts.set(index, count)
  }

  /** Resolves when the record is on disk. Before that, a power cut could give its sequences to other changes. */
  async sync(index: number): Promise<void> {
    const { log, writer, applier } = this.context
    this.context.checkOpen()
    // A majority of the members has an applied entry on disk.
    if (applier !== undefined || this.#syncedIndex >= index) return
    // A sync that is running may cover the record. If it fails, so does the next one.
    await log.lastSync?.catch(() => undefined)
    this.context.checkOpen()
    this.#syncedIndex = Math.max(this.#syncedIndex, log.state().syncedIndex)
    if (this.#syncedIndex >= index) return
    if (this.context.settings.readOnly) return this.#syncReplayed()
    await log.sync().catch((error: Error) => {
      throw isFull(error) ? error : writer.poison(error)
    })
  }

  // The writer, running or not, may have left the replayed records in the page cache.
  async #syncReplayed(): Promise<void> {
    const { directory, recovered } = this.context
    const replayed = this.end.index
    try {
      for (const name of await recovered.disk.list(directory)) {
        if (parseName(name).kind !== 'wal') continue
        // The writer removes or renames a segment only when its records are on disk elsewhere. Without the right to
        // write there is no way to sync; docs/library/changes.md states that exception.
        await recovered.disk.syncFile(join(directory, name)).catch((error: unknown) => {
          if (!isNotFound(error) && !isWriteDenied(error)) throw error
        })
      }
    } catch (error) {
      // Closing does not wait for a feed, and releases the directory.
      this.context.checkOpen()
      throw error
    }
    this.#syncedIndex = Math.max(this.#syncedIndex, replayed)
  }

  /** Resolves after the next write, after `wake`, or after `ms` if that is given. The process may end meanwhile. */
  sleep(ms?: number): Promise<unknown> {
    return ms === undefined ? this.#wakeSignal.next() : sleep(timers, ms, this.#wakeSignal)
  }

  readonly wake = (): void => this.#wakeSignal.wake()
}
