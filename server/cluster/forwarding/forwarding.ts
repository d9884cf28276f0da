// Forwarding: a follower sends the writes of its clients to the leader, which executes them as the same user.
//
//   request ─▶ dispatch ─▶ message to the leader ─▶ admitted and executed there ─▶ message with the replies
//
// 1. No write is executed twice. A request is only sent again if the other member confirmed that it executed nothing.
//    If that member does not answer in time, the outcome is unknown. That time is extended once a second while the
//    leader reports that the request runs, and while a long message is on its way between the two.
// 2. The requests of one message run in order, and a connection sends its messages one after the other. If they take long,
//    the leader answers the first ones, so that the client sees progress, and the connection sends the others again.
// 3. A transaction is one decision on the leader. The follower itself makes the replies of commands that concern the
//    client's connection. A transaction usually travels as a message of its own, with `watched`: only that form carries
//    watched keys. In a mixed group it is one EXEC with its commands in `queued`.
// 4. A mixed group, that is, reads and writes of a pipeline that travel together, is one job on the leader. The connection goes
//    on with what has not run. After a refusal, its requests go separately, unless they have to run together
//    (core/execute/atomic-sections.ts).
// 5. Blocking writes take another way (waits/), on which they can be sent again.
// 6. Queries and declarations of indexes go to all shards (shards/).
//
// As an example of the first rule, a follower forwards an INCR during a change of leader. If the former leader refuses it,
// the follower sends it to the new one. If the former leader has crashed instead, the INCR may be committed, so it is not
// sent again.

import { sleep, WakeSignal } from '../../../lib/internal/base.ts'
import { messageIdOf } from '../../base/peers/message-ids.ts'
import { encodePeerMessage, peerMessageBytesMax } from '../../base/peers/messages.ts'
import { PendingCalls } from '../../base/peers/pending-calls.ts'
import { type CommandRequest, wordOf } from '../../base/protocol/description.ts'
import { missingArray, type Reply, unknownOutcome } from '../../base/protocol/reply.ts'
import { deadlines, msOf } from '../../base/topology/deadlines.ts'
import { leaderOf, leads } from '../../base/topology/view.ts'
import {
  Caller,
  type ForwardedRequest,
  type Forwarding,
  type ForwardOptions,
  type LongReplyShare,
  newTransaction
} from '../../core/commands/base/caller.ts'
import type { AdmittedRequest } from '../../core/commands/base/command.ts'
import { accept } from '../../core/execute/accept.ts'
import { dispatch, dispatchAll } from '../../core/execute/dispatch.ts'
import { isRefusalOfSection, isRefused, repeatable, replaced } from '../../core/execute/errors.ts'
import { asWrite, mixes } from '../../core/execute/mixed-groups.ts'
import { aborted, transact, transactionRequest } from '../../core/execute/transaction.ts'
import { type Publisher, predecessorAt } from '../../core/services/pubsub/relay.ts'
import { endAll, isTouched, type Watched } from '../../core/services/watched-keys.ts'
import { LeaderQueue } from '../../core/store/leader-queue.ts'
import type { ForwarderContext } from './context.ts'
import { LongReplies } from './long-replies.ts'
import {
  encodeForwardRequest,
  encodeLongArrays,
  type ForwardPayload,
  type ForwardRequest,
  type ForwardResponse,
  hasLongArray,
  hasManyArguments,
  packRequests,
  parseForwardRequest,
  parseForwardResponse,
  plain,
  refused,
  replyCountOf,
  shareBytesFor,
  tooLarge,
  unpackRequests
} from './messages.ts'
import { AllShardsRequest, type ReceivedTotal } from './shards/all-shards.ts'
import { ServedParts } from './shards/served-parts.ts'
import { ClusterWaits } from './waits/cluster-waits.ts'

interface PendingRequest {
  readonly to: string
  untilMs: number
  readonly count: number
  readonly isMixed: boolean
  readonly mayEndEarly: boolean
  readonly publisher: Publisher
}

