// RestoredHistory: gives a database of `restoreIfMissing` the last records of its archive as its log, so that the feeds
// of the former writer can resume. An empty record stands for the sequences that each new lineage has skipped.
//
// The tables have all of these writes. So a log object that is lost or does not fit only shortens the history.

import { noBytes } from '../../../base/empty.ts'
import { type Ancestor, sessionsMax, type Version } from '../../../engine/tree/version.ts'
import type { Settings } from '../../../options/options.ts'
import { optionsAtOpen, settingsWith } from '../../../options/stored-options.ts'
import { isUnreadable } from '../../copies/repository/repository.ts'
import type { Chain } from '../log/chain.ts'
import type { Link, LogObject, Position } from '../log/log-object.ts'
import { contentsOf } from '../log/unpack.ts'
import type { Route } from '../restore/spans.ts'
import { recordsOf } from './packed-records.ts'
import { HistorySegments, type SegmentsContext } from './segments.ts'

/** Without `historyBytes`, the former writer still had its unflushed writes in the log. */
const bytesMin = 4 << 20
/** Limits the requests for log objects that the restore itself does not need. */
const objectsMax = { withHistory: 10_000, without: 1_000 } as const
/** About the size of a log object without its records. */
const overheadBytes = 400
const ancestorsMax = 16

export class RestoredHistory {
  readonly #context: SegmentsContext
  readonly #chain: Chain
  readonly #settings: Settings
  readonly #segments: HistorySegments
  #ancestors: Ancestor[] = []
  readonly #sessions = new Map<string, number>()
  #last: Link | undefined
  #nextNumber = 0

  constructor(context: SegmentsContext, chain: Chain, settings: Settings) {
    this.#context = context
    this.#chain = chain
    this.#settings = settings
    this.#segments = new HistorySegments(context)
  }

  /** Chooses the first log object of the history, and adds those before the base. */
  async begin({ base, span, lastNumber }: Route): Promise<void> {
    const chain = this.#chain
    const { disk, directory } = this.#context
    const { historyBytes } = settingsWith(this.#settings, optionsAtOpen(base.options, this.#settings))
    const freeBytes = await disk.freeBytes(directory).catch(() => Number.POSITIVE_INFINITY)
    this.#segments.bytesMax = Math.min(Math.max(historyBytes, bytesMin), freeBytes / 8)
    const count = historyBytes > 0 ? objectsMax.withHistory : objectsMax.without
    const first = Math.max(1, span.bases[0]?.id ?? 1, Math.min(base.id, lastNumber - count))
    const listed = await chain.listExpected(first, lastNumber)
    let at = listed.length
    for (let bytes = 0; at > 0 && bytes < this.#segments.bytesMax;) {
      bytes += Math.max(0, (listed[--at]?.bytes ?? 0) - overheadBytes)
    }
    this.#last = undefined
    this.#nextNumber = listed[at]?.number ?? lastNumber
    for (const [, read] of chain.readAhead(listed.slice(at).filter(({ number }) => number < base.id))) {
      const object = await read.catch(unlessLost)
      if (object !== undefined) await this.add(object)
    }
  }

  /** Ignores a log object that it has, or that is too old or damaged. */
  async add(object: LogObject): Promise<void> {
    const { link } = object
    if (link.number < this.#nextNumber) return
    const contents = await contentsOf(this.#chain, this.#context.disk.executor, object).catch(unlessLost)
    if (contents === undefined) return
    if (link.previous !== this.#last?.checksum || link.basesFrom === link.number) await this.#clear()
    else if (link.kind === 'start') await this.#endLineage(this.#last, link.last)
    for (const [id, after] of link.lineage.sessions) this.#sessions.set(id, after)
    for await (const record of recordsOf(contents)) await this.#segments.append(record)
    this.#last = link
    this.#nextNumber = link.number + 1
  }

  #clear(): Promise<void> {
    this.#ancestors = []
    this.#sessions.clear()
    return this.#segments.clear()
  }

  async #endLineage({ lineage: { line }, last }: Link, next: Position): Promise<void> {
    const sessions = [...this.#sessions].slice(-sessionsMax)
    this.#ancestors.push({ line, sessions, last: last.sequence, next: next.sequence })
    this.#sessions.clear()
    if (this.#ancestors.length > ancestorsMax) await this.#segments.dropThrough(this.#ancestors.shift()?.next ?? 0)
    if (this.#segments.last === undefined) return
    await this.#segments.append({ ...next, count: 0, firstSequence: next.sequence + 1, payload: noBytes })
    await this.#segments.endSegment()
  }

  /** Completes the log for a version that has just begun its lineage, and returns that version with its ancestors. */
  async finish(version: Version): Promise<Version> {
    const { lineage, flushed } = version
    if (this.#last === undefined || this.#last.last.sequence !== lineage?.fork?.origin.sequence) {
      await this.#clear()
      return version
    }
    await this.#endLineage(this.#last, flushed)
    return { ...version, lineage: { ...lineage, ancestors: this.#ancestors } }
  }

  /** Closes the files of the log. */
  release(): void {
    this.#segments.release()
  }
}

function unlessLost(error: unknown): undefined {
  if (!isUnreadable(error)) throw error
  return undefined
}
