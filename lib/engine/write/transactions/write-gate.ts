// WriteGate: lets a transaction succeed although plain writes keep changing what it reads (contest.ts). While the gate
// is *shut*, the writes of other code wait in front of it, and only the *own* writes pass: those that the function of
// the transaction makes, through `db` or a nested transaction. If these waited too, the function would wait for itself.
//
// 1. All calls that wait form one queue, so the order of writes is kept.
// 2. A read of a key that has a waiting write joins that queue. A call that cannot wait, such as `getSync` or
//    `iterator`, *forces* the waiting calls through the gate. So each read still sees all earlier writes.
// 3. A call that has waited is not answered before the gate opens, even if it was forced. So a loop that awaits its
//    writes cannot disturb the next attempt.
// 4. The gate is shut for a limited time.
//
// An AsyncLocalStorage tells own writes from others. It slows down all promises of the process, so it is enabled only
// during a watched attempt. Likewise `BlockedWrites.gate` is set only while the gate is in use.

import { AsyncLocalStorage } from 'node:async_hooks'
import { noop } from '../../../base/empty.ts'
import { timers } from '../../../base/timers.ts'
import type { Bounds } from '../../read/bounds.ts'
import type { Turn } from '../../read/turn.ts'
import type { Blockable, Target } from '../claims.ts'
import { WrittenKeys } from './written-keys.ts'

/** Adds the keys of a call. */
type Describe = (keys: WrittenKeys) => void

/** @internal */
export type Note = (describe: Describe) => void

/** The time in which the gate is shut for one transaction. @internal */
export interface Shutting {
  readonly open: () => void
  /** Resolves when the gate opens. */
  readonly opened: Promise<void>
  isOpen: boolean
  /** Whether writes were forced through the gate during the latest attempt. */
  wasForced: boolean
  /** The own writes of the latest attempt. */
  own: WrittenKeys | undefined
}

/** BlockedWrites, as far as this file uses it. */
interface Host {
  gate: WriteGate | undefined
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
  /** It stays after the gate has opened, until the queue is empty. */
  #shutting: Shutting | undefined
  #emptied: Promise<void> | undefined
  #queue: (() => void)[] = []
  #next = 0
  #waitingKeys = new WrittenKeys()
  #isSubmitting = false

  constructor(blocked: Host, turn: Turn) {
    this.#blocked = blocked
    this.#turn = turn
  }

  /** Shuts the gate for at most `ms`, after the calls that have waited for another transaction. */
  async shut(ms: number): Promise<Shutting> {
    while (this.#emptied !== undefined) await this.#emptied
    let resolve: () => void = noop
    const opened = new Promise<void>((accept) => {
      resolve = accept
    })
    const open = (): void => {
      shutting.isOpen = true
      cancelTimer()
      resolve()
    }
    const cancelTimer = timers.after(ms, open, true)
    const shutting: Shutting = { open, opened, isOpen: false, wasForced: false, own: undefined }
    this.#shutting = shutting
    this.#emptied = opened.then(() => this.#empty())
    this.#blocked.gate = this
    return shutting
  }

  /** Runs an attempt, and collects its own writes. They pass during `shutting`. */
  async watch<Result>(shutting: Shutting | undefined, attempt: (own: WrittenKeys) => Promise<Result>): Promise<Result> {
    const own = new WrittenKeys()
    if (shutting !== undefined) Object.assign(shutting, { own, wasForced: false })
    this.#watched.add(own)
    this.#blocked.gate = this
    try {
      return await this.#ancestors.run([...this.#runningAncestors(), own], attempt, own)
    } finally {
      this.#watched.delete(own)
      if (this.#watched.size === 0) this.#ancestors.disable()
      this.#leaveIfUnused()
    }
  }

  /** Whether the caller descends from the function of the transaction for which the gate is shut. */
  get isOwn(): boolean {
    const own = this.#shutting?.isOpen === false ? this.#shutting.own : undefined
    return own !== undefined && this.#runningAncestors().includes(own)
  }

  /** Returns undefined if a write may go ahead. Otherwise `submit` is called later, and has to make it. */
  write<Result>(describe: Describe, submit: () => Promise<Result>): Promise<Result> | undefined {
    this.note(describe)
    if (!this.#stopsCaller()) return undefined
    describe(this.#waitingKeys)
    return this.#add(submit)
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
    if (!this.#hasWaiting || !this.#stopsCaller()) return undefined
    return target === undefined || this.#waitingKeys.mayHave(target) ? this.#add(read) : undefined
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
    this.#shutting?.open()
    this.#submitAll()
  }

  get #hasWaiting(): boolean {
    return this.#next < this.#queue.length
  }

  /** Whether the caller continues a call that has passed the gate. */
  get #isAccepted(): boolean {
    return this.#isSubmitting || this.#blocked.isPassing
  }

  #runningAncestors(): readonly WrittenKeys[] {
    return this.#ancestors.getStore()?.filter((own) => this.#watched.has(own)) ?? []
  }

  #stopsCaller(): boolean {
    if (this.#shutting === undefined || this.#isAccepted) return false
    if (!this.#shutting.isOpen) return !this.isOwn
    // The queue becomes empty, however fast further calls arrive.
    this.#submitNext()
    this.#submitNext()
    return this.#hasWaiting
  }

  #add<Result>(call: () => Promise<Result>): Promise<Result> {
    const { opened } = this.#shutting as Shutting
    const answer = new Promise<Result>((resolve, reject) => {
      this.#queue.push(() => {
        try {
          resolve(call())
        } catch (error) {
          reject(error)
        }
      })
    })
    return answer.finally(() => opened)
  }

  #submitNext(): void {
    const call = this.#queue[this.#next]
    if (call === undefined) return
    const wasSubmitting = this.#isSubmitting
    this.#next++
    this.#isSubmitting = true
    call()
    this.#isSubmitting = wasSubmitting
    if (this.#hasWaiting) return
    this.#queue = []
    this.#next = 0
    this.#waitingKeys = new WrittenKeys()
  }

  #submitAll(): void {
    if (this.#shutting !== undefined) this.#shutting.wasForced = true
    while (this.#hasWaiting) this.#submitNext()
  }

  async #empty(): Promise<void> {
    while (this.#hasWaiting) {
      this.#submitNext()
      const pause = this.#turn.spend(callWeight)
      if (pause !== undefined) await pause
    }
    this.#shutting = this.#emptied = undefined
    this.#leaveIfUnused()
  }

  #leaveIfUnused(): void {
    if (this.#shutting === undefined && this.#watched.size === 0) this.#blocked.gate = undefined
  }
}
