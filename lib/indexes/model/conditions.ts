// The checks of a query's conditions that the library shares with the client.

import { invalid } from '../../base/errors.ts'

/** Whether `where` has a range for an index, and not an index key. A Set has no bounds, and would match every entry. */
export const isRange = (wanted: unknown): wanted is object =>
  Object.prototype.toString.call(wanted) === '[object Object]'

/** Whether the condition is `{ missing: true }`. Any other use of `missing` is refused. */
export function asksForMissing(name: string, wanted: unknown, orderBy: string | undefined): boolean {
  if (!isRange(wanted) || !('missing' in wanted)) return false
  if (wanted.missing !== true || Object.keys(wanted).some((part) => part !== 'missing'))
    throw invalid(
      `The condition on the index '${name}' must be exactly { missing: true }. For the entries that have a key in it, write {}.`
    )
  if (orderBy === name)
    throw invalid(`Entries without a key in the index '${name}' cannot be sorted by it. Leave out orderBy.`)
  return true
}
