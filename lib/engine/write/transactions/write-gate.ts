// WriteGate: lets a transaction succeed although plain writes keep changing what it reads (contest.ts). During its
// *hold*, the writes that meet its reads wait at the gate. Its *own* writes pass: those that the function of the
// transaction makes, through `db` or a nested transaction. If these waited too, the function would wait for itself.
//
// 1. All calls that wait form one queue. Any later write joins it, so the log keeps the order of the calls. So does a
//    read of a key that has a waiting write.
// 2. Such a call waits only for `behindMs`, and then *forces* the queue through the gate. A call that cannot wait, such
//    as `getSync` or `iterator`, does so at once. The attempt will then fail, so it stops no further writes.
// 3. A write that meets the reads is not answered before the hold ends, even if it was forced. So a loop that awaits its
//    writes cannot disturb the next attempt.
// 4. A hold is limited in time.
//
// An AsyncLocalStorage tells own writes from others. It slows down all promises of the process, so it is enabled only
// during a watched attempt. Likewise BlockedWrites has the gate only while it is in use.

import { AsyncLocalStorage, AsyncResource } from 'node:async_hooks'
import type { Cancel } from '../../../base/clock.ts'
import { timers } from '../../../base/timers.ts'
import type { Batch } from '../../../bytes/batch.ts'
import type { Bounds } from '../../read/bounds.ts'
import type { Turn } from '../../read/turn.ts'
import type { Blockable, Target } from '../claims.ts'
import type { LongHolds } from './long-holds.ts'
import { type RecentReads, type Write, writesOfPayload, writesOfTarget } from './recent-reads.ts'
import { WrittenKeys } from './written-keys.ts'

/** Adds the keys of a call. */
type Describe = (keys: WrittenKeys) => void

/** @internal */
export type Note = (describe: Describe) => void

/** @internal */
export interface HoldOptions {
  readonly reads: RecentReads
  readonly msMax: number
  /** For how long a call waits that does not meet the reads for certain. */
  readonly behindMs: number
  /** Whether the writes wait too that only may meet the reads. */
  readonly stopsUncertain: boolean
}

/** @internal */
export interface Hold extends HoldOptions {
  readonly end: () => void
  readonly ended: Promise<void>
  hasEnded: boolean
  /** Whether writes that meet the reads were forced through the gate during the latest attempt. */
  wasForced: boolean
  /** The own writes of the latest attempt. */
  own: WrittenKeys | undefined
}

interface Waiting {
  readonly submit: () => void
  /** The holds whose reads the call meets. */
  readonly met: readonly Hold[]
  /** The holds for which it waits, even at the front of the queue. */
  stoppedBy: readonly Hold[]
  next: Waiting | undefined
}

const isStopping = ({ hasEnded, wasForced }: Hold): boolean => !hasEnded && !wasForced

const isRunning = ({ hasEnded }: Hold): boolean => !hasEnded

/** Whether the call meets the reads of a transaction that is still running. */
const meetsRunning = ({ met }: Waiting): boolean => met.some(isRunning)

/** BlockedWrites, as far as this file uses it. */
interface Host {
  useGate(gate: WriteGate | undefined): void
  readonly isPassing: boolean
}

/** The cost of a call in point reads. */
const callWeight = 8

/** @internal */
export class WriteGate {
  readonly #blocked: Host
  readonly #turn: Turn
  /** The own writes of the attempts from whose functions the running code descends. */
  readonly #ancestors = new AsyncLocalStorage<readonly WrittenKeys[]>()
  /** The own writes of the attempts that are running. */
  readonly #watched = new Set<WrittenKeys>()
  readonly #longHolds: LongHolds
  readonly #holds = new Set<Hold>()
  #first: Waiting | undefined
  #last: Waiting | undefined
  /** The timer that forces the queue, and the last call that needs it. */
  #deadline: { readonly cancel: Cancel; call: Waiting } | undefined
  #waitingKeys = new WrittenKeys()
  #isSubmitting = false

  constructor(blocked: Host, turn: Turn, longHolds: LongHolds) {
    this.#blocked = blocked
    this.#turn = turn
    this.#longHolds = longHolds
  }

