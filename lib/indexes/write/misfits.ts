// A *misfit* is the field of a vector index that is neither missing, null nor a vector of that index. No query by distance
// finds its document. So a write that stores one is refused, and a build notes in the record that it has met one.

import { isDeepStrictEqual } from 'node:util'
import { invalid, type VarveError } from '../../base/errors.ts'
import type { WorkCounter } from '../../base/slices.ts'
import type { Steps } from '../../base/source.ts'
import type { FieldDeclaration } from '../model/declaration.ts'
import type { Definition } from '../model/definition.ts'
import { boundedJsonOf, type Document, documentAt, type IndexSource } from '../model/document.ts'
import { coveredBy, type StoredIndex, storedKeyBytesOf } from '../model/stored-index.ts'
import { type VectorOptions, vectorOfJson } from '../model/vector.ts'
import { RefusedWrite } from './refusals.ts'
import { costOf, entryCost, retried, wholePass } from './slices.ts'

/** Whether it is a vector index of the library. An index of FT.CREATE leaves misfits out, as Redis does. */
export const refusesMisfits = ({ declaration }: Definition): boolean =>
  declaration !== undefined && 'vector' in declaration

/** Throws if a write gives a document a misfit that it did not have. It may throw a CacheMiss. */
export function checkFits(
  definition: Definition,
  before: Document | undefined,
  after: Document,
  hasVector: boolean
): void {
  if (!refusesMisfits(definition) || (hasVector && !isTextReadAsBytes(definition, after))) return
  const problem = definition.problemOf(after)
  if (problem === undefined) return
  if (before !== undefined && isDeepStrictEqual(fieldOf(definition, before), fieldOf(definition, after))) return
  throw new RefusedWrite(
    `The index '${definition.name}' cannot take the entry ${definition.shownKey(after.key)}, because its field '${problem.field}' ${problem.text}. ${problem.remedy}. For an entry without a vector, leave the field out or store null.`
  )
}

// The text of a JSON array in a hash may happen to have as many bytes as the floats of a vector.
function isTextReadAsBytes({ fields, declaration }: Definition, document: Document): boolean {
  const vector = (declaration as FieldDeclaration).vector as VectorOptions
  const bytes = document.field(fields as string)?.value
  if (bytes?.length !== 4 * vector.dimensions) return false
  const json = boundedJsonOf(document.key, bytes)
  return Array.isArray(json) && vectorOfJson(json, vector) === undefined
}

function fieldOf({ fields, declaration }: Definition, document: Document): unknown {
  const path = (fields as string).split('.')
  if (document.kind === 'value') return valueAt(document.json(), path)
  const isNested = path.length > 1 && (declaration as FieldDeclaration).hashes === 'json'
  const bytes = document.field(isNested ? (path[0] as string) : (fields as string))?.value
  return isNested && bytes !== undefined ? valueAt(boundedJsonOf(document.key, bytes), path.slice(1)) : bytes
}

const valueAt = (value: unknown, path: readonly string[]): unknown =>
  path.reduce((outer, name) => (outer as Record<string, unknown> | null | undefined)?.[name], value)

/** Returns the error that reports the first stored misfit, if one is left. REQUIRES: the source is a snapshot. */
export function* oldMisfitError(
  index: StoredIndex,
  at: IndexSource,
  counter: WorkCounter
): Steps<VarveError | undefined> {
  const { definition, record } = index
  const { source } = at
  let error: VarveError | undefined
  function* visit(key: string, keyBytes: Buffer): Steps<boolean> {
    const storedKey = storedKeyBytesOf(index, '', keyBytes)
    counter.spend(entryCost)
    if ((yield* retried(() => source.get(at.entriesOf(record.id), storedKey, false))) !== undefined) return true
    const document = coveredBy(definition, yield* retried(() => documentAt(at, key, keyBytes)))
    yield* definition.parsing(document, counter) ?? []
    counter.spend(costOf(document))
    const problem = document && (yield* retried(() => definition.problemOf(document)))
    if (problem === undefined) return true
    error = invalid(
      `The index '${definition.name}' lacks entries that were stored before it, such as ${definition.shownKey(key)}, whose field '${problem.field}' ${problem.text}. Replace or remove these vectors; the condition { missing: true } on the index selects all entries that it lacks. Queries find the other entries.`
    )
    return false
  }
  const range = { values: false, collections: definition.coversHashes }
  yield* wholePass({ source, space: at.documents, range, visit }, counter)
  return error
}
