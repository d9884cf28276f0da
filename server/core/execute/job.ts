// Job: consecutive reads, consecutive writes, or a mixed group (mixed-groups.ts) of one client, from their admission to their
// replies. It answers as many requests as fit into a short attempt (attempt.ts), and its caller puts the rest into the next
// job. A request that throws ends the job before it, so only the first request ever leaves the usual path, or the first
// atomic section (atomic-sections.ts) if that needs the disk or is long. Its states are:
//
//   from        event                                            to
//   preparing   its commands have what they need, such as Lua    queued
//   queued      CacheMiss                                        loading; snapshot if there is nothing to load, or that costs too much
//   queued      CacheMiss in an atomic section                   loading; if loads bring no progress, as after `longSection`
//   queued      `longSection`                                    snapshot, for the whole section (long-sections.ts)
//   any         no request of that section can run in it         preparing, with the section divided
//   queued      `wantsWrite`                                     writing
//   queued      `tooLong`; any other error of a read             snapshot
//   loading     the disk has been read                           queued
//   writing     the store refuses the write                      queued, as a read
//   snapshot    `needsLock`; a request of a client session       locked
//   snapshot    `needsStreaming`                                 streaming
//   locked      `needsDisk`, up to twice                         dry-run
//   dry-run     the request has run, and its result is dropped   locked
//   locked      a Conflict with a program that shares the data   snapshot, up to five times
//   any         `fenced`: its slot is moving to another shard    fenced
//   fenced      that move has reached its next step              preparing
//   any         `needsRoom`                                      reserving
//   reserving   there is memory for its long reply               preparing
//   any         a reply, or any other error                      answered
//
// `queued` means in the store's queue (store/queue.ts) or in a read batch (read-batch.ts). In all other states the jobs of
// other clients overtake it. Those of its own client cannot, because a client has one job at a time. The states
// `snapshot`, `streaming`, `locked` and `dry-run` are the modes of a sliced execution (sliced-execution.ts).
//
// For example, a job has `INCR a` and `INCR b`, and b is not in the cache. It answers the first request and ends. The
// connection's next job begins with `INCR b`, and goes from `queued` to `loading`, back to `queued`, and to `answered`.

import { setImmediate } from 'node:timers/promises'
import { assert, CacheMiss, DiskMiss, type Source } from '../../../lib/internal/base.ts'
import { fetchesMax } from '../../../lib/internal/store.ts'
import { Workspace } from '../../../lib/internal/workspace.ts'
import { keysOf } from '../../base/protocol/description.ts'
import { type Reply, unanswered } from '../../base/protocol/reply.ts'
import type { Caller } from '../commands/base/caller.ts'
import { type AdmittedRequest, isBlocking, isHeavy, isJoined, isMixed } from '../commands/base/command.ts'
import { FenceWait, SlotError } from '../commands/base/slots.ts'
import { addsData } from '../services/quota.ts'
import { Conflict } from '../store/isolation.ts'
import {
  fenced,
  longSection,
  needsDisk,
  needsLock,
  needsRoom,
  needsStreaming,
  tooLong,
  wantsWrite
} from '../store/signals.ts'
import {
  type Decided,
  type Deciding,
  type Decision,
  type DecisionView,
  type Key,
  StoreError,
  type WriteThrottle,
  writtenNothing
} from '../store/store.ts'
import { AtomicSections } from './atomic-sections.ts'
import { attempt, type Outcome, oneSlice, sharingJobs } from './attempt.ts'
import { loadAhead, loadDeclared } from './dry-run.ts'
import { errorReplyTo, refusalOfSection } from './errors.ts'
import { isShortMiss, type Waiting } from './execution.ts'
import { runImported } from './imported.ts'
import { staysWhole } from './long-sections.ts'
import { type ReadJob, readAlone, readInBatch } from './read-batch.ts'
import { runScript } from './scripts.ts'
import {
  checkConnected,
  Disconnected,
  inSlices,
  type Output,
  type SlicedExecution,
  type SlicedJob
} from './sliced-execution.ts'

type State =
  | 'preparing'
  | 'queued'
  | 'loading'
  | 'writing'
  | 'snapshot'
  | 'streaming'
  | 'locked'
  | 'dry-run'
  | 'fenced'
  | 'reserving'
  | 'answered'
type Replies = Reply[] | Promise<Reply[]>

