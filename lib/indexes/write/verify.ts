// Compares an index with its documents, in both directions.

import type { WorkCounter } from '../../base/slices.ts'
import type { Steps } from '../../base/source.ts'
import type { OrderedKey } from '../../bytes/ordered.ts'
import { documentAt, type IndexSource } from '../model/document.ts'
import { exactKeyOf, rounded } from '../model/exact-terms.ts'
import { coveredBy, primaryOf, type StoredIndex } from '../model/stored-index.ts'
import type { IndexVerification } from '../model/types.ts'
import { findDuplicates } from './duplicates.ts'
import { entriesOfDocument, type IndexEntry, isStored } from './entries.ts'
import { costOf, entryCost, rangeOf, retried, termCost, wholePass } from './slices.ts'

/**
 * Counts the missing and the extra entries of an index. One with a wrong expiry or vector counts as both. Keys are
 * latin1 text, also in the result. REQUIRES: the source is a snapshot.
 */
export function* verifyIndex(
  index: StoredIndex,
  at: IndexSource,
  counter: WorkCounter,
  acceptsKey?: (key: string) => boolean
): Steps<IndexVerification<string>> {
  const { definition, record, isOrphanFree } = index
  const { source } = at
  let [entries, missing, extra] = [0, 0, 0]
  const read = (key: string, keyBytes: Buffer): IndexEntry[] => {
    const document = acceptsKey?.(key) === false ? undefined : documentAt(at, key, keyBytes)
    const expected = entriesOfDocument(index, document, () => missing++)
    if (coveredBy(definition, document) !== undefined) entries++
    counter.spend(2 * (costOf(document) + termCost * expected.length))
    return expected
  }
  function* visit(key: string, keyBytes: Buffer): Steps<void> {
    for (const entry of yield* retried(() => read(key, keyBytes))) {
      if (counter.isSliceOver) yield
      if (yield* retried(() => isStored(index, at, entry))) extra--
      else missing++
      counter.spend(2 * entryCost)
    }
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
  // Until the sweep has ended, extra index entries are expected, and reads skip them.
  const result = { ok: missing === 0 && (extra === 0 || !isOrphanFree), entries, missing, extra }
  const found = record.duplicates === 'found' ? [...(yield* findDuplicates(index, at, counter))] : []
  const duplicates = found.map(([term, keys]) => ({ indexKey: rounded(exactKeyOf(term)) as OrderedKey, keys }))
  return duplicates.length === 0 ? result : { ...result, ok: false, duplicates }
}
