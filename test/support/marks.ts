// Searches files for marks: texts that a test has written into an encrypted database, and that must not reach a disk.
import { readdirSync, readFileSync } from 'node:fs'
import { join, relative } from 'node:path'

/** The forms in which a mark can stand in a file. Manifests and catalogues have keys in base64url. */
function formsOf(mark: string): string[] {
  const bytes = Buffer.from(mark)
  if (bytes.length < 9) throw new Error(`The mark ${mark} is so short that it may occur by chance.`)
  // Whole groups of three bytes have the same encoding, whatever surrounds them.
  const groups = [0, 1, 2].map((skipped) => bytes.subarray(skipped, bytes.length - ((bytes.length - skipped) % 3)))
  const encoded = groups.flatMap((group) => [group.toString('base64'), group.toString('base64url')])
  return [...new Set([mark, bytes.toString('hex'), ...encoded])]
}

/** The marks that occur in these bytes: as text, hex, base64 or base64url. */
export const marksIn = (bytes: Buffer, marks: readonly string[]): string[] =>
  marks.filter((mark) => formsOf(mark).some((form) => bytes.includes(form)))

/** The paths of all regular files below a directory. */
export const filesBelow = (directory: string): string[] =>
  readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name))
    .sort()

/** Returns "<relative path>: <mark>" for each mark in the name or the content of a file below the directory. */
export function findMarks(directory: string, marks: readonly string[]): string[] {
  return filesBelow(directory).flatMap((path) => {
    const name = relative(directory, path).replaceAll('\\', '/')
    return marksIn(Buffer.concat([Buffer.from(name), readFileSync(path)]), marks).map((mark) => `${name}: ${mark}`)
  })
}