/** The work that a job may waste on attempts that need the disk. Each adds `loadUnits`, so there are a few hundred at most. */
const wastedUnitsMax = 100_000
const loadUnits = 200
/** A read-only script gets this many further attempts, because only one script at a time has a sliced execution. */
const scriptLoadsMax = 8
const conflictsMax = 5
/** After these, other writes have changed what it needs or the cache is too small for it, and it reads under the lock. */
const dryRunsMax = 2
/** A script has not found what it needs in the first pages of its collections. */
const missesBeforeDeclared = 4
const noKeys: readonly Key[] = []

function refuse(): never {
  throw new Error('A command that uses keys needs the flag read or write.')
}

/** The source for requests of the kind `local`, which use no keys. */
const noSource: Source = { nowMs: 0, get: refuse, page: refuse, prefetch: refuse, forget: () => {} }

/** What a job keeps once it has needed the disk. */
interface Loads {
  count: number
  wastedUnits: number
  /** The units of work at which attempts have missed. */
  readonly missedAt: Set<number>
  /** The number of consecutive attempts that have missed at a point that was already in `missedAt`. */
  stalls: number
  readonly ids: Uint8Array[]
  /** The outcome of the running load. Undefined if the job has given up loading. */
  running: Promise<PromiseSettledResult<unknown>[]> | undefined
}

export class Job implements Decision<Reply[]>, ReadJob, SlicedJob {
  readonly caller: Caller
  readonly database: number
  readonly requests: readonly AdmittedRequest[]
  readonly first: AdmittedRequest
  readonly output: Output | undefined
  readonly waiting: Waiting | undefined
  readonly runScript = runScript as SlicedJob['runScript']
  readonly runImported = runImported as SlicedJob['runImported']
  readonly draws: number[] = []
  readonly bytes: number = 0
  readonly sync: boolean = false
  units = 0
  ranMs = 0
  isWriteRefused = false
  hasTriedWrite = false
  /** Its replies wait until the blocked clients that it has woken are served. */
  leavesWaiters = false
  section: readonly AdmittedRequest[] | undefined
  #state: State = 'preparing'
  readonly #needsPreparing: boolean = false
  /** The number of requests that the last attempt has answered, or 1 if the first has thrown; 0 before it. */
  #begun = 0
  /** What the last attempt has thrown. Other errors come from the store. */
  #thrown: unknown
  #sections: AtomicSections | undefined
  #loads: Loads | undefined
  #conflicts = 0
  #dryRuns = 0
  #diskMisses = 0
  #fenceWait: FenceWait | undefined

  constructor(requests: readonly AdmittedRequest[], caller: Caller, output?: Output, waiting?: Waiting) {
    const first = requests[0] as AdmittedRequest
    this.requests = requests
    this.first = first
    this.caller = caller
    this.database = caller.database
    this.output = output
    this.waiting = waiting
    const last = requests[requests.length - 1] as AdmittedRequest
    assert(areAlike(first, last) || isJoined(last), 'a job has several kinds or sessions')
    let bytes = 0
    for (let i = 0; i < requests.length; i++) {
      const { command, args, reply, transaction } = requests[i] as AdmittedRequest
      if (first.kind === 'write') bytes += bytesOf(args)
      if (command.needsSync !== undefined && reply === undefined) this.sync ||= command.needsSync(args)
      if (command.prepare !== undefined) this.#needsPreparing = true
      if (transaction !== undefined) for (const queued of transaction.requests) bytes += bytesOf(queued.args)
    }
    this.bytes = bytes
  }

  /** Never rejects. Completes within the call if the requests only read what is in memory, and join no read batch. */
  run(): Replies {
    try {
      const replies = this.#begin()
      if (Array.isArray(replies)) return replies
      return replies.then(
        (late) => this.#afterWrite(late),
        (obstacle: unknown) => this.#complete(obstacle)
      )
    } catch (obstacle) {
      return this.#complete(obstacle)
    }
  }

  /** A job loads its keys itself, outside of the queue. */
  get keys(): readonly Key[] {
    return noKeys
  }

  get sections(): AtomicSections {
    const { requests, first, caller, output } = this
    this.#sections ??=
      first.kind === 'write' && requests.length > 1
        ? AtomicSections.of(requests, caller, output?.isInLongPipeline === true)
        : AtomicSections.none
    return this.#sections
  }

