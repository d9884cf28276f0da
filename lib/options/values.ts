// Checks of the value of one option.

import { invalid } from '../base/errors.ts'

export function bytesOption(name: string, value: unknown, fallback: number, least: number, most: number): number {
  if (value === undefined) return fallback
  if (typeof value !== 'number' || !Number.isSafeInteger(value) || value < least || value > most) {
    throw invalid(`${name} must be a whole number from ${least} to ${most}, not ${String(value)}.`)
  }
  return value
}

export function flag(name: string, value: unknown, fallback: boolean): boolean {
  if (value === undefined) return fallback
  if (typeof value !== 'boolean') throw invalid(`${name} must be true or false, not ${String(value)}.`)
  return value
}

/** The bound of a cache. */
export const maxBytesOf = (value: unknown): number =>
  value === Number.POSITIVE_INFINITY
    ? value
    : bytesOption('maxBytes', value, Number.POSITIVE_INFINITY, 1, Number.MAX_SAFE_INTEGER)
