// Describes an index for the lists of a server and of the command line.

import type { WorkCounter } from '../../base/slices.ts'
import type { Steps } from '../../base/source.ts'
import type { IndexSource } from '../model/document.ts'
import type { IndexRecord } from '../model/records.ts'
import type { StoredIndex } from '../model/stored-index.ts'
import { findDuplicates, oldDuplicatesError } from './duplicates.ts'
import { oldMisfitError } from './misfits.ts'

export interface IndexStatus {
  readonly name: string
  readonly kind: 'field' | 'schema' | 'function'
  /** The declaration as JSON; null for an index by function. */
  readonly declaration: string | null
  readonly state: 'ready' | 'building' | 'duplicates' | 'failed' | 'outdated'
  /** The progress of a build, in keys. `total` is 0 until they are counted. */
  readonly done: number
  readonly total: number
  /** The explanation of a state other than 'ready' and 'building'. With 'ready', it names a vector that the index lacks. */
  readonly error: string | null
}

/** Returns the status of an index. If its build has found duplicates or misfits, this scans it to see whether some are left. */
export function* statusOf(index: StoredIndex, at: IndexSource, counter: WorkCounter): Steps<IndexStatus> {
  const { record, definition, isComplete, progress } = index
  const { done = 0, total, failure } = progress ?? {}
  const status: IndexStatus = {
    name: record.name,
    kind: definition.fields === undefined ? 'schema' : 'field',
    declaration: JSON.stringify(definition.declaration),
    state: isComplete ? 'ready' : failure === undefined ? 'building' : 'failed',
    done,
    total: total === undefined ? 0 : Math.max(done, total),
    error: failure ?? null
  }
  if (isComplete && record.misfits === 'found')
    return { ...status, error: (yield* oldMisfitError(index, at, counter))?.message ?? null }
  if (!isComplete || record.duplicates !== 'found') return status
  const duplicates = yield* findDuplicates(index, at, counter)
  if (duplicates.size === 0) return status
  return { ...status, state: 'duplicates', error: oldDuplicatesError(definition, duplicates).message }
}

export const statusOfFunction = ({ name }: IndexRecord, isComplete: boolean): IndexStatus => ({
  name,
  kind: 'function',
  declaration: null,
  state: isComplete ? 'ready' : 'outdated',
  done: 0,
  total: 0,
  error: isComplete ? null : `The index '${name}' is built again when a program declares its function with the library.`
})
