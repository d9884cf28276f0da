// Opens a data directory in place of a server, for the commands with `--dir`, and tells it from the
// directory of another store.

import type { Database } from '../../../lib/index.ts'
import { checkNoOtherStore, findOtherStore, type OtherStore } from '../../../lib/internal/tools.ts'
import type { KeySpace } from '../../core/store/databases.ts'
import { codeOf } from '../terminal/exit.ts'
import { databaseExit } from './database-errors.ts'
import { openBeside } from './sharing.ts'

export const spaceNeedsDirectory = 'A server has no spaces: --space needs --dir with a data directory.'

/** An export reads each block once, and an import hardly any, so a larger cache would only take memory. */
const blockCacheBytes = 8 * 2 ** 20

/** Errors of the database become messages that say what to do. */
export async function withDirectory<T>(
  dir: string,
  readOnly: boolean,
  use: (db: Database<Buffer, Buffer>) => Promise<T>,
  { createIfMissing = true } = {}
): Promise<T> {
  try {
    const db = await openBeside<Buffer, Buffer>(dir, {
      keyEncoding: 'buffer',
      valueEncoding: 'buffer',
      blockCacheBytes,
      // An import reports nothing as stored before `close`, which syncs.
      ...(readOnly ? { readOnly, lock: true } : { durability: 'os', createIfMissing })
    })
    try {
      return await use(db)
    } finally {
      await db.close()
    }
  } catch (error) {
    throw databaseExit(error)
  }
}

export async function otherStoreOf(path: string): Promise<OtherStore | undefined> {
  return findOtherStore(path).catch((error: unknown) => Promise.reject(databaseExit(error)))
}

/**
 * Ends the program if the path holds another store. It is for commands that use a directory before the library opens
 * it, and leaves all other errors to them.
 */
export async function refuseOtherStore(path: string): Promise<void> {
  try {
    await checkNoOtherStore(path)
  } catch (error) {
    if (codeOf(error) === 'VARVE_OTHER_STORE') throw databaseExit(error)
  }
}

/** The named space, or else the one that a server would use as this database. */
export async function spaceOf(db: Database<Buffer, Buffer>, name: string | undefined, database = 0): Promise<KeySpace> {
  const { Databases } = await import('../../core/store/databases.ts')
  return name === undefined ? new Databases(db, () => false).spaceOf(database) : db.space(name)
}
