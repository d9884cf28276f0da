// Finds the data key of a directory, and keeps the copies of its key line (data-key.ts).
//
// The first line of the current manifest decides which key a directory needs. KEY and MANIFEST-000000 have only that
// line, and stand in for a damaged manifest. The second one also stops a repair by version 0.4.0 or earlier, which reads
// every manifest, and would otherwise take all files for damaged. Everything here reads and writes stored bytes.

import native from '#native'
import { invalid, keyError, missingKey, VarveError } from '../base/errors.ts'
import { contentOfFile } from './checked-line.ts'
import { type DataKey, unwrap, wrappedAtStart } from './data-key.ts'
import { noDatabase } from './directory.ts'
import { currentName, holdsData, join, keyName, keyNames, parseName, restoringName, temporaryName } from './files.ts'
import { type Disk, isNotFound } from './fs.ts'
import { together } from './together.ts'

/** What the start of a file shows. `isEncrypted` is undefined if it may be either. */
export interface Form {
  readonly isEncrypted: boolean | undefined
  readonly wrapped?: string | undefined
  /** Why a file could not be read. */
  readonly error?: VarveError | undefined
}

const pageBytes = 2048

/** Returns no bytes for a missing file, because a writer may have removed it. */
const startOf = (disk: Disk, path: string): Promise<Buffer> =>
  disk.stored.readRange(path, 0, 2 * pageBytes).catch((error: unknown) => {
    if (isNotFound(error)) return Buffer.alloc(0)
    throw error
  })

