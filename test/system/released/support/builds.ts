// The builds of releases, which scripts/releases.mjs makes from their commits.
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { directoryOf, isBuilt, releaseOf } from '../../../../scripts/support/releases.mjs'
import { runNode } from '../../../support/varve.ts'

export interface Build {
  /** The path of its `varve`, to be run by Node.js. */
  readonly program: string
  /** The URL of its library, for an import in another process. */
  readonly library: string
}

/** Builds the release unless the cache has it. Another process does that, so that the event loop of the test goes on. */
export async function built(version: string): Promise<Build> {
  const release = releaseOf(version)
  if (!isBuilt(release)) {
    const { code, stdout, stderr } = await runNode(['scripts/releases.mjs', version])
    if (code !== 0) throw new Error(stdout + stderr)
  }
  const dist = join(directoryOf(release), 'dist')
  return { program: join(dist, 'server', 'cli.js'), library: pathToFileURL(join(dist, 'lib', 'index.js')).href }
}
