// TypedHash: the type of a hash whose fields have different types. At run time it is a Hash.
import type { Input } from '../../bytes/input.ts'
import type { CollectionReadOptions, CollectionWriteOptions } from './backend.ts'
import type { CollectionIterator, RandomOptions } from './handle.ts'
import type { FieldExpiryOptions, Hash } from './hash.ts'

type NameIn<Fields> = keyof Fields & string
type ValueIn<Fields, Name extends keyof Fields = NameIn<Fields>> = Exclude<Fields[Name], undefined>
type EntryIn<Fields> = { [Name in NameIn<Fields>]: [Name, ValueIn<Fields, Name>] }[NameIn<Fields>]
type InputIn<Fields> = { [Name in NameIn<Fields>]: readonly [Name, Input<ValueIn<Fields, Name>>] }[NameIn<Fields>]

/** The fields that can hold a number. In a hash of only text or bytes, each can hold decimal text. */
type CounterIn<Fields> = [ValueIn<Fields>] extends [string | Uint8Array]
  ? NameIn<Fields>
  : {
      [Name in NameIn<Fields>]: number extends Fields[Name] ? Name : bigint extends Fields[Name] ? Name : never
    }[NameIn<Fields>]

/**
 * A hash with the properties of `Fields` as its fields. `Hash` describes the methods.
 *
 * @example
 * const user = db.hash<{ name: string; visits: number }>('user:1', { valueEncoding: 'json' })
 * const visits = await user.get('visits') // number | undefined
 */
export interface TypedHash<Fields extends object>
  extends Pick<
    Hash<NameIn<Fields>, ValueIn<Fields>>,
    'size' | 'has' | 'ttl' | 'touch' | 'persist' | 'delete' | 'deleteMany' | 'keys' | 'values' | 'clear'
  > {
  get<Name extends NameIn<Fields>>(field: Name, options?: CollectionReadOptions): Promise<Fields[Name] | undefined>
  getMany<const Names extends readonly NameIn<Fields>[]>(
    fields: Names,
    options?: CollectionReadOptions
  ): Promise<{ -readonly [At in keyof Names]: Fields[Names[At] & keyof Fields] | undefined }>
  getMany<Name extends NameIn<Fields>>(
    fields: Iterable<Name>,
    options?: CollectionReadOptions
  ): Promise<(Fields[Name] | undefined)[]>
  set<Name extends NameIn<Fields>>(
    field: Name,
    value: Input<Fields[Name]>,
    options?: FieldExpiryOptions & { readonly only?: 'new' | undefined }
  ): Promise<boolean>
  setMany(entries: Iterable<InputIn<Fields>>, options?: FieldExpiryOptions): Promise<number>
  increment(field: CounterIn<Fields>, by?: number, options?: CollectionWriteOptions): Promise<number>
  random(options?: CollectionReadOptions): Promise<EntryIn<Fields> | undefined>
  randomMany(count: number, options?: RandomOptions): Promise<EntryIn<Fields>[]>
  toArray(options?: CollectionReadOptions): Promise<EntryIn<Fields>[]>
  entries(options?: CollectionReadOptions): CollectionIterator<EntryIn<Fields>>
  [Symbol.asyncIterator](): CollectionIterator<EntryIn<Fields>>
}
