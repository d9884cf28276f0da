// Finds the files that were set aside in an encrypted directory, and that its present key does not protect.

import { withDirectory } from '../backup/copies/environment.ts'
import { join } from '../disk/files.ts'
import type { Disk } from '../disk/fs.ts'
import { formOfDatabase, formsOf } from '../disk/key-files.ts'

/** A folder in `lost/` or `former/`. Delete it when it is not needed any more. */
export interface Leftover {
  readonly path: string
  /** true: it has files in plain text. false: an earlier key opens it, and with it perhaps the whole database. */
  readonly isPlain: boolean
}

/** Needs no key. The result is empty for a plain directory. @internal */
export const leftoversOf = (directory: string): Promise<Leftover[]> => withDirectory(directory, leftoversIn)

/** @internal */
export async function leftoversIn(disk: Disk, directory: string): Promise<Leftover[]> {
  const own = await formOfDatabase(disk, directory, await disk.list(directory))
  if (own?.isEncrypted !== true) return []
  const leftovers: Leftover[] = []
  const visit = async (path: string, depth: number): Promise<void> => {
    if ((await disk.statIfThere(path))?.isDirectory !== true) return
    const names = await disk.list(path)
    const forms = await formsOf(disk, path, names)
    // Damage can hide that a file is plain, but the folder of an encrypted database has a key line.
    const isUnmarked = forms.length > 0 && !forms.some(({ isEncrypted, error }) => isEncrypted || error)
    const isPlain = isUnmarked || forms.some(({ isEncrypted }) => isEncrypted === false)
    if (isPlain || forms.some(({ wrapped = own.wrapped }) => wrapped !== own.wrapped)) leftovers.push({ path, isPlain })
    if (depth > 0) for (const name of names) await visit(join(path, name), depth - 1)
  }
  for (const name of ['lost', 'former']) await visit(join(directory, name), 1)
  return leftovers
}
