// Prints the slowest files. Writes the numbers of passed, failed and skipped tests, the names of the failed ones, and the
// processor times of the files to the file VARVE_TEST_SUMMARY, for scripts/test.mjs and `.ci/run`.
import { writeFileSync } from 'node:fs'
import type { Reporter, TestCase, TestModule } from 'vitest/node'
import type { Times } from '../../scripts/support/times.ts'
import { hasTaggedTests } from '../tiers.mjs'
import { runsTagged, runsUntagged } from './campaign.ts'

const slowestShown = 20

const secondsOf = (module: TestModule): number => module.meta().processorSeconds ?? 0

function printSlowest(modules: readonly TestModule[]): void {
  const total = modules.reduce((sum, module) => sum + secondsOf(module), 0)
  console.log(`The slowest of ${modules.length} files, which took ${Math.round(total)} s of processor time together:`)
  for (const module of modules.toSorted((a, b) => secondsOf(b) - secondsOf(a)).slice(0, slowestShown))
    console.log(`${secondsOf(module).toFixed(1).padStart(7)} s  ${module.relativeModuleId}`)
}

/** A file that has failed or skipped all its tests has not done its usual work. */
const timesOf = (modules: readonly TestModule[]): Times =>
  Object.fromEntries(
    modules.filter((one) => one.state() === 'passed').map((one) => [one.relativeModuleId, secondsOf(one)])
  )

const isTagged = (test: TestCase): boolean => test.tags.includes('long')

/** Whether the file has tagged tests that no command would run, because test/tiers.mjs does not find their tag. */
const hidesTag = (module: TestModule): boolean =>
  [...module.children.allTests()].some(isTagged) && !hasTaggedTests(module.moduleId)

export default class SummaryReporter implements Reporter {
  onTestRunEnd(modules: readonly TestModule[]): void {
    if (modules.length > slowestShown) printSlowest(modules)
    const path = process.env['VARVE_TEST_SUMMARY']
    if (!path) return
    const summary = { passed: 0, failed: 0, skipped: 0, failures: [] as string[], times: timesOf(modules) }
    for (const module of modules) {
      // An error outside of tests, for example in an import or a hook, counts as one failure.
      if (module.errors().length > 0) summary.failures.push(module.relativeModuleId)
      if (hidesTag(module))
        summary.failures.push(
          `${module.relativeModuleId} has the tag "long" in a form that test/tiers.mjs does not find`
        )
      for (const test of module.children.allTests()) {
        const { state } = test.result()
        if (state === 'failed') summary.failures.push(`${module.relativeModuleId} > ${test.fullName}`)
        else if (state === 'passed') summary.passed++
        else if (isTagged(test) ? runsTagged : runsUntagged) summary.skipped++
      }
    }
    summary.failed = summary.failures.length
    writeFileSync(path, `${JSON.stringify(summary)}\n`)
  }
}
