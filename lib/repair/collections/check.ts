// Checks all collections of a database in which nothing is written meanwhile, and counts the orphans.
import native from '#native'
import { isCorruption } from '../../base/errors.ts'
import type { Entry, Page, PageRange, Pair, Steps } from '../../base/source.ts'
import { runInSlices } from '../../collections/calls/running.ts'
import { LocalStore, sourceOf } from '../../collections/calls/store.ts'
import { wholeCollectionOf } from '../../collections/structures/any.ts'
import { damaged, idBytes, idOf, isPaged, knownTypeOf, sizeAt } from '../../collections/structures/head.ts'
import { fetched } from '../../collections/structures/store.ts'
import { allOwners, allSubkeys, allSubkeysOf, ownerKey, ownerOf } from '../../collections/structures/subkeys.ts'
import { verifyBitmap, verifyCollection } from '../../collections/structures/verify.ts'
import type { Components } from '../../components/components.ts'
import { Database } from '../../database/database.ts'
import type { Snapshot } from '../../engine/read/snapshot.ts'
import { systemSpace } from '../../engine/write/spaces/space-records.ts'
import type { KnownSpace } from '../../engine/write/spaces/spaces.ts'
import { Workspace } from '../../engine/write/workspace/workspace.ts'

/** A collection that is not as it was written. */
export interface DamagedCollection {
  /** The name of its space; '' for the default space. */
  readonly space: string
  readonly key: Buffer
  /** 'string': a long bitmap. Left out if its head cannot be read. */
  readonly type?: 'hash' | 'list' | 'set' | 'sortedSet' | 'stream' | 'string'
  /** The number of members that its head counts, or of bytes in a string. */
  readonly size: number
  /** A description of the damage. */
  readonly error: string
}

/** What `verify` has found of the collections. */
export interface VerifiedCollections {
  /** The number of collections in all spaces. */
  readonly count: number
  readonly damaged: readonly DamagedCollection[]
  /** The number of deleted, replaced or unfinished collections whose entries still take space. They are no damage. */
  readonly orphans: number
  /** Why not all collections could be checked. */
  readonly error?: string
}

/** @internal */
export interface CheckOptions {
  readonly onProgress?: ((done: number, total: number) => void) | undefined
  /** Throws to end the check. */
  readonly checkGoesOn?: () => void
  /** Is called for each large collection that passes. */
  readonly onSound?: (id: Uint8Array, described: Omit<DamagedCollection, 'error'>) => void
  /** Is called for each orphan that the orphan GC cannot find. */
  readonly onOwnerless?: (id: Buffer) => void
}

const pageLimits = { entriesMax: 256, bytesMax: 2 ** 20 } as const

/** @internal */
export async function checkCollections(
  database: Database<unknown, unknown>,
  options: CheckOptions = {}
): Promise<VerifiedCollections> {
  const snapshot = database.snapshot()
  try {
    return await new Check(Database.componentsOf(database), snapshot, options).run()
  } finally {
    snapshot.close()
  }
}

/** Whether the owner record of an id names a key whose head has that id. Undefined without a record. @internal */
export function isOwned({ spaces }: Components, workspace: Workspace, id: Uint8Array): boolean | undefined {
  const stored = workspace.get(systemSpace, ownerKey(id))
  if (stored === undefined) return undefined
  const { spaceName, key } = ownerOf(ownerKey(id), stored.value)
  const space = spaces.idOf(spaceName)
  if (typeof space !== 'number' || workspace.get(space, key, false)?.isTyped !== true) return false
  return idOf((workspace.get(space, key) as Entry).value)?.equals(id) === true
}

/** Reports the entries that it reads. */
class CountingStore extends LocalStore {
  onRead: (count: number) => void = () => {}

  override getSubkey(key: Uint8Array, wantsValue: boolean): Buffer | undefined {
    this.onRead(1)
    return super.getSubkey(key, wantsValue)
  }

  override pageSubkeys(...asked: Parameters<LocalStore['pageSubkeys']>): Page {
    const page = super.pageSubkeys(...asked)
    this.onRead(page.entries.length)
    return page
  }
}

class Check {
  readonly #components: Components
  readonly #workspace: Workspace
  readonly #options: CheckOptions
  readonly #damaged: DamagedCollection[] = []
  /** The ids of damaged collections. Their subkeys are no orphans, whatever their owner records say. */
  readonly #damagedIds = new Set<string>()
  /** An estimate of the entries to read. */
  readonly #total: number
  #done = 0
  #reported = 0
  #count = 0
  #orphans = 0
  #error: string | undefined

  constructor(components: Components, snapshot: Snapshot, options: CheckOptions) {
    this.#components = components
    this.#workspace = new Workspace(sourceOf(components, snapshot))
    this.#options = options
    const inTables = components.tree.version.levels.flat().reduce((sum, table) => sum + table.entries, 0)
    this.#total = Math.max(1, inTables + native.memtableStats(components.tree.memtable).entries)
  }

