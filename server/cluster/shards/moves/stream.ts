// MoveStream: builds the batches of a move on the source (moves.ts has the overview).
//
// Clients go on writing during a move, so a batch has two sections: the next changes of the moving slots from the log,
// and then the next page of a scan of the stored entries (scan.ts). Each batch has its own short snapshot. So a move
// keeps no old versions alive, and a Position is all that another leader needs to continue.
//
// The target ends up with an exact copy for these reasons:
//
// 1. A page is never older than the changes that were sent before it. It may be newer, and a later batch then
//    overwrites an entry with an older version. That does no harm: each logged operation replaces a whole entry, and
//    all later ones follow. So the copy is exact once the log is read up to the fence.
// 2. Changes of entries that the scan has not reached are left out, because the scan will read their result.
// 3. A logged subkey has only the id of its collection, and no key. An id never changes its slot, so the present
//    owner entry (batch.ts) tells whether it moves. If that is missing, the collection is deleted later in the log.

import { VarveError } from '../../../../lib/index.ts'
import type { Source } from '../../../../lib/internal/base.ts'
import {
  idOfSubkey,
  isOwnerKey,
  isSubkey,
  isTimerKey,
  ownerKey,
  ownerOf
} from '../../../../lib/internal/collections.ts'
import { Cursor, type Logged, type LoggedOperation } from '../../../../lib/internal/store.ts'
import { plannedIdOf } from '../../../base/topology/shards/operation.ts'
import { maskOf } from '../../../base/topology/shards/slot-set.ts'
import { slotOf } from '../../../base/topology/slots.ts'
import { positionsKey, systemSpace } from '../../../core/store/databases.ts'
import { fetched } from '../../../core/store/reading.ts'
import { type Key, systemDatabase } from '../../../core/store/store.ts'
import { BatchContent } from './batch.ts'
import type { Position } from './messages.ts'
import { isScanned, Scan } from './scan.ts'
import type { MoveTask } from './task.ts'

/** No leader can continue the stream, so the move has to be aborted. */
export class BrokenStream extends Error {}

export interface ReadBatch {
  readonly content: BatchContent
  readonly position: Position
  /** Whether the batch reaches the end that the log had when `read` was called. */
  readonly isCurrent: boolean
  /** Whether it has ended because it had examined enough of the log, although it had room for more changes. */
  readonly isLimitedByLog: boolean
  /** The changes of keys that it has read, in the moving slots and in others. */
  readonly changes: { moving: number; others: number }
  /** The log has to be kept from this entry on, to build the batch again. */
  readonly neededIndex: number
}

/** The state while one batch is built. */
interface Reading extends Pick<ReadBatch, 'changes'> {
  readonly snapshot: Source
  readonly content: BatchContent
  readonly scan: Scan
  /** Caches whether a collection moves, by its id. */
  readonly moving: Map<string, boolean>
  /** Caches the numbers of databases, by the ids of their spaces. */
  readonly databases: Map<number, number>
}

/** Most of the log may concern other slots, so a batch examines up to this many times as much as it may contain. */
const examinedFactor = 16
const slicesPerTurn = 4
const gap =
  'The log of the source lacks changes that the target has not received. Raise replication.log_size there, or free some disk space. Repeat the move.'

export class MoveStream {
  readonly #task: MoveTask
  readonly #mask: Uint8Array
  /** The reader of the log. It is kept from one batch to the next, and keeps the unread log from being deleted. */
  #cursor: Cursor | undefined

  constructor(task: MoveTask) {
    this.#task = task
    this.#mask = maskOf(task.move.slots)
  }

