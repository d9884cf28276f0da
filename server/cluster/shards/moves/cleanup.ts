// Cleanup: the last step of a move (moves.ts has the overview). It deletes the data of the move's slots in the shard
// that does not own them: the source after a completed move, or the target after an aborted one.
//
// Keys are not ordered by slot, so it reads all keys, a page at a time and at the rate of the move. It then deletes the
// subkeys of the deleted collections, and removes the move from the record. Its position is not stored, so a new
// leader starts from the beginning.
import { noBytes, type Page, textOf } from '../../../../lib/internal/base.ts'
import { type OrphanStep, type OrphanStore, orphanGcStep } from '../../../../lib/internal/collections.ts'
import type { Workspace } from '../../../../lib/internal/workspace.ts'
import { maskOf } from '../../../base/topology/shards/slot-set.ts'
import { slotOf } from '../../../base/topology/slots.ts'
import { hasReplies } from '../../../core/services/sessions/member-session.ts'
import { orIfLong, writeInSlices } from '../../../core/store/long-decisions.ts'
import { fetched } from '../../../core/store/reading.ts'
import { databaseIndexes } from '../../../core/store/store.ts'
import { subkeysIn } from '../../member/writes/leader-orphan-gc.ts'
import { writeMoved } from './batch.ts'
import { sweepHashIndexes } from './moved-hashes.ts'
import type { MoveTask } from './task.ts'

/** A delete counts against the rate with this size in addition to its key. */
const deleteBytes = 64
const ownersPerStep = 32
/** The work on indexes in one decision, in units of about a microsecond. */
const indexUnitsMax = 2_000
/** The cleanup starts after this delay, so that the requests which have waited at the fence are answered first. */
const delayMs = 100
/** The limit for `#awaitPutBacks`. The stored replies of a member that has crashed would stay for hours. */
const putBacksMsMax = 15_000

export class Cleanup {
  readonly #task: MoveTask
  readonly #mask: Uint8Array
  /**
   * Which of the 16 spaces is being read (store/databases.ts). The cleanup goes through spaces instead of database
   * numbers, because SWAPDB may exchange those meanwhile.
   */
  #space = 0
  /** The key at which the next step continues. */
  #from: Uint8Array | undefined
  #scanned = 0
  /** The estimated number of all keys, for reporting progress. */
  #keys: number | undefined

  constructor(task: MoveTask) {
    this.#task = task
    this.#mask = maskOf(task.move.slots)
  }

  async run(): Promise<void> {
    const task = this.#task
    await task.sleep(delayMs)
    await this.#awaitPutBacks()
    return task.repeat(async () => {
      this.#keys ??= await task.estimateKeys()
      await (this.#space < databaseIndexes.length ? this.#deleteKeys(this.#keys) : this.#deleteSubkeys())
      await (task.restMs > 0 ? task.sleep(task.restMs) : new Promise(setImmediate))
    })
  }

  /**
   * Delays the end of the last move of a shard that is being removed. If a blocking pop has taken an element for a
   * client that is gone, its member has to put the element back at the slot's new owner
   * (forwarding/waits/put-back-relay.ts). A removed shard cannot call others. The reply of a pop stays stored until its
   * member is done with it, so this waits until no reply is stored.
   */
  async #awaitPutBacks(): Promise<void> {
    const task = this.#task
    const { store } = task.context
    const { record } = store.shard
    if (record?.owned.length !== 0 || record.operation?.shard?.id !== record.shardId) return
    for (let ms = 0; ms < putBacksMsMax && !task.isOver && (await hasReplies(store)); ms += delayMs) {
      task.obstacle = `The shard waits up to ${putBacksMsMax / 1_000} s for its members to finish blocking pops.`
      await task.sleep(delayMs)
    }
  }

