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

/** Reads go on while the owner is busy or gone. So a query waits no longer than this, and then scans. */
const waitMsMax = 250

/** Resolves to undefined if the owner does not answer in time. `shown` is the sequence of the read. */
export async function keysWrittenByOwner(
  log: OwnerLog,
  space: number,
  shown: number,
  after: LogMark | undefined
): Promise<WrittenKeys | undefined> {
  const { lineage } = log
  const markAt = (sequence: number): LogMark => ({ space, index: 0, sequence, lineage })
  const lost = { shown, mark: markAt(shown), keys: undefined }
  if (after?.space !== space) return lost
  if (after.sequence >= shown) return { shown, mark: after, keys: [] }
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
  return withinMs(timers, waitMsMax, answer, 'The owner is slow.')
    .catch(() => undefined)
    .finally(() => reader.close())
}
