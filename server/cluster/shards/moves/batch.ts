// The bytes of a move's batch (moves.ts has the overview). The source builds them with BatchContent, and the target
// applies them with `writeBatch`.
//
// A large collection consists of a head under its key, and of entries in the system space under its random id: the
// subkeys with its elements, and one *owner entry*, which names the key
// (lib/collections/structures/subkeys.ts).
//
// The format is that of a write batch (lib/bytes/batch.ts), with everything replaced that is valid in only one shard:
//
// - In place of a space id, an operation has the number of its database, or `systemDatabase` for the system space.
// - The value of an owner entry is: database u8 · key. It precedes the subkeys, so that the cleanup after an
//   aborted move finds all of them.
// - Deleting an owner entry also deletes the subkeys of its collection.
// - The timer of a hash whose fields expire is left out. The target makes it from the head.
// - Expiry times are those that clients see. A shard stores them in its *log time*, which never goes back and can
//   therefore be ahead of its members' clocks. That difference is its *lead* (cluster/member/time/log-time.ts).
import { type DataFormat, type Entry, features, laterFormat, putFlags, textOf } from '../../../../lib/internal/base.ts'
import {
  deleteOrphans,
  formatOfHead,
  isOwnerKey,
  isSubkey,
  ownerKey,
  ownerOf,
  ownerValue,
  shiftedHead,
  withTimerFor
} from '../../../../lib/internal/collections.ts'
import { Batch, type LoggedOperation, movedBrackets, operationsOf, type Work } from '../../../../lib/internal/store.ts'
import type { Workspace } from '../../../../lib/internal/workspace.ts'
import { ownsKey } from '../../../base/topology/shards/move-steps.ts'
import type { ShardRecord } from '../../../base/topology/shards/record.ts'
import { type Key, type StoredDatabases, systemDatabase } from '../../../core/store/store.ts'
import { subkeysIn } from '../../member/writes/leader-orphan-gc.ts'

type Value = Partial<Pick<Entry, 'expiresAt' | 'isTyped'>> & { readonly value?: Uint8Array }

/** The source only copies values, so a shorter one cannot end its process. */
const markedBytes = 2 ** 20

export class BatchContent {
  readonly batch: Batch
  readonly leadMs: number
  /** What the target needs to store the batch. */
  format: DataFormat = 1
  readonly #work: Work
  #deletedCollections = 0

  constructor(leadMs: number, expectedBytes: number, work: Work) {
    this.#work = work
    this.batch = new Batch(expectedBytes + 16 * 2 ** 10)
    this.leadMs = leadMs
    this.batch.beginBatch()
  }

  /** An estimate of the target's work, in entries. A deleted collection counts more, because of its subkeys. */
  get work(): number {
    return this.batch.operations + 8 * this.#deletedCollections
  }

  /** `expiresAt` is in the source's log time. In a batch, 0 means that the entry does not expire. */
  put(database: number, key: Key, { value, expiresAt, isTyped }: Value): void {
    if (isTyped) this.format = laterFormat(this.format, formatOfHead(value as Uint8Array))
    const atMs = expiresAt === undefined ? 0 : Math.max(1, expiresAt - this.leadMs)
    const bytes = value as Uint8Array
    if (bytes.length >= markedBytes) this.#work.visit(textOf(key))
    this.batch.put(
      database,
      key,
      isTyped ? shiftedHead(bytes, -this.leadMs) : bytes,
      atMs,
      isTyped ? putFlags.typed : 0
    )
  }

  /** Adds an operation of the source's log. */
  add(database: number, operation: LoggedOperation): void {
    if (operation.type === 'put') this.put(database, operation.key, operation)
    else if (operation.type === 'del') this.batch.del(database, operation.key)
    else this.batch.deleteRange(database, operation.range.gte, operation.range.lt ?? null)
  }

  putOwner(id: Uint8Array, database: number, key: Key): void {
    this.format = laterFormat(this.format, features.collections.format)
    this.batch.put(systemDatabase, ownerKey(id), Buffer.concat([Buffer.of(database), key]))
  }

  deleteCollection(id: Uint8Array): void {
    this.#deletedCollections++
    this.batch.del(systemDatabase, ownerKey(id))
  }
}

/**
 * Puts the writes between two markers (lib/changes/moved.ts). Moving a key does not change it for clients, so change
 * feeds, notifications, client tracking and blocked commands skip such writes.
 */
export function writeMoved(workspace: Workspace, write: () => void): void {
  workspace.del(systemDatabase, movedBrackets.begin)
  write()
  workspace.del(systemDatabase, movedBrackets.end)
}

export interface Destination {
  readonly workspace: Workspace
  readonly databases: StoredDatabases
  readonly record: ShardRecord
  readonly leadMs: number
}

/** Applies a batch within a decision of the target. It may throw a CacheMiss, after which the decision runs again. */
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
      else if (operation.isTyped) writeHead(operation, destination)
      else workspace.put(space, operation.key, operation.value as Uint8Array, operation.expiresAt)
    }
  })
}

function writeHead(
  { space, key, value, expiresAt }: LoggedOperation & { type: 'put' },
  { workspace, databases, leadMs }: Destination
): void {
  const { head, timer } = withTimerFor(value as Uint8Array, leadMs)
  workspace.put(space, key, head, expiresAt, putFlags.typed)
  if (timer !== undefined) workspace.put(systemDatabase, timer, ownerValue(databases.nameOf(space), key))
}

/** A batch may write only keys of clients and entries of collections, and may delete ranges only of the latter. */
function isAllowed(operation: LoggedOperation): boolean {
  const { space } = operation
  if (operation.type !== 'deleteRange')
    return space < systemDatabase || (space === systemDatabase && isSubkey(operation.key))
  const { gte, lt } = operation.range
  return space === systemDatabase && lt !== undefined && isSubkey(gte) && isSubkey(lt)
}

/** Stores an owner entry with the target's name of its space. Without a value, it deletes the collection. */
function writeOwner(key: Buffer, value: Uint8Array | undefined, { workspace, databases, record }: Destination): void {
  if (value !== undefined) {
    workspace.put(systemDatabase, key, ownerValue(databases.nameOf(value[0] as number), value.subarray(1)))
    return
  }
  const stored = workspace.get(systemDatabase, key)
  const owner = stored && ownerOf(key, stored.value)
  // The source sends the deletes of all collections, because it cannot tell their slots afterwards. If both shards were
  // restored from one backup, the target may have a collection of its own with that id, which has to stay.
  if (owner !== undefined && !ownsKey(record, owner.key)) deleteOrphans(subkeysIn(workspace), [owner.id])
}
