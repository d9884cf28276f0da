// Derives the index writes of a batch of the library. REQUIRES, for all functions: earlier writes are applied.

import { noop } from '../../base/empty.ts'
import { checkHeapAt, heapCosts } from '../../base/heap.ts'
import { textOf } from '../../base/key-text.ts'
import { SliceCounter, unsliced } from '../../base/slices.ts'
import { CacheMiss, putFlags, type Range, type Source } from '../../base/source.ts'
import type { LoggedOperation } from '../../bytes/batch-reader.ts'
import type { Fetches, Slices } from '../../engine/write/derived.ts'
import { Workspace } from '../../engine/write/workspace/workspace.ts'
import { isRefusal } from '../model/definition.ts'
import { type IndexSource, ValueDocument } from '../model/document.ts'
import type { Sink } from '../model/sink.ts'
import { Derivation } from '../write/derive.ts'
import type { LiveIndex } from './live-index.ts'
import type { IndexContext } from './store.ts'

/** A batch with less work does not pause between its documents. */
const unpausedUnitsMax = 50_000

class BatchCounter extends SliceCounter {
  /** The work of all slices. */
  units = 0

  override spend(units: number): void {
    this.units += units
    super.spend(units)
  }
}

/** The keys and ranges that a batch changes in a space, with the states before and after it. */
export interface Changes {
  readonly before: IndexSource
  readonly after: IndexSource
  readonly keys: Uint8Array[]
  readonly ranges: Range[]
}

const withSource = ({ documents, system, entriesOf }: IndexSource, source: Source): IndexSource => ({
  source,
  documents,
  system,
  entriesOf
})

/** Returns the changes of a batch. With `withHashes`, `after` also shows the subkeys that the batch writes. */
export function changesOf(before: IndexSource, operations: readonly LoggedOperation[], withHashes: boolean): Changes {
  const workspace = new Workspace(before.source)
  const changes: Changes = { before, after: withSource(before, workspace), keys: [], ranges: [] }
  for (const operation of operations) {
    const { space } = operation
    if (space !== before.documents && !(withHashes && space === before.system)) continue
    if (operation.type === 'deleteRange') workspace.deleteRange(space, operation.range)
    else if (operation.type === 'del') workspace.del(space, operation.key)
    else
      workspace.put(
        space,
        operation.key,
        operation.value as Uint8Array,
        operation.expiresAt,
        operation.isTyped ? putFlags.typed : 0
      )
    checkHeapAt('batch', workspace.writes.length, heapCosts.write)
    if (space !== before.documents) continue
    if (operation.type === 'deleteRange') changes.ranges.push(operation.range)
    else changes.keys.push(operation.key)
  }
  return changes
}

/** Returns the changes to one collection. REQUIRES: it was the same in the workspace's snapshot as in `before`. */
export function changesOfCollection(before: IndexSource, workspace: Workspace, key: Uint8Array): Changes {
  const latest = before.source
  const source: Source = {
    nowMs: latest.nowMs,
    get: (space, asked, wantsValue) =>
      (workspace.hasWriteOf(space, asked) ? workspace : latest).get(space, asked, wantsValue),
    page: (...asked) => workspace.page(...asked),
    prefetch: (...asked) => latest.prefetch(...asked),
    forget: () => latest.forget()
  }
  return { before, after: withSource(before, source), keys: [key], ranges: [] }
}

/** Returns the error of the first put whose value an index by function refuses. */
export function firstRefusal(
  { space, definition }: LiveIndex,
  operations: readonly LoggedOperation[]
): Error | undefined {
  try {
    for (const operation of operations) {
      if (operation.type !== 'put' || operation.space !== space.id || operation.isTyped) continue
      const { buffer, byteOffset, length } = operation.value as Uint8Array
      definition.attributes[0]?.termsOf(
        new ValueDocument(textOf(operation.key), Buffer.from(buffer, byteOffset, length))
      )
    }
  } catch (error) {
    if (isRefusal(error)) return error
    throw error
  }
  return undefined
}

/** With `fetches`, a CacheMiss starts its fetch, so all keys are fetched together. Anything else is thrown. */
export function noteMiss(error: unknown, fetches: Fetches | undefined): void {
  if (fetches === undefined || !(error instanceof CacheMiss)) throw error
  // A pause may come before the fetch is awaited. If it fails, the last round meets the same error.
  fetches.push(error.fetch().catch(noop))
}

/** With `fetches`, it pauses within long documents, and between those of a long batch. REQUIRES: there is an index. */
export function* deriveChanges(
  indexes: readonly LiveIndex[],
  { before, after, keys, ranges }: Changes,
  sink: Sink,
  fetches: Fetches | undefined
): Slices {
  const { context } = (indexes[0] as LiveIndex).store
  const derivation = new Derivation(indexes, before, after, sink)
  // A repair or a restore writes only what was stored, and a server checks its requests itself.
  derivation.acceptsMisfits = context.skipsUnbuiltIndexes
  for (const range of ranges) {
    try {
      const listed = derivation.range(range)
      if (listed !== undefined) keys.push(...listed)
      else for (const live of indexes) live.orphanGc.addRange(range, before.source.nowMs)
    } catch (error) {
      noteMiss(error, fetches)
    }
  }
  derivation.onWritten = context.orphanGc.sweeps?.noteWritten
  const seen = keys.length < 2 ? undefined : new Set<string>()
  const counter = fetches && new BatchCounter()
  for (const key of keys) {
    if (seen !== undefined && seen.size === seen.add(textOf(key)).size) continue
    checkHeapAt('batch', seen?.size ?? 1, heapCosts.write)
    try {
      const steps = derivation.keyInSteps(key, counter ?? unsliced, counter !== undefined)
      for (let step = steps.next(); step.done !== true; step = steps.next()) {
        if (step.value !== undefined) throw step.value
        yield* pause(context, counter)
      }
    } catch (error) {
      noteMiss(error, fetches)
    }
    if (counter?.isSliceOver === true && counter.units > unpausedUnitsMax) yield* pause(context, counter)
  }
  if (derivation.hasLeftOrphans) for (const live of indexes) live.orphanGc.addWholeIndex()
}

function* pause({ crashGuard }: IndexContext, counter: SliceCounter | undefined): Slices {
  const resume = crashGuard.keep()
  yield
  resume()
  counter?.renew()
}
