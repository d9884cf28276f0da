// The format of encrypted objects.
//
//   object  := header segment+
//   header  := "varvenc1" salt[32] keyCheck[16] crc[4]     crc: crc32c of the bytes before it, little-endian
//   segment := ciphertext tag[16]                          AES-256-GCM of 64 KiB; the last segment may be shorter
//
// HKDF-SHA256 of the user's key, the random salt and "varvenc1" gives the object's key and keyCheck. The nonce of a
// segment is its number (11 bytes, big-endian), then 1 for the last segment and 0 for the others. The associated data
// is the name of the object. So an object cannot be changed, shortened or put in the place of another one unnoticed.
// keyCheck and crc only tell a wrong key from damage.

import { createCipheriv, createDecipheriv, hkdfSync } from 'node:crypto'
import native from '#native'
import { keyError, VarveError } from '../../base/errors.ts'
import { type Chunks, inParts, paced } from './chunks.ts'

const magic = Buffer.from('varvenc1')
export const saltBytes = 32
const checkOffset = magic.length + saltBytes
const crcOffset = checkOffset + 16
export const headerBytes = crcOffset + 4
const segmentBytes = 64 << 10
const tagBytes = 16

export const encryptedSize = (size: number): number =>
  headerBytes + size + tagBytes * Math.max(1, Math.ceil(size / segmentBytes))

export const decryptedSize = (size: number): number =>
  Math.max(0, size - headerBytes - tagBytes * Math.ceil((size - headerBytes) / (segmentBytes + tagBytes)))

function derive(key: Buffer, salt: Uint8Array): { objectKey: Buffer; keyCheck: Buffer } {
  const bytes = Buffer.from(hkdfSync('sha256', key, salt, magic, 48))
  return { objectKey: bytes.subarray(0, 32), keyCheck: bytes.subarray(32) }
}

function nonceOf(index: number, isLast: boolean): Buffer {
  const nonce = Buffer.alloc(12)
  nonce.writeUIntBE(index, 5, 6)
  nonce[11] = isLast ? 1 : 0
  return nonce
}

/** `start` is the beginning of an encrypted object. */
export const saltOf = (start: readonly Uint8Array[]): Buffer => Buffer.concat(start, checkOffset).subarray(magic.length)

const hasMagic = (bytes: Buffer): boolean => magic.equals(bytes.subarray(0, magic.length))
const crcOf = (header: Buffer): number =>
  native.crc32c(Buffer.concat([magic, header.subarray(magic.length, crcOffset)]))

export async function* encrypt(key: Buffer, salt: Uint8Array, name: string, content: Chunks): AsyncGenerator<Buffer> {
  const { objectKey, keyCheck } = derive(key, salt)
  const header = Buffer.concat([magic, salt, keyCheck], headerBytes)
  header.writeUInt32LE(crcOf(header), crcOffset)
  yield header
  let index = 0
  for await (const { chunks, isLast } of inParts(paced(content), segmentBytes)) {
    const cipher = createCipheriv('aes-256-gcm', objectKey, nonceOf(index++, isLast)).setAAD(Buffer.from(name))
    yield Buffer.concat([...chunks.map((chunk) => cipher.update(chunk)), cipher.final(), cipher.getAuthTag()])
  }
}

/** Yields only authenticated bytes. `url` is named in errors. */
export async function* decrypt(key: Buffer, name: string, url: string, stored: Chunks): AsyncGenerator<Buffer> {
  let objectKey: Buffer | undefined
  let index = 0
  for await (const { chunks, isLast } of inParts(paced(stored), segmentBytes + tagBytes, headerBytes)) {
    const bytes = Buffer.concat(chunks)
    if (objectKey === undefined) {
      objectKey = keyOfHeader(key, url, bytes)
      if (isLast) throw damaged(url, headerBytes)
      continue
    }
    const decipher = createDecipheriv('aes-256-gcm', objectKey, nonceOf(index, isLast), { authTagLength: tagBytes })
    const content = decipher.setAAD(Buffer.from(name)).update(bytes.subarray(0, -tagBytes))
    try {
      decipher.setAuthTag(bytes.subarray(-tagBytes)).final()
    } catch {
      throw damaged(url, headerBytes + index * (segmentBytes + tagBytes))
    }
    index++
    yield content
  }
}

function keyOfHeader(key: Buffer, url: string, header: Buffer): Buffer {
  const hasCrc = header.length === headerBytes && header.readUInt32LE(crcOffset) === crcOf(header)
  if (!hasCrc && !hasMagic(header) && header.length >= magic.length) {
    throw bucketKeyError(
      url,
      'was written without a key for the bucket, but one was given. Omit that key, or use a new prefix. ' +
        'To restore or verify a backup of an encrypted database, give the key of the database as storageKey.'
    )
  }
  if (!hasCrc || !hasMagic(header)) throw damaged(url, 0)
  const { objectKey, keyCheck } = derive(key, header.subarray(magic.length, checkOffset))
  if (keyCheck.equals(header.subarray(checkOffset, crcOffset))) return objectKey
  throw bucketKeyError(url, 'is encrypted with another key. Give the encryption key that it was written with.')
}

/** For a reader without a key: throws if `start` is the beginning of an encrypted object. */
export function refuseEncrypted(url: string, start: readonly Uint8Array[]): void {
  if (!hasMagic(Buffer.concat(start, magic.length))) return
  throw bucketKeyError(url, 'is encrypted. Give the encryption key that it was written with.')
}

const bucketKeyError = (url: string, what: string): VarveError => keyError(url, what, 'bucket')

const damaged = (file: string, offset: number): VarveError =>
  new VarveError(
    'VARVE_CORRUPTION',
    `An encrypted object is damaged, or was written under another name (${file} at ${offset}).`,
    { file, offset }
  )
