// LeaderWaits: executes the waits that members send, this one included, as clients without a connection.
//
// 1. A wait takes an element only while its link lasts. A link ends with the term, with a missing message, with the next
//    link of its process, and when its member is disconnected or silent. So a late message takes nothing.
// 2. A new leader starts no wait until the members have sent theirs, and then starts the oldest first.

import { peerMessageBytesMax } from '../../../base/peers/messages.ts'
import { missingArray, type Reply, sizeOf, unanswered, unknownOutcome } from '../../../base/protocol/reply.ts'
import { leaderOf } from '../../../base/topology/view.ts'
import { Caller } from '../../../core/commands/base/caller.ts'
import type { AdmittedRequest } from '../../../core/commands/base/command.ts'
import { accept, admitted } from '../../../core/execute/accept.ts'
import { run } from '../../../core/execute/dispatch.ts'
import { deleteOldReplies, deleteReplies, memberRequestId } from '../../../core/services/sessions/member-session.ts'
import type { ForwarderContext } from '../context.ts'
import { plain } from '../messages.ts'
import { type Answers, type Calls, itemBytesMax, itemsMax, type SentWait, type WaitOutcome } from './messages.ts'
import { lastingRefusalOf } from './put-back.ts'

interface Link {
  readonly member: string
  readonly incarnation: string
  readonly number: number
  /** The numbers of messages in both directions. */
  received: number
  sent: number
  silentTicks: number
  isEnded: boolean
  readonly attempts: Map<number, Attempt>
  readonly outcomes: WaitOutcome[]
}

interface Attempt {
  readonly link: Link
  readonly wait: SentWait
  readonly beganMs: number
  isCancelled: boolean
  /** Set once it has started. */
  caller: Caller | undefined
}

/** A member that has waits sends a message in each of its ticks. */
const silentTicksMax = 3
/** The longest time for which a new leader waits for the waits of other members. */
const gatheringMs = 250
const ticksPerCleaning = 600

export class LeaderWaits {
  readonly #context: ForwarderContext
  readonly #send: (to: string, answers: Answers) => boolean
  /** The last link of each process in this term, also if it has ended. */
  readonly #links = new Map<string, Link>()
  /** The links that have outcomes to send. */
  readonly #due = new Set<Link>()
  #unstarted: Attempt[] = []
  #isStarting = false
  /** The term in which this member leads; undefined if it does not. */
  #term: number | undefined
  #gathering: { readonly missing: Set<string>; readonly cancel: () => void } | undefined
  #ticks = 0

  constructor(context: ForwarderContext, send: (to: string, answers: Answers) => boolean) {
    this.#context = context
    this.#send = send
    this.#term = this.#ownTerm
  }

