// Finds and describes the entries that have the same key in a unique index.

import { VarveError } from '../../base/errors.ts'
import { bytesOf } from '../../base/key-text.ts'
import { valueEncodingOf } from '../../bytes/encodings.ts'
import { shown } from '../../bytes/explained.ts'
import { decodeOrdered } from '../../bytes/ordered.ts'
import type { Snapshot } from '../../engine/read/snapshot.ts'
import type { Definition } from '../model/definition.ts'
import { everything } from '../model/spans.ts'
import { type Target, termIn } from '../model/target.ts'

/** For each term, the primary keys of its entries. */
export type Duplicates = Map<string, string[]>

const asBuffer = valueEncodingOf('buffer')
const keysMax = 1000
/** A message names this many terms, and this many entries of each. */
const namedMax = 10

/** Resolves to the first duplicates of an index whose build has found some. */
export async function findDuplicates(target: Target, snapshot: Snapshot): Promise<Duplicates> {
  const { store, record, definition } = target
  const reader = store.reader(record.spaceId)
  // An index entry may be left over from a deleted range.
  const has = async (primary: string, term: string): Promise<boolean> => {
    const value = (await store.get(reader, primary, asBuffer, snapshot)) as Buffer | undefined
    return definition.indexedTermsOf(primary, value && { value }).has(term)
  }
  const found: Duplicates = new Map()
  let [lastTerm, holder, keys] = ['', '', 0]
  for await (const page of store.pages({ space: record.id, span: everything, snapshot })) {
    for (const [key, primary] of page) {
      const term = termIn(target, key, primary)
      if (term !== lastTerm || !(await has(holder, term))) [lastTerm, holder] = [term, primary]
      else if (await has(primary, term)) {
        keys += found.has(term) ? 1 : 2
        found.set(term, [...(found.get(term) ?? [holder]), primary])
        if (keys >= keysMax) return found
      }
    }
  }
  return found
}

const shownTerm = (term: string): string => shown(decodeOrdered(bytesOf(term)))

/** The error of a write that would cause a duplicate. */
export function duplicateError(definition: Definition, term: string, ...primaries: string[]): VarveError {
  const keys = primaries.map((primary) => definition.shownKey(primary)).join(' and ')
  return new VarveError(
    'VARVE_DUPLICATE_KEY',
    `The entries ${keys} cannot both have the key ${shownTerm(term)} in the unique index '${definition.name}'. Change or delete one of them.`
  )
}

/** The error that reports the duplicates from the time before the index. */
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
