// Changes collections in a database that nothing else writes meanwhile, for a repair or an import.
import { Fetch, type Source, type Steps } from '../../base/source.ts'
import type { KnownSpace } from '../../write/spaces.ts'
import { Workspace } from '../../write/workspace.ts'
import { addWrite } from '../../write/write-set.ts'
import { Database } from '../database.ts'
import { runInSlices } from './running.ts'
import { LocalStore, sourceOf } from './store.ts'

/** Stores its writes at each flush, so that a collection may be larger than the memory. */
class FlushingStore extends LocalStore {
  commit: () => Promise<void> = async () => {}

  override *flush(): Steps<void> {
    yield new Fetch(this.commit)
  }
}

/** `checkGoesOn` throws to end the work. REQUIRES: the space exists, and all earlier writes have resolved. @internal */
export async function writeAlone<Result>(
  database: Database<unknown, unknown>,
  spaceName: string,
  begin: (store: LocalStore) => Steps<Result>,
  checkGoesOn?: () => void
): Promise<Result> {
  const parts = Database.partsOf(database)
  const { spaces, turn } = parts
  const space: KnownSpace = spaceName === '' ? spaces.default : spaces.of(spaceName)
  // A snapshot of the state after the last commit.
  let stored = sourceOf(parts, parts.snapshot(writeAlone))
  const latest: Source = {
    nowMs: stored.nowMs,
    get: (...asked) => stored.get(...asked),
    page: (...asked) => stored.page(...asked),
    prefetch: (...asked) => stored.prefetch(...asked),
    forget: () => stored.forget()
  }
  const workspace = new Workspace(latest)
  const store = new FlushingStore(parts, space, workspace)
  const empty = workspace.savepoint()
  store.commit = async () => {
    checkGoesOn?.()
    const writes = workspace.logged()
    if (writes.length === 0) return
    await spaces.write((batch) => {
      for (const write of writes) addWrite(batch, write.space, write)
    }, false)
    workspace.rollback(empty)
    stored.close()
    stored = sourceOf(parts, parts.snapshot(writeAlone))
  }
  try {
    const result = (await runInSlices(store, turn, () => begin(store))) as Result
    await store.commit()
    return result
  } finally {
    stored.close()
  }
}
