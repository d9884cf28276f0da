// Runs tests, and ends with a summary.
//
//   npm test                            each feature once (test/tiers.mjs)
//   npm run test:unit                   the other tests that need only one process
//   npm run test:system                 test/system/: processes, sockets, clients, the browser, kills and power cuts
//   npm test -- test/lib/bytes          only the named files or folders, of any kind (any argument of `vitest run`)
//
// In CI the run fails if a test is skipped that test/skips.txt does not list. A whole tier also names the files that
// take longer than test/times.json says.
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { helpIfAsked } from './support/help.mjs'
import { certificatesOnlyForNpm, ensureScratch, inCi, inRoot, readList, runTool } from './support/project.mjs'
import { readSkips } from './support/skips.mjs'
import { reportRun } from './support/times.ts'

helpIfAsked(import.meta.url)
const failuresShownMax = 10
const args = process.argv.slice(2).filter((arg) => !arg.startsWith('--tier='))
const tier = process.argv.find((arg) => arg.startsWith('--tier='))?.slice('--tier='.length) ?? 'features'
const isWhole = args.every((arg) => arg.startsWith('-'))
const reports = mkdtempSync(join(ensureScratch(), 'tests-'))
const summary = join(reports, 'summary.json')
const skipReport = process.env.VARVE_SKIP_REPORT || join(reports, 'skips.jsonl')

/** The counts that vitest has left. A failure without a failed test counts as one. */
function resultOf(status) {
  const counts = existsSync(summary) ? JSON.parse(readFileSync(summary, 'utf8')) : {}
  const result = { passed: 0, failed: 0, skipped: 0, failures: [], times: {}, ...counts }
  if (status === 0 || result.failed > 0) return result
  return { ...result, failed: 1, failures: [`vitest ended with ${status}; the cause is above`] }
}

function runVitest() {
  const env = {
    ...certificatesOnlyForNpm,
    VARVE_SKIP_REPORT: skipReport,
    VARVE_TEST_SUMMARY: summary,
    ...(isWhole && { VARVE_TIER: tier })
  }
  return resultOf(runTool('vitest', ['run', ...args], { env }))
}

/** Complaints about skipped tests that must not be skipped in CI; none outside CI. */
function faultsOf(skips, skippedCount) {
  if (!inCi) return []
  const allowed = new Set(readList(inRoot('test', 'skips.txt')))
  const faults = [...skips.keys()]
    .filter((name) => !allowed.has(name))
    .map((name) => `"${name}" was skipped, and test/skips.txt does not list it.`)
  if (skippedCount > 0 && skips.size === 0 && isWhole) {
    faults.push(`${skippedCount} tests were skipped without skipUnless() of test/support/skip.ts.`)
  }
  return faults
}

function summarize(result, skips) {
  const faults = faultsOf(skips, result.skipped)
  const counts = { passed: result.passed, failed: result.failed + faults.length, skipped: result.skipped }
  const failures = [...faults, ...result.failures]
  for (const [name, reason] of skips) console.log(`skipped: ${name} (${reason})`)
  for (const failure of failures.slice(0, failuresShownMax)) console.log(`failed: ${failure.slice(0, 200)}`)
  if (failures.length > failuresShownMax) console.log(`failed: ${failures.length - failuresShownMax} more`)
  console.log(`\nThe tests took ${Math.round(process.uptime())} s.`)
  console.log(`${counts.passed} passed, ${counts.failed} failed, ${counts.skipped} skipped`)
  return counts
}

const result = runVitest()
if (args.length === 0) reportRun(tier, { kind: 'ci', times: result.times })
const counts = summarize(result, readSkips(skipReport))
rmSync(reports, { recursive: true })
if (process.env.VARVE_TEST_SUMMARY)
  writeFileSync(process.env.VARVE_TEST_SUMMARY, `${JSON.stringify({ ...counts, times: result.times })}\n`)
process.exit(counts.failed === 0 ? 0 : 1)
