// Parses the clauses of VARVE.QUERY, VARVE.COUNT and VARVE.EXPLAIN into a query of the library.
import type { Arguments } from '../../../base/protocol/description.ts'
import { type Operator, operators, queryLimits } from '../../../base/protocol/queries.ts'
import type { ArgumentReader } from '../base/argument-reader.ts'
import { readerOf, readInteger, readText, readValue, readWord, refuseAbove, refuseLast } from './words.ts'

export const clausesUsage =
  '[WHERE index operator value ...] [FROM key] [TO key] [PREFIX key] [ORDERBY index [EACH]] [REV] ' +
  '[NEAREST index vector [WITHIN distance]] [LIMIT n] [CURSOR cursor] [KEYS] [WITHCURSORS]'

export interface Clauses {
  readonly query: {
    readonly where: Record<string, Partial<Record<Operator, unknown>>>
    range?: { gte?: Buffer; lt?: Buffer; prefix?: Buffer }
    orderBy?: string
    reverse?: boolean
    limit?: number
    cursor?: string
    nearest?: { readonly index: string; readonly vector: unknown; readonly distanceMax?: unknown }
  }
  /** An entry appears once for each of its keys in the index of the order. */
  eachTerm: boolean
  hasValues: boolean
  hasCursors: boolean
  /** The number of keys in the lists of IN, and of elements in all JSON values. Both are limited. */
  listedKeys: number
  elements: number
}

const operatorNames = Object.keys(operators) as Operator[]
const operatorWords = new Map<string, Operator>([
  ...operatorNames.map((name) => [operators[name], name] as const),
  ...operatorNames.map((name) => [name.toUpperCase(), name] as const)
])

function parseCondition(reader: ArgumentReader, clauses: Clauses): void {
  const { where } = clauses.query
  const name = readText(reader, 'the name of an index')
  const operator = readWord(reader, operatorWords, 'an operator')
  const range = where[name] ?? {}
  if (operator in range)
    refuseLast(reader, 'The index has a condition with this operator already. IN takes several keys.')
  const value = readValue(reader, 'an index key', clauses)
  if (operator === 'in') {
    if (!Array.isArray(value)) refuseLast(reader, 'IN takes a JSON array, such as ["a","b"].')
    clauses.listedKeys += value.length
    refuseAbove(queryLimits.listedKeysMax, clauses.listedKeys, 'index keys in lists')
  }
  range[operator] = value
  where[name] = range
}

type Parser = (reader: ArgumentReader, clauses: Clauses) => void

const boundParser =
  (bound: 'gte' | 'lt' | 'prefix'): Parser =>
  (reader, { query }) => {
    const key = reader.bytes('a key')
    if (key.length > 0) query.range = { ...query.range, [bound]: key }
  }

const parsers = new Map(
  Object.entries<Parser>({
    WHERE: parseCondition,
    AND: parseCondition,
    FROM: boundParser('gte'),
    TO: boundParser('lt'),
    PREFIX: boundParser('prefix'),
    ORDERBY(reader, clauses) {
      clauses.query.orderBy = readText(reader, 'the name of an index')
      clauses.eachTerm = reader.take('EACH') !== undefined
    },
    REV(_, { query }) {
      query.reverse = true
    },
    NEAREST(reader, clauses) {
      clauses.query.nearest = {
        index: readText(reader, 'the name of an index'),
        vector: readValue(reader, 'a vector', clauses),
        ...(reader.take('WITHIN') !== undefined && { distanceMax: readValue(reader, 'a distance', clauses) })
      }
    },
    LIMIT(reader, { query }) {
      query.limit = readInteger(reader, 0)
    },
    CURSOR(reader, { query }) {
      query.cursor = readText(reader, 'a cursor')
    },
    KEYS(_, clauses) {
      clauses.hasValues = false
    },
    WITHCURSORS(_, clauses) {
      clauses.hasCursors = true
    }
  })
)

export function parseClauses(args: Arguments): Clauses {
  const reader = readerOf(args)
  // An index may have the name __proto__.
  const query = { where: Object.create(null) }
  const clauses: Clauses = { query, eachTerm: false, hasValues: true, hasCursors: false, listedKeys: 0, elements: 0 }
  while (!reader.isAtEnd) readWord(reader, parsers, 'a clause')(reader, clauses)
  return clauses
}

export function usedIndexes(args: Arguments): string[] {
  const { where, orderBy, nearest } = parseClauses(args).query
  return [...Object.keys(where), orderBy, nearest?.index].filter((name) => name !== undefined)
}
