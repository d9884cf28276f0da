// Repairs the collections of a database whose files are intact. It writes only if the check has found something.

import type { Steps } from '../../base/source.ts'
import type { LocalStore } from '../../collections/calls/store.ts'
import { readableCollectionOf } from '../../collections/structures/any.ts'
import { Bitmap } from '../../collections/structures/bitmaps/bitmap.ts'
import { isPaged } from '../../collections/structures/head.ts'
import { rebuild } from '../../collections/structures/rebuild.ts'
import { fetched } from '../../collections/structures/store.ts'
import { allSubkeysOf, deleteAllSubkeys, ownsSubkeys } from '../../collections/structures/subkeys.ts'
import { Database } from '../../database/database.ts'
import { writeExclusively } from '../../database/exclusive-writes.ts'
import { systemSpace } from '../../engine/write/spaces/space-records.ts'
import type { KeyBound, LostKeys } from '../files/lost.ts'
import { type CheckOptions, checkCollections, type DamagedCollection, isOwned } from './check.ts'
import { mayHaveCollections } from './traces.ts'

/** A collection that a repair has found damaged. */
export interface RepairedCollection extends DamagedCollection {
  /**
   * 'rebuilt': it has the members that could be read. 'removed': none could be read. 'kept': it is consistent, but some of
   * its entries may be among the lost ones. A dry run reports 'rebuilt' in place of 'removed'.
   */
  readonly action: 'rebuilt' | 'removed' | 'kept'
  /** The number of members after the repair, or of bytes in a string. A dry run leaves it out. */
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

/** Resolves to undefined if there are no collections. @internal */
export async function repairCollections(repair: CollectionRepair): Promise<RepairedCollection[] | undefined> {
  const { open, lost, isDryRun, checkGoesOn } = repair
  const kept: RepairedCollection[] = []
  const ownerless: Buffer[] = []
  const checked = await using(open(true), async (database) => {
    if (!(await mayHaveCollections(Database.componentsOf(database)))) return undefined
    return checkCollections(database, {
      ...repair,
      onOwnerless: (id) => ownerless.push(id),
      onSound: (id, described) => {
        if (lost.some((range) => touches(range, id)))
          kept.push({ ...described, error: mayBeOlder, action: 'kept', sizeKept: described.size })
      }
    })
  })
  if (checked === undefined) return undefined
  const { damaged } = checked
  if (isDryRun || damaged.length + ownerless.length === 0)
    return [...damaged.map((one) => ({ ...one, action: 'rebuilt' as const })), ...kept]
  return using(open(false), async (database) => {
    const components = Database.componentsOf(database)
    // It would delete the subkeys of a head whose owner record names a former key.
    components.orphanGc.end()
    database.skipUnbuiltIndexes()
    const mending = new Mending(database, checkGoesOn)
    const repaired = await mending.rebuildAll(damaged)
    for (const id of ownerless) await mending.deleteSubkeys(id)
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
  const { gte, lt } = allSubkeysOf(id)
  const isBelow = ({ space, key }: KeyBound, bound: Uint8Array): boolean =>
    space === systemSpace && Buffer.compare(key, bound) < 0
  return (first === undefined || isBelow(first, lt)) && (last === undefined || !isBelow(last, gte))
}

type Outcome = Required<Pick<RepairedCollection, 'action' | 'sizeKept'>>

class Mending {
  readonly #database: Database<unknown, unknown>
  readonly #checkGoesOn: () => void

  constructor(database: Database<unknown, unknown>, checkGoesOn: () => void) {
    this.#database = database
    this.#checkGoesOn = checkGoesOn
  }

  /** A lost RENAME leaves two heads with the same subkeys. The one that does not own them gets a copy first. */
  async rebuildAll(damaged: readonly DamagedCollection[]): Promise<RepairedCollection[]> {
    const outcomes = new Map<DamagedCollection, Outcome>()
    for (const isSharing of [true, false]) {
      for (const one of damaged.filter((one) => !outcomes.has(one))) {
        const outcome = await this.#write(one.space, (store) => this.#rebuild(store, one, isSharing))
        if (outcome !== undefined) outcomes.set(one, outcome)
      }
    }
    return damaged.map((one) => ({ ...one, ...(outcomes.get(one) as Outcome) }))
  }

  deleteSubkeys(id: Buffer): Promise<void> {
    return this.#write('', (store) => fetched(store, () => deleteAllSubkeys(store, id)))
  }

  /** Undefined if `isSharing` does not apply to the collection. */
  *#rebuild(store: LocalStore, { key, type }: DamagedCollection, isSharing: boolean): Steps<Outcome | undefined> {
    const head = yield* fetched(store, () => store.get(key))
    const collection = head && (isPaged(head) ? new Bitmap(store, key, head) : readableCollectionOf(store, key, head))
    if (collection === undefined) {
      store.delHead(key)
      return { action: 'removed', sizeKept: 0 }
    }
    const { id } = collection
    const sharesSubkeys = (): boolean =>
      id !== undefined &&
      isOwned(Database.componentsOf(this.#database), store.workspace, id) === true &&
      !ownsSubkeys(store, key, id)
    if (isSharing && !(yield* fetched(store, sharesSubkeys))) return undefined
    const sizeKept = yield* rebuild(collection, isSharing)
    return { action: sizeKept === 0 && type !== 'stream' ? 'removed' : 'rebuilt', sizeKept }
  }

  #write<Result>(spaceName: string, begin: (store: LocalStore) => Steps<Result>): Promise<Result> {
    return writeExclusively(Database.componentsOf(this.#database), spaceName, begin, this.#checkGoesOn)
  }
}
