// Compares a declared function with a stored index or another function on a sample of entries. Its source text does not
// identify a function: all bound functions have the same text, and so do closures over different values.
// REQUIRES, for all functions: earlier writes are applied.

import type { StoredEntry } from '../../engine/read/entry.ts'
import type { Attribute } from '../model/attribute.ts'
import type { Definition } from '../model/definition.ts'
import { type Document, ValueDocument } from '../model/document.ts'
import { DocumentTooLarge } from '../model/heap-bound.ts'
import { beyond, everything, type Span } from '../model/spans.ts'
import { indexedTermsOf, isBacked } from '../model/stored-index.ts'
import type { Terms } from '../model/term-set.ts'
import { entriesOfDocument, isStored } from '../write/entries.ts'
import { visitedDocument, workOn } from '../write/work.ts'
import type { LiveIndex } from './live-index.ts'
import type { IndexStore } from './store.ts'

const firstKeys = 16
const probes = 12
const keptEntriesMin = 8
/** The most index entries of one document that are looked up. */
const documentEntriesMax = 1_000
/** The size of values after which a sample ends, because the comparison blocks the event loop. */
const bytesMax = 1 << 20

/** The last sample of each index, because a program may declare it for each lookup. It shrinks with each use. */
const keptSamples = new WeakMap<LiveIndex, { document: Document; terms: Terms }[]>()

/** Whether the index has the terms of the sampled entries, and with `isOrphanFree` only those. */
export const agreesWithIndex = (live: LiveIndex, isOrphanFree: boolean): boolean =>
  live.store.context.crashGuard.run(() => compareWithIndex(live, isOrphanFree))

function compareWithIndex(live: LiveIndex, isOrphanFree: boolean): boolean {
  const { store, record } = live
  const at = store.sourceOf(record.spaceId, true)
  const { nowMs } = at.source
  const work = workOn(store.context.crashGuard, 'build', record)
  if (work.stopReason() !== undefined) return false
  for (const [primary] of entriesOf(store, record.spaceId, nowMs)) {
    // The build that follows reports a refusal.
    const refusals: Error[] = []
    const entries = entriesOfDocument(live, visitedDocument(work, at, primary), (error) => refusals.push(error))
    let left = documentEntriesMax
    let isComplete = true
    for (const entry of entries) {
      isComplete = isStored(live, at, entry, primary)
      if (!isComplete || --left === 0) break
    }
    // A process with a larger heap has indexed it.
    if (refusals[0] instanceof DocumentTooLarge) continue
    if (refusals.length > 0 || !isComplete) return false
  }
  if (!isOrphanFree) return true
  return [...entriesOf(store, record.id, nowMs)].every(([key, { value }]) => {
    work.visit(key, 0)
    return isBacked(live, at, key, value)
  })
}

const termsOf = ({ attributes }: Definition, document: Document): Terms =>
  indexedTermsOf(attributes[0] as Attribute, document)

/** Whether another function gives the sampled entries the same terms as that of the index. */
export function agreesWithFunction(live: LiveIndex, other: Definition): boolean {
  const { store, record, definition } = live
  let sample = keptSamples.get(live)
  if (sample === undefined) {
    const entries = [...entriesOf(store, record.spaceId, store.context.time.now())]
    const documents = entries.map(([primary, { value }]) => new ValueDocument(primary, value))
    sample = documents.map((document) => ({ document, terms: termsOf(definition, document) }))
    // The sample of a small space says little about its later entries.
    if (sample.length > firstKeys) keptSamples.set(live, sample)
  } else if (sample.length > keptEntriesMin)
    keptSamples.set(
      live,
      sample.filter((_, i) => i % 4 !== 3)
    )
  return sample.every(({ document, terms }) => {
    const others = termsOf(other, document)
    return terms.size === others.size && [...terms].every((term) => others.has(term))
  })
}

function* entriesOf(store: IndexStore, space: number, nowMs: number): Generator<[key: string, entry: StoredEntry]> {
  let bytes = 0
  for (const key of keysOf(store, space)) {
    const entry = store.entryNow(space, key, nowMs)
    if (entry === undefined) continue
    yield [key, entry]
    bytes += entry.value.length
    if (bytes > bytesMax) return
  }
}

// Returns the first and last keys, and those around the middle of the gap between them. Each probe splits a gap in two.
function keysOf(store: IndexStore, space: number): Set<string> {
  const sample = new Set<string>()
  const read = (span: Span, reverse: boolean, limit: number): string | undefined => {
    const page = store.pageNow({ space, span, reverse, values: false }, limit)
    for (const [key] of page) sample.add(key)
    return page[limit - 1]?.[0]
  }
  const first = read(everything, false, firstKeys)
  const gaps = [[first, first === undefined ? undefined : read(beyond(everything, first, false), true, 2)]]
  for (let left = probes; left > 0 && gaps.length > 0;) {
    const [low, high] = gaps.shift() as (string | undefined)[]
    if (low === undefined || high === undefined) continue
    const middle = between(low, high)
    gaps.push(
      [low, read({ start: `${low}\0`, end: middle }, true, 2)],
      [read({ start: middle, end: high }, false, 2), high]
    )
    left--
  }
  return sample
}

// Returns a key above `low` and not above `high`. REQUIRES: low < high.
function between(low: string, high: string): string {
  let at = 0
  while (low[at] === high[at]) at++
  const below = at < low.length ? low.charCodeAt(at) : -1
  return high.slice(0, at) + String.fromCharCode(Math.ceil((below + high.charCodeAt(at)) / 2))
}
