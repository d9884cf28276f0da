// Finds and opens the files that Redis would load. They stay open, and are read up to the size that they had then. So a
// Redis that goes on appending, or that replaces them by a rewrite, does not change what is imported.
import { readdirSync, readFileSync, statSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { codeOf, type Exit, exit, exitCodes, messageOf } from '../../../../tooling/terminal/exit.ts'
import type { Report } from '../../report.ts'
import { OpenFile } from '../open-file.ts'
import { namesInManifest } from './manifest.ts'

export interface NamedFile {
  readonly name: string
  readonly file: OpenFile
}

const manifestBytesMax = 2 ** 20
/** Each further attempt needs another rewrite to end within milliseconds. */
const attemptsMax = 10

const isPart = (name: string): boolean => /\.\d+\.(base|incr)\.(aof|rdb)$/.test(name)
const isManifest = (path: string): boolean => path.endsWith('.manifest')

export function isDirectory(path: string): boolean {
  try {
    return statSync(path).isDirectory()
  } catch {
    return false
  }
}

/** The file from which Redis would start in its data directory or `appendonlydir`. */
export function startIn(directory: string, report: Report): string {
  const names = namesIn(directory)
  const withEnding = (ending: string): string[] => names.filter((name) => name.endsWith(ending))
  const nested = names.flatMap((name) =>
    namesIn(join(directory, name))
      .filter(isManifest)
      .map((one) => join(name, one))
  )
  const own = names.filter(isManifest)
  if (own.length === 0 && names.some(isPart)) {
    throw exit(
      exitCodes.failed,
      `${directory} has append-only files, but not their manifest. Copy the whole directory, or wait until Redis has ended its first rewrite.`
    )
  }
  const kinds = [own, nested, withEnding('.aof'), withEnding('.rdb')]
  const [name, ...rivals] = kinds.find((kind) => kind.length > 0) ?? []
  if (name === undefined) {
    const advice = 'Name a file, or the data directory or appendonlydir of Redis'
    throw exit(
      exitCodes.usage,
      `${directory} is a directory without files of Redis that this user can read. ${advice}.`
    )
  }
  if (rivals.length > 0)
    throw exit(exitCodes.usage, `${directory} has ${[name, ...rivals].join(' and ')}: name the one to import.`)
  const others = kinds.flat().filter((other) => other !== name && !isPart(other))
  if (name.endsWith('.rdb')) report.assume(`${name} is imported, because there is no append-only file.`)
  else if (own.length === 0) report.assume(`${name} is imported, as Redis would load it with "appendonly yes".`)
  if (own.length === 0 && others.length > 0) report.assume(`These are not read: ${others.join(', ')}.`)
  return join(directory, name)
}

/** Without the drafts of Redis. Empty if the path is no directory that can be read. */
function namesIn(directory: string): string[] {
  try {
    return readdirSync(directory)
      .filter((name) => !name.startsWith('temp-'))
      .sort()
  } catch {
    return []
  }
}

/** Says so if the file is one of several that belong together. */
export function noteManifestBeside(path: string, report: Report): void {
  if (!isPart(path) || !namesIn(dirname(path)).some(isManifest)) return
  report.assume(
    `${basename(path)} is only a part of the data. To import all of it, name the directory ${dirname(path)}.`
  )
}

/** Opens one append-only file, or the files of a manifest in their order. */
export function openFiles(path: string): NamedFile[] {
  if (!isManifest(path)) return [withFile(path, () => opened(path))]
  let manifest = manifestAt(path)
  for (let attempt = 1; ; attempt++) {
    const files: NamedFile[] = []
    const paths = namesInManifest(manifest, basename(path)).map((name) => join(dirname(path), name))
    try {
      for (const one of paths) files.push(opened(one))
      return files
    } catch (error) {
      closeAll(files)
      const failed = paths[files.length] as string
      if (codeOf(error) !== 'ENOENT') throw unreadable(failed, error)
      const before = manifest
      manifest = manifestAt(path)
      if (!manifest.equals(before) && attempt < attemptsMax) continue
      throw exit(
        exitCodes.failed,
        `${failed} is missing, although the manifest names it. Copy the directory again while Redis is not rewriting it.`
      )
    }
  }
}

export function closeAll(files: readonly NamedFile[]): void {
  for (const { file } of files) file.close()
}

function manifestAt(path: string): Buffer {
  return withFile(path, () => {
    if (sizeOf(path) > manifestBytesMax) throw new Error('it is too long for a manifest')
    return readFileSync(path)
  })
}

function opened(path: string): NamedFile {
  sizeOf(path)
  return { name: basename(path), file: new OpenFile(path, basename(path)) }
}

/** Refuses a pipe, which cannot be read twice. To open it would wait for its writer. */
function sizeOf(path: string): number {
  const stats = statSync(path)
  if (!stats.isFile()) throw new Error('it is no regular file')
  return stats.size
}

function withFile<Result>(path: string, use: () => Result): Result {
  try {
    return use()
  } catch (error) {
    throw unreadable(path, error)
  }
}

const unreadable = (path: string, error: unknown): Exit =>
  exit(
    exitCodes.usage,
    codeOf(error) === 'ENOENT' ? `There is no such file: ${path}.` : `${path} cannot be read: ${messageOf(error)}.`
  )
