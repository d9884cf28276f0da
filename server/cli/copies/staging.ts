// The folder in which the restore of a set collects its shards. The next restore continues with the tables in it.

import { readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { currentName, keyName, restoringName } from '../../../lib/internal/tools.ts'
import { syncDirectory } from '../../base/files/sync-directory.ts'

export const lockName = '.lock'

const isTable = (name: string): boolean => name.endsWith('.sst')

export const hasTables = async (staging: string): Promise<boolean> =>
  (await readdir(staging, { recursive: true })).some(isTable)

/** Keeps these folders of shards, or the files of a single shard. */
export async function keepOnly(staging: string, kept: readonly string[] | 'files'): Promise<void> {
  for (const entry of await readdir(staging, { withFileTypes: true })) {
    const isKept = entry.name === lockName || (kept === 'files' ? entry.isFile() : kept.includes(entry.name))
    if (!isKept) await rm(join(staging, entry.name), { recursive: true })
  }
}

/** Makes a shard an incomplete restore again, because the next attempt may choose a later moment and other slots. */
export async function reopenRestore(dir: string): Promise<void> {
  const names = await readdir(dir).catch((): string[] => [])
  if (names.length === 0) return
  if (!names.includes(restoringName)) {
    const keyLine = names.includes(keyName) ? await readFile(join(dir, keyName)) : ''
    await writeFile(join(dir, restoringName), keyLine, { flush: true })
  }
  await rm(join(dir, currentName), { force: true })
  await syncDirectory(dir)
  for (const name of names) {
    if (!isTable(name) && name !== restoringName && name !== lockName)
      await rm(join(dir, name), { recursive: true, force: true })
  }
}
