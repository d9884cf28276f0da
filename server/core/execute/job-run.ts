// JobRun: the requests of one job within one execution, and what has become of them. A short attempt (attempt.ts) and a
// sliced execution both begin and end each request here.

import { keysOf } from '../../base/protocol/description.ts'
import { longBytes, type Reply, sizeOfReply } from '../../base/protocol/reply.ts'
import type { AdmittedRequest } from '../commands/base/command.ts'
import { isSteps, type ReplyOrSteps, type Steps } from '../commands/base/keyspace.ts'
import { refusalOfKeys } from '../commands/base/slots.ts'
import { type Step, stepOf } from '../services/sessions/request-id.ts'
import { needsRoom, tooLong } from '../store/signals.ts'
import { DatabaseView, execute, streamedBytesMin } from './database-view.ts'
import { errorReplyTo, isRefusedByIndex } from './errors.ts'
import type { Execution, Runner } from './execution.ts'
import type { Fetched } from './fetch.ts'

export class JobRun {
  readonly job: Runner
  readonly db: DatabaseView
  /** Whether each request is saved at once, because a client session or tracking records it. */
  readonly savesEachRequest: boolean
  /** The replies to its first requests. They count only if there is no failure. */
  readonly replies: Reply[] = []
  /** What the first request has thrown, or the saving of the client session. */
  failure: { readonly obstacle: unknown } | undefined
  /** The work that it has done, also that which was rolled back. */
  units = 0
  /** It has used up its share of the work. */
  isSpent = false
  /** Its writes may have woken blocked clients that are not served yet. */
  leavesWaiters = false
  /** How many requests it may answer. The others are left to the next job. */
  requestsMax: number
  /** The most replies that it has had. After a rollback, this many requests are repetitions. */
  furthest = 0
  /** Takes the place of the next request's command, which an index has refused. */
  refusal: Reply | undefined
  /** By the position of the request. */
  readonly fetched: (Fetched | undefined)[]
  /** A client session records its replies, so that a request that is sent again is answered without running twice. */
  #session: Step | undefined
  #isRecorded = false
  /** The size of its replies. It may include some that were rolled back. */
  #replyBytes = 0

  constructor(job: Runner, execution: Execution, requestsMax: number) {
    this.job = job
    this.db = new DatabaseView(execution, job.caller, job.database, job.first.requestId && 'session')
    this.savesEachRequest = job.first.requestId !== undefined || job.caller.tracking !== undefined
    this.requestsMax = requestsMax
    this.fetched = new Array(requestsMax)
  }

  begin(request: AdmittedRequest): ReplyOrSteps {
    const { db, refusal } = this
    const { requestId } = request
    this.refusal = undefined
    if (requestId !== undefined) {
      this.#session ??= stepOf(db.workspace, requestId)
      const recorded = this.#session.check(requestId)
      this.#isRecorded = recorded !== undefined
      // The record of a repeated request may not be on disk yet.
      this.job.hasTriedWrite ||= this.#isRecorded
      if (recorded !== undefined) return recorded
    }
    return request.reply ?? refusal ?? slotRefusalOf(db, request) ?? execute(db, request)
  }

  /** `begin` and the update of the indexes, in a sliced execution. */
  *inSlices(request: AdmittedRequest): Steps<Reply> {
    const { execution, caller } = this.db
    const { workspace, hits, misses } = execution
    const start = workspace.savepoint()
    try {
      const outcome = this.begin(request)
      const reply = isSteps(outcome) ? yield* outcome : outcome
      yield* execution.endCommand() ?? []
      return reply
    } catch (error) {
      // The refusal of an index depends on what the request has read, so it is a reply, unless a flush has stored a part.
      if (!isRefusedByIndex(error) || execution.workspace !== workspace) throw error
      execution.rollback(start)
      Object.assign(execution, { hits, misses })
      return errorReplyTo(request, error, caller)
    }
  }

  /** Has to follow the update of the indexes. It may throw `needsRoom` if the request can be repeated. */
  finish({ command, requestId, original }: AdmittedRequest, reply: Reply, isRepeatable = true): void {
    const { db, replies } = this
    const { execution } = db
    let sent = reply
    if (replies.length === 0) this.#replyBytes = 0
    if (reply.kind !== 'ok' && reply.kind !== 'integer') {
      this.#replyBytes += sizeOfReply(reply)
      // A long section reserves the memory for all its replies at its end.
      if (this.#replyBytes > longBytes && !execution.isSection) {
        if (original?.kind === 'read' && replies.length >= this.furthest && this.#isBetterAlone) throw tooLong
        this.#reserve(isRepeatable)
      }
    }
    if (execution.usedSlots !== undefined && db.readyKey === undefined) execution.usedSlots.end(command, db)
    if (db.isWaiting) execution.hits = execution.misses = 0
    else if (this.savesEachRequest && !this.#isRecorded) {
      execution.open.saveAll()
      db.caller.tracking?.executed(execution)
      if (requestId !== undefined) sent = (this.#session as Step).executed(requestId, reply)
    }
    this.furthest = Math.max(this.furthest, replies.push(sent))
  }

  /**
   * Whether a joined read has to leave its job, whose replies are long. A job of reads can send them in chunks, and on a
   * follower they need not come from the leader.
   */
  get #isBetterAlone(): boolean {
    const { sections, caller } = this.job
    if (this.#replyBytes > streamedBytesMin || sections?.includes(this.replies.length) !== true) return true
    return caller.link.longReplies?.admit(this.#replyBytes) === false
  }

  #reserve(isRepeatable: boolean): void {
    const { caller, first, waiting } = this.job
    const { reservation } = caller.link
    // A woken request must not hold up the waiters behind it (waiting.ts).
    if (reservation === undefined || waiting?.readyKey !== undefined) return
    const isForced = !isRepeatable || (reservation.isHeld && this.replies.length < Math.max(1, this.furthest))
    if (!reservation.reserve(this.#replyBytes, first.kind === 'write', isForced)) throw needsRoom
  }

  saveSession(): void {
    if (this.replies.length > 0 && !this.db.isWaiting) this.#session?.save()
  }

  /** Whether clients may be blocked on the keys that it writes. The loop that serves a waiter also serves those that it wakes. */
  get mayWakeWaiters(): boolean {
    const { caller, first, waiting } = this.job
    return first.kind === 'write' && caller.server.waits.waiters.count > 0 && waiting?.readyKey === undefined
  }
}

const slotRefusalOf = ({ ownership, caller }: DatabaseView, { command, args }: AdmittedRequest): Reply | undefined =>
  ownership && refusalOfKeys(keysOf(command, args), ownership, caller)
