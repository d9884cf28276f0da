// Checks the arguments of the calls of spaces, transactions, indexes and the client, before a call changes anything.

import { types } from 'node:util'
import { invalid as invalidArgument } from './errors.ts'
import { type Fields, fieldsOf, isCount } from './fields.ts'
import { faultIn, faultOfOption, isOptions, kindOf, namesIn, unknownOption } from './known-options.ts'
import { rangeNames } from './selection.ts'

/** Makes the error of a refusal, whose class differs between the library and the client. */
export type Invalid = (message: string) => Error

/** The argument of a call that has its options or its range. */
export interface Parameter {
  /** The call as messages name it. */
  readonly call: string
  readonly names: readonly string[]
  /** Sentences that show the right form of what callers mostly mean. */
  readonly advice?: string
  readonly invalid?: Invalid
  /** Whether a whole number may stand in place of the options, as `Array.from(keys, del)` and p-map pass it. */
  readonly takesIndex?: boolean
  /** Whether it is the first argument of the call, where a callback gets the element, and not its index. */
  readonly isFirst?: boolean
  /** Such a call refuses a bound that is undefined: `{ prefix: tenant }` would then select all tenants. */
  readonly deletesRange?: boolean
}

export const advice = {
  put: 'For an expiry, pass { ttl: 60_000 }, in milliseconds. For a condition, call putIf, as in putIf(key, value, { absent: true }).',
  del: 'To delete on a condition, call delIf(key, { sequence }) or delIf(key, { value }).',
  batch:
    "An expiry and encodings belong to each operation, as in { type: 'put', key, value, ttl }. For conditions, call decide.",
  read: "A range is { gt, gte, lt, lte, prefix }, as in { gte: 'a', lt: 'b' }. To select by values, call query({ where, filter }).",
  deletion:
    "A range is { gt, gte, lt, lte, prefix }, as in clear({ prefix: 'job:', limit: 10 }) or deleteRange({ gte: 'a', lt: 'b' }). " +
    'To delete by values, read the keys with query({ where, filter }), and pass them to del or batch.'
} as const

function refusal({ call, advice, invalid = invalidArgument }: Parameter, fault: string): Error {
  return invalid(advice === undefined ? `${call} ${fault}.` : `${call} ${fault}. ${advice}`)
}

/** Returns the error if the call would ignore a part of its options, or one of the two arguments after them. */
function refusalOf(wanted: Parameter, options: unknown, next: unknown, last: unknown): Error | undefined {
  if (next !== undefined && wanted.isFirst !== true && isPlaceIn(options, next)) return undefined
  const fault = isAbsent(wanted, options) ? undefined : faultOf(wanted, options)
  if (fault !== undefined) return refusal(wanted, fault)
  if ((next === undefined && last === undefined) || isPlaceIn(next, last)) return undefined
  const isBlank = (value: unknown): boolean =>
    value === undefined || value === null || faultOf({ ...wanted, names: [] }, value) === undefined
  if (isBlank(next) && isBlank(last)) return undefined
  return refusal(wanted, `would ignore ${kindOf(last ?? next)} after its options. Pass all options in one object`)
}

/** `ttl && { ttl }` gives a falsy value for no options. In place of a range, that would select all entries. */
function isAbsent({ isFirst, takesIndex, deletesRange }: Parameter, options: unknown): boolean {
  if (options === undefined || (takesIndex === true && isCount(options))) return true
  if (isFirst === true) return false
  // Behind a range, 0 may be meant as a limit, and '' as an end.
  return deletesRange === true ? options === null || options === false : !options
}

const faultOf = ({ names, deletesRange }: Parameter, options: unknown): string | undefined =>
  faultIn(options, names) ?? (deletesRange === true ? unsetBoundIn(options as Fields, names) : undefined)

/** Throws if the call would ignore a part of its options, or one of the two arguments after them. */
export function checkArguments(wanted: Parameter, options?: unknown, next?: unknown, last?: unknown): void {
  const error = refusalOf(wanted, options, next, last)
  if (error !== undefined) throw error
}

