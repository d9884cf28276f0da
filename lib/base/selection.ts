// Reads what a call selects, for the library and the client: its bounds, and whatever else the caller has passed.
//
// A call that deletes refuses anything that looks like a condition and that it would ignore, because a warning would come
// after the loss. It only warns of other unknown options. A call that does not delete warns of both.

import { types } from 'node:util'
import { type Fields, fieldsOf, isObject } from './fields.ts'
import { keyAfter, prefixEnd } from './key-ranges.ts'
import { warnOfIgnored, warnOfName, warnOfOption, warnOfType } from './known-options.ts'
import { editsBetween } from './nearest.ts'

export const rangeNames: readonly string[] = ['gt', 'gte', 'lt', 'lte', 'prefix']

/** One argument of a call, and the options that it may have. */
export interface Parameter {
  /** The call as messages name it. */
  readonly call: string
  readonly names: readonly string[]
  /** Undefined unless the call deletes. */
  readonly deletion: Deletion | undefined
}

export type Selected = 'range' | 'all' | 'keys' | 'options'

interface Deletion {
  /**
   * 'range': the argument is a range that needs a bound. 'all': it may have none. 'keys': another argument names each
   * key or space. 'options': another argument is a range, which a number or a string here may be meant to limit.
   */
  readonly of: Selected
  /** Makes the error, whose class differs between the library and the client. */
  readonly invalid: (message: string) => Error
}

/** Knows the names of the indexes of the space. A caller may take such a name for a condition. */
export interface Indexed {
  indexes(): readonly string[]
}

export const parameter = (call: string, names: readonly string[], deletion?: Deletion): Parameter => ({
  call,
  names,
  deletion
})

const isRange = (deletion: Deletion | undefined): boolean => deletion?.of === 'range' || deletion?.of === 'all'

const none: readonly never[] = []

/** Refuses or reports all that the call would ignore in an argument, and in the `further` ones, which it does not take. */
export function readSelection(
  wanted: Parameter,
  given: unknown,
  further: readonly unknown[] = none,
  indexed?: Indexed
): void {
  const isUsual = further.length === 0 && hasOnly(given, wanted.names)
  const warnings = isUsual ? undefined : readUnusual(wanted, [given, ...further], indexed)
  if (wanted.deletion?.of === 'range' && !hasBound(given)) {
    const text = `${wanted.call} takes at least one bound, as in { prefix: 'job:' }. An empty prefix matches every key.`
    throw wanted.deletion.invalid(text)
  }
  if (warnings !== undefined) for (const warn of warnings) warn()
}

/** Leaves out options that are the range again. With further arguments they stay, as a part of those of a callback. */
export const unlessRepeated = (options: unknown, range: unknown, further: readonly unknown[]): unknown =>
  options === range && further.length === 0 ? undefined : options

/** `readSelection` for the options of a read of keys. A number is the index that `map` passes to its callback. */
export function readLookup(wanted: Parameter, given: unknown): void {
  if (typeof given !== 'number') readSelection(wanted, given)
}

/** `readSelection` for a call that checks the names of its options itself. */
export function readFurther(call: string, further: readonly unknown[], invalid?: Deletion['invalid']): void {
  if (further.length > 0)
    readSelection(parameter(call, none, invalid && { of: 'options', invalid }), undefined, further)
}

/** `readSelection` for a query. Its other checks refuse unknown names, but take a Map or a function for an empty object. */
export function readQuery(call: string, query: unknown, further: readonly unknown[]): void {
  readFurther(call, further)
  if (!isOptions(query)) readSelection(parameter(call, ['where', 'range', 'filter', 'orderBy', 'limit']), query)
  const { where } = fieldsOf(query)
  if (isObject(where) && !isOptions(where))
    warnOfOption(call, 'where', () => `${kindOf(where)} as where. Pass an object with the names of indexes`)
}

const selectingNames = [
  ...rangeNames,
  ...['limit', 'reverse', 'eq', 'in', 'where', 'range', 'filter', 'orderBy', 'nearest', 'cursor'],
  ...['snapshot', 'collections', 'keyEncoding', 'valueEncoding']
]

