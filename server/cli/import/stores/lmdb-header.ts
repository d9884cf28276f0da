// Reads what the package lmdb does not tell: the flags with which a database was created. It describes each database
// by 48 bytes, the named ones in entries of the main one, and the main one in the two first pages of the file:
//
//   description := 4 bytes · flags (2) · depth (2) · 32 bytes of counts · root page (8)
//   first pages := page header · magic (4) · format (4) · 16 bytes · description of the free pages · description
//
// The description of the free pages begins with the size of a page, and has the flags of the whole file.
import { closeSync, fstatSync, openSync, readSync } from 'node:fs'

export const lmdbFlags = { duplicates: 0x04, versions: 0x100, encrypted: 0x2000 } as const

const descriptionBytes = 48
const magic = Buffer.of(0xde, 0xc0, 0xef, 0xbe)

export interface Header {
  readonly format: number
  readonly isEncrypted: boolean
  /** Whether the file ends before the root of the main database. The package would crash. */
  readonly isCutOff: boolean
  /** The flags of the main database. */
  readonly flags: number
}

/** undefined if the file is not one of lmdb. */
export function headerOf(file: string): Header | undefined {
  const opened = openSync(file, 'r')
  try {
    const read = (position: number): Buffer => {
      const bytes = Buffer.alloc(256)
      readSync(opened, bytes, 0, bytes.length, position)
      return bytes
    }
    const first = read(0)
    const at = first.subarray(0, 32).indexOf(magic)
    if (at === -1) return undefined
    const free = at + 24
    const main = free + descriptionBytes
    const pageBytes = first.readUInt32LE(free)
    const second = read(pageBytes)
    const lastPage = Math.max(1, ...[first, second].map((page) => Number(page.readBigInt64LE(main + 40))))
    return {
      format: first.readUInt16LE(at + 4),
      isEncrypted: (first.readUInt16LE(free + 4) & lmdbFlags.encrypted) !== 0,
      isCutOff: fstatSync(opened).size < (lastPage + 1) * pageBytes,
      flags: first.readUInt16LE(main + 4) | second.readUInt16LE(main + 4)
    }
  } finally {
    closeSync(opened)
  }
}

/** The flags of a named database; undefined if the value cannot be its description. */
export function flagsIn(value: Buffer): number | undefined {
  if (value.length !== descriptionBytes) return undefined
  const depth = value.readUInt16LE(6)
  const isEmpty = value.readBigInt64LE(40) === -1n
  return depth <= 32 && isEmpty === (depth === 0) ? value.readUInt16LE(4) : undefined
}
