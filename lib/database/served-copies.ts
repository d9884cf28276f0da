// The copies of a database that a server has open. For a copy by another process, the server pins a version and writes its
// *outline*: a checkpoint without the tables. That process reads them from the server's directory. It neither links them nor
// keeps them open, so their space is free as soon as the server removes them.

import { type Backup, type BackupOptions, backup } from '../backup/copies/backup.ts'
import { describedOf, type ListBackupsOptions } from '../backup/copies/backups.ts'
import { type Described, databasesOf, descentOf, numbersText, rivalsOfNewest } from '../backup/copies/databases.ts'
import { loadVersion, withDatabase, withDisk } from '../backup/copies/environment.ts'
import { withRepository } from '../backup/copies/repository/repository.ts'
import type { SourcePin } from '../backup/copies/source.ts'
import { Target, versionOfCopy } from '../backup/copies/target.ts'
import { unlessAborted } from '../base/abort.ts'
import { VarveError } from '../base/errors.ts'
import { join, tableName } from '../disk/files.ts'
import { Disk } from '../disk/fs.ts'
import { readIdentity } from '../disk/identity.ts'
import { filesOf } from '../engine/tree/version.ts'
import { systemClock } from '../options/options.ts'
import type { KeyOption } from '../options/values.ts'
import { type Copies, copiesOf } from './checkpoint-copies.ts'
import { Database } from './database.ts'

export interface OutlinedPin extends Omit<SourcePin, 'version'> {
  /** The directory of the outline. */
  readonly path: string
}

/** Pins everything that is visible at the call, and writes the outline to the absolute `path`. */
export function pinWithOutline(
  db: Database<unknown, unknown>,
  path: string,
  signal: AbortSignal
): Promise<OutlinedPin> {
  return Database.componentsOf(db).admin.copy(async (source) => {
    await unlessAborted('The copy', AbortSignal.any([signal, source.closing]), source.flush())
    const pin = await source.pin()
    let target: Target | undefined
    try {
      target = await Target.make(source.outside, path, 'checkpoint', source.disk.key)
      await target.finish(pin.version, source.random(16))
      return { ...pin, path }
    } catch (error) {
      pin.unpin()
      await target?.discard()
      throw error
    }
  })
}

/** Copies the database in `path` with the pins of its server. Their states may be late, and end with that server. */
export function withServedCopies<Result>(
  path: string,
  nextPin: () => Promise<OutlinedPin>,
  use: (copies: Copies) => Promise<Result>,
  key: KeyOption
): Promise<Result> {
  return withDatabase(path, key, async (disk, directory, { fs, executor, random }) => {
    let missing = new Set<number>()
    const pin = async (): Promise<SourcePin> => {
      const held = await nextPin()
      const { version } = await withDatabase(held.path, key, loadVersion)
      const numbers = filesOf(version.levels).map(({ number }) => number)
      const lost = numbers.find((number) => missing.has(number))
      if (lost !== undefined) {
        const file = join(directory, tableName(lost))
        throw new VarveError('VARVE_CORRUPTION', `A table is missing (${file} at 0).`, { file, offset: 0 })
      }
      const state: SourcePin['state'] = async (isFileMissing) => {
        if (!isFileMissing) return held.state()
        const names = new Set(await disk.list(directory))
        missing = new Set(numbers.filter((number) => !names.has(tableName(number))))
        return { replaced: [], hasGivenWay: missing.size > 0 }
      }
      return { ...held, version, state }
    }
    const outside = new Disk(fs, executor)
    const closing = new AbortController().signal
    return use(copiesOf({ directory, disk, outside, pin, random, clock: systemClock, closing }))
  })
}

export interface BackupsOfDatabase {
  /** The newest backup of this database, or of another member of its cluster. */
  readonly newest: { readonly createdMs: number; readonly sequence: number } | undefined
  /** The numbers of the backups that keep a restore from choosing this database; empty if there are none. */
  readonly rivals: string
}

/** Tells the backups of an open database from the others in `dest`. */
export async function backupsOfDatabase(
  db: Database<unknown, unknown>,
  dest: string,
  options: ListBackupsOptions
): Promise<BackupsOfDatabase> {
  const { recovered, directory, tree } = Database.componentsOf(db)
  const { listed } = await withDisk((disk) => withRepository(disk, dest, 'list', options, (one) => one.inventory()))
  const database = await readIdentity(recovered.disk, directory)
  const descent = descentOf({ ...versionOfCopy(tree.version), database })
  const next: Described = { ...descent, isUnwritten: false, id: Number.POSITIVE_INFINITY, createdMs: 0 }
  const databases = databasesOf([...describedOf(listed), next])
  const newestId = databases[0]?.backups.at(-2)?.id
  const rivals = rivalsOfNewest(databases).flatMap(({ backups }) => backups)
  return {
    newest: listed.find(({ id }) => id === newestId)?.catalogue,
    rivals: numbersText(rivals.sort((a, b) => a.id - b.id))
  }
}

/** `db.backup` that continues with a newer version only if `checkNewer` resolves after that version was pinned. */
export function checkedBackup(
  db: Database<unknown, unknown>,
  dest: string,
  options: BackupOptions,
  checkNewer: () => Promise<void>
): Promise<Backup> {
  return Database.componentsOf(db).admin.copy((source) => {
    let count = 0
    const pin = async (): Promise<SourcePin> => {
      const pinned = await source.pin()
      try {
        if (++count > 1) await checkNewer()
        return pinned
      } catch (error) {
        pinned.unpin()
        throw error
      }
    }
    return backup({ ...source, pin }, dest, options)
  })
}
