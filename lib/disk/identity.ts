// IDENTITY: the random id of the database in a directory. It is created with the database and never changes. Backups
// record it, so that the backups of different databases can be told apart. The file is one checked line:
//
//   9c1f2a77 {"format":1,"id":"q83vEjRWeJCrze8SNFZ4kA"}

import { VarveError } from '../base/errors.ts'
import { checkedLine, contentOfFile } from './checked-line.ts'
import { identityName, join, temporaryName } from './files.ts'
import type { Disk, Stat } from './fs.ts'

/** Replaces the file atomically. The new name is durable once the directory is synced. */
export async function writeIdentity(disk: Disk, directory: string, id: Uint8Array): Promise<void> {
  const json = JSON.stringify({ format: 1, id: Buffer.from(id).toString('base64url') })
  const temporary = join(directory, temporaryName(identityName))
  await disk.writeFile(temporary, checkedLine(Buffer.from(json)))
  await disk.rename(temporary, join(directory, identityName))
}

/** A new id as base64url. */
export const newIdentity = (random: (bytes: number) => Uint8Array): string =>
  Buffer.from(random(16)).toString('base64url')

/** Tells a directory from all others, whichever path leads to it. A removed one may leave its inode to the next. */
export const directoryIdOf = ({ device, inode }: Stat, identity: string): string => `${device} ${inode} ${identity}`

/** Rejects if the file is damaged. */
export async function checkIdentity(disk: Disk, directory: string): Promise<void> {
  await readIdentity(disk, directory)
}

/** The id as base64url. */
export async function readIdentity(disk: Disk, directory: string): Promise<string> {
  const path = join(directory, identityName)
  const content = contentOfFile(await disk.readFile(path, 4096))
  if (content !== undefined) return (JSON.parse(content.toString('utf8')) as { readonly id: string }).id
  throw new VarveError('VARVE_CORRUPTION', `IDENTITY is damaged (${path} at 0).`, { file: path, offset: 0 })
}
