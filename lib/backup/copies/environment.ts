// Provides a file system and threads for calls that work on closed databases and on backups, and releases them
// afterwards.

import native from '#native'
import { noDatabase } from '../../disk/directory.ts'
import { Disk, isNotFound } from '../../disk/fs.ts'
import { refuseOtherStore } from '../../disk/other-stores.ts'
import { type Environment, realEnvironment } from '../../options/options.ts'

/** Calls `use` with a disk on the file system of the environment, and releases the environment afterwards. */
export async function withDisk<Result>(
  use: (disk: Disk, environment: Environment) => Promise<Result>,
  environmentOf: () => Environment = realEnvironment
): Promise<Result> {
  const environment = environmentOf()
  try {
    return await use(new Disk(environment.fs, environment.executor), environment)
  } finally {
    native.release(environment.executor)
  }
}

/**
 * Calls `use` with a disk that is bound to the directory of a database, and with its absolute path. Rejects with
 * VARVE_NOT_FOUND if the directory is missing, and with VARVE_OTHER_STORE if it is not one of varve.
 */
export function withDatabase<Result>(
  directory: string,
  use: (disk: Disk, path: string, environment: Environment) => Promise<Result>,
  environmentOf: () => Environment = realEnvironment
): Promise<Result> {
  return withDisk(async (outside, environment) => {
    const path = outside.absolute(directory)
    await refuseOtherStore(outside, path)
    const disk = await outside.hold(path).catch((error) => {
      throw isNotFound(error) ? noDatabase(path) : error
    })
    try {
      return await use(disk, path, environment)
    } finally {
      disk.release()
    }
  }, environmentOf)
}
