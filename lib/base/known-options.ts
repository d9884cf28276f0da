// Checks the names of a call's options. Most calls refuse an unknown one. The writes of keys have always accepted any, so
// they only warn. selection.ts has the rules for the calls that select entries.

import { invalid } from './errors.ts'
import { nearest } from './nearest.ts'

/** `what` begins the message of the error. */
export function checkOptions(what: string, options: object, names: readonly string[]): void {
  if (Object.prototype.toString.call(options) !== '[object Object]') {
    throw invalid(`${what} takes an object with some of: ${names.join(', ')}.`)
  }
  const unknown = Object.keys(options).find((name) => !names.includes(name))
  if (unknown !== undefined)
    throw invalid(`${what} has no option '${unknown}'${ttlSuggestion(unknown, names)}. Options: ${names.join(', ')}.`)
}

/** Other stores have these names for a duration. By their spelling, most are closer to `expiresAt`. */
const durationNames = /^(expires?_?(in|after).*|expiration_?ttl|max_?age|time_?to_?live|ex|px)$/i

/** `suggestion` for the name of a duration; empty for other names. */
export const ttlSuggestion = (name: string, names: readonly string[]): string =>
  names.includes('ttl') && durationNames.test(name) ? "; did you mean 'ttl', in milliseconds" : ''

/** The end of a sentence about an unknown name; empty if no known name is close. */
export function suggestion(name: string, names: readonly string[]): string {
  const near = names.find((other) => other.startsWith(name) || name.startsWith(other)) ?? nearest(name, names)
  return ttlSuggestion(name, names) || (near === undefined ? '' : `; did you mean '${near}'`)
}

/** For each call, the options that were reported. */
export const warned = new Map<string, Set<string>>()
/** A program may pass its data as options, with ever new names. */
const warningsPerCallMax = 16

/** Emits a process warning, unless this option of this call has had one. */
export function warnOnce(call: string, option: string, type: string, sentence: () => string): void {
  const options = warned.get(call) ?? new Set()
  if (options.has(option) || options.size === warningsPerCallMax) return
  warned.set(call, options.add(option))
  process.emitWarning(`varve: ${sentence()}.`, type)
}

/** `rest` continues the sentence. */
export function warnOfOption(call: string, option: string, rest: () => string): void {
  warnOnce(call, option, 'IgnoredOptionWarning', () => `${call} ignores ${rest()}`)
}

export function warnOfName(call: string, name: string, names: readonly string[]): void {
  warnOfOption(call, name, () => `the option '${name}'${suggestion(name, names)}. Options: ${names.join(', ')}`)
}

export function warnOfType(call: string, kind: string, names: readonly string[]): void {
  warnOfOption(call, '', () => `${kind} in place of its options. Pass an object with some of: ${names.join(', ')}`)
}

export function warnOfIgnored(call: string, options: unknown, names: readonly string[]): void {
  if (typeof options === 'object') {
    for (const name in options)
      if (!names.includes(name) && options[name as keyof object] !== undefined) warnOfName(call, name, names)
  } else if (options !== undefined) warnOfType(call, `a ${typeof options}`, names)
}
