// CopySource: the components of an open database that a checkpoint or backup uses.

import { createHash } from 'node:crypto'
import { hostname } from 'node:os'
import { join, tableName } from '../../disk/files.ts'
import type { Disk } from '../../disk/fs.ts'
import type { TableFile } from '../../engine/tree/version.ts'
import type { CopyPin, CopyPinState } from '../../engine/tree/version-pins.ts'

/** A pin that another process may hold. */
export interface SourcePin extends Omit<CopyPin, 'state'> {
  /** The state may be late, unless the copy asks because it has not found a file. */
  readonly state: (isFileMissing?: boolean) => CopyPinState | Promise<CopyPinState>
}

export interface TablePlace {
  readonly disk: Disk
  readonly path: string
}

export interface CopySource {
  readonly directory: string
  /** The directory is a temporary copy or that of a server, so this process cannot tell where the database runs. */
  readonly isTemporary?: boolean
  /** The disk that is bound to the database's directory. */
  readonly disk: Disk
  /** The disk for all other paths. */
  readonly outside: Disk
  /** The tables of the pinned version that are not in the directory. */
  readonly outsideTables?: ReadonlyMap<TableFile, TablePlace>
  /** Pins the newest version. */
  readonly pin: () => SourcePin | Promise<SourcePin>
  readonly random: (bytes: number) => Uint8Array
  /** Milliseconds since 1970. */
  readonly clock: () => number
  /** Resolves when everything that is visible at the call is in tables. */
  readonly flush: () => Promise<void>
  /** Grows with the reads and writes of the database. Undefined if another process serves them. */
  readonly requestCount: (() => number) | undefined
  /** Aborted when the database is closed. */
  readonly closing: AbortSignal
}

export const placeOfTable = ({ disk, directory, outsideTables }: CopySource, table: TableFile): TablePlace =>
  outsideTables?.get(table) ?? { disk, path: join(directory, tableName(table.number)) }

/**
 * A hash of where a database runs: its host and path, or the addresses of its cluster. Unlike anything in its directory,
 * that tells it from most clones of its disk.
 */
export const locationOf = ({ directory }: CopySource, addresses?: readonly string[]): string =>
  createHash('sha256')
    .update(String(addresses?.toSorted() ?? [hostname(), directory]))
    .digest('base64url')
    .slice(0, 12)
