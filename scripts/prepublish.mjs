// Runs before `npm publish`. It fails unless the addons of all platforms are built, and this commit has passed the
// release check.
import { helpIfAsked } from './support/help.mjs'
import { run } from './support/project.mjs'

helpIfAsked(import.meta.url)
const checks = [
  // The results of the release check belong to the built code.
  ['scripts/setup.mjs'],
  ['scripts/prebuilds.mjs', '--check'],
  ['scripts/long.mjs', '--release', '--status']
]
const statuses = checks.map((args) => run(process.execPath, args))
process.exitCode = statuses.every((status) => status === 0) ? 0 : 1
