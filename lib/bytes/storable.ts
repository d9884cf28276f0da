// Finds what 'json' and 'msgpack' would lose of a value, and refuses it with the path of its field.
//
// Every put runs this walk, so plain data takes the first branches and allocates nothing. Where a part has to be
// converted, only the objects on the way to it are copied. Objects are recognised by their tags, because `instanceof`
// fails for those of another realm, as under Jest.

import { types } from 'node:util'

type Fields = Record<string | number, unknown>
type Step = string | number
/** The objects on the way to a value, from `untrackedDepth` on. */
type Ancestors = Set<object> | undefined
/** 'json', or for 'msgpack' the test whether the program has told msgpackr how to store an object. */
type Target = 'json' | { hasExtension(value: object): boolean }

/** Is thrown inside the walk. Each level adds its step on the way out. */
class Loss {
  /** From the innermost step to the outermost. */
  readonly steps: Step[] = []
  readonly what: string
  readonly cure: string

  constructor(what: string, cure: string) {
    this.what = what
    this.cure = cure
  }
}

/** The walk looks for cycles only from this depth on, which ordinary values do not reach. */
const untrackedDepth = 32
const shownStepsMax = 12
/** A test may replace the global by a function that always returns the same date. */
const { Date: RealDate } = globalThis

/**
 * Returns what to give to `JSON.stringify` or msgpackr in place of the value. That is usually the value itself.
 * `refusal` makes the error.
 */
export function storable(value: unknown, target: Target, refusal: (message: string) => Error): unknown {
  const isJson = target === 'json'
  if (isJson && typeof value === 'object' && value !== null && isPlainJson(value, untrackedDepth)) return value
  try {
    const result = isKeptPrimitive(value, isJson) ? value : walk(value, '', target, 0, undefined)
    if (result === undefined) throw new Loss('undefined', 'Store null, or delete the key.')
    return result
  } catch (error) {
    if (!(error instanceof Loss)) throw error
    const place = error.steps.length === 0 ? 'The value' : `The field ${pathOf(error.steps.reverse())} of the value`
    const encoding = isJson ? 'json' : 'msgpack'
    throw refusal(`${place} is ${error.what}, which the encoding '${encoding}' cannot keep. ${error.cure}`)
  }
}

/** The usual case of 'json', in half the time of `walk`. With false, that has to decide. */
function isPlainJson(value: object, depthLeft: number): boolean {
  if (depthLeft === 0) return false
  if (Array.isArray(value)) {
    if ('toJSON' in value) return false
    for (let at = 0; at < value.length; at++) if (!isPlainJsonPart(value[at], depthLeft)) return false
    return true
  }
  // The rows of some drivers have no prototype.
  if (value.constructor !== Object && value.constructor !== undefined) return false
  let isEmpty = true
  for (const name in value) {
    if (!isPlainJsonPart((value as Fields)[name], depthLeft)) return false
    isEmpty = false
  }
  return !isEmpty || isPlain(value as Fields)
}

function isPlainJsonPart(part: unknown, depthLeft: number): boolean {
  if (typeof part === 'string') return true
  if (typeof part === 'number') return Number.isFinite(part)
  if (typeof part === 'object') return part === null || isPlainJson(part, depthLeft - 1)
  return typeof part === 'boolean' || part === undefined
}

function pathOf(steps: readonly Step[]): string {
  const shown = steps.slice(0, shownStepsMax).map((step, at) => {
    if (typeof step === 'number') return `[${step}]`
    if (!/^[A-Za-z_$][\w$]{0,99}$/.test(step)) return `[${JSON.stringify(step.slice(0, 100))}]`
    return at === 0 ? step : `.${step}`
  })
  return shown.join('') + (steps.length > shownStepsMax ? '…' : '')
}

function isKeptPrimitive(value: unknown, isJson: boolean): boolean {
  if (typeof value === 'string') return isJson || value.isWellFormed()
  if (typeof value === 'number') return !isJson || Number.isFinite(value)
  return typeof value === 'boolean' || value === null
}

/** `step` is the name or index of the value in its parent. REQUIRES: it is no primitive that is kept. */
function walk(given: unknown, step: Step, target: Target, depth: number, above: Ancestors): unknown {
  let value = given as Fields
  if (!isPlain(value)) {
    if (hasExtension(given, target)) return given
    const other = substituteOf(given, step, target, depth)
    if (typeof other !== 'object' || other === null || isEncodedWhole(other) || hasExtension(other, target))
      return other
    value = other as Fields
  }
  const ancestors = depth < untrackedDepth ? undefined : withAncestor(above, given as object)
  const result = Array.isArray(value)
    ? walkItems(value, target, depth + 1, ancestors)
    : walkFields(value, target, depth + 1, ancestors)
  ancestors?.delete(given as object)
  return result
}

