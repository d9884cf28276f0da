// Hash: the public class of a hash, in the library and in the client.
import type { Input } from '../../bytes/input.ts'
import { fieldExpiryMax } from '../structures/head.ts'
import type { BoundKey, Coder, CollectionReadOptions, CollectionWriteOptions, Elements, Flags } from './backend.ts'
import { type CollectionIterator, type Decode, Handle, itemBy, type RandomOptions } from './handle.ts'

/** When fields expire. At most one of the two may be given. */
export interface FieldExpiryOptions extends CollectionWriteOptions {
  /** Milliseconds until they expire. */
  readonly ttl?: number | undefined
  /** Milliseconds since 1970, or a Date. A time that has passed removes the fields. */
  readonly expiresAt?: number | Date | undefined
}

const expiryOptions = ['ttl', 'expiresAt']
const setOptions = ['only', ...expiryOptions]
const ttlMax = 1_000 * 365 * 86_400_000

/**
 * Fields with values under one key, like a Map. Two fields are the same if they are encoded to the same bytes. The order
 * of the fields is undefined. A missing key is an empty hash, and the key of an empty hash is deleted.
 *
 * @example
 * const user = db.hash('user:1')
 * await user.set('name', 'Ada')
 * console.log(await user.get('name')) // Ada
 */
export class Hash<Field = string, Value = string> {
  readonly #handle: Handle
  readonly #fields: Coder<Field>
  readonly #values: Coder<Value>
  readonly #entry: Decode<[Field, Value]>

  /** @internal */
  constructor(place: BoundKey, fields: Coder<Field>, values: Coder<Value>) {
    this.#handle = new Handle(place, 'hash')
    this.#fields = fields
    this.#values = values
    this.#entry = (all, at) => [fields.decode(all[at] as Buffer), values.decode(all[at + 1] as Buffer)]
  }

  /** Resolves to the number of fields. */
  async size(options?: CollectionReadOptions): Promise<number> {
    return this.#handle.read('size', [], options)
  }

  /** Resolves to the value of a field, or to undefined if the field is missing. */
  async get(field: Input<Field>, options?: CollectionReadOptions): Promise<Value | undefined> {
    const [value] = await this.#handle.read('get', [this.#fields.encode(field)], options)
    return value === undefined ? undefined : this.#values.decode(value as Buffer)
  }

  /** Resolves to the values in the order of the fields, with undefined for each missing field. */
  async getMany(fields: Iterable<Input<Field>>, options?: CollectionReadOptions): Promise<(Value | undefined)[]> {
    const values = await this.#handle.read('get', this.#handle.itemsOf(fields, this.#fields.encode), options)
    const decode: Decode<Value | undefined> = (all, at) =>
      all[at] === undefined ? undefined : this.#values.decode(all[at] as Buffer)
    return this.#handle.decodeAll(decode, values as Elements, 1)
  }

