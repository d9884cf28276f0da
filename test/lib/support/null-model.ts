// A model of queries by field: random records with null, absent and mistyped fields, random queries, and their results
// by a plain filter and sort. It shares no code with the indexes.
import { expect } from 'vitest'
import { drawsOf, randomOf } from '../../support/random.mjs'

type Scalar = null | boolean | number | string
type Row = readonly Scalar[]
type Fields = Record<string, unknown>
type Entry = [string, unknown]
type Bounds = Partial<Record<'gt' | 'gte' | 'lt' | 'lte' | 'prefix' | 'eq', Row>> & { in?: Row[]; missing?: true }

interface Query {
  where: Record<string, Bounds>
  orderBy?: string
  range?: { gte: string; lt: string }
  filter?: (value: unknown, key: string) => boolean
  reverse: boolean
}

/** What a space, a transaction and a client have in common. */
export interface Reads {
  query(query: object): Promise<Entry[]>
  page(query: object): Promise<{ entries: Entry[]; cursor: string | undefined; previous?: string }>
  count(query: object): Promise<number>
  index(name: string): {
    get(key: unknown): Promise<unknown>
    count(range: object): Promise<number>
    iterator(range: object): AsyncIterable<Entry>
  }
}

export interface Writes {
  put(key: string, value: unknown): unknown
  del(key: string): unknown
}

export type Declarations = Record<string, { on: string | string[]; unique?: true; nulls?: true }>

/** Every release from 0.4.0 on can declare these. */
export const plainIndexes: Declarations = {
  a: { on: 'a' },
  b: { on: 'o.b' },
  ab: { on: ['a', 'o.b'] },
  cba: { on: ['c', 'o.b', 'a'] },
  column: { on: ['c'] }
}
export const uniqueIndexes: Declarations = { u: { on: 'u', unique: true }, cu: { on: ['c', 'u'], unique: true } }
export const indexesWithNulls: Declarations = { an: { on: 'a', nulls: true }, abn: { on: ['a', 'o.b'], nulls: true } }
export const uniqueWithNulls: Declarations = { un: { on: 'u', unique: true, nulls: true } }

const scalars: readonly Scalar[] = [0, 1, 1, 2, 18, -1.5, 2 ** 60, '', '9', 'a', 'ab', 'a\ud83c', true, false]
const highest: readonly Scalar[] = ['\uffff', '~']
const types = ['object', 'boolean', 'number', 'string']

const compare = (a: Scalar, b: Scalar): number =>
  types.indexOf(typeof a) - types.indexOf(typeof b) || (a === b ? 0 : (a as number) < (b as number) ? -1 : 1)

const firstDifference = (a: Row, b: Row): number => a.findIndex((one, at) => at < b.length && one !== b[at])

function compareRows(a: Row, b: Row): number {
  const at = firstDifference(a, b)
  return at < 0 ? a.length - b.length : compare(a[at] as Scalar, b[at] as Scalar)
}

const valueAt = (record: unknown, field: string): unknown =>
  field.split('.').reduce((outer, name) => (outer as Fields | null | undefined)?.[name], record) ?? null

const rowsOf = (values: readonly unknown[]): Row[] =>
  values.reduce<Row[]>(
    (rows, value) => {
      const keys = [...new Set([value].flat().filter((one) => typeof one !== 'object'))] as Scalar[]
      return rows.flatMap((row) => (keys.length === 0 ? [null] : keys).map((key) => [...row, key]))
    },
    [[]]
  )

function meets(row: Row, values: readonly unknown[], bounds: Bounds, isSingle: boolean): boolean {
  const { eq, prefix, gt, gte, lt, lte } = bounds
  const begins = (key: Row): boolean => key.every((one, at) => (one === null ? values[at] === null : one === row[at]))
  const within = (bound: Row | undefined, test: (order: number) => boolean): boolean => {
    if (bound === undefined) return true
    const at = firstDifference(row, bound)
    const isSentinel =
      [lt, lte].some((upper) => highest.includes(upper?.[at] as Scalar)) ||
      ((bound === gt || bound === gte) && bound[at] === '')
    const isUntyped = at < 0 || bound[at] === null || (isSentinel && row.length > 1)
    return (isUntyped || typeof row[at] === typeof bound[at]) && test(compareRows(row, bound))
  }
  const [text] = prefix ?? []
  if (Object.keys(bounds).length === 0) return row[0] !== null
  return (
    (eq === undefined || begins(eq)) &&
    (bounds.in?.some(begins) ?? true) &&
    (isSingle && typeof text === 'string'
      ? typeof row[0] === 'string' && row[0].startsWith(text)
      : begins(prefix ?? [])) &&
    within(gt, (order) => order > 0) &&
    within(gte, (order) => order >= 0) &&
    within(lt, (order) => order < 0) &&
    within(lte, (order) => order <= 0)
  )
}

