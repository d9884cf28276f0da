// `npm run test:long -- --release`: the options and the output of the release check.
import { availableParallelism } from 'node:os'
import { join, relative } from 'node:path'
import { commit } from '../../support/commit.mjs'
import { root, scratch } from '../../support/project.mjs'
import { runSideBySide, stepsLeft, verdictOf } from './check.mjs'
import { planOfRelease } from './plan.mjs'
import { Results } from './results.mjs'
import { interruptSteps, runStep } from './step.mjs'

/** @typedef {import('./plan.mjs').Step} Step */
/** @typedef {import('./step.mjs').Result} Result */

const command = 'npm run test:long -- --release'

/** @param {Result} result */
function textOf({ name, seed, seconds, faults, log }) {
  const title = `${seconds.toFixed(0).padStart(4)} s  ${name}${seed === undefined ? '' : `, seed ${seed}`}`
  if (faults.length === 0) return `passed ${title}`
  const again = seed === undefined ? `${command} '${name}'` : `VARVE_SEED=${seed} npm test -- ${name}`
  return [`FAILED ${title}`, ...faults, `Output: ${relative(root, log)}`, `Repeat: ${again}`].join('\n    ')
}

/** @param {ReturnType<typeof verdictOf>} verdict */
function printVerdict({ commit, hasPassed, minutes, steps, newSeeds, passedTests, skips, missing, failed, flaky }) {
  if (flaky.length > 0) console.log(`\nThese steps passed only when repeated:\n${flaky.map(textOf).join('\n')}`)
  if (failed.length > 0) console.log(`\n${failed.map(textOf).join('\n')}`)
  if (skips.length > 0) console.log(`\nSkipped: ${skips.join(', ')}`)
  console.log(
    `\n${steps} of ${steps + missing.length} steps and ${newSeeds} campaigns with a new seed ran in ${minutes.toFixed(1)} minutes.`,
    `${passedTests} tests passed, and ${failed.length} steps failed.`
  )
  const outcome = hasPassed
    ? 'has passed the release check'
    : `has not passed the release check. "${command}" resumes it`
  console.log(`Commit ${commit.slice(0, 8)} ${outcome}.`)
}

/** @type {(sentence: string) => never} */
function stop(sentence) {
  interruptSteps()
  console.error(sentence)
  process.exit(2)
}

/** @type {(steps: Iterable<Step>, results: Results) => Promise<void>} */
function runAndRecord(steps, results) {
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'])
    process.once(signal, () => stop(`\nThe check was interrupted. "${command}" resumes it.`))
  // Many tests wait for an election or a disk, so one more runs than there are cores.
  return runSideBySide(steps, availableParallelism() + 1, async (step) => {
    if (step.isAlone) console.log(`Running ${step.name} alone …`)
    const result = await runStep(step, results.directory)
    if (commit() !== results.commit) stop(`The clone has changed while ${step.name} ran. "git status" shows how.`)
    results.add(result)
    console.log(`${results.minutes.toFixed(1).padStart(5)} min  ${textOf(result)}`)
  })
}

/**
 * Returns the exit code.
 *
 * @param {string[]} words
 * @param {{ list?: boolean, status?: boolean, json?: boolean }} options
 */
export async function runReleaseCheck(words, { list, status, json }) {
  const plan = planOfRelease()
  const unknown = words.find((word) => !plan.steps.some(({ name }) => name.includes(word)))
  if (unknown !== undefined) stop(`No step has "${unknown}" in its name. "${command} --list" prints the steps.`)
  const chosen = plan.steps.filter(({ name }) => words.length === 0 || words.some((word) => name.includes(word)))
  if (list) {
    const names = chosen.map(({ name }) => name)
    console.log(json ? JSON.stringify(names) : names.join('\n'))
    return 0
  }
  const results = new Results(join(scratch, 'long', 'release'), commit())
  if (words.length > 0 && !status) {
    await runAndRecord(chosen, results)
    return chosen.every((step) => results.hasPassed(step)) ? 0 : 1
  }
  if (!/^[0-9a-f]+$/.test(results.commit))
    stop('The release check is recorded for a commit. Run it in a clone whose changes are all committed.')
  if (!status) await runAndRecord(stepsLeft(plan, results), results)
  const verdict = verdictOf(plan, results)
  if (json) console.log(JSON.stringify(verdict))
  else printVerdict(verdict)
  return verdict.hasPassed ? 0 : 1
}