  receive(from: string, calls: Calls): void {
    const link = this.#linkOf(from, calls)
    if (link === undefined) {
      this.#send(from, { run: calls.run, link: calls.link, sequence: 0, outcomes: [], isEnded: true })
      return
    }
    link.silentTicks = 0
    const nowMs = this.#context.nowMs()
    for (const wait of calls.waits) {
      const attempt = { link, wait, beganMs: nowMs - wait.ageMs, isCancelled: wait.isCancelled, caller: undefined }
      link.attempts.set(wait.number, attempt)
      if (wait.isCancelled) this.#start(attempt)
      else this.#unstarted.push(attempt)
    }
    for (const number of calls.cancelled) this.#cancel(link.attempts.get(number))
    // What cannot be deleted here is deleted when it is old.
    if (calls.received.length > 0)
      deleteReplies(this.#context.store, link.incarnation, calls.received).catch(() => undefined)
    if (calls.isPing) this.#answerSoon(link)
    if (!calls.hasMore && this.#gathering?.missing.delete(from) && this.#gathering.missing.size === 0) this.#gathered()
    this.#startAll()
  }

  leaderChanged(): void {
    const { view, after } = this.#context
    const term = this.#ownTerm
    if (term === this.#term) return
    this.close()
    this.#term = term
    if (term === undefined) return
    const connected = view.peers.filter(({ isConnected }) => isConnected).map(({ id }) => id)
    this.#gathering = {
      missing: new Set([view.ownId, ...connected]),
      cancel: after(gatheringMs, () => this.#gathered())
    }
  }

  tick(): void {
    const { view, store } = this.#context
    for (const link of this.#links.values()) {
      if (link.attempts.size === 0 || link.member === view.ownId) continue
      if (view.peerMessages?.isTransferring(link.member) === true) link.silentTicks = 0
      if (++link.silentTicks >= silentTicksMax || !this.#isReachable(link)) this.#end(link)
    }
    if (++this.#ticks % ticksPerCleaning === 0 && this.#term !== undefined)
      deleteOldReplies(store).catch(() => undefined)
  }

  /** Ends all links, and refuses others until the next term. */
  close(): void {
    this.#term = undefined
    this.#gathering?.cancel()
    this.#gathering = undefined
    for (const link of this.#links.values()) this.#end(link)
    this.#links.clear()
    this.#unstarted = []
  }

  get #ownTerm(): number | undefined {
    const { view } = this.#context
    return leaderOf(view)?.id === view.ownId ? view.term : undefined
  }

  /** Undefined unless the message is the next one of a link that lasts. */
  #linkOf(member: string, { run: incarnation, link: number, sequence, term }: Calls): Link | undefined {
    if (term === undefined || term !== this.#term) return undefined
    const name = `${member} ${incarnation}`
    let link = this.#links.get(name)
    if (link === undefined || link.number < number) {
      if (link !== undefined) this.#end(link)
      const counts = { received: 0, sent: 0, silentTicks: 0 }
      link = { member, incarnation, number, ...counts, isEnded: false, attempts: new Map(), outcomes: [] }
      this.#links.set(name, link)
    }
    if (link.number > number) return undefined
    if (link.received++ !== sequence) this.#end(link)
    return link.isEnded ? undefined : link
  }

  #isReachable({ member }: Link): boolean {
    const { view } = this.#context
    return member === view.ownId || view.peers.some(({ id, isConnected }) => isConnected && id === member)
  }

  #end(link: Link): void {
    if (link.isEnded) return
    link.isEnded = true
    link.outcomes.length = 0
    for (const attempt of link.attempts.values()) this.#cancel(attempt)
    link.attempts.clear()
    this.#answerSoon(link)
  }

  #cancel(attempt: Attempt | undefined): void {
    if (attempt === undefined) return
    attempt.isCancelled = true
    const { caller, link } = attempt
    if (caller !== undefined) {
      Object.assign(caller.link, { isDraining: true })
      caller.server.waits.of(caller)?.end('release')
    } else if (!link.isEnded) this.#start(attempt)
  }

  #gathered(): void {
    this.#gathering?.cancel()
    this.#gathering = undefined
    this.#unstarted.sort((a, b) => a.beganMs - b.beganMs)
    this.#startAll()
  }

  /** Starts the waits in order, a slice in each turn. */
  #startAll(): void {
    if (this.#isStarting || this.#gathering !== undefined || this.#unstarted.length === 0) return
    const { pause } = this.#context.server().activity
    const resume = (): void => {
      this.#isStarting = false
      this.#startAll()
    }
    this.#isStarting = true
    if (pause.mode !== undefined) {
      void pause.wait(this).then(resume)
      return
    }
    for (const attempt of this.#unstarted.splice(0, itemsMax)) if (!attempt.isCancelled) this.#start(attempt)
    if (this.#unstarted.length > 0) setImmediate(resume)
    else this.#isStarting = false
  }

  #start(attempt: Attempt): void {
    const server = this.#context.server()
    const { link, wait } = attempt
    const caller = Caller.detached(server, server.users.identityOf(wait.user), wait.version, wait.database)
    attempt.caller = caller
    const request = this.#requestOf(attempt, caller)
    const finish = ([reply]: readonly Reply[]): void => {
      if (link.isEnded) return
      link.attempts.delete(wait.number)
      const isEmpty = attempt.isCancelled && reply === unanswered
      link.outcomes.push({ number: wait.number, reply: isEmpty ? missingArray : plain(reply as Reply) })
      this.#answerSoon(link)
    }
    // A client with a session of its own asks for the outcome itself.
    if (attempt.isCancelled && request.requestId?.step === undefined) finish([unknownOutcome])
    else void Promise.resolve(run([request], caller)).then(finish)
  }

  /** A refusal comes after the check of the session, because an earlier leader may have executed the request. */
  #requestOf(attempt: Attempt, caller: Caller): AdmittedRequest {
    const { link, wait } = attempt
    const isOwn = link.member === this.#context.view.ownId
    const request = isOwn
      ? admitted(wait.request, caller, 'resp')
      : accept({ ...wait.request, kind: 'request' }, caller, 'resp')
    const refusal = (): Reply | undefined => {
      if (attempt.isCancelled) return missingArray
      if (this.#isReachable(link)) return undefined
      // The waiter is running, and must not be ended before it returns.
      queueMicrotask(() => this.#end(link))
      return missingArray
    }
    const replyBytesMax = isOwn ? Number.POSITIVE_INFINITY : peerMessageBytesMax
    const requestId =
      request.requestId ?? memberRequestId(link.incarnation, wait.number, wait, { refusal, replyBytesMax })
    return { ...request, kind: 'write', reply: lastingRefusalOf(request), requestId }
  }

  /** The outcomes of one batch share a message. */
  #answerSoon(link: Link): void {
    if (this.#due.has(link)) return
    this.#due.add(link)
    process.nextTick(() => this.#answer(link))
  }

  #answer(link: Link): void {
    const { member, incarnation, number, outcomes, isEnded } = link
    let count = 0
    let bytes = 0
    while (count < Math.min(outcomes.length, itemsMax) && bytes < itemBytesMax)
      bytes += sizeOf([(outcomes[count++] as WaitOutcome).reply])
    this.#due.delete(link)
    const answers = {
      run: incarnation,
      link: number,
      sequence: link.sent++,
      outcomes: outcomes.splice(0, count),
      isEnded
    }
    if (!this.#send(member, answers)) this.#end(link)
    else if (outcomes.length > 0 && !this.#due.has(link)) {
      this.#due.add(link)
      setImmediate(() => this.#answer(link))
    }
  }
}
