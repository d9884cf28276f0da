// Writes whose work takes several turns. They run in slices on a snapshot, under the write lock, so other writes wait and
// reads go on. A long request runs in this way (execute/sliced-execution.ts). So does the server's own write of documents,
// as in an eviction or a move of slots, if its index entries are too many for a plain decision (`Indexes.runBriefly`).
import { setImmediate } from 'node:timers/promises'
import { CacheMiss, noop, runSteps, SliceCounter, type Source } from '../../../lib/internal/base.ts'
import { Workspace } from '../../../lib/internal/workspace.ts'
import { noLeaderTexts } from '../../base/protocol/not-executed.ts'
import type { DocumentWrites } from './indexes/types.ts'
import { Conflict, Isolation } from './isolation.ts'
import { onSnapshot } from './reading.ts'
import { tooLong } from './signals.ts'
import { type Decision, type Store, StoreError } from './store.ts'
import { WriteLock } from './write-lock.ts'

/** Resolves like `brief`, or else like `long` if that has taken too long. */
export const orIfLong = <Result>(brief: Promise<Result>, long: () => Promise<Result>): Promise<Result> =>
  brief.catch((error: unknown) => (error === tooLong ? long() : Promise.reject(error)))

/** Stores a workspace. `isClean`: nothing of the work is stored yet, so it may begin again after a Conflict. */
export type Commit = (workspace: Workspace, isClean: boolean, sync?: boolean) => Promise<void>

/** Takes the lock, and runs the work on a snapshot that has all earlier writes. Releases the lock at the end. */
export async function underLock<Result>(
  store: Store,
  taking: Pick<Decision, 'isRefusable'> & { readonly lock: WriteLock },
  work: (source: Source, commit: Commit) => Promise<Result>
): Promise<Result> {
  const { lock } = taking
  try {
    // This empty decision takes the lock. When it resolves, all earlier writes are stored.
    const term = await store.decide({ ...taking, keys: [], decide: () => store.status().term })
    const run = (source: Source): Promise<Result> =>
      work(source, (workspace, isClean, sync = false) => {
        // The lock holds back neither another leader, nor a program that shares the database.
        const decide = (): void => {
          if (store.status().term !== term) throw new StoreError('NO_LEADER', noLeaderTexts.changedMeanwhile)
          if (source instanceof Isolation && source.hasConflict) throw new Conflict(isClean)
        }
        return store.decide({ keys: [], lock, workspace, bytes: workspace.bytes, decide }, { sync })
      })
    return await (store.library?.isolate(store.reads, run) ?? onSnapshot(store.reads, run))
  } finally {
    lock.release()
  }
}

export const writeInSlices = <Result>(store: Store, writes: DocumentWrites<Result>): Promise<Result> =>
  underLock(store, { lock: new WriteLock() }, async (source, commit) => {
    const { workspace, result } = await runOn(source, store, writes)
    await commit(workspace, true).catch((error: unknown) => {
      workspace.failed(error)
      throw error
    })
    return result
  })

async function runOn<Result>(
  source: Source,
  { indexes, databases }: Store,
  writes: DocumentWrites<Result>
): Promise<{ workspace: Workspace; result: Result }> {
  for (;;) {
    const workspace = new Workspace(source)
    const counter = new SliceCounter()
    const steps = indexes.withUpdate(workspace, writes, counter)
    let restoreMark: () => void = noop
    const pause = (): Promise<void> => {
      restoreMark = databases.crashGuard.keep()
      return setImmediate()
    }
    const resume = (): void => {
      restoreMark()
      counter.renew()
    }
    try {
      return { workspace, result: await runSteps(steps, pause, resume) }
    } catch (error) {
      if (!(error instanceof CacheMiss)) throw error
      await Promise.all([error.fetch(), setImmediate()])
    }
  }
}
