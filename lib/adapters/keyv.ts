// varve/keyv: a storage adapter for Keyv 5 and 6.
//
// Keyv allows keys of any length and values of any type. An entry is stored in this form:
//
//   key    [namespace, key] as an ordered key, so no namespace can reach the keys of another one
//   value  a string as utf8; anything else as ff, which no utf8 has, and its structured clone
//
// A key that varve cannot store is replaced by the bytes of its hash. The value is then the pair [key, value].

import { createHash } from 'node:crypto'
import { EventEmitter } from 'node:events'
import { deserialize, serialize } from 'node:v8'
import { keyBytesMax } from '../base/keys.ts'
import { type Codec, type Space, VarveError } from '../index.ts'
import { expiryAfter, expiryAt } from './expiry.ts'
import { boundOf, Source, type SourceOptions } from './source.ts'

/** Options of `KeyvVarve`. */
export type KeyvVarveOptions = SourceOptions

/**
 * A store for Keyv. It has one namespace, and throws VARVE_INVALID_ARGUMENT if a second Keyv asks for another.
 *
 * @example
 * const cache = new Keyv(new KeyvVarve('./cache'))
 */
export class KeyvVarve extends EventEmitter {
  /** Keyv 5 offers `iterator` only if the dialect is on its list of known stores. */
  readonly opts = { dialect: 'etcd', url: '' }
  readonly #source: Source<Space<StoredKey, unknown>>
  #namespace: string | undefined
  #isKeyv6 = false
  /** How many instances of Keyv have taken the adapter since it was last disconnected. */
  #keyvs = 0
  /** The error listener of a Keyv that is taking the adapter, and has not yet set or read its namespace. */
  #arriving: Listener | undefined
  /** Whether a Keyv 6 is taking the adapter. It reads `capabilities` before it adds its listener. */
  #isKeyv6Arriving = false
  /** Whether a Keyv has set the namespace. Otherwise the program has, for all that use the adapter. */
  #isNamespaceOfKeyv = false