/** Prepares options for a spread, which would drop the conditions that are inherited, or are getters of a class. */
export function withInherited<Options>(options: Options): Options {
  if (!isObject(options) || Object.getPrototypeOf(options) === Object.prototype || !isOptions(options)) return options
  const own: Record<string, unknown> = { ...options }
  for (const name of selectingNames) if (options[name] !== undefined) own[name] = options[name]
  return own as Options
}

/** The cheap path: whether the argument is missing, or a plain object with known names. */
function hasOnly(given: unknown, names: readonly string[]): boolean {
  if (given === undefined) return true
  if (given === null || (given as object).constructor !== Object) return false
  for (const name in given as object) {
    let at = 0
    while (at < names.length && names[at] !== name) at++
    if (at === names.length || (name === 'keys' && isObject((given as Fields)['keys']))) return false
  }
  return true
}

function hasBound(given: unknown): boolean {
  const { gt, gte, lt, lte, prefix } = fieldsOf(given)
  return gt !== undefined || gte !== undefined || lt !== undefined || lte !== undefined || prefix !== undefined
}

/** Whether the value is `{}`. As a range that means everything, unlike one whose bound is undefined by mistake. */
export const isEmptyObject = (value: unknown): boolean =>
  isOptions(value) &&
  Object.getPrototypeOf(Object.getPrototypeOf(value) ?? value) === null &&
  Object.keys(value).length === 0

/** Whether the value can have options. An array, a RegExp or a Map cannot. */
const isOptions = (value: unknown): value is Fields => Object.prototype.toString.call(value) === '[object Object]'

/** Throws the refusal, or returns the warnings, so that a call that is refused gives none. */
function readUnusual(wanted: Parameter, all: readonly unknown[], indexed: Indexed | undefined): (() => void)[] {
  const { call, deletion } = wanted
  const isCallback = (all.length > 2 || (deletion !== undefined && !isRange(deletion))) && endsLikeCallback(all)
  const [given, ...further] = isCallback ? all.slice(0, -2) : all
  const warnings: (() => void)[] = []
  if (isOptions(given)) {
    const members = membersOf(given)
    // A space or an iterator has no field by which it could be refused.
    if (deletion?.of === 'all' && members.hasMethods && wanted.names.every((name) => given[name] === undefined))
      throw deletion.invalid(
        `${call} takes options, not an object of the class ${given.constructor.name}, and has deleted nothing. ${advice.place} ${advice.keys}`
      )
    for (const name of members.names) {
      if (name === 'keys' && deletion === undefined && isObject(given[name]))
        warnings.push(() => warnOfOption(call, name, () => 'a list in the option keys. getMany reads given keys'))
      if (wanted.names.includes(name) || given[name] === undefined) continue
      if (deletion !== undefined) refuseCondition(wanted, name, given, indexed)
      if (deletion !== undefined || !isHarmless(name, given[name]))
        warnings.push(() => warnOfName(call, name, wanted.names))
    }
  } else if (given !== undefined) {
    if (deletion !== undefined && !limitsNothing(deletion, given))
      throw deletion.invalid(
        `${call} takes an object, not ${kindOf(given)}, and has deleted nothing. ${formOf(wanted)}`
      )
    if (given !== null) warnings.push(() => warnOfType(call, kindOf(given), wanted.names))
  }
  for (const other of further) {
    if (isBlank(other) || (isOptions(other) && Object.values(other).every((value) => value === undefined))) continue
    const isIgnorable = ([name, value]: [string, unknown]): boolean =>
      value === undefined ||
      value === fieldsOf(given)[name] ||
      !(adviceIn(wanted, given, name, value, indexed) || (name === 'keyEncoding' && hasBound(given)))
    const isSafe = isOptions(other) ? Object.entries(withInherited(other)).every(isIgnorable) : deletion?.of === 'keys'
    if (deletion !== undefined && !isSafe)
      throw deletion.invalid(`${call} would ignore its last argument, and has deleted nothing. ${inOneObject}`)
    warnings.push(() => warnOfOption(call, ' further', () => `its last argument. ${inOneObject.slice(0, -1)}`))
  }
  return warnings
}

