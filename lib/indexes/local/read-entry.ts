// ReadEntry: a value that a query or an iterator of the library has read. It is decoded once, for the indexes and for
// the result, and only when needed: an entry that is not selected need not fit the encodings of the call.

import { bytesOf, isAscii } from '../../base/key-text.ts'
import type { Steps, Stored } from '../../base/source.ts'
import { decodeBytes, type Encoding } from '../../bytes/codec.ts'
import { type Encodings, valueEncodingOf } from '../../bytes/encodings.ts'
import { decodeValueAt, fromTextAt } from '../../bytes/explained.ts'
import { utf8Of } from '../../bytes/text.ts'
import type { Definition } from '../model/definition.ts'
import { type Document, type HashDocument, jsonOf } from '../model/document.ts'
import type { Terms } from '../model/term-set.ts'
import { fetched, type QueryReader } from '../query/reader.ts'

export type Decoded = [key: unknown, value: unknown]

export class ReadEntry implements Document {
  readonly kind = 'value'
  readonly key: string
  /** The expiry is left out, because reads do not need it. */
  readonly expiresAt = undefined
  readonly #stored: Stored
  readonly #encodings: Encodings
  #decoded: Decoded | undefined

  constructor(key: string, stored: Stored, encodings: Encodings) {
    this.key = key
    this.#stored = stored
    this.#encodings = encodings
  }

  get bytes(): Buffer {
    return typeof this.#stored === 'string' ? bytesOf(this.#stored) : this.#stored
  }

  get size(): number {
    return this.#stored.length
  }

  json(): unknown {
    const decoded = this.#encodings.valueEncoding.kind === 'json' ? this.#decodedIfFitting() : undefined
    return decoded === undefined ? jsonOf(this.bytes) : decoded[1]
  }

  field(): undefined {
    return undefined
  }

  decoded(): Decoded {
    if (this.#decoded === undefined) {
      const { keyEncoding, valueEncoding } = this.#encodings
      // ASCII text is its own latin1 text.
      const isPlain = keyEncoding.kind === 'utf8' && isAscii(this.key)
      const key = isPlain ? this.key : bytesOf(this.key)
      const stored = this.#stored
      const value =
        typeof stored === 'string' ? fromTextAt(key, valueEncoding, stored) : decodeValueAt(key, valueEncoding, stored)
      this.#decoded = [isPlain ? key : decodeBytes(keyEncoding, key as Buffer), value]
    }
    return this.#decoded
  }

  /** Returns the terms of an index by function; undefined if it has other encodings, or if decoding fails. */
  termsByFunction(definition: Definition): Terms | undefined {
    const { keyEncoding, valueEncoding } = definition.encodings
    const isAlike = valueEncoding === this.#encodings.valueEncoding && keyEncoding === this.#encodings.keyEncoding
    const decoded = isAlike ? this.#decodedIfFitting() : undefined
    return decoded && definition.termsOfDecoded(this.key, decoded[1], decoded[0])
  }

  // Returns the decoded entry; undefined if the bytes do not fit the encodings. The caller then reads the bytes itself.
  #decodedIfFitting(): Decoded | undefined {
    try {
      return this.decoded()
    } catch {
      return undefined
    }
  }
}

const scannedFields = 64
const fieldNames: Encoding = { ...valueEncodingOf('utf8'), part: 'field' }

export function* decodeHash(reader: QueryReader, document: HashDocument, encodings: Encodings): Steps<Decoded> {
  const fields: Record<string, unknown> = {}
  let cursor = 0
  do {
    const scanned = yield* fetched(reader, () => document.hash().scan(cursor, scannedFields))
    hashValueOf(bytesOf(document.key), scanned.elements, encodings.valueEncoding, fields)
    cursor = scanned.cursor
    if (reader.spend(1 + scanned.elements.length)) yield
  } while (cursor !== 0)
  return [decodeBytes(encodings.keyEncoding, bytesOf(document.key)), fields]
}

/**
 * Adds fields to an object. HSET may store anything beside text, such as a vector. So with a text encoding, bytes that
 * are not UTF-8 stay a Buffer, and with 'json', text that is not JSON stays a string.
 */
function hashValueOf(
  key: Buffer,
  pairs: Iterable<readonly [name: Buffer, value: Buffer]>,
  encoding: Encoding,
  fields: Record<string, unknown> = {}
): Record<string, unknown> {
  for (const [bytes, stored] of pairs) {
    const name = decodeValueAt(key, fieldNames, bytes) as string
    const value = decodeField(stored, encoding)
    if (name !== '__proto__') fields[name] = value
    else Object.defineProperty(fields, name, { value, enumerable: true, writable: true, configurable: true })
  }
  return fields
}

function decodeField(stored: Buffer, encoding: Encoding): unknown {
  try {
    return decodeBytes(encoding, encoding.isText ? stored : Buffer.from(stored))
  } catch (error) {
    if (encoding.isText) return utf8Of(stored) ?? Buffer.from(stored)
    throw error
  }
}
