// Checks of the value of one option.

import { invalid } from '../base/errors.ts'
import { textInFile } from '../base/file-text.ts'

export function bytesOption(name: string, value: unknown, fallback: number, least: number, most: number): number {
  if (value === undefined) return fallback
  if (typeof value !== 'number' || !Number.isSafeInteger(value) || value < least || value > most) {
    throw invalid(`${name} must be a whole number from ${least} to ${most}, not ${String(value)}.`)
  }
  return value
}

export function flag(name: string, value: unknown, fallback: boolean): boolean {
  if (value === undefined) return fallback
  if (typeof value !== 'boolean') throw invalid(`${name} must be true or false, not ${String(value)}.`)
  return value
}

/** The bound of a cache. */
export const maxBytesOf = (value: unknown): number =>
  value === Number.POSITIVE_INFINITY
    ? value
    : bytesOption('maxBytes', value, Number.POSITIVE_INFINITY, 1, Number.MAX_SAFE_INTEGER)

/** 32 random bytes, or their text in hex or base64. The text may also be given as the bytes of its file. */
export type EncryptionKey = string | Uint8Array

/** The option of the calls that read the files of a database. */
export interface KeyOption {
  /** The key of an encrypted database. */
  readonly encryptionKey?: EncryptionKey | undefined
}

/** The text of a key in the bytes of its file; empty if they are not UTF-8. */
const textIn = ({ buffer, byteOffset, byteLength }: ArrayBufferView): string =>
  textInFile(new Uint8Array(buffer, byteOffset, Math.min(byteLength, 1024))) ?? ''

/** Returns a copy of the key's bytes. The error does not repeat the value. @internal */
export function parseKey(given: unknown, name = 'encryptionKey'): Buffer {
  // A buffer from the pool would share its memory with others.
  const key = Buffer.alloc(32)
  const text = (ArrayBuffer.isView(given) ? textIn(given) : typeof given === 'string' ? given : '').trim()
  if (ArrayBuffer.isView(given) && given.byteLength === 32) key.set(new Uint8Array(given.buffer, given.byteOffset, 32))
  else if (/^[\da-f]{64}$/i.test(text)) key.write(text, 'hex')
  else if (/^[\w+/-]{43}=?$/.test(text)) key.write(text, 'base64')
  else {
    const fault = given === undefined ? ', but is not set' : given === '' ? ', but is empty' : ''
    const saving = ArrayBuffer.isView(given) ? 'If it is a text, save the file as UTF-8. ' : ''
    const advice = `${saving}For a new key, run: openssl rand -hex 32`
    throw invalid(`${name} must be 32 random bytes, or their text in hex or base64${fault}. ${advice}`)
  }
  return key
}

/** Has no property without a key, because the public calls may refuse an undefined one. @internal */
export const keyOption = (encryptionKey: EncryptionKey | undefined): KeyOption =>
  encryptionKey === undefined ? {} : { encryptionKey }

/** @internal */
export const keyOf = ({ encryptionKey }: KeyOption = {}): Buffer | undefined =>
  encryptionKey === undefined ? undefined : parseKey(encryptionKey)
