// The value of a hash in the result of a query, for the library and the client.

import { decodeBytes, type Encoding } from '../../bytes/codec.ts'

/** Adds fields to an object. With the encoding 'json', text that is not JSON stays a string, as HSET may store any. */
export function hashValueOf(
  pairs: Iterable<readonly [name: Buffer, value: Buffer]>,
  encoding: Encoding,
  fields: Record<string, unknown> = {}
): Record<string, unknown> {
  for (const [bytes, stored] of pairs) {
    const name = bytes.toString()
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
    if (encoding.kind === 'json') return stored.toString()
    throw error
  }
}
