// Repairs the collections of a database whose files are intact. It writes only if the check has found something.
import { Fetch, type Source, type Steps } from '../../base/source.ts'
import { collectionOf } from '../../collections/any.ts'
import { allPartsOf, deleteAllParts, ownsParts } from '../../collections/parts.ts'
import { rebuild } from '../../collections/rebuild.ts'
import { fetched } from '../../collections/store.ts'
import type { KeyBound, LostKeys } from '../../copies/repair/lost.ts'
import { systemSpace } from '../../write/space-records.ts'
import type { KnownSpace } from '../../write/spaces.ts'
import { Workspace } from '../../write/workspace.ts'
import { addWrite } from '../../write/write-set.ts'
import { Database } from '../database.ts'
import type { Parts } from '../parts.ts'
import type { StoredSource } from '../stored-source.ts'
import { type CheckOptions, checkCollections, type DamagedCollection, isOwned } from './check.ts'
import { runInSlices } from './running.ts'
import { LocalStore, sourceOf } from './store.ts'

/** A collection that a repair has found damaged. */
export interface RepairedCollection extends DamagedCollection {
  /**
   * 'rebuilt': it has the members that could be read. 'removed': none could be read. 'kept': it is consistent, but some of
   * its entries may be among the lost ones. A dry run reports 'rebuilt' in place of 'removed'.
   */
  readonly action: 'rebuilt' | 'removed' | 'kept'
  /** The number of members after the repair. A dry run leaves it out. */
  readonly sizeKept?: number
}

/** @internal */
export interface CollectionRepair extends Pick<CheckOptions, 'onProgress'> {
  readonly open: (readOnly: boolean) => Promise<Database<unknown, unknown>>
  /** What the repair of the files has lost. */
  readonly lost: readonly LostKeys[]
  readonly isDryRun: boolean
  readonly checkGoesOn: () => void
}

const mayBeOlder = 'Some of its entries may be lost, so members may be missing or have older values.'

/** @internal */
export async function repairCollections(repair: CollectionRepair): Promise<RepairedCollection[]> {
  const { open, lost, isDryRun, checkGoesOn } = repair
  const kept: RepairedCollection[] = []
  const ownerless: Buffer[] = []
  const { damaged } = await using(open(true), (database) =>
    checkCollections(database, {
      ...repair,
      onOwnerless: (id) => ownerless.push(id),
      onSound: (id, described) => {
        if (lost.some((range) => touches(range, id)))
          kept.push({ ...described, error: mayBeOlder, action: 'kept', sizeKept: described.size })
      }
    })
  )
  if (isDryRun || damaged.length + ownerless.length === 0)
    return [...damaged.map((one) => ({ ...one, action: 'rebuilt' as const })), ...kept]
  return using(open(false), async (database) => {
    const parts = Database.partsOf(database)
    // It would delete the parts of a head whose owner record names a former key.
    parts.collectionSweeper.end()
    database.acceptAllWrites()
    const mending = new Mending(parts, checkGoesOn)
    const repaired = await mending.rebuildAll(damaged)
    for (const id of ownerless) await mending.deleteParts(id)
    return [...repaired, ...kept]
  })
}

async function using<Result>(
  opening: Promise<Database<unknown, unknown>>,
  use: (database: Database<unknown, unknown>) => Promise<Result>
): Promise<Result> {
  const database = await opening
  try {
    return await use(database)
  } finally {
    await database.close()
  }
}

function touches({ first, last }: LostKeys, id: Uint8Array): boolean {
  const { gte, lt } = allPartsOf(id)
  const isBelow = ({ space, key }: KeyBound, bound: Uint8Array): boolean =>
    space === systemSpace && Buffer.compare(key, bound) < 0
  return (first === undefined || isBelow(first, lt)) && (last === undefined || !isBelow(last, gte))
}

/** Stores its writes at each flush, so that a collection may be larger than the memory. */
class FlushingStore extends LocalStore {
  commit: () => Promise<void> = async () => {}

  override *flush(): Steps<void> {
    yield new Fetch(this.commit)
  }
}

class Mending {
  readonly #parts: Parts
  readonly #checkGoesOn: () => void
  readonly #workspace: Workspace
  /** A snapshot of the state after the last commit. Closing the database closes it. */
  #stored: StoredSource

  constructor(parts: Parts, checkGoesOn: () => void) {
    this.#parts = parts
    this.#checkGoesOn = checkGoesOn
    this.#stored = sourceOf(parts, parts.snapshot(repairCollections))
    const latest: Source = {
      nowMs: this.#stored.nowMs,
      get: (...asked) => this.#stored.get(...asked),
      page: (...asked) => this.#stored.page(...asked),
      prefetch: (...asked) => this.#stored.prefetch(...asked),
      forget: () => this.#stored.forget()
    }
    this.#workspace = new Workspace(latest)
  }

  /** A lost RENAME leaves two heads with the same parts. The one that does not own them gets a copy first. */
  async rebuildAll(damaged: readonly DamagedCollection[]): Promise<RepairedCollection[]> {
    const sizes = new Map<DamagedCollection, number>()
    for (const isSharing of [true, false]) {
      for (const one of damaged.filter((one) => !sizes.has(one))) {
        const size = await this.#write(one.space, (store) => this.#rebuild(store, one, isSharing))
        if (size !== undefined) sizes.set(one, size)
      }
    }
    return damaged.map((one) => {
      const sizeKept = sizes.get(one) ?? 0
      return { ...one, action: sizeKept === 0 ? 'removed' : 'rebuilt', sizeKept }
    })
  }

  deleteParts(id: Buffer): Promise<void> {
    return this.#write('', (store) => fetched(store, () => deleteAllParts(store, id)))
  }

  /** Undefined if `isSharing` does not apply to the collection. */
  *#rebuild(store: LocalStore, { key, type }: DamagedCollection, isSharing: boolean): Steps<number | undefined> {
    const collection = type && (yield* fetched(store, () => collectionOf(store, key, store.get(key))))
    if (collection === undefined) {
      store.delHead(key)
      return 0
    }
    const { id } = collection
    const sharesParts = (): boolean =>
      id !== undefined && isOwned(this.#parts, this.#workspace, id) === true && !ownsParts(store, key, id)
    if (isSharing && !(yield* fetched(store, sharesParts))) return undefined
    return yield* rebuild(collection, isSharing)
  }

  async #write<Result>(spaceName: string, begin: (store: LocalStore) => Steps<Result>): Promise<Result> {
    const { spaces, turn } = this.#parts
    const space: KnownSpace = spaceName === '' ? spaces.default : spaces.of(spaceName)
    const store = new FlushingStore(this.#parts, space, this.#workspace)
    const empty = this.#workspace.savepoint()
    store.commit = async () => {
      this.#checkGoesOn()
      const writes = this.#workspace.logged()
      if (writes.length === 0) return
      await spaces.write((batch) => {
        for (const write of writes) addWrite(batch, write.space, write)
      }, false)
      this.#workspace.rollback(empty)
      this.#stored.close()
      this.#stored = sourceOf(this.#parts, this.#parts.snapshot(repairCollections))
    }
    const result = (await runInSlices(store, turn, () => begin(store))) as Result
    await store.commit()
    return result
  }
}
