// OpenCollections: the collections that the commands of one execution have used. The requests of a turn use the same few
// again and again, so each is opened once, and in a short attempt it is also saved once.
//
// 1. A collection in here is the present state of its key, which may be missing. So each other write of the key has to
//    `close` it first.
// 2. The save of a collection may be *postponed*, unless it creates or deletes the key. So the workspace always knows
//    which keys exist, but each other read of the key has to `close` it first.
// 3. A rollback cannot restore postponed changes. So it has to go back to a savepoint at which there were none.

import { assert, cacheBuckets } from '../../../lib/internal/base.ts'
import type { Collection, CollectionType } from '../../../lib/internal/collections.ts'
import { isSameKey, type Workspace, type Write } from '../../../lib/internal/workspace.ts'
import { needsOwnSaves } from '../store/signals.ts'
import { systemDatabase } from '../store/store.ts'

interface Open {
  readonly database: number
  readonly collection: Collection<unknown>
  readonly hash: number
  /** The bytes by which it was last found. A script passes the same buffer again, which saves the comparison. */
  key: Uint8Array
  /** The number of writes that the workspace had when it was added. */
  readonly since: number
  /** The next one in its bucket. */
  next: Open | undefined
}

/** @see Execution */
interface Host {
  readonly workspace: Workspace
  hashOf(key: Uint8Array): number
}

/** It bounds the memory and the length of a bucket. */
const openMax = 256

export class OpenCollections {
  /** The number of writes that postponed saves have added to the workspace. */
  lateWrites = 0
  #buckets: (Open | undefined)[] | undefined
  /** The last one that was found. A command that has changed it asks for it again. */
  #last: Open | undefined
  #count = 0
  /** The writes below this position are known to keep rule 1. */
  #checked = 0
  /** A rollback has broken rule 3, so another one has to follow. */
  #hasLost = false
  /** Some of them may be saved already. */
  readonly #postponed: Collection<unknown>[] = []
  readonly #execution: Host

  constructor(execution: Host) {
    this.#execution = execution
  }

  get hasPostponed(): boolean {
    return this.#postponed.length > 0
  }

  get hasPostponedHash(): boolean {
    return this.#postponed.some(({ type }) => type === 'hash')
  }

  get(database: number, key: Uint8Array, type: CollectionType): Collection<unknown> | undefined {
    const collection = this.#find(database, key)
    if (collection === undefined || (collection.type === type && !collection.isChanged)) return collection
    // It has another type, or a command has changed it and then given up.
    this.close(database, key)
    return undefined
  }

  add(database: number, collection: Collection<unknown>): void {
    assert(!collection.isChanged && !collection.isPostponed, 'a collection with unsaved changes is opened')
    assert(this.#find(database, collection.key) === undefined, 'a collection is open twice')
    const since = this.#execution.workspace.writes.length
    if (this.#count === openMax) {
      if (this.hasPostponed) return
      this.#clear()
    }
    if (this.#count === 0) this.#checked = since
    this.#buckets ??= new Array(cacheBuckets)
    const { key } = collection
    const hash = this.#execution.hashOf(key)
    const bucket = bucketOf(hash)
    this.#last = this.#buckets[bucket] = { database, collection, hash, key, since, next: this.#buckets[bucket] }
    this.#count++
  }

  /** Returns false, without an effect, if the collection has to be saved at once. */
  postpone(database: number, collection: Collection<unknown>): boolean {
    const { key, isPostponed } = collection
    if (this.#find(database, key) !== collection || !collection.postpone()) return false
    if (!isPostponed) this.#postponed.push(collection)
    return true
  }

  close(database: number, key: Uint8Array): void {
    const buckets = this.#buckets
    if (buckets === undefined) return
    const hash = this.#execution.hashOf(key)
    const bucket = bucketOf(hash)
    let before: Open | undefined
    let open = buckets[bucket]
    for (; open !== undefined && !isOf(open, database, key, hash); open = open.next) before = open
    if (open === undefined) return
    if (open.collection.isPostponed) this.#checkWrites()
    if (before === undefined) buckets[bucket] = open.next
    else before.next = open.next
    this.#last = undefined
    this.#count--
    this.#savePostponed(open.collection)
  }

  /** `close` that leaves a collection open if the workspace has its present state. */
  beforeRead(database: number, key: Uint8Array): void {
    if (this.hasPostponed && this.#find(database, key)?.isPostponed === true) this.close(database, key)
  }

  saveAll(): void {
    assert(!this.#hasLost, 'a rollback has lost postponed changes')
    if (!this.hasPostponed) return
    this.#checkWrites()
    for (const collection of this.#postponed) this.#savePostponed(collection)
    this.#postponed.length = 0
  }

  closeAll(): void {
    this.saveAll()
    this.#clear()
  }

  /** Forgets all collections and their postponed changes. `isLoss`: some of these were made before the savepoint. */
  rollBack(isLoss: boolean): void {
    this.#hasLost = isLoss
    this.#clear()
  }

  #clear(): void {
    this.#buckets = this.#last = undefined
    this.#count = this.#postponed.length = 0
  }

  #find(database: number, key: Uint8Array): Collection<unknown> | undefined {
    let open = this.#last
    if (open?.key === key && open.database === database) return open.collection
    if (this.#buckets === undefined) return undefined
    const hash = this.#execution.hashOf(key)
    open = this.#buckets[bucketOf(hash)]
    while (open !== undefined && !isOf(open, database, key, hash)) open = open.next
    if (open === undefined) return undefined
    open.key = key
    this.#last = open
    return open.collection
  }

  /** A postponed save would replace a write that has broken rule 1. After a swap, writes have other numbers of databases. */
  #checkWrites(): void {
    const { writes, order } = this.#execution.workspace
    for (; this.#checked < writes.length && order === undefined; this.#checked++) {
      const write = writes[this.#checked] as Write
      if (write.space >= systemDatabase || !('key' in write) || this.#find(write.space, write.key) === undefined)
        continue
      assert((this.#last as Open).since > this.#checked, 'the key of an open collection was written')
    }
  }

  #savePostponed(collection: Collection<unknown>): void {
    if (!collection.isPostponed) return
    // The changes of a command that has not ended, or has given up, cannot be told from the postponed ones.
    if (collection.isChanged) throw needsOwnSaves
    const { workspace } = this.#execution
    const { addedFlags } = workspace
    const start = workspace.writes.length
    // The right of the running command to use the disk's reserve does not extend to the changes of others.
    workspace.addedFlags = 0
    try {
      collection.save()
    } catch {
      // The commands meet the error again when they save, and only the one that has caused it fails.
      throw needsOwnSaves
    }
    workspace.addedFlags = addedFlags
    this.lateWrites += workspace.writes.length - start
  }
}

const bucketOf = (hash: number): number => hash & (cacheBuckets - 1)

const isOf = (open: Open, database: number, key: Uint8Array, hash: number): boolean =>
  open.hash === hash && open.database === database && isSameKey(open.key, key)