/** `checkArguments` for a method that returns a promise, but is not `async`. Returns the rejection, if any. */
export function rejectionOf(wanted: Parameter, options: unknown, next?: unknown): Promise<never> | undefined {
  const error = refusalOf(wanted, options, next, undefined)
  return error && Promise.reject(error)
}

/** Checks the arguments after the last one that a call takes. */
export function checkFurther(call: string, further: readonly unknown[], invalid: Invalid = invalidArgument): void {
  if (further.length > 0) checkArguments({ call, names: [], invalid }, undefined, further[0], further[1])
}

/** `map` and `forEach` pass an index and the array to their callback, or a key and its Set, Map or object. */
function isPlaceIn(place: unknown, collection: unknown): boolean {
  if (Array.isArray(collection) || types.isTypedArray(collection)) return typeof place === 'number'
  if (isOptions(collection)) return typeof place === 'string' && Object.hasOwn(collection, place)
  return (types.isSet(collection) || types.isMap(collection)) && collection.has(place)
}

const boundNames = [...rangeNames, 'limit', 'start', 'end']

/** Says which option of a deletion is undefined although it may be meant as a bound, like `faultIn`. */
export function unsetBoundIn(selection: Fields, names: readonly string[]): string | undefined {
  for (const name of namesIn(selection)) {
    if (selection[name] !== undefined) continue
    if (!names.includes(name)) return unknownOption(name, names)
    if (boundNames.includes(name))
      return `has deleted nothing, because its ${name} is undefined. Give it a value, or leave it out to delete without this bound`
  }
  return undefined
}

/** Checks the range of `deleteRange`, which needs a bound. */
export function checkDeletedRange(wanted: Parameter, range: unknown): void {
  checkArguments(wanted, range)
  const { gt, gte, lt, lte, prefix } = fieldsOf(range)
  if (gt === undefined && gte === undefined && lt === undefined && lte === undefined && prefix === undefined)
    throw refusal(wanted, 'needs at least one bound')
}

/** Checks what the other checks of a query cannot see, once its fields are copied or its filter is wrapped. */
export function checkQuery(
  call: string,
  query: unknown,
  further: readonly unknown[],
  invalid: Invalid = invalidArgument
): void {
  checkFurther(call, further, invalid)
  if (query === undefined) return
  if (!isOptions(query)) throw invalid(`${call} takes an object such as { where, orderBy }, not ${kindOf(query)}.`)
  const { where, filter } = query
  if (where !== undefined && (!isOptions(where) || namesIn(where).length > Object.keys(where).length))
    throw invalid(
      `where must be a plain object with the names of indexes, as in { state: 'done' }, not ${kindOf(where)}.`
    )
  if (types.isAsyncFunction(filter)) throw invalid(asyncFilterText)
}

export const asyncFilterText =
  'The filter of a query must return true or false, not a promise. Remove async, or filter the result of the query.'

/** The options of each type of operation. `range` is the parameter for the range of 'deleteRange'. */
export type OperationParameters = Readonly<Record<'put' | 'del' | 'deleteRange' | 'range', Parameter>>

/** A change of a feed can serve as an operation. Its sequence is no condition. */
const changeNames = ['sequence', 'timeMs', 'covers']

/** Checks an operation of a batch. One without options costs only the comparisons of its three names. */
export function checkOperation(operation: { readonly type: string }, known: OperationParameters): void {
  const { type } = operation
  if (type === 'deleteRange') checkDeletedRange(known.range, (operation as Fields)['range'])
  // The caller refuses an unknown type.
  else if (type !== 'put' && type !== 'del') return
  for (const name in operation) {
    if (name === 'type' || (type === 'deleteRange' ? name === 'range' : name === 'key' || name === 'value')) continue
    if ('timeMs' in operation && changeNames.includes(name)) continue
    const value = (operation as Fields)[name]
    const fault =
      type === 'deleteRange' ? faultOf(known[type], { [name]: value }) : faultOfOption(name, value, known[type].names)
    if (fault !== undefined) throw refusal(known[type], fault)
  }
}
