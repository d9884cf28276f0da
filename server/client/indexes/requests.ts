// Checks declarations and queries, and converts them to the arguments of VARVE.INDEX and VARVE.QUERY.
import { checkOptions, intersection, isEmpty, messageOf, rangeNames, VarveError } from '../../../lib/internal/base.ts'
import {
  asksForMissing,
  bytesOfVector,
  type FieldDeclaration,
  isRange,
  queryVectorOf
} from '../../../lib/internal/client.ts'
import { indexKeyText, type Operator, operators } from '../../base/protocol/queries.ts'
import type { RequestArgument } from '../../base/protocol/resp-requests.ts'
import type { KeyEncoding } from '../encoding.ts'
import { invalid } from '../errors.ts'
import { type RangeOptions, rangeOf } from '../ranges.ts'
import type { AnyQuery } from './types.ts'

export const conditionNames: readonly string[] = ['eq', 'in', ...rangeNames]
export const callNames: readonly string[] = ['timeoutMs', 'signal']
export const readNames: readonly string[] = ['reverse', 'limit', 'keyEncoding', 'valueEncoding', ...callNames]
const queryNames = ['where', 'range', 'filter', 'orderBy', 'nearest', 'cursor', ...readNames]

/** Runs checks of the library, and converts their errors. */
export function checked<Result>(check: () => Result, context = ''): Result {
  try {
    return check()
  } catch (error) {
    throw error instanceof VarveError ? invalid(context + messageOf(error)) : error
  }
}

export function checkNames(what: string, options: object, names: readonly string[]): void {
  checked(() => checkOptions(what, options, names))
}

export function checkedName(name: unknown): string {
  if (typeof name === 'string') return name
  throw invalid(`The name of an index must be a string, not ${typeof name}.`)
}

/** Infinite if there is no limit. */
export function limitOf(limit = -1): number {
  if (limit === -1 || limit === Number.POSITIVE_INFINITY) return Number.POSITIVE_INFINITY
  if (Number.isSafeInteger(limit) && limit >= 0) return limit
  throw invalid(`limit must be a whole number of at least 0, or -1 for all, not ${String(limit)}.`)
}

export function createRequestOf(name: string, declaration: FieldDeclaration): RequestArgument[] {
  const { fields, unique, hashes, numeric = [], vector, version, nulls } = declaration
  const words: RequestArgument[] = ['VARVE.INDEX', 'CREATE', name]
  words.push(...(typeof fields === 'string' ? ['ON', fields] : ['COLUMNS', fields.length, ...fields]))
  if (unique) words.push('UNIQUE')
  if (nulls) words.push('NULLS')
  if (hashes) words.push('HASHES')
  if (hashes === 'json') words.push('JSON')
  for (const field of numeric) words.push('NUMERIC', field)
  if (vector !== undefined) words.push('VECTOR', vector.dimensions, vector.metric)
  if (version !== undefined) words.push('VERSION', JSON.stringify(version))
  return words
}

export function checkQuery(query: AnyQuery): void {
  checkNames('query', query, queryNames)
  const { where = {}, range = {}, filter, cursor = '' } = query
  if (typeof where !== 'object' || where === null) throw invalid('where must be an object with the names of indexes.')
  if (filter !== undefined && typeof filter !== 'function')
    throw invalid(`filter must be a function, not ${typeof filter}.`)
  if (typeof cursor !== 'string') throw invalid('The cursor must be a string that page() has returned.')
  checkNames('range', range, rangeNames)
}

/** The clauses that all pages of a query share. ORDERBY is the last, so that EACH can follow. */
export function clausesOf(
  query: AnyQuery,
  keyEncoding: KeyEncoding,
  beside: RangeOptions<unknown> = {}
): RequestArgument[] {
  const { where = {}, range = {}, orderBy, reverse, nearest } = query
  const words: RequestArgument[] = []
  for (const name of Object.keys(where)) addCondition(words, name, where[name], orderBy)
  const own = rangeOf(range, keyEncoding)
  const other = rangeOf(beside, keyEncoding)
  const both = own && other && intersection(own, other)
  // The server still has to check the rest of a query whose range is empty.
  const { gte, lt } = both === undefined || isEmpty(both) ? { gte: '\0', lt: '\0' } : both
  // A server that knows of no other condition would leave out the entries that lack the field of the order.
  const isFiltered = orderBy !== undefined && (query.filter ?? query.range) !== undefined
  if (gte !== undefined || isFiltered) words.push('FROM', gte ?? '')
  if (lt !== undefined) words.push('TO', lt)
  if (reverse === true) words.push('REV')
  if (nearest !== undefined) words.push(...checked(() => nearestOf(nearest)))
  if (orderBy !== undefined) words.push('ORDERBY', checkedName(orderBy))
  return words
}

function addCondition(words: RequestArgument[], name: string, wanted: unknown, orderBy: string | undefined): void {
  if (checked(() => asksForMissing(name, wanted, orderBy))) {
    words.push('WHERE', name, operators.missing, 'true')
    return
  }
  const range = isRange(wanted) ? wanted : { eq: wanted }
  const subject = `The condition on the index '${name}'`
  checkNames(subject, range, conditionNames)
  const given = Object.entries(range).filter(([part, key]) => key !== undefined || !rangeNames.includes(part))
  // A bound null has no type, so it accepts every index key but null.
  if (given.length === 0) given.push(['gte', null])
  for (const [part, key] of given) {
    if (part === 'in' && !Array.isArray(key)) throw invalid(`${subject} is not valid. in takes an array of index keys.`)
    words.push(
      'WHERE',
      name,
      operators[part as Operator],
      checked(() => indexKeyText(key), `${subject} is not valid. `)
    )
  }
}

function nearestOf(nearest: NonNullable<AnyQuery['nearest']>): RequestArgument[] {
  checkOptions('nearest', nearest, ['index', 'vector', 'distanceMax'])
  const { index, vector, distanceMax } = nearest
  // Only the server knows the dimensions of the index.
  const bytes =
    vector instanceof Uint8Array ? vector : bytesOfVector(queryVectorOf(vector, { dimensions: vector?.length }))
  const within = distanceMax === undefined ? [] : ['WITHIN', indexKeyText(distanceMax)]
  return ['NEAREST', checkedName(index), indexKeyText(bytes), ...within]
}
