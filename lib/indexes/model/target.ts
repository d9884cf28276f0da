// Target: an index as its writes and reads need it, and the keys of its entries (records.ts).

import type { IndexStore } from '../local/store.ts'
import type { Definition } from './definition.ts'
import type { IndexRecord } from './records.ts'

export interface Target {
  readonly store: IndexStore
  readonly record: IndexRecord
  readonly definition: Definition
  readonly isComplete: boolean
}

/** Whether the key of an index entry is only its term. */
export const isKeyedByTerm = ({ definition, record }: Target): boolean =>
  definition.isUnique && record.duplicates === undefined

/** The key of an index entry. */
export const storedKeyOf = (target: Target, term: string, primary: string): string =>
  isKeyedByTerm(target) ? term : term + primary

/** The term in the key of an index entry. */
export const termIn = (target: Target, storedKey: string, primary: string): string =>
  isKeyedByTerm(target) ? storedKey : storedKey.slice(0, storedKey.length - primary.length)

/** Whether the entry to which an index entry refers has its term. REQUIRES: earlier writes are applied. */
export function isBacked(target: Target, storedKey: string, primary: string, nowMs?: number): boolean {
  const entry = target.store.entryNow(target.record.spaceId, primary, nowMs)
  return target.definition.indexedTermsOf(primary, entry).has(termIn(target, storedKey, primary))
}
