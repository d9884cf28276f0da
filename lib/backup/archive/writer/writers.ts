// Writers: decides between two copies of a directory that both continue one timeline. A current copy cannot be told
// from a moved directory, so it may upload. The other one finds records that it does not have, and then:
//
//   takes the archive back   if it was the writer, and has been running since. It begins a timeline.
//   disputes the archive     if either may be the original. The writer reports that, and prunes nothing.
//   has a plain conflict     if it is an old copy.

import { VarveError } from '../../../base/errors.ts'
import { isUnreadable } from '../../copies/repository/repository.ts'
import type { Chain } from '../log/chain.ts'
import type { Link, LogObjectHeader, WriterNotes } from '../log/log-object.ts'
import type { LocalLog } from './local-log.ts'

export interface WritersContext {
  readonly local: LocalLog
  /** @see locationOf */
  readonly location: () => string
  /** Undefined if the archive keeps the retention that it has recorded. */
  readonly keepMs: number | undefined
}

/** For this long after a move, the retention of the former writer applies, too. */
const formerKeepMs = 86_400_000
const defaultKeepMs = 7 * 86_400_000

export class Writers {
  readonly #context: WritersContext
  /** No copy from before the start of this process, or of its leadership, has a record after this index. */
  #inheritedIndex: number
  /** The first log object with such a record. Whatever continues it was copied while this process ran. */
  #firstOwn = Number.POSITIVE_INFINITY
  #lastCreated = 0
  /** The last log object that this process has found to be of its own history. */
  #shared: Link | undefined
  #hasLost = false
  #recordedKeepMs = defaultKeepMs

  constructor(context: WritersContext) {
    this.#context = context
    this.#inheritedIndex = context.local.appendedIndex
  }

  noteRoleChange(): void {
    this.#inheritedIndex = this.#context.local.appendedIndex
  }

  /** Notes the end of the chain, also if another database has written it. */
  noteEnd(link: Link | undefined): void {
    this.#recordedKeepMs = link?.writer?.keepMs ?? this.#recordedKeepMs
  }

  get #keepMs(): number {
    return this.#context.keepMs ?? this.#recordedKeepMs
  }

  noteShared(link: Link): void {
    this.#shared = link
    this.#hasLost = false
  }

  /** A follower compares no records. */
  noteFollowed(link: Link): void {
    const isRegained = link.takenOver === link.series
    if (link.writer?.location === this.#context.location() && (isRegained || !this.#hasLost)) this.noteShared(link)
  }

  noteCreated(link: Link): void {
    if (this.#hasOwnRecords(link)) this.#firstOwn = Math.min(this.#firstOwn, link.number)
    this.#lastCreated = link.number
    this.noteShared(link)
  }

  noteLost(): void {
    this.#hasLost = true
  }

  #hasOwnRecords({ kind, last }: LogObjectHeader): boolean {
    return (kind === 'records' || kind === 'gap') && last.index > this.#inheritedIndex
  }

  /** The notes of a writer without a predecessor or a dispute. */
  get own(): WriterNotes {
    return { location: this.#context.location(), keepMs: this.#keepMs }
  }

  /** The notes of a timeline that replaces that of another copy, which ends with `tail`. */
  evicting({ writer = this.own, number, last, lineage }: Link): WriterNotes {
    const sessions = lineage.sessions.slice(-1)
    return { ...this.own, evicted: { location: writer.location, number, last, lineage: { ...lineage, sessions } } }
  }

  /** The notes of a new log object, whose header has those of the one before it. */
  notesFor(header: LogObjectHeader): WriterNotes {
    const { own } = this
    const { writer = own, number, createdMs } = header
    const disputed = this.isDisputed(header) ? writer.disputed : undefined
    if (!this.#hasOwnRecords(header)) return { ...writer, disputed }
    const { location, keepMs } = writer
    const former =
      location === own.location ? writer.former : { location, keepMs, number: number - 1, untilMs: createdMs }
    return { ...own, former, disputed }
  }

  isDisputed({ writer }: LogObjectHeader): boolean {
    return writer?.disputed !== undefined && writer.disputed < this.#firstOwn
  }

  /** A copy with a shorter retention must not prune what the original keeps. */
  keepMsAt(tail: Link | undefined, nowMs: number): number {
    const { location } = this.#context
    const keepMs = this.#keepMs
    if (tail === undefined || this.isDisputed(tail)) return Number.POSITIVE_INFINITY
    const { writer } = tail
    if (writer === undefined) return keepMs
    if (writer.location !== location()) return Math.max(keepMs, writer.keepMs)
    return writer.former && nowMs - writer.former.untilMs < formerKeepMs
      ? Math.max(keepMs, writer.former.keepMs)
      : keepMs
  }

  /** Whether this database may continue the last log object, which is of its lineage. */
  async mayContinue(tail: Link): Promise<boolean> {
    const { local, location } = this.#context
    // Only its records tell a cluster from its copy, and the log drops them after a conflict.
    if (this.#hasLost && local.isDropped(tail.last.index)) return false
    if (!(await local.has(tail))) return false
    // Until the original writes, its new timeline is part of the history of the copy, too.
    const evicted = tail.writer?.evicted
    if (evicted === undefined) return true
    if (evicted.number === this.#lastCreated) return false
    if (local.isMember) return evicted.location !== location() || tail.writer?.location === location()
    return !(await local.has(evicted))
  }

  /** What follows if it may not: the notes of the log object that takes the archive back or disputes it, if any. */
  async answerTo(chain: Chain, tail: Link): Promise<WriterNotes | undefined> {
    if (this.#hasLost) return undefined
    const { own } = this
    const { writer = own } = tail
    const shared = this.#shared?.series === tail.series ? this.#shared : undefined
    const former = (await this.#wasWriter(chain, writer)) ? writer.former : undefined
    if (shared !== undefined && (this.#firstOwn <= shared.number || former !== undefined)) return this.evicting(tail)
    const mayBeOriginal = writer.location === own.location || writer.location !== shared?.writer?.location
    const disputed = former?.number ?? (mayBeOriginal ? shared?.number : undefined)
    return disputed === undefined || writer.disputed !== undefined ? undefined : { ...writer, disputed }
  }

  async #wasWriter(chain: Chain, { former }: WriterNotes): Promise<boolean> {
    const { local, location } = this.#context
    if (former?.location !== location() || !(await chain.has(former.number))) return false
    try {
      return await local.has((await chain.read(former.number)).link)
    } catch (error) {
      if (isUnreadable(error)) return false
      throw error
    }
  }
}

export const disputedArchive = (url: string): VarveError =>
  new VarveError(
    'VARVE_BUCKET',
    `Another copy of this directory claims the archive ${url}, and has no backup. This database uploads, but prunes ` +
      'nothing. If it is the original, stop the other, and confirm with "varve backup --archive" or backupToArchive(). ' +
      'If not, stop it, and give the original another URL.'
  )

export const takenBack = ({ bucket }: Chain, { series }: Link): VarveError =>
  new VarveError(
    'VARVE_BUCKET',
    `A copy of this directory has written to the archive ${bucket.url}. This database has taken it back with a new ` +
      `timeline; timeline ${series} ends with the writes of the copy. Stop the copy, or give it another URL.`
  )
