// The file `own-backups` lists the backups that a data directory has made, so it recognizes them under a new host name.
// Each line has the inode number of IDENTITY, which makes the list void in a copy of the files. A disk snapshot keeps
// that number, but lacks the lines of the original's later backups.
import { readFile, stat } from 'node:fs/promises'
import { join } from 'node:path'
import type { BackupInfo } from '../../../lib/index.ts'
import { replaceDataFile } from '../../base/files/replace-file.ts'

const fileName = 'own-backups'

/** Returns the backups that the directory has made at its present `location` or an earlier one, and saves that list. */
export async function noteOwnBackups(
  directory: string,
  listed: readonly BackupInfo[],
  location: string | undefined
): Promise<ReadonlySet<BackupInfo>> {
  const { ino } = await stat(join(directory, 'IDENTITY'), { bigint: true })
  const lineOf = ({ id, createdMs }: BackupInfo): string => `${ino} ${id} ${createdMs}`
  const noted = new Set((await readFile(join(directory, fileName), 'utf8').catch(() => '')).split('\n'))
  const own = listed.filter((one) => one.location === location || noted.has(lineOf(one)))
  // A full disk must not prevent pruning. The next backup saves the list again.
  await replaceDataFile(directory, fileName, own.map(lineOf).join('\n')).catch(() => undefined)
  return new Set(own)
}
