// Reads the catalog (records.ts) from a source. All functions may throw a CacheMiss.

import { rangeOfPrefix } from '../../base/key-ranges.ts'
import { bytesOf, textOf } from '../../base/key-text.ts'
import type { PageRange, Source } from '../../base/source.ts'
import { Definition } from './definition.ts'
import { jsonOf } from './document.ts'
import { type BuildState, type IndexRecord, isBuiltFor, type Mark, markKey, recordOf, recordPrefix } from './records.ts'
import type { StoredIndex } from './stored-index.ts'

type Readable = Pick<Source, 'get' | 'page'>

const limits = { entriesMax: 64, bytesMax: 2 ** 20 }

/** Returns the records of the indexes of all spaces, including those by function. */
export function recordsIn(source: Readable, system: number): IndexRecord[] {
  const records: IndexRecord[] = []
  for (let rest: PageRange | undefined = rangeOfPrefix(bytesOf(recordPrefix)); rest !== undefined;) {
    const page = source.page(system, rest, limits)
    for (const [key, value] of page.entries) records.push(recordOf(textOf(key), value))
    rest = page.rest
  }
  return records
}

export const markIn = (source: Readable, system: number, id: number, mark: Mark): Buffer | undefined =>
  source.get(system, bytesOf(markKey(id, mark)), true)?.value

/** With these texts, varve 0.7.0 and earlier have refused a string that needs a stand-in (stand-ins.ts). */
const formerRefusals =
  /^(A key has a lone surrogate|A key is limited to|An index key and the key of its entry are limited)/

/** Returns the state of the build; undefined if the index is complete, or if its build has to begin again. */
export function buildStateIn(source: Readable, system: number, id: number): BuildState | undefined {
  const value = markIn(source, system, id, 'build')
  const state = value && (jsonOf(value) as BuildState | undefined)
  if (typeof state?.next !== 'string' || typeof state.done !== 'number') return undefined
  return formerRefusals.test(state.refusal ?? '') ? undefined : state
}

/** Whether the index is neither complete nor being built. */
export const isOutdatedIn = (source: Readable, system: number, id: number): boolean =>
  (markIn(source, system, id, 'complete') ?? markIn(source, system, id, 'build')) === undefined

/** Returns the indexes of all spaces, except those by function. It reuses the definitions of an `earlier` result. */
export function readCatalog(source: Readable, system: number, earlier: readonly StoredIndex[] = []): StoredIndex[] {
  const known = new Map(earlier.map((index) => [index.record.id, index]))
  return recordsIn(source, system).flatMap((record) => {
    const { id, name, definition: declaration } = record
    if (declaration === undefined) return []
    const isComplete = markIn(source, system, id, 'complete') !== undefined
    const isOrphanFree = markIn(source, system, id, 'swept') !== undefined
    const progress = isComplete ? undefined : buildStateIn(source, system, id)
    const kept = known.get(id)?.definition
    const definition =
      kept?.name === name && isBuiltFor(record, kept.fingerprint) ? kept : Definition.of(name, declaration)
    return { record, definition: definition.storedAs(record), isComplete, isOrphanFree, progress }
  })
}
