// Keeps a database without a key from writing to encrypted backups or an encrypted archive. Its key was probably
// forgotten, and an upload cannot be taken back.

import { keyError } from '../../base/errors.ts'
import { wasDecrypted } from '../../disk/decryption.ts'
import type { CopySource } from './source.ts'

const refusal =
  'has encrypted copies, but this database has no key, so it writes nothing there. Stop it, encrypt it with ' +
  '"npx --no-install varve encrypt" or rewrite(), and give it its key. If you want plain copies, run ' +
  '"npx --no-install varve decrypt" on it instead, or rewrite() with newEncryptionKey: null.'

/** `place` has encrypted copies. Rejects with VARVE_ENCRYPTION_KEY unless the database has a key, or was decrypted. */
export async function refusePlainCopy(
  { disk, directory }: Pick<CopySource, 'disk' | 'directory'>,
  place: string
): Promise<void> {
  if (disk.key === undefined && !(await wasDecrypted(disk, directory))) throw keyError(place, refusal)
}
