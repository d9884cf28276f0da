// Encodes keys and values to bytes and decodes them. It repeats some encodings of the library because the client must
// not load the addon.
import { notUtf8Text, storable, utf8Of } from '../../lib/internal/base.ts'
import { keyBytesMax } from '../core/store/store.ts'
import { ClientError, invalid } from './errors.ts'

interface KeyTypes {
  readonly utf8: string
  readonly buffer: Buffer
}
interface ValueTypes {
  readonly utf8: string
  readonly json: unknown
  readonly buffer: Buffer
}
export type KeyEncoding = keyof KeyTypes
export type ValueEncoding = keyof ValueTypes
export type KeyOf<K extends KeyEncoding> = KeyTypes[K]
export type ValueOf<V extends ValueEncoding> = ValueTypes[V]

/** The type of an argument for which a T is returned: any Uint8Array for a Buffer. It also accepts a generic T. */
export type Input<T> = T | (T extends Buffer ? Uint8Array : never)

/** The longest value that the server accepts. */
const valueBytesMax = 512 * 2 ** 20

/** @internal */
export function encodeKey(encoding: KeyEncoding, key: unknown): string | Uint8Array {
  const bytes = encoding === 'utf8' ? text('A key', key) : view('A key', key)
  const length = typeof bytes === 'string' ? lengthOf(bytes, keyBytesMax) : bytes.length
  if (length > keyBytesMax) throw new ClientError('TOO_LARGE', `A key has at most ${keyBytesMax} bytes.`)
  return bytes
}

/** @internal */
export function encodeValue(encoding: ValueEncoding, value: unknown): string | Uint8Array {
  const bytes =
    encoding === 'json' ? json(value) : encoding === 'utf8' ? text('A value', value) : view('A value', value)
  const length = typeof bytes === 'string' ? lengthOf(bytes, valueBytesMax) : bytes.length
  if (length > valueBytesMax) throw new ClientError('TOO_LARGE', `A value has at most ${valueBytesMax} bytes.`)
  return bytes
}

/** @internal */
export function decodeKey(encoding: KeyEncoding, bytes: Buffer): unknown {
  return encoding === 'utf8' ? textOf('key', encoding, bytes) : own(bytes)
}

/** `part` is what an error calls the bytes. @internal */
export function decodeValue(encoding: ValueEncoding, bytes: Buffer, part = 'value'): unknown {
  if (encoding === 'buffer') return own(bytes)
  const read = textOf(part, encoding, bytes)
  if (encoding === 'utf8') return read
  try {
    return JSON.parse(read)
  } catch (cause) {
    throw new ClientError(
      'ENCODING_MISMATCH',
      `The ${part} is no JSON: read it with ${part}Encoding 'utf8' or 'buffer'.`,
      {
        cause
      }
    )
  }
}

/** `decodeValue` whose error names the key. @internal */
export function decodeValueAt(key: string | Uint8Array, encoding: ValueEncoding, bytes: Buffer): unknown {
  try {
    return decodeValue(encoding, bytes)
  } catch (error) {
    if (!(error instanceof ClientError)) throw error
    const shown = Buffer.from(key).toString('utf8', 0, 200)
    throw new ClientError(error.code, `${error.message} The key of the entry is '${shown}'.`, { cause: error.cause })
  }
}

function textOf(part: string, encoding: string, bytes: Buffer): string {
  const read = utf8Of(bytes)
  if (read === undefined) throw new ClientError('ENCODING_MISMATCH', notUtf8Text(part, encoding, bytes))
  return read
}

/**
 * Encodes a key into a new Buffer.
 * @internal
 */
export const keyBytes = (encoding: KeyEncoding, key: unknown): Buffer => Buffer.from(encodeKey(encoding, key))

// A UTF-16 code unit takes one to three bytes in UTF-8, so short strings need no exact count.
const lengthOf = (string: string, max: number): number =>
  string.length * 3 <= max ? string.length : Buffer.byteLength(string)

// A small slice would keep the whole received chunk in memory, so it is copied.
const own = (bytes: Buffer): Buffer => (bytes.length * 2 < bytes.buffer.byteLength ? Buffer.from(bytes) : bytes)

function text(what: string, value: unknown): string {
  if (typeof value !== 'string') throw wrongType(what, "a string (encoding 'utf8')", value)
  if (/\p{Surrogate}/u.test(value)) throw invalid(`${what} has a lone surrogate, which utf8 cannot hold.`)
  return value
}

function view(what: string, value: unknown): Uint8Array {
  if (value instanceof Uint8Array) return value
  throw wrongType(what, "a Uint8Array or Buffer (encoding 'buffer')", value)
}

function wrongType(what: string, wanted: string, value: unknown): ClientError {
  const fitsJson =
    what === 'A value' && /^\[object (Object|Array|Number|Boolean)]$/.test(Object.prototype.toString.call(value))
  const advice = fitsJson ? " For that, give the option valueEncoding: 'json'." : ''
  return invalid(`${what} must be ${wanted}, not ${typeName(value)}.${advice}`)
}

const json = (value: unknown): string => JSON.stringify(storable(value, 'json', invalid))

const typeName = (value: unknown): string =>
  value === null ? 'null' : Array.isArray(value) ? 'an array' : typeof value
