// Tells URLs and SQLite's ":memory:" from paths. A file system takes "s3://bucket" for the folder "bucket" in a folder named "s3:".

import { invalid } from './errors.ts'

// A scheme has two letters or more, so "C:/data" is a path. One slash suffices, because `path.join` removes the second.
const schemePattern = /^\s*(file(?=:)|[a-z][a-z\d+.:-]+(?=:[/\\]))/i

// Most paths have no colon, and the pattern is slow to compile.
const schemeOf = (text: string): string | undefined => (text.includes(':') ? schemePattern.exec(text)?.[1] : undefined)

export const isUrl = (text: string): boolean => schemeOf(text) !== undefined

const memoryFault =
  "':memory:' would be a directory, whose data stays on disk. For a database that close removes, call " +
  "open({ temporary: true }). If a directory really has this name, give './:memory:'."

/** Why a text is no path; undefined if it is one. The message has only the scheme, because a URL may hold a password. */
export function urlFault(text: string): string | undefined {
  if (text === ':memory:') return memoryFault
  const scheme = schemeOf(text)
  if (scheme === undefined) return undefined
  const advice =
    scheme.toLowerCase() === 'file'
      ? 'Give the path itself; fileURLToPath of node:url converts the URL.'
      : `varve uses only the file system of this machine. If a folder is really named "${scheme}:", put ./ before it.`
  return `A path is needed, not a URL (${scheme}:…). ${advice}`
}

/** Throws VARVE_INVALID_ARGUMENT if the path is a URL or ':memory:'. */
export function refuseUrl(path: string): void {
  const fault = urlFault(path)
  if (fault !== undefined) throw invalid(fault)
}
