// runWaiting: executes a blocking command, such as BLPOP or XREAD BLOCK.
//
// The request first runs as an ordinary job. If it finds nothing, it becomes a *waiter*, and enters a wait queue at
// each of its keys (lib/collections/waits/waiters.ts). After a write of such a key, the waiters of the key run their
// commands again in the order of their arrival, until one finds nothing. They usually run in the batch of that write,
// so no other request can take the element first. A wait also ends with its timeout, with CLIENT UNBLOCK, or when the
// user loses the right to the command.
//
// If the server cannot continue a wait, as at a shutdown, it *releases* it: the connection closes without a reply.
// Clients then send the request again, whereas they would take an empty reply for a timeout, and log an error reply.

import { assert } from '../../../lib/internal/base.ts'
import type { Wait as QueuedWait, SpaceNumbers, Waiter, WaitOutcome, Work } from '../../../lib/internal/collections.ts'
import type { Workspace } from '../../../lib/internal/workspace.ts'
import { keysOf } from '../../base/protocol/description.ts'
import { errorReply, isNil, longBytes, type Reply, sizeOfReply, unanswered } from '../../base/protocol/reply.ts'
import { ownCopies, requestSetting } from '../../base/protocol/request.ts'
import { noAccess } from '../auth/access.ts'
import { isRefusal, refusalOf } from '../auth/permission.ts'
import { refuse } from '../commands/base/arguments.ts'
import type { Caller } from '../commands/base/caller.ts'
import { type AdmittedRequest, type Blocking, isBlocking } from '../commands/base/command.ts'
import type { Wait } from '../commands/base/keyspace.ts'
import { recordDenial } from '../commands/connection/denials.ts'
import type { ClientWait, Ending } from '../services/waits.ts'
import { fenced } from '../store/signals.ts'
import { systemDatabase, writtenNothing } from '../store/store.ts'
import { noAuth } from './admit.ts'
import { errorReplyTo } from './errors.ts'
import { Job } from './job.ts'
import type { Output } from './sliced-execution.ts'

export const unblocked = errorReply('client unblocked via CLIENT UNBLOCK', 'UNBLOCKED')

/** Ends the wait of a read that has found a long reply, for which there is no memory. It is never sent. */
const lacksRoom: Reply = { kind: 'many', replies: [] }

/** A command may wait for this many keys, whatever memory other connections use. */
const keysMin = 10_000
/** The approximate memory of a key's wait queue. */
const queueBytes = 600

export const mayWait = (request: AdmittedRequest): boolean => request.reply === undefined && isBlocking(request)

/** Never rejects. */
export function runWaiting(request: AdmittedRequest, caller: Caller, output?: Output): Reply[] | Promise<Reply[]> {
  assert(mayWait(request), 'the request cannot wait')
  let waiting: WaitingRequest | undefined
  const onWait = (wait: Wait, isInOrder: boolean): void => {
    if (waiting === undefined && wait.keys.length > keysMin && !caller.hasRoomFor(queueBytes * wait.keys.length))
      refuse(`the command waits for too many keys; raise ${requestSetting}`)
    waiting ??= new WaitingRequest(request, caller, wait, isInOrder)
  }
  const next = (replies: Reply[]) => waiting?.complete(replies[0] as Reply, output) ?? replies
  const run = () => new Job([request], caller, output, { onWait }).run()
  // It is slowed down before it takes an element, because its client may leave while a reply is delayed.
  const throttle = request.kind === 'write' ? caller.server.store.shard?.throttle : undefined
  const replies = throttle?.wait(keysOf(request.command, request.args))?.then(run) ?? run()
  return Array.isArray(replies) ? next(replies) : replies.then(next)
}

class WaitingRequest implements QueuedWait<Reply>, ClientWait {
  readonly keys: readonly Buffer[]
  readonly queues: readonly string[]
  readonly needsKey: boolean
  readonly takes: boolean
  readonly numbers: SpaceNumbers
  readonly hasTimeout: boolean
  readonly #request: AdmittedRequest
  readonly #caller: Caller
  readonly #waiter: Waiter<Reply>
  readonly #unregister: () => void
  /** The timer for what no write announces: the expiry of a key, or a pending entry that can be claimed. */
  #expiry: { readonly atMs: number; readonly cancel: () => void } | undefined

  constructor(request: AdmittedRequest, caller: Caller, wait: Wait, isInOrder: boolean) {
    const { waits } = caller.server
    const timeoutMs = (request.command.blocking as Blocking).timeoutOf(request.args) as number
    // The arguments lie in a buffer that connections share, which a long wait must not keep.
    Object.assign(request.args, ownCopies(request.args))
    this.#request = wait.args === undefined ? request : { ...request, args: ownCopies(wait.args) }
    this.#caller = caller
    this.keys = ownCopies(wait.keys)
    this.queues = wait.queues
    this.needsKey = wait.needsKey === true
    this.takes = request.kind === 'write'
    this.numbers = { heads: caller.database, subkeys: systemDatabase }
    this.hasTimeout = Number.isFinite(timeoutMs)
    this.#waiter = waits.waiters.add(this, isInOrder)
    this.#unregister = waits.add(caller, this, timeoutMs, queueBytes * wait.keys.length)
    this.#expect(wait)
    if (caller.link.isDraining) this.end('release')
  }

