// Finds and describes the entries that have the same key in a unique index.

import { VarveError } from '../../base/errors.ts'
import { textOf } from '../../base/key-text.ts'
import { keyBytesMax } from '../../base/keys.ts'
import type { WorkCounter } from '../../base/slices.ts'
import type { Steps } from '../../base/source.ts'
import { shown } from '../../bytes/explained.ts'
import type { Definition } from '../model/definition.ts'
import { documentAt, type IndexSource } from '../model/document.ts'
import { exactKeyOf } from '../model/exact-terms.ts'
import { signBytes } from '../model/stand-ins.ts'
import { exactTermsAt, type StoredIndex, termIn } from '../model/stored-index.ts'
import { entryCost, retried, wholePass } from './slices.ts'

/** For each exact term, the primary keys of its entries. */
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
  let lastTerm = ''
  let keys = 0
  /** The first key with the last term, until a second one makes it necessary to read its document. */
  let unread: string | undefined
  const holders = new Map<string, string>()
  // An index entry that is left over from a deleted range has no exact terms.
  const add = (primary: string): void => {
    for (const exact of exactTermsAt(index, documentAt(at, primary), lastTerm)) {
      const holder = holders.get(exact)
      if (holder === undefined) holders.set(exact, primary)
      else {
        keys += found.has(exact) ? 1 : 2
        found.set(exact, [...(found.get(exact) ?? [holder]), primary])
      }
    }
  }
  const examine = (key: string, value: Buffer): boolean => {
    const primary = textOf(value)
    const term = termIn(index, key, primary)
    counter.spend(term === lastTerm ? comparisonCost : entryCost)
    if (acceptsKey?.(primary) === false || !index.definition.isUniqueTerm(term)) return true
    if (term !== lastTerm) {
      ;[lastTerm, unread] = [term, primary]
      if (holders.size > 0) holders.clear()
      return true
    }
    if (unread !== undefined) add(unread)
    unread = undefined
    add(primary)
    return keys < keysMax
  }
  const visit = (key: string, _: Buffer, value: Buffer): Steps<boolean> => retried(() => examine(key, value))
  yield* wholePass({ source: at.source, space: at.entriesOf(index.record.id), range: {}, visit }, counter)
  return found
}

const shownTerm = (term: string): string => shown(exactKeyOf(term))

export function duplicateError(definition: Definition, term: string, ...primaries: string[]): VarveError {
  const keys = primaries.map((primary) => definition.shownKey(primary)).join(' and ')
  const alike = term.includes(signBytes) ? ', or long or broken strings that it stores alike' : ''
  return new VarveError(
    'VARVE_DUPLICATE_KEY',
    `The entries ${keys} cannot both have the key ${shownTerm(term)} in the unique index '${definition.name}'${alike}. Change or delete one of them.`,
    { index: definition.name }
  )
}

/** The most entries with one term that a write accepts, because it reads them all. No more 64-bit integers share one. */
export const neighboursMax = 2_049

export function neighboursError(definition: Definition, refused: string): VarveError {
  return new VarveError(
    'VARVE_TOO_LARGE',
    `The unique index '${definition.name}' cannot hold ${shownTerm(refused)}: it holds at most ${neighboursMax} integers that round to the same 64-bit float. Store integers of more than 64 bits as strings.`
  )
}

export const longNeighbourError = (definition: Definition, primary: string): VarveError =>
  new VarveError(
    'VARVE_TOO_LARGE',
    `The unique index '${definition.name}' cannot take the entry ${definition.shownKey(primary)}: an index key with an integer beyond 2^53 and the key of its entry are limited to ${keyBytesMax - 1} bytes together. Shorten one of them.`
  )

/** Returns the error that reports the duplicates that were written before the index existed. */
export function oldDuplicatesError(definition: Definition, duplicates: Duplicates): VarveError {
  const named = [...duplicates].slice(0, namedMax).map(([term, primaries]) => {
    const keys = primaries.slice(0, namedMax).map((primary) => definition.shownKey(primary))
    return `${keys.join(' and ')}${primaries.length > namedMax ? ' and others' : ''} have the key ${shownTerm(term)}`
  })
  return new VarveError(
    'VARVE_DUPLICATE_KEY',
    `The unique index '${definition.name}' has duplicates that were written without it: the entries ${named.join('; ')}. Change or delete all but one entry of each key; verify() of the index lists them. The index answers lookups and refuses further duplicates.`,
    { index: definition.name }
  )
}
