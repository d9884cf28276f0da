// The files of a repository in a directory. Its file LOCK is held exclusively while a backup is made or removed, and
// shared while one is read.

import native from '#native'
import { invalid } from '../../../base/errors.ts'
import { limitAccess } from '../../../disk/access.ts'
import { refuseBuildOutput } from '../../../disk/build-output.ts'
import { lockDirectory, makeDirectories } from '../../../disk/directory.ts'
import { join, parseName, temporaryName, withoutUsersKey } from '../../../disk/files.ts'
import { type Disk, isNotFound } from '../../../disk/fs.ts'
import { otherStoreAt, otherStoreError } from '../../../disk/other-stores.ts'
import type { TableFile } from '../../../engine/tree/version.ts'
import { refuseEncrypted } from '../../buckets/encryption.ts'
import { type CopySource, placeOfTable } from '../source.ts'
import { copyTable } from '../tables.ts'
import { type Access, cataloguePattern, noBackups, type RepositoryFiles, type StoredFile } from './files.ts'

export class DirectoryFiles implements RepositoryFiles {
  readonly place: string
  readonly isLocal = true
  /** The disk that is bound to the directory. */
  readonly #disk: Disk
  readonly #signal: AbortSignal | undefined
  #lock: native.Lock | undefined

  private constructor(disk: Disk, path: string, signal: AbortSignal | undefined) {
    this.#disk = disk
    this.place = path
    this.#signal = signal
  }

  /** The path must be absolute. New folders are no more readable than `source`. */
  static async open(
    outside: Disk,
    path: string,
    access: Access,
    signal?: AbortSignal,
    source?: string
  ): Promise<DirectoryFiles> {
    const make = async (folder: string, create: () => Promise<unknown>): Promise<void> => {
      if ((await outside.statIfThere(folder)) !== undefined) return
      await create()
      await limitAccess(outside, { path: folder, root: path, isNew: true }, source ?? path)
    }
    await checkPlace(outside, path)
    if ((await outside.statIfThere(join(path, 'backups'))) === undefined) {
      if (access !== 'add') throw noBackups(path)
      refuseBuildOutput(path)
    }
    if (access === 'add') await make(path, () => makeDirectories(outside, path))
    const disk = await outside.hold(path)
    const files = new DirectoryFiles(disk, path, signal)
    try {
      if (access === 'read') files.#lock = await lockDirectory(disk, path, false)
      if (access === 'read' || access === 'list') return files
      await checkNoDatabase(disk, path)
      files.#lock = await lockDirectory(disk, path, true)
      for (const folder of [join(path, 'tables'), join(path, 'backups')])
        await make(folder, () => disk.makeDirectory(folder))
      await disk.syncDirectory(path)
      return files
    } catch (error) {
      await files.close()
      throw error
    }
  }

  async close(): Promise<void> {
    if (this.#lock !== undefined) native.release(this.#lock)
    this.#disk.release()
  }

  placeOf(name: string): string {
    return name.split('/').reduce((path, part) => join(path, part), this.place)
  }

  async *list(folder: string, after = ''): AsyncGenerator<StoredFile> {
    const path = this.placeOf(folder)
    if (!(await this.#disk.statIfThere(path))?.isDirectory) return
    for (const name of await this.#disk.list(path)) {
      if (name <= after) continue
      const stat = await this.#disk.statIfThere(join(path, name))
      if (stat !== undefined) yield { name: `${folder}/${name}`, bytes: stat.size, modifiedMs: stat.modifiedMs }
    }
  }

  async read(name: string): Promise<Buffer | undefined> {
    const path = this.placeOf(name)
    const bytes = await this.#disk
      .readFile(path)
      .catch((error) => (isNotFound(error) ? undefined : Promise.reject(error)))
    if (bytes !== undefined) refuseEncrypted(path, [bytes])
    return bytes
  }

  async checksum(name: string, copy?: { disk: Disk; path: string }): Promise<native.FileSum | undefined> {
    const path = this.placeOf(name)
    if ((await this.#disk.statIfThere(path)) === undefined) return undefined
    if (copy === undefined) return this.#disk.checksumFile(path, this.#signal)
    return this.#disk.copyFile(path, copy.disk, copy.path, this.#signal)
  }

  async addTable(name: string, source: CopySource, table: TableFile, check: (crc: number) => void): Promise<number> {
    const disk = this.#disk
    const temporary = temporaryName(this.placeOf(name))
    if ((await disk.statIfThere(temporary)) !== undefined) await disk.unlink(temporary)
    try {
      const crc = await copyTable(source, table, disk, temporary, { signal: this.#signal })
      check(crc)
      await disk.rename(temporary, this.placeOf(name))
      return crc
    } catch (error) {
      await disk.unlink(temporary).catch(() => undefined)
      throw error
    }
  }

  // A file gets its name only after it was verified.
  async compareTable(name: string, source: CopySource, table: TableFile): Promise<number | undefined> {
    const { disk, path } = placeOfTable(source, table)
    const { crc } = await disk.stored.checksumFile(path, this.#signal)
    return (await this.checksum(name))?.crc === crc ? crc : undefined
  }

  async addCatalogue(name: string, bytes: Buffer, checkTables: () => Promise<void>): Promise<boolean> {
    await checkTables()
    const path = this.placeOf(name)
    await this.#disk.syncDirectory(this.placeOf('tables'))
    await this.#disk.writeFile(temporaryName(path), bytes)
    await this.#disk.rename(temporaryName(path), path)
    await this.#disk.syncDirectory(this.placeOf('backups'))
    return true
  }

  async removeCatalogue(name: string): Promise<void> {
    await this.#disk.unlink(this.placeOf(name))
    await this.#disk.syncDirectory(this.placeOf('backups'))
  }

  async removeUnused(find: () => Promise<StoredFile[]>): Promise<StoredFile[]> {
    const unused = await find()
    for (const { name } of unused) await this.#disk.unlink(this.placeOf(name))
    return unused
  }
}

// Refuses the directory of another store, unless it has backups already.
async function checkPlace(outside: Disk, path: string): Promise<void> {
  const store = await otherStoreAt(outside, path)
  if (store === undefined) return
  const names = await outside.list(join(path, 'backups')).catch(() => [])
  if (!names.some((name) => cataloguePattern.test(`backups/${name}`))) throw otherStoreError(path, store)
}

async function checkNoDatabase(disk: Disk, path: string): Promise<void> {
  const found = withoutUsersKey(await disk.list(path)).find(
    (name) => !['foreign', 'lock'].includes(parseName(name).kind)
  )
  if (found === undefined) return
  throw invalid(`${path} holds a database (${found}): keep backups in a directory of their own.`)
}
