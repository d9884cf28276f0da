// Adds to an error which entry it concerns. The error keeps its identity, class and code, by which programs recognise it.

import { isUtf8 } from 'node:buffer'
import { inspect } from 'node:util'
import { VarveError } from '../base/errors.ts'
import { decodeBytes, decodeText, type Encoding, fromText } from './codec.ts'
import { decodeOrdered } from './ordered.ts'

/** A function may throw the same object again and again. */
const firstMessages = new WeakMap<Error, string>()

/** Appends sentences to the message. A thrown value whose message cannot be changed becomes the cause of a new error. */
export function explained(error: unknown, sentences: string): Error {
  if (error instanceof Error || Error.isError(error)) {
    const { message: last, stack } = error
    const first = firstMessages.get(error) ?? String(last)
    const message = `${first}${first.endsWith('.') ? '' : '.'} ${sentences}`
    if (Reflect.defineProperty(error, 'message', { value: message, writable: true, configurable: true })) {
      firstMessages.set(error, first)
      if (typeof stack === 'string' && last !== '')
        Reflect.set(
          error,
          'stack',
          stack.replace(last, () => message)
        )
      return error
    }
  }
  const thrown = error instanceof Error ? error.message : shown(error)
  return new VarveError('VARVE_INVALID_ARGUMENT', `${thrown} was thrown. ${sentences}`, { cause: error })
}

/** A key or value as it appears in a message. */
export const shown = (value: unknown): string =>
  inspect(value, { breakLength: Number.POSITIVE_INFINITY, maxStringLength: 200, maxArrayLength: 20 })

/** An encoded key as it appears in a message. If its encoding is not known or does not fit, the bytes decide. */
export function shownKey(key: string | Uint8Array, encoding?: Encoding): string {
  if (typeof key === 'string') return shown(key)
  const bytes = Buffer.from(key)
  const isText = isUtf8(bytes) && !bytes.some((byte) => byte < 32)
  try {
    if (encoding?.kind === 'codec') return shown(encoding.decode(bytes))
    return shown(isText ? bytes.toString() : decodeOrdered(bytes))
  } catch {
    return shown(isText ? bytes.toString() : bytes)
  }
}

/** Adds the key to the error of a value that does not fit its encoding. The errors of custom codecs stay as they are. */
export function withKey(error: unknown, key: string | Uint8Array): unknown {
  const isMismatch = error instanceof VarveError && error.code === 'VARVE_ENCODING_MISMATCH'
  return isMismatch ? explained(error, `The key of the entry is ${shownKey(key)}.`) : error
}

/** `decodeBytes` for the value at a key. */
export function decodeValueAt(key: string | Uint8Array, encoding: Encoding, bytes: Buffer): unknown {
  try {
    return decodeBytes(encoding, bytes)
  } catch (error) {
    throw withKey(error, key)
  }
}

/** `decodeText` for the value at a key. */
export function decodeTextAt(
  key: string | Uint8Array,
  encoding: Encoding,
  slab: Buffer,
  start: number,
  end: number,
  ascii: boolean
): unknown {
  try {
    return decodeText(encoding, slab, start, end, ascii)
  } catch (error) {
    throw withKey(error, key)
  }
}

/** `fromText` for the value at a key. */
export function fromTextAt(key: string | Uint8Array, encoding: Encoding, text: string): unknown {
  try {
    return fromText(encoding, text)
  } catch (error) {
    throw withKey(error, key)
  }
}

/** The error of a call for strings that has met the head of a collection. */
export function holdsCollection(key: string | Uint8Array): VarveError {
  return new VarveError(
    'VARVE_WRONG_TYPE',
    `The key ${shownKey(key)} holds a collection, not a value. Use it with hash(), list(), set(), sortedSet() or stream(), or replace it with put().`
  )
}
