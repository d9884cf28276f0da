// RepositoryFiles: the place of a repository, which is a directory or a bucket. Names are relative, as in
// "tables/….sst".

import type native from '#native'
import { VarveError } from '../../../base/errors.ts'
import type { Disk } from '../../../disk/fs.ts'
import type { TableFile } from '../../../engine/tree/version.ts'
import type { CopySource } from '../source.ts'

/** 'list' reads only catalogues, and works beside a writer. 'add' creates a missing repository. */
export type Access = 'list' | 'read' | 'add' | 'remove'

export interface StoredFile {
  readonly name: string
  readonly bytes: number
  /** By the clock of the store. */
  readonly modifiedMs?: number
  readonly storageClass?: string | undefined
  readonly tag?: string | undefined
}

export interface RepositoryFiles {
  /** The path or URL. */
  readonly place: string
  /** Whether reading a file twice, or cleaning up after a failure, is cheap. */
  readonly isLocal: boolean
  placeOf(name: string): string
  /** `after` is a name within the folder. */
  list(folder: string, after?: string): AsyncIterable<StoredFile>
  /** Rejects if a listed file is cold (buckets/cold.ts). */
  refuseCold?(file: StoredFile): Promise<void>
  /** This and the next call return undefined if the file is missing. */
  read(name: string): Promise<Buffer | undefined>
  /** Reads a whole file, and writes it to `copy` if that is given. */
  checksum(name: string, copy?: { readonly disk: Disk; readonly path: string }): Promise<native.FileSum | undefined>
  /** Stores a verified table, and returns its checksum. Stores nothing if `check` throws for that. */
  addTable(name: string, source: CopySource, table: TableFile, check: (crc: number) => void): Promise<number>
  /** Returns the checksum of a stored file if it has the bytes of the table. May reject if the file is unreadable. */
  compareTable(name: string, source: CopySource, table: TableFile): Promise<number | undefined>
  /**
   * Makes all added tables durable, and then the catalogue. Returns false if another writer has taken the name. No other
   * writer removes a table after the last call of `checkTables`.
   */
  addCatalogue(name: string, bytes: Buffer, checkTables: () => Promise<void>): Promise<boolean>
  removeCatalogue(name: string): Promise<void>
  /** Removes and returns the files that `find` returns. Does nothing while another writer adds a backup. */
  removeUnused(find: () => Promise<StoredFile[]>): Promise<StoredFile[]>
  close(): Promise<void>
}

export const cataloguePattern = /^backups\/(\d{6,15})\.catalogue$/

/** The name of a log object within the folder `log` of an archive. */
export const digitsOf = (number: number): string => String(number).padStart(12, '0')

export const noBackups = (place: string): VarveError =>
  new VarveError('VARVE_NOT_FOUND', `There are no backups in ${place}.`, { file: place })
