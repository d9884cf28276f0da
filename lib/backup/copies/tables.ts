// Links or copies table files. Every copied byte is read back and verified.

import native from '#native'
import { toVarveError, VarveError } from '../../base/errors.ts'
import { type Disk, isLinkRefused } from '../../disk/fs.ts'
import { outcome } from '../../disk/jobs.ts'
import type { TableFile } from '../../engine/tree/version.ts'
import { type CopySource, placeOfTable } from './source.ts'

interface Cancellable {
  readonly signal?: AbortSignal | undefined
}

interface VerifyOptions extends Cancellable {
  readonly isUrgent?: boolean
  /** Only these offsets. Stretches that cover the table verify all of its checksums. */
  readonly stretch?: { readonly from: number; readonly to: number }
}

/**
 * Creates a hard link on `target`. Returns false if the file system does not support it, or if the paths are on
 * different file systems.
 */
export async function linkFile(disk: Disk, from: string, target: Disk, to: string): Promise<boolean> {
  try {
    await disk.link(from, target, to)
    return true
  } catch (error) {
    if (isLinkRefused(error)) return false
    throw error
  }
}

/**
 * The table with the identity and the size of its stored bytes. An encrypted table has other bytes each time it is sealed,
 * so the random id with which its pages begin is part of that identity.
 */
export async function storedTable(source: CopySource, table: TableFile): Promise<TableFile> {
  const { disk, path } = placeOfTable(source, table)
  if (disk.key === undefined) return table
  const fileId = await disk.stored.readRange(path, 0, 8)
  return {
    ...table,
    id: table.id.map((byte, at) => byte ^ (fileId[at] ?? 0)),
    fileBytes: disk.storedBytes(table.fileBytes)
  }
}

/** Copies the stored bytes of a table to `target`, verifies the copy, and returns the checksum of the file. */
export async function copyTable(
  source: CopySource,
  table: TableFile,
  target: Disk,
  to: string,
  cancellation: Cancellable
): Promise<number> {
  const { disk, path: from } = placeOfTable(source, table)
  const { bytes, crc } = await disk.stored.copyFile(from, target.stored, to, cancellation.signal)
  checkTableSize(from, disk.storedBytes(table.fileBytes), bytes)
  try {
    await target.withKey(disk.key, (copy) => verifyTableOn(copy, to, table, cancellation))
  } catch (error) {
    // If the original is damaged as well, the error names the original.
    await verifyTableOn(disk, from, table, cancellation)
    throw error
  }
  return crc
}

export function checkTableSize(file: string, fileBytes: number, bytes: number): void {
  if (bytes === fileBytes) return
  const offset = Math.min(bytes, fileBytes)
  const message = `A table has ${bytes} bytes instead of ${fileBytes} (${file} at ${offset}).`
  throw new VarveError('VARVE_CORRUPTION', message, { file, offset })
}

/** Verifies every byte of a table file, with an engine of its own. */
export async function verifyTableOn(disk: Disk, path: string, table: TableFile, options: VerifyOptions): Promise<void> {
  const reader = native.createEngine(disk.executor, disk.fs, 0)
  try {
    await verifyTableFile(reader, path, table, options)
  } finally {
    native.release(reader)
  }
}

/** Verifies the parts of a table file without which it cannot be opened: not its blocks, index and filter. */
export async function checkTableOpens(engine: native.Engine, path: string, { number, id }: TableFile): Promise<void> {
  native.release((await outcome(native.openTable(engine, path, number, id))).table)
}

/** Verifies every byte of a table file. Unless it is urgent, it waits for a running compaction. */
export async function verifyTableFile(
  engine: native.Engine,
  path: string,
  { number, id }: Pick<TableFile, 'number' | 'id'>,
  { signal, isUrgent, stretch }: VerifyOptions
): Promise<native.TableProperties> {
  const { table, properties } = await outcome(native.openTable(engine, path, number, id), signal)
  try {
    await outcome(native.verifyTable(table, isUrgent, stretch?.from, stretch?.to), signal)
    return properties
  } catch (error) {
    throw toVarveError(error)
  } finally {
    native.release(table)
  }
}
