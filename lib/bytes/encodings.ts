// Resolves the encodings that options and calls name, and derives the types of keys and values from them.

import { invalid } from '../base/errors.ts'
import { describeType, type Encoding } from './codec.ts'
import { type CounterCodec, detectCounterCodec } from './counters.ts'
import type { Input } from './input.ts'
import { loadMsgpack, widenDigit } from './msgpack.ts'
import { decodeOrdered, encodeOrdered, encodeOrderedPrefix, type OrderedKey } from './ordered.ts'

/**
 * A custom encoding for keys or values. Keys are sorted by the bytes that `encode` returns. If `encode` or `decode`
 * throws, the call that uses the codec fails with the same error.
 *
 * @example
 * const date = { name: 'date', encode: (date) => date.toISOString(), decode: (bytes) => new Date(String(bytes)) }
 */
export interface Codec<Type> {
  readonly name: string
  /** Strings are stored as utf8. Returned bytes must not be changed afterwards. */
  encode(value: Type): string | Uint8Array
  /** The given bytes never change. They may be kept, but must not be written to. */
  decode(bytes: Buffer): Type
}

/** A type-only property that carries the types of keys and values for inference. It does not exist at run time. */
export declare const carried: unique symbol

interface KeyTypes {
  readonly utf8: string
  readonly buffer: Buffer
  readonly view: Uint8Array
  readonly ordered: OrderedKey
}
interface ValueTypes {
  readonly utf8: string
  readonly json: unknown
  readonly buffer: Buffer
  readonly view: Uint8Array
  readonly msgpack: unknown
}

/** The encoding of keys: the name of a built-in one, or a codec. */
export type KeyEncoding = keyof KeyTypes | Codec<unknown>
/** The encoding of values: the name of a built-in one, or a codec. */
export type ValueEncoding = keyof ValueTypes | Codec<unknown>

// true if no encoding was given, or if the type checker does not know which one.
type IsOpen<Asked, All> = [Asked] extends [never] ? true : [All] extends [Asked] ? true : false
type CodecType<Asked> = Asked extends Codec<infer Type> ? Type : never

/** The type of the keys in an encoding; `Otherwise` if the encoding is not known. */
export type KeyOf<Asked, Otherwise> =
  IsOpen<Asked, KeyEncoding> extends true
    ? Otherwise
    : Asked extends keyof KeyTypes
      ? KeyTypes[Asked]
      : CodecType<Asked>
/** The type of the values in an encoding; `Otherwise` if the encoding is not known. */
export type ValueOf<Asked, Otherwise> =
  IsOpen<Asked, ValueEncoding> extends true
    ? Otherwise
    : Asked extends keyof ValueTypes
      ? ValueTypes[Asked]
      : CodecType<Asked>

// The names of the built-in encodings that accept values of a type and also return that type. For bytes this depends on
// the encoding: some return Buffers, and 'view' returns plain Uint8Arrays.
type Names<Types, Type> = {
  [Name in keyof Types]: unknown extends Types[Name]
    ? Name
    : [Type] extends [Input<Types[Name]>]
      ? [Types[Name] extends Uint8Array ? Types[Name] : never] extends [Type]
        ? Name
        : never
      : never
}[keyof Types]
type Needed<Name extends string, Type, Default, Encoding> = [Type] extends [Default]
  ? { readonly [Option in Name]?: Encoding }
  : { readonly [Option in Name]: Encoding }
/**
 * The encoding options for the given types of keys and values. An option may be left out if the default encoding fits
 * the type.
 */
export type EncodingsFor<Key, Value, DefaultKey = string, DefaultValue = string> = Needed<
  'keyEncoding',
  Key,
  DefaultKey,
  Names<KeyTypes, Key> | Codec<Key>
> &
  ValueEncodingFor<Value, DefaultValue>

/** The part of `EncodingsFor` that concerns the values. */
export type ValueEncodingFor<Value, Default> = Needed<
  'valueEncoding',
  Value,
  Default,
  Names<ValueTypes, Value> | Codec<Value>
>

/** The last parameter of a call. It is optional if all of its properties are. */
export type OptionsFor<Options> = Record<never, never> extends Options ? [options?: Options] : [options: Options]

/** The encodings of keys and values. If a call leaves them out, it uses those of its space. */
export interface CallEncodings<AskedKey extends KeyEncoding = never, AskedValue extends ValueEncoding = never> {
  readonly keyEncoding?: AskedKey
  readonly valueEncoding?: AskedValue
}

/** @internal */
export interface Encodings {
  readonly keyEncoding: Encoding
  readonly valueEncoding: Encoding
}

type Given = { readonly keyEncoding?: unknown; readonly valueEncoding?: unknown } | null | undefined

/**
 * Resolves the encodings in the options of a call. Those that are left out are taken from `otherwise`.
 * @internal
 */
