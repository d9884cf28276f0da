// The check of a call's options, for the library, the client and the server: a call refuses what it would ignore.

import { invalid } from './errors.ts'
import type { Fields } from './fields.ts'
import { nearest } from './nearest.ts'

/** `call` begins the message of the error. */
export function checkOptions(call: string, options: unknown, names: readonly string[]): void {
  const fault = faultIn(options, names)
  if (fault !== undefined) throw invalid(`${call} ${fault}.`)
}

/**
 * Says what a call with these names of options would ignore, as the rest of a sentence about the call. An option whose value
 * is undefined asks for nothing, so it may have any name.
 */
export function faultIn(options: unknown, names: readonly string[]): string | undefined {
  if (isPlain(options)) {
    for (const name in options) {
      const fault = faultOfOption(name, options[name], names)
      if (fault !== undefined) return fault
    }
    return undefined
  }
  if (!isOptions(options)) return `takes ${wanted(names)}, not ${kindOf(options)}`
  // An iterator or a collection has no field by which it could be refused.
  if (hasMethods(options) && !names.some((name) => name in options))
    return `takes ${wanted(names)}, not an object of the class ${options.constructor.name}`
  for (const name of namesIn(options)) {
    const fault = faultOfOption(name, options[name], names)
    if (fault !== undefined) return fault
  }
  return undefined
}

/** `faultIn` for one option. */
export function faultOfOption(name: string, value: unknown, names: readonly string[]): string | undefined {
  if (value === undefined) return undefined
  if (!names.includes(name)) return unknownOption(name, names)
  // Calls compare these with `true`, so they would take the 'true' of a query string for false.
  if (value !== true && value && flagNames.has(name)) return `takes true or false as ${name}, not ${kindOf(value)}`
  return undefined
}

export const unknownOption = (name: string, names: readonly string[]): string =>
  `has no option '${name}'${suggestion(name, names)}. ${names.length === 0 ? 'It takes none' : `Options: ${names.join(', ')}`}`

const flagNames = new Set([
  ...['sync', 'reverse', 'keys', 'values', 'collections', 'fillCache'],
  ...['follow', 'repeats', 'approximate', 'dryRun']
])

const wanted = (names: readonly string[]): string =>
  names.length === 0 ? 'no options' : `an object with some of the options ${names.join(', ')}`

const isPlain = (value: unknown): value is Fields => (value as object | null | undefined)?.constructor === Object

/** Whether the value can have options. An array, a RegExp or a Map cannot. */
export const isOptions = (value: unknown): value is Fields =>
  Object.prototype.toString.call(value) === '[object Object]'

/** The names of the fields of an object, with the inherited ones and the getters of its class. */
export function namesIn(options: Fields): string[] {
  const names: string[] = []
  for (const name in options) names.push(name)
  for (const [name, { get }] of classMembersOf(options)) if (get !== undefined) names.push(name)
  return names
}

const hasMethods = (options: Fields): boolean =>
  classMembersOf(options).some(([name, { value }]) => typeof value === 'function' && name !== 'constructor')

function classMembersOf(options: Fields): [string, PropertyDescriptor][] {
  const members: [string, PropertyDescriptor][] = []
  // The last prototype is that of Object, perhaps of another realm.
  for (
    let from = Object.getPrototypeOf(options);
    from && Object.getPrototypeOf(from);
    from = Object.getPrototypeOf(from)
  )
    members.push(...Object.entries(Object.getOwnPropertyDescriptors(from)))
  return members
}

/** Prepares options for a spread, which would drop those that are inherited, or are getters of a class. */
export function withInherited<Options>(options: Options): Options {
  if (!isOptions(options) || Object.getPrototypeOf(options) === Object.prototype) return options
  return Object.fromEntries(namesIn(options).map((name) => [name, options[name]])) as Options
}

export function kindOf(value: unknown): string {
  if (value === null || value === undefined) return String(value)
  const kind = typeof value === 'object' ? Object.prototype.toString.call(value).slice(8, -1) : typeof value
  return `${/^[aeio]/i.test(kind) ? 'an' : 'a'} ${kind}`
}

/** Other stores have these names for a duration. By their spelling, most are closer to `expiresAt`. */
const durationNames = /^(expires?_?(in|after).*|expiration_?ttl|max_?age|time_?to_?live|ex|px)$/i

/** The end of a sentence about an unknown name; empty if no known name is close. */
export function suggestion(name: string, names: readonly string[]): string {
  if (names.includes('ttl') && durationNames.test(name)) return "; did you mean 'ttl', in milliseconds"
  const near = names.find((other) => other.startsWith(name) || name.startsWith(other)) ?? nearest(name, names)
  return near === undefined ? '' : `; did you mean '${near}'`
}
