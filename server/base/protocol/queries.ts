// What the server, varve/client and the command line share about VARVE.INDEX and VARVE.QUERY (docs/server/indexes.md):
// their limits, their operators, and index keys as text.
import { types } from 'node:util'
import { fieldsOf, invalid, messageOf, parseMarked, unmarked, writtenIntegerOf } from '../../../lib/internal/base.ts'

export const queryLimits = {
  /** Of all arguments of a request. */
  bytesMax: 2 ** 20,
  declarationBytesMax: 16 * 2 ** 10,
  columnsMax: 64,
  argumentsMax: 1_024,
  /** In all lists of IN. */
  listedKeysMax: 5_000,
  /** The elements of all JSON arrays of a request. */
  elementsMax: 65_536,
  /** As in the encoding 'ordered', and one for the list of IN. */
  depthMax: 65,
  /** Of a hash that is returned. */
  hashFieldsMax: 16_384,
  /** The connection measures a whole reply in one turn of the event loop. */
  pageEntriesMax: 1_000,
  /** A page ends with the entry that reaches this size. */
  pageBytes: 4 * 2 ** 20
} as const

export const defaultPageEntries = 100

/** The operators of WHERE, by their names in the library. These names are accepted too. */
export const operators = {
  eq: '=',
  gt: '>',
  gte: '>=',
  lt: '<',
  lte: '<=',
  prefix: 'PREFIX',
  in: 'IN',
  missing: 'MISSING'
} as const
export type Operator = keyof typeof operators

const scalar = /^(true|false|null|-?(0|[1-9]\d*)(\.\d+)?([eE][+-]?\d+)?)$/

/**
 * A text that looks like JSON has to be JSON. Any other text is a string. With `keepsDigits`, an integer is a bigint if
 * a number would be written with other digits.
 */
export function parseIndexKey(text: string, keepsDigits = false): unknown {
  if (!/^["[{]/.test(text) && !scalar.test(text)) return text
  try {
    const json: unknown = JSON.parse(text)
    return revived(keepsDigits && /\d{16}/.test(text) ? parseMarked(text) : json, 0)
  } catch (error) {
    throw error instanceof SyntaxError ? invalid(`It begins like JSON, but is not: ${messageOf(error)}.`) : error
  }
}

function revived(json: unknown, depth: number): unknown {
  if (typeof json !== 'object' || json === null) {
    const value = unmarked(json)
    return typeof value === 'bigint' && writtenIntegerOf(Number(value)) === value ? Number(value) : value
  }
  if (Array.isArray(json)) return nested(json, depth, revived)
  const { base64, date } = fieldsOf(json)
  if (typeof base64 === 'string') return Buffer.from(base64, 'base64')
  if (typeof date === 'string') return new Date(date)
  throw invalid('An object is no index key, except {"base64": "…"} for bytes and {"date": "…"}.')
}

/** The inverse of `parseIndexKey`. */
export function indexKeyText(key: unknown, depth = 0): string {
  if (typeof key === 'string' || typeof key === 'boolean' || key === null) return JSON.stringify(key)
  if (typeof key === 'bigint') return String(key)
  if (typeof key === 'number' && !Number.isNaN(key)) return String(key).replace('Infinity', '1e999')
  if (Array.isArray(key)) return `[${nested(key, depth, indexKeyText).join(',')}]`
  if (types.isUint8Array(key)) return JSON.stringify({ base64: Buffer.from(key).toString('base64') })
  if (types.isDate(key) && !Number.isNaN(key.getTime())) return JSON.stringify({ date: key })
  const given = types.isDate(key) ? 'an invalid Date' : typeof key === 'number' ? 'NaN' : `of the type ${typeof key}`
  throw invalid(`An index key is a boolean, number, string, bytes, Date or an array of them. This one is ${given}.`)
}

function nested<Item>(items: unknown[], depth: number, convert: (item: unknown, depth: number) => Item): Item[] {
  if (depth === queryLimits.depthMax) throw invalid(`An index key is nested ${depth - 1} arrays deep at most.`)
  return [...items].map((item) => convert(item, depth + 1))
}
