// The builds that a benchmark compares.

import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { build, buildableOf, directoryOf, ReleaseError } from '../../scripts/support/releases.mjs'
import { UsageError } from './request.mjs'

/**
 * Returns the directory of a build, which it makes first for a release or a commit.
 *
 * @param {string} name
 */
export async function builtDirectoryOf(name) {
  if (existsSync(join(name, 'dist', 'lib', 'index.js'))) return resolve(name)
  const release = buildableOf(name)
  if (release === undefined)
    throw new UsageError(
      `${name} is no released version, commit or built checkout. If it is a checkout, run "npm run build" there.`
    )
  await build(release).catch((error) => {
    throw error instanceof ReleaseError ? new UsageError(error.message) : error
  })
  return directoryOf(release)
}
