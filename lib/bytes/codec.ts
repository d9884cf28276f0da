// Encodes keys and values to bytes, and decodes them.
//
// An Encoding describes the conversion; encodings.ts creates it from the options of a call. The kinds 'utf8', 'json',
// 'buffer' and 'view' have fast paths here and in the code that reads pages and slabs. All other encodings are of the
// kind 'codec' and have functions for encoding and decoding. Keys are always compared as bytes.

import { invalid, VarveError } from '../base/errors.ts'
import { isAscii, textOf } from '../base/key-text.ts'
import type {} from './buffer.ts'
import { storable } from './storable.ts'
import { mayBeDamaged, notUtf8Text, utf8Of } from './text.ts'

/**
 * Describes how keys or values are converted. All Encodings have the same object shape, which keeps the code that reads
 * them monomorphic.
 */
export interface Encoding {
  readonly name: string
  readonly kind: 'utf8' | 'json' | 'buffer' | 'view' | 'codec'
  /** Whether the bytes are utf8 text: true for utf8 and json. */
  readonly isText: boolean
  /** Only for text: what the error calls bytes that are not UTF-8. Without it, they are decoded to U+FFFD. */
  readonly part: 'key' | 'value' | 'field' | 'member' | undefined
  /** Only for codecs. Nothing may write into the returned bytes. */
  readonly encode: (value: unknown) => string | Uint8Array
  /** Only for codecs. The given bytes never change, so the decoded value may refer to them. */
  readonly decode: (bytes: Buffer) => unknown
  /** Only for codecs of keys: returns the common first bytes of all keys that have this prefix. */
  readonly encodePrefix: (key: unknown) => string | Uint8Array
  /** Only for 'msgpack': the same encoding without `widenDigit`. */
  readonly shortest?: Encoding
}

/** Returns the key as a string or bytes. Throws if the encoding does not accept it. */
export function encodeKey(encoding: Encoding, key: unknown): string | Uint8Array {
  if (encoding.kind === 'utf8') {
    if (typeof key === 'string') return key
    throw wrongKey('a string', encoding, key)
  }
  if (encoding.kind === 'codec') return encoding.encode(key)
  if (key instanceof Uint8Array) return key
  throw wrongKey('a Uint8Array or Buffer', encoding, key)
}

function wrongKey(wanted: string, { name }: Encoding, key: unknown): VarveError {
  const isOrdered = Array.isArray(key) || typeof key === 'number' || typeof key === 'boolean'
  const advice = adviceFor('keyEncoding', key, isOrdered ? 'ordered' : undefined)
  return invalid(`A key must be ${wanted} (keyEncoding '${name}'), not ${describeType(key)}.${advice}`)
}

function wrongValue(wanted: string, { name }: Encoding, value: unknown): VarveError {
  const advice = adviceFor('valueEncoding', value, isJsonData(value) ? 'json' : undefined)
  return invalid(`A value must be ${wanted} (valueEncoding '${name}'), not ${describeType(value)}.${advice}`)
}

/** Whether it is an object, array, number or boolean. JSON would lose the contents of a Map or a promise, for example. */
const isJsonData = (value: unknown): boolean =>
  /^\[object (Object|Array|Number|Boolean)]$/.test(Object.prototype.toString.call(value))

/** A sentence that names an encoding that accepts what was given. `other` is that for anything but text and bytes. */
function adviceFor(option: string, given: unknown, other: string | undefined): string {
  const fitting = typeof given === 'string' ? 'utf8' : given instanceof Uint8Array ? 'buffer' : other
  return fitting === undefined ? '' : ` For that, give open or space the option ${option}: '${fitting}'.`
}

/** Returns the value as a string or bytes. Throws if the encoding does not accept it. */
export function encodeValue(encoding: Encoding, value: unknown): string | Uint8Array {
  if (encoding.kind === 'utf8') {
    if (typeof value === 'string') return value
    throw wrongValue('a string', encoding, value)
  }
  if (encoding.kind === 'json') return JSON.stringify(storable(value, 'json', invalid))
  if (encoding.kind === 'codec') return encoding.encode(value)
  if (value instanceof Uint8Array) return value
  throw wrongValue('a Uint8Array or Buffer', encoding, value)
}

/** Returns the key as bytes, in an array of its own. */
export function keyBytes(encoding: Encoding, key: unknown): Uint8Array {
  return freshBytes(encodeKey(encoding, key))
}

