// Expands a range, such as a prefix, into the terms that its index has. Equalities can be merged and counted without
// reading a document, but a range cannot, because one document may have several of its terms.

import type { Steps } from '../../base/source.ts'
import { behind, isEmpty, type Span } from '../model/spans.ts'
import { termIn } from '../model/stored-index.ts'
import { Condition } from './condition.ts'
import type { IndexPage, QueryReader } from './reader.ts'

const pageEntries = 4

/**
 * Returns one equality for each stored term that the condition accepts. Undefined if the index
 * may lack terms, or if there are more than `termsMax`.
 */
export function* expand(reader: QueryReader, condition: Condition, termsMax: number): Steps<Condition[] | undefined> {
  const { index, attribute } = condition
  if (!index.isComplete || reader.hasOwnWrites) return undefined
  const terms = new Set<string>()
  for (const whole of condition.spans) {
    for (let span: Span | undefined = whole; span !== undefined && !isEmpty(span); ) {
      const page: IndexPage = yield* reader.page({
        index,
        span,
        reverse: false,
        limit: pageEntries,
        readsDocuments: false
      })
      span = page.rest
      for (const [storedKey, key] of page.entries) {
        const term = termIn(index, storedKey, key)
        if (terms.add(term).size > termsMax) return undefined
        span &&= { start: behind(term), end: span.end }
      }
    }
  }
  return [...terms].map((term) => Condition.ofTerm(index, attribute, term))
}
