// npm run test:long: runs what takes too long for each change, from one new seed. test/tiers.mjs divides it into parts
// of at most 30 minutes each.
//
//   npm run test:long                          all parts
//   npm run test:long -- mutants package       the named parts
//   npm run test:long -- cluster/transactions  the long forms of the files whose path contains another word
//   npm run test:long -- --list                only prints the parts; with --json, their names
//   VARVE_SEED=7 npm run test:long             the same run again
//
//   npm run test:long -- --release             the steps of the release check that have no result for the present code
//   npm run test:long -- --release docker      only its steps whose name contains one of the words
//   npm run test:long -- --release --list      only prints its steps; takes --json
//   npm run test:long -- --release --status    only says whether this commit has passed it; takes --json
//
// .setup/long/parts/ keeps the last result of each part with its seed and commit, and .setup/long/release/ the results
// and the output of the release check. The campaigns write their figures to .setup/long/.
import { parseArgs } from 'node:util'
import { runParts } from './long/parts.mjs'
import { helpIfAsked } from './support/help.mjs'

helpIfAsked(import.meta.url)
const flag = { type: 'boolean' }
const { values: options, positionals: words } = parseArgs({
  options: { release: flag, status: flag, list: flag, json: flag },
  allowPositionals: true
})
if (options.release || options.status) {
  // It needs the installed packages, and the nightly workflow lists the parts without them.
  const { runReleaseCheck } = await import('./long/release/command.mjs')
  process.exitCode = await runReleaseCheck(words, options)
} else process.exitCode = runParts(words, options)
