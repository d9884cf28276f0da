// Job: runs consecutive reads, or consecutive writes, of one client on this server.
//
// It begins with a short attempt, which is synchronous (execution.ts). Reads run at once on the latest state. Writes
// enter the store's queue as one decision (store/queue.ts), which calls `decide`. The job answers as many requests as
// fit into that attempt, and its caller puts the rest into the next job.
//
// A request that throws is rolled back to its savepoint. If it is not the first one, the job ends before it, so that it
// becomes the first of the next job. Only the first request is therefore ever retried:
//
//   it takes too long             it runs in slices (sliced-execution.ts)
//   a read needs the disk         it runs in slices, too, because a snapshot keeps what is fetched
//   a write needs the disk        the job leaves the queue, waits for the fetch, and enters the queue again
//   its hash slot is fenced       the job waits until the move of the slot lifts the fence, and begins again
//
// While a job waits outside of the queue, the writes of other clients overtake it. Those of its own client cannot,
// because a client has one job at a time.
//
// The requests of a short attempt change their collections in memory, and these are saved to the workspace once
// (open-collections.ts). So the requests since the last save share a savepoint. If one of them throws, the others run
// again without it. A job also runs the requests of similar jobs that follow it in its batch (joining.ts).

import { setImmediate } from 'node:timers/promises'
import { CacheMiss, type Source } from '../../../lib/internal/base.ts'
import { compareKeys, Workspace } from '../../../lib/internal/workspace.ts'
import { type Arguments, argument, keysOf, oneKey } from '../../base/protocol/description.ts'
import type { Reply } from '../../base/protocol/reply.ts'
import type { Caller } from '../commands/base/caller.ts'
import { type AdmittedRequest, isHeavy } from '../commands/base/command.ts'
import { isSteps, type Steps, type Wait } from '../commands/base/keyspace.ts'
import { fenced, pastFence, refusalOfKeys, SlotError } from '../commands/base/slots.ts'
import { addsData } from '../services/quota.ts'
import { stepOf } from '../services/sessions/request-id.ts'
import { type Decision, type DecisionView, type Key, StoreError } from '../store/store.ts'
import { errorReplyTo, isRefusedByIndex } from './errors.ts'
import { DatabaseView, Execution, execute, tooLong, wantsWrite } from './execution.ts'
import { runImported } from './imported.ts'
import { areAlike, isJoinable, joinedMax } from './joining.ts'
import { needsOwnSaves } from './open-collections.ts'
import { runScript } from './scripts.ts'
import { checkConnected, executeInSlices, type Output, type SlicedJob } from './sliced-execution.ts'
import { WriteFetches } from './write-fetches.ts'

/** The keys of up to this many requests are prefetched when the first of them needs the disk. */
const prefetchedRequests = 32
/** A request that looks up a member of a collection also reads the members of up to this many following requests. */
const readAheadMax = 31
/**
 * A read-only script gets this many further short attempts after cache misses. A sliced execution is the last resort,
 * because it runs only one script at a time.
 */
const scriptFetchesMax = 8

/** Thrown to the queue in place of a CacheMiss, for which the queue would make all other decisions wait. */
const needsFetch = new Error('The request waits for the disk.')

/** Connects a job with waiting.ts, if its one request is a blocking command such as BLPOP. */
export interface Waiting {
  /**
   * The request has found nothing, and wants to wait. `isInOrder`: it ran as a decision, so it has seen all earlier
   * writes. Otherwise it may have missed one, and has to look again.
   */
  onWait(wait: Wait, isInOrder: boolean): void
  /** Set if it has waited: the key that was written. */
  readonly readyKey?: Buffer
}

function refuse(): never {
  throw new Error('A command that uses keys needs the flag read or write.')
}

/** The source for requests of the kind `local`, which use no keys. */
const noSource: Source = { nowMs: 0, get: refuse, page: refuse, prefetch: refuse, forget: () => {} }