/** After this time without an answer, the outcome is reported as unknown. */
const answerTimeoutMs = 5_000
/** A long request gets further time at this rate. */
const bytesPerMs = 4_096
/** The same after a change of leader. A member that has handed over answers at once. */
const formerLeaderMs = 1_000
/** The pause before a refused request is sent again. */
const retryDelayMs = 50
/** After this time, the leader begins no further job of a message that may end early. */
const messageMsMax = 50

const repeated = (reply: Reply, count: number): readonly Reply[] => Array.from({ length: count }, () => reply)

const senderOf = ({ user, link: { language }, version, database }: Caller) => ({ user, language, version, database })

const isKill = ({ name, args: [word] }: CommandRequest): boolean =>
  (name === 'SCRIPT' || name === 'FUNCTION') && word !== undefined && wordOf(word) === 'KILL'

export class Forwarder implements Forwarding {
  readonly #context: ForwarderContext
  readonly #leaderQueue: LeaderQueue
  readonly #waits: ClusterWaits
  readonly #parts: ServedParts
  readonly #longReplies: LongReplies
  readonly #receivedParts: ReceivedTotal = { bytes: 0 }
  /** These calls have no timers, which would cost time for each write. `tick` checks their deadlines. */
  readonly #pending: PendingCalls<readonly Reply[], PendingRequest>
  readonly #stops: readonly ((() => void) | undefined)[]
  /** Ends the current pauses between attempts. */
  readonly #wakeSignal = new WakeSignal()
  /** The requests of other members that are not answered yet, with their senders. */
  readonly #executing = new Map<ForwardRequest, string>()
  #lastId = 0
  #leads: boolean
  #isClosed = false

