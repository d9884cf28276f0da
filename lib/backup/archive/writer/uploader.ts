// Uploader: appends the local log to the chain of an archive, one log object at a time.
//
// It relies on nothing that is stored locally. At the start, after a failure, and when the name of its log object is taken, it reads the
// end of the chain. If that belongs to its own history, it continues there. This covers a restart, a request that
// arrived late, and the log objects of a former leader.
//
// If log objects are lost, it continues after them, and a new base makes them unnecessary. A number that was used twice
// could join a base with the wrong log.

import { isKeyError, VarveError } from '../../../base/errors.ts'
import { timers } from '../../../base/timers.ts'
import { isInHistory, pointAt } from '../../../engine/tree/lineage.ts'
import { isColdClass } from '../../buckets/cold.ts'
import { Cancellation } from '../../copies/cancellation.ts'
import { type Catalogue, decodeCatalogue } from '../../copies/catalogue.ts'
import type { Keyring } from '../../copies/keyring.ts'
import type { KnownTables } from '../../copies/repository/catalogue-cache.ts'
import { catalogueName } from '../../copies/repository/repository.ts'
import { type Chain, damagedMax, isDamagedOrCold, unlessDamagedOrCold } from '../log/chain.ts'
import { following, type Link, type LogObjectHeader, type LogSize, type Position } from '../log/log-object.ts'
import { freeIfLong } from '../log/sealing.ts'
import type { Admission } from './admission.ts'
import { Audit, stampOf } from './audit.ts'
import { FenceWait, fenced, isInviting } from './fence.ts'
import { Lag } from './lag.ts'
import type { LocalLog } from './local-log.ts'
import { checkSuccessor, conflict, startOf } from './succession.ts'
import { takenBack, Writers, type WritersContext } from './writers.ts'

export interface UploaderContext extends WritersContext {
  /** Whole milliseconds since 1970. */
  readonly clock: () => number
  /** Has the key of the database, if there is one. */
  readonly keyring: Keyring
  readonly admission: Admission
  /** @see LogObjectHeader.nextMs */
  readonly nextMs: () => number | undefined
  readonly identity: () => Promise<string>
  /**
   * Rejects with VARVE_ENCRYPTION_KEY if the database must not write in plain text after an end of the chain that is
   * encrypted, plain, or undefined in an empty archive.
   */
  readonly checkKey: (chain: Chain, isEncrypted: boolean | undefined) => Promise<void>
  /** Some moments cannot be restored. The upload goes on. */
  readonly onLoss: (error: VarveError) => void
  readonly onTakenBack: (error: VarveError) => void
  /** @see ArchivingCluster.catchUp */
  readonly catchUp: () => Promise<unknown> | undefined
}

/**
 * How often the end of the chain is checked, so that a writer notices another one and a follower's status stays current.
 * These requests and the audits make up most of what an idle archive costs.
 */
const checkMs = { writer: 120_000, idleFollower: 3_600_000 } as const

export class Uploader {
  readonly #context: UploaderContext
  readonly #fence = new FenceWait(() => this.#context.clock())
  readonly #openedMs: number
  readonly counts = { chunks: 0, bytes: 0, gaps: 0, losses: 0 }
  readonly #audit = new Audit()
  /** The last known log object of this database's lineage. */
  #tail: Link | undefined
  /** When `#tail` was found to be the end of the chain; undefined if that is in doubt. */
  #checkedMs: number | undefined
  #followAtMs = 0
  #base = 0
  /** How the tail was listed when it was last read. */
  #stamp: string | undefined
  #logSize: LogSize | undefined
  /** The tail and the base at the last audit. */
  #audited: { readonly number: number; readonly base: number } | undefined
  /** The last known log object that the key of this database does not open. */
  #otherKeyNumber = 0
  #lacksKey = false
  #hasLooked = false
  #damage: VarveError | undefined
  #restorable: Position | undefined
  readonly #lag: Lag
  readonly writers: Writers

