// Links or copies table files. Every copied byte is read back and verified.

import { constants } from 'node:os'
import native from '#native'
import { toVarveError, VarveError } from '../base/errors.ts'
import { join, tableName } from '../disk/files.ts'
import type { Disk } from '../disk/fs.ts'
import { outcome } from '../disk/jobs.ts'
import type { TableFile } from '../tree/version.ts'
import type { Cancellation } from './cancellation.ts'
import type { CopySource } from './source.ts'

const { EXDEV, EPERM, EMLINK, ENOSYS, EOPNOTSUPP, ENOTSUP } = constants.errno
const linkRefusals = new Set<unknown>([EXDEV, EPERM, EMLINK, ENOSYS, EOPNOTSUPP, ENOTSUP])

/**
 * Creates a hard link on `target`. Returns false if the file system does not support it, or if the paths are on
 * different file systems.
 */
export async function linkFile(disk: Disk, from: string, target: Disk, to: string): Promise<boolean> {
  try {
    await disk.link(from, target, to)
    return true
  } catch (error) {
    const cause = error instanceof VarveError ? error.cause : error
    if (linkRefusals.has((cause as { readonly errno?: unknown } | undefined)?.errno)) return false
    throw error
  }
}

/** Copies a table of the database to `target`, verifies the copy, and returns the checksum of the file. */
export async function copyTable(
  source: CopySource,
  table: TableFile,
  target: Disk,
  to: string,
  cancellation: Cancellation
): Promise<number> {
  const { disk, engine } = source
  const from = join(source.directory, tableName(table.number))
  const { bytes, crc } = await disk.copyFile(from, target, to, cancellation.signal)
  if (bytes !== table.fileBytes) {
    throw new VarveError(
      'VARVE_CORRUPTION',
      `A table has ${bytes} bytes instead of ${table.fileBytes} (${from} at ${Math.min(bytes, table.fileBytes)}).`,
      { file: from, offset: Math.min(bytes, table.fileBytes) }
    )
  }
  const reader = native.createEngine(target.executor, target.fs, 0)
  try {
    await verifyTableFile(reader, to, table, cancellation)
  } catch (error) {
    // If the original is damaged as well, the error names the original.
    await verifyTableFile(engine, from, table, cancellation)
    throw error
  } finally {
    native.release(reader)
  }
  return crc
}

/** Verifies the parts of a table file without which it cannot be opened: all but its data blocks. */
export async function checkTableOpens(engine: native.Engine, path: string, { number, id }: TableFile): Promise<void> {
  native.release((await outcome(native.openTable(engine, path, number, id))).table)
}

/** Verifies every byte of a table file. */
export async function verifyTableFile(
  engine: native.Engine,
  path: string,
  { number, id }: TableFile,
  { signal }: { readonly signal?: AbortSignal }
): Promise<void> {
  const { table } = await outcome(native.openTable(engine, path, number, id), signal)
  try {
    await outcome(native.verifyTable(table), signal)
  } catch (error) {
    throw toVarveError(error)
  } finally {
    native.release(table)
  }
}
