// Keeps the indexes of a move's target right for large hashes. The store indexes a hash when its head is written, but
// here the subkeys come in other batches than the head, and the hash may be unreadable in between.
//
// 1. Each batch with a piece of a hash writes all its index entries again. So none is missing after the last piece.
// 2. An unreadable hash, or one that is renamed during the move, can leave orphans in an index. So the move ends by
//    asking for a sweep.
import { type Source, type Steps, textOf, type WorkCounter } from '../../../../lib/internal/base.ts'
import { idOf, isOwnerKey } from '../../../../lib/internal/collections.ts'
import {
  documentAt,
  type IndexEntry,
  noteOrphans,
  retried,
  type StoredIndex,
  visitEntries
} from '../../../../lib/internal/indexes.ts'
import { operationsOf } from '../../../../lib/internal/store.ts'
import type { Workspace } from '../../../../lib/internal/workspace.ts'
import { indexSourceOf, WorkspaceSink } from '../../../core/store/indexes/catalog.ts'
import { indexesIn } from '../../../core/store/shard-indexes.ts'
import { indexSpaceOf, type Store, systemDatabase } from '../../../core/store/store.ts'

const hashIndexesIn = (store: Store, workspace: Workspace): (readonly [number, StoredIndex])[] =>
  indexesIn(store, workspace).filter(([, { definition }]) => definition.coversHashes)

/** The keys of the large collections of which a batch (batch.ts) has a piece, by their databases. */
function largeKeysIn(batch: Uint8Array): Map<number, Set<string>> {
  const keys = new Map<number, Set<string>>()
  const add = (database: number, key: Uint8Array) =>
    keys.set(database, (keys.get(database) ?? new Set<string>()).add(textOf(key)))
  for (const operation of operationsOf(batch, true)) {
    if (operation.type !== 'put') continue
    const { space, key, isTyped } = operation
    const value = operation.value as Uint8Array
    if (space === systemDatabase && isOwnerKey(key)) add(value[0] as number, value.subarray(1))
    else if (isTyped && idOf(Buffer.from(value)) !== undefined) add(space, key)
  }
  return keys
}

/** `write` applies the batch to the workspace. */
export function* indexingLargeHashes(
  store: Store,
  workspace: Workspace,
  batch: Uint8Array,
  counter: WorkCounter,
  write: () => void
): Steps<void> {
  const indexes = hashIndexesIn(store, workspace)
  const keys = indexes.length === 0 ? undefined : largeKeysIn(batch)
  const sink = new WorkspaceSink(workspace)
  function* forEachEntry(source: Source, visit: (space: number, entry: IndexEntry) => void): Steps<void> {
    for (const [database, index] of indexes) {
      for (const key of keys?.get(database) ?? []) {
        const document = yield* retried(() => documentAt(indexSourceOf(source, database), key))
        yield* visitEntries(index, document, counter, (entry) => visit(indexSpaceOf(index.record.id), entry))
      }
    }
  }
  const before = keys && workspace.upTo(workspace.savepoint().writes)
  write()
  if (before === undefined) return
  yield* forEachEntry(before, (space, { key }) => sink.del(space, key))
  yield* forEachEntry(workspace, (space, { key, value, expiresAt }) => sink.put(space, key, value, expiresAt))
}

/** Has to be in the entry with which the target takes over, or ends its cleanup. */
export function sweepHashIndexes(store: Store, workspace: Workspace): void {
  for (const [, { record }] of hashIndexesIn(store, workspace)) noteOrphans(workspace, systemDatabase, record.id)
}
