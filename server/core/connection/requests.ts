// Requests: the decoded requests of a chunk of input, taken group by group. A group is a burst for the fast path, or
// consecutive requests that one job can execute. Those are usually all reads or all writes; execute/mixed-groups.ts says
// when a group has both. Requests are never reordered, so a client reads its own writes.
//
// For example, `GET a`, `GET b`, `INCR c`, `HSET d f 1`, `SELECT 1` are three groups on a single server: a burst of two
// GETs, a job of two writes, and SELECT alone, because it changes the meaning of the requests behind it.

import { assert } from '../../../lib/internal/base.ts'
import type { CommandRequest } from '../../base/protocol/description.ts'
import type { Reply } from '../../base/protocol/reply.ts'
import { type Decoded, ownCopies } from '../../base/protocol/request.ts'
import { type Burst, requestsOf } from '../../base/protocol/resp-bursts.ts'
import type { Caller } from '../commands/base/caller.ts'
import type { AdmittedRequest, ResolvedCommand } from '../commands/base/command.ts'
import { accept } from '../execute/accept.ts'
import { admitAlike, beginsRun } from '../execute/admit.ts'
import { AtomicSections } from '../execute/atomic-sections.ts'
import { joins, serve, standsAlone } from '../execute/dispatch.ts'
import { admitBurst } from '../execute/fast-path.ts'
import { asWrite, endsAtLastWrite, mayMix, mixes, sharesWait } from '../execute/mixed-groups.ts'
import { takeTransaction } from '../execute/transaction.ts'
import type { ActiveObservers } from '../services/observers.ts'
import {
  countTrailingReads,
  hasAcceptedWrite,
  hasPlainTransaction,
  hasWrite,
  isMulti,
  isOneTransaction,
  mayBeMixed,
  needsNoCommit
} from './lookahead.ts'

/** A SET burst up to this length joins the writes before it, which saves a batch. */
const joinedBurstMax = 16
/** Several atomic sections share a job up to this number of requests. */
const joinedSectionsMax = 64

/** Whether other clients are served after this request if it runs by itself. The fast path stores a plain SET at once. */
const endsTurn = ({ kind, name, args }: AdmittedRequest): boolean =>
  kind === 'write' && !(name === 'SET' && args.length === 2)

/**
 * Which wait the requests outside of atomic sections share by joining a mixed group.
 * - `nothing`: none, because writes do not wait.
 * - `commit`: that of the writes before them.
 * - `barrier`: that of later writes too, because a read would otherwise wait for a barrier of its own.
 * - `failed`: none, because the last mixed group has got no reply, or has ended before a read.
 */
export type Sharing = 'nothing' | 'commit' | 'barrier' | 'failed'

export class Requests {
  /** The pipeline of these requests is longer than their chunk. */
  readonly isInLongPipeline: boolean
  /** The time at which the first of them began to wait, or at which replies were last sent before their end. */
  unsentSinceMs: number | undefined
  readonly #decoded: Decoded[]
  readonly #caller: Caller
  readonly #language: 'resp' | 'line'
  #at = 0
  #isOwn = false
  /** Accepted requests that have not run yet, in order. They come before the decoded ones. */
  #ahead: AdmittedRequest[] = []
  /** The position of the next request within `#sections`. It has no meaning until `#sectionsFrom` has set both. */
  #position = 0
  #sections: AtomicSections | undefined
  /** The requests before this position could not run together with their section. */
  #dividedEnd = 0

  constructor(decoded: Decoded[], caller: Caller, language: 'resp' | 'line', isInLongPipeline = false) {
    this.isInLongPipeline = isInLongPipeline
    this.#decoded = decoded
    this.#caller = caller
    this.#language = language
  }

  get isAtEnd(): boolean {
    return this.#ahead.length === 0 && this.#at === this.#decoded.length
  }

  get next(): Decoded | AdmittedRequest | undefined {
    return this.#ahead[0] ?? this.#decoded[this.#at]
  }

