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

const once: Promised = 'a request takes effect once, in the order of its connection'
const fault: Promised = 'the server answers without a fault'

export const turnMutants: readonly TurnMutant[] = [
  mutant(
    'admits a run of requests without checking their arguments and keys',
    [...results, fault],
    'connection/requests.ts',
    'admitAlike(first, sent, access)',
    '{ ...first, args: sent.args }'
  ),
  mutant(
    'uses a fetched entry after its key was written',
    [...results, once],
    'execute/database-view.ts',
    'workspace.getOver(database, key, stored, fetched.hash)',
    'stored'
  ),
  mutant(
    'uses a fetched member after it was written',
    results,
    'execute/collections.ts',
    'workspace.getOver(systemDatabase, key, fetched.memberEntry)?.value',
    'fetched.memberEntry?.value'
  ),
  mutant(
    'does not roll back a failed request',
    [...results, once],
    'execute/attempt.ts',
    'execution.rollback(this.#savepoint)',
    'execution.open.rollBack(false)'
  ),
  mutant(
    'keeps the replies of the requests that it has rolled back',
    [...results, once],
    'execute/attempt.ts',
    '      replies.length = kept\n',
    ''
  ),
  mutant(
    'counts the lookups of repeated requests twice',
    ['the counters are equal'],
    'execute/attempt.ts',
    '    execution.hits = execution.misses = 0\n',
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
    [...results, fault],
    'execute/execution.ts',
    '    this.open.rollBack(hadPostponed)\n',
    ''
  ),
  mutant(
    'serves waiters only after the whole job',
    ['waiters are served first, in their order'],
    'execute/attempt.ts',
    'run.savesEachRequest || run.mayWakeWaiters || this.#isAlone',
    'run.savesEachRequest || this.#isAlone'
  ),
  mutant(
    'lets other clients write during a sliced execution',
    results,
    'store/queue.ts',
    'this.#lock = lock',
    'this.#lock = undefined'
  ),
  mutant(
    'lets writes overtake a closed connection',
    ['a closed connection is not overtaken'],
    'connection/write-order.ts',
    'this.#all.isEmpty',
    'true'
  ),
  mutant(
    'publishes the messages of a transaction after its commit',
    ['the messages are equal'],
    'execute/transaction.ts',
    'publishes = true',
    'publishes = false'
  ),
  mutant(
    'uses up a cursor in a discarded attempt',
    results,
    'services/cursors.ts',
    '() => this.#forget(step.made)',
    '() => this.#forget([from])'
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