  constructor(context: UploaderContext) {
    this.#context = context
    this.#openedMs = context.clock()
    this.writers = new Writers(context)
    this.#lag = new Lag(context.local.end)
  }

  get tail(): Link | undefined {
    return this.#tail
  }

  /** Whether the bucket has shown anything of the archive. */
  get hasLooked(): boolean {
    return this.#hasLooked || this.#tail !== undefined
  }

  get isAttached(): boolean {
    return this.#checkedMs !== undefined
  }

  get isFenced(): boolean {
    return this.#context.admission.refusal !== undefined && this.#fence.isRunning
  }

  /** The number of the newest base backup; 0 if there is none. */
  get base(): number {
    return this.#base
  }

  /** The tables of the base that was audited last. */
  get baseTables(): KnownTables | undefined {
    return this.#audit.catalogue?.tables
  }

  /** Whether the log leads from a base, or from an empty database, to the tail. */
  get isCovered(): boolean {
    return this.#tail !== undefined && this.#base >= this.#tail.basesFrom && this.#damage === undefined
  }

  /** Whether a restore of the newest moment needs another key than that of this database. A new base ends that. */
  get needsOtherKey(): boolean {
    if (!this.isBaseAudited || this.#base === 0) return false
    return this.#otherKeyNumber >= this.#base || !this.#context.keyring.accepts(this.#audit.catalogue?.wrapped)
  }

  #noteKeyOf({ number, key }: Link): void {
    if (!this.#context.keyring.accepts(key)) this.#otherKeyNumber = number
  }

  /** Whether the last look at the archive has shown that this database needs a key to write to it. */
  get lacksKey(): boolean {
    return this.#lacksKey
  }

  // Runs before a log object follows one that this database has not written.
  async #checkKey(chain: Chain, end: Pick<Link, 'key'> | undefined): Promise<void> {
    try {
      await this.#context.checkKey(chain, end && end.key !== undefined)
      this.#lacksKey = false
    } catch (error) {
      if (isKeyError(error) && error.key === 'storage') this.#lacksKey = true
      throw error
    }
  }

  /** Why the last audit has failed. */
  get damage(): VarveError | undefined {
    return this.#damage
  }

  /** Whether an audit has run since this database became the writer. */
  get hasAudited(): boolean {
    return this.#audited !== undefined
  }

  get isBaseAudited(): boolean {
    return this.#audited?.base === this.#base
  }

  get isLogAudited(): boolean {
    return this.#audited?.number === this.#tail?.number
  }

  /** Another member may have written since, so what this one has seen of the archive is out of date. */
  noteRoleChange(): void {
    this.writers.noteRoleChange()
    this.#audited = this.#damage = this.#checkedMs = undefined
  }

  get restorable(): Position | undefined {
    return this.#restorable
  }

  /** Each call makes later results more exact. */
  measureLagMs(end = this.#context.local.end): number {
    return this.#lag.measureMs(end, this.#restorable)
  }

  /** The mark (mark.ts) shows that a restore has the log up to here. */
  noteMarked(position: Position): void {
    this.#restorable = position
  }

  noteBase(number: number): void {
    this.#base = Math.max(this.#base, number)
    if (this.#tail !== undefined) this.#reach(this.#tail)
  }

  #reach(tail: Link): void {
    this.#tail = tail
    this.#noteKeyOf(tail)
    this.#context.local.keepFrom(tail.last.index + 1)
    if (!this.isCovered) return
    this.#restorable = tail.last
  }

