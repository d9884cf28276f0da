// Random documents and queries, and the results that a full scan gives for them.
import type { drawsOf } from '../../support/random.mjs'

export type Draws = ReturnType<typeof drawsOf>
export const keyOf = (i: number): string => String(i).padStart(7, '0')

export const fields = ['city', 'age', 'joined', 'tags'] as const
type Field = (typeof fields)[number]
export type Row = [key: string, value: Record<Field, number[]>]
export interface Asked {
  readonly where: Partial<Record<Field, number | { gte?: number; lt?: number } | { in: number[] }>>
  readonly range: { gte: string }
  readonly orderBy?: Field
  readonly reverse: boolean
  readonly limit: number
}

/** The result of a query, and the entries that each plan with one index or none has to read. */
export function model(
  rows: readonly Row[],
  { where, range, orderBy, reverse, limit }: Asked
): { result: Row[]; costs: number[] } {
  const hits = ([, value]: Row, field: Field, wanted = where[field]): number[] =>
    value[field].filter((one) => {
      if (typeof wanted !== 'object') return one === (wanted ?? one)
      return 'in' in wanted ? wanted.in.includes(one) : one >= (wanted.gte ?? one) && one < (wanted.lt ?? Infinity)
    })
  const isEquality = (field: Field | undefined): boolean => field === undefined || typeof where[field] === 'number'
  const used = fields.filter((field) => field in where || field === orderBy)
  const inRange = rows.filter(([key]) => key >= range.gte)
  const matches = new Set(inRange.filter((row) => used.every((field) => hits(row, field).length > 0)))
  const scan = (field: Field | undefined): Row[] => {
    const pairs = (isEquality(field) ? inRange : rows).flatMap((row) =>
      (field ? hits(row, field) : [0]).map((one) => ({ one, row }))
    )
    const sorted = pairs.sort((a, b) => a.one - b.one).map(({ row }) => row)
    return reverse ? sorted.reverse() : sorted
  }
  const result = [...new Set(scan(orderBy))].filter((row) => matches.has(row)).slice(0, limit)
  const costs = [undefined, ...used].map((field) => {
    const stopsEarly = result.length === limit && (field === orderBy || (isEquality(field) && isEquality(orderBy)))
    return stopsEarly ? scan(field).indexOf(result.at(-1) as Row) + 1 : scan(field).length
  })
  return { result, costs }
}

// The fields are skewed, depend on each other and on the keys, and have any number of index keys.
export function rowOf({ below }: Draws, i: number, count: number): Row {
  const city = below(1 + below(4))
  const tags = [...new Set([below(3), below(10), below(10)].slice(below(4)))]
  return [keyOf(i), { city: [city], age: [city * 10 + below(20)], joined: [Math.floor((i * 50) / count)], tags }]
}

export function queryOf({ below, oneOf }: Draws, rows: readonly Row[]): Asked {
  const conditions = fields
    .filter(() => below(2) === 0)
    .map((field) => {
      const gte = oneOf(rows)[1][field][0] ?? 99
      return [field, oneOf([gte, gte, { gte, lt: gte + below(30) }, { in: [gte + 1 + below(5), gte] }])]
    })
  const range = { gte: below(4) === 0 ? oneOf(rows)[0] : '' }
  const orderBy = below(2) === 0 ? oneOf(fields) : undefined
  return {
    // test/lib/support/null-model.ts has the orders that include entries without a key.
    where: { ...(orderBy && { [orderBy]: {} }), ...Object.fromEntries(conditions) },
    range,
    ...(orderBy && { orderBy }),
    reverse: below(2) === 0,
    limit: oneOf([0, 1, 3, 10, 50, Number.POSITIVE_INFINITY])
  }
}
