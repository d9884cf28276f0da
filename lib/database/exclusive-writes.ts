// Changes entries and collections that nothing else writes meanwhile, for a repair, an import or a copy. The writes
// go straight into a batch. A workspace holds those that may be read before the batch is stored.
import native from '#native'
import { bytesOf, textOf } from '../base/key-text.ts'
import { CacheMiss, putFlags, type Range, type Source, type Steps } from '../base/source.ts'
import { Batch } from '../bytes/batch.ts'
import type { CollectionsContext } from '../collections/calls/context.ts'
import { finish } from '../collections/calls/running.ts'
import { LocalStore, sourceOf } from '../collections/calls/store.ts'
import { isMemberKey } from '../collections/structures/subkeys.ts'
import type { Components } from '../components/components.ts'
import { Loader } from '../engine/load/loader.ts'
import { systemSpace } from '../engine/write/spaces/space-records.ts'
import type { KnownSpace } from '../engine/write/spaces/spaces.ts'
import type { StoredSource } from '../engine/write/workspace/stored-source.ts'
import { Workspace } from '../engine/write/workspace/workspace.ts'
import { addWrite } from '../engine/write/workspace/write-set.ts'

/** Stores its writes at each flush, so that a collection may be larger than the memory. */
class FlushingStore extends LocalStore {
  readonly #writer: ExclusiveWriter
  readonly #space: KnownSpace

  constructor(writer: ExclusiveWriter, components: CollectionsContext, space: KnownSpace, workspace: Workspace) {
    super(components, space, workspace)
    this.#writer = writer
    this.#space = space
  }

