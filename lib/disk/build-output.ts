// Keeps new databases and copies out of .next, which each `next build` empties. With `output: 'standalone'` the server of
// Next.js changes its working directory to .next/standalone, so a relative path leads there.

import { realpathSync } from 'node:fs'
import { basename, dirname, join, sep } from 'node:path'
import { invalid } from '../base/errors.ts'

const outputName = '.next'

/** Resolves the symbolic links in the part of the path that exists. */
function realPathOf(path: string): string {
  try {
    return realpathSync.native(path)
  } catch {
    return dirname(path) === path ? path : join(realPathOf(dirname(path)), basename(path))
  }
}

function isInBuildOutput(path: string): boolean {
  const real = realPathOf(path) + sep
  if (real.includes(sep + outputName + sep)) return true
  // .next may itself be a link.
  for (let folder = path; dirname(folder) !== folder; folder = dirname(folder))
    if (basename(folder) === outputName && real.startsWith(realPathOf(folder) + sep)) return true
  return false
}

/** Throws VARVE_INVALID_ARGUMENT if the absolute path is inside .next. It has to precede the creation of the directory. */
export function refuseBuildOutput(directory: string): void {
  if (!isInBuildOutput(directory)) return
  throw invalid(
    `${directory} is inside ${outputName}, which Next.js replaces in a build or a deployment. Give an absolute path ` +
      `outside of ${outputName}, for example from an environment variable.`
  )
}