  constructor(context: ForwarderContext) {
    const { view, nowMs, after } = context
    this.#context = context
    this.#pending = new PendingCalls(context)
    this.#leads = leads(view)
    this.#leaderQueue = new LeaderQueue({
      isReady: () => leaderOf(view) !== undefined,
      nowMs,
      after,
      syncMs: () => view.quorumSyncMs
    })
    this.#longReplies = new LongReplies(after)
    this.#waits = new ClusterWaits(context)
    this.#parts = new ServedParts(context)
    this.#stops = [
      view.peerMessages?.on('forward', parseForwardRequest, (from, request) => {
        const share = this.#longReplies.shareOf(() => view.peerMessages?.isTransferring(from) === true)
        const end = (): void => {
          this.#executing.delete(request)
          share.release()
        }
        this.#executing.set(request, from)
        this.#respond(from, request, share).then(end, end)
      }),
      view.peerMessages?.on('forwarded', parseForwardResponse, (from, response) => this.#receive(from, response)),
      view.onChange(() => this.#leaderChanged())
    ]
  }

  /** Whether the writes of this connection are forwarded while another member leads. */
  serves({ link: { language, isOnClusterPort }, knowsRedirect }: Caller): boolean {
    const { forwards } = this.#context
    if (isOnClusterPort) return false
    return forwards === 'auto' ? language === 'resp' && !knowsRedirect : forwards
  }

  isNeededFor(caller: Caller): boolean {
    return !this.#leads && this.serves(caller)
  }

  forward(requests: readonly CommandRequest[], caller: Caller, options?: ForwardOptions): Promise<readonly Reply[]> {
    return this.#request({ ...senderOf(caller), ...options, requests }, caller)
  }

  async forwardMixed(
    requests: readonly ForwardedRequest[],
    caller: Caller,
    isAtomic: boolean,
    isInShortPipeline?: boolean
  ): Promise<readonly Reply[]> {
    if (hasManyArguments(requests)) return []
    const payload = { ...senderOf(caller), requests, isMixed: true, isInShortPipeline }
    return isAtomic
      ? this.#request(payload, caller)
      : this.#attempt(payload, caller).catch(() => repeated(unknownOutcome, requests.length))
  }

  wait(request: AdmittedRequest, caller: Caller): Promise<Reply> {
    return this.#waits.run(request, caller, this.#leads || this.serves(caller))
  }

  acrossShards(request: AdmittedRequest, caller: Caller): Promise<Reply> {
    return new AllShardsRequest(this.#context, this.#receivedParts, request, caller).run()
  }

  async exec(requests: readonly CommandRequest[], watched: readonly Watched[], caller: Caller): Promise<Reply> {
    const { store } = this.#context
    if (watched.some(isTouched)) return missingArray
    const upTo = watched.length > 0 ? { watchedUpTo: store.watches.applied } : {}
    const seen = watched.map(({ database, key, sequence = null, epoch }) => ({
      database,
      key: Buffer.from(key),
      sequence,
      epoch
    }))
    // This member makes the login itself, so the password need not travel.
    const sent = requests.map((request) =>
      request.name === 'AUTH' ? { name: 'AUTH', args: [Buffer.alloc(0)] } : request
    )
    const payload = { ...senderOf(caller), requests: sent, watched: seen, ...upTo, publishes: true } as const
    const [reply] = await this.#request(payload, caller)
    return reply ?? unknownOutcome
  }

  /** Gives up requests without an answer. The server calls this about once a second. */
  tick(): void {
    const nowMs = this.#context.nowMs()
    for (const [, pending] of this.#pending)
      if (this.#context.view.peerMessages?.isTransferring(pending.to) === true) this.#extend(pending)
    this.#abandon(({ untilMs }) => nowMs >= untilMs)
    this.#waits.tick()
    this.#parts.tick()
    this.#reportRunning()
  }

  #reportRunning(): void {
    for (const [{ id, run }, from] of this.#executing)
      this.#answer(from, encodePeerMessage('forwarded', { id, run, replies: 'running' } satisfies ForwardResponse))
  }

  /** If the answer cannot be sent, the other member runs into its timeout and reports an unknown outcome. */
  #answer(to: string, message: Buffer): void {
    const { view, server } = this.#context
    view.peerMessages?.send(to, message, shareBytesFor(server().limits.outputBytesTotalMax))
  }

  /** Gives a request to the present leader the whole time for an answer again. */
  #extend(pending: PendingRequest): void {
    const { view, nowMs } = this.#context
    if (leaderOf(view)?.id === pending.to) pending.untilMs = Math.max(pending.untilMs, nowMs() + answerTimeoutMs)
  }

  /** Settles all requests: sent ones with an unknown outcome, others as refused. Nothing is sent afterwards. */
  close(): void {
    this.#isClosed = true
    for (const stop of this.#stops) stop?.()
    this.#leaderQueue.close()
    this.#waits.close()
    this.#parts.close()
    this.#abandon(() => true)
    this.#wakeSignal.wake()
  }

  async #request(payload: ForwardPayload, publisher: Publisher): Promise<readonly Reply[]> {
    const { view, nowMs } = this.#context
    const untilMs = nowMs() + msOf(deadlines.leader, view.quorumSyncMs)
    let { epoch } = view
    let replies = await this.#send(payload, publisher)
    while (replies.some(isRefused) && nowMs() < untilMs && !this.#isClosed) {
      const positions = repeatable(replies)
      if (positions.length === 0 || (payload.isMixed === true && positions[0] !== 0)) break
      if (view.epoch === epoch) await sleep(this.#context, retryDelayMs, this.#wakeSignal)
      epoch = view.epoch
      const { requests, watched } = payload
      const isWhole = watched !== undefined || payload.isMixed === true
      const rest = isWhole ? requests : positions.map((at) => requests[at] as CommandRequest)
      const again = await this.#send({ ...payload, requests: rest, mayEndEarly: undefined }, publisher)
      replies = isWhole ? again : replaced(replies, positions, again)
    }
    return replies.map((reply) => (isRefused(reply) ? refused : reply))
  }

  /** If the queue rejects, nothing was sent. If an attempt fails, it is unknown whether the requests were executed. */
  async #send(payload: ForwardPayload, publisher: Publisher): Promise<readonly Reply[]> {
    const count = replyCountOf(payload)
    if (this.#isClosed) return repeated(refused, count)
    return this.#leaderQueue
      .run(() => this.#attempt(payload, publisher).catch(() => repeated(unknownOutcome, count)))
      .catch(() => repeated(refused, count))
  }

  async #attempt(payload: ForwardPayload, publisher: Publisher): Promise<readonly Reply[]> {
    const { view, server, nowMs } = this.#context
    const leader = leaderOf(view)
    const count = replyCountOf(payload)
    if (leader === undefined) return repeated(refused, count)
    if (leader.id === view.ownId) return this.#execute(payload, publisher)
    const isMixed = payload.isMixed === true
    const id = ++this.#lastId
    const body = hasManyArguments(payload.requests)
      ? { ...payload, requests: [], packed: await packRequests(payload.requests) }
      : payload
    if (this.#isClosed) return repeated(refused, count)
    const follows = predecessorAt(leader.id, publisher, nowMs())
    const message = encodeForwardRequest({ ...body, follows, id, run: server().runId })
    if (message.length > peerMessageBytesMax) return isMixed ? [] : repeated(tooLarge, count)
    if (view.peerMessages?.send(leader.id, message, shareBytesFor(server().limits.inputBytesTotalMax)) !== true)
      return repeated(refused, count)
    return this.#pending.add(id, {
      to: leader.id,
      untilMs: nowMs() + answerTimeoutMs + Math.floor(message.length / bytesPerMs),
      count,
      isMixed,
      mayEndEarly: payload.mayEndEarly === true,
      publisher
    })
  }

  #receive(from: string, { id, run, replies, refusal, published }: ForwardResponse): void {
    const pending = this.#pending.get(id)
    if (pending === undefined || pending.to !== from || run !== this.#context.server().runId) return
    if (published !== undefined) pending.publisher.lastMessage = this.#learnt(published)
    if (replies === 'running') this.#extend(pending)
    else if (pending.isMixed && isRefusalOfSection(refusal)) this.#pending.resolve(id, [refusal])
    else if (replies === 'refused') this.#pending.resolve(id, repeated(refused, pending.count))
    else {
      const countMin = pending.isMixed ? 0 : pending.mayEndEarly ? 1 : pending.count
      const isValid = replies.length >= countMin && replies.length <= pending.count
      this.#pending.resolve(id, isValid ? replies : repeated(unknownOutcome, pending.count))
    }
  }

  /** The last message of a connection, as another member has named it. */
  #learnt(named: unknown): Publisher['lastMessage'] {
    const id = messageIdOf(named)
    return id && { id, atMs: this.#context.nowMs() }
  }

  /** Only a member that lost the leadership can tell whether it has executed the requests that it received. */
  #leaderChanged(): void {
    const { view, nowMs } = this.#context
    const leader = leaderOf(view)
    const connected = view.peers.filter(({ isConnected }) => isConnected).map(({ id }) => id)
    this.#leads = leader?.id === view.ownId
    this.#abandon(({ to }) => to !== leader?.id && !connected.includes(to))
    for (const [, pending] of this.#pending)
      if (pending.to !== leader?.id) pending.untilMs = Math.min(pending.untilMs, nowMs() + formerLeaderMs)
    this.#waits.leaderChanged()
    this.#leaderQueue.release()
    this.#wakeSignal.wake()
  }

  #abandon(isOver: (pending: PendingRequest) => boolean): void {
    for (const [id, pending] of this.#pending) {
      if (isOver(pending)) this.#pending.resolve(id, repeated(unknownOutcome, pending.count))
    }
  }

  async #respond(from: string, received: ForwardRequest, share: LongReplyShare): Promise<void> {
    const { id, run, packed } = received
    const request = packed === undefined ? received : { ...received, requests: await unpackRequests(packed) }
    // During CLIENT PAUSE the other member gets a refusal, and repeats the request for a while.
    const isPaused =
      this.#context.server().activity.pause.mode !== undefined &&
      (request.watched !== undefined || !request.requests.every(isKill))
    const before = this.#learnt(received.follows)
    const publisher = { lastMessage: before }
    let replies = isPaused ? repeated(refused, replyCountOf(request)) : await this.#execute(request, publisher, share)
    const published = publisher.lastMessage === before ? undefined : publisher.lastMessage?.id
    if (request.language === 'resp' && replies.some(hasLongArray)) {
      const { watched, requests }: ForwardRequest = request
      const isTransaction = (at: number): boolean => (watched ?? requests[at]?.queued) !== undefined
      replies = await encodeLongArrays(replies, request.version, isTransaction)
    }
    const encode = (some: readonly Reply[]): Buffer => {
      const body = isRefusalOfSection(some[0]) ? { replies: [], refusal: some[0] } : { replies: some.map(plain) }
      return encodePeerMessage('forwarded', { id, run, published, ...body } satisfies ForwardResponse)
    }
    const message = encode(replies)
    const isTooLong = message.length > peerMessageBytesMax
    this.#answer(from, isTooLong ? encode(repeated(unknownOutcome, replies.length)) : message)
  }

  async #execute(payload: ForwardPayload, publisher: Publisher, share?: LongReplyShare): Promise<readonly Reply[]> {
    const server = this.#context.server()
    const caller = Caller.detached(server, server.users.identityOf(payload.user), payload.version, payload.database)
    caller.lastMessage = publisher.lastMessage
    caller.link.longReplies = share
    caller.link.isInShortPipeline = payload.isInShortPipeline === true
    const replies = await executeAs(caller, payload)
    publisher.lastMessage = caller.lastMessage
    return replies
  }
}

