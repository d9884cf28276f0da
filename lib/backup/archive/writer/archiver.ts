// Archiver: the background work of a database with an archive. In rounds, it uploads the log (uploader.ts), audits the
// archive (audit.ts), and starts the base backups that are due (bases.ts). It repeats failed work, and reports its state.
// Its pauses do not keep the process alive, but a program that ends by itself waits for the last upload.
//
// If the mark (mark.ts) shows that the archive lacks nothing, the first round waits for the activation of the database.

import { type Backoff, backoffMs } from '../../../base/backoff.ts'
import { onBeforeExit } from '../../../base/before-exit.ts'
import { type Cancel, sleep, WakeSignal } from '../../../base/clock.ts'
import { noop } from '../../../base/empty.ts'
import { isArchiveConflict, toVarveError, VarveError } from '../../../base/errors.ts'
import type { Emit } from '../../../base/events.ts'
import { quietPauseMs } from '../../../base/rest.ts'
import { timers } from '../../../base/timers.ts'
import { readIdentity } from '../../../disk/identity.ts'
import type { CloseDeadline } from '../../../engine/tree/close-deadline.ts'
import type { ArchiveSettings } from '../../../options/archive.ts'
import type { Bucket } from '../../buckets/bucket.ts'
import type { Backup } from '../../copies/backup.ts'
import type { Keyring } from '../../copies/keyring.ts'
import { refusePlainCopy } from '../../copies/plain-copies.ts'
import { type CopySource, locationOf } from '../../copies/source.ts'
import { Chain } from '../log/chain.ts'
import type { ArchiveState, ArchiveStats } from '../types.ts'
import type { Admission } from './admission.ts'
import { type BaseRequest, Bases } from './bases.ts'
import { nextMsOf } from './fence.ts'
import type { LocalLog } from './local-log.ts'
import { markOf, noMark } from './mark.ts'
import { Uploader } from './uploader.ts'
import { disputedArchive } from './writers.ts'

export interface ArchiverContext {
  readonly settings: ArchiveSettings
  readonly bucketAt: (url: string) => Bucket
  readonly local: LocalLog
  readonly admission: Admission
  readonly source: CopySource
  /** Has the key of the database, if there is one. */
  readonly keyring: Keyring
  readonly closeDeadline: CloseDeadline
  readonly activation: { activate(): void; whenActive(start: () => void): void }
  readonly emit: Emit
}

/** What the archiver of a member needs to tell its cluster from a copy. */
export interface ArchivingCluster {
  addresses(): readonly string[]
  /** Resolves when the member has applied all entries that were committed before the call. */
  catchUp(): Promise<unknown>
}

/** Rejects if a database without a key must not begin the empty archive at this URL. */
export type PlainStartCheck = (url: string, signal: AbortSignal) => Promise<void>

/** All that belongs to one URL. */
interface Place {
  readonly url: string
  readonly bucket: Bucket
  readonly uploader: Uploader
  readonly bases: Bases
}

/** What a caller waits for, besides the upload of its records. */
interface Goal {
  /** Is reset by an audit that has begun after the call and after that upload. */
  needsAudit: boolean
  readonly awaitsBases?: boolean
  readonly request?: BaseRequest
  /** A conflict is ended by a new timeline. That is done only once, so that two callers do not take turns. */
  takesOver?: boolean
}

interface Waiter extends Goal {
  readonly lastIndex: number
  /** The round that was running at the call. Its failure may have an earlier cause, so it does not count. */
  readonly round: number
  readonly end: (error?: Error) => void
}

const pauseMs = { soon: 10, standby: 10_000 } as const
const backoff: Backoff = { firstMs: 250, mostMs: 5_000 }
/** A lasting failure is reported again after this time. */
const reportMs = 60_000
const handoverMs = 300
/** Without writes, rounds are left out for up to this long. Audits, bases and pruning may be that late. */
const restMsMax = 10_000

/** A listener of `beforeExit` that writes each time must not keep the process in a loop. */
const exitUploadsMax = 3
const exiting = Symbol('exiting')

