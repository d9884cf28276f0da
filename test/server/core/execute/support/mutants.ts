// Faults of a server that takes requests together, as patches of the sources. The test of turns must detect each of them.
import type { Mutant } from '../../../../support/mutants/patches.ts'

const mutant = (name: string, file: string, find: string, replace: string): Mutant => ({
  name,
  edits: [{ file: `server/core/${file}`, find, replace }]
})

export const turnMutants: readonly Mutant[] = [
  mutant(
    'admits a run of requests without checking their arguments and keys',
    'connection/requests.ts',
    'admitAlike(first, sent, access)',
    '{ ...first, args: sent.args }'
  ),
  mutant(
    'uses a fetched entry after its key was written',
    'execute/database-view.ts',
    'workspace.getOver(database, key, stored, fetched.hash)',
    'stored'
  ),
  mutant(
    'uses a fetched member after it was written',
    'execute/collections.ts',
    'workspace.getOver(systemDatabase, key, fetched.memberEntry)?.value',
    'fetched.memberEntry?.value'
  ),
  mutant(
    'does not roll back a failed request',
    'execute/attempt.ts',
    'execution.rollback(saved.savepoint)',
    'execution.open.rollBack(false)'
  ),
  mutant(
    'keeps the replies of the requests that it has rolled back',
    'execute/attempt.ts',
    '      replies.length = kept\n',
    ''
  ),
  mutant(
    'counts the lookups of repeated requests twice',
    'execute/attempt.ts',
    '    execution.hits = saved.hits\n    execution.misses = saved.misses\n',
    ''
  ),
  mutant(
    'loses a postponed save when another command reads the key',
    'execute/open-collections.ts',
    'this.#savePostponed(open.collection)',
    'open.collection.isPostponed = false'
  ),
  mutant(
    'keeps its collections open over a rollback',
    'execute/execution.ts',
    '    this.open.rollBack(hadPostponed)\n',
    ''
  ),
  mutant(
    'serves waiters only after the whole job',
    'execute/attempt.ts',
    'run.savesEachRequest || run.mayWakeWaiters || this.#isAlone',
    'run.savesEachRequest || this.#isAlone'
  ),
  mutant(
    'lets other clients write during a sliced execution',
    'store/queue.ts',
    'this.#lock = lock',
    'this.#lock = undefined'
  ),
  mutant('lets writes overtake a closed connection', 'connection/write-order.ts', 'this.#all.isEmpty', 'true'),
  mutant(
    'publishes the messages of a transaction after its commit',
    'execute/transaction.ts',
    'else reply = yield* retrying(db, () => publish(db, request))',
    ''
  ),
  mutant(
    'has no atomic sections',
    'execute/atomic-sections.ts',
    'if (!readsAndWrites(items, caller)) return',
    'return'
  ),
  mutant(
    'divides an atomic section at a cold key',
    'execute/attempt.ts',
    'start > 0 || isShortMiss(obstacle) ? start : failed',
    'failed'
  ),
  mutant(
    'ends a job within an atomic section after its share of the work',
    'execute/attempt.ts',
    ' && this.#mayEnd(run)',
    ''
  ),
  mutant(
    'uses up a cursor in a discarded attempt',
    'services/cursors.ts',
    'this.#restore(restored, isFirstUse)',
    'this.#move(restored, undefined)'
  )
]