export class Job implements Decision<Reply[]>, SlicedJob {
  readonly caller: Caller
  readonly database: number
  readonly first: AdmittedRequest
  readonly output: Output | undefined
  readonly waiting: Waiting | undefined
  readonly runScript = runScript
  readonly draws: number[] = []
  units = 0
  isWriteRefused = false
  readonly #requests: readonly AdmittedRequest[]
  /** The number of requests that the last attempt has begun; 0 if there was none. */
  #begun = 0
  #bytes: number | undefined
  #fetches: WriteFetches | undefined
  #isSpent = false
  /** Its part of the replies of a joined attempt, until `decide` returns it. */
  #joinedReplies: Reply[] | undefined
  /**
   * Its writes may have woken blocked clients that it could not serve itself. Its replies wait until they are served.
   */
  #leavesWaiters = false

  /** REQUIRES: the requests have the same kind, which is `local`, `read` or `write`, and the same client session. */
  constructor(requests: readonly AdmittedRequest[], caller: Caller, output?: Output, waiting?: Waiting) {
    this.#requests = requests
    this.first = requests[0] as AdmittedRequest
    this.caller = caller
    this.database = caller.database
    this.output = output
    this.waiting = waiting
  }

  /** Never rejects. Completes within the call if the requests only read what is in memory. */
  run(): Reply[] | Promise<Reply[]> {
    if (this.first.kind === 'local') return this.attempt(new Workspace(noSource))
    const replies = this.#begin()
    return Array.isArray(replies) ? replies : this.#complete(replies)
  }

  get runImported(): typeof runImported {
    return runImported
  }

