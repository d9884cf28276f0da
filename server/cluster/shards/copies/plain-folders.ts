// A group that begins a new folder has no copies of its own that show whether its key was forgotten. So the newest copy
// beside it decides: in its set, or in the whole place if its set has none. Older ones do not count, because a folder
// that a group has left keeps its encryption for ever.
import { type ListBackupsOptions, VarveError } from '../../../../lib/index.ts'
import { encryptionOfCopies, refusePlainCopyOf } from '../../../../lib/internal/tools.ts'
import { below, foldersIn, isSet, isShardFolder } from './folders.ts'

/**
 * Rejects with VARVE_ENCRYPTION_KEY if `folder` is new, and the newest copy beside it in `place` is encrypted.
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
  const newest =
    (await newestOf(await shardsIn(own, options), options)) ??
    (await newestOf([place, ...(await shardsIn(sets, options))], options))
  if (newest?.isEncrypted) await refusePlainCopyOf(directory, newest.folder)
}

async function shardsIn(sets: readonly string[], options: ListBackupsOptions): Promise<string[]> {
  const folders: string[] = []
  for (const set of sets)
    folders.push(...(await foldersIn(set, options)).filter(isShardFolder).map((name) => below(set, name)))
  return folders
}

interface Copy {
  readonly folder: string
  readonly isEncrypted: boolean
  readonly createdMs: number
}

/** Resolves to undefined if no folder has a readable copy. */
async function newestOf(folders: readonly string[], options: ListBackupsOptions): Promise<Copy | undefined> {
  let newest: Copy | undefined
  for (const folder of folders) {
    const found = await encryptionOfCopies(folder, options).catch((error: unknown) => {
      const code = error instanceof VarveError ? error.code : undefined
      // Without any key, the copies would be plain beside those that the key of the bucket protects.
      const isHarmless =
        code === 'VARVE_ENCRYPTION_KEY' ? options.encryptionKey !== undefined : code === 'VARVE_CORRUPTION'
      if (!isHarmless) throw error
    })
    if (found && (newest === undefined || found.createdMs > newest.createdMs)) newest = { ...found, folder }
  }
  return newest
}
