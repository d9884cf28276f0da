// Compares an index with its documents, in both directions.

import type { WorkCounter } from '../../base/slices.ts'
import type { Steps } from '../../base/source.ts'
import type { OrderedKey } from '../../bytes/ordered.ts'
import { type Attribute, termsInSteps } from '../model/attribute.ts'
import { isRefusal } from '../model/definition.ts'
import { type Document, documentAt, type IndexSource } from '../model/document.ts'
import { exactKeyOf, rounded } from '../model/exact-terms.ts'
import { mayHaveLostFlag, primaryOf, type StoredIndex } from '../model/stored-index.ts'
import type { IndexVerification } from '../model/types.ts'
import { findDuplicates } from './duplicates.ts'
import { entriesOfTerms, isStored } from './entries.ts'
import { costOf, entryCost, rangeOf, retried, termCost, wholePass } from './slices.ts'

/** `compareIndex` that also looks for duplicates. Their keys are latin1 text. */
export function* verifyIndex(
  index: StoredIndex,
  at: IndexSource,
  counter: WorkCounter,
  acceptsKey?: (key: string) => boolean
): Steps<IndexVerification<string>> {
  const result = yield* compareIndex(index, at, counter, acceptsKey)
  const found = index.record.duplicates === 'found' ? [...(yield* findDuplicates(index, at, counter, acceptsKey))] : []
  const duplicates = found.map(([term, keys]) => ({ indexKey: rounded(exactKeyOf(term)) as OrderedKey, keys }))
  return duplicates.length === 0 ? result : { ...result, ok: false, duplicates }
}

/**
 * Counts the missing and the extra entries of an index. One with a wrong expiry or vector counts as both.
 * REQUIRES: the source is a snapshot.
 */
export function* compareIndex(
  index: StoredIndex,
  at: IndexSource,
  counter: WorkCounter,
  acceptsKey?: (key: string) => boolean
): Steps<IndexVerification<string>> {
  const { definition, record, isOrphanFree } = index
  const { source } = at
  let entries = 0
  let missing = 0
  let extra = 0
  let leftOut = 0
  function* visit(key: string, keyBytes: Buffer): Steps<void> {
    const document = acceptsKey?.(key) === false ? undefined : yield* retried(() => documentAt(at, key, keyBytes))
    yield* definition.parsing(document, counter) ?? []
    if (document !== undefined && definition.covers(document)) {
      entries++
      try {
        for (const attribute of definition.attributes) yield* compare(attribute, document)
      } catch (error) {
        if (!isRefusal(error)) throw error
        missing++
      }
    }
    counter.spend(2 * costOf(document))
  }
  function* compare(attribute: Attribute, document: Document): Steps<void> {
    const steps = yield* retried(() => termsInSteps(attribute, document, counter))
    const terms = yield* steps ?? retried(() => attribute.termsOf(document))
    if (terms.size === 0 && (yield* retried(() => definition.problemOf(document))) !== undefined) leftOut++
    for (const entry of entriesOfTerms(index, attribute, document, terms)) {
      if (counter.isSliceOver) yield
      if (yield* retried(() => isStored(index, at, entry, document.key))) extra--
      else missing++
      counter.spend(2 * (termCost + entryCost))
    }
    if (counter.isSliceOver) yield
  }
  for (const span of definition.keys) {
    const range = { ...rangeOf(span), values: false, collections: definition.coversHashes }
    yield* wholePass({ source, space: at.documents, range, visit }, counter)
  }
  const count = (key: string, _: Buffer, value: Buffer): undefined => {
    if (acceptsKey?.(primaryOf(index, key, value)) !== false) extra++
    counter.spend(2)
  }
  yield* wholePass(
    { source, space: at.entriesOf(record.id), range: { values: acceptsKey !== undefined }, visit: count },
    counter
  )
  // Extra index entries are expected until the sweep has ended, and beside a lost flag. Reads skip them.
  const isExact = extra === 0 || !isOrphanFree || (yield* retried(() => mayHaveLostFlag(index, at)))
  return { ok: missing === 0 && isExact, entries, missing, extra, ...(leftOut > 0 && { leftOut }) }
}