  get keys(): readonly Key[] {
    return keysIn(this.#requests)
  }

  get count(): number {
    return this.first.transaction?.requests.length ?? this.#requests.length
  }

  get bytes(): number {
    if (this.#bytes !== undefined) return this.#bytes
    let bytes = 0
    for (const { args } of this.first.transaction?.requests ?? this.#requests)
      for (const { length } of args) bytes += length
    this.#bytes = bytes
    return bytes
  }

  get sync(): boolean {
    return this.#requests.some(({ command, args, reply }) => reply === undefined && command.needsSync?.(args) === true)
  }

  /** A blocked client that was woken goes on waiting, and a member that puts an element back must not lose it. */
  get isRefusable(): boolean {
    const isPutBack = this.first.requestId?.step !== undefined && this.first.command.blocking === undefined
    return this.waiting?.readyKey === undefined && !isPutBack
  }

  get isReplySent(): boolean {
    return this.output !== undefined && this.caller.repliesToDrop === 0
  }

  get isDecided(): boolean {
    return this.#joinedReplies !== undefined
  }

  decide({ workspace, share, following }: DecisionView): Reply[] {
    try {
      if (!this.isDecided) this.#attemptJoined(this.#joinable(following), workspace, share)
      const replies = this.#joinedReplies ?? this.attempt(workspace, share)
      this.#joinedReplies = undefined
      return replies
    } catch (error) {
      if (!(error instanceof CacheMiss)) throw error
      this.#fetches ??= new WriteFetches(this)
      throw !error.isLong && this.#fetches.begin(error, workspace) ? needsFetch : tooLong
    }
  }

  /** This job and those after it, as far as they can be joined. */
  #joinable(following: DecisionView['following']): Job[] {
    const jobs: Job[] = []
    let [requests, bytes] = [0, 0]
    for (let job: unknown = this; job instanceof Job && jobs.length < joinedMax.jobs; job = following(jobs.length)) {
      requests += job.count
      bytes += job.bytes
      if (requests > joinedMax.requests || bytes > joinedMax.bytes || job.#fetches !== undefined) break
      if (job.database !== this.caller.database || !job.#requests.every(isJoinable) || !areAlike(job, this)) break
      jobs.push(job)
    }
    return jobs
  }

  /** Makes one attempt for several jobs, and divides its replies among them. Those that get none run by themselves. */
  #attemptJoined(jobs: readonly Job[], workspace: Workspace, share: number): void {
    if (jobs.length < 2) return
    const requests: AdmittedRequest[] = []
    for (const job of jobs) for (const request of job.#requests) requests.push(request)
    const joined = new Job(requests, this.caller)
    // Only the first request can make the attempt throw.
    this.#begun = 1
    try {
      const replies = joined.attempt(workspace, share * jobs.length)
      for (let i = 0, start = 0; start < replies.length; i++) {
        const job = jobs[i] as Job
        job.#joinedReplies = replies.slice(start, start + job.#requests.length)
        job.#begun = job.#joinedReplies.length
        job.#leavesWaiters = joined.#leavesWaiters
        job.units = 0
        start += job.#begun
      }
    } finally {
      this.units = joined.units
    }
  }

  /** Executes requests until the attempt has done enough work. Short attempts and sliced executions both run this. */
  *steps(execution: Execution, requests = [this.first] as readonly AdmittedRequest[]): Steps<Reply[]> {
    const { caller, first } = this
    // A client session records its replies, so that a request that is sent again is answered without running twice.
    const session = first.requestId && stepOf(execution.workspace, first.requestId)
    const db = new DatabaseView(execution, this.database, session && 'session')
    // A program that shares the database may have an index by function, which can refuse a whole decision when it is
    // stored. So that no other request fails with it, the job then runs only one.
    const isAlone = first.kind === 'write' && caller.server.store.library?.hasIndexesByFunction === true
    // Tracking looks at the writes of each request, and a session records each reply as final.
    const sharesSaves = session === undefined && caller.tracking === undefined
    const replies: Reply[] = []
    const { workspace } = execution
    let refusals: Map<number, Reply> | undefined
    let savepoint = execution.workspace.savepoint()
    // The first `saved` requests have their writes before the savepoint. The observers have seen the first `observed`,
    // and must not count them again after a rollback. A request that fails lowers `end`, and is left to the next job.
    let [saved, observed, end] = [0, 0, requests.length]
    while (replies.length < end) {
      const request = requests[replies.length] as AdmittedRequest
      this.#begun = replies.length + 1
      execution.beginRequest()
      let [endsBatch, isLast, mustServe] = [false, false, false]
      try {
        let reply = request.requestId && session?.check(request.requestId)
        const isRepeated = reply !== undefined
        if (reply === undefined) {
          const outcome =
            request.reply ?? refusals?.get(replies.length) ?? slotRefusalOf(db, request) ?? execute(db, request)
          reply = isSteps(outcome) ? yield* outcome : outcome
          execution.workspace.addedFlags = 0
          const indexing = execution.hasUnindexed ? execution.updateIndexes() : undefined
          if (indexing !== undefined) yield* indexing
          if (db.readyKey === undefined) execution.usedSlots?.end(request.command, db)
        }
        // A swap of databases ends its batch, so that WATCH sees each swap.
        endsBatch = isAlone || execution.workspace.order !== undefined
        isLast = endsBatch || this.#begun === end || (execution.isSpent && this.#begun >= observed)
        mustServe = this.#wakesWaiters(execution, endsBatch)
        if (isLast || mustServe || !sharesSaves) execution.open.saveAll()
        // The remaining saves are not of hashes, or there is no index.
        execution.workspace.markIndexed()
        if (db.isWaiting) return [reply]
        if (!isRepeated && this.#begun > observed) {
          for (const observer of caller.server.observers.executed) observer.executed(execution, caller)
          if (request.requestId !== undefined) reply = session?.executed(request.requestId, reply) as Reply
          observed = this.#begun
        }
        replies.push(reply)
      } catch (error) {
        const hasOwnSaves = error === needsOwnSaves
        // The refusal of an index depends on what the request has read, so it is a reply, unless a flush has stored a part.
        const isRefused = isRefusedByIndex(error) && saved === replies.length && execution.workspace === workspace
        if (isRefused) refusals = (refusals ?? new Map()).set(saved, errorReplyTo(request, error, caller))
        else if (replies.length === 0 && !hasOwnSaves) throw error
        execution.rollback(savepoint)
        execution.repeat(hasOwnSaves)
        if (!hasOwnSaves && !isRefused) end = replies.length
        this.#begun = replies.length = saved
        continue
      }
      if (execution.open.hasPostponed) continue
      if (mustServe) this.#serveWaiters(execution, endsBatch)
      if (isLast || this.#leavesWaiters) break
      savepoint = execution.workspace.savepoint()
      saved = replies.length
    }
    session?.save()
    return replies
  }

  following(): readonly Arguments[] {
    const all: Arguments[] = []
    const request = this.#requests[this.#begun - 1] as AdmittedRequest
    for (let at = this.#begun; all.length < readAheadMax && continues(request, this.#requests[at]); at++)
      all.push((this.#requests[at] as AdmittedRequest).args)
    return all
  }

  /** Whether clients may be blocked on the keys that the request has just written. */
  #wakesWaiters({ workspace, firstWrite, mode }: Execution, endsBatch: boolean): boolean {
    const { waits } = this.caller.server
    // A woken request is left out, because the loop that serves it also serves those that it wakes.
    if (this.first.kind !== 'write' || waits.waiters.count === 0 || this.waiting?.readyKey !== undefined) return false
    return endsBatch || mode !== 'short' || waits.wakeAfter(workspace, firstWrite)
  }

  /** Lets those clients run on the same workspace, before the next request. */
  #serveWaiters(execution: Execution, endsBatch: boolean): void {
    const { workspace, mode } = execution
    // They may change any key.
    execution.open.clear()
    const units = endsBatch || mode !== 'short' ? undefined : this.caller.server.waits.serveOn(workspace)
    execution.units += units ?? 0
    this.#leavesWaiters = units === undefined
  }

  /** Makes a short attempt. Throws a CacheMiss or a signal such as `tooLong` if the first request cannot finish. */
  attempt(workspace: Workspace, share = 0): Reply[] {
    const execution = new Execution(this, workspace, 'short', share)
    try {
      return execution.finish(this.steps(execution, this.#requests))
    } finally {
      this.#isSpent = execution.isSpent
      this.units = execution.totalUnits + this.#begun
    }
  }

  /**
   * Waits for what the commands need, such as the Lua interpreter, and runs them. Reads also wait until the data of
   * this member is recent enough (the read barrier).
   */
  #begin(): Reply[] | Promise<Reply[]> {
    try {
      const prepared = this.#prepare()
      if (this.first.kind === 'write')
        return prepared === undefined ? this.#write() : prepared.then(() => this.#write())
      const barrier = this.caller.reads.barrier()
      if (prepared === undefined && barrier === undefined) return this.#read()
      return Promise.all([prepared, barrier]).then(() => this.#read())
    } catch (error) {
      return Promise.reject(error)
    }
  }

  #prepare(): Promise<unknown> | undefined {
    let all: Promise<unknown> | undefined
    let last: unknown
    for (const { command, reply } of this.#requests) {
      if (command.prepare === undefined || command.prepare === last || reply !== undefined) continue
      last = command.prepare
      const prepared = command.prepare(this.caller)
      if (prepared !== undefined) all = Promise.all([all, prepared])
    }
    return all
  }

  #read(fetches = 0): Reply[] | Promise<Reply[]> {
    const { output, first } = this
    try {
      const workspace = new Workspace(this.caller.reads.latest(output?.hasRoom === false))
      const replies = this.attempt(workspace)
      workspace.written()
      // After a slice of work the replies wait for the next turn of the event loop, so that other clients are served.
      return this.#isSpent ? setImmediate(replies) : replies
    } catch (obstacle) {
      if (obstacle === fenced) return Promise.reject(fenced)
      if (obstacle === wantsWrite) return this.#readAsWrite()
      const mayRetry = first.command.flags.includes('script') && fetches < scriptFetchesMax
      if (mayRetry && obstacle instanceof CacheMiss && !obstacle.isLong) {
        const fetched = [obstacle.fetch(), this.caller.reads.latest().prefetch(this.database, keysIn([first]))]
        return Promise.allSettled(fetched).then(() => this.#read(fetches + 1))
      }
      // A sliced execution can wait for the disk and take long. A real error occurs there again, and is then reported.
      const ahead = obstacle instanceof CacheMiss ? keysIn(this.#requests.slice(1, prefetchedRequests)) : []
      const read = () => executeInSlices(this, ahead)
      const isLookup = first.command.keys !== undefined && !isHeavy(first)
      const isLong = obstacle === tooLong || (obstacle instanceof CacheMiss && obstacle.isLong)
      return output === undefined || !isLookup ? read() : output.lookUp(isLong, read)
    }
  }

  /**
   * Runs reads that want to store a computed value (`wantsWrite`) as writes: the first request, and those after it with
   * the same command. If the store refuses that, they run as plain reads.
   */
  #readAsWrite(): Promise<Reply[]> {
    const writes: AdmittedRequest[] = []
    for (const request of this.#requests) {
      if (request.command !== this.first.command) break
      writes.push({ ...request, kind: 'write' })
    }
    return new Job(writes, this.caller).#write().catch(() => {
      this.isWriteRefused = true
      return this.#read()
    })
  }

  #write(): Promise<Reply[]> {
    const decided = this.caller.server.store.decide(this, this)
    return decided.catch((error: unknown) => {
      if (error === needsFetch) return this.#writeAfterFetch()
      return error === tooLong ? executeInSlices(this, []) : Promise.reject(error)
    })
  }

  async #writeAfterFetch(): Promise<Reply[]> {
    const [outcome] = (await this.#fetches?.last) ?? []
    // A damaged block fails the first request only.
    if (outcome?.status === 'rejected' && !(outcome.reason instanceof StoreError)) throw outcome.reason
    this.#begun = 0
    if (outcome?.status === 'rejected') throw outcome.reason
    checkConnected(this.caller)
    return this.#write()
  }

  async #afterFence(): Promise<Reply[]> {
    const { caller, first } = this
    try {
      return await pastFence(caller, () => {
        this.#begun = 0
        checkConnected(caller)
        return this.#begin()
      })
    } catch (error) {
      if (!(error instanceof SlotError) || first.requestId === undefined) throw error
      // The later writes of a session can run only once this one has a reply.
      return new Job([{ ...first, reply: error.reply }], caller).run()
    }
  }

  /**
   * Turns a failure into error replies. It also delays the replies until woken clients are served, so that the next
   * request of this client cannot see or take the elements that are due to them.
   */
  async #complete(pending: Promise<Reply[]>): Promise<Reply[]> {
    const { caller } = this
    try {
      const replies = await pending
      if (this.#leavesWaiters) await caller.server.waits.served()
      const backpressure = caller.server.activity.quota.eviction?.backpressure()
      if (backpressure !== undefined && this.#requests.some(mayAddData)) await backpressure
      return replies
    } catch (error) {
      if (error === fenced) return this.#complete(this.#afterFence())
      // If no request has begun, the store has refused the whole job. All requests then fail together, because each
      // would otherwise wait for the same refusal in a job of its own.
      const failed = this.#begun === 0 ? this.#requests : this.#requests.slice(0, this.#begun)
      return failed.map((request) => errorReplyTo(request, error, caller))
    }
  }
}

const slotRefusalOf = ({ ownership, caller }: DatabaseView, { command, args }: AdmittedRequest): Reply | undefined =>
  ownership && refusalOfKeys(keysOf(command, args), ownership, caller)

/** The reply of a blocking command is never delayed, because its client may leave meanwhile. */
const mayAddData = ({ kind, command, args }: AdmittedRequest): boolean =>
  kind === 'write' && command.blocking === undefined && (!command.isWrite || addsData(command, args))

const continues = ({ command, args }: AdmittedRequest, next: AdmittedRequest | undefined): boolean =>
  next?.command === command && command.keys === oneKey && compareKeys(argument(args, 0), argument(next.args, 0)) === 0

const keysIn = (requests: readonly AdmittedRequest[]): Key[] =>
  requests.flatMap(({ command, args, reply }) => (reply === undefined ? keysOf(command, args) : []))
