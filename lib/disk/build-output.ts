// Keeps new databases and copies out of .next, which each `next build` empties. With `output: 'standalone'` the server of
// Next.js changes its working directory to .next/standalone, so a relative path leads there.
//
// .next/cache is allowed. A build keeps it, and a program that names it stores a cache.

import { realpathSync } from 'node:fs'
import { basename, dirname, join, sep } from 'node:path'
import { invalid } from '../base/errors.ts'

const outputName = '.next'
const cacheName = 'cache'

/** Resolves the symbolic links in the part of the path that exists. */
function realPathOf(path: string): string {
  try {
    return realpathSync.native(path)
  } catch {
    return dirname(path) === path ? path : join(realPathOf(dirname(path)), basename(path))
  }
}

/** The part of the path below its innermost .next, with a separator at its end; undefined if it is outside. */
function partInOutput(path: string): string | undefined {
  const real = realPathOf(path) + sep
  const parts = real.split(sep + outputName + sep)
  if (parts.length > 1) return parts.at(-1)
  // .next may itself be a link.
  for (let folder = path; dirname(folder) !== folder; folder = dirname(folder)) {
    const output = basename(folder) === outputName ? realPathOf(folder) + sep : undefined
    if (output !== undefined && real.startsWith(output)) return real.slice(output.length)
  }
  return undefined
}

/** Throws VARVE_INVALID_ARGUMENT if the absolute path is inside .next. It has to precede the creation of the directory. */
export function refuseBuildOutput(directory: string): void {
  const part = partInOutput(directory)
  if (part === undefined || part.startsWith(cacheName + sep)) return
  throw invalid(
    `${directory} is inside ${outputName}, which Next.js replaces in a build or a deployment. Give an absolute path ` +
      `outside of ${outputName}, for example from an environment variable.`
  )
}
