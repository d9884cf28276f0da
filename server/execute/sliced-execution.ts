// executeInSlices: runs one request on a snapshot, in slices between which other clients are served.
//
// A snapshot is enough as long as the request only reads. At its first write it begins again under the write lock: its new
// snapshot then stays the state of the store until its workspace is stored. Reads of other clients go on meanwhile. A
// request whose reply turns out long begins again too, and sends it in chunks. A program that shares the database ignores
// the lock: if it changes what the request has read, the request begins again.

import { setImmediate } from 'node:timers/promises'
import { CacheMiss, type Source } from '../../lib/base/source.ts'
import { Workspace } from '../../lib/engine/write/workspace/workspace.ts'
import { isHeavy } from '../commands/base/command.ts'
import type { Steps } from '../commands/base/keyspace.ts'
import { fenced } from '../commands/base/slots.ts'
import type { Supervision } from '../lua/scripts.ts'
import type { Reply } from '../protocol/reply.ts'
import { Conflict, type Isolation } from '../store/isolation.ts'
import { onSnapshot } from '../store/reading.ts'
import { checkCommitSize } from '../store/sliced-commit.ts'
import { type Key, type Snapshot, StoreError, systemDatabase } from '../store/store.ts'
import { WriteLock } from '../store/write-lock.ts'
import { Execution, needsLock, needsStreaming, type Runner, retrying } from './execution.ts'

/** The side of a connection that takes replies, and bounds their memory. */
export interface Output {
  /** If false, reads of long values have to go through `lookUp`. */
  readonly hasRoom: boolean
  /** Runs a read that does not complete within the call, once the memory allows it. */
  lookUp<Result>(isLong: boolean, read: () => Promise<Result>): Promise<Result>
  /** Sends the next parts of a reply. Resolves when the client is ready for more. */
  send(chunks: Reply[]): Promise<void>
  /** Sends the replies so far, and resolves like `ended`. The connection counts as blocked meanwhile. */
  wait<Result>(ended: Promise<Result>): Promise<Result>
}

export interface SlicedJob extends Runner {
  readonly database: number
  readonly sync: boolean
  readonly output: Output | undefined
  /** Executes the first request. */
  steps(execution: Execution): Steps<Reply[]>
}

/** Long calculations run one after the other, which bounds their memory and their share of each turn. */
let calculating: Promise<unknown> = Promise.resolve()

const attemptsMax = 5

/** `ahead` are the keys of the next requests, which are prefetched meanwhile. */
export async function executeInSlices(job: SlicedJob, ahead: readonly Key[]): Promise<Reply[]> {
  for (let attempts = 1; ; attempts++) {
    try {
      return await attempt(job, ahead)
    } catch (error) {
      if (!(error instanceof Conflict && error.isClean) || attempts === attemptsMax) throw error
    }
  }
}

/** The client may have gone on with another connection, whose writes a late request must not overwrite. */
export function checkConnected({ link }: Runner['caller']): void {
  if (link.isGone) throw new Error('The request did not run, because its connection is closed.')
}

function attempt(job: SlicedJob, ahead: readonly Key[]): Promise<Reply[]> {
  const { caller, first } = job
  const run = (supervision?: Supervision) => new SlicedExecution(job, supervision).run(ahead)
  if (first.command.flags.includes('script')) return caller.server.scripts.supervise(caller.user, first, run)
  if (!isHeavy(first)) return run()
  const result = calculating.then(() => run())
  calculating = result.catch(() => undefined).then(() => undefined)
  return result
}

class SlicedExecution {
  readonly #job: SlicedJob
  readonly #supervision: Supervision | undefined
  #isPartlyStored = false

  constructor(job: SlicedJob, supervision: Supervision | undefined) {
    this.#job = job
    this.#supervision = supervision
  }

