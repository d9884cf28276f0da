// MemberWaits: the blocking writes of this member's clients. Each goes to the leader, which may be this member, under the
// member's session (services/sessions/member-session.ts), and again to each next leader until its outcome is known.
//
// 1. A client gets an empty reply only if a leader has confirmed that the wait took nothing.
// 2. A wait that has to end early is cancelled at the leader, and may have taken an element by then. If its client has
//    gone, the element is put back.
// 3. If no leader answers for long, the connection closes. The wait stays for an hour, so that its element can be put
//    back.

import { peerMessageBytesMax } from '../../../base/peers/messages.ts'
import { type CommandRequest, keysOf } from '../../../base/protocol/description.ts'
import { isNil, type Reply, unanswered, unknownOutcome } from '../../../base/protocol/reply.ts'
import { ownCopies } from '../../../base/protocol/request.ts'
import { deadlines, msOf } from '../../../base/topology/deadlines.ts'
import { isInTransit } from '../../../base/topology/shards/move-steps.ts'
import type { Caller } from '../../../core/commands/base/caller.ts'
import type { AdmittedRequest, Blocking } from '../../../core/commands/base/command.ts'
import { tryAgain } from '../../../core/commands/base/slots.ts'
import { errorReplyTo, isRefused } from '../../../core/execute/errors.ts'
import { wrapOnce } from '../../../core/execute/once.ts'
import { unblocked } from '../../../core/execute/waiting.ts'
import { idleMsMax } from '../../../core/services/sessions/record.ts'
import { envelope, type RequestId } from '../../../core/services/sessions/request-id.ts'
import type { Ending } from '../../../core/services/waits.ts'
import type { ForwarderContext } from '../context.ts'
import { refused, tooLarge } from '../messages.ts'
import { type LinkedWait, MemberLink } from './member-link.ts'
import type { Calls, SentWait, WaitOutcome } from './messages.ts'
import { putBackOf } from './put-back.ts'
import { isMisplaced, PutBackRelay } from './put-back-relay.ts'

/** The connections of waiting clients close after this many seconds without an answer of a leader. */
const silentTicksMax = 10
/** The same for a wait that is cancelled, or whose time is over. */
const cancelledTicksMax = 4
/** The leader ends a wait at its time. The member cancels one that is this much later. */
const overdueMs = 500
const retryDelayMs = 50
/** The most waits that are kept without a client. */
const orphansMax = 20_000

const isDiskRefusal = (reply: Reply): boolean => reply.kind === 'error' && reply.code === 'MISCONF'

type Sender = Pick<SentWait, 'user' | 'version' | 'database'>

class Wait implements LinkedWait {
  readonly number: number
  readonly sender: Sender
  readonly request: CommandRequest
  readonly beganMs: number
  readonly #nowMs: () => number
  /** Undefined for the write that puts elements back. */
  blocking: Blocking | undefined
  timeoutMs = Number.POSITIVE_INFINITY
  /** Set if the client has a session of its own. */
  requestId: RequestId | undefined
  /** Undefined once nobody waits for the outcome. */
  client: { readonly caller: Caller; readonly resolve: (reply: Reply) => void } | undefined
  wasSent = false
  isOnLink = false
  /** It puts elements back in another shard, so no link may send it again. */
  isRelayed = false
  /**
   * For a put-back, the number of its pop. The reply of that pop stays stored meanwhile, which delays the removal of a
   * shard.
   */
  popNumber: number | undefined
  sentCount = 0
  /** Set when it is cancelled: the reply if it has taken nothing. */
  ending: Reply | undefined
  /** The ticks since it was cancelled. */
  ticks = 0

  constructor(number: number, sender: Sender, { name, args }: CommandRequest, nowMs: () => number) {
    this.number = number
    this.sender = sender
    this.request = { name, args: ownCopies(args) }
    this.beganMs = nowMs()
    this.#nowMs = nowMs
  }

