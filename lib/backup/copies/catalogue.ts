// Catalogue: the file that describes one backup: the version of the database, and a checksum for each table file. It is
// a single checked line (checked-line.ts) and is written last, so a backup is either complete or does not exist:
//
//   1f0c7d2e {"format":1,"id":3,"createdMs":1700000000000,"database":"q83vEjRWeJCrze8SNFZ4kA","flushed":{…},"tables":[…]}
//
// Each table has the fields of a manifest line (level, number, id, bounds, counts) and `checksum`, the crc32c of its
// file.
//
// That of an encrypted database has the fields of a key line (disk/data-key.ts), and two more. `sealed` is the catalogue
// above, sealed with the data key. `outline` is its associated data, and has what works without a key: no options, and
// only the name, size and checksum of each stored file.

import native from '#native'
import { dataFormatOf, isKnownFormat } from '../../base/data-format.ts'
import { VarveError } from '../../base/errors.ts'
import { firstFormat, newestFormat } from '../../base/features.ts'
import { atOnce, type Pausing } from '../../base/source.ts'
import { checkedLine } from '../../disk/checked-line.ts'
import { type DataKey, type KeyFields, keyFieldsOf, wrappedIn } from '../../disk/data-key.ts'
import { decodeListLine, encodeListLine } from '../../disk/list-line.ts'
import { inTurns } from '../../disk/steps.ts'
import { hasKnownFormat, lineOfTable, type TableLine, tableOfLine } from '../../engine/tree/manifest.ts'
import {
  applyEdit,
  emptyVersion,
  type FlushedState,
  overlaps,
  type TableFile,
  type Version
} from '../../engine/tree/version.ts'
import type { Keyring } from './keyring.ts'

export interface CataloguedTable {
  readonly level: number
  readonly table: TableFile
  readonly checksum: number
  /** Only with `Catalogue.dataKey`: the table with the identity and the size of its file in the repository. */
  readonly stored?: TableFile | undefined
}

export const storedOf = ({ table, stored }: CataloguedTable): TableFile => stored ?? table

export interface Catalogue extends Pick<Version, 'options' | 'lineage' | 'timeAnchor' | 'dataFormat'> {
  readonly id: number
  readonly createdMs: number
  /** The id of the database, from its file IDENTITY. */
  readonly database: string
  /** Where the database ran (`locationOf`). Version 0.3.0 and temporary copies do not write it. */
  readonly location?: string | undefined
  /** The number of the first backup of this database and lineage in this place, if that is an earlier one. Not up to version 0.8.0. */
  readonly firstId?: number | undefined
  /** Only in a base of an archive: the number and lineage of its timeline. Version 0.3.0 does not write it. */
  readonly timeline?: { readonly series: number; readonly line: string } | undefined
  readonly flushed: FlushedState
  readonly tables: readonly CataloguedTable[]
  /** The key that seals the catalogue and its tables. A decoded catalogue has it after `openCatalogue`. */
  readonly dataKey?: DataKey | undefined
  /** Only if the other fields are the outline of an encrypted catalogue. */
  readonly sealed?: { readonly path: string; readonly wrapped: string; readonly line: SealedLine } | undefined
}

interface SealedLine extends KeyFields {
  readonly outline: Omit<CatalogueLine, 'format'>
  readonly sealed: string
}

interface CatalogueLine extends Omit<Catalogue, 'tables' | 'dataFormat'> {
  readonly format: number
  readonly tables: readonly (TableLine & { readonly checksum: number })[]
}

const associatedOf = (outline: object): Buffer => Buffer.from(`varve catalogue${JSON.stringify(outline)}`)

export async function encodeCatalogue({ dataKey, ...catalogue }: Catalogue): Promise<Buffer> {
  const plain = await inTurns(encodePlain(catalogue))
  if (dataKey === undefined) return plain
  const { id, createdMs, database, location, firstId, timeline, flushed, lineage } = catalogue
  const tables = catalogue.tables.map((one) => {
    const { id, fileBytes } = lineOfTable({ level: 0, table: storedOf(one) })
    return { id, fileBytes, checksum: one.checksum }
  })
  const outline = { id, createdMs, database, location, firstId, timeline, flushed, lineage, tables }
  const sealed = native.seal(dataKey.secret, associatedOf(outline), plain).toString('base64url')
  return checkedLine(Buffer.from(JSON.stringify({ ...keyFieldsOf(dataKey.wrapped), outline, sealed })))
}

