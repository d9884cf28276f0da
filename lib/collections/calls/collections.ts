// Collections: the methods `hash`, `list`, `set`, `sortedSet` and `stream`, which spaces and transactions inherit. Each
// binds a key and its encodings to a backend (backends.ts), and returns a public class of api/.
import { invalid, VarveError } from '../../base/errors.ts'
import { keyBytesMax } from '../../base/keys.ts'
import { checkOptions } from '../../base/known-options.ts'
import { describeType, type Encoding, encodeKey, encodeValue } from '../../bytes/codec.ts'
import {
  type Codec,
  counterCodecOf,
  defaultEncodings,
  type Encodings,
  type EncodingsFor,
  type KeyEncoding,
  type KeyOf,
  keyEncodingOf,
  type OptionsFor,
  type ValueEncoding,
  type ValueEncodingFor,
  type ValueOf,
  valueEncodingOf
} from '../../bytes/encodings.ts'
import { decodeValueAt, explained, shownKey } from '../../bytes/explained.ts'
import type { Input } from '../../bytes/input.ts'
import type { Backend, BoundKey, Coder, KeyType } from '../api/backend.ts'
import { Handle } from '../api/handle.ts'
import { Hash } from '../api/hash.ts'
import { List } from '../api/list.ts'
import { MemberSet } from '../api/set.ts'
import { SortedSet } from '../api/sorted-set.ts'
import { Stream } from '../api/streams/stream.ts'
import type { TypedHash } from '../api/typed-hash.ts'
import { allocateKey } from '../structures/memory.ts'

/** The encoding of fields or members: any encoding of keys or values. */
export type MemberEncoding = KeyEncoding | ValueEncoding

/** The type of the fields or members in an encoding; strings if the encoding is not known. */
export type MemberOf<Asked> = [MemberEncoding] extends [Asked]
  ? string
  : Asked extends 'ordered'
    ? KeyOf<Asked, string>
    : ValueOf<Asked, string>

type MembersFor<Name extends string, Type> = [Type] extends [string]
  ? { readonly [Option in Name]?: 'utf8' | 'json' | 'msgpack' | 'ordered' | Codec<Type> | undefined }
  : {
      readonly [Option in Name]:
        | NonNullable<EncodingsFor<Type, Type, never, never>['keyEncoding']>
        | NonNullable<EncodingsFor<Type, Type, never, never>['valueEncoding']>
    }

interface Given {
  readonly fieldEncoding?: unknown
  readonly memberEncoding?: unknown
  readonly valueEncoding?: unknown
}

/** The collections of a space or a transaction. Getting one reads and writes nothing. */
export class Collections<Key, Value> {
  readonly #encodings: Encodings
  readonly #makeBackend: () => Backend
  #backend: Backend | undefined

  /** @internal */
  constructor(encodings: Encodings, makeBackend: () => Backend) {
    this.#encodings = encodings
    this.#makeBackend = makeBackend
  }

