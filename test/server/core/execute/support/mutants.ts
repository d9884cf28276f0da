// Faults of a server that takes requests together, as patches of the sources. The test of turns must detect each of them.
import { type Mutant, sourcesIn } from '../../../cli/simulation/support/mutants.ts'
import type { Promised } from './violation.ts'

export interface TurnMutant extends Mutant {
  /** The guarantees of which the mutant violates one first. */
  readonly violates: readonly Promised[]
}

const mutant = (name: string, violates: Promised[], file: string, find: string, replace: string): TurnMutant => ({
  name,
  violates,
  edits: [{ file: `server/core/${file}`, find, replace }]
})

/** Which of these shows a wrong write first depends on the requests after it. */
const results: Promised[] = ['the replies are equal', 'the messages are equal', 'the data is equal']

export const turnMutants: readonly TurnMutant[] = [
  mutant(
    'does not roll back a failed request',
    [...results, 'a request takes effect once, in the order of its connection'],
    'store/decisions.ts',
    '    workspace.rollback(savepoint)\n',
    ''
  ),
  mutant(
    'loses a postponed save when another command reads the key',
    results,
    'execute/open-collections.ts',
    'this.#savePostponed(open.collection)',
    'open.collection.isPostponed = false'
  ),
  mutant(
    'keeps its collections open over a rollback',
    results,
    'execute/execution.ts',
    'this.workspace.rollback(savepoint)\n    this.open.clear()',
    'this.workspace.rollback(savepoint)'
  ),
  mutant(
    'joins the jobs of different users',
    ['the replies are equal'],
    'execute/joining.ts',
    '  caller.access === other.caller.access &&\n',
    ''
  ),
  mutant(
    'serves waiters only after the whole job',
    ['waiters are served first, in their order'],
    'execute/job.ts',
    'mustServe = this.#wakesWaiters(execution, endsBatch)',
    'mustServe = false'
  ),
  mutant(
    'lets other clients write during a sliced execution',
    results,
    'store/queue.ts',
    'this.#lock = decision.lock',
    'this.#lock = undefined'
  )
]

/** The sources that a run imports. */
export const readTurnSources = (): Map<string, string> =>
  sourcesIn(
    ['lib', 'server', 'test/server/core/execute/support'],
    [
      'test/server/support/random.ts',
      'test/support/cleanup.ts',
      'test/support/directory.ts',
      'test/support/random.mjs',
      'test/support/skip.ts'
    ]
  )
