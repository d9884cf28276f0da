// Names the files that a native job may write, and describes those that it has written.

import type native from '#native'
import { join, tableName } from '../../disk/files.ts'
import { type TableFile, tableFileOf } from './version.ts'

export interface NewFile extends native.OutputFile {
  readonly number: number
}

export interface FileSource {
  readonly directory: string
  readonly nextNumber: () => number
  readonly random: (bytes: number) => Uint8Array
}

export function newFile({ directory, nextNumber, random }: FileSource): NewFile {
  const number = nextNumber()
  return { number, path: join(directory, tableName(number)), id: random(16) }
}

/** Bounds the uncompressed size of a table whose manifest line does not state it. */
const lz4RatioMax = 255

const plainBytesMaxOf = ({ fileBytes, compressedBlocks, plainBytes }: TableFile): number =>
  compressedBlocks === undefined ? fileBytes : fileBytes + (plainBytes ?? fileBytes * lz4RatioMax)

/** How many files a merge of these tables can need. An output ends by the size of its values without compression. */
export function outputsNeeded(
  inputs: readonly TableFile[],
  outputBytes: number,
  furtherBytes = 0,
  outputEntries = Number.POSITIVE_INFINITY
): number {
  const bytes = inputs.reduce((sum, table) => sum + plainBytesMaxOf(table), furtherBytes)
  const entries = inputs.reduce((sum, table) => sum + table.entries, 0)
  return Math.ceil(bytes / outputBytes + entries / outputEntries) * 2 + 8 + inputs.length
}

export const writtenTables = (files: readonly NewFile[], { outputs }: native.JobResult): TableFile[] =>
  outputs.map(({ file, properties, expiryPartsMs }) => {
    const { number, id } = files[file] as NewFile
    return { ...tableFileOf(number, id, properties), ...(properties.expiring > 0 && { expiryPartsMs }) }
  })
