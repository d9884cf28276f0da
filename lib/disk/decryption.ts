// DECRYPTED: the record that the user has asked for this database to be plain. It is a copy of IDENTITY, so it does not
// apply to a later database in the same directory.

import { decryptedName, identityName, join } from './files.ts'
import { type Disk, isNotFound } from './fs.ts'

const contentOf = (disk: Disk, directory: string, name: string): Promise<Buffer | undefined> =>
  disk.stored.readRange(join(directory, name), 0, 4096).catch((error: unknown) => {
    if (!isNotFound(error)) throw error
    return undefined
  })

/** The record is durable once the directory is synced. */
export async function noteDecryption(disk: Disk, directory: string): Promise<void> {
  const identity = await contentOf(disk, directory, identityName)
  if (identity === undefined || (await wasDecrypted(disk, directory))) return
  const path = join(directory, decryptedName)
  if ((await disk.statIfThere(path)) !== undefined) await disk.unlink(path)
  await disk.stored.writeFile(path, identity)
}

export async function wasDecrypted(disk: Disk, directory: string): Promise<boolean> {
  const noted = await contentOf(disk, directory, decryptedName)
  return noted !== undefined && (await contentOf(disk, directory, identityName))?.equals(noted) === true
}
