// Changes entries and collections in a database that nothing else writes meanwhile, for a repair or an import.
import { Fetch, type Source, type Steps } from '../../base/source.ts'
import type { KnownSpace } from '../../write/spaces.ts'
import { Workspace } from '../../write/workspace.ts'
import { addWrite } from '../../write/write-set.ts'
import { Database } from '../database.ts'
import type { StoredSource } from '../stored-source.ts'
import { runInSlices } from './running.ts'
import { LocalStore, sourceOf } from './store.ts'

/** Stores its writes at each flush, so that a collection may be larger than the memory. */
class FlushingStore extends LocalStore {
  commit: () => Promise<void> = async () => {}

  override *flush(): Steps<void> {
    yield new Fetch(this.commit)
  }
}

/** REQUIRES: all earlier writes have resolved, and one call runs at a time. @internal */
export class LoneWriter {
  readonly #parts: ReturnType<typeof Database.partsOf>
  readonly #checkGoesOn: (() => void) | undefined
  readonly #workspace: Workspace
  readonly #stores = new Map<string, LocalStore>()
  readonly #spaces = new Map<number, KnownSpace>()
  /** A snapshot of the state after the last commit, taken by the first read. */
  #stored: StoredSource | undefined

  /** `checkGoesOn` throws to end the work. */
  constructor(database: Database<unknown, unknown>, checkGoesOn?: () => void) {
    this.#parts = Database.partsOf(database)
    this.#checkGoesOn = checkGoesOn
    const stored = (): StoredSource => {
      this.#stored ??= sourceOf(this.#parts, this.#parts.snapshot(writeAlone))
      return this.#stored
    }
    const latest: Source = {
      nowMs: stored().nowMs,
      get: (...asked) => stored().get(...asked),
      page: (...asked) => stored().page(...asked),
      prefetch: (...asked) => stored().prefetch(...asked),
      forget: () => this.#stored?.forget()
    }
    this.#workspace = new Workspace(latest)
    this.close()
  }

  /** The same object for each call with that name. '' is the default space. */
  storeOf(spaceName: string): LocalStore {
    const known = this.#stores.get(spaceName)
    if (known !== undefined) return known
    const { spaces } = this.#parts
    const space = spaceName === '' ? spaces.default : spaces.of(spaceName)
    const store = new FlushingStore(this.#parts, space, this.#workspace)
    store.commit = () => this.commit()
    this.#stores.set(spaceName, store)
    this.#spaces.set(space.id, space)
    return store
  }

  /** An error takes back the writes of these steps. */
  run<Result>(store: LocalStore, begin: () => Steps<Result>): Promise<Result> {
    return runInSlices(store, this.#parts.turn, begin) as Promise<Result>
  }

  /** Stores the writes so far as one batch. */
  async commit(): Promise<void> {
    this.#checkGoesOn?.()
    const writes = this.#workspace.logged()
    if (writes.length === 0) return
    await this.#parts.spaces.write((batch, into) => {
      let last: number | undefined
      for (const write of writes) {
        const space = write.space === last ? undefined : this.#spaces.get(write.space)
        if (space !== undefined) into(space)
        last = write.space
        addWrite(batch, last, write)
      }
    }, false)
    this.#workspace.rollback({ writes: 0, calls: 0, bytes: 0, order: undefined })
    this.close()
  }

  /** Releases the snapshot. A later read takes another. */
  close(): void {
    this.#stored?.close()
    this.#stored = undefined
  }
}

/** Runs and commits the steps. @see LoneWriter @internal */
export async function writeAlone<Result>(
  database: Database<unknown, unknown>,
  spaceName: string,
  begin: (store: LocalStore) => Steps<Result>,
  checkGoesOn?: () => void
): Promise<Result> {
  const writer = new LoneWriter(database, checkGoesOn)
  try {
    const store = writer.storeOf(spaceName)
    const result = await writer.run(store, () => begin(store))
    await writer.commit()
    return result
  } finally {
    writer.close()
  }
}
