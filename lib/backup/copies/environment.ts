// Provides a file system and threads for calls that work on closed databases and on backups, and releases them
// afterwards.

import native from '#native'
import { noDatabase } from '../../disk/directory.ts'
import { join } from '../../disk/files.ts'
import { Disk, isNotFound } from '../../disk/fs.ts'
import { findKey } from '../../disk/key-files.ts'
import { refuseOtherStore } from '../../disk/other-stores.ts'
import { currentManifest, readManifest } from '../../engine/tree/manifest.ts'
import type { Version } from '../../engine/tree/version.ts'
import { type Environment, realEnvironment } from '../../options/options.ts'
import { type KeyOption, keyOf } from '../../options/values.ts'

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
export function withDirectory<Result>(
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

/** Like `withDirectory`, with a disk that has the data key. Rejects with VARVE_ENCRYPTION_KEY unless the key fits. */
export async function withDatabase<Result>(
  directory: string,
  options: KeyOption,
  use: (disk: Disk, path: string, environment: Environment) => Promise<Result>,
  environmentOf: () => Environment = realEnvironment
): Promise<Result> {
  const key = keyOf(options)
  const useWithKey = async (stored: Disk, path: string, environment: Environment): Promise<Result> => {
    const names = await stored.list(path)
    const found = await findKey(stored, path, names, key)
    if (key !== undefined && found === undefined) throw noDatabase(path)
    return stored.withKey(found, (disk) => use(disk, path, environment))
  }
  return withDirectory(directory, useWithKey, environmentOf)
}

export async function loadVersion(
  disk: Disk,
  directory: string
): Promise<{ name: string; version: Version; bytes: Buffer }> {
  const name = await currentManifest(disk, directory)
  if (name === undefined) throw noDatabase(directory)
  const path = join(directory, name)
  const bytes = await disk.readFile(path)
  return { name, version: readManifest(path, bytes).version, bytes }
}
