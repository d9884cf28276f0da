// Sliced execution: runs one request that could not finish synchronously, because it takes long or needs the disk. It
// runs on a snapshot, in slices of about a millisecond, between which other clients are served. The requests
// of a long atomic section (long-sections.ts) share one such execution.
//
// It is not known beforehand what the request will do. So it begins in the cheapest mode, which only reads. Its job starts
// it again in another mode if it needs the write lock, or has to send its reply in chunks (job.ts).
//
// Under the write lock no other client writes, so the snapshot remains the latest state until the commit, and the
// request is atomic. Reads of other clients go on. The commit checks for the two writers that the lock cannot stop.
// After a change of the leader the request fails. If a program that shares the database has changed what the request
// has read (store/isolation.ts), the request starts again.
//
// Other clients must not wait for the disk. So a request that needs it under the lock gives the lock up, and gets a dry run.
//
// For example, a long SUNIONSTORE begins without the lock. When it is about to write, it starts again under the lock. If a
// set is then not in the cache, it releases the lock, runs once with its writes discarded to fill the cache, and takes the
// lock again.

import { setImmediate } from 'node:timers/promises'
import { CacheMiss, DiskMiss, noop, type Source } from '../../../lib/internal/base.ts'
import { Workspace } from '../../../lib/internal/workspace.ts'
import { errorReply, type Reply } from '../../base/protocol/reply.ts'
import { drainingMsMax } from '../commands/base/caller.ts'
import { type AdmittedRequest, isHeavy, isQuery } from '../commands/base/command.ts'
import { CommandRefusal, type Steps } from '../commands/base/keyspace.ts'
import type { Supervision } from '../lua/scripts.ts'
import { Conflict, Isolation } from '../store/isolation.ts'
import { type Commit, underLock } from '../store/long-decisions.ts'
import { onSnapshot } from '../store/reading.ts'
import { fenced, needsDisk, needsRoom } from '../store/signals.ts'
import { checkCommitSize } from '../store/sliced-commit.ts'
import { type Snapshot, systemDatabase } from '../store/store.ts'
import { WriteLock } from '../store/write-lock.ts'
import { streamedBytesMin } from './database-view.ts'
import { dryRun, dryRunOn, standInFor } from './dry-run.ts'
import { Execution, type Runner, retrying } from './execution.ts'
import { JobRun } from './job-run.ts'
import { runSection } from './long-sections.ts'

/** The side of a connection that takes replies, and bounds their memory. */
export interface Output {
  /** If false, reads of long values have to go through `lookUp`. */
  readonly hasRoom: boolean
  /** Whether the requests belong to a pipeline that is longer than a chunk of input. */
  readonly isInLongPipeline: boolean
  /** Whether a read may wait until the turn has served its other connections. */
  readonly mayGather: boolean
  /** A read barrier or a commit has ended on this member, and began after the requests had arrived. They need no further barrier. */
  readonly isConfirmed: boolean
  /** Such a barrier or commit has ended. */
  confirm(): void
  /** The requests have run together with those of other connections, and their own part has taken this time. */
  ranFor(ms: number): void
  /** Runs a read that does not complete within the call, once the memory allows it. */
  lookUp<Result>(isLong: boolean, read: () => Promise<Result>): Promise<Result>
  /**
   * Sends the next chunks of a reply. Resolves when the client is ready for more. Until then, the `heldBytes` of the
   * request count as unsent replies.
   */
  send(chunks: Reply[], heldBytes?: number): Promise<void>
  /** Sends the replies so far, and resolves like `ended`. The connection counts as blocked meanwhile. */
  wait<Result>(ended: Promise<Result>): Promise<Result>
}

export interface SlicedJob extends Runner {
  readonly sync: boolean
  readonly isRefusable: boolean
  readonly output: Output | undefined
  /** The requests that run together. Without it, only the first request runs. */
  readonly section: readonly AdmittedRequest[] | undefined
  leavesWaiters: boolean
  /** This many requests have run, and are about to be stored. */
  ran(count: number): void
  /** Has to be called for each miss of the disk outside of the lock. Never rejects. */
  loadAhead(): Promise<void> | undefined
}

/**
 * The end of the queue of heavy commands (`isHeavy`). They calculate one at a time, which bounds their memory and load. One
 * that begins to send its reply leaves the queue, and the limits of unsent replies then bound its memory.
 */
let calculating: Promise<unknown> = Promise.resolve()

export const abandoned: Reply = errorReply(
  'The query was stopped, because its connection is closing. Keep it open until the reply.'
)

export class Disconnected extends Error {}

/** Keeps a delayed request from running after the server has given up its connection, because newer writes may have passed it. */
export function checkConnected({ link }: Runner['caller']): void {
  if (!(link.goesOn ?? !link.isGone))
    throw new Disconnected('The request did not run, because its connection is closed.')
}