  override putHead(key: Uint8Array, value: Uint8Array, expiresAt: number | undefined, flags: number): void {
    const batch = this.#writer.batchFor(this.#space)
    const hasExpired = expiresAt !== undefined && expiresAt <= this.nowMs
    if (hasExpired || (flags & putFlags.overValue) !== 0) batch.del(this.#space.id, key)
    if (!hasExpired) batch.put(this.#space.id, key, value, expiresAt, flags)
    if (this.#writer.readsHeads) super.putHead(key, value, expiresAt, flags)
  }

  override delHead(key: Uint8Array): void {
    this.#writer.batchFor(this.#space).del(this.#space.id, key)
    super.delHead(key)
  }

  override putSubkey(key: Uint8Array, value: Uint8Array, flags: number): void {
    this.#writer.batch.put(systemSpace, key, value, 0, flags)
    if (!isMemberKey(key)) this.#writer.notePage(key, value)
    else if (!this.#writer.readsMembers) return
    super.putSubkey(key, value, flags)
  }

  override getSubkey(key: Uint8Array, wantsValue: boolean): Buffer | undefined {
    const value = super.getSubkey(key, wantsValue)
    if (wantsValue && value !== undefined && !isMemberKey(key)) this.#writer.notePage(key, value)
    return value
  }

  override delSubkey(key: Uint8Array): void {
    this.#writer.batch.del(systemSpace, key)
    this.#writer.notePage(key, undefined)
    super.delSubkey(key)
  }

  override deleteSubkeys(range: Range): void {
    addWrite(this.#writer.batch, systemSpace, { type: 'deleteRange', space: systemSpace, range })
    this.#writer.deletesRange = true
    super.deleteSubkeys(range)
  }

  override *flush(): Steps<void> {
    if (this.#writer.storesParts) yield new CacheMiss(() => this.#writer.commit())
  }
}

/** REQUIRES: all earlier writes have resolved. The removal of fields has ended, or the collections are new. @internal */
export class ExclusiveWriter {
  /** A caller that does not read what it has written saves time with false. */
  readsHeads = true
  readsMembers = true
  /** With false, a collection that is being built stays in one batch. */
  storesParts = true
  /** The writes since the last commit. */
  batch: Batch = begunBatch(0)
  /** Whether the batch has a range tombstone, which a bulk load does not take. */
  deletesRange = false
  /** The pages that were used since the workspace has reached its limit. */
  readonly #usedPages = new Map<string, Uint8Array>()
  readonly #loader: Loader
  /** The size of the batches of the bulk load since the workspace was emptied. */
  #loadedBytes = 0
  /** The bulk load has writes that may be read, and that the workspace does not have. */
  #lacksLoaded = false
  readonly #components: Components
  readonly #checkGoesOn: (() => void) | undefined
  readonly #workspace: Workspace
  readonly #stores = new Map<string, LocalStore>()
  #spaces: KnownSpace[] = []
  /** A snapshot of the state after the last commit, taken by the first read. */
  #stored: StoredSource | undefined
  /** While a batch is being stored. */
  #storing: CacheMiss | undefined
  #unreturnedBytes = 0

  /** `checkGoesOn` throws to end the work. */
  constructor(components: Components, checkGoesOn?: () => void) {
    this.#components = components
    this.#loader = new Loader(this.#components)
    this.#checkGoesOn = checkGoesOn
    const stored = (): StoredSource => {
      if (this.#storing !== undefined) throw this.#storing
      if (this.#lacksLoaded) throw new CacheMiss(() => this.finishLoad())
      this.#stored ??= sourceOf(this.#components, this.#components.snapshot(writeExclusively))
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
    const { spaces } = this.#components
    const space = spaceName === '' ? spaces.default : spaces.of(spaceName)
    const store = new FlushingStore(this, this.#components, space, this.#workspace)
    this.#stores.set(spaceName, store)
    return store
  }

  batchFor(space: KnownSpace): Batch {
    if (!this.#spaces.includes(space)) this.#spaces.push(space)
    return this.batch
  }

  /** Returns a promise only if the steps have to wait. They must have ended before the next call. */
  run<Result>(store: LocalStore, steps: Steps<Result>): Result | Promise<Result> {
    store.units = 0
    const step = steps.next()
    return step.done === true ? step.value : finish(store, this.#components.turn, steps, step)
  }

  /**
   * Stores the writes since the last `commit` or `load` as one batch, after all earlier ones. Further writes may be made
   * meanwhile. REQUIRES: the last of these calls has resolved.
   */
  async commit(): Promise<void> {
    this.#checkGoesOn?.()
    if (this.batch.operations === 0) return this.finishLoad()
    const [batch, spaces] = this.#takeBatch()
    const bytes = batch.payloadBytes
    this.forgetWrites()
    await this.#store(this.#loader.write(batch, spaces))
    await this.#limitMemory(bytes)
  }

  /** Like `commit`, but the writes may become part of a bulk load, which `finishLoad` stores. */
  async load(): Promise<void> {
    if (this.deletesRange || !this.#loader.keeps(this.#spaces)) return this.commit()
    const [batch, spaces] = this.#takeBatch()
    const bytes = batch.payloadBytes
    if (this.#loadedBytes > readableBytesMax) this.#keepUsedPages()
    else this.#loadedBytes += bytes
    await this.#store(this.#loader.add(batch, spaces))
    batch.free()
    await this.#limitMemory(bytes)
  }

  finishLoad(): Promise<void> {
    this.#lacksLoaded = false
    return this.#store(this.#loader.flush())
  }

  /** Empties the workspace. REQUIRES: the writes so far are not read before they are stored. */
  forgetWrites(): void {
    if (this.#workspace.writes.length > 0) this.#workspace.rollback({ writes: 0, calls: 0, bytes: 0, order: undefined })
    if (this.#usedPages.size > 0) this.#usedPages.clear()
    this.#loadedBytes = 0
    this.#lacksLoaded = false
  }

  /** A subkey other than a member was read, written or deleted. */
  notePage(key: Uint8Array, value: Uint8Array | undefined): void {
    if (this.#loadedBytes <= readableBytesMax) return
    if (value === undefined) this.#usedPages.delete(textOf(key))
    else this.#usedPages.set(textOf(key), value)
  }

  // A collection that grows at one end needs only these. Any other read has to wait until the load is stored.
  #keepUsedPages(): void {
    const pages = [...this.#usedPages]
    this.forgetWrites()
    for (const [key, value] of pages) this.#workspace.put(systemSpace, bytesOf(key), value, undefined, 0)
    this.#lacksLoaded = true
  }

  #takeBatch(): [Batch, KnownSpace[]] {
    const batch = this.batch
    const spaces = this.#spaces
    this.batch = begunBatch(batch.payloadBytes)
    this.#spaces = []
    this.deletesRange = false
    return [batch, spaces]
  }

  async #store(written: Promise<unknown>): Promise<void> {
    this.close()
    this.#storing = new CacheMiss(() => written)
    await written
    this.#storing = undefined
  }

  /** Releases the snapshot. A later read takes another. */
  close(): void {
    this.#stored?.close()
    this.#stored = undefined
  }

  /** Writes without a pause fill all memtables, and scatter free memory over the heaps of several threads. */
  async #limitMemory(writtenBytes: number): Promise<void> {
    const { tree, scheduler, settings } = this.#components
    // Only the owner of a shared database flushes.
    const [oldest, second] = settings.shared ? [] : tree.frozen
    // A flush that fails concerns the following writes, which report it.
    if (oldest !== undefined && second !== undefined) await scheduler.drainFlushes(oldest.upTo.index).catch(() => {})
    this.#unreturnedBytes += writtenBytes
    if (this.#unreturnedBytes < returnEveryBytes) return
    this.#unreturnedBytes = 0
    native.returnFreeMemory()
  }
}

/** The workspace keeps about this much of a collection that is being loaded. */
const readableBytesMax = 8 * 2 ** 20
const returnEveryBytes = 16 * 2 ** 20

/** The next batch will be about as large as the last. */
function begunBatch(lastBytes: number): Batch {
  const batch = new Batch()
  batch.beginBatch()
  batch.reserve(Math.min(lastBytes, 2 ** 21) + 2 ** 18)
  return batch
}

/** Runs and commits the steps. @see ExclusiveWriter @internal */
export async function writeExclusively<Result>(
  components: Components,
  spaceName: string,
  begin: (store: LocalStore) => Steps<Result>,
  checkGoesOn?: () => void
): Promise<Result> {
  const writer = new ExclusiveWriter(components, checkGoesOn)
  try {
    const store = writer.storeOf(spaceName)
    const result = await writer.run(store, begin(store))
    await writer.commit()
    return result
  } finally {
    writer.close()
  }
}
