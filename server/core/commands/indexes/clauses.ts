// Parses the clauses of VARVE.QUERY, VARVE.COUNT and VARVE.EXPLAIN into a query of the library.
import type { Arguments } from '../../../base/protocol/description.ts'
import { type Operator, operators, queryLimits } from '../../../base/protocol/queries.ts'
import { refuseAbove, Words } from './words.ts'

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
  listedKeys: number
}

const operatorNames = Object.keys(operators) as Operator[]
const operatorWords = new Map<string, Operator>([
  ...operatorNames.map((name) => [operators[name], name] as const),
  ...operatorNames.map((name) => [name.toUpperCase(), name] as const)
])

function parseCondition(words: Words, clauses: Clauses): void {
  const { where } = clauses.query
  const name = words.text('the name of an index')
  const operator = words.oneOf(operatorWords, 'an operator')
  const range = where[name] ?? {}
  if (operator in range) words.fail('The index has a condition with this operator already. IN takes several keys.')
  const value = words.value('an index key')
  if (operator === 'in') {
    if (!Array.isArray(value)) words.fail('IN takes a JSON array, such as ["a","b"].')
    clauses.listedKeys += value.length
    refuseAbove(queryLimits.listedKeysMax, clauses.listedKeys, 'index keys in lists')
  }
  range[operator] = value
  where[name] = range
}

type Parser = (words: Words, clauses: Clauses) => void

const boundParser =
  (bound: 'gte' | 'lt' | 'prefix'): Parser =>
  (words, { query }) => {
    const key = words.bytes('a key')
    if (key.length > 0) query.range = { ...query.range, [bound]: key }
  }

const parsers = new Map(
  Object.entries<Parser>({
    WHERE: parseCondition,
    AND: parseCondition,
    FROM: boundParser('gte'),
    TO: boundParser('lt'),
    PREFIX: boundParser('prefix'),
    ORDERBY(words, clauses) {
      clauses.query.orderBy = words.text('the name of an index')
      clauses.eachTerm = words.takes('EACH')
    },
    REV(_, { query }) {
      query.reverse = true
    },
    NEAREST(words, { query }) {
      query.nearest = {
        index: words.text('the name of an index'),
        vector: words.value('a vector'),
        ...(words.takes('WITHIN') && { distanceMax: words.value('a distance') })
      }
    },
    LIMIT(words, { query }) {
      query.limit = words.integer(0)
    },
    CURSOR(words, { query }) {
      query.cursor = words.text('a cursor')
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
  const words = new Words(args)
  // An index may have the name __proto__.
  const query = { where: Object.create(null) }
  const clauses: Clauses = { query, eachTerm: false, hasValues: true, hasCursors: false, listedKeys: 0 }
  while (!words.isAtEnd) words.oneOf(parsers, 'a clause')(words, clauses)
  return clauses
}

export function usedIndexes(args: Arguments): string[] {
  const { where, orderBy, nearest } = parseClauses(args).query
  return [...Object.keys(where), orderBy, nearest?.index].filter((name) => name !== undefined)
}