  async run(): Promise<VerifiedCollections> {
    const { spaces } = this.#components
    await this.#attempt(() => this.#checkSpace(spaces.default))
    await this.#attempt(async () => {
      for (const name of spaces.names()) await this.#attempt(() => this.#checkSpace(spaces.of(name)))
    })
    // Subkeys are orphans only if all heads are known.
    if (this.#error === undefined) await this.#attempt(() => this.#countOrphans())
    this.#options.onProgress?.(this.#total, this.#total)
    const result = { count: this.#count, damaged: this.#damaged, orphans: this.#orphans }
    return this.#error === undefined ? result : { ...result, error: this.#error }
  }

  async #attempt(work: () => Promise<void>): Promise<void> {
    try {
      await work()
    } catch (error) {
      if (!isCorruption(error)) throw error
      this.#error ??= error.message
    }
  }

  #storeOf(space: KnownSpace): LocalStore {
    const store = new CountingStore(this.#components, space, this.#workspace)
    store.onRead = (count) => this.#advance(count)
    return store
  }

  #advance(count: number): void {
    this.#done += count
    if (this.#done < this.#reported + pageLimits.entriesMax) return
    this.#reported = this.#done
    this.#options.checkGoesOn?.()
    this.#options.onProgress?.(Math.min(this.#done, this.#total - 1), this.#total)
  }

  #run<Result>(store: LocalStore, begin: () => Steps<Result>): Promise<Result> {
    return runInSlices(store, this.#components.turn, begin) as Promise<Result>
  }

  async #read<Result>(store: LocalStore, read: () => Result, weight = 1): Promise<Result> {
    const result = await this.#run(store, () => fetched(store, read))
    await this.#components.turn.spend(weight)
    return result
  }

  async *#entries(store: LocalStore, space: number, range: PageRange): AsyncGenerator<readonly Pair[]> {
    for (let rest: PageRange | undefined = range; rest !== undefined;) {
      const asked: PageRange = { ...rest, values: false }
      const page = await this.#read(store, () => this.#workspace.page(space, asked, pageLimits), pageLimits.entriesMax)
      this.#advance(page.entries.length)
      yield page.entries
      rest = page.rest
    }
  }

  async #checkSpace(space: KnownSpace): Promise<void> {
    const store = this.#storeOf(space)
    for await (const entries of this.#entries(store, space.id, { collections: true }))
      for (const entry of entries) if (entry.isTyped === true) await this.#checkOne(store, entry[0])
  }

  async #checkOne(store: LocalStore, key: Buffer): Promise<void> {
    const head = (await this.#read(store, () => store.get(key), 10)) as Entry
    const type = isPaged(head) ? ('string' as const) : knownTypeOf(head.value)
    const id = type && idOf(head.value)
    const described = () => ({
      space: store.spaceName,
      key: Buffer.from(key),
      ...(type === undefined ? { size: 0 } : { type, size: head.value.readUInt32BE(sizeAt) })
    })
    this.#count++
    try {
      const collection = type && wholeCollectionOf(store, key, head)
      if (type === undefined) throw damaged(key, 'its head cannot be read')
      await this.#run(store, () => (collection ? verifyCollection(collection) : verifyBitmap(store, key, head)))
      if (id !== undefined) this.#options.onSound?.(id, described())
    } catch (error) {
      if (!isCorruption(error)) throw error
      this.#damaged.push({ ...described(), error: error.message })
      if (id !== undefined) this.#damagedIds.add(id.toString('latin1'))
    }
  }

  async #countOrphans(): Promise<void> {
    const store = this.#storeOf(this.#components.spaces.system)
    const ownership = async (id: Buffer): Promise<boolean | undefined> =>
      this.#damagedIds.has(id.toString('latin1')) ||
      this.#read(store, () => isOwned(this.#components, this.#workspace, id))
    for await (const owners of this.#entries(store, systemSpace, allOwners))
      for (const [key] of owners) if ((await ownership(key.subarray(1))) === false) this.#orphans++
    for (let range: PageRange | undefined = allSubkeys; range !== undefined;) {
      const asked: PageRange = { ...range, values: false }
      const { entries, rest } = await this.#read(store, () =>
        store.pageSubkeys(asked, { ...pageLimits, entriesMax: 1 })
      )
      const key = entries[0]?.[0]
      range = rest
      if (key === undefined || key.length < 1 + idBytes + 1) continue
      const id = Buffer.from(key.subarray(1, 1 + idBytes))
      const { lt } = allSubkeysOf(id)
      if (Buffer.compare(lt, key) > 0) range = { gte: lt, lt: allSubkeys.lt }
      if ((await ownership(id)) !== undefined) continue
      this.#orphans++
      this.#options.onOwnerless?.(id)
    }
  }
}