/** Returns the common first bytes of all keys that have this prefix, in an array of their own. */
export function prefixBytes(encoding: Encoding, prefix: unknown): Uint8Array {
  return freshBytes(encoding.kind === 'codec' ? encoding.encodePrefix(prefix) : encodeKey(encoding, prefix))
}

/** Returns an encoded key as bytes, in an array of its own. */
export function freshBytes(key: string | Uint8Array): Uint8Array {
  if (typeof key !== 'string') return Uint8Array.prototype.slice.call(key)
  if (!key.isWellFormed()) throw invalid('A key has a lone surrogate, which utf8 cannot hold.')
  return Buffer.from(key, 'utf8')
}

/** `textOf` for a key that an encoding has returned. ASCII text is its own latin1 text. */
export function textOfKey(key: string | Uint8Array): string {
  if (typeof key !== 'string') return textOf(key)
  return isAscii(key) ? key : textOf(freshBytes(key))
}

/** Returns the key as it is stored: the id of its space as a varint, then the user's bytes. */
export function storedKey(space: number, key: Uint8Array): Buffer {
  const prefix: number[] = []
  let rest = space
  for (; rest > 127; rest >>>= 7) prefix.push((rest & 127) | 128)
  return Buffer.concat([Buffer.of(...prefix, rest), key])
}

/** Splits the stored key in a part of the bytes into the id of its space and the user's bytes. */
export function splitKey(bytes: Uint8Array, start = 0, end = bytes.length): { space: number; key: Uint8Array } {
  let space = 0
  let at = start
  for (let shift = 0; at < end; shift += 7) {
    const byte = bytes[at++] as number
    space += (byte & 127) * 2 ** shift
    if (byte < 128) break
  }
  return { space, key: bytes.subarray(at, end) }
}

/** Returns the smallest stored key above all keys of a space. `prefix` is the varint of the space's id. */
export function spaceEnd(prefix: Buffer): Buffer {
  const end = Buffer.from(prefix)
  // The last byte of a varint is below 128, so adding one cannot overflow.
  end[end.length - 1] = (end[end.length - 1] ?? 0) + 1
  return end
}

/** Decodes a part of a slab with a text encoding. `ascii`: all bytes are below 128, which allows the faster latin1 decoder. */
export function decodeText(encoding: Encoding, slab: Buffer, start: number, end: number, ascii: boolean): unknown {
  if (ascii) return fromText(encoding, slab.latin1Slice(start, end))
  const text = slab.utf8Slice(start, end)
  return mayBeDamaged(text) ? decodeBytes(encoding, slab.subarray(start, end)) : fromText(encoding, text)
}

/** REQUIRES: the text has exactly the stored bytes. */
export function fromText(encoding: Encoding, text: string): unknown {
  return encoding.kind === 'json' ? fromJson(text) : text
}

function fromJson(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch (error) {
    throw mismatch("A value is not JSON (valueEncoding 'json')", error)
  }
}

/** Converts bytes to a value. The value may share the memory of `bytes`. */
export function decodeBytes(encoding: Encoding, bytes: Buffer): unknown {
  if (encoding.kind === 'buffer') return bytes
  if (encoding.kind === 'view') return new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  if (encoding.kind === 'codec') return encoding.decode(bytes)
  const text = utf8Of(bytes)
  if (text !== undefined) return fromText(encoding, text)
  if (encoding.part === undefined) return fromText(encoding, bytes.toString())
  throw new VarveError('VARVE_ENCODING_MISMATCH', notUtf8Text(encoding.part, encoding.name, bytes))
}

/** `decodeBytes` that gives U+FFFD for bytes that are not UTF-8. */
export const decodeLeniently = (encoding: Encoding, bytes: Buffer): unknown =>
  encoding.isText ? fromText(encoding, bytes.utf8Slice(0, bytes.length)) : decodeBytes(encoding, bytes)

/** The error for stored bytes that this encoding did not write. `what` is the beginning of the sentence. */
export function mismatch(what: string, cause?: unknown): VarveError {
  const reason = cause instanceof Error ? `: ${cause.message}` : ''
  return new VarveError('VARVE_ENCODING_MISMATCH', `${what}${reason}. Read it with the encoding it was written with.`, {
    cause
  })
}

export function describeType(value: unknown): string {
  if (value === null) return 'null'
  if (Array.isArray(value)) return 'an array'
  if (value === undefined) return 'undefined'
  const name = typeof value === 'object' ? (value.constructor?.name ?? 'object') : typeof value
  return `${/^[aeio]/i.test(name) ? 'an' : 'a'} ${name}`
}
