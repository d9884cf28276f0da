// Determines the state of a damaged database from CURRENT, the manifests and the existing files.
//
// A manifest is trusted if all of its lines are readable and its tables match the existing files. Without such a
// manifest the levels are unknown. All tables are then considered live, except those that a readable line removes.

import { type DataFormat, laterFormat } from '../../base/data-format.ts'
import { isKeyError, VarveError } from '../../base/errors.ts'
import { currentName, join, parseName, tableName } from '../../disk/files.ts'
import { type Disk, isOutOfDescriptors } from '../../disk/fs.ts'
import { currentManifest, readableEdits, readManifest } from '../../engine/tree/manifest.ts'
import type { TableFile, Version } from '../../engine/tree/version.ts'
import { changedOptions, type StoredOptions } from '../../options/stored-options.ts'
import type { DamagedFile } from './lost.ts'

export interface FoundState {
  /** undefined if the levels are not known. */
  readonly version: Version | undefined
  /** The live tables. `file` is undefined for tables that no readable line describes. */
  readonly tables: readonly { readonly number: number; readonly file: TableFile | undefined }[]
  /** Whether any line of a manifest is readable. */
  readonly hasEdits: boolean
  /** The highest flushed sequence that any readable line names. */
  readonly flushedSequence: number
  /** The options that the readable lines have. */
  readonly options: StoredOptions | undefined
  /** The latest that a readable line states. */
  readonly dataFormat: DataFormat
  readonly nextNumber: number
  readonly damaged: readonly DamagedFile[]
  /** The last line of the manifest is unreadable, so the log may have been synced further than the manifest records. */
  readonly isTorn: boolean
  /**
   * The alternative state that follows from all files and readable lines. It is set if there are tables that the
   * manifest does not name: a manifest that was truncated at the end of a line looks intact.
   */
  readonly guess: FoundState | undefined
}

/** Repeats a call once after an I/O error, because such an error may be temporary. */
export async function twice<Result>(call: () => Promise<Result>): Promise<Result> {
  try {
    return await call()
  } catch (error) {
    if (!(error instanceof VarveError) || error.code !== 'VARVE_IO_ERROR') throw error
    return await call()
  }
}

/** Returns the error if it is a sign of damage, and throws it otherwise. */
export function damageOf(error: unknown): VarveError {
  if (isOutOfDescriptors(error)) throw error
  if (error instanceof VarveError && ['VARVE_CORRUPTION', 'VARVE_IO_ERROR', 'VARVE_TOO_LARGE'].includes(error.code)) {
    return error
  }
  throw error
}

interface ReadManifest {
  readonly name: string
  readonly bytes: Buffer
  readonly contents: ReturnType<typeof readManifest> | undefined
}

export async function findState(disk: Disk, directory: string, names: readonly string[]): Promise<FoundState> {
  const damaged: DamagedFile[] = []
  const note = (name: string, error: string): void => void damaged.push({ name, error, lost: [] })
  const manifests = await readManifests(disk, directory, names, note)
  const current = await findCurrent(disk, directory, note)
  const named = current === undefined ? newestOf(manifests) : manifests.find(({ name }) => name === current)
  if (named === undefined && current !== undefined) note(current, 'The current manifest is missing.')
  if (named === undefined && current === undefined) note('MANIFEST', 'There is no manifest.')
  const nextNumber = names.reduce(
    (most, name) => Math.max(most, parseName(name).number + 1),
    named?.contents?.nextNumber ?? 1
  )
  const there = new Set(names)
  const version = named?.contents?.version
  if (named?.contents !== undefined && version !== undefined) {
    const listed = version.levels.flat()
    const isTorn = named.contents.tornBytes > 0
    const unnamed = tablesOf(names).filter((number) => !listed.some((table) => table.number === number))
    const isMissing = listed.some(({ number }) => !there.has(tableName(number)))
    // An unreadable last line is ignored as a torn append only if the lines before it describe exactly the existing
    // tables.
    if (!isTorn || (unnamed.length === 0 && !isMissing)) {
      const tables = listed.map((file) => ({ number: file.number, file }))
      const cut = { name: named.name, error: 'The manifest lacks its last lines.', lost: [] }
      const guess = { ...guessState(manifests, names), nextNumber, damaged: [...damaged, cut], ...unknown }
      return {
        version,
        tables,
        hasEdits: true,
        flushedSequence: version.flushed.sequence,
        options: version.options,
        dataFormat: version.dataFormat ?? 1,
        nextNumber,
        damaged,
        isTorn,
        guess: unnamed.length === 0 ? undefined : guess
      }
    }
    note(named.name, 'The last line of the manifest cannot be read, and the tables are not those of the line before.')
  }
  return { ...guessState(manifests, names), nextNumber, damaged, ...unknown }
}

