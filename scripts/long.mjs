// npm run test:long: runs what takes too long for each change, one after another, from one new seed:
//
// - each suite that has a long form (it imports test/support/campaign.ts) or stands in test/long/, with VARVE_LONG=1
// - the core's tests, coverage, bundlers, package managers, Bun and Deno, other platforms
//
//   npm run test:long                     all of it
//   npm run test:long -- model bundlers   the parts whose path contains one of the words
//   npm run test:long -- --list           only prints the parts
//   VARVE_SEED=7 npm run test:long        the same run again
//
// .setup/long/long.json lists the parts with their seeds and commits, and each campaign writes its figures next to it.
import { randomInt } from 'node:crypto'
import { mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { commit } from './support/commit.mjs'
import { helpIfAsked } from './support/help.mjs'
import { exitNotThere, filesUnder, inRoot, run, scratch, toolPath } from './support/project.mjs'

/** Scripts with their arguments. Those for other platforms need `npm run prebuilds` first. */
const programs = [
  'scripts/native-tests.mjs',
  'scripts/native-tests.mjs --sanitize=address,undefined',
  'scripts/native-tests.mjs --sanitize=thread',
  'scripts/coverage.mjs',
  'scripts/runtimes.mjs',
  'scripts/smoke.mjs --from-source',
  'scripts/installs.mjs',
  'scripts/bundlers.mjs',
  'scripts/check-scripts.mjs',
  'scripts/check-deploy.mjs',
  'scripts/deploy-drill.mjs',
  'scripts/platforms.mjs',
  'scripts/wine.mjs'
]

helpIfAsked(import.meta.url)
const words = process.argv.slice(2).filter((word) => word !== '--list')
const seed = Number(process.env.VARVE_SEED ?? randomInt(2 ** 32))
const results = join(scratch, 'long')
const summaryPath = join(results, '.summary')
const overviewPath = join(results, 'long.json')

const hasLongForm = (path) =>
  path.startsWith('test/long/') || /from '[./]*(support\/)?campaign\.ts'/.test(readFileSync(inRoot(path), 'utf8'))
const parts = [...filesUnder('test', (name) => name.endsWith('.test.ts')).filter(hasLongForm), ...programs].filter(
  (part) => words.length === 0 || words.some((word) => part.includes(word))
)
if (parts.length === 0) {
  console.error(`No part has "${words.join('" or "')}" in its name. "npm run test:long -- --list" prints the parts.`)
  process.exit(1)
}
if (process.argv.includes('--list')) {
  console.log(parts.join('\n'))
  process.exit(0)
}

function runPart(file) {
  const start = performance.now()
  const startedMs = Date.now()
  rmSync(summaryPath, { force: true })
  console.log(`\n${file}, seed ${seed}`)
  const env = { VARVE_SEED: String(seed), VARVE_TEST_SUMMARY: summaryPath }
  const status = programs.includes(file)
    ? run(process.execPath, file.split(' '), { env })
    : run(process.execPath, [toolPath('vitest'), 'run', file], { env: { ...env, VARVE_LONG: '1' } })
  let counts = {}
  try {
    counts = JSON.parse(readFileSync(summaryPath, 'utf8'))
  } catch {}
  return {
    file,
    passed: status === 0,
    skipped: status === exitNotThere,
    seconds: Math.round((performance.now() - start) / 1000),
    tests: counts,
    seed,
    commit: commit(),
    started: new Date(startedMs).toISOString(),
    node: process.version,
    figures: figuresSince(startedMs)
  }
}

/** The figures of all campaigns that have written their results since `startedMs`, by the campaign's name. */
function figuresSince(startedMs) {
  return Object.fromEntries(
    readdirSync(results)
      .filter((name) => name.endsWith('.json') && name !== 'long.json')
      .map((name) => join(results, name))
      .filter((path) => statSync(path).mtimeMs >= startedMs)
      .map((path) => JSON.parse(readFileSync(path, 'utf8')))
      .map((content) => [content.name, content.figures])
  )
}

rmSync(results, { recursive: true, force: true })
mkdirSync(results, { recursive: true })
const suites = []
for (const part of parts) {
  suites.push(runPart(part))
  writeFileSync(overviewPath, `${JSON.stringify({ suites }, null, 2)}\n`)
}
rmSync(summaryPath, { force: true })
const skipped = suites.filter((suite) => suite.skipped)
const failed = suites.filter((suite) => !suite.passed && !suite.skipped)
console.log('')
for (const { file } of skipped) console.log(`skipped: ${file}`)
for (const { file } of failed) console.log(`FAILED: ${file}`)
console.log(`${suites.length - skipped.length - failed.length} of ${suites.length} parts passed: ${overviewPath}`)
process.exit(failed.length === 0 ? 0 : 1)
