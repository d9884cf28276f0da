// SpaceIds: lets the leader of a cluster create named spaces. Each entry that writes into a new space also stores its
// name, until one of these entries is applied. engine/write/spaces/spaces.ts specifies the records.

import { assert } from '../base/assert.ts'
import type { Batch } from '../bytes/batch.ts'
import type { Database } from '../database/database.ts'
import {
  defaultSpaceId,
  firstNamedId,
  nextIdOf,
  putName,
  putNextId,
  rootKey
} from '../engine/write/spaces/space-records.ts'

export class SpaceIds {
  readonly #database: Database<Buffer, Buffer>
  readonly #proposed = new Map<string, number>()
  /** The last id that was reserved for an index. */
  #reserved = 0

  constructor(database: Database<Buffer, Buffer>) {
    this.#database = database
  }

  isProposed(name: string): boolean {
    return this.#proposed.has(name)
  }

  /** Adds the name of a space to the batch, and returns its id. REQUIRES: all entries of earlier leaders are applied. */
  create(name: string, batch: Batch): number {
    assert(this.#database.space(name).storedId === undefined, 'a stored space gets no second id')
    const id = this.#propose(name)
    putName(batch, name, id, this.#nextId())
    return id
  }

  /** @see Spaces.reserve */
  reserve(name: string): { readonly id: number; readonly spaceId: number } {
    const spaceId = name === '' ? defaultSpaceId : (this.#database.space(name).storedId ?? this.#propose(name))
    this.#reserved = this.#nextId()
    return { id: this.#reserved, spaceId }
  }

  storeReserved(batch: Batch): void {
    putNextId(batch, this.#nextId())
  }

  /** Has to be called when the leadership changes, because another leader may give the ids to other names. */
  clear(): void {
    this.#proposed.clear()
  }

  #propose(name: string): number {
    const id = this.#proposed.get(name) ?? this.#nextId()
    this.#proposed.set(name, id)
    return id
  }

  #nextId(): number {
    const root = this.#database.system.getSync(rootKey)
    const stored = root === undefined ? firstNamedId : nextIdOf(root)
    return Math.max(stored, this.#reserved + 1, ...[...this.#proposed.values()].map((id) => id + 1))
  }
}
