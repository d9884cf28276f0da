// Describes a database as text, for the command line, tests and logs.

import native from '#native'
import { withDatabase, withDisk } from '../backup/copies/environment.ts'
import { VarveError } from '../base/errors.ts'
import { splitKey } from '../bytes/codec.ts'
import { noDatabase } from '../disk/directory.ts'
import { join, parseName, tableName } from '../disk/files.ts'
import { type Disk, isNotFound } from '../disk/fs.ts'
import { outcome } from '../disk/jobs.ts'
import type { LsmTree } from '../engine/tree/lsm-tree.ts'
import { currentManifest, formatOf, readManifest } from '../engine/tree/manifest.ts'
import { bytesOf, type TableFile, type Version, valueLevel } from '../engine/tree/version.ts'

type Write = (line: string) => void

/** The key as text. Keys outside the default space are preceded by the id of their space. */
function keyText(stored: Buffer): string {
  const { space, key } = splitKey(stored)
  const text = JSON.stringify(Buffer.from(key).toString('utf8'))
  return space === 1 ? text : `${space}:${text}`
}

const tableLine = (table: TableFile): string =>
  `  ${tableName(table.number)}  ${table.fileBytes} bytes  ${table.entries} entries  ${table.tombstones + table.rangeTombstones} tombstones  ` +
  `sequences ${table.sequenceFirst}..${table.sequenceLast}  ${keyText(table.keyFirst)}..${keyText(table.keyLast)}` +
  (table.compressedBlocks === undefined ? '' : `  ${table.compressedBlocks} compressed blocks`) +
  (table.referredBytes === undefined ? '' : `  refers to ${table.referredBytes} bytes`) +
  (table.garbageBytes === undefined ? '' : `  ${table.garbageBytes} bytes of garbage`) +
  (table.heads === undefined ? '' : `  ${table.heads} heads of collections`) +
  (formatOf([table]) === 1 ? '' : `  format ${formatOf([table])}`)

/** @internal */
function describeVersion(version: Version): string[] {
  const lines: string[] = []
  version.levels.forEach((tables, level) => {
    if (tables.length === 0) return
    const heading = level === valueLevel ? `values: ${tables.length} files` : `level ${level}: ${tables.length} tables`
    lines.push(`${heading}, ${bytesOf(tables)} bytes`)
    for (const table of tables) lines.push(tableLine(table))
  })
  const { index, term, sequence } = version.flushed
  lines.push(`flushed: index ${index}, term ${term}, sequence ${sequence}`)
  if (version.allowsCollections) lines.push('format: 3, for collections')
  const { member } = version
  if (member !== undefined)
    lines.push(`member: ${member.memberId} of cluster ${member.clusterId}, since index ${member.sinceIndex}`)
  return lines
}

/** The most spaces that are described by name. */
const namedMax = 100

interface NamedSpaces {
  readonly count: number
  some(max: number): readonly { readonly id: number; readonly name: string }[]
}

// A line with the names of the spaces and their ids. Other lines show only the id before a key.
function describeSpaces(spaces: NamedSpaces): string[] {
  if (spaces.count === 0) return []
  const named = spaces.some(namedMax).map(({ id, name }) => `${id} ${JSON.stringify(name)}`)
  const more = spaces.count > namedMax ? ', …' : ''
  return [`spaces: ${spaces.count}: ${named.join(', ')}${more}`]
}

/** @internal */
export function describeTree(tree: LsmTree, log: native.LogState, spaces: NamedSpaces): string {
  const stats = native.memtableStats(tree.memtable)
  const lines = [
    `log: index ${log.index}, term ${log.term}, sequence ${log.sequence}, synced index ${log.syncedIndex}`,
    `memtable: ${stats.entries} entries, ${stats.tombstones} tombstones, ${stats.bytes} bytes; ${tree.frozen.length} frozen`,
    ...describeSpaces(spaces),
    ...describeVersion(tree.version)
  ]
  return `${lines.join('\n')}\n`
}

/** How synced writes in a directory reach the disk. */
export interface SyncWay {
  /** true: by direct I/O, past the page cache. false: by fdatasync. */
  readonly isDirect: boolean
  readonly reason: string
}

/** Tests direct I/O with a temporary file in the directory. */
export const inspectSyncs = (directory: string): Promise<SyncWay> =>
  withDisk((disk, { executor, fs }) => outcome(native.syncWay(executor, fs, disk.absolute(directory))))

/** @internal */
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

/**
 * Writes one line for each record of the log.
 * @internal
 */
export function inspectWal(path: string, write: Write): Promise<void> {
  return withDatabase(path, async (disk, directory) => {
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
export function inspectManifest(path: string, write: Write): Promise<void> {
  return withDatabase(path, async (disk, directory) => {
    const { name, bytes } = await loadVersion(disk, directory)
    write(name)
    for (const line of bytes.toString('utf8').split('\n')) if (line !== '') write(`  ${line.slice(9)}`)
  })
}

/**
 * Writes one line for each table, level by level.
 * @internal
 */
export function inspectLevels(path: string, write: Write): Promise<void> {
  return withDatabase(path, async (disk, directory) => {
    const { version } = await loadVersion(disk, directory)
    for (const line of describeVersion(version)) write(line)
  })
}

/**
 * Writes the properties of each table, or of the table with the given name.
 * @internal
 */
export function inspectTable(path: string, write: Write, options: { readonly file?: string } = {}): Promise<void> {
  return withDatabase(path, async (disk, directory) => {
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
