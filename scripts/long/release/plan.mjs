// The steps of the release check, in their order. test/tiers.mjs has the lists from which they follow.
import {
  entriesOf,
  hasTaggedTests,
  isIn,
  isLongOnly,
  isSmallerInCi,
  releaseCheck,
  testFiles
} from '../../../test/tiers.mjs'
import { storedTimes } from '../../support/times.ts'

/**
 * One process of the check.
 *
 * @typedef {object} Step
 * @property {string} name The path of a file of tests, or the command line of a program.
 * @property {string[]} args The arguments of Node.js.
 * @property {boolean} isAlone Nothing runs beside it.
 * @property {'too' | 'only'} [tagged] Whether it runs the tests with the tag `long` beside the others, or only them.
 */

const isNamed = isIn(`${releaseCheck.privileged} ${releaseCheck.campaigns}`)
const runsWhole = (path) => isLongOnly(path) || isSmallerInCi(path) || isNamed(path)
const isAlone = isIn(releaseCheck.alone)

/** @type {(line: string) => Step} */
const programStep = (line) => ({ name: line, args: entriesOf(line), isAlone: true, tagged: 'too' })

/** @type {(path: string) => Step} */
const fileStep = (path) => ({
  name: path,
  args: ['scripts/test.mjs', path],
  isAlone: isAlone(path),
  tagged: runsWhole(path) ? 'too' : 'only'
})

/**
 * The slowest files start first, so that no core is idle while the last one runs.
 *
 * @returns {Step[]}
 */
export function planOfRelease() {
  const times = storedTimes().release
  const files = testFiles
    .filter((path) => runsWhole(path) || hasTaggedTests(path))
    .toSorted((a, b) => isAlone(a) - isAlone(b) || (times[b] ?? 0) - (times[a] ?? 0))
  return [...files.map(fileStep), ...releaseCheck.programs.map(programStep)]
}
