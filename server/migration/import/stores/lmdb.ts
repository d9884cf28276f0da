// Reads all entries of lmdb as bytes: those of the main database, then those of each named one.
//
// The package lmdb does not tell the flags with which a database was created, so they are read from the file. It
// describes each database by 48 bytes: the named ones in entries of the main one, and the main one in its first two
// pages.
//
//   description := 4 bytes · flags (2) · depth (2) · 32 bytes of counts · root page (8)
//   first pages := page header · magic (4) · format (4) · 16 bytes · description of the free pages · description
//
// The description of the free pages begins with the size of a page, and has the flags of the whole file.
import { isUtf8 } from 'node:buffer'
import { closeSync, fstatSync, openSync, readSync, statSync } from 'node:fs'
import { join } from 'node:path'
import type { Report } from '../report.ts'
import { loadPackage } from './packages.ts'
import type { StoreEntry, StoreReader } from './reader.ts'

/** The parts of the package that an import uses. */
interface Package {
  readonly version: { readonly patch: number }
  open(options: object): Lmdb
}

interface Lmdb {
  openDB(options: object): Lmdb | undefined
  getRange(options: object): Iterable<{ readonly key: Uint8Array; readonly value: Uint8Array }>
  getStats(): { readonly entryCount: number }
  useReadTransaction(): { done(): void }
  close(): Promise<void>
}

interface Part {
  /** undefined for the main database. */
  readonly name: string | undefined
  readonly flags: number
  readonly database: Lmdb
}

const databasesMax = 2 ** 14
const asBytes = { keyEncoding: 'binary', encoding: 'binary' }
/** Without this, a range leaves out the lowest keys. */
const fromFirst = { start: undefined }

const bufferOf = (bytes: Uint8Array): Buffer => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)

export async function openLmdb(path: string, isCompressed: boolean, report: Report): Promise<StoreReader> {
  const lmdb = loadPackage('lmdb', ['lmdb']).module as Package
  const noSubdir = !statSync(path).isDirectory()
  const format = lmdb.version.patch < 90 ? 1 : 2
  const { flags } = checked(headerOf(noSubdir ? path : join(path, 'data.mdb')), format)
  // The descriptions of named databases have no versions and are not compressed, so they are read without both.
  const plain = lmdb.open({ ...asBytes, path, noSubdir, readOnly: true, maxDbs: databasesMax })
  try {
    const partOf = (name: string | undefined, flags: number): Part | undefined => {
      const useVersions = (flags & lmdbFlags.versions) !== 0
      const database = plain.openDB({ ...asBytes, name: name ?? null, useVersions, compression: isCompressed })
      return database && { name, flags, database }
    }
    const named = new Map<string, Part>()
    for (const [key, name, flags] of [...candidatesIn(plain, format)]) {
      const part = unlessPlainEntry(() => partOf(name, flags))
      if (part !== undefined) named.set(key, part)
    }
    return new LmdbReader(plain, partOf(undefined, flags) as Part, named, isCompressed, report)
  } catch (error) {
    await plain.close()
    throw error
  }
}

function checked(header: Header | undefined, format: number): Header {
  if (header === undefined) throw new Error('its file has no valid header')
  if (header.isEncrypted) throw new Error('it is encrypted')
  if (header.isCutOff) throw new Error('the end of its file is missing')
  if (header.format === format) return header
  const flags = header.format === 1 ? ' --build-from-source --use_data_v1=true' : ''
  throw new Error(
    `it has format ${header.format}, and the package reads format ${format}. Run: npm install lmdb${flags}`
  )
}

/** The entries of the main database that may describe a named one. In format 2 a name ends with a zero byte. */
function* candidatesIn(main: Lmdb, format: number): Generator<[key: string, name: string, flags: number]> {
  for (const entry of main.getRange({ ...fromFirst })) {
    const flags = flagsIn(bufferOf(entry.value))
    if (flags === undefined) continue
    const key = bufferOf(entry.key)
    const isName = isUtf8(key) && key.indexOf(0) === (format === 1 ? -1 : key.length - 1)
    if (isName) yield [key.toString('latin1'), key.toString().replace('\0', ''), flags]
  }
}