  /** Resolves to whether the field exists. */
  async has(field: Input<Field>, options?: CollectionReadOptions): Promise<boolean> {
    return (await this.#handle.read('has', [this.#fields.encode(field)], options))[0] === true
  }

  /**
   * Stores the value of a field; with `only: 'new'` only if the field is missing. Resolves to whether it is new.
   * Without `ttl` or `expiresAt`, the field loses the expiry that it had.
   */
  async set(
    field: Input<Field>,
    value: Input<Value>,
    options?: FieldExpiryOptions & { readonly only?: 'new' | undefined }
  ): Promise<boolean> {
    const items = [this.#fields.encode(field), this.#values.encode(value)]
    const only = this.#handle.oneOf('only', options?.only, ['new'])
    return (
      (await this.#handle.write('add', items, options, { only, expiry: this.#expiryOf(options) }, setOptions)) === 1
    )
  }

  /** Stores `[field, value]` pairs, for example those of a Map. Resolves to the number of new fields. */
  async setMany(
    entries: Iterable<readonly [Input<Field>, Input<Value>]>,
    options?: FieldExpiryOptions
  ): Promise<number> {
    const items = this.#handle.pairsOf(entries, this.#fields, this.#values.encode)
    return this.#handle.write('add', items, options, { expiry: this.#expiryOf(options) }, expiryOptions)
  }

  /** Resolves to the milliseconds until a field expires: Infinity if it does not, undefined if it is missing. */
  async ttl(field: Input<Field>, options?: CollectionReadOptions): Promise<number | undefined> {
    return this.#handle.read('ttl', [this.#fields.encode(field)], options)
  }

  /** Sets the expiry of a field. Resolves to whether the field exists. */
  async touch(field: Input<Field>, options: FieldExpiryOptions): Promise<boolean> {
    if (options?.ttl === undefined && options?.expiresAt === undefined)
      throw this.#handle.invalid('takes { ttl } or { expiresAt }; persist(field) makes a field stay')
    return this.#handle.write(
      'expire',
      [this.#fields.encode(field)],
      options,
      { expiry: this.#expiryOf(options) },
      expiryOptions
    )
  }

  /** Removes the expiry of a field. Resolves to whether the field exists. */
  async persist(field: Input<Field>, options?: CollectionWriteOptions): Promise<boolean> {
    return this.#handle.write('expire', [this.#fields.encode(field)], options)
  }

  /** Removes a field. Resolves to whether it existed. */
  async delete(field: Input<Field>, options?: CollectionWriteOptions): Promise<boolean> {
    return (await this.#handle.write('delete', [this.#fields.encode(field)], options)) === 1
  }

  /** Removes fields. Resolves to the number of those that existed. */
  async deleteMany(fields: Iterable<Input<Field>>, options?: CollectionWriteOptions): Promise<number> {
    return this.#handle.write('delete', this.#handle.itemsOf(fields, this.#fields.encode), options)
  }

  /** Adds to the whole number of a field, and resolves to the sum. A missing field counts as 0. Its expiry stays. */
  async increment(field: Input<Field>, by = 1, options?: CollectionWriteOptions): Promise<number> {
    const items = [this.#fields.encode(field), this.#handle.index(by, 'an addend')]
    return this.#handle.write('increment', items, options, { codec: this.#values.counterCodec?.() })
  }

  /** Resolves to a random `[field, value]`, or to undefined if the hash is empty. */
  async random(options?: CollectionReadOptions): Promise<[Field, Value] | undefined> {
    return (await this.randomMany(1, options))[0]
  }

  /** Resolves to up to `count` different random entries. */
  randomMany(count: number, options?: RandomOptions): Promise<[Field, Value][]> {
    return this.#handle.random(this.#entry, count, options)
  }

  /** Resolves to all `[field, value]` pairs, which `new Map` and `Object.fromEntries` accept. */
  async toArray(options?: CollectionReadOptions): Promise<[Field, Value][]> {
    return this.#handle.range(this.#entry, [], options)
  }

  /** Iterates over the `[field, value]` pairs. */
  entries(options?: CollectionReadOptions): CollectionIterator<[Field, Value]> {
    return this.#handle.iterate(this.#entry, [], options)
  }

  /** Iterates over the fields. */
  keys(options?: CollectionReadOptions): CollectionIterator<Field> {
    return this.#handle.iterate(itemBy(this.#fields), [], options)
  }

  /** Iterates over the values. */
  values(options?: CollectionReadOptions): CollectionIterator<Value> {
    return this.#handle.iterate(itemBy(this.#values, 1), [], options)
  }

  [Symbol.asyncIterator](): CollectionIterator<[Field, Value]> {
    return this.entries()
  }

  /** Deletes the key, whatever it holds. */
  async clear(options?: CollectionWriteOptions): Promise<void> {
    return this.#handle.write('clear', [], options)
  }

  #expiryOf(options: FieldExpiryOptions | undefined): Flags['expiry'] {
    const ttl = options?.ttl
    const expiresAt = options?.expiresAt
    if (expiresAt !== undefined) {
      if (ttl !== undefined) throw this.#handle.invalid('takes either ttl or expiresAt, not both')
      const ms = expiresAt instanceof Date ? expiresAt.getTime() : expiresAt
      if (typeof ms === 'number' && ms >= 1 && ms <= fieldExpiryMax) return { ms: Math.floor(ms), isRelative: false }
      throw this.#handle.invalid(
        `takes a Date or milliseconds since 1970, before the year 4199, as expiresAt, not ${String(expiresAt)}`
      )
    }
    if (ttl === undefined || ttl === Number.POSITIVE_INFINITY) return undefined
    if (typeof ttl === 'number' && ttl > 0 && ttl <= ttlMax) return { ms: Math.ceil(ttl), isRelative: true }
    throw this.#handle.invalid(`takes milliseconds above 0, up to 1000 years, or Infinity as ttl, not ${String(ttl)}`)
  }
}
