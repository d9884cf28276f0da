// The steps of a sweep, which removes orphans: the index entries of large deleted ranges. They have the rules of the
// steps of a build (build.ts).

import { bytesOf, textOf } from '../../base/key-text.ts'
import type { WorkCounter } from '../../base/slices.ts'
import type { Work } from '../../disk/crash-guard.ts'
import { markIn } from '../model/catalog.ts'
import type { IndexSource } from '../model/document.ts'
import { noteSweepFrom, noteSwept } from '../model/records.ts'
import type { Sink } from '../model/sink.ts'
import { mayInclude, primaryOf, type StoredIndex, termIn } from '../model/stored-index.ts'
import { entryCost, passStep, stepCounter } from './slices.ts'
import type { SweptTerms } from './swept-terms.ts'

/** What the steps of one sweep share. */
export interface Sweep {
  readonly terms: SweptTerms
  readonly work?: Work | undefined
}

/** The key at which the pass over the whole index continues. */
export function sweepPositionOf({ source, system }: IndexSource, id: number): string {
  const position = markIn(source, system, id, 'sweep')
  return position === undefined ? '' : textOf(position)
}

/** Makes one step from the stored position, which `noteOrphans` resets. Returns whether the sweep has ended. */
export function sweepStep(
  index: StoredIndex,
  at: IndexSource,
  sink: Sink,
  sweep: Sweep,
  counter: WorkCounter = stepCounter()
): boolean {
  const { id } = index.record
  const next = sweepEntries(index, at, sink, { ...sweep, start: sweepPositionOf(at, id) }, counter)
  if (next === undefined) noteSwept(sink, at.system, id)
  else noteSweepFrom(sink, at.system, id, next)
  return next === undefined
}

/** Deletes the orphans among the next index entries. Returns the key for the next step; undefined at the end. */
export function sweepEntries(
  index: StoredIndex,
  at: IndexSource,
  sink: Sink,
  { start, terms: swept, work, onEntry }: Sweep & { readonly start: string; readonly onEntry?: () => void },
  counter: WorkCounter
): string | undefined {
  const space = at.entriesOf(index.record.id)
  let unfinished: string | undefined
  const visit = (key: string, keyBytes: Buffer, value: Buffer): boolean => {
    const primary = primaryOf(index, key, value)
    const term = termIn(index, key, primary)
    // The crash guard stops work that ends the process twice at one place. The place is the index entry, and not its document:
    // a document with 1 000 tags is visited 1 000 times, so two unrelated kills could both hit it.
    const terms = swept.beside(index, at, { primary, term }, counter, (bytes) => work?.visit(key, bytes))
    if (terms === undefined) unfinished = key
    else if (!mayInclude(terms, term)) sink.del(space, keyBytes)
    onEntry?.()
    counter.spend(entryCost)
    return terms !== undefined
  }
  const next = passStep({ source: at.source, space, range: { gte: bytesOf(start) }, visit }, counter)
  return unfinished ?? next
}
