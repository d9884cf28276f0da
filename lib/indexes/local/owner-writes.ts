// `Source.writtenKeys` for an attached thread and a sharing process. They have no log, so they read the owner's, as a feed does.

import { withinMs } from '../../base/clock.ts'
import type { LogMark, WrittenKeys } from '../../base/source.ts'
import { timers } from '../../base/timers.ts'
import { type LoggedOperation, writtenKeyOf } from '../../bytes/batch-reader.ts'
import type { SourceContext } from '../../engine/write/workspace/stored-source.ts'

type Lineage = NonNullable<SourceContext['tree']['version']['lineage']>

interface Slice {
  readonly operations: readonly { readonly operation: LoggedOperation; readonly sequence: number }[]
  readonly sequence: number
}

/** The part of a ChangeSource (changes/source.ts) that is needed here. */
export interface OwnerLog {
  readonly lineage: Lineage
  open(since: { readonly sequence: number; readonly lineage: Lineage }): { next(): Promise<Slice>; close(): void }
}

/** The logs whose owner has not yet answered a request for which a query has stopped waiting. */
const overdue = new WeakSet<OwnerLog>()

/**
 * Reads go on while the owner is busy or gone. So this resolves to undefined if the owner does not answer within `waitMs`,
 * and at once while an earlier answer is overdue. `shown` is the sequence of the read.
 */
export async function keysWrittenByOwner(
  log: OwnerLog,
  space: number,
  shown: number,
  after: LogMark | undefined,
  waitMs: number
): Promise<WrittenKeys | undefined> {
  const { lineage } = log
  const markAt = (sequence: number): LogMark => ({ space, index: 0, sequence, lineage })
  const lost = { shown, mark: markAt(shown), keys: undefined }
  if (after?.space !== space) return lost
  if (after.sequence >= shown) return { shown, mark: after, keys: [] }
  if (overdue.has(log)) return undefined
  const reader = log.open({ sequence: after.sequence, lineage })
  const answer = reader.next().then(
    ({ operations, sequence }) => {
      // A bulk load takes sequences without operations.
      if (operations.length === 0 || operations.length !== sequence - after.sequence) return lost
      const own = operations.filter(({ operation }) => operation.space === space)
      return { shown, mark: markAt(sequence), keys: own.map((one) => writtenKeyOf(one.operation, one.sequence)) }
    },
    () => lost
  )
  return withinMs(timers, waitMs, answer, 'The owner is slow.')
    .catch(() => {
      overdue.add(log)
      void answer.then(() => overdue.delete(log))
      return undefined
    })
    .finally(() => reader.close())
}