  get rest(): readonly (Decoded | AdmittedRequest)[] {
    return [...this.#ahead, ...this.#decoded.slice(this.#at)]
  }

  /** Takes the burst that comes next, and returns its command. Undefined if the next requests have to be taken as a group. */
  takeBurst(sharing: Sharing): ResolvedCommand | undefined {
    const { next } = this
    if (next?.kind !== 'burst') return undefined
    const command = admitBurst(next, this.#caller)
    if (command === undefined || (this.#at + 1 < this.#decoded.length && this.#beginsMixed(next, sharing)))
      return undefined
    this.#at++
    this.#position += next.count - next.from
    return command
  }

  /**
   * Returns the mixed group that begins with the group that was just taken. If there is none, it returns that group, or its
   * part before an atomic section. A group that only shares a wait ends at `sharingMax` requests.
   */
  mix(group: AdmittedRequest[], countMax: number, sharing: Sharing, sharingMax: number): AdmittedRequest[] {
    const first = group[0] as AdmittedRequest
    const isRead = first.kind === 'read'
    if (this.isAtEnd || !(isRead || first.kind === 'write' || isMulti(first)) || !mayMix(this.#caller)) return group
    if (isMulti(first)) return this.#beginTransaction(group, sharing)
    const sections = this.#sectionsFrom(group)
    let count = sharing === 'barrier' || (sharing === 'commit' && !isRead) ? this.#countSharing(group, sharingMax) : 0
    if (this.#isWithinSection(this.#position + count)) {
      // A read is cheaper outside of a mixed group. And after a failure, only the section itself is worth another try.
      const before = sections.startOf(this.#position) - (this.#position - group.length)
      if (count === 0 && before > 0 && (isRead || sharing === 'failed')) return this.#shortened(group, before)
      count = this.#countInSections(group, count, countMax)
    }
    if (count === 0 || (isRead && !this.#ahead.slice(0, count).some(({ kind }) => kind === 'write'))) return group
    this.#position += count
    return [...group, ...this.#ahead.splice(0, count)].map(asWrite)
  }

  /** The atomic section that comes next cannot run as one group. With `refusal`, its writes get that reply. */
  divideSection(refusal?: Reply): void {
    const end = this.#sectionsFrom([]).endOf(this.#position)
    this.#dividedEnd = end
    if (refusal === undefined) return
    this.#ahead = this.#ahead.map((request, i) =>
      i < end - this.#position && request.kind === 'write' ? { ...request, kind: 'answered', reply: refusal } : request
    )
  }

  /** `taken` are the requests that were taken last. The sections are searched once, and only if a chunk has several groups. */
  #sectionsFrom(taken: readonly AdmittedRequest[]): AtomicSections {
    if (this.#sections === undefined) {
      this.#sections = AtomicSections.of([...taken, ...this.rest], this.#caller, this.isInLongPipeline)
      this.#position = taken.length
    }
    return this.#sections
  }

  /** Whether a group that ends at this position would divide an atomic section. */
  #isWithinSection(position: number): boolean {
    return position > this.#dividedEnd && (this.#sections as AtomicSections).continuesAt(position)
  }

  /** Whether the burst that comes next belongs to an atomic section, or is short and can share the wait of a later write. */
  #beginsMixed(burst: Burst, sharing: Sharing): boolean {
    if (!mayMix(this.#caller)) return false
    const waits = sharing === 'barrier' || (sharing === 'commit' && burst.name === 'SET')
    if (waits && mayBeMixed(burst) && this.#hasWriteFrom(this.#at + 1)) return true
    this.#sectionsFrom([])
    return this.#isWithinSection(this.#position + burst.count - burst.from)
  }

  /** Returns the group of a MULTI. It is answered already if its transaction may begin a mixed group. */
  #beginTransaction(group: AdmittedRequest[], sharing: Sharing): AdmittedRequest[] {
    if (sharing === 'nothing' || sharing === 'failed') {
      if (isOneTransaction(this.#decoded, this.#at)) return group
      this.#sectionsFrom(group)
      if (!this.#isWithinSection(this.#position)) return group
    }
    this.#ahead = group
    this.#acceptTransaction()
    return this.#ahead.splice(0, 1)
  }

  #shortened(group: AdmittedRequest[], length: number): AdmittedRequest[] {
    this.putBack(group.splice(length))
    return group
  }

  /**
   * Accepts the requests up to the end of the section, after `from` that have joined the group already. Short sections that
   * follow join too, because each job takes a turn. Returns the number of all that can join.
   *
   * A long pipeline must not delay other clients more than it would without sections. So its job ends with the first section
   * that has a write for which `endsTurn` holds, unless each job waits for a sync or a commit.
   */
  #countInSections(group: readonly AdmittedRequest[], from: number, countMax: number): number {
    const caller = this.#caller
    const first = group[0] as AdmittedRequest
    if (!group.every((request) => mixes(first, request, caller))) return from
    const sections = this.#sections as AtomicSections
    const start = this.#position - group.length
    const end = sections.lastEnd(sections.endOf(this.#position + from), start + joinedSectionsMax)
    const observers = caller.server.observers.activeFor(caller)
    const joinedMax = Math.min(end, start + countMax) - this.#position
    let count = from
    const yields = this.isInLongPipeline && caller.server.store.isAlwaysSynced !== true
    for (let isLast = yields && group.some(endsTurn); count < joinedMax; count++) {
      if (isLast && !sections.continuesAt(this.#position + count)) break
      const next = this.#acceptedAt(count, observers)
      if (!mixes(first, next, caller)) break
      isLast ||= yields && endsTurn(next)
    }
    return count
  }

  /** Accepts the requests that can share the wait of the group's writes, or of later ones. Returns their number. */
  #countSharing(group: readonly AdmittedRequest[], countMax: number): number {
    const caller = this.#caller
    const ahead = this.#ahead
    const first = group[0] as AdmittedRequest
    const isRead = first.kind === 'read'
    if (isRead && !this.#hasWriteFrom(this.#at)) return 0
    if (!group.every((request) => sharesWait(first, request, caller))) return 0
    const observers = caller.server.observers.activeFor(caller)
    const endsEarly = endsAtLastWrite(caller)
    // A burst that is accepted loses the fast path.
    const trailing = endsEarly ? countTrailingReads(this.#decoded, this.#at, caller) : 0
    let count = 0
    for (; group.length + count < countMax; count++) {
      if (count === ahead.length) {
        if (this.#at >= this.#decoded.length - trailing) break
        const next = this.#decoded[this.#at] as Decoded
        if (next.kind === 'burst' && !mayBeMixed(next)) break
      }
      if (!sharesWait(first, this.#acceptedAt(count, observers), caller)) break
    }
    while (endsEarly && count > 0 && needsNoCommit(ahead[count - 1] as AdmittedRequest)) count--
    return isRead && !ahead.slice(0, count).some(({ kind }) => kind === 'write') ? 0 : count
  }

  /** The request that follows this many accepted ones. It is accepted if necessary, and a MULTI together with its transaction. */
  #acceptedAt(index: number, observers: ActiveObservers): AdmittedRequest {
    if (index === this.#ahead.length) this.#accept(observers)
    if (isMulti(this.#ahead[index] as AdmittedRequest)) this.#acceptTransaction()
    return this.#ahead[index] as AdmittedRequest
  }

  /** Takes the longest group that begins with the next request. */
  take(readsMax: number, writesMax: number): AdmittedRequest[] {
    assert(!this.isAtEnd, 'there is no further request')
    const observers = this.#caller.server.observers.activeFor(this.#caller)
    const group = this.#ahead
    let count = 0
    for (let countMax = 1; count < countMax; count++) {
      if (count === group.length && count > 0 && !this.#mayJoin(group[0] as AdmittedRequest)) break
      const isNew = count === group.length
      const request = isNew ? this.#accept(observers) : (group[count] as AdmittedRequest)
      if (count > 0 && !joins(group[0] as AdmittedRequest, request)) break
      if (count === 0 && !standsAlone(request)) countMax = request.kind === 'read' ? readsMax : writesMax
      if (isNew && observers.admitted.length === 0) count += this.#acceptRun(request, countMax - count - 1)
    }
    this.#ahead = count === group.length ? [] : group.splice(count)
    this.#position += count
    return group
  }

  /** The next requests, except bursts of SETs. It takes none. */
  peek(countMax: number): CommandRequest[] {
    if (this.#language === 'line') return []
    const found: CommandRequest[] = this.#ahead.slice(0, countMax)
    for (let at = this.#at; at < this.#decoded.length && found.length < countMax; at++) {
      const item = this.#decoded[at] as Decoded
      if (item.kind === 'request') found.push(item)
      else if (item.kind === 'burst' && item.name === 'GET')
        found.push(...requestsOf({ ...item, count: Math.min(item.count, item.from + countMax - found.length) }))
    }
    return found
  }

  /** Drops the requests that are taken, and copies the bytes of the others, so that no shared buffer is kept. */
  own(): void {
    if (this.#isOwn) return
    this.#isOwn = true
    const rest = this.#decoded
      .slice(this.#at)
      .flatMap<Decoded>((item) => (item.kind === 'burst' ? requestsOf(item) : item))
    this.#decoded.length = this.#at = 0
    for (const item of rest)
      this.#decoded.push(item.kind === 'request' ? { ...item, args: ownCopies(item.args) } : item)
  }

  /** Returns requests that did not run; they come next. */
  putBack(requests: readonly AdmittedRequest[]): void {
    this.#position -= requests.length
    this.#ahead = [...requests.map((request) => request.original ?? request), ...this.#ahead]
  }

  /** Returns the rest of the burst that was taken last. Its first `singles` requests leave the burst. */
  putBackBurst(burst: Burst, singles = 0): void {
    this.#position -= burst.count - burst.from
    if (singles === 0) this.#decoded[--this.#at] = burst
    else {
      const end = Math.min(burst.from + singles, burst.count)
      const rest = end < burst.count ? [{ ...burst, from: end }] : []
      this.#decoded.splice(--this.#at, 1, ...requestsOf({ ...burst, count: end }), ...rest)
    }
  }

  /** Accepts up to this many requests that have the same command as the one that was just accepted. Returns their number. */
  #acceptRun(first: AdmittedRequest, countMax: number): number {
    const decoded = this.#decoded
    const ahead = this.#ahead
    const start = this.#at
    const { access } = this.#caller
    const end = Math.min(decoded.length, start + countMax)
    if (start === end || !beginsRun(first, this.#caller)) return 0
    let at = start
    for (; at < end; at++) {
      const sent = decoded[at] as Decoded
      const request = sent.kind === 'request' && sent.name === first.name ? admitAlike(first, sent, access) : undefined
      if (request === undefined) break
      ahead[ahead.length] = request
    }
    this.#at = at
    return at - start
  }

  /** Whether a write follows among the accepted requests, or the decoded ones from this position on. */
  #hasWriteFrom(start: number): boolean {
    return hasAcceptedWrite(this.#ahead) || hasWrite(this.#decoded, start, this.#caller)
  }

  /**
   * If the last accepted request is the MULTI of a transaction that can join a mixed group, this answers it, and accepts the
   * requests up to EXEC.
   */
  #acceptTransaction(): void {
    const caller = this.#caller
    const ahead = this.#ahead
    if (!hasPlainTransaction(this.#decoded, this.#at, caller)) return
    const multi = ahead.pop() as AdmittedRequest
    const [reply] = serve(multi, caller) as Reply[]
    ahead.push({ ...multi, kind: 'answered', reply })
    const observers = caller.server.observers.activeFor(caller)
    let last = this.#accept(observers)
    while (last.name !== 'EXEC') last = this.#accept(observers)
    if (last.kind === 'serve') ahead[ahead.length - 1] = takeTransaction(last, caller)
  }

  #mayJoin({ kind }: AdmittedRequest): boolean {
    const next = this.#decoded[this.#at]
    if (next?.kind !== 'burst') return next !== undefined
    return (
      (kind === 'write' && next.name === 'SET' && next.count - next.from <= joinedBurstMax) ||
      admitBurst(next, this.#caller) === undefined
    )
  }

  #accept(observers: ActiveObservers): AdmittedRequest {
    const decoded = this.#decoded[this.#at] as Decoded
    if (decoded.kind === 'burst') {
      this.#decoded.splice(this.#at, 1, ...requestsOf(decoded))
      return this.#accept(observers)
    }
    this.#at++
    const request = accept(decoded, this.#caller, this.#language, observers)
    this.#ahead[this.#ahead.length] = request
    return request
  }
}