function* encodePlain({ tables, dataFormat, ...rest }: Catalogue): Pausing<Buffer> {
  const line: CatalogueLine = {
    format: dataFormat ?? firstFormat,
    ...rest,
    tables: []
  }
  return yield* encodeListLine(line, 'tables', tables, (one) =>
    Object.assign(lineOfTable(one), { checksum: one.checksum })
  )
}

const damagedCatalogue = (file: string): VarveError =>
  new VarveError('VARVE_CORRUPTION', `The catalogue of a backup is damaged (${file} at 0).`, { file, offset: 0 })

/** Decodes the bytes of a catalogue, or only its outline if it is encrypted. `path` is named in errors. */
export const decodeCatalogue = (path: string, bytes: Buffer): Promise<Catalogue> => inTurns(catalogueSteps(path, bytes))

const tableOf = ({ checksum, ...line }: CatalogueLine['tables'][number]): CataloguedTable => ({
  ...tableOfLine(line),
  checksum
})

function* catalogueSteps(path: string, bytes: Buffer): Pausing<Catalogue> {
  const decoded =
    bytes.at(-1) === 10 ? yield* decodeListLine(bytes.subarray(0, -1), 'tables', tableOf, hasKnownFormat) : undefined
  if (decoded === undefined) throw damagedCatalogue(path)
  const parsed = decoded.object as CatalogueLine | SealedLine
  if (parsed.format === 'encrypted') return outlineOf(path, parsed)
  const { format, tables: _, ...rest } = parsed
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
    dataFormat: dataFormatOf(format),
    tables: decoded.items
  }
}

function outlineOf(path: string, line: SealedLine): Catalogue {
  const sealed = { path, wrapped: wrappedIn(line, path), line }
  const tables = line.outline.tables.map(({ checksum, ...file }) => ({
    ...tableOfLine({ ...file, keyFirst: '', keyLast: '' }),
    checksum
  }))
  return { ...line.outline, tables, sealed }
}

/** Returns the whole catalogue for a restore, and authenticates its outline. `place` is that of the repository. */
export function openCatalogue(catalogue: Catalogue, keyring: Keyring, place: string): Catalogue {
  const { sealed } = catalogue
  keyring.check(sealed?.wrapped, sealed?.path ?? `Backup ${catalogue.id} in ${place}`)
  if (sealed === undefined) return catalogue
  const { path, wrapped, line } = sealed
  const dataKey = keyring.unwrap(wrapped) as DataKey
  const plain = native.unseal(dataKey.secret, associatedOf(line.outline), Buffer.from(line.sealed, 'base64url'))
  if (plain === undefined) throw damagedCatalogue(path)
  const whole = atOnce(catalogueSteps(path, plain))
  return { ...whole, dataKey, tables: whole.tables.map((one, at) => ({ ...one, stored: catalogue.tables[at]?.table })) }
}

/** With a stored key, leaves out the tables that cannot affect it. */
export const narrowed = (catalogue: Catalogue, key: Buffer | undefined): Catalogue =>
  key === undefined
    ? catalogue
    : { ...catalogue, tables: catalogue.tables.filter(({ table }) => overlaps(table, key, key)) }

/** The version of the database that the backup contains. */
export const versionOf = ({ tables, flushed, options, lineage, timeAnchor, dataFormat }: Catalogue): Version =>
  applyEdit(emptyVersion, {
    add: tables,
    remove: [],
    flushed,
    syncedIndex: flushed.index,
    options,
    lineage,
    timeAnchor,
    dataFormat
  })

/** The identity of a table as text. It names the table's file in the repository. */
export const idText = (id: Uint8Array): string => Buffer.from(id).toString('hex')
