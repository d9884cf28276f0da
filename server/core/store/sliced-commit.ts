// Functions for storing the workspace of a sliced execution (execute/sliced-execution.ts), which may have millions of
// writes. Encoding them, or reporting them to observers, would block the event loop. So each such pass is divided into
// slices, between which the reads of other clients are served.
//
// The commit is atomic all the same: the write lock keeps other writes out, and the log gets a single batch.
import { setImmediate } from 'node:timers/promises'
import { contentBytesOf, type Workspace, type Write } from '../../../lib/internal/workspace.ts'
import { StoreError } from './store.ts'

/** The limits of a batch of the log, and of the memory for its writes. */
const commitMax = { bytes: 2 ** 30, writes: 4_000_000 } as const
const sliceMax = { bytes: 2 ** 20, writes: 2_000 } as const

export function checkCommitSize({ bytes, operations }: Workspace): void {
  if (bytes <= commitMax.bytes && operations <= commitMax.writes) return
  const limits = `${commitMax.writes} entries and ${commitMax.bytes >>> 30} GiB`
  throw new StoreError('TOO_LARGE', `A request writes at most ${limits} at once. Nothing was written; divide it.`)
}

/**
 * Whether a workspace is stored in slices. One that swaps databases never is, because the swap has to take effect in
 * the same synchronous call as the writes.
 */
export const isLong = ({ bytes, operations, order }: Workspace): boolean =>
  order === undefined && (operations > sliceMax.writes || (operations > 1 && bytes > 4 * sliceMax.bytes))

/** Calls `visit` for consecutive ranges of `writes`, each in its own turn of the event loop. */
export async function eachSlice({ writes }: Workspace, visit: (start: number, end: number) => void): Promise<void> {
  for (let start = 0, end = 0; start < writes.length; start = end) {
    await setImmediate()
    for (let bytes = 0; end < writes.length && end - start < sliceMax.writes && bytes < sliceMax.bytes; end++)
      bytes += contentBytesOf(writes[end] as Write)
    visit(start, end)
  }
}

/** Like `eachSlice`, but passes the writes that the log needs (`Workspace.logged`). */
export const eachLogged = (workspace: Workspace, visit: (writes: readonly Write[]) => void): Promise<void> =>
  eachSlice(workspace, (start, end) => visit(workspace.logged(start, end, workspace.writes.length)))

/** Runs the callbacks of `Workspace.afterWrite`, such as notifications, in slices. */
export async function writtenInSlices(workspace: Workspace): Promise<void> {
  while (workspace.written(sliceMax.writes / 4)) await setImmediate()
}