/** Judges a file of a database without a key. Nothing that it finds is authenticated. */
export async function formOf(disk: Disk, directory: string, name: string): Promise<Form> {
  const path = join(directory, name)
  const start = await startOf(disk, path)
  const text = start.toString('latin1')
  const wrapped = wrappedAtStart(start, path)
  if (wrapped !== undefined) return { isEncrypted: true, wrapped }
  if (/^(VARVESST|[\da-f]{8} \{"format":\d+,"add")/.test(text)) return { isEncrypted: false }
  // A sealed segment has no checksum after its magic number, and all pages begin with the id of their file.
  if (text.startsWith('VARVEWAL')) return { isEncrypted: text.startsWith('\0\0\0\0', 8) }
  const second = text.slice(native.pagedBytes(pageBytes))
  const hasPages = second.length >= 16 && second.startsWith(text.slice(0, 8)) && !second.startsWith(text.slice(0, 16))
  return { isEncrypted: hasPages || undefined }
}

/** The forms of the copies of the key line, and then those of the files with data, the newest first. */
export async function formsOf(disk: Disk, directory: string, names: readonly string[]): Promise<Form[]> {
  const newestFirst = names.filter(holdsData).sort((a, b) => parseName(b).number - parseName(a).number)
  const forms: Form[] = []
  for (const name of [...keyNames.filter((one) => names.includes(one)), ...newestFirst]) {
    forms.push(await formOf(disk, directory, name).catch(unlessUnreadable))
  }
  return forms
}

function unlessUnreadable(error: unknown): Form {
  if (error instanceof VarveError && error.code === 'VARVE_IO_ERROR') return { isEncrypted: undefined, error }
  throw error
}

/** The form of a database; undefined if the directory has none, or only an incomplete restore. */
export async function formOfDatabase(
  disk: Disk,
  directory: string,
  names: readonly string[]
): Promise<Form | undefined> {
  const current = await formOfCurrent(disk, directory).catch(unlessUnreadable)
  if (current.wrapped !== undefined || current.isEncrypted === false) return current
  if (!names.includes(currentName) && (names.includes(restoringName) || !names.some(holdsData))) return undefined
  // An interrupted rewrite leaves files of both forms. It changes the copies only when the new files are complete.
  const copies = await formsOf(disk, directory, names.filter(isKeyCopy))
  const files = await formsOf(disk, directory, names.filter(holdsData))
  const [hasSealed, hasPlain] = [true, false].map((form) => files.some(({ isEncrypted }) => isEncrypted === form))
  const isEncrypted = copies.length > 0 ? hasSealed || !hasPlain : hasSealed && !hasPlain
  const wrapped = [...copies, ...files].find((form) => isEncrypted && form.wrapped)?.wrapped
  return { isEncrypted, wrapped, error: [current, ...copies].find(({ error }) => error)?.error }
}

const isKeyCopy = (name: string): boolean => keyNames.includes(name)

async function formOfCurrent(disk: Disk, directory: string): Promise<Form> {
  const name = contentOfFile(await startOf(disk, join(directory, currentName)))?.toString('latin1') ?? ''
  return parseName(name).kind === 'manifest' ? formOf(disk, directory, name) : { isEncrypted: undefined }
}

/**
 * Returns the data key of a directory with these files; undefined if it is plain or has no database. Rejects with
 * VARVE_ENCRYPTION_KEY if the user's key is wrong, missing or needless.
 */
export async function findKey(
  disk: Disk,
  directory: string,
  names: readonly string[],
  key: Buffer | undefined
): Promise<DataKey | undefined> {
  const form = await formOfDatabase(disk, directory, names)
  if (form === undefined || (!form.isEncrypted && key === undefined)) return undefined
  if (key === undefined) throw missingKey(directory)
  if (form.wrapped === undefined && form.error !== undefined) throw form.error
  if (!form.isEncrypted) {
    throw keyError(directory, 'is not encrypted. Leave encryptionKey out, or encrypt the database with rewrite().')
  }
  if (form.wrapped === undefined) {
    const file = join(directory, keyName)
    const text = `The manifest and ${file} are damaged, so the data key is lost. Copy KEY from a checkpoint or a restored backup of this database, and repair it.`
    throw new VarveError('VARVE_CORRUPTION', text, { file, offset: 0 })
  }
  const found = unwrap(key, form.wrapped)
  if (found !== undefined) return found
  throw keyError(directory, 'is encrypted with another key. Give that key as encryptionKey.')
}

/** Checks the user's key for an existing database. REQUIRES: the disk is encrypted if there is a key. */
export async function applyKey(disk: Disk, directory: string, key: Buffer | undefined): Promise<void> {
  const found = await findKey(disk, directory, await disk.list(directory), key)
  if (found !== undefined) disk.useKey(found)
  else if (key !== undefined) throw noDatabase(directory)
}

/** Rejects if encrypting the directory would overwrite a file of the user, which might have the only copy of the key. */
export async function checkKeyNameIsFree(disk: Disk, directory: string): Promise<void> {
  const path = join(directory, keyName)
  const start = await startOf(disk, path)
  if (start.length === 0 || wrappedAtStart(start, path) !== undefined) return
  throw invalid(`An encrypted database needs the name ${path} for a file of its own. Move that file elsewhere.`)
}

/** Rejects if this copy of the key line is missing, damaged or outdated. */
export async function checkKeyCopy(disk: Disk, directory: string, name: string): Promise<void> {
  const file = join(directory, name)
  if (disk.key?.line.equals(await startOf(disk, file))) return
  const text = `A copy of the wrapped key is missing, damaged or outdated (${file} at 0).`
  throw new VarveError('VARVE_CORRUPTION', text, { file, offset: 0 })
}

/** Whether both copies have the key line of the disk. */
export async function hasKeyCopies(disk: Disk, directory: string): Promise<boolean> {
  const copies = await together(keyNames.map((name) => startOf(disk, join(directory, name))))
  return copies.every((copy) => disk.key?.line.equals(copy))
}

/** Writes the copies that differ from the key line of the disk, and makes them durable. */
export async function renewKeyCopies(disk: Disk, directory: string): Promise<void> {
  const { key, stored } = disk
  for (const name of keyNames.toReversed()) {
    const path = join(directory, name)
    if (key === undefined || key.line.equals(await startOf(disk, path))) continue
    const temporary = join(directory, temporaryName(keyName))
    await stored.writeFile(temporary, key.line)
    await stored.rename(temporary, path)
    await stored.syncDirectory(directory)
  }
}
