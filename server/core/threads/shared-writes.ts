// SharedWrites: single writes of many connections with the same profile, which run as one job. Most of the time of a short
// request goes to the objects of its connection, which have left the processor's cache since its last one. These writes
// do not use them.
//
// Like a read on a thread, a write is only tried here. If it is refused, needs the disk, takes long or has a long reply, it
// is *handed back*: its connection gets the bytes, as if they had just arrived. So it holds up no other client.
//
// For example, 60 clients send INCR, and the key of the 20th is on disk. The first attempt answers 19. The second fails
// at once, and hands the 20th back. The third answers the others.
import { performance } from 'node:perf_hooks'
import { noop } from '../../../lib/internal/base.ts'
import type { Workspace } from '../../../lib/internal/workspace.ts'
import type { SharedWrite, Sharer } from '../../base/net/connection.ts'
import type { Reply } from '../../base/protocol/reply.ts'
import { encodeResp } from '../../base/protocol/resp-encoder.ts'
import type { Caller } from '../commands/base/caller.ts'
import type { AdmittedRequest } from '../commands/base/command.ts'
import type { ClientConnection } from '../connection/client-connection.ts'
import { stages } from '../connection/stages.ts'
import { cutAtUnsent } from '../connection/unsent-replies.ts'
import { attempt, type Outcome } from '../execute/attempt.ts'
import { errorReplyTo } from '../execute/errors.ts'
import { type Runner, shortUnitsMax } from '../execute/execution.ts'
import { fetchedMax } from '../execute/fetch.ts'
import { mayAddData } from '../execute/job.ts'
import type { Decided, Deciding, Decision, DecisionView, Key } from '../store/store.ts'

/** Where many requests fail, as with a cold cache, their connections wait for the disk together. */
const attemptsMax = 4
const attemptLimits = { units: 0, bytes: 0, share: shortUnitsMax } as const
const noKeys: readonly Key[] = []

export interface Sharing {
  /** @see states.epoch */
  readonly epoch: number
  connectionOf(sharer: Sharer): ClientConnection
}

class Write implements SharedWrite {
  readonly sharer: Sharer
  readonly request: AdmittedRequest
  readonly bytes: number
  reply: Reply | undefined
  isWithdrawn = false

  constructor(sharer: Sharer, request: AdmittedRequest, bytes: number) {
    this.sharer = sharer
    this.bytes = bytes
    this.request = request
  }

  withdraw(): boolean {
    this.isWithdrawn ||= this.reply === undefined
    return this.isWithdrawn
  }
}

function noScripts(): never {
  throw new Error('A script is no shared write.')
}

const runnerOf = (requests: readonly AdmittedRequest[], caller: Caller): Runner => ({
  caller,
  database: caller.database,
  requests,
  first: requests[0] as AdmittedRequest,
  bytes: 0,
  isShareable: false,
  isReplySent: false,
  isWriteRefused: false,
  hasTriedWrite: false,
  draws: [],
  waiting: undefined,
  runScript: noScripts,
  runImported: noScripts
})

export class SharedWrites implements Decision<void> {
  readonly keys = noKeys
  readonly isRefusable = true
  bytes = 0
  hasTriedWrite = false
  readonly #caller: Caller
  readonly #sharing: Sharing
  readonly #epoch: number
  #writes: Write[] = []
  readonly #beganMs = performance.now()
  #leavesWaiters = false

  /** `caller` stands for all connections. */
  constructor(caller: Caller, sharing: Sharing) {
    this.#caller = caller
    this.#sharing = sharing
    this.#epoch = sharing.epoch
  }

  get unanswered(): Write[] {
    return this.#writes.filter(({ isWithdrawn }) => !isWithdrawn)
  }

  get count(): number {
    return this.#writes.length
  }

  get isFull(): boolean {
    return this.#writes.length === fetchedMax
  }

  add(sharer: Sharer, request: AdmittedRequest, bytes: number): SharedWrite {
    const write = new Write(sharer, request, bytes)
    this.#writes.push(write)
    this.bytes += bytes
    return write
  }