  /**
   * Builds the batch after `from`, or the first one. The rate of the move limits only the scan: while it allows no
   * page, a batch has only changes. `oldest` is the first batch that is still in flight.
   */
  async read(from: Position | undefined, oldest?: Pick<ReadBatch, 'neededIndex'>): Promise<ReadBatch> {
    const task = this.#task
    const { database, databases, time } = task.context.store
    const end = database.history.end.sequence
    const start = from ?? { sequence: end, database: 0, from: '', scanned: 0, keys: 0, bytes: 0 }
    if (start.sequence > end) throw new Error('Another leader of this shard has continued the move.')
    // All attempts of a move share this work, because the controller repeats an aborted one.
    const work = databases.crashGuard.of('Sending a move of slots', plannedIdOf(task.move), 'repeat the move')
    const stopReason = work.stopReason()
    if (stopReason !== undefined) throw new BrokenStream(stopReason)
    const snapshot = databases.source(true, 'short')
    try {
      const hasPage = task.restMs === 0 && !isScanned(start)
      const content = new BatchContent(time.leadMs, hasPage ? task.pageLimits.bytesMax : 0, work)
      const scan = new Scan({ snapshot, databases, mask: this.#mask, content }, start)
      const cursor = this.#cursorAt(start.sequence)
      const { neededIndex } = cursor
      database.history.keep(this, oldest?.neededIndex ?? neededIndex)
      const changes = { moving: 0, others: 0 }
      const reading = { snapshot, content, scan, changes, moving: new Map(), databases: new Map() }
      const isLimitedByLog = (await this.#readLog(cursor, end, reading)) === 'log'
      // After a very long change the page is left out, because two values of the maximal size exceed one batch.
      if (hasPage && content.batch.payloadBytes < 2 ** 26) await scan.readPage(task.pageLimits)
      task.spend(scan.readBytes)
      const position = { ...scan.position, sequence: cursor.sequence, bytes: start.bytes + content.batch.payloadBytes }
      return { content, position, isCurrent: cursor.sequence >= end, isLimitedByLog, changes, neededIndex }
    } catch (error) {
      throw error instanceof VarveError && error.code === 'VARVE_HISTORY_GONE' ? new BrokenStream(gap) : error
    } finally {
      snapshot.close()
    }
  }

  close(): void {
    const { history } = this.#task.context.store.database
    this.#cursor?.close()
    this.#cursor = undefined
    history.keep(this, undefined)
  }

  #cursorAt(sequence: number): Cursor {
    const { history } = this.#task.context.store.database
    if (this.#cursor?.sequence !== sequence) {
      const cursor = new Cursor(history, sequence)
      this.#cursor?.close()
      this.#cursor = cursor
    }
    return this.#cursor
  }

  /** Adds the changes up to the sequence `end`, or until the batch is full or has examined enough of the log. Returns the limit. */
  async #readLog(cursor: Cursor, end: number, reading: Reading): Promise<'batch' | 'log' | undefined> {
    const { entriesMax, bytesMax } = this.#task.batchLimits
    const { content } = reading
    const { work } = cursor
    const last = {
      sequence: cursor.sequence + examinedFactor * entriesMax,
      bytes: work.bytes + examinedFactor * bytesMax
    }
    for (let slices = 1; cursor.sequence < end; slices++) {
      if (content.work >= entriesMax || content.batch.payloadBytes >= bytesMax) return 'batch'
      if (cursor.sequence >= last.sequence || work.bytes >= last.bytes) return 'log'
      if (cursor.isAtEnd) throw new BrokenStream(gap)
      await this.#addChanges(cursor.take(Math.min(end - cursor.sequence, entriesMax)), reading)
      if (slices % slicesPerTurn === 0) await new Promise(setImmediate)
      this.#task.context.store.database.history.context.checkOpen()
    }
    return undefined
  }

  /** SWAPDB and the delete of a range cannot be limited to some slots, so they abort the move. */
  async #addChanges(slice: readonly Logged[], reading: Reading): Promise<void> {
    const { scan, content, databases, changes } = reading
    for (const { operation } of slice) {
      const { space } = operation
      if (space === systemSpace) {
        const key = operation.type === 'deleteRange' ? operation.range.gte : operation.key
        if (isTimerKey(key)) continue
        if (isSubkey(key) && scan.hasReached(systemDatabase, key)) await addPart(operation, key, reading)
        else if (key.length === positionsKey.length && Buffer.from(key).toString() === positionsKey)
          throw new BrokenStream('SWAPDB was run in the source. Repeat the move.')
        continue
      }
      const database = databases.get(space) ?? this.#task.context.store.databases.databaseOf(space)
      databases.set(space, database)
      // The space is that of an index, whose entries the target derives itself.
      if (database < 0) continue
      if (operation.type === 'deleteRange')
        throw new BrokenStream('A range of keys was deleted in the source. Repeat the move.')
      const isMoving = this.#mask[slotOf(operation.key)] === 1
      changes[isMoving ? 'moving' : 'others']++
      if (isMoving && scan.hasReached(database, operation.key)) content.add(database, operation)
    }
  }
}

/**
 * Adds a logged change of a subkey or an owner entry. The first change of a moving collection in a batch is preceded
 * by its present owner entry. The delete of a collection is always sent, because its slot is unknown by then.
 */
async function addPart(operation: LoggedOperation, key: Key, reading: Reading): Promise<void> {
  const { snapshot, content, scan, moving } = reading
  const id = Buffer.from(idOfSubkey(key))
  const name = id.toString('latin1')
  if (isOwnerKey(key) && operation.type === 'del') {
    content.deleteCollection(id)
    moving.delete(name)
    return
  }
  if (!moving.has(name)) {
    const stored = await fetched(snapshot, () => snapshot.get(systemDatabase, ownerKey(id), true))
    const owner = stored && ownerOf(ownerKey(id), stored.value)
    const database = owner === undefined ? -1 : scan.databaseOf(owner)
    if (owner !== undefined && database >= 0) content.putOwner(id, database, owner.key)
    moving.set(name, database >= 0)
  }
  if (moving.get(name) === true && !isOwnerKey(key)) content.add(systemDatabase, operation)
}
