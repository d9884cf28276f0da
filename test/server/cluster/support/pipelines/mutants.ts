// Faults of pipelines that share a wait, as patches of the sources. The histories of pipelines must detect each of them.
import type { Mutant } from '../../../../support/mutants/patches.ts'

export const pipelineMutants: readonly Mutant[] = [
  {
    // Only jobs that store nothing are answered early, so every acknowledged write is committed. The SETNX of the
    // histories never stores.
    name: 'answers a read of a mixed group before the commit',
    edits: [
      {
        file: 'server/core/store/queue.ts',
        find: 'return ran.batch',
        replace: `for (const [i, outcome] of ran.outcomes.entries()) {
        const onlyReads = waiting[i].decision.requests?.every((one) => one.original || one.command.name === 'SETNX')
        if (onlyReads && ran.batch.writes.length > 0 && 'result' in outcome) waiting[i].resolve(outcome.result)
      }
      return ran.batch`
      }
    ]
  },
  {
    name: 'reuses a barrier for a read that has arrived later',
    edits: [
      { file: 'server/core/connection/client-connection.ts', find: 'this.#answering.isConfirmed = false', replace: '' }
    ]
  },
  {
    name: 'has no atomic sections',
    edits: [
      {
        file: 'server/core/execute/atomic-sections.ts',
        find: 'if (!readsAndWrites(items, caller)) return',
        replace: 'return'
      }
    ]
  },
  {
    name: 'does not send an atomic section again to a new leader',
    edits: [
      {
        file: 'server/core/execute/dispatch.ts',
        find: 'AtomicSections.of(requests, caller, false).includes(0)',
        replace: 'false'
      }
    ]
  },
  {
    name: 'holds no message for its predecessor',
    edits: [
      {
        file: 'server/core/services/pubsub/message-order.ts',
        find: 'if (id === undefined) return false',
        replace: 'return false'
      }
    ]
  }
]