  /** A long pipeline must not hold the write lock for its sections, because it has many. */
  get staysWhole(): boolean {
    const { caller, output } = this
    const isShort = output === undefined ? caller.link.isInShortPipeline === true : !output.isInLongPipeline
    return isShort && this.#isInSection && staysWhole(this.#firstSection)
  }

  get #firstSection(): readonly AdmittedRequest[] {
    return this.requests.slice(0, this.sections.endOf(0))
  }

  ran(count: number): void {
    this.#begun = Math.max(1, count)
  }

  /** They are safe to use again, because a job makes no further attempt once one may have been stored. */
  get ids(): Uint8Array[] | undefined {
    return this.#loads?.ids
  }

  get count(): number {
    return Math.max(this.first.transaction?.requests.length ?? 0, this.requests.length)
  }

  /**
   * Whether it gets BUSY when a script holds the write lock for long. Two kinds of jobs wait for the lock instead: that
   * of a blocked client that was woken, and that of a member that puts a popped element back, which would else be lost.
   */
  get isRefusable(): boolean {
    const isPutBack = this.first.requestId?.step !== undefined && this.first.command.blocking === undefined
    return this.waiting?.readyKey === undefined && !isPutBack
  }

  get isReplySent(): boolean {
    return this.output !== undefined && this.caller.repliesToDrop === 0
  }

  get hasRoom(): boolean {
    return this.output?.hasRoom !== false
  }

  /**
   * WATCH and the wait queues have to be shown all earlier writes. Client sessions and tracking need a savepoint after each
   * request. The attempts of a job that needs the disk are compared by their work, which shared collections would change.
   */
  get isShareable(): boolean {
    const { transaction, requestId } = this.first
    const isPlain = transaction === undefined && requestId === undefined && this.waiting === undefined
    return isPlain && this.caller.tracking === undefined && this.#loads === undefined
  }

  /** Makes a short attempt for this job alone. Throws what its first request has thrown. */
  attempt(workspace: Workspace): Reply[] {
    return this.#take(attempt([this], workspace, oneSlice).outcomes[0] as Outcome)
  }

  decide({ workspace }: DecisionView): Reply[] {
    return this.attempt(workspace)
  }

  decideAll({ workspace, limits, decisionAt }: Deciding): Decided {
    const jobs = sharingJobs((distance) => {
      const decision = decisionAt(distance)
      return decision instanceof Job ? decision : undefined
    })
    const attempted = attempt(jobs, workspace, limits)
    const outcomes = attempted.outcomes.map((run, i) => {
      const job = jobs[i] as Job
      job.#note(run)
      if (run.failure === undefined) {
        // A blocking command may run again.
        if (job.waiting === undefined) job.caller.link.decided?.(job.requests, run.replies.length)
        return { result: run.replies }
      }
      // The disk is read while the batch is being stored.
      job.#load(run.failure.obstacle)
      return { error: run.failure.obstacle }
    })
    return { outcomes, units: attempted.units }
  }

  #note({ replies, failure, units, leavesWaiters }: Outcome): void {
    this.#thrown = failure?.obstacle
    this.#begun = Math.max(1, replies.length)
    this.units = units + this.#begun
    this.leavesWaiters = leavesWaiters
  }

  #take(outcome: Outcome): Reply[] {
    this.#note(outcome)
    if (outcome.failure !== undefined) throw outcome.failure.obstacle
    return outcome.replies
  }

  // ── the usual path ───────────────────────────────────────────────────────────────────────────────────────────

  #begin(): Replies {
    this.#state = 'preparing'
    this.#begun = 0
    this.section = undefined
    if (this.first.kind === 'local') return this.attempt(new Workspace(noSource))
    const prepared = this.#needsPreparing ? this.#prepare() : undefined
    return prepared === undefined ? this.#enqueue() : prepared.then(() => this.#enqueue())
  }

  #prepare(): Promise<unknown> | undefined {
    let all: Promise<unknown> | undefined
    let last: unknown
    for (const { command, reply } of this.requests) {
      if (command.prepare === undefined || command.prepare === last || reply !== undefined) continue
      last = command.prepare
      const prepared = command.prepare(this.caller)
      if (prepared !== undefined) all = Promise.all([all, prepared])
    }
    return all
  }

  #enqueue(): Replies {
    const { caller, output } = this
    this.#state = 'queued'
    if (this.first.kind === 'write') return caller.server.store.decide(this, this)
    // A blocked read runs again for a later write.
    const barrier = output?.isConfirmed === true && this.waiting === undefined ? undefined : caller.reads.barrier()
    if (barrier === undefined && output?.mayGather !== true) return this.#takeRead(readAlone(this))
    return readInBatch(this, barrier).then((outcome) => {
      if (barrier !== undefined) output?.confirm()
      else if (outcome.failure === undefined) output?.ranFor(this.ranMs)
      return this.#takeRead(outcome)
    })
  }

  #takeRead(outcome: Outcome): Replies {
    this.#state = 'queued'
    const replies = this.#take(outcome)
    // After a slice of work the replies wait for the next turn of the event loop, so that other clients are served.
    return outcome.isSpent ? setImmediate(replies) : replies
  }

  /** The next request of this client must not see or take the elements that are due to the clients that it has woken. */
  #afterWrite(replies: Reply[]): Replies {
    const { waits, activity, store } = this.caller.server
    if (this.#state === 'queued' && this.first.kind === 'write' && store.isAlwaysSynced === true) this.output?.confirm()
    this.#state = 'answered'
    if (this.leavesWaiters) {
      this.leavesWaiters = false
      return waits.served().then(() => this.#afterWrite(replies))
    }
    const backpressure = activity.backpressure()
    const throttled = store.shard?.throttle && throttleOf(this.requests, store.shard.throttle)
    if (backpressure !== undefined && this.requests.some(mayAddData))
      return Promise.all([backpressure, throttled]).then(() => replies)
    return throttled?.then(() => replies) ?? replies
  }

  // ── the other states ─────────────────────────────────────────────────────────────────────────────────────────

  /** Goes on after the first request has thrown, and turns an error into replies. */
  async #complete(obstacle: unknown): Promise<Reply[]> {
    const { caller, first } = this
    try {
      const replies = await this.#overcome(obstacle)
      // A write that ends on a snapshot has changed nothing, and is in no batch that would wait for the disk.
      if (this.#state === 'snapshot' && this.hasTriedWrite) await caller.server.store.confirm?.(this.sync)
      return await this.#afterWrite(replies)
    } catch (error) {
      // The later writes of a session can run only once this one has a reply.
      if (error instanceof SlotError && this.#fenceWait !== undefined && first.requestId !== undefined)
        return new Job([{ ...first, reply: error.reply }], caller).run()
      const refusal = this.#refusalOfSection(error)
      if (refusal !== undefined) return [refusal]
      const failed = this.#failedBy(error)
      if (error instanceof Disconnected) {
        // A blocking pop that does not run loses nothing.
        const writes = (first.transaction?.requests ?? failed).filter(
          (request) => request.kind === 'write' && !isJoined(request) && !isBlocking(request)
        )
        caller.server.activity.closedConnections.dropped(writes.length, caller.link.address)
      }
      return failed.map((request) => errorReplyTo(request, error, caller))
    }
  }

  /**
   * The reply that stands for the whole first section, if the store has refused it (mixed-groups.ts). MOVED cannot do that,
   * because it names the slot of one request.
   */
  #refusalOfSection(error: unknown): Reply | undefined {
    const isRefused = error !== this.#thrown && (this.#begun === 0 || writtenNothing(error))
    if (!isRefused || error instanceof Disconnected || !this.#isInSection || !isMixed(this.requests)) return undefined
    const reply = errorReplyTo(this.first, error, this.caller)
    return reply.kind === 'error' && reply.code !== 'MOVED' ? refusalOfSection(reply) : undefined
  }

  /** Whether it begins with an atomic section. */
  get #isInSection(): boolean {
    return this.sections.includes(0)
  }

  /** A request that has joined only to share a wait gets no second attempt here. Its connection repeats it alone. */
  get #mayRepeat(): boolean {
    return !isJoined(this.first) || this.#isInSection
  }

  /**
   * If no request has begun, the store has refused the whole job. Its writes then fail together, because each would
   * otherwise wait for the same refusal in a job of its own. A joined request fails only if later writes may be stored.
   */
  #failedBy(error: unknown): readonly AdmittedRequest[] {
    const failed = this.requests.slice(0, this.#begun || this.requests.length)
    if (this.#begun > 1 && !writtenNothing(error)) return failed
    // A follower forwards a transaction by itself.
    const end = this.first.transaction === undefined ? failed.findIndex(isJoined) : 1
    return end < 0 ? failed : failed.slice(0, this.sections.startOf(end) || end)
  }

  /** Moves from state to state until there are replies. Rejects with an error that no state cures. */
  async #overcome(first: unknown): Promise<Reply[]> {
    for (let obstacle = first; ;) {
      this.#state = this.#stateAfter(obstacle)
      if (this.#state === 'answered') throw obstacle
      try {
        const replies = await this.#enter(obstacle)
        if (this.section === undefined || replies.length > 0) return replies
        this.#sections = AtomicSections.none
        return await this.#beginAgain()
      } catch (thrown) {
        obstacle = thrown
      }
    }
  }

  #stateAfter(obstacle: unknown): State {
    const state = this.#state
    if (obstacle === longSection) return 'snapshot'
    if (this.#isInSection && obstacle instanceof CacheMiss && this.section === undefined) return 'loading'
    if (obstacle === fenced && this.#mayRepeat) return 'fenced'
    if (obstacle === needsRoom && this.#mayRepeat) return 'reserving'
    if (isJoined(this.first) && this.section === undefined) return 'answered'
    if (state === 'snapshot' && obstacle === needsLock) return 'locked'
    if (state === 'snapshot' && obstacle === needsStreaming) return 'streaming'
    if (state === 'locked' && obstacle === needsDisk) return 'dry-run'
    if (obstacle instanceof Conflict)
      return obstacle.isClean && ++this.#conflicts < conflictsMax ? 'snapshot' : 'answered'
    if (state !== 'queued' || this.#begun === 0) return 'answered'
    if (obstacle === wantsWrite) return 'writing'
    if (this.first.kind === 'read') this.#load(obstacle)
    if (obstacle instanceof CacheMiss) return this.#loads?.running === undefined ? 'snapshot' : 'loading'
    // On a snapshot, a member can recover from a damaged table. Any other error of a read occurs there again.
    return obstacle === tooLong || this.first.kind === 'read' ? 'snapshot' : 'answered'
  }

  #enter(obstacle: unknown): Promise<Reply[]> {
    if (this.#state === 'loading') return this.#afterLoad()
    if (this.#state === 'writing') return this.#readAsWrite()
    if (this.#state === 'fenced') return this.#afterFence()
    if (this.#state === 'reserving') return this.#afterReserving()
    if (this.#state === 'dry-run') return this.#dryRun()
    if (obstacle === longSection) this.section = this.#firstSection
    if (this.section === undefined) this.#sections = AtomicSections.none
    else this.#begun = this.section.length
    const { output, first } = this
    const isRead = first.kind === 'read'
    const isMiss = obstacle instanceof CacheMiss
    const run = () => inSlices(this, (execution) => this.#runModes(execution))
    const isLookup = isRead && first.command.keys !== undefined && !isHeavy(first)
    return isLookup && output !== undefined
      ? output.lookUp(obstacle === tooLong || (isMiss && obstacle.isLong), run)
      : run()
  }

  /** The modes share one `execution`, because a script keeps its place and its timer over all of them. */
  async #runModes(execution: SlicedExecution): Promise<Reply[]> {
    try {
      // A request of a client session always writes the session's record, which must not change after it was checked.
      if (this.first.requestId !== undefined) throw needsLock
      return await execution.read()
    } catch (signal) {
      if (signal !== needsLock && signal !== needsStreaming) throw signal
      this.#state = this.#stateAfter(signal)
    }
    return this.#state === 'locked' ? execution.write(this.#yieldsLock) : execution.stream()
  }

  /** A command without keys, such as the declaration of an index, gets no dry run. */
  get #yieldsLock(): boolean {
    const { keys, keysIn } = this.first.command
    return (this.section ?? keys ?? keysIn) !== undefined && this.#dryRuns < dryRunsMax
  }

  async #dryRun(): Promise<Reply[]> {
    this.#dryRuns++
    await this.loadAhead()
    await inSlices(this, (execution) => execution.dryRun())
    this.#state = 'locked'
    return inSlices(this, (execution) => execution.write(this.#yieldsLock))
  }

  loadAhead(): Promise<void> | undefined {
    if (++this.#diskMisses === 1) return loadAhead(this)
    return this.#diskMisses === missesBeforeDeclared ? loadDeclared(this) : undefined
  }

  /**
   * Starts to read what the job has missed, and loads ahead. It gives up if the attempts cost too much, or get no further because
   * the cache drops what was read. The snapshot of a sliced execution keeps it.
   */
  #load(miss: unknown): void {
    if (!(miss instanceof CacheMiss) || !this.#mayRepeat) return
    const { first, units } = this
    this.#loads ??= { count: 0, wastedUnits: 0, missedAt: new Set(), stalls: 0, ids: [], running: undefined }
    const loads = this.#loads
    loads.wastedUnits += units + loadUnits
    loads.stalls = loads.missedAt.has(units) ? loads.stalls + 1 : 0
    loads.missedAt.add(units)
    loads.running = undefined
    const isWrite = first.kind === 'write'
    if (!isShortMiss(miss) || (isWrite && (loads.stalls >= fetchesMax || loads.wastedUnits > wastedUnitsMax))) return
    // Any other read makes its fetches on a snapshot, where the memory of their results is counted.
    const fetches = isWrite || (first.command.flags.includes('script') && loads.count++ < scriptLoadsMax)
    const fetch = async () => fetches && miss.fetch()
    const ahead = miss instanceof DiskMiss ? this.loadAhead() : undefined
    if (fetches || ahead !== undefined) loads.running = Promise.allSettled([fetch(), ahead])
  }

  async #afterLoad(): Promise<Reply[]> {
    const [outcome] = (await this.#loads?.running) ?? []
    if (this.first.kind === 'read') return this.#takeRead(readAlone(this))
    const isDamaged = outcome?.status === 'rejected' && !(outcome.reason instanceof StoreError)
    // A damaged block fails only the request that needs it. In an atomic section, the next attempt shows which one that is.
    if (isDamaged && !this.#isInSection) throw outcome.reason
    if (outcome === undefined && this.staysWhole) throw longSection
    this.#begun = 0
    if (isDamaged || outcome === undefined) this.#sections = AtomicSections.none
    else if (outcome.status === 'rejected') throw outcome.reason
    checkConnected(this.caller)
    return this.#enqueue()
  }

  /** Runs the first request, and those after it with the same command, as writes. */
  async #readAsWrite(): Promise<Reply[]> {
    const writes: AdmittedRequest[] = []
    for (const request of this.requests) {
      if (request.command !== this.first.command) break
      writes.push({ ...request, kind: 'write' })
    }
    const job = new Job(writes, this.caller)
    try {
      return await Promise.resolve(job.#enqueue()).catch((obstacle: unknown) => job.#overcome(obstacle))
    } catch {
      this.isWriteRefused = true
      return this.#takeRead(readAlone(this))
    }
  }

  async #afterFence(): Promise<Reply[]> {
    this.#fenceWait ??= new FenceWait(this.caller)
    await this.#fenceWait.next()
    return this.#beginAgain()
  }

  async #afterReserving(): Promise<Reply[]> {
    const { link } = this.caller
    await (link.reservation ?? link.longReplies)?.wait()
    // As in any other wait, a blocking pop takes no element for a client that has left.
    return this.waiting !== undefined && this.first.kind === 'write' && link.isDraining
      ? [unanswered]
      : this.#beginAgain()
  }

  #beginAgain(): Replies {
    this.#begun = 0
    checkConnected(this.caller)
    return this.#begin()
  }
}

/** Whether two requests can be in one job. */
export const areAlike = (one: AdmittedRequest, other: AdmittedRequest): boolean =>
  one.kind === other.kind && one.requestId?.sessionId === other.requestId?.sessionId

function bytesOf(args: readonly Buffer[]): number {
  let bytes = 0
  for (let i = 0; i < args.length; i++) bytes += (args[i] as Buffer).length
  return bytes
}

function throttleOf(requests: readonly AdmittedRequest[], throttle: WriteThrottle): Promise<void> | undefined {
  if (requests.some(isBlocking)) return undefined
  const writes = requests.flatMap((one) => one.transaction?.requests ?? one).filter(({ kind }) => kind === 'write')
  const keys = writes.map(({ command, args }) => keysOf(command, args))
  // A script that declares no key may write any.
  return writes.length === 0
    ? undefined
    : throttle.wait(keys.some(({ length }) => length === 0) ? undefined : keys.flat())
}

/** The reply of a blocking command is never delayed, because its client may leave meanwhile. */
export function mayAddData(request: AdmittedRequest): boolean {
  const { kind, command, args } = request
  if (kind !== 'write' || isJoined(request) || command.blocking !== undefined) return false
  return !command.isWrite || addsData(command, args)
}
