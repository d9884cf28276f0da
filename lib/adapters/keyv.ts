// varve/keyv: a storage adapter for Keyv 5 and 6. An entry has the ordered key [namespace, key], so no namespace can
// reach the keys of another one.

import { EventEmitter } from 'node:events'
import type { ExpiryOptions, Space } from '../index.ts'
import { Source, type SourceOptions } from './source.ts'

/** Options of `KeyvVarve`. */
export type KeyvVarveOptions = SourceOptions

type StoredKey = [namespace: string, key: string]

/**
 * A store for Keyv. Each Keyv needs an adapter of its own, because it sets the adapter's namespace.
 *
 * @example
 * const cache = new Keyv(new KeyvVarve('./cache'))
 */
export class KeyvVarve extends EventEmitter {
  /** Keyv 5 offers `iterator` only if the dialect is on its list of known stores. */
  readonly opts = { dialect: 'etcd', url: '' }
  namespace: string | undefined = undefined
  readonly #source: Source<Space<StoredKey, string>>
  #isKeyv6 = false

  constructor(pathOrOptions: string | KeyvVarveOptions) {
    super()
    const options = typeof pathOrOptions === 'string' ? { path: pathOrOptions } : { ...pathOrOptions }
    this.#source = new Source(options, (db) =>
      db.space<StoredKey, string>(options.space ?? 'keyv', { keyEncoding: 'ordered', valueEncoding: 'utf8' })
    )
  }

  /**
   * Only Keyv 6 reads this property. It passes points in time where Keyv 5 passes durations, and expects another result
   * of `deleteMany`.
   * @internal
   */
  get capabilities(): { readonly expires: true } {
    this.#isKeyv6 = true
    return { expires: true }
  }

  readonly #stored = (key: string): StoredKey => [this.namespace ?? '', key]

  async get<Value>(key: string): Promise<Value | undefined> {
    return (await this.#source.space()).get(this.#stored(key)) as Promise<Value | undefined>
  }

  async getMany<Value>(keys: string[]): Promise<(Value | undefined)[]> {
    return (await this.#source.space()).getMany(keys.map(this.#stored)) as Promise<(Value | undefined)[]>
  }

  async has(key: string): Promise<boolean> {
    return (await this.#source.space()).has(this.#stored(key))
  }

  async hasMany(keys: string[]): Promise<boolean[]> {
    return (await this.#source.space()).hasMany(keys.map(this.#stored))
  }

  /** `expiry`: the milliseconds until the entry expires; under Keyv 6, the time at which it does. */
  async set(key: string, value: string, expiry?: number): Promise<boolean> {
    await (await this.#source.space()).put(
      this.#stored(key),
      value,
      this.#isKeyv6 ? deadlineOf(expiry) : expiryOf(expiry)
    )
    return true
  }

  /** Stores all entries in one atomic batch. Keyv 5 declares no result, but passes the array on to its caller. */
  async setMany<Result = boolean[]>(
    entries: { key: string; value: string; ttl?: number; expires?: number }[]
  ): Promise<Result> {
    const puts = entries.map(({ key, value, ttl, expires }) => ({
      type: 'put' as const,
      key: this.#stored(key),
      value,
      ...(expires === undefined ? expiryOf(ttl) : deadlineOf(expires))
    }))
    await (await this.#source.space()).batch(puts)
    return puts.map(() => true) as Result
  }

  /** Resolves to whether the key existed. */
  async delete(key: string): Promise<boolean> {
    return (await this.#remove([key])).includes(true)
  }

  /** Removes the keys in one atomic batch. Resolves to whether all existed; under Keyv 6, to that for each key. */
  async deleteMany<Result = boolean>(keys: string[]): Promise<Result> {
    const existed = await this.#remove(keys)
    return (this.#isKeyv6 ? existed : !existed.includes(false)) as Result
  }

  async #remove(keys: string[]): Promise<boolean[]> {
    const stored = keys.map(this.#stored)
    const space = await this.#source.space()
    // A conditional write could wait for the disk, and then remove what a later `set` has stored.
    const reads = stored.map((key) => space.has(key))
    const [existed] = await Promise.all([
      Promise.all(reads),
      space.batch(stored.map((key) => ({ type: 'del' as const, key })))
    ])
    return existed
  }

  /** Removes all entries of the namespace. */
  async clear(): Promise<void> {
    await (await this.#source.space()).clear({ prefix: [this.namespace ?? ''], keyEncoding: 'ordered' })
  }

  /** Iterates over the entries of a namespace in the order of their keys. */
  async *iterator(namespace = this.namespace): AsyncGenerator<[key: string, value: string], void> {
    const entries = (await this.#source.space()).iterator({ prefix: [namespace ?? ''], keyEncoding: 'ordered' })
    for await (const [key, value] of entries) yield [(key as StoredKey)[1], value]
  }

  /** Closes the database if the adapter has opened it and no other adapter uses it. */
  async disconnect(): Promise<void> {
    await this.#source.close()
  }
}

// In Keyv an entry with the ttl 0 does not expire, and one with a negative ttl has expired.
function expiryOf(ttl: number | undefined): ExpiryOptions {
  if (!ttl) return {}
  return ttl < 0 ? { expiresAt: 1 } : { ttl }
}

function deadlineOf(expires: number | undefined): ExpiryOptions {
  return typeof expires === 'number' && expires <= Number.MAX_SAFE_INTEGER ? { expiresAt: Math.max(1, expires) } : {}
}

export default KeyvVarve
