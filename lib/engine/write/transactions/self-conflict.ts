// Finds out whether an attempt has conflicted with a write that its own function has made outside of the transaction.
// Such a transaction would repeat, and make that write, for ever.

import { VarveError } from '../../../base/errors.ts'
import { bytesOf } from '../../../base/key-text.ts'
import { textOfKey } from '../../../bytes/codec.ts'
import { shownKey } from '../../../bytes/explained.ts'
import { diskNeeded, tiers } from '../../read/reader.ts'
import type { Check, Checker } from '../checks.ts'
import type { KnownSpace } from '../spaces/spaces.ts'
import { type DeletedRange, isIn, rangeOf } from './pending.ts'
import type { ReadSet } from './read-set.ts'
import { firstIn, type WrittenKeys } from './written-keys.ts'

/** @internal */
export interface SelfConflict {
  readonly space: KnownSpace
  /** As latin1 text. */
  readonly key: string
  /** Whether a range was deleted, and `key` is only where it begins to overlap a range that was read. */
  readonly isBound?: boolean
}

/** Resolves to an own write to something that the attempt has read, and that has changed since. @internal */
export async function findSelfConflict(
  readSet: ReadSet,
  own: WrittenKeys,
  checker: Checker
): Promise<SelfConflict | undefined> {
  for (const [space, keys] of own.listed as ReadonlyMap<KnownSpace, ReadonlyMap<string, number>>) {
    for (const check of readSet.checks()) {
      const key = check.space === space.id ? keyOf(check, keys) : undefined
      if (key !== undefined && (await hasFailed(check, checker))) return { space, key }
    }
    for (const [check, index] of readSet.indexChecks()) {
      if (index.space !== space || !(await hasFailed(check, checker))) continue
      const key = (await index.keysIn(check)).find((one) => keys.has(one))
      if (key !== undefined) return { space, key }
      // The entries of a large range are not among the keys that were read, and may have left it.
      for (const written of keys.keys())
        if (await index.hasListed(written, rangeOf(check.start, check.end))) return { space, key: written }
    }
  }
  for (const [space, range] of own.ranges as readonly [KnownSpace, DeletedRange][]) {
    for (const check of readSet.checks()) {
      const key = check.space === space.id ? deletedOf(check, range) : undefined
      if (key !== undefined && (await hasFailed(check, checker))) return { space, key, isBound: check.type === 'range' }
    }
  }
  return undefined
}

/** Where the range begins to cover the entries that a check has found. */
function deletedOf(check: Check, range: DeletedRange): string | undefined {
  if (check.type === 'key') {
    const key = textOfKey(check.key)
    return check.expected !== 'absent' && isIn(key, range) ? key : undefined
  }
  const read = rangeOf(check.start, check.end)
  const first = read.start > range.start ? read.start : range.start
  return check.entries > 0 && isIn(first, read) && isIn(first, range) ? first : undefined
}

function keyOf(check: Check, keys: ReadonlyMap<string, number>): string | undefined {
  if (check.type === 'range') return firstIn(keys.keys(), check)
  const key = textOfKey(check.key)
  return keys.has(key) ? key : undefined
}

async function hasFailed(check: Check, checker: Checker): Promise<boolean> {
  const holds = checker.holds(check, tiers.noWait)
  if (holds !== diskNeeded) return !holds
  await checker.fetch(check)
  return checker.holds(check, tiers.mayBlock) === false
}

/** The cause of the conflict, and its cure. @internal */
export function describeSelfConflict({ space, key, isBound }: SelfConflict): string {
  const place = `${shownKey(bytesOf(key))}${space.name === '' ? '' : ` of the space '${space.name}'`}`
  return `Its function ${isBound ? 'deletes a range from' : 'writes'} the key ${place} through the database or another transaction, which changes what it reads through tx. Those writes are not undone. Make the write through tx, and pass tx to the functions that you call. If the write belongs to other work, a job queue or limiter may have inherited the transaction's async context: start it outside of the transaction, or bind its jobs with AsyncResource.bind.`
}

/** @internal */
export const selfConflictError = (conflict: SelfConflict, runs: number): VarveError =>
  new VarveError(
    'VARVE_SELF_CONFLICT',
    `The transaction conflicts with itself, and was given up after ${runs} runs. ${describeSelfConflict(conflict)}`
  )