/**
 * Whether a call deletes only what was meant, although it has this value in place of an object. As a callback, `del`
 * gets an index from `Array.from`, or a value from an event.
 */
function limitsNothing({ of }: Deletion, value: unknown): boolean {
  if (of === 'all') return value === true || value === ''
  return of === 'keys' || (of === 'options' && isBlank(value))
}

/** The fields of an object, with the inherited ones and the getters of its class, and whether its class has methods. */
function membersOf(given: Fields): { readonly names: readonly string[]; readonly hasMethods: boolean } {
  const names: string[] = []
  let hasMethods = false
  for (const name in given) names.push(name)
  for (
    let from = Object.getPrototypeOf(given);
    from && Object.getPrototypeOf(from);
    from = Object.getPrototypeOf(from)
  ) {
    for (const [name, { get, value }] of Object.entries(Object.getOwnPropertyDescriptors(from))) {
      if (get !== undefined) names.push(name)
      else if (typeof value === 'function' && name !== 'constructor') hasMethods = true
    }
  }
  return { names, hasMethods }
}

/** As the callback of `map` or `forEach`, a method also gets an index and the array, or a key and its Set, Map or object. */
function endsLikeCallback(all: readonly unknown[]): boolean {
  const key = all.at(-2)
  const collection = all.at(-1)
  if (Array.isArray(collection)) return typeof key === 'number'
  if (isOptions(collection)) return typeof key === 'string' && Object.hasOwn(collection, key)
  return (types.isSet(collection) || types.isMap(collection)) && collection.has(key)
}

const inOneObject = 'Pass the selection and the options in one object.'

const isBlank = (value: unknown): boolean => value === undefined || value === null || typeof value === 'boolean'

function kindOf(value: unknown): string {
  if (value === null) return 'null'
  const kind = typeof value === 'object' ? Object.prototype.toString.call(value).slice(8, -1) : typeof value
  return `${/^[aeio]/i.test(kind) ? 'an' : 'a'} ${kind}`
}

const formOf = ({ deletion, names }: Parameter): string =>
  deletion?.of === 'options' ? `${advice.count} Options: ${names.join(', ')}.` : `${advice.bounds} ${advice.keys}`

function refuseCondition(wanted: Parameter, name: string, given: Fields, indexed: Indexed | undefined): void {
  const { call, names } = wanted
  const { invalid } = wanted.deletion as Deletion
  const found = adviceIn(wanted, given, name, given[name], indexed)
  if (found)
    throw invalid(`${call} has no option '${name}', and has deleted nothing. ${found} Options: ${names.join(', ')}.`)
}

/** `adviceOn` for an option of a call whose selection is `given`. */
function adviceIn(
  { deletion }: Parameter,
  given: unknown,
  name: string,
  value: unknown,
  indexed: Indexed | undefined
): string | undefined {
  // As in { prefix, filter: null } or { prefix, where: {} }.
  const isUnset = selectingNames.includes(name) && name !== 'eq' && (value === null || isEmptyObject(value))
  if (isUnset && hasBound(given) && indexed?.indexes().includes(name) !== true) return undefined
  const found = adviceOn(name, value, isRange(deletion), indexed)
  if (found !== undefined || value === undefined || isHarmless(name, value)) return found
  // Any name may be that of a field. If nothing else limits the deletion, the doubt would cost all entries.
  const isAll = deletion?.of === 'all' && !hasBound(given) && isHarmless('limit', fieldsOf(given)['limit'] ?? -1)
  return isAll ? `${advice.query} clear() deletes everything.` : undefined
}

const advice = {
  bounds:
    "A range is { gt, gte, lt, lte, prefix }, as in deleteRange({ gte: 'a', lt: 'b' }) or clear({ prefix: 'job:' }).",
  query: 'To delete by a condition, read the keys with query({ where, filter }), and pass them to del or batch.',
  keys: 'To delete given keys, call del or batch.',
  count: 'To delete a number of keys, call clear({ prefix, limit, reverse }).',
  guard: 'To delete a key on a condition, call delIf(key, { sequence }) or delIf(key, { value }).',
  place: 'Call the method on the space or transaction whose entries it is to delete.',
  state: 'To see the keys first, or those of a snapshot, read them with keys(range), and pass them to del or batch.'
} as const

