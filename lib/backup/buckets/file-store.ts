// FileStore: objects as the files of a directory, which several processes or machines may use at once.
//
// An object is written and synced in the folder .uploads. A rename then gives it its name, or a hard link if it must not
// replace another object. As in S3, a folder exists while it has objects.

import { dirname, join } from 'node:path'
import { nativeCode, VarveError } from '../../base/errors.ts'
import { checkPermission } from '../../base/permissions.ts'
import { limitAccess } from '../../disk/access.ts'
import { refuseBuildOutput } from '../../disk/build-output.ts'
import { makeDirectories } from '../../disk/directory.ts'
import { type Disk, isLinkRefused, isNotFound } from '../../disk/fs.ts'
import type { Environment } from '../../options/options.ts'
import { type Chunks, readBytes, writeChunks } from './chunks.ts'
import {
  type Call,
  type Creation,
  type ListedObject,
  type NameFilter,
  noConditionalWrites,
  type ObjectStore,
  type Page,
  type Range
} from './store.ts'

const uploadsName = '.uploads'
const uploadPattern = /^[\da-f]{24}$/
/** An upload that has not grown for this time was left by a crash. */
const abandonedMs = 3_600_000
const pageNames = 256

export class FileStore implements ObjectStore {
  readonly #disk: Disk
  readonly #root: string
  readonly #random: Environment['random']
  readonly #source: string | undefined
  #hasRemovedStale = false

  /** New folders are no more readable than `source`. */
  constructor(disk: Disk, root: string, random: Environment['random'], source?: string) {
    this.#source = source
    this.#disk = disk
    this.#root = join(root)
    this.#random = random
  }