  async run(ahead: readonly Key[]): Promise<Reply[]> {
    const { caller, first, database } = this.#job
    checkConnected(caller)
    // Under the lock, the record of a session cannot change between its check and the write.
    if (first.requestId !== undefined) return this.#runLocked()
    const reads = first.kind === 'read' ? caller.reads : caller.server.store.reads
    if (first.kind === 'write') await reads.barrier()
    try {
      return await onSnapshot(reads, async (source) => {
        const [replies] = await Promise.all([this.#read(source, 'snapshot'), source.prefetch(database, ahead)])
        return replies
      })
    } catch (error) {
      if (error === needsLock) return this.#runLocked()
      if (error !== needsStreaming) throw error
    }
    const source = await reads.pin()
    try {
      return await this.#read(source, 'streaming')
    } catch (error) {
      // The client has a part of the reply, so an error cannot take its place. A fence is met before the first part.
      if (error !== fenced) caller.link.destroy()
      throw error
    } finally {
      source.close()
    }
  }

  async #read(source: Source, mode: 'snapshot' | 'streaming'): Promise<Reply[]> {
    const execution = new Execution(this.#job, new Workspace(source), mode)
    const replies = await this.#drive(execution)
    execution.workspace.written()
    return replies
  }

  async #runLocked(): Promise<Reply[]> {
    const { store } = this.#job.caller.server
    const lock = new WriteLock()
    let flushed: Snapshot | undefined
    let isolation: Isolation | undefined
    const workspaceOn = (source: Source): Workspace => {
      if (isolation === undefined) isolation = store.library?.isolate(source)
      else isolation.snapshot = source
      return new Workspace(isolation ?? source)
    }
    const checkIsolation = (): void => {
      if (isolation?.hasConflict === true) throw new Conflict(!this.#isPartlyStored)
    }
    try {
      const term = await store.decide({ keys: [], lock, decide: () => store.status().term })
      const commit = ({ workspace }: Execution): Promise<void> => {
        const decide = (): void => {
          // The lock does not hold back the writes of another leader.
          if (store.status().term !== term)
            throw new StoreError('NO_LEADER', 'The leader changed while the request ran. Send it again.')
          checkIsolation()
        }
        checkCommitSize(workspace)
        return store.decide({ keys: [], lock, workspace, bytes: workspace.bytes, decide }, { sync: this.#job.sync })
      }
      return await onSnapshot(store.reads, async (source) => {
        const execution = new Execution(this.#job, workspaceOn(source), 'locked')
        execution.flush = async () => {
          // The request goes on, and may need its arguments again.
          execution.workspace.keepValues()
          await commit(execution)
          // Sub-entries without a head are invisible, and the orphan GC deletes them.
          this.#isPartlyStored ||= execution.workspace.writes.some(({ space }) => space !== systemDatabase)
          flushed?.close()
          flushed = store.library === undefined ? await store.reads.pin() : store.reads.snapshot()
          execution.workspace = workspaceOn(flushed)
          execution.firstWrite = 0
        }
        const replies = await this.#drive(execution).catch((error: unknown) => {
          // The parts in a newer snapshot may not fit the head that was read before.
          if (flushed !== undefined) checkIsolation()
          throw error
        })
        await commit(execution)
        return replies
      })
    } finally {
      isolation?.end()
      flushed?.close()
      lock.release()
    }
  }

  async #drive(execution: Execution): Promise<Reply[]> {
    this.#supervision?.signal.throwIfAborted()
    const steps = retrying({ execution }, () => {
      if (this.#isPartlyStored) throw new Error('The request was interrupted. A part of it is written; check the keys.')
      return this.#job.steps(execution)
    }) as Steps<Reply[]>
    for (let step = steps.next(); ; ) {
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

  async #await(awaited: CacheMiss | Promise<unknown> | undefined, execution: Execution): Promise<void> {
    const { caller, first, output } = this.#job
    if (awaited instanceof CacheMiss) await Promise.all([awaited.fetch(), awaited.isLong && setImmediate()])
    else if (awaited !== undefined) await awaited
    else {
      execution.endSlice()
      checkCommitSize(execution.workspace)
      if (execution.chunks.length > 0) await output?.send(execution.chunks.splice(0))
      await setImmediate()
    }
    this.#supervision?.signal.throwIfAborted()
    if (first.kind === 'read' && caller.link.isGone) throw new Error('The connection is closed.')
  }
}