const hasExtension = (value: unknown, target: Target): boolean =>
  target !== 'json' && typeof value === 'object' && value !== null && target.hasExtension(value)

// The constructor of some iterators is Object too, as of those of `events.on` and of a ReadableStream.
const isPlain = (value: Fields): boolean =>
  typeof value === 'object' &&
  value['toJSON'] === undefined &&
  (Array.isArray(value)
    ? value.constructor === Array
    : value.constructor === Object && typeof value['next'] !== 'function')

function withAncestor(above: Ancestors, value: object): Set<object> {
  if (above?.has(value) === true) throw new Loss('part of a cycle', 'Store an id in place of the reference.')
  return (above ?? new Set<object>()).add(value)
}

function walkItems(items: unknown[], target: Target, depth: number, above: Ancestors): unknown[] {
  const isJson = target === 'json'
  let result = items
  let at = 0
  try {
    for (; at < items.length; at++) {
      const item = items[at]
      if (isKeptPrimitive(item, isJson)) continue
      const kept = walk(item, at, target, depth, above)
      if (kept === undefined && !isJson) throw new Loss('undefined', 'Store null.')
      if (kept === item) continue
      if (result === items) result = Array.from(items)
      result[at] = kept
    }
  } catch (error) {
    throw withStep(error, at)
  }
  return result
}

function walkFields(fields: Fields, target: Target, depth: number, above: Ancestors): Fields {
  const isJson = target === 'json'
  let result = fields
  for (const name in fields) {
    // biome-ignore lint/suspicious/noPrototypeBuiltins: V8 removes this form of the test from a for-in loop.
    if (!Object.prototype.hasOwnProperty.call(fields, name)) continue
    const field = fields[name]
    if (!isJson) checkName(name)
    if (isKeptPrimitive(field, isJson)) continue
    let kept: unknown
    try {
      kept = walk(field, name, target, depth, above)
    } catch (error) {
      throw withStep(error, name)
    }
    if (kept === field && (isJson || kept !== undefined)) continue
    if (result === fields) result = { ...fields }
    if (kept === undefined) delete result[name]
    else result[name] = kept
  }
  return result
}

function withStep(error: unknown, step: Step): unknown {
  if (error instanceof Loss) error.steps.push(step)
  return error
}

function checkName(name: string): void {
  if (name === '__proto__' || !name.isWellFormed())
    throw new Loss(`an object with a field named ${JSON.stringify(name)}`, "Rename the field, or use 'json'.")
}

const tagOf = (value: unknown): string => Object.prototype.toString.call(value).slice(8, -1)

/** Whether the encoder has a form of its own for a result of `substituteOf`. */
const isEncodedWhole = (value: object): boolean => types.isDate(value) || ArrayBuffer.isView(value)

/** Returns a primitive, a date or bytes that the encoder keeps, or else an array or object that has to be walked. */
function substituteOf(given: unknown, step: Step, target: Target, depth: number): unknown {
  if (given === undefined) return given
  const isJson = target === 'json'
  const { toJSON } = given as Fields
  if (toJSON === RealDate.prototype.toJSON && given instanceof RealDate && !Number.isNaN(given.getTime())) return given
  // msgpackr has forms for dates and bytes. The `toJSON` of a Buffer loses nothing, and its result is long.
  const isWhole = Buffer.isBuffer(given) || (types.isDate(given) && hasToJsonOfDate(given))
  const value =
    typeof toJSON !== 'function' || isWhole || (!isJson && typeof given === 'bigint')
      ? given
      : toJSON.call(given, String(step))
  if (typeof value !== 'object' || value === null)
    return primitiveOf(value, isJson && typeof step === 'string' && depth > 0, isJson)
  if (hasExtension(value, target)) return value
  const other = Array.isArray(value) ? value : objectOf(value, isJson)
  if (other !== value || typeof (value as Fields)['toJSON'] !== 'function' || isEncodedWhole(value)) return other
  // The encoder must not call the `toJSON` of a result of `toJSON`.
  if (Array.isArray(value)) return Array.from(value)
  const { toJSON: _, ...fields } = value as Fields
  return fields
}

/** False for a subclass that replaces the method. */
function hasToJsonOfDate(date: Date): boolean {
  let owner: object | null = date
  while (owner !== null && !Object.hasOwn(owner, 'toJSON')) owner = Object.getPrototypeOf(owner)
  return owner === null || Object.hasOwn(owner, 'getTime')
}

