// Runs tests, and ends with a summary.
//
//   npm test                            the tests of the native core, and those in test/ that need one process
//   npm run test:system                 test/system/: processes, sockets, clients, the browser, kills and power cuts
//   npm test -- test/lib/bytes/batch.test.ts  only the named files, of either kind (any argument of `vitest run`)
//
// In CI the run fails if a test is skipped that test/skips.txt does not list.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { constants, setPriority } from 'node:os'
import { join } from 'node:path'
import { helpIfAsked } from './support/help.mjs'
import {
  certificatesOnlyForNpm,
  ensureScratch,
  exitNotThere,
  inCi,
  inRoot,
  readList,
  run,
  runTool
} from './support/project.mjs'

helpIfAsked(import.meta.url)
const failuresShownMax = 10
const isSystem = process.argv.includes('--system')
const args = process.argv.slice(2).filter((arg) => arg !== '--system')
const reports = mkdtempSync(join(ensureScratch(), 'tests-'))
const nativeTests = inRoot('scripts', 'native-tests.mjs')
const skipReport = join(reports, 'skips.jsonl')

const environmentOf = (part) => ({ VARVE_SKIP_REPORT: skipReport, VARVE_TEST_SUMMARY: join(reports, `${part}.json`) })

/** The counts that a part has left. A part that failed without leaving any counts as one failed test. */
function resultOf(part, status) {
  const path = environmentOf(part).VARVE_TEST_SUMMARY
  const counts = existsSync(path) ? JSON.parse(readFileSync(path, 'utf8')) : {}
  const result = { passed: 0, failed: 0, skipped: 0, failures: [], ...counts }
  if (status === 0 || status === exitNotThere || result.failed > 0) return result
  return { ...result, failed: 1, failures: [`${part} ended with ${status}; the cause is above`] }
}

/** Compiles the tests of the core in the time that vitest leaves idle. Their run repeats a failed build, with its errors. */
async function runVitestAndNativeTests() {
  const compiler = spawn(process.execPath, [nativeTests, '--no-run'], { stdio: 'ignore' })
  // A higher priority would starve compactions, whose threads have a low one.
  setPriority(compiler.pid, constants.priority.PRIORITY_LOW)
  const compiled = once(compiler, 'exit')
  const ofVitest = runVitest()
  console.log('Building and running the tests of the core …')
  await compiled
  return [ofVitest, resultOf('GoogleTest', run(process.execPath, [nativeTests], { env: environmentOf('GoogleTest') }))]
}

function runVitest() {
  const project = isSystem ? ['--project=system'] : args.length === 0 ? ['--project=isolated', '--project=shared'] : []
  const env = {
    ...certificatesOnlyForNpm,
    ...environmentOf('vitest'),
    ...(args.length === 0 && { VARVE_ALL_TESTS: '1' })
  }
  return resultOf('vitest', runTool('vitest', ['run', ...project, ...args], { env }))
}

/** The reason of each skip, by its name. */
function readSkips() {
  const lines = existsSync(skipReport) ? readFileSync(skipReport, 'utf8').split('\n').filter(Boolean) : []
  return new Map(lines.map((line) => JSON.parse(line)).map(({ name, reason }) => [name, reason]))
}

/** Complaints about skipped tests that must not be skipped in CI; none outside CI. */
function faultsOf(skips, skippedCount) {
  if (!inCi) return []
  const allowed = new Set(readList(inRoot('test', 'skips.txt')))
  const faults = [...skips.keys()]
    .filter((name) => !allowed.has(name))
    .map((name) => `"${name}" was skipped, and test/skips.txt does not list it.`)
  if (skippedCount > 0 && skips.size === 0 && args.length === 0) {
    faults.push(`${skippedCount} tests were skipped without skipUnless() of test/support/skip.ts.`)
  }
  return faults
}

function summarize(results, skips) {
  const sum = (name) => results.reduce((total, result) => total + result[name], 0)
  const faults = faultsOf(skips, sum('skipped'))
  const counts = { passed: sum('passed'), failed: sum('failed') + faults.length, skipped: sum('skipped') }
  const failures = [...faults, ...results.flatMap((result) => result.failures)]
  for (const [name, reason] of skips) console.log(`skipped: ${name} (${reason})`)
  for (const failure of failures.slice(0, failuresShownMax)) console.log(`failed: ${failure.slice(0, 200)}`)
  if (failures.length > failuresShownMax) console.log(`failed: ${failures.length - failuresShownMax} more`)
  console.log(`\nThe tests took ${Math.round(process.uptime())} s.`)
  console.log(`${counts.passed} passed, ${counts.failed} failed, ${counts.skipped} skipped`)
  return counts
}

const results = isSystem || args.length > 0 ? [runVitest()] : await runVitestAndNativeTests()
const counts = summarize(results, readSkips())
rmSync(reports, { recursive: true })
if (process.env.VARVE_TEST_SUMMARY) writeFileSync(process.env.VARVE_TEST_SUMMARY, `${JSON.stringify(counts)}\n`)
process.exit(counts.failed === 0 ? 0 : 1)
