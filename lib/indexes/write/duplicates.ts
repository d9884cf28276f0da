// Finds and describes the entries that have the same key in a unique index.

import { VarveError } from '../../base/errors.ts'
import { bytesOf, textOf } from '../../base/key-text.ts'
import type { WorkCounter } from '../../base/slices.ts'
import type { Steps } from '../../base/source.ts'
import { shown } from '../../bytes/explained.ts'
import { decodeOrdered } from '../../bytes/ordered.ts'
import type { Definition } from '../model/definition.ts'
import type { IndexSource } from '../model/document.ts'
import { hasTerm, type StoredIndex, termIn } from '../model/stored-index.ts'
import { entryCost, retried, wholePass } from './slices.ts'

/** For each term, the primary keys of its entries. */
export type Duplicates = Map<string, string[]>

const keysMax = 1000
/** The work of reading two documents. */
const comparisonCost = 30
/** The most terms that a message names, and the most entries that it names for each. */
const namedMax = 10

/** Returns the first duplicates of an index whose build has found some. REQUIRES: the source is a snapshot. */
export function* findDuplicates(
  index: StoredIndex,
  at: IndexSource,
  counter: WorkCounter,
  acceptsKey?: (key: string) => boolean
): Steps<Duplicates> {
  const found: Duplicates = new Map()
  let [lastTerm, holder, keys] = ['', '', 0]
  const examine = (key: string, value: Buffer): boolean => {
    const primary = textOf(value)
    const term = termIn(index, key, primary)
    counter.spend(term === lastTerm ? comparisonCost : entryCost)
    if (acceptsKey?.(primary) === false) return true
    // An index entry may be left over from a deleted range.
    if (term !== lastTerm || !hasTerm(index, at, holder, term)) [lastTerm, holder] = [term, primary]
    else if (hasTerm(index, at, primary, term)) {
      keys += found.has(term) ? 1 : 2
      found.set(term, [...(found.get(term) ?? [holder]), primary])
    }
    return keys < keysMax
  }
  const visit = (key: string, _: Buffer, value: Buffer): Steps<boolean> => retried(() => examine(key, value))
  yield* wholePass({ source: at.source, space: at.entriesOf(index.record.id), range: {}, visit }, counter)
  return found
}

const shownTerm = (term: string): string => shown(decodeOrdered(bytesOf(term)))

export function duplicateError(definition: Definition, term: string, ...primaries: string[]): VarveError {
  const keys = primaries.map((primary) => definition.shownKey(primary)).join(' and ')
  return new VarveError(
    'VARVE_DUPLICATE_KEY',
    `The entries ${keys} cannot both have the key ${shownTerm(term)} in the unique index '${definition.name}'. Change or delete one of them.`
  )
}

/** Returns the error that reports the duplicates that were written before the index existed. */
export function oldDuplicatesError(definition: Definition, duplicates: Duplicates): VarveError {
  const named = [...duplicates].slice(0, namedMax).map(([term, primaries]) => {
    const keys = primaries.slice(0, namedMax).map((primary) => definition.shownKey(primary))
    return `${keys.join(' and ')}${primaries.length > namedMax ? ' and others' : ''} have the key ${shownTerm(term)}`
  })
  return new VarveError(
    'VARVE_DUPLICATE_KEY',
    `The unique index '${definition.name}' has duplicates that were written without it: the entries ${named.join('; ')}. Change or delete all but one entry of each key; verify() of the index lists them. The index answers lookups and refuses further duplicates.`
  )
}