  /** The number of the database that uses the space at this moment. */
  get #database(): number {
    return databaseIndexes.findIndex(
      (database) => this.#task.context.store.databases.positionOf(database) === this.#space
    )
  }

  async #readPage(): Promise<Page> {
    const { context, pageLimits } = this.#task
    const database = this.#database
    const snapshot = context.store.databases.source(true)
    const range = { gte: this.#from ?? noBytes, values: false, collections: true }
    return fetched(snapshot, () => snapshot.page(database, range, pageLimits)).finally(() => snapshot.close())
  }

  async #deleteKeys(allKeys: number): Promise<void> {
    const task = this.#task
    const { entries, rest } = await this.#readPage()
    const keys = entries.map(([key]) => key).filter((key) => this.#mask[slotOf(key)] === 1)
    for (let done = 0; done < keys.length && !task.isOver;) done += await this.#deleteFirst(keys.slice(done))
    this.#from = rest?.gte
    if (rest === undefined) this.#space++
    this.#scanned += entries.length
    const bytes = entries.reduce((sum, [key]) => sum + key.length, deleteBytes * keys.length)
    task.spend(bytes)
    const share = Math.min(0.99, this.#scanned / Math.max(1, allKeys))
    task.progress = { keys: task.progress.keys + keys.length, bytes: task.progress.bytes + bytes, share }
  }

  /** Returns the number of deleted keys. That of a shard with indexes depends on the size of the documents. */
  async #deleteFirst(keys: readonly Buffer[]): Promise<number> {
    const task = this.#task
    const { store } = task.context
    const { indexes, databases } = store
    const work = databases.crashGuard.of('The cleanup after a move of slots', task.move.id)
    const stopReason = work.stopReason()
    if (stopReason !== undefined) throw new Error(stopReason)
    if (indexes.mayExist) {
      // All writes would wait while the decision reads from the disk.
      const snapshot = databases.source(true)
      await snapshot.prefetch(this.#database, keys).finally(() => snapshot.close())
    }
    const deleteIn = (workspace: Workspace, database: number, key: Buffer): { result: undefined } => {
      work.visit(textOf(key))
      workspace.del(database, key)
      return { result: undefined }
    }
    let count = keys.length
    const brief = task.change((record, _, { workspace }) => {
      const database = this.#database
      const unitsEnd = indexes.units + indexUnitsMax
      writeMoved(workspace, () => {
        for (count = 0; count < keys.length && indexes.units < unitsEnd; count++) {
          const key = keys[count] as Buffer
          if (indexes.mayExist) indexes.runBriefly(workspace, () => deleteIn(workspace, database, key))
          else workspace.del(database, key)
        }
      })
      return record
    })
    await orIfLong(brief, () => {
      // The last of these keys has the long document.
      const first = keys.slice(0, ++count)
      return writeInSlices(store, (workspace) => {
        const database = this.#database
        if (task.isWanted(store.shard.recordIn(workspace)))
          writeMoved(workspace, () => {
            for (const key of first) deleteIn(workspace, database, key)
          })
        return { result: undefined }
      })
    })
    return count
  }

  /**
   * Runs one step of the orphan GC for the move's slots; the last step ends the move. This cannot be left to the
   * background: if the slots moved back, a collection would return under the same id and meet its old subkeys.
   */
  async #deleteSubkeys(): Promise<void> {
    const task = this.#task
    const names = databaseIndexes.map((database) => task.context.store.databases.nameOf(database))
    // The keys of the move's slots count as missing. 'unknown' makes the GC leave all other collections alone.
    const entryIn: OrphanStore['entryIn'] = (name, key) =>
      names.includes(name) && this.#mask[slotOf(key)] === 1 ? undefined : 'unknown'
    let step: OrphanStep | undefined
    await task.change((record, _, { workspace }) => {
      step = orphanGcStep({ ...subkeysIn(workspace), entryIn }, this.#from, ownersPerStep)
      if (step.next !== undefined) return record
      if (task.move.targetId === record.shardId) sweepHashIndexes(task.context.store, workspace)
      return { ...record, move: undefined }
    })
    this.#from = step?.next
    task.spend(deleteBytes * ((step?.owners ?? 0) + (step?.orphans ?? 0)))
  }
}