  /** Returns the hash at a key. Its fields are strings, and its values have the encoding of the space. */
  hash<AskedField extends MemberEncoding = MemberEncoding, AskedValue extends ValueEncoding = ValueEncoding>(
    key: Input<Key>,
    options?: { readonly fieldEncoding?: AskedField | undefined; readonly valueEncoding?: AskedValue | undefined }
  ): Hash<MemberOf<AskedField>, ValueOf<AskedValue, Value>>
  /** Returns the hash at a key, with a type for each field: `db.hash<User>('user:1', { valueEncoding: 'json' })`. */
  hash<Fields extends object>(
    key: Input<Key>,
    ...options: OptionsFor<
      MembersFor<'fieldEncoding', string> & ValueEncodingFor<Exclude<Fields[keyof Fields], undefined>, Value>
    >
  ): TypedHash<Fields>
  /** Returns the hash at a key, with explicit types: `db.hash<string, User>('users', { valueEncoding: 'json' })`. */
  hash<Field, ItsValue>(
    key: Input<Key>,
    ...options: OptionsFor<MembersFor<'fieldEncoding', Field> & ValueEncodingFor<ItsValue, Value>>
  ): Hash<Field, ItsValue>
  hash(key: unknown, options: Given = {}): unknown {
    checkOptions('hash', options, ['fieldEncoding', 'valueEncoding'])
    const place = this.#place(key)
    return new Hash(place, membersOf(place, 'field', options.fieldEncoding), this.#values(place, options, true))
  }

  /** Returns the list at a key. Its values have the encoding of the space. */
  list<AskedValue extends ValueEncoding = ValueEncoding>(
    key: Input<Key>,
    options?: { readonly valueEncoding?: AskedValue | undefined }
  ): List<ValueOf<AskedValue, Value>>
  /** Returns the list at a key, with an explicit type: `db.list<Job>('jobs', { valueEncoding: 'json' })`. */
  list<ItsValue>(key: Input<Key>, ...options: OptionsFor<ValueEncodingFor<ItsValue, Value>>): List<ItsValue>
  list(key: unknown, options: Given = {}): List<unknown> {
    checkOptions('list', options, ['valueEncoding'])
    const place = this.#place(key)
    return new List(place, this.#values(place, options))
  }

  /** Returns the set at a key. Its members are strings. To store a value under a key, call `put`. */
  set<AskedMember extends MemberEncoding = MemberEncoding>(
    key: Input<Key>,
    options?: { readonly memberEncoding?: AskedMember | undefined }
  ): MemberSet<MemberOf<AskedMember>>
  /** Returns the set at a key, with an explicit type: `db.set<number>('ids', { memberEncoding: 'json' })`. */
  set<Member>(key: Input<Key>, ...options: OptionsFor<MembersFor<'memberEncoding', Member>>): MemberSet<Member>
  set(key: unknown, options: Given = {}): MemberSet<unknown> {
    checkOptions('put(key, value) stores a value. set(key) returns the set at a key, and', options, ['memberEncoding'])
    const place = this.#place(key)
    return new MemberSet(place, membersOf(place, 'member', options.memberEncoding))
  }

  /** Returns the sorted set at a key. Its members are strings. */
  sortedSet<AskedMember extends MemberEncoding = MemberEncoding>(
    key: Input<Key>,
    options?: { readonly memberEncoding?: AskedMember | undefined }
  ): SortedSet<MemberOf<AskedMember>>
  /**
   * Returns the sorted set at a key, with an explicit type: `db.sortedSet<number>('ids', { memberEncoding: 'json' })`.
   */
  sortedSet<Member>(key: Input<Key>, ...options: OptionsFor<MembersFor<'memberEncoding', Member>>): SortedSet<Member>
  sortedSet(key: unknown, options: Given = {}): SortedSet<unknown> {
    checkOptions('sortedSet', options, ['memberEncoding'])
    const place = this.#place(key)
    return new SortedSet(place, membersOf(place, 'member', options.memberEncoding))
  }

  /** Returns the stream at a key. The values of its fields have the encoding of the space. */
  stream<AskedValue extends ValueEncoding = ValueEncoding>(
    key: Input<Key>,
    options?: { readonly valueEncoding?: AskedValue | undefined }
  ): Stream<Record<string, ValueOf<AskedValue, Value>>>
  /** Returns the stream at a key, with an explicit type: `db.stream<Order>('orders', { valueEncoding: 'json' })`. */
  stream<Fields extends object>(
    key: Input<Key>,
    ...options: OptionsFor<ValueEncodingFor<Exclude<Fields[keyof Fields], undefined>, Value>>
  ): Stream<Fields>
  stream(key: unknown, options: Given = {}): Stream<object> {
    checkOptions('stream', options, ['valueEncoding'])
    const place = this.#place(key)
    return new Stream(place, membersOf(place, 'field', undefined) as Coder<string>, this.#values(place, options))
  }

  /** Resolves to the type of what a key holds, or to undefined if the key is missing. */
  async type(
    key: Input<Key>,
    options?: { readonly snapshot?: { readonly sequence: number; readonly timeMs: number } | undefined }
  ): Promise<KeyType | undefined> {
    const place = this.#place(key)
    if (options !== undefined) checkOptions('type', options, place.backend.readOptions)
    return new Handle(place, 'hash').read('type', [], options)
  }

  #place(given: unknown): BoundKey {
    const { keyEncoding } = this.#encodings
    const key = ownBytes('key', encodeKey(keyEncoding, given))
    if (key.length > keyBytesMax)
      throw new VarveError('VARVE_TOO_LARGE', `A key is limited to ${keyBytesMax} bytes; this one has ${key.length}.`)
    this.#backend ??= this.#makeBackend()
    return { backend: this.#backend, key, shownKey: () => shownKey(key, keyEncoding) }
  }

  #values(place: BoundKey, { valueEncoding }: Given, hasCounters = false): Coder<unknown> {
    const encoding = valueEncoding === undefined ? this.#encodings.valueEncoding : valueEncodingOf(valueEncoding)
    return coderOf(place, 'value', encoding, hasCounters)
  }
}

function membersOf(place: BoundKey, what: 'field' | 'member', asked: unknown): Coder<unknown> {
  if (asked === undefined) return coderOf(place, what, defaultEncodings.keyEncoding)
  const names: unknown[] = ['utf8', 'json', 'buffer', 'view', 'msgpack', 'ordered']
  if (typeof asked !== 'object' && !names.includes(asked))
    throw invalid(`${what}Encoding must be one of '${names.join("', '")}', or a codec, not ${String(asked)}.`)
  return coderOf(place, what, asked === 'ordered' ? keyEncodingOf(asked) : valueEncodingOf(asked))
}

function coderOf(
  place: BoundKey,
  what: 'field' | 'member' | 'value',
  given: Encoding,
  hasCounters = false
): Coder<unknown> {
  // Other elements are found by their bytes, which must be the same in all versions.
  const encoding = hasCounters ? given : (given.shortest ?? given)
  const { kind, name, isText } = encoding
  const decoding = isText && what !== 'value' ? { ...encoding, part: what } : encoding
  const encode = (value: unknown): Buffer => {
    if (kind === 'utf8' ? typeof value !== 'string' : !isText && kind !== 'codec' && !(value instanceof Uint8Array)) {
      const wanted = kind === 'utf8' ? 'a string' : 'a Uint8Array or Buffer'
      throw invalid(`A ${what} must be ${wanted} (${what}Encoding '${name}'), not ${describeType(value)}.`)
    }
    return ownBytes(what, encodeValue(encoding, value))
  }
  return {
    encode: (value) => {
      try {
        return encode(value)
      } catch (error) {
        throw error instanceof VarveError
          ? explained(error, `The key of the collection is ${place.shownKey()}.`)
          : error
      }
    },
    // The caller gets a copy, because the bytes may be a view into a page of the collection.
    decode: (bytes) => decodeValueAt(place.key, decoding, isText ? bytes : Buffer.from(bytes)),
    counterCodec: () => counterCodecOf(encoding)
  }
}

/** Copies the bytes, because the caller may change its buffer before the call runs. */
function ownBytes(what: string, encoded: string | Uint8Array): Buffer {
  const short = typeof encoded === 'string' && shortAsciiOf(encoded)
  if (short) return short
  if (typeof encoded !== 'string' || encoded.isWellFormed()) return Buffer.from(encoded)
  throw invalid(`A ${what} has a lone surrogate, which utf8 cannot hold.`)
}

/** Up to this length a loop is faster than the calls into the runtime that check and encode a text. */
const shortTextMax = 32

function shortAsciiOf(text: string): Buffer | undefined {
  if (text.length > shortTextMax) return undefined
  const bytes = allocateKey(text.length)
  for (let i = 0; i < text.length; i++) {
    const unit = text.charCodeAt(i)
    if (unit > 127) return undefined
    bytes[i] = unit
  }
  return bytes
}