  get ageMs(): number {
    return Math.max(0, Math.floor(this.#nowMs() - this.beganMs))
  }

  get remainingMs(): number {
    return this.timeoutMs - this.ageMs
  }

  toSent(): SentWait {
    const { number, sender, ageMs, requestId } = this
    const { name, args } = this.request
    const timed = { name, args: this.blocking?.withTimeout(args, Math.max(1, this.timeoutMs - ageMs)) ?? args }
    const request = requestId === undefined ? timed : wrapOnce(timed, requestId)
    this.sentCount++
    return { number, ...sender, request, ageMs, isCancelled: this.ending !== undefined }
  }
}

const unwrapped = (reply: Reply): Reply => (reply.kind === 'array' && reply.isEnvelope && reply.items[0]) || reply

export class MemberWaits {
  readonly link: MemberLink
  readonly #context: ForwarderContext
  readonly #relay: PutBackRelay
  readonly #waits = new Map<number, Wait>()
  readonly #orphans = new Set<Wait>()
  #lastNumber = 0
  #isClosed = false

  constructor(context: ForwarderContext, send: (to: string, calls: Calls) => boolean) {
    this.#context = context
    this.#relay = new PutBackRelay(context)
    const waits = () => this.#onLink()
    this.link = new MemberLink(context, { waits, finished: (outcome) => this.#finished(outcome), send })
  }

  /** `mayFollow`: the request may begin while another member leads. Never rejects. */
  async run(request: AdmittedRequest, caller: Caller, mayFollow: boolean): Promise<Reply> {
    const { store } = this.#context
    try {
      if (!mayFollow) await store.decide({ keys: [], decide: () => undefined })
    } catch (error) {
      return errorReplyTo(request, error, caller)
    }
    if (request.args.reduce((bytes, { length }) => bytes + length, 0) > peerMessageBytesMax) return tooLarge
    if (this.#isClosed || caller.link.isDraining) return unanswered
    const { user, version, database, server } = caller
    const wait = this.#add({ user, version, database }, request)
    wait.blocking = request.command.blocking as Blocking
    wait.timeoutMs = wait.blocking.timeoutOf(request.args) as number
    wait.requestId = request.requestId
    const reply = new Promise<Reply>((resolve) => {
      wait.client = { caller, resolve }
    })
    const { command } = request
    const end = (ending: Ending): boolean => this.#end(wait, ending, command)
    // The leader checks the rights of the user.
    const registered = { hasTimeout: Number.isFinite(wait.timeoutMs), end, checkAccess: () => {} }
    const unregister = server.waits.add(caller, registered, wait.timeoutMs + overdueMs)
    if (wait.ending === undefined) this.link.send(wait)
    return reply.finally(unregister)
  }

  tick(): void {
    this.link.tick(this.#waits.size > 0)
    const isSilent = this.link.silentTicks > silentTicksMax
    for (const wait of this.#waits.values()) {
      if (wait.client === undefined) {
        if (++wait.ticks * 1_000 >= idleMsMax || this.#orphans.size > orphansMax) this.#remove(wait)
      } else if (wait.ending !== undefined || wait.blocking === undefined) {
        if (++wait.ticks > cancelledTicksMax || isSilent) this.#giveUp(wait)
      } else if (!wait.wasSent) {
        if (wait.ageMs >= msOf(deadlines.leader, this.#context.view.quorumSyncMs)) this.#cancel(wait, refused)
      } else if (isSilent) this.#giveUp(wait)
    }
  }

  close(): void {
    this.#isClosed = true
    this.link.close()
    for (const wait of this.#waits.values()) this.#settle(wait, unknownOutcome)
  }

  *#onLink(): Iterable<Wait> {
    for (const wait of this.#waits.values()) if (!wait.isRelayed) yield wait
  }

  #add(sender: Sender, request: CommandRequest): Wait {
    const wait = new Wait(++this.#lastNumber, sender, request, this.#context.nowMs)
    this.#waits.set(wait.number, wait)
    return wait
  }

  #remove(wait: Wait): void {
    this.#waits.delete(wait.number)
    this.#orphans.delete(wait)
    this.link.forget(wait)
    if (wait.popNumber !== undefined) this.link.acknowledge(wait.popNumber)
  }

  #settle(wait: Wait, reply: Reply): void {
    this.#remove(wait)
    wait.client?.resolve(reply)
  }

  #end(wait: Wait, ending: Ending, command: AdmittedRequest['command']): boolean {
    const isHeld = (key: Uint8Array): boolean => isInTransit(this.#context.store.shard?.record, key)
    // The leader has not ended it in time, because it has not got past a fence. Its keys may have elements.
    if (ending === 'timeout' && wait.remainingMs <= 0 && keysOf(command, wait.request.args).some(isHeld))
      return this.#cancel(wait, tryAgain)
    const isUntried = !wait.wasSent && wait.remainingMs <= 0
    const timeout = isUntried ? refused : (wait.blocking as Blocking).timeoutReply
    return this.#cancel(wait, { release: unanswered, error: unblocked, timeout }[ending])
  }

  /** Returns false if the wait has ended or is cancelled already. */
  #cancel(wait: Wait, ending: Reply): boolean {
    if (wait.ending !== undefined || !this.#waits.has(wait.number)) return false
    wait.ending = ending
    if (wait.wasSent) this.link.cancel(wait)
    else this.#settle(wait, ending)
    return true
  }

  #giveUp(wait: Wait): void {
    wait.client?.resolve(unknownOutcome)
    wait.client = undefined
    this.#orphans.add(wait)
    if (wait.blocking !== undefined) this.#cancel(wait, unknownOutcome)
  }

  #finished({ number, reply: sent }: WaitOutcome): void {
    const wait = this.#waits.get(number)
    if (wait?.isOnLink !== true) return
    wait.isOnLink = false
    const reply = unwrapped(sent)
    const isOpen = isRefused(sent) || sent.kind === 'unknown-outcome' || sent.kind === 'unanswered'
    if (wait.requestId !== undefined && wait.ending !== undefined && (isOpen || isNil(reply)))
      this.#settle(wait, isOpen || wait.ending === unanswered ? unanswered : envelope(wait.ending))
    else if (isOpen) this.#retry(wait)
    else if (wait.requestId !== undefined) this.#settle(wait, sent)
    else if (reply.kind === 'encoded') this.#took(wait, reply)
    else if (wait.blocking === undefined && isMisplaced(reply)) void this.#followSlot(wait, reply)
    else if (wait.blocking === undefined && isDiskRefusal(reply)) this.#retry(wait)
    else if (isNil(reply)) {
      if (wait.ending !== undefined || wait.remainingMs <= 0) this.#settle(wait, wait.ending ?? reply)
      else this.#retry(wait)
    } else if (reply !== sent || wait.sentCount === 1) this.#settle(wait, reply)
    else {
      // The store has refused this attempt, which says nothing about the earlier ones.
      wait.ending ??= reply
      this.#retry(wait)
    }
  }

  async #followSlot(wait: Wait, reply: Reply): Promise<void> {
    wait.isRelayed = reply.kind === 'error' && reply.code === 'MOVED'
    const isDone = wait.isRelayed && (await this.#relay.send(wait.toSent(), () => this.#waits.has(wait.number)))
    wait.isRelayed = false
    if (isDone) this.#settle(wait, reply)
    else this.#retry(wait)
  }

  #retry(wait: Wait): void {
    this.#context.after(retryDelayMs, () => {
      if (this.#waits.has(wait.number) && !wait.isRelayed) this.link.send(wait)
    })
  }

  #took(wait: Wait, reply: Extract<Reply, { kind: 'encoded' }>): void {
    const { client } = wait
    const isWanted = client !== undefined && !client.caller.link.isDraining
    const request = isWanted ? undefined : putBackOf(wait.request, reply.bytes)
    if (request === undefined) {
      this.link.acknowledge(wait.number)
      this.#settle(wait, reply)
      return
    }
    const back = this.#add(wait.sender, request)
    back.popNumber = wait.number
    // A server that stops waits for its connections, and so for this write.
    if (client === undefined) this.#orphans.add(back)
    else back.client = { caller: client.caller, resolve: () => client.resolve(unanswered) }
    this.#remove(wait)
    this.link.send(back)
  }
}
