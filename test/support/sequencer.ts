// The order of test files. In a new clone vitest knows no durations and begins with the largest files. A small file
// that runs for minutes would then start last, while the other cores are idle.
import { BaseSequencer, type TestSpecification } from 'vitest/node'

const smallAndSlow = /\/test\/system\/(released\/programs|adapters\/level-suite|library\/campaigns\/damage)\.test\.ts$/

export class SlowFilesFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rankOf = ({ moduleId }: TestSpecification): number => (smallAndSlow.test(moduleId) ? 0 : 1)
    return (await super.sort(files)).sort((a, b) => rankOf(a) - rankOf(b))
  }
}
