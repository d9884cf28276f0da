// The order of test files. In a new clone vitest knows no durations and begins with the largest files. A small file
// that runs for minutes would then start last, while the other cores are idle.
import { BaseSequencer, type TestSpecification } from 'vitest/node'
import { root } from '../../scripts/support/project.mjs'
import { storedTimes } from '../../scripts/support/times.ts'

export class SlowFilesFirst extends BaseSequencer {
  /** The files of a project stay together, because a worker that is shared serves only one project. */
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const { ci, release } = storedTimes()
    const secondsOf = ({ moduleId }: TestSpecification): number => {
      const path = moduleId.slice(root.length + 1)
      return ci[path] ?? release[path] ?? 0
    }
    const projects = Map.groupBy(await super.sort(files), ({ project }) => project.name)
    return [...projects.values()].flatMap((group) => group.sort((a, b) => secondsOf(b) - secondsOf(a)))
  }
}
