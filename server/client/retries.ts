// Retries: decides which calls are sent again, and collects them until all calls that were sent after them have a reply.
//
// 1. A call that was refused because of the leader was not executed, and is sent to another member.
// 2. A read whose connection broke is sent again, at most `triesMax` times.
// 3. A write whose connection broke is *in doubt*. If it has a session, it is sent again until the session answers it.
//    So is an idempotent write.
// 4. A call that belongs to another shard rejects, and shards/slot-queues.ts takes it there.
import { redirectIn } from '../base/protocol/not-executed.ts'
import { ReplyError, type ReplyValue } from '../base/protocol/resp-replies.ts'
import type { Call } from './call.ts'
import { targetOf } from './endpoints.ts'
import { ClientError, errorOfReply, isRedirect, isTransient, outcomeUnknown } from './errors.ts'
import { followsLeader, type Settings } from './options.ts'
import type { Sessions } from './sessions.ts'

const triesMax = 4
/** After this many refusals with NOT_LEADER or NO_LEADER, a call rejects with the last of them. */
const movesMax = 16
/**
 * Members name a leader that has failed until they have elected another, so redirects are followed at least this long.
 */
const electionMs = 5_000

/** Replaces the connections: by some to this leader, or else to the next address. */
export type Move = (leader: string | undefined, pauses: boolean) => void

export class Retries {
  readonly #settings: Settings
  readonly #sessions: Sessions
  readonly #calls: Call[] = []

  constructor(settings: Settings, sessions: Sessions) {
    this.#settings = settings
    this.#sessions = sessions
  }

  get isEmpty(): boolean {
    return this.#calls.length === 0
  }

  get hasWrites(): boolean {
    return this.#calls.some(({ isRead }) => !isRead)
  }

  /** Removes the calls, and returns them in the order in which they were made. */
  take(): Call[] {
    return this.#calls
      .splice(0)
      .filter(({ state }) => state === 'waiting')
      .sort((a, b) => a.order - b.order)
  }

  lost(call: Call, error: ClientError): void {
    if (call.state !== 'sent') return
    if (call.session !== undefined || call.isIdempotent) call.isInDoubt = true
    if (!call.isRead && (!call.isInDoubt || error.code === 'PROTOCOL'))
      call.reject(outcomeUnknown(error.message, error))
    else if (call.isRead && ++call.losses >= triesMax) call.reject(lostTooOften(error))
    else this.#add(call)
  }

  /** Settles the call, or keeps it to be sent again. */
  answered(call: Call, reply: ReplyValue, move: Move, isSharded: boolean): void {
    if (reply instanceof ReplyError) {
      const error = errorOfReply(reply)
      // The caller takes it to another shard, or sends it later, which is harmless.
      if (call.isIdempotent && isRedirect(error)) call.isInDoubt = false
      if (isSharded && isRedirect(error) && this.#isForOtherShard(reply, call)) call.reject(error)
      else if (!this.#isRepeatedAfter(reply, error, call, move)) call.reject(error)
      else if (call.state === 'sent') {
        call.refusal = error
        this.#add(call)
      }
    } else if (call.session !== undefined) settleFromSession(call, reply)
    else if (this.isEmpty || !this.#repeatOutOfOrder(call)) call.resolve(reply)
  }

  /** A session names another shard only as the stored reply of a write, which no earlier attempt can then execute. */
  #isForOtherShard(reply: ReplyError, call: Call): boolean {
    // The request that opens a session has no order, and no slot.
    if (call.session !== undefined || call.order === 0) return false
    const named = targetOf(leaderIn(reply) ?? '', undefined)
    return named === undefined || this.#settings.shard?.has(named) !== true
  }

  #isRepeatedAfter(reply: ReplyError, error: ClientError, call: Call, move: Move): boolean {
    const { environment } = this.#settings
    if (call.session !== undefined && reply.code === 'OUTOFORDER') return true
    if (call.session !== undefined && reply.code === 'NOSESSION') {
      this.#sessions.ended(call.session)
      return !call.isInDoubt
    }
    const isElsewhere = followsLeader(this.#settings) && (error.code === 'NOT_LEADER' || error.code === 'NO_LEADER')
    if (!isElsewhere && !(call.isInDoubt && isTransient(error))) return false
    const leader = leaderIn(reply)
    if (call.moves++ === 0) call.movedMs = environment.monotonicMs()
    move(leader, leader === undefined || call.moves > 2)
    if (call.moves <= movesMax || (call.isInDoubt && reply.code !== 'READONLY')) return true
    return leader !== undefined && environment.monotonicMs() - call.movedMs < electionMs
  }

  /**
   * Handles a reply to a call that was made after a write that must be sent again. A read is repeated after that write.
   * If the call is a write, it was executed before the refused one, which can therefore not be executed in order and
   * rejects. Returns true if the call will be sent again.
   */
  #repeatOutOfOrder(call: Call): boolean {
    const isBefore = ({ isRead, order, state }: Call): boolean => !isRead && order < call.order && state === 'waiting'
    if (call.state !== 'sent' || !this.#calls.some(isBefore)) return false
    if (call.isRead) this.#add(call)
    else for (const write of this.#calls.filter(isBefore)) if (write.refusal !== undefined) write.reject(write.refusal)
    return call.isRead
  }

  #add(call: Call): void {
    call.state = 'waiting'
    this.#calls.push(call)
  }
}

/** A session answers with a list that holds the reply of the write. */
function settleFromSession(call: Call, list: ReplyValue): void {
  const reply: ReplyValue | undefined = Array.isArray(list) ? list[0] : undefined
  call.isInDoubt = false
  if (reply === undefined) call.reject(new ClientError('PROTOCOL', 'The server answered VARVE.ONCE without a list.'))
  else if (reply instanceof ReplyError) call.reject(errorOfReply(reply))
  else call.resolve(reply)
}

const leaderIn = ({ code, message }: ReplyError): string | undefined => redirectIn(code, message)?.address

const lostTooOften = (cause: ClientError): ClientError =>
  new ClientError('UNREACHABLE', `The connection was lost ${triesMax} times before an answer came.`, { cause })
