// OpenCollections: the collections that the commands of one execution have used. Scripts and pipelines use the same few
// again and again, so each is opened once, and in a short attempt it is also saved once.
//
// 1. A collection in here is the present state of its key, which may be missing. So each other write of the key has to
//    `close` it first.
// 2. The save of a collection may be *postponed*, unless it creates or deletes the key. So the workspace always knows
//    which keys exist, but each other read of the key has to `close` it first.
// 3. A rollback cannot restore postponed changes. So it has to go back to a savepoint at which there were none, and
//    `clear` has to follow.

import { cacheBucketOf, cacheBuckets } from '../../../lib/internal/base.ts'
import type { Collection, CollectionType } from '../../../lib/internal/collections.ts'
import { compareKeys, type Workspace } from '../../../lib/internal/workspace.ts'

/** A signal: a postponed save has failed. The requests since the last save have to run again, each command with its own. */
export const needsOwnSaves = new Error('The commands have to save their collections themselves.')

interface Open {
  readonly database: number
  readonly collection: Collection<unknown>
  /** The next one in its bucket. */
  next: Open | undefined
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
  /** Some of them may be saved already. */
  readonly #postponed: Collection<unknown>[] = []
  readonly #execution: { readonly workspace: Workspace }

  constructor(execution: { readonly workspace: Workspace }) {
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

  /** REQUIRES: the collection is as the workspace has it, and no other one of its key is open. */
  add(database: number, collection: Collection<unknown>): void {
    if (this.#count === openMax) {
      if (this.hasPostponed) return
      this.clear()
    }
    this.#buckets ??= new Array(cacheBuckets)
    const bucket = cacheBucketOf(collection.key)
    this.#buckets[bucket] = { database, collection, next: this.#buckets[bucket] }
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
    const bucket = cacheBucketOf(key)
    let before: Open | undefined
    let open = buckets[bucket]
    for (; open !== undefined && !isOf(open, database, key); open = open.next) before = open
    if (open === undefined) return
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
    for (const collection of this.#postponed) this.#savePostponed(collection)
    this.#postponed.length = 0
  }

  closeAll(): void {
    this.saveAll()
    this.clear()
  }

  /** Forgets all collections and their postponed changes. */
  clear(): void {
    this.#buckets = this.#last = undefined
    this.#count = this.#postponed.length = 0
  }

  #find(database: number, key: Uint8Array): Collection<unknown> | undefined {
    let open = this.#last
    if (open?.collection.key === key && open.database === database) return open.collection
    open = this.#buckets?.[cacheBucketOf(key)]
    while (open !== undefined && !isOf(open, database, key)) open = open.next
    this.#last = open
    return open?.collection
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

const isOf = (open: Open, database: number, key: Uint8Array): boolean => {
  const own = open.collection.key
  return open.database === database && (own === key || (own.length === key.length && compareKeys(own, key) === 0))
}
