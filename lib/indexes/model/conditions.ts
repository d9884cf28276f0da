// The checks of a query's conditions that the library shares with the client.

import { invalid } from '../../base/errors.ts'
import { fieldsOf } from '../../base/fields.ts'
import { warnOnce } from '../../base/known-options.ts'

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

/** Whether no entry can have this index key, because of a null. Only a function can return null as one of several columns. */
export const isNull = (key: unknown, isByField: boolean): boolean =>
  key === null || (isByField && Array.isArray(key) && key.includes(null))

/** Warns if a condition looks for null. */
export function warnOfNull(name: string, wanted: unknown, isByField: boolean): void {
  if (typeof wanted !== 'object') return
  const { eq, in: listed, prefix } = fieldsOf(isRange(wanted) ? wanted : { eq: wanted })
  const isListed = Array.isArray(listed) && listed.some((key) => isNull(key, isByField))
  if (!isListed && !isNull(eq, isByField) && !isNull(prefix, isByField)) return
  warnOnce(
    'a query for null',
    name,
    'IndexWarning',
    () =>
      `The index '${name}' has no key with null, so null in a condition matches no entry. For the entries without a key in it, query { where: { ${name}: { missing: true } } }`
  )
}