const unknown = { version: undefined, isTorn: false, guess: undefined } as const

async function readManifests(
  disk: Disk,
  directory: string,
  names: readonly string[],
  note: (name: string, error: string) => void
): Promise<ReadManifest[]> {
  const read: ReadManifest[] = []
  const numbered = names
    .filter((name) => parseName(name).kind === 'manifest')
    .sort((a, b) => parseName(b).number - parseName(a).number)
  for (const name of numbered) {
    const path = join(directory, name)
    let bytes: Buffer = Buffer.alloc(0)
    try {
      bytes = await twice(() => disk.readFile(path))
      read.push({ name, bytes, contents: readManifest(path, bytes) })
    } catch (error) {
      // An interrupted rewrite leaves a manifest of its other state.
      if (isKeyError(error) && name !== (await currentManifest(disk, directory).catch(() => undefined))) continue
      note(name, damageOf(error).message)
      read.push({ name, bytes, contents: undefined })
    }
  }
  return read
}

// Returns the name of the manifest in CURRENT; undefined if CURRENT is missing or damaged.
async function findCurrent(
  disk: Disk,
  directory: string,
  note: (name: string, error: string) => void
): Promise<string | undefined> {
  try {
    const current = await twice(() => currentManifest(disk, directory))
    if (current === undefined) note(currentName, 'There is no CURRENT.')
    return current
  } catch (error) {
    note(currentName, damageOf(error).message)
    return undefined
  }
}

// An empty manifest was never in use; its predecessor still is.
function newestOf(manifests: readonly ReadManifest[]): ReadManifest | undefined {
  return manifests.find(({ bytes }) => bytes.length > 0)
}

const tablesOf = (names: readonly string[]): number[] =>
  names
    .map(parseName)
    .filter(({ kind }) => kind === 'table')
    .map(({ number }) => number)

// Derives the live tables from all readable lines and the existing files.
function guessState(
  manifests: readonly ReadManifest[],
  names: readonly string[]
): Pick<FoundState, 'tables' | 'hasEdits' | 'flushedSequence' | 'options' | 'dataFormat'> {
  const live = new Map<number, TableFile | undefined>()
  const removed = new Set<number>()
  let flushedSequence = 0
  let options: StoredOptions | undefined
  let dataFormat: DataFormat = 1
  const edits = [...manifests].reverse().flatMap(({ bytes }) => readableEdits(bytes))
  for (const edit of edits) {
    for (const { number } of edit.remove) {
      removed.add(number)
      live.delete(number)
    }
    for (const { table } of edit.add) {
      removed.delete(table.number)
      live.set(table.number, table)
    }
    flushedSequence = Math.max(flushedSequence, edit.flushed?.sequence ?? 0)
    options = changedOptions(options, edit.options)
    dataFormat = laterFormat(dataFormat, edit.dataFormat)
  }
  for (const number of tablesOf(names)) if (!removed.has(number) && !live.has(number)) live.set(number, undefined)
  const tables = [...live].map(([number, file]) => ({ number, file }))
  return { tables, hasEdits: edits.length > 0, flushedSequence, options, dataFormat }
}