/** The words by which the name of a condition is known, in varve and in other stores. */
const conditionWords: readonly (readonly [words: RegExp, advice: string])[] = [
  [
    /^([gl]t[a-z]{0,2}|[gl]e[qt]?|t[gl]e?|greater|less|above|below|upto|till|prefix(es)?|ranges?|bounds?|starts?|ends?|begins?|stop|from|to|until|since|after|before|min|max|lower|upper|between|(in|ex)clusive|base)$/,
    advice.bounds
  ],
  [
    /^(where|filter|predicate|query|select(or)?|match(es)?|pattern|glob|regexp?|like|suffix|contains|index|nearest|order|sort|eq|ne|in|not|and|or|only|except|(in|ex)cludes?|keep|older|newer|expired|tags?|type|collections|equals?|desc(ending)?|direction|backwards?|rank|score|members?|fields?)$/,
    advice.query
  ],
  [/^(limit|count|take|first|last|offset|skip|cursor)$/, advice.count],
  [/^(if|unless|when|conditions?|checks?|expected|version|versionstamp|rev|sequence|absent|values?)$/, advice.guard],
  [/^keys?$/, advice.keys],
  [/^(space|sublevel|namespace|transaction|txn?)$/, advice.place],
  [/^(snapshot|dry|dryrun)$/, advice.state]
]

/** Options of other calls and stores that select nothing. `heads` is the server's option of iterators. */
const harmlessNames =
  /^((key|value)Encoding|f?sync|durab(le|ility)|flush|force|ttl|signal|timeout(Ms)?|(maxW|w)ait(Ms)?|(maxR|r)etries|fillCache|highWaterMark(Bytes)?|batchSize|concurrency|consistency|versions|heads|on(Progress|Done|Complete|Error)|logger|debug|verbose|silent|reason|comment|context|(trace|span|request|correlation)Id)$/

/** The values with which a condition leaves out nothing. */
const neutralValues = new Map<string, readonly unknown[]>([
  ['limit', [-1, Number.POSITIVE_INFINITY]],
  ['offset', [0]],
  ['reverse', [false]],
  ['keys', [true, false]],
  ['values', [true, false]],
  ['collections', [true]],
  ['snapshot', [null, false]],
  ['dryRun', [false]]
])

const isHarmless = (name: string, value: unknown): boolean =>
  harmlessNames.test(name) || neutralValues.get(name)?.includes(value) === true

const wordsOf = (name: string): string[] =>
  name.split(/[^a-zA-Z]+|(?<=[a-z])(?=[A-Z])/).map((word) => word.toLowerCase())

/** Returns the right form if the option looks like a condition. */
function adviceOn(name: string, value: unknown, isInRange: boolean, indexed: Indexed | undefined): string | undefined {
  if (value === undefined) return undefined
  if (indexed?.indexes().includes(name) === true) return advice.query
  if (isHarmless(name, value)) return undefined
  const words = wordsOf(name)
  const known = conditionWords.find(([pattern]) => words.some((word) => pattern.test(word)))
  if (known !== undefined) return known[1]
  const joined = words.join('')
  // Beside given keys, a field such as userId or status is more likely a note for a log.
  if (isInRange && /^(ids?|state|status|age)$/.test(words.at(-1) ?? '')) return advice.query
  if (/^((start|end|min|max|from|to)key|low|high)$/.test(joined)) return advice.bounds
  const meant = ['prefix', 'limit', 'reverse', 'where', 'filter'].find((other) => editsBetween(joined, other) <= 2)
  if (meant !== undefined && meant !== name) return `Did you mean '${meant}'?`
  return isTest(value) ? advice.query : undefined
}