  /**
   * Resolves to the reply when the wait has ended. `first` is the reply of the first attempt. It is usually nil,
   * because that attempt found nothing. If its batch has failed, it is an error, which ends the wait at once.
   */
  async complete(first: Reply, output: Output | undefined): Promise<Reply[]> {
    if (!isNil(first)) this.#waiter.end({ answer: first })
    let reply: Reply
    try {
      reply = await (output?.wait(this.#waiter.result) ?? this.#waiter.result)
    } finally {
      this.#unregister()
      // The waiters behind this one may have relied on its timer. They run again, and so set their own.
      if (this.#expiry !== undefined) this.#wake()
    }
    if (reply === lacksRoom) {
      await this.#caller.link.reservation?.wait()
      return runWaiting(this.#request, this.#caller, output)
    }
    // A client session has to record each reply. No job has run for a timeout or CLIENT UNBLOCK, so one runs here.
    const isRecorded = this.#request.requestId === undefined || !(isNil(reply) || reply === unblocked)
    return isRecorded ? [reply] : new Job([{ ...this.#request, reply }], this.#caller).run()
  }

  end(ending: Ending): boolean {
    const { timeoutReply } = this.#request.command.blocking as Blocking
    return this.#waiter.end({ answer: { release: unanswered, timeout: timeoutReply, error: unblocked }[ending] })
  }

  /** Ends the wait with an error if the user has lost the right to the command or its keys. */
  checkAccess(): void {
    const refusal = this.#refusal()
    if (refusal !== undefined && this.#waiter.end({ answer: refusal }) && isRefusal(refusal))
      recordDenial(this.#caller, refusal.denial)
  }

  space(): string {
    return this.#caller.server.waits.spaceOf(this.numbers.heads)
  }

  plan(): void {
    this.#caller.server.waits.plan()
  }

  /** Runs the command again, synchronously, in the batch that has written `readyKey`. Undefined: it has no reply. */
  attempt(workspace: Workspace, readyKey: Buffer, work: Work): Reply | undefined {
    // These two cases remove the waiter from its wait queues, so returning undefined does not hold up those behind it.
    if (this.#caller.link.isDraining) return void this.end('release')
    if (this.#refusal() !== undefined) return void this.checkAccess()
    if (this.#isPaused) return undefined
    const { job, replyOf } = this.#jobFor(readyKey)
    try {
      return replyOf(job.attempt(workspace))
    } catch (error) {
      // The hash slot is being moved. All waiters are woken when its fence is lifted.
      if (error === fenced) return undefined
      throw error
    } finally {
      work.units += job.units
    }
  }

  /** Runs the command as a job of its own, if `attempt` could not finish because it needs the disk or much time. */
  async runSeparately(readyKey: Buffer): Promise<Reply | undefined> {
    if (this.#caller.link.isDraining) return unanswered
    if (this.#isPaused) return undefined
    const { job, replyOf } = this.#jobFor(readyKey)
    return this.#refusal() ?? replyOf(await job.run())
  }

  /** The batch in which it was served has failed. It runs again, unless it may have removed an element. */
  failed(error: unknown): WaitOutcome<Reply> | undefined {
    this.#caller.link.reservation?.release()
    return writtenNothing(error) || !this.takes
      ? undefined
      : { answer: errorReplyTo(this.#request, error, this.#caller) }
  }

  /** Sets the timer for the expiry of a key, unless an earlier one is set. */
  #expect({ expiresInMs = Number.POSITIVE_INFINITY }: Wait): void {
    const { waits, monotonicMs } = this.#caller.server
    const atMs = monotonicMs() + expiresInMs
    if (atMs >= (this.#expiry?.atMs ?? Number.POSITIVE_INFINITY)) return
    this.#expiry?.cancel()
    this.#expiry = { atMs, cancel: waits.after(Math.max(1, expiresInMs), () => this.#wake()) }
  }

  #wake(): void {
    this.#expiry?.cancel()
    this.#expiry = undefined
    this.#caller.server.waits.wake(this.numbers.heads, this.keys)
  }

  get #isPaused(): boolean {
    const { mode } = this.#caller.server.activity.pause
    return mode === 'ALL' || (mode === 'WRITE' && this.takes)
  }

  #refusal(): Reply | undefined {
    const { access } = this.#caller
    return access === noAccess ? noAuth : refusalOf(access, this.#request.command, this.#request.args)
  }

  /** A job for one more attempt. `replyOf` returns undefined if the command has found nothing again. */
  #jobFor(readyKey: Buffer): { job: Job; replyOf(replies: Reply[]): Reply | undefined } {
    let waits = false
    const onWait = (wait: Wait): void => {
      waits = true
      this.#expect(wait)
    }
    const replyOf = ([reply]: Reply[]): Reply | undefined => {
      if (waits && isNil(reply as Reply)) return undefined
      // With client-side caching, an invalidation of these keys must not reach the client before this reply.
      this.#caller.tracking?.admitted(this.#request)
      const bytes = this.takes ? 0 : sizeOfReply(reply as Reply)
      const { reservation } = this.#caller.link
      return bytes > longBytes && reservation?.reserve(bytes, true, reservation.isHeld) === false ? lacksRoom : reply
    }
    return { job: new Job([this.#request], this.#caller, undefined, { onWait, readyKey }), replyOf }
  }
}
