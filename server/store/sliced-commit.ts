// A workspace is the workspace of a sliced execution. A long one is stored in slices, between which other clients are served. The write
// lock is held meanwhile, and the log gets one batch, so it is as atomic as any decision.
import { setImmediate } from 'node:timers/promises'
import type { Workspace } from '../../lib/engine/write/workspace/workspace.ts'
import type { Write } from '../../lib/engine/write/workspace/write-set.ts'
import { StoreError } from './store.ts'

/** The limits of a batch of the log, and of the memory for its writes. */
const commitMax = { bytes: 2 ** 30, writes: 4_000_000 } as const
const sliceMax = { bytes: 2 ** 20, writes: 2_000 } as const

export function checkCommitSize({ bytes, writes }: Workspace): void {
  if (bytes <= commitMax.bytes && writes.length <= commitMax.writes) return
  const limits = `${commitMax.writes} entries and ${commitMax.bytes >>> 30} GiB`
  throw new StoreError('TOO_LARGE', `A request writes at most ${limits} at once. Nothing was written; divide it.`)
}

/** A swap has to be the last thing that its batch does within the call, so such a workspace is stored at once. */
export const isLong = ({ bytes, writes, order }: Workspace): boolean =>
  order === undefined && (writes.length > sliceMax.writes || (writes.length > 1 && bytes > 4 * sliceMax.bytes))

/** Visits ranges of the positions of the writes, each in a turn of its own. */
export async function eachSlice({ writes }: Workspace, visit: (start: number, end: number) => void): Promise<void> {
  for (let start = 0, end = 0; start < writes.length; start = end) {
    await setImmediate()
    for (let bytes = 0; end < writes.length && end - start < sliceMax.writes && bytes < sliceMax.bytes; end++) {
      const write = writes[end] as Write
      if (write.type !== 'deleteRange') bytes += write.key.length + (write.type === 'put' ? write.value.length : 0)
    }
    visit(start, end)
  }
}

/** Visits what the log gets of a workspace, in slices. */
export const eachLogged = (workspace: Workspace, visit: (writes: readonly Write[]) => void): Promise<void> =>
  eachSlice(workspace, (start, end) => visit(workspace.logged(start, end, workspace.writes.length)))

/** `Workspace.written` in slices. */
export async function writtenInSlices(workspace: Workspace): Promise<void> {
  while (workspace.written(sliceMax.writes / 4)) await setImmediate()
}