  async read(name: string, offset: number): Promise<Range | undefined> {
    const path = join(this.#root, name)
    const tagOf = async () => {
      const { size, inode, modifiedMs } = await this.#disk.stat(path)
      return { objectBytes: size, tag: `${inode} ${modifiedMs} ${size}` }
    }
    try {
      for (;;) {
        const before = await tagOf()
        const length = Math.max(0, Math.min(readBytes, before.objectBytes - offset))
        const chunk = await this.#disk.readRange(path, offset, length)
        if ((await tagOf()).tag === before.tag) return { ...before, chunks: [chunk] }
      }
    } catch (error) {
      return isNotFound(error) ? undefined : fail(error)
    }
  }

  write(name: string, _size: number, chunks: Chunks, call: Call): Promise<void> {
    return this.#store(name, chunks, call, (from, to) => this.#disk.rename(from, to))
  }

  create(name: string, chunks: readonly Uint8Array[], call: Call): Promise<Creation> {
    return this.#store(name, chunks, call, async (from, to) => {
      try {
        await this.#disk.link(from, this.#disk, to)
        return 'created'
      } catch (error) {
        if (nativeCode(error) !== 'EXISTS') throw isLinkRefused(error) ? noConditionalWrites(this.#root) : error
        // NFS repeats a request whose reply was lost, and then reports the link that it has made itself.
        return (await this.#disk.stat(from)).links > 1 ? 'unsure' : 'exists'
      }
    })
  }

  async list(folder: string, { after = '', startsWith = '' }: NameFilter): Promise<Page> {
    const path = join(this.#root, folder)
    const all = await this.#disk.list(path).catch((error) => (isNotFound(error) ? [] : fail(error)))
    const names = all.filter((name) => name > after && name.startsWith(startsWith) && name !== uploadsName)
    const pageAt = async (start: number): Promise<Page> => {
      const end = start + pageNames
      const stated = async (name: string) => ({ name, stat: await this.#disk.statIfThere(join(path, name)) })
      const objects: ListedObject[] = []
      const folders: string[] = []
      for (const { name, stat } of await Promise.all(names.slice(start, end).map(stated)).catch(fail)) {
        if (stat?.isDirectory) folders.push(name)
        else if (stat !== undefined) objects.push({ name, bytes: stat.size, modifiedMs: stat.modifiedMs })
      }
      return { objects, folders, next: end < names.length ? () => pageAt(end) : undefined }
    }
    return pageAt(0)
  }

  async delete(name: string): Promise<void> {
    checkPermission('write', this.#root)
    const path = join(this.#root, name)
    try {
      await this.#disk.unlink(path)
      await this.#disk.syncDirectory(dirname(path))
    } catch (error) {
      if (!isNotFound(error)) fail(error)
    }
    try {
      for (let folder = dirname(path); folder.length > this.#root.length; folder = dirname(folder)) {
        await this.#disk.removeDirectory(folder)
      }
    } catch {
      // The folder has other objects.
    }
  }

  async #store<Result>(
    name: string,
    chunks: Chunks,
    { signal }: Call,
    publish: (from: string, to: string) => Promise<Result>
  ): Promise<Result> {
    checkPermission('write', this.#root)
    const disk = this.#disk
    const path = join(this.#root, name)
    const upload = join(this.#root, uploadsName, Buffer.from(this.#random(12)).toString('hex'))
    const append: Disk['append'] = (...chunk) => {
      signal.throwIfAborted()
      return this.#withFolder(upload, () => disk.append(...chunk)).catch(fail)
    }
    try {
      await writeChunks({ append }, upload, chunks)
      if (!this.#hasRemovedStale) await this.#removeStaleUploads(upload).catch(() => undefined)
      signal.throwIfAborted()
      const result = await this.#withFolder(path, () => publish(upload, path)).catch(fail)
      // Another writer may have made one of the folders without having synced its name yet.
      for (let child = path; child.length > this.#root.length; child = dirname(child)) {
        await disk.syncDirectory(dirname(child)).catch(fail)
      }
      return result
    } finally {
      await disk.unlink(upload).catch(() => undefined)
    }
  }

  // Creates the folder of `path` if `work` misses it. A concurrent `delete` may remove it again while it is empty.
  async #withFolder<Result>(path: string, work: () => Promise<Result>): Promise<Result> {
    for (let attempt = 1; ; attempt++) {
      try {
        if (attempt === 2 && (await this.#disk.statIfThere(this.#root)) === undefined) refuseBuildOutput(this.#root)
        if (attempt > 1) await this.#makeFolder(dirname(path))
        return await work()
      } catch (error) {
        if (!isNotFound(error) || attempt === 10) throw error
      }
    }
  }

  async #makeFolder(folder: string): Promise<void> {
    const disk = this.#disk
    const root = this.#root
    const source = this.#source
    if ((await disk.statIfThere(folder)) !== undefined) return
    for (const path of await makeDirectories(disk, folder))
      if (source !== undefined && path.startsWith(root)) await limitAccess(disk, { path, root, isNew: true }, source)
  }

  // The new file `upload` tells the time of the file system, which may be that of another machine.
  async #removeStaleUploads(upload: string): Promise<void> {
    this.#hasRemovedStale = true
    const { modifiedMs: nowMs } = await this.#disk.stat(upload)
    for (const name of await this.#disk.list(dirname(upload))) {
      const path = join(dirname(upload), name)
      const stat = uploadPattern.test(name) ? await this.#disk.statIfThere(path) : undefined
      if (stat !== undefined && nowMs - stat.modifiedMs > abandonedMs) await this.#disk.unlink(path)
    }
  }
}

/** Removes the interrupted uploads of a store that nothing writes to, and its directory unless that has other files. */
export async function removeEmptyStore(disk: Disk, root: string): Promise<void> {
  const uploads = join(root, uploadsName)
  const names = await disk.list(uploads).catch((error) => (isNotFound(error) ? [] : fail(error)))
  for (const name of names) if (uploadPattern.test(name)) await disk.unlink(join(uploads, name)).catch(fail)
  for (const folder of [uploads, root]) await disk.removeDirectory(folder).catch(() => undefined)
}

// Callers must not take a full or failing disk of the bucket for that of the database.
function fail(error: unknown): never {
  if (!(error instanceof VarveError) || nativeCode(error) === undefined) throw error
  throw new VarveError('VARVE_BUCKET', `The directory of the bucket cannot be used: ${error.message}`, {
    cause: error,
    file: error.file
  })
}