  /** Stores the writes, and answers them. It waits for the same things as a job does. */
  async run(): Promise<void> {
    const caller = this.#caller
    const { store, waits, activity } = caller.server
    try {
      await store.decide(this)
    } catch (error) {
      for (const write of this.#writes) write.reply &&= errorReplyTo(write.request, error, caller)
      this.handBackWaiting()
    }
    this.#writes = this.#writes.filter(({ reply }) => reply !== undefined)
    if (this.#leavesWaiters) await waits.served()
    const ranMs = performance.now()
    let microsEach = (1_000 * (ranMs - this.#beganMs)) / this.#writes.length
    const backpressure = activity.backpressure()
    if (backpressure !== undefined) {
      const { adding = [], others = [] } = Object.groupBy(this.#writes, ({ request }) =>
        mayAddData(request) ? 'adding' : 'others'
      )
      this.#writes = adding
      this.#answer(others, microsEach)
      await backpressure
      microsEach += (1_000 * (performance.now() - ranMs)) / adding.length
    }
    this.#answer(this.#writes, microsEach)
  }

  /** Hands back the writes that have not run. */
  handBackWaiting(): void {
    this.#handBack(this.#writes.filter(({ reply }) => reply === undefined))
  }

  decide({ workspace }: DecisionView): void {
    this.#attempt(workspace)
  }

  decideAll({ workspace }: Deciding): Decided {
    return { outcomes: [{ result: undefined }], units: this.#attempt(workspace) }
  }

  #attempt(workspace: Workspace): number {
    const left = this.unanswered
    let units = 0
    // They may have waited for long, and the rights in `#caller` hold only within their epoch.
    const attempts = this.#sharing.epoch === this.#epoch ? attemptsMax : 0
    // Blocked clients that were woken and not served come before any further write.
    for (let i = 0; i < attempts && left.length > 0 && units < shortUnitsMax && !this.#leavesWaiters; i++) {
      const runner = runnerOf(
        left.map(({ request }) => request),
        this.#caller
      )
      const attempted = attempt([runner], workspace, attemptLimits)
      const { replies, failure, leavesWaiters } = attempted.outcomes[0] as Outcome
      const ran = left.splice(0, failure === undefined ? replies.length : 1)
      if (failure !== undefined) this.#handBack(ran)
      else for (let at = 0; at < ran.length; at++) (ran[at] as Write).reply = replies[at]
      units += attempted.units
      this.hasTriedWrite ||= runner.hasTriedWrite === true
      this.#leavesWaiters = leavesWaiters
    }
    this.#handBack(left)
    return units
  }

  #handBack(writes: readonly Write[]): void {
    for (const { isWithdrawn, sharer } of writes) if (!isWithdrawn) sharer.takeBack()
  }

  #answer(writes: readonly Write[], microsEach: number): void {
    if (writes.length === 0) return
    const { version, server } = this.#caller
    const { statistics } = server
    this.#observe(writes, microsEach)
    for (const { sharer, reply, bytes: received } of writes) {
      const replies = [reply as Reply]
      const isCut = cutAtUnsent(replies, stages.open)
      const bytes = encodeResp(replies, version)
      statistics.counts.bytesReceived += received
      statistics.counts.bytesSent += bytes.length
      sharer.answer(bytes)
      if (isCut) this.#sharing.connectionOf(sharer).destroy()
    }
    statistics.counts.socketReads += writes.length
    statistics.counts.socketWrites += writes.length
  }

  /** Only an entry of the slow log names the client. */
  #observe(writes: readonly Write[], micros: number): void {
    const caller = this.#caller
    const { observers, slowLog } = caller.server
    const requests = writes.map(({ request }) => request)
    const replies = writes.map(({ reply }) => reply as Reply)
    const isSlow = micros >= slowLog.notedMicrosMin
    for (const observer of observers.always.answered)
      if (!isSlow || observer !== slowLog) observer.answered(requests, replies, caller, micros)
    if (!isSlow) return
    for (const { request, reply, sharer } of writes)
      slowLog.answered([request], [reply as Reply], this.#sharing.connectionOf(sharer).caller, micros)
  }
}

/** It refuses, so a write with a long reply is handed back to a connection that can reserve the memory. */
export const noReservation = { isHeld: false, reserve: () => false, wait: async () => {}, release: noop } as const
