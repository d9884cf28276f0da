// The content of a batch: a batch in the format of the log (lib/bytes/batch.ts) that is valid in any shard.
//
// - A space is the number of a database, or `systemDatabase` for sub-entries and owners
//   (lib/collections/structures/sub-entries.ts).
// - Expiry times are those that clients see.
// - The value of an owner is: database u8 · key. It precedes the sub-entries, so the cleanup finds all of them.
// - The delete of an owner also deletes its sub-entries.
import { type Entry, putFlags } from '../../../lib/base/source.ts'
import { Batch } from '../../../lib/bytes/batch.ts'
import { type LoggedOperation, operationsOf } from '../../../lib/bytes/batch-reader.ts'
import { movedBrackets } from '../../../lib/changes/moved.ts'
import { deleteOrphans } from '../../../lib/collections/structures/orphans.ts'
import {
  isOwnerKey,
  isSubEntryKey,
  ownerKey,
  ownerOf,
  ownerValue
} from '../../../lib/collections/structures/sub-entries.ts'
import type { Workspace } from '../../../lib/engine/write/workspace/workspace.ts'
import { subEntriesIn } from '../../cluster/member/writes/leader-orphan-gc.ts'
import { type Key, type StoredDatabases, systemDatabase } from '../../store/store.ts'
import { ownsKey } from '../../topology/shards/move-steps.ts'
import type { ShardRecord } from '../../topology/shards/record.ts'

type Value = Partial<Pick<Entry, 'expiresAt' | 'isTyped'>> & { readonly value?: Uint8Array }

export class BatchContent {
  readonly batch: Batch
  readonly leadMs: number
  #hasOwners = false
  #deletedCollections = 0

  constructor(leadMs: number, expectedBytes: number) {
    this.batch = new Batch(expectedBytes + 16 * 2 ** 10)
    this.leadMs = leadMs
    this.batch.beginBatch()
  }

  get hasCollections(): boolean {
    return this.#hasOwners || this.batch.mayHaveHeads
  }

  /** The work of the target, as a number of entries. It has to look up the sub-entries of each deleted collection. */
  get work(): number {
    return this.batch.operations + 8 * this.#deletedCollections
  }

  /** `expiresAt` is in log time. */
  put(database: number, key: Key, { value, expiresAt, isTyped }: Value): void {
    const atMs = expiresAt === undefined ? 0 : Math.max(1, expiresAt - this.leadMs)
    this.batch.put(database, key, value as Uint8Array, atMs, isTyped ? putFlags.typed : 0)
  }

  add(database: number, operation: LoggedOperation): void {
    if (operation.type === 'put') this.put(database, operation.key, operation)
    else if (operation.type === 'del') this.batch.del(database, operation.key)
    else this.batch.deleteRange(database, operation.range.gte, operation.range.lt ?? null)
  }

  putOwner(id: Uint8Array, database: number, key: Key): void {
    this.#hasOwners = true
    this.batch.put(systemDatabase, ownerKey(id), Buffer.concat([Buffer.of(database), key]))
  }

  deleteCollection(id: Uint8Array): void {
    this.#deletedCollections++
    this.batch.del(systemDatabase, ownerKey(id))
  }
}

/** The writes are no changes for feeds, notifications, tracking and waiters. */
export function writeMoved(workspace: Workspace, write: () => void): void {
  workspace.del(systemDatabase, movedBrackets.begin)
  write()
  workspace.del(systemDatabase, movedBrackets.end)
}

export interface Destination {
  readonly workspace: Workspace
  readonly databases: StoredDatabases
  readonly record: ShardRecord
}

/** It may throw a CacheMiss. */
export function writeBatch(bytes: Uint8Array, destination: Destination): void {
  const { workspace } = destination
  writeMoved(workspace, () => {
    for (const operation of operationsOf(bytes, true)) {
      const { space } = operation
      if (!isAllowed(operation)) throw new Error('A piece of the move has an entry that does not belong to it.')
      if (operation.type === 'deleteRange') workspace.deleteRange(space, operation.range)
      else if (space === systemDatabase && isOwnerKey(operation.key))
        writeOwner(Buffer.from(operation.key), operation.type === 'put' ? operation.value : undefined, destination)
      else if (operation.type === 'del') workspace.del(space, operation.key)
      else {
        const { key, value, expiresAt, isTyped } = operation
        workspace.put(space, key, value as Uint8Array, expiresAt, isTyped ? putFlags.typed : 0)
      }
    }
  })
}

function isAllowed(operation: LoggedOperation): boolean {
  const { space } = operation
  if (operation.type !== 'deleteRange')
    return space < systemDatabase || (space === systemDatabase && isSubEntryKey(operation.key))
  const { gte, lt } = operation.range
  return space === systemDatabase && lt !== undefined && isSubEntryKey(gte) && isSubEntryKey(lt)
}

function writeOwner(key: Buffer, value: Uint8Array | undefined, { workspace, databases, record }: Destination): void {
  if (value !== undefined) {
    workspace.put(systemDatabase, key, ownerValue(databases.nameOf(value[0] as number), value.subarray(1)))
    return
  }
  const stored = workspace.get(systemDatabase, key)
  const owner = stored && ownerOf(key, stored.value)
  // The source does not know the slot of a deleted collection, and shards that stem from one backup share ids.
  if (owner !== undefined && !ownsKey(record, owner.key)) deleteOrphans(subEntriesIn(workspace), [owner.id])
}
