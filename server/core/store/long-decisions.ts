// The server's own writes of documents, as in an eviction or a move of slots. Their index entries usually take little work,
// which a plain decision does (`Indexes.runBriefly`). Otherwise they begin again under the write lock, and run in slices
// on a snapshot as a long request does (execute/sliced-execution.ts). Other writes wait meanwhile, and reads go on.
import { setImmediate } from 'node:timers/promises'
import { CacheMiss, SliceCounter, type Source } from '../../../lib/internal/base.ts'
import { Workspace } from '../../../lib/internal/workspace.ts'
import { noLeaderTexts } from '../../base/protocol/not-executed.ts'
import type { DocumentWrites } from './indexes/types.ts'
import { Conflict, Isolation } from './isolation.ts'
import { onSnapshot } from './reading.ts'
import { tooLong } from './signals.ts'
import { type Store, StoreError } from './store.ts'
import { WriteLock } from './write-lock.ts'

/** Resolves like `brief`, or else like `long` if that has taken too long. */
export const orIfLong = <Result>(brief: Promise<Result>, long: () => Promise<Result>): Promise<Result> =>
  brief.catch((error: unknown) => (error === tooLong ? long() : Promise.reject(error)))

export async function writeInSlices<Result>(store: Store, writes: DocumentWrites<Result>): Promise<Result> {
  const lock = new WriteLock()
  try {
    // This empty decision takes the lock. When it resolves, all earlier writes are stored.
    const term = await store.decide({ keys: [], lock, decide: () => store.status().term })
    const run = async (source: Source): Promise<Result> => {
      // The lock holds back neither another leader, nor a program that shares the database.
      const decide = (): void => {
        if (store.status().term !== term) throw new StoreError('NO_LEADER', noLeaderTexts.changedMeanwhile)
        if (source instanceof Isolation && source.hasConflict) throw new Conflict(true)
      }
      const { workspace, result } = await runOn(source, store, writes)
      await store.decide({ keys: [], lock, workspace, bytes: workspace.bytes, decide })
      return result
    }
    return await (store.library?.isolate(store.reads, run) ?? onSnapshot(store.reads, run))
  } finally {
    lock.release()
  }
}

async function runOn<Result>(
  source: Source,
  { indexes, databases }: Store,
  writes: DocumentWrites<Result>
): Promise<{ workspace: Workspace; result: Result }> {
  for (;;) {
    const [workspace, counter] = [new Workspace(source), new SliceCounter()]
    const steps = indexes.withUpdate(workspace, writes, counter)
    try {
      for (let step = steps.next(); ; step = steps.next()) {
        if (step.done === true) return { workspace, result: step.value }
        const resume = databases.attempts.keep()
        await Promise.all([step.value instanceof CacheMiss ? step.value.fetch() : step.value, setImmediate()])
        resume()
        counter.renew()
      }
    } catch (error) {
      if (!(error instanceof CacheMiss)) throw error
      await Promise.all([error.fetch(), setImmediate()])
    }
  }
}