export class NullModel {
  readonly records = new Map<string, unknown>()
  /** Whether an `orderBy` that stands alone selects the entries that have the field, as on a server. */
  isMixed = false
  indexes: Declarations
  readonly #draws: ReturnType<typeof drawsOf>
  readonly #keyCount: number

  constructor(seed: number, indexes: Declarations, keyCount = 400) {
    this.#draws = drawsOf(randomOf(seed))
    this.indexes = indexes
    this.#keyCount = keyCount
  }

  #key(): string {
    return `k${this.#draws.below(this.#keyCount)}`
  }

  #field(): unknown {
    const { below, oneOf } = this.#draws
    if (below(4) === 0) return oneOf([null, null, undefined, undefined, { x: 1 }, []])
    return below(10) === 0 ? [oneOf(scalars), oneOf(scalars)] : oneOf(scalars)
  }

  #record(key: string): unknown {
    const { below, oneOf } = this.#draws
    if (below(30) === 0) return oneOf([7, 'text', {}])
    const o = below(8) === 0 ? oneOf([null, undefined, 5]) : { b: this.#field() }
    const u = oneOf([null, undefined, {}, key, Number(key.slice(1))])
    return JSON.parse(JSON.stringify({ a: this.#field(), o, c: oneOf([1, 1, 2, 'a', null, undefined]), u }))
  }

  async write(target: Writes, count: number): Promise<void> {
    const writes = Array.from({ length: count }, () => {
      const key = this.#key()
      if (this.#draws.below(8) > 0) return target.put(key, this.records.set(key, this.#record(key)).get(key))
      this.records.delete(key)
      return target.del(key)
    })
    await Promise.all(writes)
  }

  #fieldsOf(name: string): string[] {
    return [this.indexes[name]?.on ?? []].flat()
  }

  #isSingle(name: string): boolean {
    return typeof this.indexes[name]?.on === 'string'
  }

  #bounds(name: string): Bounds {
    const { below, oneOf } = this.#draws
    const fields = this.#fieldsOf(name)
    const isSingle = this.#isSingle(name)
    const stored = (): Row => {
      const record = this.records.get(this.#key())
      return oneOf(rowsOf(fields.map((field) => valueAt(record, field))))
    }
    const base = stored()
    const part = (): Row => base.slice(0, isSingle ? 1 : below(fields.length + 1))
    const bound = (): Row => {
      const row = below(4) === 0 ? stored() : part()
      const last = oneOf(isSingle ? scalars : [...scalars, null, ...highest])
      return row.length === 0 ? row : [...row.slice(0, -1), below(2) === 0 ? (row.at(-1) ?? last) : last]
    }
    const prefix = (): Row => part().map((one) => (one === 'a\ud83c' && isSingle ? 'a' : one))
    return oneOf<() => Bounds>([
      () => ({}),
      () => ({ eq: base }),
      () => ({ in: [base, stored(), stored()] }),
      () => ({ in: [base, stored()], gte: bound() }),
      () => ({ prefix: prefix() }),
      () => ({ prefix: isSingle ? prefix() : base.slice(0, 1) }),
      () => ({ prefix: prefix(), [oneOf(['gt', 'gte', 'lt', 'lte'])]: bound() }),
      () => ({ [oneOf(['gt', 'gte', 'lt', 'lte'])]: bound() }),
      () => ({ [oneOf(['gt', 'gte'])]: bound(), [oneOf(['lt', 'lte'])]: bound() })
    ])()
  }

  #query(): Query {
    const { below, oneOf } = this.#draws
    const names = Object.keys(this.indexes)
    const query: Query = { where: {}, reverse: below(2) === 0 }
    for (let left = oneOf([0, 1, 1, 1, 2]); left > 0; left--) {
      const name = oneOf(names)
      query.where[name] = below(12) === 0 ? { missing: true } : this.#bounds(name)
    }
    const orderBy = oneOf([undefined, oneOf(names), oneOf(names), Object.keys(query.where)[0]])
    if (orderBy !== undefined && query.where[orderBy]?.missing !== true) query.orderBy = orderBy
    if (below(6) === 0) query.range = { gte: this.#key(), lt: 'k8' }
    if (below(6) === 0) query.filter = (_, key) => !key.endsWith('1')
    return query
  }

  /** The condition as a program writes it. */
  #written(name: string, { missing, ...bounds }: Bounds): object {
    const keyOf = (row: Row): unknown => (this.#isSingle(name) ? row[0] : row)
    const parts = Object.entries(bounds).map(([part, key]) => [
      part,
      part === 'in' ? (key as Row[]).map(keyOf) : keyOf(key as Row)
    ])
    return missing ? { missing } : Object.fromEntries(parts)
  }

  #rowsIn(name: string, record: unknown, bounds: Bounds | undefined): Row[] {
    const values = this.#fieldsOf(name).map((field) => valueAt(record, field))
    const rows = rowsOf(values)
    if (bounds?.missing) return rows.filter((row) => row.includes(null))
    return rows.filter((row) => bounds === undefined || meets(row, values, bounds, this.#isSingle(name)))
  }

  /** With `eachRow`, an entry appears once for each of its keys in the order. */
  #expected({ where, orderBy, range, filter, reverse }: Query, eachRow = false): string[] {
    const sign = reverse ? -1 : 1
    const isAlone = this.isMixed && Object.keys(where).length === 0 && (range ?? filter) === undefined
    const ranked = [...this.records].flatMap(([key, record]): Row[] => {
      if (filter?.(record, key) === false || (range !== undefined && (key < range.gte || key >= range.lt))) return []
      if (Object.entries(where).some(([name, bounds]) => this.#rowsIn(name, record, bounds).length === 0)) return []
      const rows = orderBy === undefined ? [[]] : this.#rowsIn(orderBy, record, isAlone ? {} : where[orderBy])
      rows.sort((a, b) => sign * compareRows(a, b))
      return rows.slice(0, eachRow ? undefined : 1).map((row) => [...row, key])
    })
    return ranked.sort((a, b) => sign * compareRows(a, b)).map((row) => row.at(-1) as string)
  }

  /** Compares random queries, pages, counts and reads of an index with the model. */
  async check(reads: Reads, count: number): Promise<void> {
    for (let left = count; left > 0; left--) {
      await this.#checkQuery(reads, this.#query())
      if (left % 3 === 0) await this.#checkIndex(reads, this.#draws.oneOf(Object.keys(this.indexes)))
    }
  }

  async #checkQuery(reads: Reads, query: Query): Promise<void> {
    const { below, oneOf } = this.#draws
    const expected = this.#expected(query)
    const conditions = Object.entries(query.where).map(([name, bounds]) => {
      const written = this.#written(name, bounds)
      return [name, 'eq' in written ? written.eq : written]
    })
    const asked = { ...query, where: Object.fromEntries(conditions) }
    const text = JSON.stringify({ ...asked, filter: query.filter && true })
    const keysOf = (entries: Entry[]): string[] => entries.map(([key]) => key)
    const limit = oneOf([1, 5, 40, 1_000])
    expect(keysOf(await reads.query({ ...asked, limit })), `${text} ${limit}`).toEqual(expected.slice(0, limit))
    if (below(3) === 0) expect(await reads.count(asked), text).toBe(expected.length)
    if (below(4) > 0) return
    const size = Math.max(3, Math.ceil(expected.length / 7))
    let cursor: string | undefined
    for (let at = 0; at === 0 || cursor !== undefined; at += size) {
      const page = await reads.page({ ...asked, limit: size, cursor })
      expect(keysOf(page.entries), `${text} from ${at}`).toEqual(expected.slice(at, at + size))
      expect(page.cursor === undefined, text).toBe(at + size >= expected.length)
      cursor = page.cursor
      if (at === 0 || below(2) === 0) continue
      const before = await reads.page({ ...asked, limit: size, cursor: page.previous })
      expect(keysOf(before.entries), `${text} before ${at}`).toEqual(expected.slice(at - size, at))
    }
  }

  async #checkIndex(reads: Reads, name: string): Promise<void> {
    const bounds = this.#bounds(name)
    const query = { where: { [name]: bounds }, orderBy: name, reverse: this.#draws.below(2) === 0 }
    const range = this.#written(name, bounds)
    const text = JSON.stringify([name, range, query.reverse])
    const keys: string[] = []
    for await (const [key] of reads.index(name).iterator({ ...range, reverse: query.reverse })) keys.push(key)
    expect(keys, text).toEqual(this.#expected(query, true))
    expect(await reads.index(name).count(range), text).toBe(new Set(keys).size)
    if (!('eq' in range)) return
    const first = keys.at(query.reverse ? -1 : 0)
    const lookup = reads.index(name).get(range.eq)
    if (name in { ...uniqueIndexes, ...uniqueWithNulls } && [range.eq].flat().includes(null))
      await expect(lookup, text).rejects.toThrow('takes no null')
    else expect(await lookup, text).toEqual(first && this.records.get(first))
  }

  /** Alternates writes and checks. */
  async run(target: Writes, reads: Reads, rounds: number, afterWrites?: () => unknown): Promise<void> {
    for (let round = 0; round < rounds; round++) {
      await this.write(target, this.records.size === 0 ? 2 * this.#keyCount : this.#draws.oneOf([1, 5, 60]))
      await afterWrites?.()
      await this.check(reads, 15)
    }
  }
}
