// Password hashes, made with scrypt on the thread pool: one hash takes tens of milliseconds and 16 MiB. The parameters
// are stored with each user, so that the cost can be raised for new users.
//
// Redis gives only the SHA-256 of a password, which is fast to guess from. It is never stored: an *imported hash* is the
// scrypt hash of that digest, with a mark before it.
import { createHash, randomBytes, scrypt, timingSafeEqual } from 'node:crypto'

/** The scrypt parameters of a user's hashes. */
export interface Hashing {
  readonly cost: number
  readonly blockSize: number
  readonly parallelization: number
  /** Random bytes in base64. */
  readonly salt: string
}

const hashBytes = 32
/** The longest argument that a client may send before its login, as in Redis. */
export const passwordBytesMax = 16 * 2 ** 10

export const newHashing = (): Hashing => ({
  cost: 2 ** 14,
  blockSize: 8,
  parallelization: 1,
  salt: randomBytes(16).toString('base64')
})

/** Computes the hash of a password in base64. */
export function hashOf(password: Buffer, { cost, blockSize, parallelization, salt }: Hashing): Promise<string> {
  const options = { N: cost, r: blockSize, p: parallelization, maxmem: 256 * cost * blockSize }
  return new Promise((resolve, reject) => {
    scrypt(password, Buffer.from(salt, 'base64'), hashBytes, options, (error, hash) => {
      if (error === null) resolve(hash.toString('base64'))
      else reject(error)
    })
  })
}

const importedMark = 'sha256:'

export const isImported = (hash: string): boolean => hash.startsWith(importedMark)

export const sha256Of = (password: Buffer): Buffer => createHash('sha256').update(password).digest()

/** The HMAC in scrypt takes a longer password by its SHA-256, so the digest would match the hash of such a password. */
export const replacedBytesMax = 64

/** It has a salt of its own, so that the digest is no password. */
export async function importedHashOf(sha256: Buffer, hashing: Hashing): Promise<string> {
  const salt = Buffer.concat([Buffer.from(importedMark), Buffer.from(hashing.salt, 'base64')]).toString('base64')
  return importedMark + (await hashOf(sha256, { ...hashing, salt }))
}

/** Whether `hash` is one of `hashes`. It compares in constant time, so that the duration reveals nothing. */
export function isAmong(hash: string, hashes: readonly string[]): boolean {
  const wanted = Buffer.from(hash)
  let isFound = false
  for (const each of hashes) {
    const bytes = Buffer.from(each)
    if (bytes.length === wanted.length && timingSafeEqual(bytes, wanted)) isFound = true
  }
  return isFound
}