const incompatible = -30784

function unlessPlainEntry(open: () => Part | undefined): Part | undefined {
  try {
    return open()
  } catch (error) {
    if ((error as { code?: unknown }).code === incompatible) return undefined
    throw error
  }
}

class LmdbReader implements StoreReader {
  readonly total: number
  readonly #plain: Lmdb
  readonly #parts: readonly Part[]
  /** By their keys in the main database, as latin1. */
  readonly #named: ReadonlyMap<string, Part>
  readonly #isCompressed: boolean
  readonly #report: Report
  readonly #transaction: { done(): void }
  #done = 0

  constructor(plain: Lmdb, main: Part, named: ReadonlyMap<string, Part>, isCompressed: boolean, report: Report) {
    this.#plain = plain
    this.#parts = [main, ...named.values()]
    this.#named = named
    this.#isCompressed = isCompressed
    this.#report = report
    this.total = this.#parts.reduce((sum, { database }) => sum + database.getStats().entryCount, -named.size) || 1
    this.#transaction = plain.useReadTransaction()
  }

  done(): number {
    return this.#done
  }

  pages(): Iterable<StoreEntry>[] {
    return this.#parts.map((part) => this.#entriesOf(part))
  }

  async close(): Promise<void> {
    this.#transaction.done()
    await this.#plain.close()
  }

  *#entriesOf({ name, flags, database }: Part): Generator<StoreEntry> {
    const of = name === undefined ? 'The main database' : `The database '${name}'`
    const say = (sentence: string): void => this.#report.assume(`${of} ${sentence}`)
    if (flags & lmdbFlags.versions) say('has versions, which are not imported.')
    const numbered = flags & lmdbFlags.duplicates ? numbering() : undefined
    if (numbered) say('allows several values for a key. Each key ends with a zero byte and the number of its value.')
    for (const entry of database.getRange({ ...fromFirst, transaction: this.#transaction })) {
      const key = bufferOf(entry.key)
      const value = bufferOf(entry.value)
      if (name === undefined && this.#named.has(key.toString('latin1'))) continue
      if (key.equals(structuresKey)) say("has shared structures, without which 'msgpack' cannot read its objects.")
      if (!this.#isCompressed && looksCompressed(value)) {
        say('has values that look compressed. If lmdb is opened with compression, import again with --compressed.')
      }
      this.#done++
      yield { key: numbered?.(key) ?? key, value, database: name }
    }
  }
}

/** The usual `sharedStructuresKey`, `Symbol.for('structures')`. */
const structuresKey = Buffer.from('\x02structures')

// lmdb does not record whether it compresses. A compressed value begins with 254 and its original length.
const looksCompressed = (value: Buffer): boolean =>
  value.length > 4 && value[0] === 254 && value.readUIntBE(1, 3) <= 255 * value.length

/** Returns a function that makes equal keys in a row distinct, by a zero byte and a number of four bytes. */
function numbering(): (key: Buffer) => Buffer {
  let last: Buffer | undefined
  let number = 0
  return (key) => {
    number = last?.equals(key) ? number + 1 : 0
    last = key
    const numbered = Buffer.concat([key], key.length + 5)
    numbered.writeUInt32BE(number, key.length + 1)
    return numbered
  }
}

const lmdbFlags = { duplicates: 0x04, versions: 0x100, encrypted: 0x2000 } as const

const descriptionBytes = 48
const magic = Buffer.of(0xde, 0xc0, 0xef, 0xbe)

interface Header {
  readonly format: number
  readonly isEncrypted: boolean
  /** Whether the file ends before the root of the main database. The package would crash. */
  readonly isCutOff: boolean
  readonly flags: number
}

/** undefined if the file is not one of lmdb. */
function headerOf(file: string): Header | undefined {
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
function flagsIn(value: Buffer): number | undefined {
  if (value.length !== descriptionBytes) return undefined
  const depth = value.readUInt16LE(6)
  const isEmpty = value.readBigInt64LE(40) === -1n
  return depth <= 32 && isEmpty === (depth === 0) ? value.readUInt16LE(4) : undefined
}
