// `npm run test:long -- --release`: the options and the output of the release check.
import { availableParallelism } from 'node:os'
import { join, relative } from 'node:path'
import { releaseCheck } from '../../../test/tiers.mjs'
import { commit } from '../../support/commit.mjs'
import { output, root, run, scratch } from '../../support/project.mjs'
import { reportRun } from '../../support/times.ts'
import { runSideBySide, verdictOf } from './check.mjs'
import { Fingerprints } from './fingerprints.ts'
import { planOfRelease } from './plan.mjs'
import { Results } from './results.mjs'
import { interruptSteps, runStep } from './step.mjs'

/** @typedef {import('./plan.mjs').Step} Step */
/** @typedef {import('./step.mjs').Result} Result */

const command = 'npm run test:long -- --release'

const directory = join(scratch, 'long', 'release')

/** @param {Result} result */
const hasPassed = ({ faults, omissions }) => faults.length + omissions.length === 0

/** @param {Result} result */
function textOf(result) {
  const { name, seconds, faults, omissions, log } = result
  const title = `${seconds.toFixed(0).padStart(4)} s  ${name}`
  if (hasPassed(result)) return `passed ${title}`
  const lines = [...faults, ...omissions, `Output: ${relative(root, log)}`, `Repeat: ${command} '${name}'`]
  return [`${faults.length > 0 ? 'FAILED' : 'INCOMPLETE'} ${title}`, ...lines].join('\n    ')
}

/** @param {ReturnType<typeof verdictOf>} verdict */
function printVerdict({ minutes, steps, passedTests, skips, remarks, missing, failed, incomplete }) {
  if (remarks.length > 0) console.log(`\nThese times decide nothing:\n${remarks.join('\n')}`)
  for (const result of [...incomplete, ...failed]) console.log(`\n${textOf(result)}`)
  if (skips.length > 0) console.log(`\nSkipped: ${skips.join(', ')}`)
  console.log(
    `\n${steps} of ${steps + missing.length} steps ran in ${minutes.toFixed(1)} minutes.`,
    `${passedTests} tests passed, and ${failed.length} steps failed.`
  )
  const advice = [
    ...(missing.length > 0 ? [`"${command}" runs the missing steps.`] : []),
    ...(failed.length > 0
      ? [
          'A failure counts until the code or the test has changed.',
          `If the machine has caused it, delete ${relative(root, directory)} and begin again.`
        ]
      : [])
  ]
  const outcome = advice.length === 0 ? 'has passed' : 'has not passed'
  console.log(`Commit ${commit().slice(0, 8)} ${outcome} the release check.`, ...advice)
}

/** @type {(sentence: string) => never} */
function stop(sentence) {
  interruptSteps()
  console.error(sentence)
  process.exit(2)
}

/**
 * Resolves to whether all of these runs have passed.
 *
 * @type {(steps: Step[], results: Results) => Promise<boolean>}
 */
async function runAndRecord(steps, results) {
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'])
    process.once(signal, () => stop(`\nThe check was interrupted. "${command}" resumes it.`))
  const stateOfClone = () => commit() + output('git', ['diff', 'HEAD'])
  const state = stateOfClone()
  const ended = []
  // Many tests wait for an election or a disk, so one more runs than there are cores.
  await runSideBySide(steps, availableParallelism() + 1, async (step) => {
    if (step.isAlone) console.log(`Running ${step.name} alone …`)
    const result = await runStep(step, results.directory)
    if (stateOfClone() !== state) stop(`The clone has changed while ${step.name} ran. "git status" shows how.`)
    results.add(step, result)
    console.log(`${String(ended.push(result)).padStart(3)}/${steps.length}  ${textOf(result)}`)
  })
  return ended.every(hasPassed)
}

/** @type {(steps: Step[], results: Results) => Promise<void>} */
async function runWhole(steps, results) {
  const due = steps.filter((step) => results.isDue(step))
  // Steps would build the releases themselves, but then fail for good if the registry cannot be reached.
  if (due.length > 0 && run(process.execPath, ['scripts/releases.mjs', ...releaseCheck.builds]) !== 0) process.exit(2)
  await runAndRecord(due, results)
  // Programs run some files again, under a sanitizer or with I/O threads.
  const times = steps.flatMap((step) => Object.entries(results.of(step).times).filter(([path]) => path === step.name))
  reportRun('release', { kind: 'release', times: Object.fromEntries(times) })
}

/**
 * Returns the exit code.
 *
 * @param {string[]} words
 * @param {{ list?: boolean, status?: boolean, json?: boolean }} options
 */
export async function runReleaseCheck(words, { list, status, json }) {
  const steps = planOfRelease()
  const unknown = words.find((word) => !steps.some(({ name }) => name.includes(word)))
  if (unknown !== undefined) stop(`No step has "${unknown}" in its name. "${command} --list" prints the steps.`)
  const chosen = steps.filter(({ name }) => words.length === 0 || words.some((word) => name.includes(word)))
  if (list) {
    const names = chosen.map(({ name }) => name)
    console.log(json ? JSON.stringify(names) : names.join('\n'))
    return 0
  }
  const isPart = words.length > 0 && !status
  if (!isPart && !/^[0-9a-f]+$/.test(commit()))
    stop('The release check judges a commit. Run it in a clone whose changes are all committed.')
  const fingerprints = new Fingerprints(root)
  const results = new Results(directory, new Map(steps.map((step) => [step, fingerprints.of(step)])))
  if (isPart) return (await runAndRecord(chosen, results)) ? 0 : 1
  if (!status) await runWhole(steps, results)
  const verdict = verdictOf(steps, results)
  if (json) console.log(JSON.stringify({ commit: commit(), ...verdict }))
  else printVerdict(verdict)
  return verdict.hasPassed ? 0 : 1
}
