// MemberDatabases: the numbered databases (store/databases.ts) of a member. It encodes the leader's writes to them, and
// reports the changes of applied entries.

import { catalogKey, recordPrefix } from '../../../lib/internal/indexes.ts'
import { type Batch, type EntryBody, type Member, operationsOf, SpaceIds } from '../../../lib/internal/member.ts'
import { isMovedAfter } from '../../../lib/internal/store.ts'
import { Ownership } from '../../base/topology/shards/ownership.ts'
import { shardRecordKey } from '../../base/topology/shards/record.ts'
import { type Change, Changes } from '../../core/store/changes.ts'
import {
  Databases,
  type IdOf,
  positionsKey,
  spaceNameOf,
  systemSpace,
  type Writes
} from '../../core/store/databases.ts'
import { declaredSpaceOf } from '../../core/store/indexes/catalog.ts'
import { databaseIndexes } from '../../core/store/store.ts'
import type { LogIndex, Entry as RaftEntry } from '../raft/types.ts'
import { isOfSystem } from './log/entries.ts'
import { shiftExpiries } from './time/conversion.ts'

const positionsKeyBytes = Buffer.from(positionsKey)
const reset: readonly Change[] = [{ type: 'reset' }]

export class MemberDatabases extends Databases {
  readonly changes = new Changes()
  readonly #wakeFeeds: () => void
  readonly #ids: SpaceIds
  readonly #leadMs: () => number
  /** The last entry that changes the system space and is being applied; 0 if there is none. */
  #changingAt: LogIndex = 0
  /** The entry whose next operation is moved; 0 if there is none. A long entry is reported in parts. */
  #movingAt: LogIndex = 0
  readonly #member: Member
  readonly #isInstalling: () => boolean
  /** The record `shard` as it was last read. */
  #shard: { readonly bytes: Buffer; readonly ownership: Ownership } | undefined
  #isShardStale = true
  #indexedSpaces: ReadonlySet<string> | undefined
  /** No later entry is visible. */
  lastApplying: LogIndex = 0

  /** `leadMs`: how far the stored expiry times are ahead of those that clients see. */
  constructor(member: Member, isInstalling: () => boolean, leadMs: () => number) {
    const { database } = member
    const ids = new SpaceIds(database)
    super(database, () => this.#changingAt > 0 || isInstalling(), ids)
    this.#member = member
    this.#isInstalling = isInstalling
    this.#ids = ids
    this.#leadMs = leadMs
    this.#wakeFeeds = database.history.wake
  }

  /** The ownership in the visible state. A thread may apply the next one at any moment. */
  get ownership(): Ownership | undefined {
    const { damage, database } = this.#member
    const isChanging = this.#changingAt > 0 || this.#isInstalling() || damage !== undefined
    if (!isChanging && !this.#isShardStale) return this.#shard?.ownership
    this.#isShardStale = true
    // Damaged tables may lack the record. The member serves no client until they are replaced.
    if (damage !== undefined) return this.#shard?.ownership
    const bytes = database.systemBytes.getSync(Buffer.from(shardRecordKey))
    if (bytes === undefined) this.#shard = undefined
    else if (this.#shard?.bytes.equals(bytes) !== true)
      this.#shard = { bytes: Buffer.from(bytes), ownership: new Ownership(bytes.toString()) }
    this.#isShardStale = isChanging
    return this.#shard?.ownership
  }

  /** Whether the applied state may have the record of an index, for the named space or else for any. */
  hasIndexes(spaceName?: string): boolean {
    try {
      this.#indexedSpaces ??= this.#readIndexedSpaces()
      return spaceName === undefined ? this.#indexedSpaces.size > 0 : this.#indexedSpaces.has(spaceName)
    } catch {
      // The records lie in a damaged table. A write reports that when it reads them.
      return true
    }
  }

  #readIndexedSpaces(): Set<string> {
    const { systemBytes: system } = this.#member.database
    if (system.getSync(catalogKey) === undefined) return new Set()
    return new Set(
      [...system.iterator({ prefix: Buffer.from(recordPrefix) })].map(([, record]) => declaredSpaceOf(record))
    )
  }

  override invalidate(): void {
    super.invalidate()
    this.#indexedSpaces = undefined
    this.#isShardStale = true
  }

  /** @see OwnedSource */
  override source(...options: Parameters<Databases['source']>): ReturnType<Databases['source']> {
    for (;;) {
      const { ownership } = this
      const source = super.source(...options)
      if (this.ownership === ownership) return ownership === undefined ? source : Object.assign(source, { ownership })
      source.close()
    }
  }

  /** Adds writes, and the swap that `order` describes, to the batch of a new entry. */
  encodeEntry(batch: Batch, writes: readonly Writes[], order?: readonly number[]): void {
    this.encode(batch, writes, order, this.idOfIn(batch))
  }

  /** Adds the names of new spaces to the batch. REQUIRES: this member leads and is ready. */
  idOfIn(batch: Batch): IdOf {
    return (position, isPut) => {
      const { storedId } = this.spaceAt(position)
      if (storedId !== undefined) return storedId
      const name = spaceNameOf(position)
      return isPut || this.#ids.isProposed(name) ? this.#ids.create(name, batch) : undefined
    }
  }

  roleChanged(): void {
    this.#ids.clear()
  }

  /** These entries may become visible from this call on. */
  applying(entries: readonly RaftEntry[]): void {
    this.lastApplying = entries.at(-1)?.index ?? this.lastApplying
    this.#changingAt = entries.findLast(isOfSystem)?.index ?? this.#changingAt
  }

  applied(entries: readonly RaftEntry[]): void {
    const last = entries.at(-1)?.index ?? 0
    if (this.#changingAt > 0 && last >= this.#changingAt) {
      this.#changingAt = 0
      this.invalidate()
    }
    this.#wakeFeeds()
  }

  /** Tells the listeners of `changes` about entries that are visible. */
  report(entries: readonly RaftEntry[]): void {
    if (!this.changes.hasListeners) return
    try {
      this.changes.emit(this.#changesOf(entries))
    } catch {
      // The names of the spaces lie in a damaged table. The member must go on, so that it can repair the table.
      this.changes.emit(reset)
    }
  }

  /** All tables were replaced by those of another member. */
  replaced(): void {
    this.invalidate()
    this.changes.emit(reset)
  }

  #changesOf(entries: readonly RaftEntry[]): readonly Change[] {
    const changes: Change[] = []
    const databases = new Map<number, number>()
    for (const entry of entries) {
      if (entry.kind !== 'normal' || entry.payload.ref === undefined) continue
      const body = entry.payload.ref as EntryBody
      const decided = { timeMs: body.timeMs - this.#leadMs() }
      for (const operation of operationsOf(body.payload)) {
        const { space } = operation
        const isMoved = this.#movingAt === entry.index
        if (space === systemSpace) {
          this.#movingAt = isMovedAfter(operation, isMoved) ? entry.index : 0
          if (operation.type === 'put' && positionsKeyBytes.equals(operation.key)) return reset
          continue
        }
        // Listeners find expiries by the times of the puts, and would take this for a delete.
        if (operation.type === 'del' && operation.hasExpired) continue
        const database = databases.get(space) ?? this.databaseOf(space)
        databases.set(space, database)
        if (database >= 0) changes.push({ ...operation, ...decided, ...(isMoved && { isMoved }), database })
      }
    }
    return shiftExpiries(changes, -this.#leadMs())
  }

  /** The number of the database that has this space; -1 if there is none. */
  databaseOf(space: number): number {
    return databaseIndexes.findIndex((index) => this.storedIdOf(index) === space)
  }
}