/** Calls `use` when the first request of the job may run. Scripts and heavy commands have to wait for others of their kind. */
export function inSlices(job: SlicedJob, use: (execution: SlicedExecution) => Promise<Reply[]>): Promise<Reply[]> {
  const { caller, first } = job
  const run = async (supervision?: Supervision, onSend?: () => void): Promise<Reply[]> => {
    // The short attempt has run in this turn.
    if (isQuery(first)) await setImmediate()
    checkConnected(caller)
    return use(new SlicedExecution(job, supervision, onSend))
  }
  if (job.section === undefined && first.command.flags.includes('script'))
    return caller.server.scripts.supervise(caller.user, first, run)
  if (!(job.section ?? [first]).some(isHeavy)) return run()
  const before = calculating
  const { promise, resolve: leave } = Promise.withResolvers<void>()
  calculating = promise
  return before.then(() => run(undefined, leave)).finally(leave)
}

/**
 * A write may follow one of a closed connection that is not committed yet, which a member's snapshot would not show. An empty
 * decision waits for that commit.
 */
const barrierOfWrite = ({ server: { store, activity } }: Runner['caller']): Promise<unknown> | undefined =>
  store.cluster === undefined || activity.closedConnections.isEmpty
    ? store.reads.barrier()
    : store.decide({ keys: [], decide: noop })

/** A dry run cannot store a part of its writes, so it ends when they have this size. */
const dryRunBytesMax = 16 * 2 ** 20

const nothingWritten = 'Nothing was written;'

/** Corrects the refusal of a request that has stored a part. It loses its code, which promises the same to clients. */
const afterFlush = (error: unknown): unknown =>
  error instanceof Error && error.message.includes(nothingWritten)
    ? new Error(error.message.replace(nothingWritten, 'A part of it is written; check the keys, and'))
    : error

export class SlicedExecution {
  readonly #job: SlicedJob
  /** Only for a script. Its signal aborts the execution, as after SCRIPT KILL. */
  readonly #supervision: Supervision | undefined
  readonly #onSend: (() => void) | undefined
  /** A batch with visible writes of the request is stored, so the request cannot start again. */
  #isPartlyStored = false
  #drainingSinceMs: number | undefined
  /** It holds the write lock, and starts again if it needs the disk. */
  #yieldsLock = false

  constructor(job: SlicedJob, supervision: Supervision | undefined, onSend?: () => void) {
    this.#job = job
    this.#onSend = onSend
    this.#supervision = supervision
  }

  /** The mode `snapshot`. */
  async read(): Promise<Reply[]> {
    const { caller, first } = this.#job
    const reads = first.kind === 'read' ? caller.reads : caller.server.store.reads
    const run = (source: Source): Promise<Reply[]> => this.#read(source, 'snapshot')
    // A job that reads has passed its barrier before its short attempt.
    return onSnapshot(reads, run, first.kind === 'write' ? barrierOfWrite(caller) : undefined)
  }

  /** The mode `streaming`. */
  async stream(): Promise<Reply[]> {
    const { caller } = this.#job
    const { reservation } = caller.link
    if (reservation?.reserve(streamedBytesMin, false, reservation.isHeld) === false) throw needsRoom
    const source = await caller.reads.pin()
    try {
      return await this.#read(source, 'streaming')
    } catch (error) {
      // The client may have a part of the reply, so it cannot get an error reply, and the connection is closed. Only
      // `fenced`, the signal that a hash slot is being moved, always comes before the first chunk.
      if (error !== fenced && !caller.link.isGone) caller.link.destroy()
      throw error
    } finally {
      source.close()
    }
  }

