// CommandCollections: the store of the collections in one database, for the commands of one client. Grants and observers
// concern only heads. Subkeys can be reached only through a head, and each change of them writes it.
import type { Entry, Steps } from '../../../lib/internal/base.ts'
import { type CollectionStore, type Thresholds, WorkspaceStore } from '../../../lib/internal/collections.ts'
import { isSameKey, type Workspace } from '../../../lib/internal/workspace.ts'
import type { Keyspace } from '../commands/base/keyspace.ts'
import { type Key, systemDatabase } from '../store/store.ts'
import type { Execution } from './execution.ts'

/** @see DatabaseView */
interface View extends Omit<Keyspace, 'collections'> {
  readonly execution: Pick<
    Execution,
    'workspace' | 'mode' | 'isDryRun' | 'units' | 'fetched' | 'random' | 'randomBytes'
  >
  putSilently(key: Key, value: Uint8Array, expiresAt: number | undefined, flags: number): void
  delSilently(key: Key): void
  countWrite(isGranted: boolean, bytes: number): void
}

export class CommandCollections extends WorkspaceStore implements CollectionStore {
  readonly #db: View
  readonly #execution: View['execution']
  /** The last two ids that were found equal. */
  #fetchedId: Uint8Array | undefined
  #openId: Uint8Array | undefined

  constructor(db: View) {
    super()
    this.#db = db
    this.#execution = db.execution
  }

  get workspace(): Workspace {
    return this.#execution.workspace
  }

  get spaceName(): string {
    const { caller, workspace, database } = this.#db
    const { library, databases } = caller.server.store
    const stored = workspace.order?.[database] ?? database
    // A waiter may run within a batch of the library. `nameOf` may read the database, which would submit that batch.
    return library?.spaceOf(stored) ?? databases.nameOf(stored)
  }

  get thresholds(): Thresholds {
    return this.#db.caller.server.activity.thresholds
  }

  get nowMs(): number {
    return this.workspace.nowMs
  }

  get leadMs(): number {
    return this.#db.caller.server.store.cluster?.time?.leadMs ?? 0
  }

  get isSliceOver(): boolean {
    return this.#db.isSliceOver
  }

  spend(units: number): void {
    this.#execution.units += units
  }

  random(): number {
    return this.#execution.random()
  }

  randomBytes(count: number): Uint8Array {
    return this.#execution.randomBytes(count)
  }

  expectRemoval(units: number): void {
    if (!this.#execution.isDryRun) this.#db.caller.server.activity.fieldExpiry.expect(units)
  }

  expectWrites(): void {
    if (this.#execution.mode === 'snapshot') this.countWrite(0)
  }

  get(key: Key, wantsValue?: boolean): Entry | undefined {
    return this.#db.getAny(key, wantsValue)
  }

  fetchedValueOf(id: Uint8Array, member: Uint8Array): Buffer | undefined | null {
    const { fetched, workspace } = this.#execution
    if (workspace.writes.length > 0 || fetched.memberEntry === null || !this.#isFetched(id, member)) return null
    const value = fetched.memberEntry?.value
    this.countRead(value?.length ?? 0)
    return value
  }

  fetchedKeyOf(id: Uint8Array, member: Uint8Array): Buffer | undefined {
    const { fetched } = this.#execution
    if (!this.#isFetched(id, member)) return undefined
    fetched.memberKey ??= fetched.keys?.at(fetched.position)
    return fetched.memberKey
  }

  /** An earlier request may have replaced the stored collection by another one. */
  #isFetched(id: Uint8Array, member: Uint8Array): boolean {
    const { fetched } = this.#execution
    if (fetched.member !== member || fetched.id === undefined) return false
    if (fetched.id === this.#fetchedId && id === this.#openId) return true
    if (!isSameKey(fetched.id, id)) return false
    this.#fetchedId = fetched.id
    this.#openId = id
    return true
  }

  override getSubkey(key: Uint8Array, wantsValue: boolean): Buffer | undefined {
    const { fetched, workspace } = this.#execution
    if (fetched.memberKey !== key || fetched.memberEntry === null) return super.getSubkey(key, wantsValue)
    const value = workspace.getOver(systemDatabase, key, fetched.memberEntry)?.value
    this.countRead(value?.length ?? 0)
    return value
  }

  putHead(key: Key, value: Uint8Array, expiresAt: number | undefined, flags: number): void {
    this.#db.putSilently(key, value, expiresAt, flags)
  }

  delHead(key: Key): void {
    this.#db.delSilently(key)
  }

  protected get systemSpace(): number {
    return systemDatabase
  }

  protected countRead(bytes: number): void {
    this.#execution.units += 1 + (bytes >>> 10)
  }

  protected countWrite(bytes: number): void {
    this.#db.countWrite(true, bytes)
  }

  forget(): void {
    this.#db.forget()
  }

  flush(): Steps<void> {
    return this.#db.flush()
  }
}
