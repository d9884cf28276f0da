// The steps of the release check, in their order. test/tiers.mjs has the lists from which they follow.
import {
  entriesOf,
  hasTaggedTests,
  isIn,
  isLongOnly,
  longParts,
  releaseCheck,
  testFiles
} from '../../../test/tiers.mjs'

/**
 * One process of the check.
 *
 * @typedef {object} Step
 * @property {string} name The path of a file of tests, or the command line of a program.
 * @property {string[]} args The arguments of Node.js.
 * @property {boolean} isAlone Nothing runs beside it.
 * @property {'too' | 'only'} [tagged] Whether it runs the tests with the tag `long` beside the others, or only them.
 * @property {number} [seed] Without it, each test takes its fixed seed.
 */

/**
 * @typedef {object} Plan
 * @property {Step[]} steps Each of them has to pass.
 * @property {Step[]} campaigns They run in turn with new seeds: once, and then until the check has taken its `minutes`.
 * @property {number} minutes
 */

const isPrivileged = isIn(releaseCheck.privileged)
const isSlow = isIn(releaseCheck.slow)
const isAlone = isIn(releaseCheck.alone)
const hasMutants = isIn(longParts.mutants.tests)

/** @type {(line: string) => Step} */
const programStep = (line) => ({ name: line, args: entriesOf(line), isAlone: true })

/** @type {(path: string) => Step} */
const fileStep = (path) => ({ name: path, args: ['scripts/test.mjs', path], isAlone: isAlone(path) })

/** @param {string} path */
function rankOf(path) {
  if (isAlone(path)) return 4
  return (hasMutants(path) ? 2 : 0) + (isSlow(path) ? 0 : 1)
}

/** @type {(paths: string[]) => Step[]} */
const fileSteps = (paths) => paths.toSorted((a, b) => rankOf(a) - rankOf(b)).map(fileStep)

/** @returns {Plan} */
export function planOfRelease() {
  const runsWhole = (path) => isLongOnly(path) || isPrivileged(path)
  const leftOutByCi = fileSteps(testFiles.filter((path) => runsWhole(path) || hasTaggedTests(path)))
  return {
    steps: [
      programStep('scripts/releases.mjs'),
      ...leftOutByCi.map((step) => ({ ...step, tagged: runsWhole(step.name) ? 'too' : 'only' })),
      ...releaseCheck.programs.map(programStep)
    ],
    campaigns: fileSteps(testFiles.filter(isIn(releaseCheck.campaigns))),
    minutes: 60
  }
}
