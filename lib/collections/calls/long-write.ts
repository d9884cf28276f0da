// Runs a write that may be too long for one turn of the event loop, such as a push of a million values. It works like
// an optimistic transaction: it runs in slices on a snapshot, and commits its writes as one batch if the head of the
// collection has not changed meanwhile. Otherwise it begins again.
//
// Checking the head is enough, because each change of a collection rewrites it. Conflicts are rare, because later
// writes of the key are blocked behind this one (calls.ts).

import { CacheMiss } from '../../base/source.ts'
import { Batch } from '../../bytes/batch.ts'
import { tiers } from '../../engine/read/reader.ts'
import type { Snapshot } from '../../engine/read/snapshot.ts'
import type { KeyCheck } from '../../engine/write/checks.ts'
import { checkNotDropped, type KnownSpace } from '../../engine/write/spaces/spaces.ts'
import { Workspace } from '../../engine/write/workspace/workspace.ts'
import { addWrite } from '../../engine/write/workspace/write-set.ts'
import type { CollectionRequest } from '../api/backend.ts'
import type { CollectionsContext } from './context.ts'
import { begin, isPoll } from './operations.ts'
import { runInSlices } from './running.ts'
import { checkRoom } from './shared-batch.ts'
import { LocalStore, sourceOf } from './store.ts'

interface LongWrite {
  readonly space: KnownSpace
  readonly request: CollectionRequest
  readonly sync: boolean
}

const sliceWrites = 256

export const isIndexed = ({ space, request }: LongWrite): boolean =>
  request.type === 'hash' && space.derived?.coversHashes === true

/** Resolves when the unique index is built that has to check this write; undefined if there is none. */
export const guardOf = (write: LongWrite): Promise<void> | undefined =>
  isIndexed(write) ? write.space.owner.blocked.guardOf([write.space]) : undefined

/**
 * Resolves when the writer has the batch, so that the next blocked call can begin. `written` resolves to the call's
 * answer when the batch is stored. REQUIRES: it runs as a blocked call.
 */
export async function writeLong(
  context: CollectionsContext,
  write: LongWrite,
  takeSnapshot: () => Promise<Snapshot>
): Promise<{ readonly written: Promise<unknown> }> {
  const { writer, decisions, spaces, turn } = context
  const { space, request, sync } = write
  const [key] = request.keys
  for (;;) {
    const snapshot = await takeSnapshot()
    try {
      const source = sourceOf(context, snapshot)
      const store = new LocalStore(context, space, new Workspace(source, { checkRoom: () => checkRoom(context) }))
      const check = (await runInSlices(store, turn, (): KeyCheck => {
        const sequence = source.get(space.id, key, false)?.sequence
        return { type: 'key', space: space.id, key, expected: sequence === undefined ? 'absent' : { sequence } }
      })) as KeyCheck
      const answer = await runInSlices(store, turn, () => begin(store, request))
      if (store.workspace.writes.length === 0)
        return { written: Promise.resolve(isPoll(request) ? undefined : writer.confirm(sync)).then(() => answer) }
      const batch = await batchOf(store.workspace, context)
      // A decision waits for the blocked writes of the spaces that it names. This write is blocked work of its space
      // and would wait for itself, so it names no space.
      const committed = await decisions.run([], (tier) => {
        const failed = decisions.firstFailed([check], tier)
        if (failed !== undefined) return failed instanceof CacheMiss ? failed : undefined
        checkNotDropped(space)
        const miss = isIndexed(write)
          ? addIndexWrites(write, store.workspace, batch, tier === tiers.mayBlock)
          : undefined
        if (miss !== undefined) return miss
        // `into` creates a new space, but also lets its indexes decode the whole batch. So an existing space skips it.
        const written = spaces.write((_, into) => space.state !== 'stored' && into(space), sync, batch)
        return { written: written.then(() => answer) }
      })
      if (committed !== undefined) return committed
    } finally {
      snapshot.close()
    }
  }
}

function addIndexWrites(
  write: LongWrite,
  workspace: Workspace,
  batch: Batch,
  mayBlock: boolean
): CacheMiss | undefined {
  const guard = guardOf(write)
  if (guard !== undefined) return new CacheMiss(() => guard)
  const mark = batch.mark()
  try {
    write.space.derived?.deriveHash(workspace, write.request.keys[0], batch, mayBlock)
    return undefined
  } catch (error) {
    batch.rewind(mark)
    if (error instanceof CacheMiss) return error
    throw error
  }
}

async function batchOf(workspace: Workspace, { turn }: CollectionsContext): Promise<Batch> {
  const { length } = workspace.writes
  // With room for all of it, the batch is never copied.
  const batch = new Batch(Math.min(workspace.bytes, 2 ** 30) + 1024)
  batch.beginBatch()
  for (let start = 0; start < length; start += sliceWrites) {
    for (const write of workspace.logged(start, Math.min(length, start + sliceWrites), length)) {
      addWrite(batch, write.space, write)
      const pause = turn.spend(write.type === 'run' ? write.run.count : 1)
      if (pause !== undefined) await pause
    }
  }
  return batch
}
