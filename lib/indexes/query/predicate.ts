// Predicate: a tree of conditions on a document.

import type { Document } from '../model/document.ts'
import { Condition } from './condition.ts'

/** An empty `and` holds always, and an empty `or` never. A `test` has no index, and may throw a CacheMiss. */
export type Predicate =
  | Condition
  | { readonly and: readonly Predicate[] }
  | { readonly or: readonly Predicate[] }
  | { readonly not: Predicate }
  | { test(document: Document): boolean }

export function childrenOf(predicate: Predicate): readonly Predicate[] {
  if ('and' in predicate) return predicate.and
  if ('or' in predicate) return predicate.or
  return 'not' in predicate ? [predicate.not] : []
}

/** The parts that all have to hold. */
export function conjunctsOf(predicate: Predicate | undefined, found: Predicate[] = []): Predicate[] {
  if (predicate === undefined) return found
  if ('and' in predicate || ('or' in predicate && predicate.or.length === 1))
    for (const child of childrenOf(predicate)) conjunctsOf(child, found)
  else found.push(predicate)
  return found
}

export function conditionsIn(predicates: readonly Predicate[], found: Condition[] = []): Condition[] {
  for (const predicate of predicates) {
    if (predicate instanceof Condition) found.push(predicate)
    else conditionsIn(childrenOf(predicate), found)
  }
  return found
}

/** Whether ranges of indexes contain every document for which it holds. */
export function isIndexed(predicate: Predicate): boolean {
  if (predicate instanceof Condition) return predicate.index.isComplete
  if ('and' in predicate) return predicate.and.some(isIndexed)
  return 'or' in predicate && predicate.or.every(isIndexed)
}
