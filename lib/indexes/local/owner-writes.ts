// `Source.writtenKeys` for an attached thread and a sharing process. They have no log, so they read the owner's, as a feed does.

import { withinMs } from '../../base/clock.ts'
import { textOf } from '../../base/key-text.ts'
import type { LogMark, WrittenKey, WrittenKeys } from '../../base/source.ts'
import { timers } from '../../base/timers.ts'
import type { LoggedOperation } from '../../bytes/batch-reader.ts'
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
    (slice) => {
      const keys = keysIn(slice, space, after.sequence)
      return keys === undefined ? lost : { shown, mark: markAt(slice.sequence), keys }
    },
    () => lost
  )
  return withinMs(timers, waitMsMax, answer, 'The owner is slow.')
    .catch(() => undefined)
    .finally(() => reader.close())
}

/** Returns undefined if the slice deletes a range or lacks some sequences, as those of a bulk load. */
function keysIn({ operations, sequence: last }: Slice, space: number, after: number): WrittenKey[] | undefined {
  if (operations.length === 0 || operations.length !== last - after) return undefined
  const keys: WrittenKey[] = []
  for (const { operation, sequence } of operations) {
    if (operation.space !== space) continue
    if (operation.type === 'deleteRange') return undefined
    keys.push({ key: textOf(operation.key), sequence, expires: 'expiresAt' in operation })
  }
  return keys
}
