// The steps of a sweep, which removes orphans: the index entries of large deleted ranges. They have the rules of the
// steps of a build (build.ts).

import { bytesOf, textOf } from '../../base/key-text.ts'
import { putFlags } from '../../base/source.ts'
import { markIn } from '../model/catalog.ts'
import { documentAt, type IndexSource } from '../model/document.ts'
import { markKey, noteSwept } from '../model/records.ts'
import type { Sink } from '../model/sink.ts'
import type { Span } from '../model/spans.ts'
import { isBacked, isTermOf, primaryOf, type StoredIndex, termIn } from '../model/stored-index.ts'
import { entriesOfDocument } from './entries.ts'
import { type Budget, costOf, entryCost, passStep, rangeOf, stepBudget } from './slices.ts'

/** Continues at the stored position, which `noteOrphans` resets. Returns whether the index is free of orphans. */
export function sweepStep(index: StoredIndex, at: IndexSource, sink: Sink, budget: Budget = stepBudget()): boolean {
  const { id } = index.record
  const position = markIn(at.source, at.system, id, 'sweep')
  const next = sweepEntries(index, at, sink, position === undefined ? '' : textOf(position), budget)
  if (next === undefined) noteSwept(sink, at.system, id)
  else sink.put(at.system, bytesOf(markKey(id, 'sweep')), bytesOf(next), undefined, putFlags.shrinking)
  return next === undefined
}

/** Examines the index entries from a key on. Returns the key for the next step; undefined at the end. */
export function sweepEntries(
  index: StoredIndex,
  at: IndexSource,
  sink: Sink,
  start: string,
  budget: Budget
): string | undefined {
  const space = at.entriesOf(index.record.id)
  const visit = (key: string, keyBytes: Buffer, value: Buffer): void => {
    const primary = primaryOf(index, key, value)
    const document = documentAt(at, primary)
    if (!isTermOf(index, document, termIn(index, key, primary))) sink.del(space, keyBytes)
    budget.spend(costOf(document) + entryCost)
  }
  return passStep({ source: at.source, space, range: { gte: bytesOf(start) }, visit }, budget)
}

/** A deleted range, and a snapshot that still shows its documents. */
export interface Deleted {
  readonly span: Span
  readonly before: IndexSource
  onDocument(): void
}

/** Like `sweepEntries`, but it examines only the index entries of deleted documents. */
export function sweepDeleted(
  index: StoredIndex,
  at: IndexSource,
  sink: Sink,
  { span, before, onDocument }: Deleted,
  budget: Budget
): string | undefined {
  const space = at.entriesOf(index.record.id)
  const isOrphan = (key: Buffer): boolean => {
    const stored = at.source.get(space, key, true)
    return stored !== undefined && !isBacked(index, at, textOf(key), stored.value)
  }
  const visit = (primary: string, keyBytes: Buffer): void => {
    const document = documentAt(before, primary, keyBytes)
    const keys = entriesOfDocument(index, document).map(({ key }) => key)
    for (const key of keys.filter(isOrphan)) sink.del(space, key)
    onDocument()
    budget.spend(costOf(document) * (1 + keys.length))
  }
  const range = { ...rangeOf(span), values: false, collections: index.definition.coversHashes }
  return passStep({ source: before.source, space: before.documents, range, visit }, budget)
}
