// The public functions that change the key of a closed database. rewrite.ts does the work.

import { warnOfKey } from '../options/key-warnings.ts'
import {
  type ChangedKey,
  type ChangeKeyOptions,
  changeKeyIn,
  type RewriteOptions,
  type Rewritten,
  rewriteIn
} from './rewrite.ts'

/**
 * Changes the key of a closed database without rewriting its data. After a power cut, either the old or the new key opens
 * it, and repeating the call completes it. Earlier backups still need the old key. If that key has leaked, use `rewrite`.
 *
 * @throws VarveError: VARVE_ENCRYPTION_KEY, VARVE_NOT_FOUND, VARVE_LOCKED, VARVE_CORRUPTION, VARVE_DISK_FULL
 * @example
 * import { randomBytes } from 'node:crypto'
 * import { changeKey, open } from 'varve'
 * const [encryptionKey, newEncryptionKey] = [randomBytes(32), randomBytes(32)]
 * await (await open('./secrets', { encryptionKey })).close()
 * await changeKey('./secrets', { encryptionKey, newEncryptionKey })
 */
export async function changeKey(directory: string, options: ChangeKeyOptions): Promise<ChangedKey> {
  return warnedIfUnchanged(directory, await changeKeyIn(directory, options))
}

/**
 * Encrypts or decrypts a closed database, or encrypts it anew, by rewriting all its files. It needs free space of the size
 * of the database. After a power cut the database is complete in its old or its new form, and the call can be repeated.
 *
 * @throws VarveError: VARVE_ENCRYPTION_KEY, VARVE_NOT_FOUND, VARVE_LOCKED, VARVE_CORRUPTION, VARVE_DISK_FULL,
 * VARVE_ABORTED
 * @example
 * import { randomBytes } from 'node:crypto'
 * import { open, rewrite } from 'varve'
 * await (await open('./notes')).close()
 * await rewrite('./notes', { newEncryptionKey: randomBytes(32) })
 */
export async function rewrite(directory: string, options: RewriteOptions): Promise<Rewritten> {
  const done = await rewriteIn(directory, options)
  return options.newEncryptionKey === null ? done : warnedIfUnchanged(directory, done)
}

/** A program that has swapped its two keys would otherwise discard the one that opens the database. */
function warnedIfUnchanged<Result extends ChangedKey>(directory: string, done: Result): Result {
  if (done.isKeyUnchanged)
    warnOfKey(`${directory} had newEncryptionKey already, so its key is unchanged. Keep that key.`)
  return done
}