export class Archiver {
  readonly #context: ArchiverContext
  readonly #openedIndex: number
  readonly #wasMarked: boolean
  #place: Place
  #cluster: ArchivingCluster | undefined
  #urlOf: (() => Promise<string>) | undefined
  #checkPlainStart: PlainStartCheck | undefined
  readonly #wakeSignal = new WakeSignal()
  readonly #waiters = new Set<Waiter>()
  /** Undefined before the first round. */
  #running: Promise<void> | undefined
  /** Aborted when the role changes, and at the end. */
  #role = new AbortController()
  #isLeading: boolean
  /** Is set for a handover. Tells whether closing has to end early. */
  #isHurried: (() => boolean) | undefined
  #hasHandoverFailed = false
  /** Why a handover has left writes to the next owner. */
  #backlogCause: Error | undefined
  readonly #stopWatchingExit: Cancel | undefined
  #exitUploadsLeft = exitUploadsMax
  /** The number of running calls of `#finish`. */
  #finishing = 0
  #isClosed = false
  #isWoken = false
  #round = 0
  #failures = 0
  #failuresInRow = 0
  /** Why the last round has failed. */
  #roundError: Error | undefined
  /** It lasts through later failures of the bucket. */
  #conflict: VarveError | undefined
  #reportedMs: number | undefined

  constructor(context: ArchiverContext) {
    this.#context = context
    this.#openedIndex = context.local.end.index
    this.#isLeading = !context.local.isMember
    this.#place = this.#placeAt(context.settings.url)
    const { local, activation } = context
    this.#wasMarked = !local.isMember && local.version.archiveMark === this.#mark
    if (this.#wasMarked) {
      this.#place.uploader.noteMarked(local.end)
      activation.whenActive(() => this.#start())
    } else this.#start()
    if (!local.isMember) this.#stopWatchingExit = onBeforeExit(() => void this.#uploadAtExit())
  }

  #start(): void {
    if (this.#running !== undefined) return
    this.#place.uploader.measureLagMs()
    // The first round must not begin inside the write that activates the database.
    this.#running = Promise.resolve().then(() => this.#run())
    // A base backup needs flushes.
    this.#context.activation.activate()
  }

  get #mark(): string {
    const { settings, local, source } = this.#context
    return markOf(settings, local, source.disk.key)
  }