export function encodingsOf(given: Given, otherwise: Encodings): Encodings {
  if (given?.keyEncoding === undefined && given?.valueEncoding === undefined) return otherwise
  return {
    keyEncoding: given.keyEncoding === undefined ? otherwise.keyEncoding : keyEncodingOf(given.keyEncoding),
    valueEncoding: given.valueEncoding === undefined ? otherwise.valueEncoding : valueEncodingOf(given.valueEncoding)
  }
}

const never = (): never => {
  throw invalid('This encoding has no functions.')
}

function plain(name: Exclude<Encoding['kind'], 'codec'>, part?: Encoding['part']): Encoding {
  const isText = name === 'utf8' || name === 'json'
  return { name, kind: name, isText, part, encode: never, decode: never, encodePrefix: never }
}

function coded(
  name: string,
  encode: Encoding['encode'],
  decode: Encoding['decode'],
  encodePrefix: Encoding['encodePrefix'] = encode
): Encoding {
  return { name, kind: 'codec', isText: false, part: undefined, encode, decode, encodePrefix }
}

/**
 * 'utf8' that decodes other bytes to U+FFFD, as Level and the drivers of unstorage do. It has the fast paths of 'utf8'.
 * Another copy of varve takes it as an ordinary codec.
 * @internal
 */
export const lenientUtf8: Codec<string> = { name: 'utf8', encode: (text) => text, decode: (bytes) => bytes.toString() }

const utf8Key = plain('utf8', 'key')
const utf8Value = plain('utf8', 'value')
const lenient = plain('utf8')
const buffer = plain('buffer')
const view = plain('view')
const keys = new Map<unknown, Encoding>([
  ['utf8', utf8Key],
  [lenientUtf8, lenient],
  ['buffer', buffer],
  ['view', view],
  ['ordered', coded('ordered', encodeOrdered, decodeOrdered, encodeOrderedPrefix)]
])
const values = new Map<unknown, Encoding>([
  ['utf8', utf8Value],
  [lenientUtf8, lenient],
  ['json', plain('json', 'value')],
  ['buffer', buffer],
  ['view', view]
])
const codecs = new WeakMap<object, Encoding>()

/** @internal */
export const defaultEncodings: Encodings = { keyEncoding: utf8Key, valueEncoding: utf8Value }

/** @internal */
export function keyEncodingOf(asked: unknown): Encoding {
  return keys.get(asked) ?? codecOf('keyEncoding', asked, "'utf8', 'buffer', 'view', 'ordered'")
}

/** @internal */
export function valueEncodingOf(asked: unknown): Encoding {
  const known = values.get(asked)
  if (known !== undefined) return known
  if (asked === 'msgpack') return msgpack()
  return codecOf('valueEncoding', asked, "'utf8', 'json', 'buffer', 'view', 'msgpack'")
}

const counterCodecs = new WeakMap<Encoding, CounterCodec | undefined>()

/** Returns undefined if the counters of the encoding are decimal text. @internal */
export function counterCodecOf(encoding: Encoding): CounterCodec | undefined {
  if (encoding.kind !== 'codec') return undefined
  if (!counterCodecs.has(encoding))
    counterCodecs.set(encoding, detectCounterCodec(encoding, encoding === values.get('msgpack')))
  return counterCodecs.get(encoding)
}

/** @internal */
export const msgpackCounterCodec = (): CounterCodec | undefined => counterCodecOf(valueEncodingOf('msgpack'))

function msgpack(): Encoding {
  const { encode, decode } = loadMsgpack()
  const shortest = coded('msgpack', encode, decode)
  const encoding = { ...shortest, encode: (value: unknown) => widenDigit(encode(value)), shortest }
  values.set('msgpack', encoding)
  return encoding
}

function codecOf(option: string, asked: unknown, names: string): Encoding {
  if (typeof asked !== 'object' || asked === null) {
    throw invalid(`${option} must be one of ${names}, or a codec { name, encode, decode }, not ${String(asked)}.`)
  }
  const known = codecs.get(asked)
  if (known !== undefined) return known
  const codec = asked as Codec<unknown>
  if (typeof codec.name !== 'string' || codec.name === '') throw invalid(`The codec of ${option} must have a name.`)
  for (const part of ['encode', 'decode'] as const) {
    if (typeof codec[part] !== 'function') {
      throw invalid(`${part} of the codec '${codec.name}' must be a function, not ${describeType(codec[part])}.`)
    }
  }
  const encoding = coded(
    codec.name,
    (value) => encodedBy(codec, value),
    (bytes) => codec.decode(bytes)
  )
  codecs.set(asked, encoding)
  return encoding
}

function encodedBy(codec: Codec<unknown>, value: unknown): string | Uint8Array {
  const encoded: unknown = codec.encode(value)
  if (typeof encoded === 'string' || encoded instanceof Uint8Array) return encoded
  throw invalid(`encode of the codec '${codec.name}' must give a string or a Uint8Array, not ${describeType(encoded)}.`)
}
