// Prints the files of a database without opening it, for `varve inspect` and `varve doctor`.

import native from '#native'
import { loadVersion, withDatabase, withDisk } from '../backup/copies/environment.ts'
import { VarveError } from '../base/errors.ts'
import { describeVersion, keyText } from '../database/describe.ts'
import { join, parseName, tableName } from '../disk/files.ts'
import { isNotFound } from '../disk/fs.ts'
import { outcome } from '../disk/jobs.ts'
import type { KeyOption } from '../options/values.ts'

type Write = (line: string) => void

/** How synced writes in a directory reach the disk. */
export interface SyncMethod {
  /** true: by direct I/O, past the page cache. false: by fdatasync. */
  readonly isDirect: boolean
  readonly reason: string
}

/** Tests direct I/O with a temporary file in the directory. */
export const inspectSyncs = (directory: string): Promise<SyncMethod> =>
  withDisk((disk, { executor, fs }) => outcome(native.syncMethod(executor, fs, disk.absolute(directory))))

/**
 * Writes one line for each record of the log.
 * @internal
 */
export function inspectWal(path: string, write: Write, options: KeyOption = {}): Promise<void> {
  return withDatabase(path, options, async (disk, directory) => {
    await loadVersion(disk, directory)
    const names = (await disk.list(directory)).filter((name) => parseName(name).kind === 'wal')
    for (const name of names) {
      const text = await disk.describeSegment(join(directory, name)).catch((error: unknown) => {
        // A writer has removed the segment.
        if (!isNotFound(error)) throw error
      })
      if (text === undefined) continue
      write(name)
      for (const line of text.split('\n')) if (line !== '') write(`  ${line}`)
    }
  })
}

/**
 * Writes the lines of the current manifest without their checksums.
 * @internal
 */
export function inspectManifest(path: string, write: Write, options: KeyOption = {}): Promise<void> {
  return withDatabase(path, options, async (disk, directory) => {
    const { name, bytes } = await loadVersion(disk, directory)
    write(name)
    for (const line of bytes.toString('utf8').split('\n')) if (line !== '') write(`  ${line.slice(9)}`)
  })
}

/**
 * Writes one line for each table, level by level.
 * @internal
 */
export function inspectLevels(path: string, write: Write, options: KeyOption = {}): Promise<void> {
  return withDatabase(path, options, async (disk, directory) => {
    const { version } = await loadVersion(disk, directory)
    for (const line of describeVersion(version)) write(line)
  })
}

/**
 * Writes the properties of each table, or of the table with the given name.
 * @internal
 */
export function inspectTable(
  path: string,
  write: Write,
  options: KeyOption & { readonly file?: string } = {}
): Promise<void> {
  return withDatabase(path, options, async (disk, directory) => {
    const { version } = await loadVersion(disk, directory)
    const files = version.levels
      .flat()
      .filter(({ number }) => options.file === undefined || tableName(number) === options.file)
    if (files.length === 0 && options.file !== undefined) {
      throw new VarveError('VARVE_NOT_FOUND', `There is no table ${options.file} in ${directory}.`, {
        file: join(directory, options.file)
      })
    }
    const engine = native.createEngine(disk.executor, disk.fs, 0)
    for (const file of files) {
      const opened = await outcome(
        native.openTable(engine, join(directory, tableName(file.number)), file.number, file.id)
      ).catch(async (error: unknown) => {
        // A writer may have compacted the table meanwhile.
        const { levels } = (await loadVersion(disk, directory)).version
        if (levels.flat().some(({ number }) => number === file.number)) throw error
      })
      if (opened === undefined) continue
      const { table, properties } = opened
      write(tableName(file.number))
      for (const [name, value] of Object.entries(properties))
        write(`  ${name}: ${Buffer.isBuffer(value) ? keyText(value) : String(value)}`)
      native.release(table)
    }
    native.release(engine)
  })
}