function executeAs(caller: Caller, payload: ForwardPayload): Promise<readonly Reply[]> {
  const { language, requests, watched, watchedUpTo, isMixed, mayEndEarly } = payload
  if (isMixed === true) return executeMixed(requests, caller)
  if (watched !== undefined) caller.transaction = newTransaction()
  const accepted = requests.map((request) => acceptForwarded(request, caller, language))
  return watched === undefined
    ? dispatchAll(accepted, caller, mayEndEarly === true ? messageMsMax : undefined)
    : executeTransaction(watched, watchedUpTo, caller).then((reply) => [reply])
}

const acceptForwarded = ({ name, args, clientName }: CommandRequest, caller: Caller, language: 'line' | 'resp') =>
  accept({ kind: 'request', name, args, clientName }, caller, language)

/** The group ends before a request that this member refuses. The sender runs a read itself, and forwards a write again. */
async function executeMixed(requests: readonly ForwardedRequest[], caller: Caller): Promise<readonly Reply[]> {
  const group: AdmittedRequest[] = []
  caller.readsLatest = true
  for (const sent of requests) {
    const request =
      sent.queued === undefined ? acceptForwarded(sent, caller, 'resp') : acceptQueued(sent.queued, caller)
    if (request === undefined || request.kind === 'answered' || !mixes(group[0] ?? request, request, caller)) break
    group.push(asWrite(request))
  }
  return group.length === 0 ? [] : dispatch(group, caller)
}

/** The request that executes a transaction; undefined if one of its requests is refused. */
function acceptQueued(queued: readonly CommandRequest[], caller: Caller): AdmittedRequest | undefined {
  const transaction = newTransaction()
  caller.transaction = transaction
  for (const request of queued) acceptForwarded(request, caller, 'resp')
  caller.transaction = undefined
  return transaction.isBroken ? undefined : transactionRequest(transaction.requests as AdmittedRequest[], [], caller)
}

async function executeTransaction(
  watched: NonNullable<ForwardRequest['watched']>,
  watchedUpTo: number | undefined,
  caller: Caller
): Promise<Reply> {
  const { transaction, server } = caller
  if (transaction?.isBroken !== false) return aborted
  const { watches } = server.store
  const seen = watched.map(({ database = 0, key, sequence, epoch }) => ({
    database,
    epoch,
    key,
    sequence: sequence ?? undefined,
    watch: watches.begin(database, key)
  }))
  try {
    return await transact(transaction.requests as AdmittedRequest[], seen, caller, watchedUpTo)
  } finally {
    endAll(seen, watches)
  }
}