  constructor(pathOrOptions: string | KeyvVarveOptions) {
    super()
    const options = typeof pathOrOptions === 'string' ? { path: pathOrOptions } : { ...pathOrOptions }
    this.#source = new Source(options, (db) =>
      db.space<StoredKey, unknown>(options.space ?? 'keyv', {
        keyEncoding: 'ordered',
        valueEncoding,
        ...boundOf(options)
      })
    )
  }

  /** @internal */
  override on(event: string | symbol, listener: Listener): this {
    if (event === 'error' && forwardsErrors(listener)) {
      this.#arriving = listener
      queueMicrotask(() => {
        if (this.#arriving === listener) this.#arriving = undefined
      })
    }
    return super.on(event, listener)
  }

  // A Keyv 6 without a namespace reads that of the adapter instead of setting it.
  get namespace(): string | undefined {
    if (this.#isKeyv6Arriving && this.#arriving !== undefined) {
      this.#admit(this.#isNamespaceOfKeyv ? undefined : this.#namespace)
    }
    return this.#namespace
  }

  set namespace(namespace: string | undefined) {
    this.#admit(namespace)
    this.#isNamespaceOfKeyv = this.#keyvs > 0
    this.#namespace = namespace
  }

  // A call does not say which Keyv it comes from, so all that use the adapter must agree on the namespace.
  #admit(namespace: string | undefined): void {
    const arriving = this.#arriving
    const keyvs = this.#keyvs + (arriving === undefined ? 0 : 1)
    this.#arriving = undefined
    this.#isKeyv6Arriving = false
    if (keyvs > 1 && namespace !== this.#namespace) {
      if (arriving !== undefined) this.off('error', arriving)
      throw new VarveError(
        'VARVE_INVALID_ARGUMENT',
        "Another Keyv uses this KeyvVarve with another namespace, so they would read and clear each other's entries. " +
          'Give each Keyv its own new KeyvVarve(path); these may have the same path.'
      )
    }
    this.#keyvs = keyvs
  }

  /**
   * Only Keyv 6 reads this property. It passes points in time where Keyv 5 passes durations, and expects another result
   * of `deleteMany`.
   * @internal
   */
  get capabilities(): { readonly expires: true } {
    this.#isKeyv6 = true
    this.#isKeyv6Arriving = true
    return { expires: true }
  }

  readonly #stored = (key: string): StoredKey => storedKeyOf(this.#namespace ?? '', key)

  async get<Value>(key: string): Promise<Value | undefined> {
    const stored = this.#stored(key)
    return entryOf(stored, await (await this.#source.space()).get(stored))[1] as Value | undefined
  }

  async getMany<Value>(keys: string[]): Promise<(Value | undefined)[]> {
    const stored = keys.map(this.#stored)
    const values = await (await this.#source.space()).getMany(stored)
    return stored.map((key, i) => entryOf(key, values[i])[1] as Value | undefined)
  }

  async has(key: string): Promise<boolean> {
    const stored = this.#stored(key)
    return (await this.#source.space()).has(stored)
  }

  async hasMany(keys: string[]): Promise<boolean[]> {
    const stored = keys.map(this.#stored)
    return (await this.#source.space()).hasMany(stored)
  }

  /** `expiry`: the milliseconds until the entry expires; under Keyv 6, the time at which it does. */
  async set(key: string, value: unknown, expiry?: number): Promise<boolean> {
    const stored = this.#stored(key)
    const options = this.#isKeyv6 ? expiryAt(expiry) : expiryAfter(expiry)
    await (await this.#source.space()).put(stored, storedValueOf(stored, key, value), options)
    return true
  }

  /** Stores all entries in one atomic batch. Keyv 5 declares no result, but passes the array on to its caller. */
  async setMany<Result = boolean[]>(
    entries: { key: string; value: unknown; ttl?: number | undefined; expires?: number | undefined }[]
  ): Promise<Result> {
    const puts = entries.map(({ key, value, ttl, expires }) => {
      const stored = this.#stored(key)
      const expiry = expires === undefined ? expiryAfter(ttl) : expiryAt(expires)
      return { type: 'put' as const, key: stored, value: storedValueOf(stored, key, value), ...expiry }
    })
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
    // Only the owner knows which of several processes came first. A database of an older copy of varve lacks the method.
    const atOwner = stored.length === 0 ? undefined : space.delAtOwner?.(stored)
    if (atOwner !== undefined) return atOwner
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
    const prefix = [this.#namespace ?? '']
    await (await this.#source.space()).clear({ prefix, keyEncoding: 'ordered' })
  }

  /** Iterates over the entries of a namespace in the order of their keys. */
  async *iterator(namespace: string | undefined = this.#namespace): AsyncGenerator<[key: string, value: string], void> {
    const entries = (await this.#source.space()).iterator({ prefix: [namespace ?? ''], keyEncoding: 'ordered' })
    for await (const [key, value] of entries) yield entryOf(key as StoredKey, value) as [string, string]
  }

  /** Closes the database if the adapter has opened it and no other adapter uses it. */
  async disconnect(): Promise<void> {
    this.#keyvs = 0
    await this.#source.close()
  }
}

export default KeyvVarve

type Listener = Parameters<EventEmitter['on']>[1]

/** A Keyv shows itself to its store only by the listener with which it passes errors on. Those of a program do not count. */
const forwardsErrors = (listener: Listener): boolean => /\.emit\(\s*["'`]error["'`]/.test(String(listener))

type StoredKey = [namespace: string, key: string | Uint8Array]

function storedKeyOf(namespace: string, key: string): StoredKey {
  if (typeof key !== 'string' || (key.isWellFormed() && fits(namespace, key))) return [namespace, key]
  return [namespace, createHash('sha256').update(key, 'utf16le').digest()]
}

// The array and both strings have a tag and an end, and the bytes 00 and 01 are escaped.
function fits(namespace: string, key: string): boolean {
  const room = keyBytesMax - 6
  if (3 * (namespace.length + key.length) <= room) return true
  const bytes = Buffer.from(namespace + key)
  return bytes.length + bytes.filter((byte) => byte < 2).length <= room
}

const isHashed = ([, key]: StoredKey): boolean => key instanceof Uint8Array

const storedValueOf = (stored: StoredKey, key: string, value: unknown): unknown =>
  isHashed(stored) ? [key, value] : value

/** The key and the value that Keyv has given. `value` is undefined for a missing entry. */
const entryOf = (stored: StoredKey, value: unknown): [key: string, value: unknown] =>
  (isHashed(stored) && value !== undefined ? value : [stored[1], value]) as [string, unknown]

const cloneTag = 0xff

const valueEncoding: Codec<unknown> = {
  name: 'keyv',
  encode: (value) =>
    typeof value === 'string' && value.isWellFormed() ? value : Buffer.concat([Buffer.of(cloneTag), serialize(value)]),
  decode: (bytes) => (bytes[0] === cloneTag ? deserialize(bytes.subarray(1)) : bytes.toString())
}