  async #read(source: Source, mode: 'snapshot' | 'streaming'): Promise<Reply[]> {
    const execution = new Execution(this.#job, new Workspace(source), mode)
    const replies = await this.#drive(execution).catch((error: unknown) => {
      execution.workspace.failed(error)
      throw error
    })
    execution.workspace.written()
    return replies
  }

  /** The mode `dry-run`. It has no replies. */
  async dryRun(): Promise<Reply[]> {
    const { section, first } = this.#job
    const run = (source: Source): Promise<Reply[]> => {
      const execution = dryRunOn(source, standInFor(this.#job), 'dry-run')
      execution.flush = async () => {
        if (execution.workspace.bytes > dryRunBytesMax) throw needsDisk
      }
      return this.#drive(execution, function* () {
        for (const request of section ?? [first]) {
          yield* retrying({ execution }, function* () {
            yield* dryRun(execution, request)
            yield* execution.endCommand() ?? []
          })
          if (execution.isSliceOver) yield
        }
        return []
      }).finally(() => execution.workspace.failed(needsDisk))
    }
    return onSnapshot(this.#job.caller.server.store.reads, run).catch(() => {
      // The real execution meets any other error again.
      this.#supervision?.signal.throwIfAborted()
      return []
    })
  }

  /** The mode `locked`. With `yieldsLock`, it throws `needsDisk` instead of waiting for the disk, until it has stored a part. */
  write(yieldsLock: boolean): Promise<Reply[]> {
    this.#yieldsLock = yieldsLock
    const { caller, isRefusable } = this.#job
    const lock = new WriteLock()
    this.#supervision?.holds(lock)
    return underLock(caller.server.store, { lock, isRefusable }, (source, commit) => this.#write(source, commit))
  }

  async #write(source: Source, storeWrites: Commit): Promise<Reply[]> {
    checkConnected(this.#job.caller)
    const { store } = this.#job.caller.server
    const execution = new Execution(this.#job, new Workspace(source), 'locked')
    const isolation = source instanceof Isolation ? source : undefined
    let flushed: Snapshot | undefined
    const commit = async (workspace: Workspace): Promise<void> => {
      try {
        checkCommitSize(workspace)
        await storeWrites(workspace, !this.#isPartlyStored, this.#job.sync)
      } catch (error) {
        workspace.failed(error)
        throw error
      }
    }
    // A command with a very large result calls this to store its writes so far, and continues on a new snapshot.
    execution.flush = async () => {
      const { workspace } = execution
      // The store would free long values after the write, but the request goes on and may still need them.
      workspace.keepValues()
      this.#yieldsLock = false
      await commit(workspace)
      // Subkeys do not count: without a head they are invisible, and the orphan GC deletes them in the background.
      this.#isPartlyStored ||= workspace.writes.some(({ space }) => space < systemDatabase)
      flushed?.close()
      flushed = isolation === undefined ? await store.reads.pin() : store.reads.snapshot()
      if (isolation !== undefined) isolation.snapshot = flushed
      execution.workspace = new Workspace(isolation ?? flushed)
      execution.open.closeAll()
      execution.firstWrite = 0
    }
    try {
      const replies = await this.#drive(execution).catch((error: unknown) => {
        execution.workspace.failed(error)
        // The error may only be the symptom of a conflict: if the program has changed a collection, its subkeys in
        // the new snapshot do not match the head that was read from the old one.
        throw flushed !== undefined && isolation?.hasConflict === true ? new Conflict(!this.#isPartlyStored) : error
      })
      // The program that shares the database may have made the same change since the mode `snapshot`.
      const isUnchanged = execution.workspace.writes.length === 0
      await commit(execution.workspace)
      if (isUnchanged && this.#job.hasTriedWrite) await store.confirm?.(this.#job.sync)
      return replies
    } catch (error) {
      throw this.#isPartlyStored ? afterFlush(error) : error
    } finally {
      flushed?.close()
    }
  }

  *#steps(execution: Execution): Steps<Reply[]> {
    const { first, section } = this.#job
    const { workspace } = execution
    const run = new JobRun(this.#job, execution, section?.length ?? 1)
    if (section === undefined) {
      execution.beginRequest()
      const reply = yield* run.inSlices(first)
      run.finish(first, reply, execution.workspace === workspace)
      execution.workspace.markIndexed()
    } else {
      yield* runSection(run, section)
      this.#job.ran(run.replies.length)
    }
    execution.countLookups()
    run.saveSession()
    this.#job.leavesWaiters = run.mayWakeWaiters && !run.db.isWaiting
    return run.replies
  }

  /** Runs the generator of the request to its end, and waits for whatever it yields. */
  async #drive(execution: Execution, begin = () => this.#steps(execution)): Promise<Reply[]> {
    this.#supervision?.signal.throwIfAborted()
    if (this.#job.section !== undefined) execution.isSection = true
    const steps = retrying({ execution }, () => {
      if (this.#isPartlyStored) throw new Error('The request was interrupted. A part of it is written; check the keys.')
      return begin()
    }) as Steps<Reply[]>
    for (let step = steps.next(); ;) {
      if (step.done === true) {
        this.#supervision?.signal.throwIfAborted()
        this.#supervision?.end()
        return step.value
      }
      step = await this.#await(step.value, execution).then(
        () => steps.next(),
        (error: unknown) => steps.throw(error)
      )
    }
  }

  /** Waits for a fetch or a promise. `undefined` marks the end of a slice, and waits for the next turn. */
  async #await(awaited: CacheMiss | Promise<unknown> | undefined, execution: Execution): Promise<void> {
    const { caller, first, output } = this.#job
    if (this.#yieldsLock && awaited instanceof DiskMiss) throw needsDisk
    // A promise stands for work that has begun, such as storing the writes, so it has to be awaited.
    if (!(awaited instanceof Promise)) execution.checkMemory()
    if (awaited instanceof CacheMiss) {
      const ahead = awaited instanceof DiskMiss && execution.mode !== 'locked' && this.#job.loadAhead()
      await Promise.all([awaited.fetch(), ahead, awaited.isLong && setImmediate()])
    } else if (awaited !== undefined) await awaited
    else {
      execution.endSlice()
      const { chunks } = execution
      if (chunks !== undefined && chunks.count > 0) {
        this.#onSend?.()
        await output?.send(chunks.take(), execution.resultBytes)
      }
      await setImmediate()
    }
    if (!execution.isDryRun) execution.observers = caller.server.observers.activeFor(caller)
    this.#supervision?.signal.throwIfAborted()
    if (first.kind === 'read' && caller.link.isGone) throw new Error('The connection is closed.')
    if (execution.mode !== 'snapshot' || !isQuery(first) || !caller.link.isDraining) return
    const nowMs = performance.now()
    this.#drainingSinceMs ??= nowMs
    if (nowMs - this.#drainingSinceMs >= drainingMsMax) throw new CommandRefusal(abandoned)
  }
}
