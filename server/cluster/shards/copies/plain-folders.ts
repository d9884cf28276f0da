// A group that begins a new folder has no copies of its own that show whether its key was forgotten. So the folders
// beside it decide: those of its set, or all others in the place if its set has none.
import { type ListBackupsOptions, VarveError } from '../../../../lib/index.ts'
import { encryptionOfCopies, refusePlainCopyOf } from '../../../../lib/internal/tools.ts'
import { below, foldersIn, isSet, isShardFolder } from './folders.ts'

/**
 * Rejects with VARVE_ENCRYPTION_KEY if `folder` would be the first plain one among encrypted copies in `place`.
 * REQUIRES: the database in `directory` has no key.
 */
export async function refusePlainFolder(
  directory: string,
  place: string,
  folder: string,
  options: ListBackupsOptions
): Promise<void> {
  if ((await encryptionOfCopies(folder, options)) !== undefined) return
  const sets = (await foldersIn(place, options)).filter(isSet).map((name) => below(place, name))
  const own = sets.filter((set) => folder.startsWith(set))
  const inSet = await statesOf(await shardsIn(own, options), options)
  const states = inSet.size > 0 ? inSet : await statesOf([place, ...(await shardsIn(sets, options))], options)
  for (const [other, isEncrypted] of states) if (isEncrypted) return refusePlainCopyOf(directory, other)
}

async function shardsIn(sets: readonly string[], options: ListBackupsOptions): Promise<string[]> {
  const folders: string[] = []
  for (const set of sets)
    folders.push(...(await foldersIn(set, options)).filter(isShardFolder).map((name) => below(set, name)))
  return folders
}

/** Whether each folder that has readable copies is encrypted. */
async function statesOf(folders: readonly string[], options: ListBackupsOptions): Promise<Map<string, boolean>> {
  const states = new Map<string, boolean>()
  for (const folder of folders) {
    const found = await encryptionOfCopies(folder, options).catch((error: unknown) => {
      const code = error instanceof VarveError ? error.code : undefined
      // Without any key, the copies would be plain beside those that the key of the bucket protects.
      const isHarmless =
        code === 'VARVE_ENCRYPTION_KEY' ? options.encryptionKey !== undefined : code === 'VARVE_CORRUPTION'
      if (!isHarmless) throw error
    })
    if (found !== undefined) states.set(folder, found.isEncrypted)
  }
  return states
}