  /** For a member that does not lead: releases the records that the leader has uploaded. */
  async follow(chain: Chain): Promise<void> {
    this.#checkedMs = undefined
    const isUploaded = this.#restorable !== undefined && this.#restorable.index >= this.#context.local.end.index
    if (isUploaded && timers.monotonicMs() < this.#followAtMs) return
    const tail = await this.#readEnd(chain)
    this.#followAtMs = timers.monotonicMs() + checkMs.idleFollower
    if (tail === undefined) return
    const { lineage, version } = this.#context.local
    this.writers.noteFollowed(tail)
    if (tail.lineage.line === lineage.line) {
      this.#reach(tail)
      await this.#checkKey(chain, tail)
    }
    // The writer of the archive has become this member. The leader may not know that.
    else if (tail.lineage.line === version.lineage?.line) await this.#begin(chain, tail)
  }

  async #begin(chain: Chain, tail: Link | undefined): Promise<boolean> {
    const { local, clock, identity } = this.#context
    const database = await identity()
    if (tail !== undefined && this.#tail !== undefined) throw conflict(chain, 'replaced')
    if (tail !== undefined) await checkSuccessor(chain, tail, local, database)
    await this.#checkKey(chain, tail)
    const start = await startOf(tail, local, { database, openedMs: this.#openedMs, nowMs: clock() })
    return this.#append(chain, start, undefined, tail)
  }

  async #readEnd(chain: Chain): Promise<Link | undefined> {
    this.#checkedMs = undefined
    const known = this.#tail?.number
    const { number, base } = await chain.findEnd(known)
    this.#hasLooked = true
    if (!this.hasAudited) this.#base = base
    if (known === undefined || number < known) this.#tail = this.#restorable = this.#logSize = undefined
    if (number < this.#otherKeyNumber) this.#otherKeyNumber = 0
    const tail = number === 0 ? undefined : await chain.readLast(number)
    if (!this.hasAudited) this.#logSize = tail?.logSize
    this.writers.noteEnd(tail)
    return tail
  }

  // The known tail stays the end if it is lost or unreadable, unless another writer has used the archive since.
  async #confirmEnd(chain: Chain, known: Link): Promise<Link | undefined> {
    const { local } = this.#context
    this.#checkedMs = undefined
    const last = (await chain.lastFrom(known.number)) ?? (await chain.lastFrom(await chain.newestBase()))
    if (last !== undefined && last.number > known.number) return this.#readEnd(chain)
    if (last?.number === known.number && stampOf(last) === this.#stamp) return known
    const found = last && (await chain.read(last.number).catch(unlessDamagedOrCold))?.link
    if (last !== undefined && found?.checksum === known.checksum) {
      this.#stamp = stampOf(last)
      return known
    }
    if (this.#damage === undefined) this.#audit.expire()
    if (found === undefined) return known
    const isEarlier = found.number < known.number && found.kind !== 'seal' && found.lineage.line === known.lineage.line
    return isEarlier && (await local.has(found)) ? known : found
  }

  // Appends a gap if the end of the chain cannot be read. `cause` tells why.
  async #resumeAfterLoss(chain: Chain, cause: VarveError): Promise<Link | undefined> {
    const lacksLog = cause.code === 'VARVE_INVALID_ARGUMENT'
    const { local, clock, identity } = this.#context
    const lost = lacksLog || isDamagedOrCold(cause) ? await findLostEnd(chain, local) : undefined
    if (lost === undefined) throw cause
    await this.#checkKey(chain, lost)
    this.writers.noteEnd(lost.link)
    const database = await identity()
    const number = lost.number + 1
    const nowMs = clock()
    const end = local.end
    const start = await startOf(undefined, local, { database, openedMs: nowMs, nowMs })
    await local.sync(end.index)
    this.#logSize = undefined
    const stretch = { number, timeMs: nowMs, sequence: end.sequence }
    const gap = { number, kind: 'gap', series: lost.series, stretch, basesFrom: number } as const
    const header = { ...start, ...local.describe(end.sequence, end), ...gap }
    if (!(await this.#append(chain, header, undefined, lost.link))) throw cause
    const withoutAdvice = cause.cause instanceof VarveError ? cause.cause : cause
    this.#noteDamage(chain, lacksLog ? chain.damage(lost.number, 'is missing') : withoutAdvice)
    return this.#tail
  }

  isAuditDue(chain: Chain, isBusy: boolean): boolean {
    return !this.isBaseAudited || this.#audit.isDue(chain, isBusy)
  }

  /** Resolves to false if the archive has changed meanwhile, so that it has to be repeated. REQUIRES: `isAttached`. */
  async audit(chain: Chain): Promise<boolean> {
    const tail = this.#tail as Link
    const knownBase = this.#base
    const { base, endsAtTail, damage, size } = await this.#audit.run(chain, tail, knownBase, this.#logSize)
    // What looks like damage may be the work of another writer.
    this.#checkedMs = endsAtTail && damage === undefined ? timers.monotonicMs() : undefined
    if (!(await this.attach(chain)) || this.#tail?.checksum !== tail.checksum || this.#base !== knownBase) {
      this.#audit.expire()
      return false
    }
    this.#base = base
    this.#audited = { number: tail.number, base }
    if (damage !== undefined) this.#noteDamage(chain, damage)
    else if (size !== undefined) [this.#damage, this.#logSize] = [undefined, size]
    this.#reach(tail)
    return true
  }

  #noteDamage({ bucket }: Chain, cause: VarveError): void {
    const isNew = this.#damage === undefined
    const text = `The archive ${bucket.url} is damaged, so a new base backup follows. ${cause.message}`
    this.#damage = new VarveError('VARVE_CORRUPTION', text, { cause, file: cause.file })
    this.#restorable = undefined
    if (!isNew) return
    this.counts.losses++
    this.#context.onLoss(this.#damage)
  }

  /** Finds the place at which the upload continues. Resolves to false if that has to be tried again. */
  async attach(chain: Chain): Promise<boolean> {
    if (this.#checkedMs !== undefined && timers.monotonicMs() - this.#checkedMs < checkMs.writer) return true
    const { local } = this.#context
    const tail = await (this.#tail !== undefined && this.hasAudited
      ? this.#confirmEnd(chain, this.#tail)
      : this.#readEnd(chain).catch((error: VarveError) => this.#resumeAfterLoss(chain, error)))
    if (tail?.lineage.line !== local.lineage.line) {
      if (!(await this.#begin(chain, tail))) return false
    } else {
      if (this.#fence.holds(chain, tail, this.#tail === undefined)) return this.#giveWay(chain, tail)
      if (local.isUnapplied(tail.last.index)) return false
      if (local.isMember && tail.last.index > local.end.index && tail.last.term > local.end.term) {
        await this.#catchUp(chain)
      }
      if (!(await this.writers.mayContinue(tail))) return this.#answerCopy(chain, tail)
      this.writers.noteShared(tail)
      this.#reach(tail)
      await this.#checkKey(chain, tail)
    }
    this.#checkedMs = timers.monotonicMs()
    this.#context.admission.accept()
    return true
  }

  // A restore is about to take the archive over.
  async #giveWay(chain: Chain, fence: Link): Promise<false> {
    const { admission, local } = this.#context
    const refusal = admission.refusal ?? fenced(chain)
    if (refusal !== admission.refusal) void this.#acceptAfterFence(chain, refusal)
    if (isInviting(fence) && (await this.writers.mayContinue(fence))) {
      await admission.refuseFurther(refusal)
      await this.#checkKey(chain, fence)
      this.#reach(fence)
      if (fence.last.index < local.lastIndex) await this.upload(chain)
    }
    admission.refuse(refusal)
    await this.#fence.pause(chain)
    return false
  }

  // A request to a silent bucket takes minutes to fail, and an outage stops no write.
  async #acceptAfterFence(chain: Chain, refusal: VarveError): Promise<void> {
    const { admission } = this.#context
    if ((await this.#fence.expiry(chain)) && admission.refusal === refusal) admission.accept()
  }

  /** Begins a timeline after whatever the archive has. Resolves to false if the other writer has uploaded first. */
  async takeOver(chain: Chain): Promise<boolean> {
    const { local, clock, identity } = this.#context
    this.#audited = this.#damage = this.#restorable = undefined
    const tail = await this.#readEnd(chain)
    this.#logSize = undefined
    await this.#checkKey(chain, tail)
    const isOfCopy = tail?.lineage.line === local.lineage.line && !(await local.has(tail))
    const writer = isOfCopy ? this.writers.evicting(tail) : undefined
    const nowMs = clock()
    const start = await startOf(tail, local, { database: await identity(), openedMs: nowMs, nowMs })
    return this.#append(chain, { ...start, writer, takenOver: start.series }, undefined, tail)
  }

  // Afterwards a member has the entries of a later leader, unless that one leads a copy of the cluster.
  async #catchUp({ bucket, signal }: Chain): Promise<void> {
    const caughtUp = this.#context.catchUp()?.then(
      () => true,
      () => false
    )
    if (caughtUp === undefined || !(await new Cancellation('The upload', signal).race(caughtUp)))
      throw new VarveError('VARVE_BUCKET', `The archive ${bucket.url} has entries of a later leader.`)
  }

  // Another copy of this directory has continued the timeline.
  async #answerCopy(chain: Chain, tail: Link): Promise<false> {
    const { local, clock, identity, onTakenBack } = this.#context
    const writer = await this.writers.answerTo(chain, tail)
    if (writer !== undefined) await this.#checkKey(chain, tail)
    const nowMs = clock()
    if (writer?.evicted?.number !== tail.number) {
      if (writer && (await chain.create({ ...following(tail, 'base', nowMs), writer })) === undefined) return false
      this.writers.noteLost()
      throw conflict(chain, 'diverged')
    }
    const start = await startOf(tail, local, { database: await identity(), openedMs: nowMs, nowMs })
    this.#audited = this.#restorable = this.#logSize = undefined
    if (await this.#append(chain, { ...start, writer }, undefined, tail)) onTakenBack(takenBack(chain, tail))
    return false
  }

  /** Uploads at most one log object. Resolves to whether that had all records. REQUIRES: `isAttached`. */
  async upload(chain: Chain): Promise<boolean> {
    const { local, clock } = this.#context
    const tail = this.#tail as Link
    const firstIndex = tail.last.index + 1
    const { lastIndex } = local
    if (firstIndex > lastIndex) return true
    this.measureLagMs()
    await local.sync(lastIndex)
    const packed = await local.pack(firstIndex, lastIndex)
    if (packed === undefined) return this.#skip(chain, tail)
    const { bytes, last, bodyCrc, contentsCrc, contentsBytes, firstTimeMs } = packed
    if (this.isCovered) this.#lag.noteOldest(firstIndex, this.#openedMs - firstTimeMs)
    const header = {
      ...following(tail, 'records', clock()),
      ...local.describe(tail.last.sequence, last),
      logBytes: tail.logBytes + contentsBytes,
      nextMs: isInviting(tail) && last.index === lastIndex ? undefined : this.#context.nextMs(),
      records: { firstIndex, bodyCrc, contentsCrc }
    }
    return (await this.#append(chain, header, bytes)) && last.index === lastIndex
  }

  // The records that the log still has are skipped, too, because no base leads to them.
  async #skip(chain: Chain, tail: Link): Promise<boolean> {
    const { local, clock, onLoss } = this.#context
    const { end } = local
    await local.sync(end.index)
    const gap = { ...following(tail, 'gap', clock()), ...local.describe(end.sequence, end) }
    const stretch = { number: gap.number, timeMs: gap.createdMs, sequence: end.sequence }
    if (!(await this.#append(chain, { ...gap, stretch, basesFrom: gap.number }))) return false
    this.counts.gaps++
    const text =
      `The archive ${chain.bucket.url} has a gap after sequence ${tail.last.sequence}, because the local log was ` +
      'shortened before its upload. A new base backup follows; the moments until then cannot be restored.'
    onLoss(new VarveError('VARVE_HISTORY_GONE', text))
    return true
  }

  /**
   * Resolves to the number for a new base, or to undefined if the chain has grown. A requested base ends a dispute.
   * REQUIRES: `isAttached`.
   */
  async announce(chain: Chain, isRequested: boolean): Promise<number | undefined> {
    const header = following(this.#tail as Link, 'base', this.#context.clock())
    const writer = isRequested && this.writers.isDisputed(header) ? this.writers.own : header.writer
    const announcement = { ...header, writer, announced: header.number, announcedMs: header.createdMs, logBytes: 0 }
    return (await this.#append(chain, announcement)) ? header.number : undefined
  }

  async #append(chain: Chain, header: LogObjectHeader, packed?: Buffer, before = this.#tail): Promise<boolean> {
    const checkedMs = this.#checkedMs
    this.#checkedMs = undefined
    const logSize = this.#logSize
    const writer = this.writers.notesFor(header)
    const created = await chain.create(this.#context.local.dates.addTo({ ...header, logSize, writer }, before), packed)
    if (created === undefined) return false
    if (logSize?.last === header.number - 1)
      this.#logSize = { ...logSize, last: header.number, bytes: logSize.bytes + created.bytes.length }
    this.#checkedMs = checkedMs
    this.counts.chunks++
    this.counts.bytes += created.bytes.length
    freeIfLong(created.bytes)
    if (before !== undefined) this.#noteKeyOf(before)
    this.writers.noteCreated(created.link)
    this.#reach(created.link)
    return true
  }
}

interface LostEnd {
  /** The highest number that is known to be used. */
  readonly number: number
  readonly series: number
  /** The last readable log object since the newest base, if there is one. */
  readonly link?: Link
  /** The wrapped key of that log object, or else of the base. */
  readonly key: string | undefined
}

/**
 * Decides whether a starting writer may continue an archive whose last log objects are missing, damaged or cold. The
 * newest object that is still readable has to come from its own history. Resolves to undefined if nothing shows that
 * the archive belongs to this database, or if its end is readable.
 */
async function findLostEnd(chain: Chain, local: LocalLog): Promise<LostEnd | undefined> {
  const base = await chain.newestBase()
  const listed = await Array.fromAsync(chain.list(base))
  const number = listed.at(-1)?.number ?? base
  const candidates = listed.filter(({ bytes, storageClass }) => bytes > 0 && !isColdClass(storageClass))
  for (const one of candidates.slice(-damagedMax).reverse()) {
    const link = (await chain.read(one.number).catch(unlessDamagedOrCold))?.link
    if (link === undefined) continue
    // The log object after a fence is usually the start of a successor.
    const isOwn = link.kind !== 'seal' && link.lineage.line === local.lineage.line && (await local.has(link))
    return isOwn && link.number < number ? { number, series: link.series, link, key: link.key } : undefined
  }
  if (base === 0 || candidates.length > damagedMax) return undefined
  const catalogue = await readCatalogue(chain, base).catch(unlessDamagedOrCold)
  if (catalogue?.timeline?.line !== local.lineage.line) return undefined
  const { timeline, lineage, flushed } = catalogue
  const point = pointAt({ line: timeline.line, sessions: lineage?.sessions ?? [] }, flushed.sequence)
  const isOwn = flushed.index <= local.end.index && isInHistory(point, local.lineage, local.end.sequence)
  return isOwn ? { number, series: timeline.series, key: catalogue.sealed?.wrapped } : undefined
}

async function readCatalogue({ bucket, signal }: Chain, id: number): Promise<Catalogue | undefined> {
  const bytes = await bucket.get(catalogueName(id), { signal })
  return bytes && decodeCatalogue(bucket.urlOf(catalogueName(id)), bytes)
}
