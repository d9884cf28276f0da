// Makes a slow test cheaper in CI. The release check runs each file that imports this module whole, at its usual size.
import { TestRunner } from 'vitest'
import { runsTagged } from './campaign.ts'

export const sizeInCi = <T>(small: T, usual: T): T => (runsTagged ? usual : small)

const samplesByFile = new WeakMap<object, number>()

/**
 * In CI, returns one of each `step` cases. Each call in a file begins one case later, so the rounds of a `describe.each`
 * share the cases among them: with a step of 2, the first gets the cases 0, 2, 4, and the second 1, 3, 5.
 */
export function sampleInCi<T>(cases: readonly T[], step: number): readonly T[] {
  const { file } = TestRunner.getCurrentSuite()
  const earlier = samplesByFile.get(file) ?? 0
  samplesByFile.set(file, earlier + 1)
  const first = earlier % Math.min(step, cases.length)
  return sizeInCi(
    cases.filter((_, at) => at % step === first),
    cases
  )
}