/** Whether the value is a test, or a comparison of a field as in { age: { lt: 18 } }. */
function isTest(value: unknown): boolean {
  const isComparison =
    isOptions(value) && Object.keys(value).some((key) => /^(\$|([gl]te?|eq|ne|in|prefix)$)/.test(key))
  return isComparison || typeof value === 'function' || value instanceof RegExp
}

/**
 * Whether a field of the operation 'del' is data, as from `{ ...user, type: 'del' }`. The words for ranges and queries
 * are common in such fields, for example in lastName, and do not apply to one key.
 */
function isData(name: string, value: unknown): boolean {
  const forOneKey: readonly string[] = [advice.guard, advice.place, advice.state]
  const isGuard = (word: string) => conditionWords.some(([words, its]) => forOneKey.includes(its) && words.test(word))
  return !selectingNames.includes(name) && !isTest(value) && !wordsOf(name).some(isGuard)
}

/** The options of each type of operation. `range` is the parameter for the range of 'deleteRange'. */
export type OperationParameters = Readonly<Record<'put' | 'del' | 'deleteRange' | 'range', Parameter>>

/** `readSelection` for an operation of a batch. One without options costs only the comparisons of its three names. */
export function readOperation(
  operation: { readonly type: string },
  known: OperationParameters,
  indexed?: Indexed
): void {
  const { type } = operation
  if (type === 'deleteRange') readSelection(known.range, (operation as Fields)['range'], none, indexed)
  // The caller refuses an unknown type.
  else if (type !== 'put' && type !== 'del') return
  for (const name in operation) {
    if (name === 'type' || (type === 'deleteRange' ? name === 'range' : name === 'key' || name === 'value')) continue
    const value = (operation as Fields)[name]
    const wanted = known[type]
    if (value === undefined || wanted.names.includes(name)) continue
    // A change of a feed can serve as an operation. Its sequence is no condition.
    const isOfFeed = (name === 'sequence' || name === 'covers') && 'timeMs' in operation
    if (type !== 'put' && !isOfFeed && !(type === 'del' && isData(name, value)))
      refuseCondition(wanted, name, operation, type === 'del' ? undefined : indexed)
    warnOfName(wanted.call, name, wanted.names)
  }
}

/** `readSelection` for the options of a batch, which deletes only if one of its operations does. */
export function readBatchOptions(wanted: Parameter, given: unknown, operations: readonly unknown[]): void {
  if (hasOnly(given, wanted.names)) return
  const deletes = operations.some((operation) => fieldsOf(operation)['type'] !== 'put')
  if (deletes) readSelection(wanted, given)
  else warnOfIgnored(wanted.call, given, wanted.names)
}

/** Bounds as bytes: `start` is inclusive, `end` is exclusive, and null is no bound. */
export interface Bounds {
  readonly start: Uint8Array | null
  readonly end: Uint8Array | null
}

/** Returns the bounds of the keys that meet all parts of a range. */
export function boundsIn<Encoding>(
  { gt, gte, lt, lte, prefix }: { readonly [Name in 'gt' | 'gte' | 'lt' | 'lte' | 'prefix']?: unknown },
  encoding: Encoding,
  keyBytes: (encoding: Encoding, key: unknown) => Uint8Array,
  prefixBytes: (encoding: Encoding, prefix: unknown) => Uint8Array
): Bounds {
  let start = gte === undefined ? null : keyBytes(encoding, gte)
  let end = lt === undefined ? null : keyBytes(encoding, lt)
  if (gt !== undefined) start = later(start, keyAfter(keyBytes(encoding, gt)))
  if (lte !== undefined) end = earlier(end, keyAfter(keyBytes(encoding, lte)))
  if (prefix === undefined) return { start, end }
  const first = prefixBytes(encoding, prefix)
  const last = prefixEnd(first)
  return { start: later(start, first), end: last === undefined ? end : earlier(end, last) }
}

const later = (a: Uint8Array | null, b: Uint8Array): Uint8Array => (a !== null && Buffer.compare(a, b) > 0 ? a : b)
const earlier = (a: Uint8Array | null, b: Uint8Array): Uint8Array => (a !== null && Buffer.compare(a, b) < 0 ? a : b)
