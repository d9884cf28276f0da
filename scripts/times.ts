// Stores the processor times of the test files in test/times.json. It takes them from the last whole run of each tier and
// of the release check in this clone, and keeps the stored times of the other files.
//
//   node scripts/times.ts
import { globSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { tiers } from '../test/tiers.mjs'
import { planOfRelease } from './long/release/plan.mjs'
import { helpIfAsked } from './support/help.mjs'
import { type Run, runsDirectory, scaled, storedTimes, type Times, timesFile } from './support/times.ts'

helpIfAsked(import.meta.url)
const runs: Run[] = globSync('*.json', { cwd: runsDirectory }).map((name) =>
  JSON.parse(readFileSync(join(runsDirectory, name), 'utf8'))
)
if (runs.length === 0) {
  console.error('No whole tier has run in this clone. Run one first, for example with "npm run test:unit".')
  process.exit(1)
}

const stored = storedTimes()
for (const { kind, times } of runs) Object.assign(stored[kind], scaled(times, stored[kind]))

const only = (paths: readonly string[], times: Times): Times =>
  Object.fromEntries(paths.toSorted().flatMap((path) => (times[path] === undefined ? [] : [[path, times[path]]])))
const ci = only(Object.values(tiers).flat(), stored.ci)
const release = only(
  planOfRelease().map(({ name }) => name),
  stored.release
)
writeFileSync(timesFile, `${JSON.stringify({ ci, release }, null, 2)}\n`)
console.log(`test/times.json has the times of ${runs.length} runs.`)
