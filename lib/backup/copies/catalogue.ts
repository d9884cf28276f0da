// Catalogue: the file that describes one backup: the version of the database, and a checksum for each table file. It is
// a single checked line (checked-line.ts) and is written last, so a backup is either complete or does not exist:
//
//   1f0c7d2e {"format":1,"id":3,"createdMs":1700000000000,"database":"q83vEjRWeJCrze8SNFZ4kA","flushed":{…},"tables":[…]}
//
// Each table has the fields of a manifest line (level, number, id, bounds, counts) and `checksum`, the crc32c of its
// file.

import { dataFormatOf, newestFormat } from '../../base/data-format.ts'
import { VarveError } from '../../base/errors.ts'
import { checkedLine, contentOfFile } from '../../disk/checked-line.ts'
import { formatOf, isKnownFormat, lineOfTable, type TableLine, tableOfLine } from '../../engine/tree/manifest.ts'
import {
  applyEdit,
  emptyVersion,
  type FlushedState,
  overlaps,
  type TableFile,
  type Version
} from '../../engine/tree/version.ts'

export interface CataloguedTable {
  readonly level: number
  readonly table: TableFile
  readonly checksum: number
}

export interface Catalogue extends Pick<Version, 'options' | 'lineage' | 'dataFormat'> {
  readonly id: number
  readonly createdMs: number
  /** The id of the database, from its file IDENTITY. */
  readonly database: string
  /** Where the database ran (`locationOf`). Version 0.3.0 and temporary copies do not write it. */
  readonly location?: string | undefined
  /** Only in a base of an archive: the number and lineage of its timeline. Version 0.3.0 does not write it. */
  readonly timeline?: { readonly series: number; readonly line: string } | undefined
  readonly flushed: FlushedState
  readonly tables: readonly CataloguedTable[]
}

interface CatalogueLine extends Omit<Catalogue, 'tables' | 'dataFormat'> {
  readonly format: number
  readonly tables: readonly (TableLine & { readonly checksum: number })[]
}

export function encodeCatalogue({ tables, dataFormat, ...rest }: Catalogue): Buffer {
  const line: CatalogueLine = {
    format: formatOf(
      tables.map(({ table }) => table),
      dataFormat
    ),
    ...rest,
    tables: tables.map(({ checksum, ...placed }) => ({ ...lineOfTable(placed), checksum }))
  }
  return checkedLine(Buffer.from(JSON.stringify(line)))
}

/** Decodes the bytes of a catalogue. `path` is named in errors. */
export function decodeCatalogue(path: string, bytes: Buffer): Catalogue {
  const content = contentOfFile(bytes)
  if (content === undefined) {
    throw new VarveError('VARVE_CORRUPTION', `The catalogue of a backup is damaged (${path} at 0).`, {
      file: path,
      offset: 0
    })
  }
  const { format, tables, ...rest } = JSON.parse(content.toString('utf8')) as CatalogueLine
  if (!isKnownFormat(format)) {
    throw new VarveError(
      'VARVE_UNSUPPORTED',
      `The backup has format ${format}; this varve reads 1 to ${newestFormat} (${path}).`,
      {
        file: path,
        offset: 0
      }
    )
  }
  return {
    ...rest,
    ...(format > 2 && { dataFormat: dataFormatOf(format) }),
    tables: tables.map(({ checksum, ...line }) => ({ ...tableOfLine(line), checksum }))
  }
}

/** With a stored key, leaves out the tables that cannot affect it. */
export const narrowed = (catalogue: Catalogue, key: Buffer | undefined): Catalogue =>
  key === undefined
    ? catalogue
    : { ...catalogue, tables: catalogue.tables.filter(({ table }) => overlaps(table, key, key)) }

/** The version of the database that the backup contains. */
export const versionOf = ({ tables, flushed, options, lineage, dataFormat }: Catalogue): Version =>
  applyEdit(emptyVersion, {
    add: tables,
    remove: [],
    flushed,
    syncedIndex: flushed.index,
    options,
    lineage,
    dataFormat
  })

/** The identity of a table as text. It names the table's file in the repository. */
export const idText = (id: Uint8Array): string => Buffer.from(id).toString('hex')