  /** Whether the mark still applies, and the bucket has shown nothing else. */
  get #isAsMarked(): boolean {
    return this.#wasMarked && this.#context.local.end.index === this.#openedIndex && !this.#place.uploader.hasLooked
  }

  /** The mark that the manifest has to record; undefined if it keeps its own. REQUIRES: `close` has ended. */
  get newMark(): string | undefined {
    const { local, admission } = this.#context
    const { uploader } = this.#place
    if (local.isMember || this.#isAsMarked) return undefined
    const hasBase = uploader.isBaseAudited && uploader.base > 0 && !uploader.needsOtherKey
    const isOwn = (admission.refusal ?? this.#dispute) === undefined && !uploader.lacksKey
    if (!hasBase || !isOwn || !this.#isRestorable(local.end.index)) return this.#wasMarked ? noMark : undefined
    const mark = this.#mark
    return mark === local.version.archiveMark ? undefined : mark
  }

  #placeAt(url: string): Place {
    const { local, source, emit, bucketAt, settings, keyring, admission } = this.#context
    const uploader = new Uploader({
      keyring,
      local,
      admission,
      nextMs: () => (this.#finishing > 0 ? undefined : nextMsOf(settings.intervalMs)),
      clock: source.clock,
      identity: () => readIdentity(source.disk, source.directory),
      location: () => locationOf(source, this.#cluster?.addresses()),
      keepMs: settings.keepMs,
      catchUp: () => this.#cluster?.catchUp(),
      checkKey: async ({ bucket, signal }, isEncrypted) => {
        if (isEncrypted) await refusePlainCopy(source, bucket.url)
        else if (isEncrypted === undefined && source.disk.key === undefined) await this.#checkPlainStart?.(url, signal)
      },
      onTakenBack: (error) => {
        // A running base must not be completed, because the log after it is that of the copy.
        this.#abortWork()
        for (const { request } of this.#waiters) if (request) request.isBegun = false
        this.#reportedMs = undefined
        this.#report(error)
      },
      onLoss: (error) => {
        if (error === this.#place.uploader.damage) this.#reportedMs = timers.monotonicMs()
        emit('archive-error', { error })
      }
    })
    const onEnd = (error: Error | undefined): void => this.#noteBaseEnd(error)
    const bases = new Bases({ ...this.#context, uploader, wake: () => this.#wake(), onEnd })
    return { url, bucket: bucketAt(url), uploader, bases }
  }

  /** Each later round uploads to the URL that the function gives. An archive that is left stays as it is. */
  locate(urlOf: () => Promise<string>, checkPlainStart?: PlainStartCheck): void {
    this.#urlOf = urlOf
    this.#checkPlainStart = checkPlainStart
    this.#wake()
  }

  async #moveTo(url: string): Promise<void> {
    const { bucket, bases } = this.#place
    this.#abortWork()
    await bases.ended()
    this.#context.local.keepFrom(1)
    this.#place = this.#placeAt(url)
    this.#forgetErrors()
    bucket.close()
  }

  #forgetErrors(): void {
    this.#roundError = this.#conflict = undefined
    this.#context.admission.accept()
  }

  #abortWork(reason?: symbol): void {
    this.#role.abort(reason)
    this.#role = new AbortController()
  }

  useCluster(cluster: ArchivingCluster): void {
    this.#cluster = cluster
  }

  /** Gives a member the clock of its cluster, which returns undefined while it is not known. */
  useClock(clock: () => number | undefined): void {
    this.#context.local.dates.restart(clock)
  }

  /** Tells a member of a cluster whether it leads. Only the leader uploads. */
  lead(isLeading: boolean): void {
    if (this.#isClosed || isLeading === this.#isLeading) return
    this.#isLeading = isLeading
    // A follower may apply an entry long after its date.
    if (isLeading) this.#context.local.dates.restart()
    this.#abortWork()
    this.#forgetErrors()
    this.#place.uploader.noteRoleChange()
    this.#reject(notLeading())
    this.#wake()
  }

  /** Much was written. An early upload lets the log reuse its files. */
  readonly noteFlush = (): void => {
    if (this.#isLeading && this.#roundError === undefined) this.#wake()
  }

  #wake(): void {
    this.#isWoken = true
    this.#wakeSignal.wake()
  }

  get #error(): Error | undefined {
    const { bases, uploader } = this.#place
    if (!this.#isLeading) return undefined
    return (
      this.#context.admission.refusal ??
      this.#roundError ??
      bases.outage ??
      bases.error ??
      uploader.damage ??
      this.#dispute
    )
  }

  get #dispute(): Error | undefined {
    const { uploader, bucket } = this.#place
    return uploader.tail && uploader.writers.isDisputed(uploader.tail) ? disputedArchive(bucket.url) : undefined
  }

  get #state(): ArchiveState {
    if (!this.#isLeading) return 'standby'
    if (this.#error !== undefined) return isArchiveConflict(this.#error) ? 'conflict' : 'failing'
    const { hasAudited, isCovered } = this.#place.uploader
    return hasAudited && isCovered ? 'ok' : 'starting'
  }

  stats(): ArchiveStats {
    const { counts, tail, restorable } = this.#place.uploader
    const bases = this.#place.bases
    return {
      url: this.#place.bucket.url,
      state: this.#state,
      lagMs: this.#isLeading ? this.#place.uploader.measureLagMs() : 0,
      sequence: restorable?.sequence ?? 0,
      series: tail?.series ?? 0,
      ...counts,
      bases: bases.counts.bases,
      bytes: counts.bytes + bases.counts.bytes,
      baseProgress: bases.progress,
      ...(bases.outage && { isBaseWaiting: true }),
      ...(this.#place.uploader.needsOtherKey && { needsOtherKey: true }),
      ...(this.#place.uploader.lacksKey && { lacksKey: true }),
      failures: this.#failures,
      lastUploadMs: tail?.createdMs,
      lastBaseMs: bases.newestMs,
      error: this.#error?.message
    }
  }

  async #run(): Promise<void> {
    const { local, keyring, source, settings } = this.#context
    const keys = { keyring, disk: source.disk }
    for (let quiet = { index: -1, sinceMs: 0 }; !this.#isClosed;) {
      const { signal } = this.#role
      if (local.end.index !== quiet.index) quiet = { index: local.end.index, sinceMs: timers.monotonicMs() }
      this.#round++
      this.#isWoken = false
      const waitMs = await this.#work(new Chain(this.#place.bucket, signal, keys)).catch((error: unknown) =>
        signal.aborted ? (signal.reason === exiting ? backoff.mostMs : 0) : this.#noteFailure(toVarveError(error))
      )
      // The next flush drops these segments, too, and reports a fault of the disk.
      await local.trim().catch(() => undefined)
      this.#place.uploader.measureLagMs()
      if (waitMs <= 0 || this.#isWoken) continue
      const quietMs = local.end.index === quiet.index ? timers.monotonicMs() - quiet.sinceMs : 0
      const isIdle = quietMs >= settings.intervalMs / 2 && this.#isLeading && this.#error === undefined
      await (isIdle && this.#waiters.size === 0 ? this.#rest(waitMs, quietMs) : sleep(timers, waitMs, this.#wakeSignal))
    }
  }

  // Leaves out rounds that would have nothing to upload. The next write is uploaded at once, which reveals a conflict.
  async #rest(waitMs: number, quietMs: number): Promise<void> {
    const { local, settings } = this.#context
    const { uploader, bases } = this.#place
    const { intervalMs } = settings
    const { end } = local
    const hasWork = local.isMember || bases.isBusy || !this.#isRestorable(end.index)
    const rounds = hasWork ? 0 : Math.floor(quietPauseMs(quietMs + waitMs, 0, restMsMax) / intervalMs)
    const stopListening = local.changes.listen(() => {
      stopListening()
      uploader.measureLagMs(end)
      this.#wakeSignal.wake()
    })
    const isEarly = (await sleep(timers, waitMs + rounds * intervalMs, this.#wakeSignal)) === 'interrupted'
    stopListening()
    // A member uploads an entry only when it is committed.
    if (isEarly && local.isMember && !this.#isWoken) await sleep(timers, pauseMs.soon, this.#wakeSignal)
  }

  // Returns the pause before the next round.
  async #work(chain: Chain): Promise<number> {
    const { uploader, bases, url } = this.#place
    const beganMs = timers.monotonicMs()
    const wanted = this.#urlOf === undefined ? url : await this.#urlOf()
    if (wanted !== url) return this.#moveTo(wanted).then(() => 0)
    if (!this.#isLeading) return uploader.follow(chain).then(() => pauseMs.standby)
    if (!(await this.#attach(chain))) return pauseMs.soon
    const tailBefore = uploader.tail
    const isComplete = await uploader.upload(chain)
    if (!uploader.isAttached) return 0
    if (!(await this.#audit(chain, uploader.tail !== tailBefore))) return pauseMs.soon
    const requests = [...this.#waiters].flatMap(({ request }) => (request && !request.made ? request : []))
    await bases.tend(chain, this.#waiters.size > 0, requests)
    if (!uploader.isAttached) return pauseMs.soon
    this.#reportLasting()
    this.#roundError = undefined
    this.#failuresInRow = 0
    if (this.#reportedMs !== undefined && this.#error === undefined) {
      this.#reportedMs = undefined
      this.#context.emit('archive-recovered', { url: chain.bucket.url })
    }
    for (const waiter of this.#waiters) if (this.#isDone(waiter)) waiter.end()
    return isComplete ? this.#context.settings.intervalMs - (timers.monotonicMs() - beganMs) : 0
  }

  async #attach(chain: Chain): Promise<boolean> {
    const { uploader } = this.#place
    try {
      if (!(await uploader.attach(chain))) return false
      if (this.#conflict !== undefined) this.#forgetErrors()
      return true
    } catch (error) {
      const takers = [...this.#waiters].filter(({ takesOver }) => takesOver)
      if (!isArchiveConflict(error) || takers.length === 0) throw error
      this.#conflict = error
      this.#context.admission.refuse(error)
      if (await uploader.takeOver(chain)) for (const taker of takers) taker.takesOver = false
      return false
    }
  }

  // Callers do not wait through the pause before a base that they need.
  #reportLasting(): void {
    const { uploader, bases } = this.#place
    const cause = bases.pauseCause ?? (bases.isHealingPaused ? uploader.damage : undefined)
    if (cause !== undefined && uploader.isBaseAudited) {
      this.#report(cause)
      if (!uploader.isCovered) this.#reject(cause, this.#round)
    }
    if (bases.outage !== undefined) {
      this.#report(bases.outage)
      if (!uploader.isCovered) this.#rejectAfterAttempt(bases.outage)
    }
    const dispute = this.#dispute
    if (dispute !== undefined) this.#report(dispute)
  }

  // Resolves to false if the audit has to be repeated.
  async #audit(chain: Chain, isBusy: boolean): Promise<boolean> {
    const { uploader } = this.#place
    const uploadedIndex = uploader.tail?.last.index ?? 0
    const served = [...this.#waiters].filter(({ needsAudit, lastIndex }) => needsAudit && lastIndex <= uploadedIndex)
    if (served.length === 0 && !uploader.isAuditDue(chain, isBusy)) return true
    if (!(await uploader.audit(chain))) return false
    if (served.length > 0) this.#place.bases.noteFlush()
    for (const waiter of served) waiter.needsAudit = false
    return true
  }

  #isDone({ lastIndex, needsAudit, awaitsBases, request }: Waiter): boolean {
    const { uploader, bases } = this.#place
    const needsBases = awaitsBases && bases.isBusy && !bases.outage && !this.#context.closeDeadline.hasTimedOut
    if (needsAudit || needsBases || (request && !request.made)) return false
    return uploader.isBaseAudited && this.#isRestorable(lastIndex)
  }

  #noteFailure(error: Error): number {
    if (!this.#isLeading) return pauseMs.standby
    const { admission, local } = this.#context
    if (isArchiveConflict(error) && this.#conflict === undefined) this.#reportedMs = undefined
    this.#roundError = error
    this.#report(error)
    if (!isArchiveConflict(error)) {
      // Without the bucket, the end of a fence cannot be seen.
      if (this.#conflict === undefined && !this.#place.uploader.isFenced) admission.accept()
      this.#rejectAfterAttempt(error)
      return backoffMs(++this.#failuresInRow, backoff)
    }
    this.#conflict = error
    admission.refuse(error)
    local.keepFrom(Number.POSITIVE_INFINITY)
    this.#abortWork()
    for (const { takesOver, end } of this.#waiters) if (!takesOver) end(error)
    if (this.#waiters.size > 0) return 0
    // A member may meet the timeline of its cluster later: the founder begins it.
    return local.isMember ? pauseMs.standby : Number.POSITIVE_INFINITY
  }

  #noteBaseEnd(error: Error | undefined): void {
    if (error !== undefined) this.#report(error)
    if (error !== undefined && !this.#place.uploader.isCovered) this.#reject(error)
    for (const { request, end } of this.#waiters) if (error && request?.isBegun && !request.made) end(error)
    this.#wake()
  }

  #report(error: Error): void {
    this.#failures++
    if (this.#reportedMs !== undefined && timers.monotonicMs() - this.#reportedMs < reportMs) return
    this.#reportedMs = timers.monotonicMs()
    this.#context.emit('archive-error', { error })
  }

  #reject(error: Error, beforeRound = Number.POSITIVE_INFINITY): void {
    for (const waiter of this.#waiters) if (waiter.round < beforeRound) waiter.end(error)
  }

  // The caller of a base that is under way waits through an outage with it.
  #rejectAfterAttempt(error: Error): void {
    const { isTransferring } = this.#place.bases
    for (const { round, request, end } of this.#waiters)
      if (round < this.#round && !(isTransferring && request?.isBegun && !request.made)) end(error)
  }

  /** Resolves when a restore has all records that the log has at the call. Rejects if an attempt fails. */
  flush(): Promise<void> {
    return this.#wait({ needsAudit: true })
  }

  /** Like `flush`, with a base that begins after the call. With `takesOver`, it first ends a conflict. */
  async makeBase(incremental: boolean, takesOver = false): Promise<Backup> {
    const request: BaseRequest = { incremental }
    await this.#wait({ needsAudit: true, request, takesOver })
    return request.made as Backup
  }

  #wait(goal: Goal): Promise<void> {
    if (this.#isClosed) return Promise.reject(closed())
    if (!this.#isLeading) return Promise.reject(notLeading())
    if (this.#conflict !== undefined && !goal.takesOver) return Promise.reject(this.#conflict)
    const { lastIndex } = this.#context.local
    return new Promise((resolve, reject) => {
      const cancelKeepAlive = timers.after(Number.MAX_SAFE_INTEGER, noop, true)
      const waiter: Waiter = {
        round: this.#round,
        lastIndex,
        ...goal,
        end: (error) => {
          cancelKeepAlive()
          this.#waiters.delete(waiter)
          if (error === undefined) resolve()
          else reject(error)
        }
      }
      this.#waiters.add(waiter)
      this.#start()
      this.#wake()
    })
  }

  #isRestorable(index: number): boolean {
    const { isCovered, restorable } = this.#place.uploader
    return isCovered && restorable !== undefined && restorable.index >= index
  }

  // Resolves to the reason if it fails. It also waits for a base, because short processes would never complete one.
  // The timeout of `close` ends only that wait, because the archive may be the only copy that outlasts the machine.
  async #finish(): Promise<Error | undefined> {
    if (this.#isAsMarked && this.#waiters.size === 0) return undefined
    const { bucket, uploader } = this.#place
    const { settings, local, closeDeadline } = this.#context
    const hasNews = !uploader.isLogAudited || !this.#isRestorable(local.lastIndex)
    const limit = (ms: number, applies: () => boolean) => {
      const text = `The upload to ${bucket.url} took more than ${ms} ms.`
      return timers.after(ms, () => applies() && this.#reject(new VarveError('VARVE_BUCKET', text)), true)
    }
    const limits = [limit(settings.closeTimeoutMs, () => true), this.#isHurried && limit(handoverMs, this.#isHurried)]
    limits.push(closeDeadline.changes.listen(() => closeDeadline.hasTimedOut && this.#wake()))
    this.#finishing++
    try {
      await this.#wait({ needsAudit: hasNews && this.#isHurried?.() !== true, awaitsBases: true })
      return undefined
    } catch (error) {
      return error as Error
    } finally {
      this.#finishing--
      for (const cancel of limits) cancel?.()
    }
  }

  // The program has run out of work without closing the database. It may go on afterwards, so the database stays open.
  async #uploadAtExit(): Promise<void> {
    const { admission, local, emit } = this.#context
    // Later listeners of `beforeExit` may write, too.
    await undefined
    await admission.settled()
    const { bases } = this.#place
    const isNeeded = this.#hasUnsentWrites || (bases.isBusy && bases.outage === undefined)
    if (!isNeeded || this.#finishing > 0 || this.#conflict !== undefined || this.#exitUploadsLeft < 0) return
    const cause = this.#exitUploadsLeft-- > 0 ? await this.#finish() : endlessExit()
    if (cause === undefined || this.#isClosed) return
    this.#exitUploadsLeft = -1
    // A socket that is still connecting would keep the process alive.
    this.#abortWork(exiting)
    if (!isArchiveConflict(cause) && !this.#isRestorable(local.lastIndex))
      emit('archive-error', { error: this.#backlog('The program ended', cause) })
  }

  get #hasUnsentWrites(): boolean {
    const { lastIndex } = this.#context.local
    const { tail } = this.#place.uploader
    return lastIndex > this.#openedIndex ? !this.#isRestorable(lastIndex) : lastIndex > (tail?.last.index ?? lastIndex)
  }

  /**
   * Other processes cannot write while their owner closes. So it waits for the bucket beforehand, and then only briefly,
   * unless no process is left to upload the rest.
   */
  async prepareHandover(hasSuccessor: () => boolean): Promise<void> {
    this.#hasHandoverFailed = (await this.#finish()) !== undefined
    this.#isHurried = () => this.#hasHandoverFailed || hasSuccessor()
  }

  /** Uploads the rest within the time limit, and reports if that fails. REQUIRES: nothing is written any more. */
  async close(): Promise<void> {
    const { local } = this.#context
    // The function may read the database, which is closed for that.
    this.#urlOf = undefined
    this.#stopWatchingExit?.()
    const cause = await this.#finish()
    this.#isClosed = true
    this.#role.abort()
    this.#reject(closed())
    this.#wake()
    await this.#running
    await this.#place.bases.ended()
    this.#place.bucket.close()
    if (!cause || !this.#isLeading || isArchiveConflict(cause) || this.#isRestorable(local.lastIndex)) return
    this.#backlogCause = cause
    if (this.#isHurried === undefined || this.#hasHandoverFailed) this.reportBacklog()
  }

  /** Whether a handover has left writes that are not uploaded. The caller passes them on, or calls `reportBacklog`. */
  get hasBacklog(): boolean {
    return this.#backlogCause !== undefined
  }

  reportBacklog(): void {
    const cause = this.#backlogCause
    this.#backlogCause = undefined
    this.#context.emit('archive-error', { error: this.#backlog('The database was closed', cause) })
  }

  #backlog(event: string, cause: Error | undefined): VarveError {
    const what =
      this.#place.uploader.tail === undefined && this.#context.local.lastIndex <= this.#openedIndex
        ? 'could be checked; the next open uploads what it lacks'
        : 'had all writes; the next open uploads them'
    return new VarveError('VARVE_BUCKET', `${event} before its archive ${what}. ${cause?.message}`, { cause })
  }
}

const closed = (): VarveError => new VarveError('VARVE_CLOSED', 'The database is closed.')
const endlessExit = (): Error => new Error('A listener of beforeExit writes again and again. Close the database in it.')
const notLeading = (): VarveError =>
  new VarveError('VARVE_READ_ONLY', 'Only the leader of a cluster uploads to the archive.')
