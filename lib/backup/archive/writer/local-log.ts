// LocalLog: the log of the open database as the archive sees it. Only records that cannot be taken back are uploaded:
// those that are on disk, and in a cluster those that are committed.

import native from '#native'
import { availableMemoryBytes } from '../../../base/memory.ts'
import type { History } from '../../../changes/history.ts'
import { isFull } from '../../../disk/fs.ts'
import { outcome } from '../../../disk/jobs.ts'
import type { Log } from '../../../engine/log/log.ts'
import { isInHistory, type Lineage, pointAt } from '../../../engine/tree/lineage.ts'
import type { LsmTree } from '../../../engine/tree/lsm-tree.ts'
import { type FlushedState, type Version, withoutMembership } from '../../../engine/tree/version.ts'
import { headerBytesMax, type Link, type LogObjectHeader, type Position } from '../log/log-object.ts'
import { Dates } from './dates.ts'

export interface LocalLogContext {
  readonly engine: native.Engine
  readonly log: Log
  readonly tree: Pick<LsmTree, 'version'>
  readonly history: Pick<History, 'lineage' | 'start' | 'locate'>
  readonly writer: { readonly failure: Error | undefined; readonly isWriting: boolean }
  readonly settings: { readonly clock: () => number }
  position(): FlushedState
  poison(error: Error): Error
}

/** The uncompressed size at which a log object ends. A record is never divided. */
const logObjectBytesMax = 16 << 20
/** The allocator keeps the memory of a log object for each thread that has packed one. */
const logObjectMemoryShare = 1 / 64

export class LocalLog {
  readonly #context: LocalLogContext
  readonly #logObjectBytes = Math.min(logObjectBytesMax, Math.floor(availableMemoryBytes() * logObjectMemoryShare))
  readonly dates: Dates

  constructor(context: LocalLogContext) {
    const { settings, writer } = context
    this.#context = context
    this.dates = new Dates({
      clock: () => Math.floor(settings.clock()),
      end: () => this.end,
      isWriting: () => writer.isWriting
    })
  }

  get version(): Version {
    return this.#context.tree.version
  }

  get isMember(): boolean {
    return this.version.member !== undefined
  }

  /** @see Log.changes */
  get changes(): Log['changes'] {
    return this.#context.log.changes
  }

  get lineage(): Lineage {
    return this.#context.history.lineage
  }

  get end(): Position {
    return withoutMembership(this.#context.position())
  }

  /** The last record that can be uploaded. A poisoned log syncs nothing more. */
  get lastIndex(): number {
    const { log, writer } = this.#context
    return writer.failure === undefined || this.isMember ? this.end.index : log.state().syncedIndex
  }

  /** The last record of the log, which a member may not have applied. */
  get appendedIndex(): number {
    return this.#context.log.state().index
  }

  isDropped(index: number): boolean {
    return index < this.#context.log.state().firstIndex
  }

  /** Whether a member has this entry, but has not applied it yet. */
  isUnapplied(index: number): boolean {
    return index > this.end.index && index <= this.appendedIndex
  }

  async sync(index: number): Promise<void> {
    const { log } = this.#context
    if (this.isMember || log.state().syncedIndex >= index) return
    await log.sync().catch((error: Error) => {
      throw isFull(error) ? error : this.#context.poison(error)
    })
  }

  /** Resolves to undefined if the log has dropped the first record, which may also happen during the read. */
  async pack(
    firstIndex: number,
    lastIndex: number,
    bytesMax: number = this.#logObjectBytes
  ): Promise<native.PackedRecords | undefined> {
    try {
      return await outcome(native.packRecords(this.#context.engine, firstIndex, lastIndex, bytesMax, headerBytesMax))
    } catch (error) {
      if (this.isDropped(firstIndex)) return undefined
      throw error
    }
  }

  /** The time of a record; undefined if the log does not have it. */
  async timeOf(index: number): Promise<number | undefined> {
    if (index > this.lastIndex) return undefined
    await this.sync(index)
    return (await this.pack(index, index))?.firstTimeMs
  }

  /**
   * Whether the log object belongs to the history of this database. Its records are compared if the log still has them.
   */
  async has({
    lineage,
    last,
    records,
    isSealed
  }: Pick<Link, 'lineage' | 'last' | 'records' | 'isSealed'>): Promise<boolean> {
    const { end } = this
    if (last.index > end.index || !isInHistory(pointAt(lineage, last.sequence), this.lineage, end.sequence))
      return false
    const all = isSealed ? undefined : records && (await this.pack(records.firstIndex, last.index, logObjectBytesMax))
    if (all?.last.index === last.index) return all.contentsCrc === records?.contentsCrc
    const own = (await this.pack(last.index, last.index))?.last ?? last
    return own.term === last.term && own.timeMs === last.timeMs
  }

  /** The position of the same state in this log, if this database is a copy of that state and has all later records. */
  async forkAt({ lineage, last }: Link): Promise<Position | undefined> {
    const { history } = this.#context
    const { fork } = this.lineage
    if (fork?.origin.line !== lineage.line || fork.origin.sequence !== last.sequence) return undefined
    if (!isInHistory(fork.origin, lineage, last.sequence) || history.start > fork.sequence) return undefined
    const index = history.locate(fork.sequence) - 1
    return (await this.pack(index, index))?.last ?? { ...last, index, sequence: fork.sequence }
  }

  /** The fields of a log object that leads from the sequence `after` to `last`. */
  describe(after: number, last: Position): Pick<LogObjectHeader, 'lineage' | 'last' | 'dataFormat'> {
    const { line, sessions: all } = this.lineage
    const sessions = all.filter(([, begin], at) => begin < last.sequence && (all[at + 1]?.[1] ?? after) >= after)
    return { lineage: { line, sessions }, last, dataFormat: this.version.dataFormat ?? 1 }
  }

  /** Keeps the records from this index on, as far as engine/log/retention.ts allows. */
  keepFrom(index: number): void {
    this.#context.log.keepFrom(index, 'archive')
  }

  /** Drops the segments that a flush has left because they were not uploaded. */
  async trim(): Promise<void> {
    const { log, writer } = this.#context
    const { flushed, lineage } = this.version
    // Like unflushed writes, a restored history stays at least until the first flush.
    if (flushed.sequence === lineage?.ancestors?.at(-1)?.next) return
    if (writer.failure === undefined) await log.dropReleased(flushed.index)
  }
}
