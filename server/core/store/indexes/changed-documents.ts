// Finds the documents that the last writes of a workspace have changed, and derives their index entries in slices.

import { DiskMiss, type Range, type Steps, type WorkCounter } from '../../../../lib/internal/base.ts'
import { Derivation, isNewValue, type StoredIndex } from '../../../../lib/internal/indexes.ts'
import { isHead, type Workspace, type Write } from '../../../../lib/internal/workspace.ts'
import { keysAheadMax, loadEntries, withLoad } from '../load-ahead.ts'
import { type Key, systemDatabase } from '../store.ts'
import { indexSourceOf, WorkspaceSink } from './catalog.ts'
import type { Budget } from './types.ts'

export interface Changed {
  readonly database: number
  readonly keys: Key[]
  readonly ranges: Range[]
}

const writesPerUnit = 16

/** The record of an expiry changes nothing. Subkeys do not count, because each change of a hash writes its head. */
export const changesDocuments = (write: Write): boolean =>
  write.space < systemDatabase && (write.type !== 'del' || write.expiredAt === undefined)

export function* changedIn({ writes, indexedEnd }: Workspace, budget: WorkCounter): Steps<Changed[]> {
  const all: Changed[] = []
  for (let at = indexedEnd; at < writes.length; at++) {
    const write = writes[at] as Write
    if ((at - indexedEnd + 1) % writesPerUnit === 0) {
      budget.spend(1)
      if (budget.isSliceOver) yield
    }
    if (!changesDocuments(write)) continue
    let changed = all.find(({ database }) => database === write.space)
    if (changed === undefined) {
      changed = { database: write.space, keys: [], ranges: [] }
      all.push(changed)
    }
    if (write.type === 'deleteRange') changed.ranges.push(write.range)
    else if (write.type !== 'run') changed.keys.push(write.key)
  }
  return all
}

/** Whether the writes that are not indexed yet put a new string into the database. It may throw a CacheMiss. */
export function putsValueInto(workspace: Workspace, database: number): boolean {
  const { writes, indexedEnd } = workspace
  const before = workspace.upTo(indexedEnd)
  for (let at = indexedEnd; at < writes.length; at++) {
    const write = writes[at] as Write
    if (write.space !== database || write.type !== 'put' || isHead(write)) continue
    if (isNewValue(before, database, write.key, write.value)) return true
  }
  return false
}

export function derivationOn(
  workspace: Workspace,
  database: number,
  indexes: readonly StoredIndex[],
  { onWritten }: Pick<Derivation, 'onWritten'>,
  { isOwn }: Budget
): Derivation {
  const before = indexSourceOf(workspace.upTo(workspace.indexedEnd), database)
  const after = indexSourceOf(workspace.order === undefined ? workspace : workspace.upTo(), database)
  const derivation = new Derivation(indexes, before, after, new WorkspaceSink(workspace))
  derivation.acceptsMisfits = isOwn === true
  derivation.onWritten = onWritten
  return derivation
}

export function* deriveAll(
  workspace: Workspace,
  { database, keys, ranges }: Changed,
  derivation: Derivation,
  budget: WorkCounter
): Steps<void> {
  let taken = 0
  let prefetched = 0
  function* counted(): Generator<Key> {
    while (taken < keys.length) yield keys[taken++] as Key
  }
  const { source } = workspace.beneath(systemDatabase)
  const unstoredIn = (range: Range): Key[] => workspace.upTo(workspace.indexedEnd).unstoredKeys(database, range)
  for (const awaited of derivation.all(counted(), ranges, unstoredIn, budget)) {
    if (!(awaited instanceof DiskMiss) || taken <= prefetched) yield awaited
    else {
      prefetched = taken + keysAheadMax
      const ahead = keys.slice(taken, prefetched)
      yield withLoad(awaited, () => loadEntries(source, database, ahead))
    }
  }
}
