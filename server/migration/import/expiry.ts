// Reads when an entry expires: from a field `expiresAt` with a time, or `ttl` with a duration.
import type { Reading, TimeUnit } from './entry.ts'

/** What a field says about the expiry of its entry. */
export type ExpiryField = 'time' | 'ttl' | 'ttl-seconds' | 'ttl-milliseconds'

interface Wrong {
  readonly wrong: string
}

const names: Readonly<Record<string, ExpiryField>> = {
  expiresat: 'time',
  expireat: 'time',
  expires: 'time',
  expire: 'time',
  expiry: 'time',
  ttl: 'ttl',
  ttlseconds: 'ttl-seconds',
  ttls: 'ttl-seconds',
  ttlmilliseconds: 'ttl-milliseconds',
  ttlms: 'ttl-milliseconds',
  pttl: 'ttl-milliseconds'
}

/** Undefined if a field of this name does not concern the expiry. Case, spaces, hyphens and underscores are ignored. */
export const expiryFieldOf = (name: string): ExpiryField | undefined => {
  const plain = name.toLowerCase().replace(/[\s_-]/g, '')
  return Object.hasOwn(names, plain) ? names[plain] : undefined
}

const iso = /^\d{4}-\d\d-\d\d[T ]\d\d:\d\d(:\d\d(\.\d+)?)?\s?(Z|[+-]\d\d:?\d\d)$/i

/**
 * Returns the time of expiry in milliseconds since 1970; undefined if the entry does not expire; or what is wrong with
 * the text, as the clause of an error message.
 */
export function expiryOf(
  field: ExpiryField,
  name: string,
  given: string,
  reading: Pick<Reading, 'ttlUnit' | 'timeUnit' | 'isJsonLines' | 'nowMs' | 'report'>
): number | undefined | Wrong {
  const { ttlUnit, nowMs } = reading
  const text = plainDigits(given)
  if (scientific.test(text))
    return { wrong: `"${name}" is the rounded number ${text}: save the column with all its digits` }
  // -1 is the answer of Redis to TTL and EXPIRETIME for keys that do not expire.
  if (text === '' || text === '-1') return undefined
  if (field === 'time') {
    const date = iso.test(text) ? Date.parse(`${text.slice(0, 10)}T${text.slice(11).replace(' ', '')}`) : Number.NaN
    if (!Number.isNaN(date)) return date
    if (!isWhole(text)) {
      return {
        wrong: `"${name}" must be whole milliseconds since 1970. Times like 2030-01-31T12:00:00Z are read, too`
      }
    }
    return timeOf(name, Number(text), reading)
  }
  if (!isWhole(text)) return { wrong: `"${name}" must be a whole number` }
  const unit = field === 'ttl' ? ttlUnit : field === 'ttl-seconds' ? 'seconds' : 'milliseconds'
  if (unit === undefined) {
    return {
      wrong: `"${name}" may be in seconds or milliseconds: choose with --ttl-unit seconds or --ttl-unit milliseconds`
    }
  }
  return storable(name, nowMs + inMilliseconds(Number(text), unit))
}

const dayMs = 86_400_000

/**
 * Reads a number as a time since 1970. A wrong guess gives a time in the past, which deletes the key. So the unit is
 * recognised only for the years 2001 to 2286, which have 10 digits in seconds and 13 in milliseconds.
 */
function timeOf(
  name: string,
  number: number,
  { timeUnit, isJsonLines, report }: Pick<Reading, 'timeUnit' | 'isJsonLines' | 'report'>
): number | Wrong {
  if (timeUnit !== undefined) return storable(name, inMilliseconds(number, timeUnit))
  const digits = String(number).length
  if (digits === 13) return number
  // Durations of 12 to 115 days have 10 digits in milliseconds.
  if (digits === 10 && number % dayMs !== 0) {
    report.assume(`The times in "${name}" are seconds since 1970.`)
    return number * 1000
  }
  // JSON lines define this field as milliseconds, so programs write a small number for an entry that has expired.
  if (digits < 8 && name === 'expiresAt' && isJsonLines === true) {
    report.assume(`Small numbers in "${name}" are milliseconds since 1970 and remove their keys; call a duration ttl.`)
    return number
  }
  // An export writes milliseconds up to 2^53 - 1 under this name.
  if (digits > 13 && name === 'expiresAt') {
    report.assume(
      `Times in "${name}" are read as milliseconds, which puts some after the year 2286; --time-unit names another unit.`
    )
    return number
  }
  return {
    wrong:
      `"${name}" is ${number}, whose meaning is not clear: for a time since 1970, choose with --time-unit seconds, ` +
      'milliseconds or microseconds; call a duration ttl; write a date like 2030-01-31T12:00:00Z'
  }
}

function inMilliseconds(number: number, unit: TimeUnit): number {
  if (unit === 'microseconds') return Math.ceil(number / 1000)
  return unit === 'seconds' ? number * 1000 : number
}

const storable = (name: string, time: number): number | Wrong =>
  Number.isSafeInteger(time) ? time : { wrong: `"${name}" gives a time after the year 287396: check its unit` }

const scientific = /^(\d)(?:[.,](\d+))?E\+?(\d\d?)$/i

/** Spreadsheets and pandas write whole numbers as 60.0 or 1.20E+02. 1.000 stays as it is: it may mean a thousand. */
function plainDigits(text: string): string {
  const [, first, others = '', exponent] = scientific.exec(text) ?? []
  return others.length === Number(exponent) ? `${first}${others}` : text.replace(/^(-?\d+)\.00?$/, '$1')
}

const isWhole = (text: string): boolean =>
  /^\d{1,16}$/.test(text) && Number.isSafeInteger(Number(text)) && Number(text) > 0
