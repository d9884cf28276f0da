// DataKey: the random key that seals the files of an encrypted database. The user's key only seals the data key, so it
// can change while the data stays as it is. docs/internals/encryption.md has the design.
//
//   wrapped  := base64url(id[16] · seal(user's key, "varve key" · id, secret[32]))
//   key line := the checked line {"format":"encrypted","version":1,"key":"<wrapped>"}

import native from '#native'
import { VarveError } from '../base/errors.ts'
import { checkedLine, contentOf } from './checked-line.ts'

export interface DataKey {
  readonly secret: Buffer
  readonly wrapped: string
  /** The key line, with its newline. */
  readonly line: Buffer
}

/** The fields with which key lines and catalogues begin. Earlier versions refuse the format as unknown. */
export interface KeyFields {
  readonly format: 'encrypted'
  readonly version: number
  readonly key: string
}

export type Random = (bytes: number) => Uint8Array

const idBytes = 16

export const keyFieldsOf = (wrapped: string): KeyFields => ({ format: 'encrypted', version: 1, key: wrapped })

/** `file` is named in the error if a later version of varve has written the fields. */
export function wrappedIn({ version, key }: KeyFields, file: string): string {
  if (version === 1) return String(key)
  const text = `The encryption has version ${version}; this varve reads version 1 (${file}).`
  throw new VarveError('VARVE_UNSUPPORTED', text, { file, offset: 0 })
}

/** The wrapped key of a file that begins with these bytes; undefined unless they begin with an intact key line. */
export function wrappedAtStart(start: Buffer, file: string): string | undefined {
  const json = contentOf(start.subarray(0, Math.max(0, start.indexOf(10))))?.toString()
  return json?.startsWith('{"format":"encrypted"') ? wrappedIn(JSON.parse(json), file) : undefined
}

const associatedOf = (id: Uint8Array): Buffer => Buffer.concat([Buffer.from('varve key'), id])

const dataKeyOf = (secret: Buffer, wrapped: string): DataKey => ({
  secret,
  wrapped,
  line: checkedLine(Buffer.from(JSON.stringify(keyFieldsOf(wrapped))))
})

/** Wraps a data key with the user's key. Without `secret`, it is a new one. */
export function wrap(key: Buffer, random: Random, secret: Buffer = Buffer.alloc(32, random(32))): DataKey {
  const id = random(idBytes)
  return dataKeyOf(secret, Buffer.concat([id, native.seal(key, associatedOf(id), secret)]).toString('base64url'))
}

/** Returns undefined if the user's key does not fit. */
export function unwrap(key: Buffer, wrapped: string): DataKey | undefined {
  const bytes = Buffer.from(wrapped, 'base64url')
  const secret = native.unseal(key, associatedOf(bytes.subarray(0, idBytes)), bytes.subarray(idBytes))
  return secret && dataKeyOf(secret, wrapped)
}
