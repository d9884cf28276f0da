// Cleanup: deletes the keys of the slots that a shard does not own after a move, and then their sub-entries. A new
// leader begins again. It goes by spaces, because SWAPDB may give them to other databases meanwhile.
import { noBytes } from '../../../lib/base/empty.ts'
import type { Page } from '../../../lib/base/source.ts'
import { type OrphanStep, type OrphanStore, orphanGcStep } from '../../../lib/collections/structures/orphans.ts'
import { subEntriesIn } from '../../cluster/member/writes/leader-orphan-gc.ts'
import { hasReplies } from '../../services/sessions/member-session.ts'
import { fetched } from '../../store/reading.ts'
import { databaseIndexes } from '../../store/store.ts'
import { maskOf } from '../../topology/shards/slot-set.ts'
import { slotOf } from '../../topology/slots.ts'
import { writeMoved } from './batch.ts'
import type { Duty } from './task.ts'

/** A delete counts against the rate with this size in addition to its key. */
const deleteBytes = 64
const ownersPerStep = 32
/** The requests that have waited at the fence are answered first. */
const delayMs = 100
/** The stored replies of a member that has crashed stay for hours, so a removal waits only this long. */
const putBacksMsMax = 15_000

export class Cleanup {
  readonly #duty: Duty
  readonly #mask: Uint8Array
  /** @see Databases.slotOf */
  #space = 0
  #from: Uint8Array | undefined
  #scanned = 0
  #keys: number | undefined

  constructor(duty: Duty) {
    this.#duty = duty
    this.#mask = maskOf(duty.move.slots)
  }

  async run(): Promise<void> {
    const duty = this.#duty
    await duty.sleep(delayMs)
    await this.#awaitPutBacks()
    return duty.repeat(async () => {
      this.#keys ??= await duty.estimateKeys()
      await (this.#space < databaseIndexes.length ? this.#deleteKeys(this.#keys) : this.#deleteSubEntries())
      await (duty.restMs > 0 ? duty.sleep(duty.restMs) : new Promise(setImmediate))
    })
  }

  /** Once a shard is removed, its members cannot put elements back at the new owner. */
  async #awaitPutBacks(): Promise<void> {
    const duty = this.#duty
    const { store } = duty.context
    const { record } = store.shard
    if (record?.owned.length !== 0 || record.operation?.shard?.id !== record.shardId) return
    for (let ms = 0; ms < putBacksMsMax && !duty.isOver && (await hasReplies(store)); ms += delayMs) {
      duty.obstacle = `The shard waits up to ${putBacksMsMax / 1_000} s for its members to finish blocking pops.`
      await duty.sleep(delayMs)
    }
  }

  get #database(): number {
    return databaseIndexes.findIndex((database) => this.#duty.context.store.databases.slotOf(database) === this.#space)
  }

  async #readPage(): Promise<Page> {
    const { context, pageLimits } = this.#duty
    const [database, snapshot] = [this.#database, context.store.databases.source(true)]
    const range = { gte: this.#from ?? noBytes, values: false, collections: true }
    return fetched(snapshot, () => snapshot.page(database, range, pageLimits)).finally(() => snapshot.close())
  }

  async #deleteKeys(allKeys: number): Promise<void> {
    const duty = this.#duty
    const { entries, rest } = await this.#readPage()
    const keys = entries.map(([key]) => key).filter((key) => this.#mask[slotOf(key)] === 1)
    if (keys.length > 0) {
      await duty.change((record, _, { workspace }) => {
        const database = this.#database
        writeMoved(workspace, () => {
          for (const key of keys) workspace.del(database, key)
        })
        return record
      })
    }
    this.#from = rest?.gte
    if (rest === undefined) this.#space++
    this.#scanned += entries.length
    const bytes = entries.reduce((sum, [key]) => sum + key.length, deleteBytes * keys.length)
    duty.spend(bytes)
    const share = Math.min(0.99, this.#scanned / Math.max(1, allKeys))
    duty.progress = { keys: duty.progress.keys + keys.length, bytes: duty.progress.bytes + bytes, share }
  }

  /** No sub-entry may be left, because its id returns if the slots do. */
  async #deleteSubEntries(): Promise<void> {
    const duty = this.#duty
    const names = databaseIndexes.map((database) => duty.context.store.databases.nameOf(database))
    const entryIn: OrphanStore['entryIn'] = (name, key) =>
      names.includes(name) && this.#mask[slotOf(key)] === 1 ? undefined : 'unknown'
    let step: OrphanStep | undefined
    await duty.change((record, _, { workspace }) => {
      step = orphanGcStep({ ...subEntriesIn(workspace), entryIn }, this.#from, ownersPerStep)
      return step.next === undefined ? { ...record, move: undefined } : record
    })
    this.#from = step?.next
    duty.spend(deleteBytes * ((step?.owners ?? 0) + (step?.orphans ?? 0)))
  }
}