  /** Begins a hold, after the calls that wait already. */
  async hold(options: HoldOptions): Promise<Hold> {
    await this.read(undefined, () => Promise.resolve())
    const { promise: ended, resolve } = Promise.withResolvers<void>()
    const end = (): void => {
      hold.hasEnded = true
      this.#holds.delete(hold)
      cancelTimer()
      resolve()
    }
    const cancelTimer = timers.after(options.msMax, end, true)
    const hold: Hold = { ...options, end, ended, hasEnded: false, wasForced: false, own: undefined }
    this.#holds.add(hold)
    this.#blocked.useGate(this)
    void ended.then(() => this.#submitInSlices())
    // The calls that have arrived meanwhile were not compared with these reads.
    await this.read(undefined, () => Promise.resolve())
    return hold
  }

  /** Runs an attempt, and collects its own writes. They pass during `hold`. */
  async watch<Result>(hold: Hold | undefined, attempt: (own: WrittenKeys) => Promise<Result>): Promise<Result> {
    const own = new WrittenKeys()
    if (hold !== undefined) Object.assign(hold, { own, wasForced: false })
    this.#watched.add(own)
    this.#blocked.useGate(this)
    try {
      return await this.#ancestors.run([...this.#runningAncestors(), own], attempt, own)
    } finally {
      this.#watched.delete(own)
      if (this.#watched.size === 0) this.#ancestors.disable()
      this.#leaveIfUnused()
    }
  }

  /** Whether the caller descends from the function of a transaction that has a hold. */
  get isOwn(): boolean {
    const ancestors = this.#runningAncestors()
    return ancestors.length > 0 && [...this.#holds].some(({ own }) => own !== undefined && ancestors.includes(own))
  }

  /**
   * Returns undefined if a write may go ahead. Otherwise `submit` has to make it when it is called. Without a target,
   * the write may concern any key, and no read waits for it.
   */
  write<Result>(target: Target | undefined, submit: () => Promise<Result>): Promise<Result> | undefined {
    const writes = (): Iterable<Write> => (target === undefined ? [{}] : writesOfTarget(target))
    return this.#write((written) => target && written.add(target), writes, submit)
  }

  /** `write` for a begun batch. */
  writeBatch(batch: Batch, spaces: readonly Blockable[], submit: () => Promise<void>): Promise<void> | undefined {
    const writes = (): Iterable<Write> => writesOfPayload(batch.openPayload())
    return this.#write((written) => written.addBatch(batch, spaces), writes, submit)
  }

  #write<Result>(
    describe: Describe,
    writes: () => Iterable<Write>,
    submit: () => Promise<Result>
  ): Promise<Result> | undefined {
    this.note(describe)
    if (this.#isAccepted || this.isOwn) return undefined
    const met: Hold[] = []
    const stoppedBy: Hold[] = []
    for (const hold of this.#holds) {
      const verdict = hold.reads.meet(writes())
      if (verdict === 'yes') met.push(hold)
      if (isStopping(hold) && (verdict === 'yes' || (verdict === 'maybe' && hold.stopsUncertain))) stoppedBy.push(hold)
    }
    if (!this.#advance() && met.length + stoppedBy.length === 0) return undefined
    describe(this.#waitingKeys)
    return this.#add(submit, met, stoppedBy)
  }

  /** Notes a write that does not wait. */
  note(describe: Describe): void {
    this.noteLater()(describe)
  }

  /** Returns `note` for the present caller, whose write is known only later. */
  noteLater(): Note {
    const ancestors = this.#isAccepted ? [] : this.#runningAncestors()
    return (describe) => ancestors.forEach(describe)
  }

  /** `write` for a read. Without a target it waits for all writes. */
  read<Result>(target: Target | undefined, read: () => Promise<Result>): Promise<Result> | undefined {
    if (!this.#hasWaiting || this.#isAccepted || this.isOwn || !this.#advance()) return undefined
    return target === undefined || this.#waitingKeys.mayHave(target) ? this.#add(read, [], []) : undefined
  }

  /** Precedes a call that cannot wait. Without a target it depends on all writes. */
  force(target?: Target): void {
    if (!this.#hasWaiting || this.#isAccepted || this.isOwn) return
    if (target === undefined || this.#waitingKeys.mayHave(target)) this.#submitAll()
  }

  /** `force` for a range. */
  forceIn(space: Blockable, bounds: Bounds): void {
    if (this.#hasWaiting && this.#waitingKeys.mayHaveIn(space, bounds)) this.force()
  }

  /** Submits the waiting calls, because the database closes. */
  close(): void {
    for (const hold of this.#holds) hold.end()
    this.#submitAll()
  }

  get #hasWaiting(): boolean {
    return this.#first !== undefined
  }

  /** Whether the caller continues a call that has passed the gate. */
  get #isAccepted(): boolean {
    return this.#isSubmitting || this.#blocked.isPassing
  }

  #runningAncestors(): readonly WrittenKeys[] {
    return this.#ancestors.getStore()?.filter((own) => this.#watched.has(own)) ?? []
  }

  get #isFirstFree(): boolean {
    return this.#first?.stoppedBy.some(isStopping) === false
  }

  /** Submits two free calls, so that the queue shrinks however fast calls arrive. Returns whether any call is left. */
  #advance(): boolean {
    for (let i = 0; i < 2 && this.#isFirstFree; i++) this.#submitFirst()
    return this.#hasWaiting
  }

  #add<Result>(call: () => Promise<Result>, met: readonly Hold[], stoppedBy: readonly Hold[]): Promise<Result> {
    const caller = new AsyncResource('VarveHeldCall')
    const answer = new Promise<Result>((resolve, reject) => {
      const submit = (): void => {
        try {
          resolve(caller.runInAsyncScope(call))
        } catch (error) {
          reject(error)
        }
      }
      const waiting: Waiting = { submit, met, stoppedBy, next: undefined }
      if (this.#last === undefined) this.#first = waiting
      else this.#last.next = waiting
      this.#last = waiting
      if (!meetsRunning(waiting)) this.#limitWait(waiting)
    })
    for (const { ended } of [...met, ...stoppedBy]) this.#longHolds.noteWait(ended)
    this.#advance()
    return met.length === 0 ? answer : answer.finally(() => Promise.all(met.map(({ ended }) => ended)))
  }

  /** Sets the deadline for this call and those before it. */
  #limitWait(call: Waiting): void {
    const force = (): void => {
      this.#deadline = undefined
      for (let one = this.#first; one !== undefined; one = one.next) one.stoppedBy = []
      void this.#submitInSlices()
    }
    const ms = Math.max(0, ...Array.from(this.#holds, ({ behindMs }) => behindMs))
    this.#deadline ??= { cancel: timers.after(ms, force, true), call }
    this.#deadline.call = call
  }

  #submitFirst(): void {
    const call = this.#first as Waiting
    this.#first = call.next
    if (this.#first === undefined) {
      this.#last = undefined
      this.#waitingKeys = new WrittenKeys()
    }
    if (this.#deadline?.call === call) {
      this.#deadline.cancel()
      this.#deadline = undefined
    }
    for (const hold of call.met) hold.wasForced = true
    const wasSubmitting = this.#isSubmitting
    this.#isSubmitting = true
    call.submit()
    this.#isSubmitting = wasSubmitting
  }

  #submitAll(): void {
    while (this.#hasWaiting) this.#submitFirst()
  }

  async #submitInSlices(): Promise<void> {
    while (this.#isFirstFree) {
      this.#submitFirst()
      const pause = this.#turn.spend(callWeight)
      if (pause !== undefined) await pause
    }
    // The calls of a hold that has ended may be behind those of another one.
    let last: Waiting | undefined
    for (let one = this.#first; one !== undefined; one = one.next) if (!meetsRunning(one)) last = one
    if (last !== undefined) this.#limitWait(last)
    this.#leaveIfUnused()
  }

  #leaveIfUnused(): void {
    if (this.#holds.size + this.#watched.size === 0 && !this.#hasWaiting) this.#blocked.useGate(undefined)
  }
}