/** `mayVanish`: it is a field of an object in JSON. */
function primitiveOf(value: unknown, mayVanish: boolean, isJson: boolean): unknown {
  if (value === undefined || isKeptPrimitive(value, isJson)) return value
  if (typeof value === 'number') throw new Loss(String(value), "Store a finite number or null, or use 'msgpack'.")
  if (typeof value === 'string')
    throw new Loss('a string with a lone surrogate', "Store its toWellFormed(), or use 'json'.")
  if (typeof value === 'bigint') {
    const isSmall = value >= -(2n ** 53n) && value <= 2n ** 53n
    if (!isJson && !isSmall && value >= -(2n ** 63n) && value < 2n ** 64n) return value
    throw new Loss(`the bigint ${value}`, `Store it as a ${isSmall ? 'number or a ' : ''}string.`)
  }
  if (mayVanish) return undefined
  throw new Loss(`a ${typeof value}`, 'Store only data.')
}

const asArray = 'Store its elements in an array.'
const asFields = 'Store what you need of it in a plain object.'
const cures = new Map([
  ['Map', 'Store Object.fromEntries(map) or [...map].'],
  ['Set', 'Store [...set].'],
  ['Error', 'Store its message, or its fields in a plain object.'],
  ['Promise', 'Await it first.'],
  ['RegExp', 'Store its source and flags.'],
  ['WeakMap', asFields],
  ['WeakSet', asFields]
])

/** Converts or refuses the built-in objects whose content is not in their fields. Others stay as they are. */
function objectOf(value: object, isJson: boolean): unknown {
  if (types.isDate(value)) {
    const ms = value.getTime()
    if (isJson && Number.isNaN(ms)) throw new Loss('an invalid Date', 'Store a valid one, or null.')
    // msgpackr recognises only the dates of this realm.
    return (isJson || value instanceof Object) && hasToJsonOfDate(value) ? value : new RealDate(ms)
  }
  const tag = tagOf(value)
  if (ArrayBuffer.isView(value) || tag.endsWith('ArrayBuffer')) return bytesOf(value as ArrayBuffer, tag, isJson)
  if (['Number', 'String', 'Boolean', 'BigInt'].includes(tag)) return primitiveOf(value.valueOf(), false, isJson)
  const { then, next } = value as Fields
  const kind = value instanceof Error ? 'Error' : typeof then === 'function' ? 'Promise' : tag
  const cure = cures.get(kind)
  if (cure !== undefined) throw new Loss(named(kind), cure)
  const isIterable = Symbol.iterator in value || Symbol.asyncIterator in value
  if (isIterable && typeof next === 'function') throw new Loss('an iterator', asArray)
  if (hasFields(value)) return value
  // Such as Headers, Blob or WeakRef.
  if (tag !== 'Object' || isIterable)
    throw new Loss(named(tag === 'Object' ? 'iterable' : tag), isIterable ? asArray : asFields)
  if (hasGetters(Object.getPrototypeOf(value)))
    throw new Loss('an object that has only getters', `${asFields.slice(0, -1)}, or give its class a method toJSON.`)
  return value
}

function hasFields(value: object): boolean {
  for (const name in value) if (Object.hasOwn(value, name)) return true
  return false
}

/** The last prototype is that of Object, whose getter is `__proto__`. */
const hasGetters = (prototype: object | null): boolean =>
  prototype !== null &&
  Object.getPrototypeOf(prototype) !== null &&
  (Object.values(Object.getOwnPropertyDescriptors(prototype)).some(({ get }) => get !== undefined) ||
    hasGetters(Object.getPrototypeOf(prototype)))

function bytesOf(value: ArrayBuffer | ArrayBufferView, tag: string, isJson: boolean): unknown {
  if (Buffer.isBuffer(value)) return value
  const hasNumbers = ArrayBuffer.isView(value) && tag !== 'DataView'
  if (isJson) {
    if (hasNumbers) return Array.from(value as Uint8Array)
    throw new Loss(named(tag), "Store a typed array, or use 'msgpack' or 'buffer'.")
  }
  if (hasNumbers && !tag.startsWith('Uint8'))
    throw new Loss(named(tag), 'Store Array.from(numbers), or a Buffer of its bytes.')
  return ArrayBuffer.isView(value) ? Buffer.from(value.buffer, value.byteOffset, value.byteLength) : Buffer.from(value)
}

const named = (kind: string): string => `${/^[aeio]/i.test(kind) ? 'an' : 'a'} ${kind}`
