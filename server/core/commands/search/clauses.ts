// Parses the parts of a query that cannot nest: tags, ranges, circles and the clauses on vectors.
import { withoutEscapes } from '../../../../lib/internal/indexes.ts'
import type { Steps } from '../base/keyspace.ts'
import { metersOfUnits } from '../geo/values.ts'
import { searchLimits } from './limits.ts'
import type { Scanner } from './scanner.ts'
import type { Bound, FieldName, ParsedQuery, Pattern, QueryNode } from './syntax.ts'

export const quoted: RegExp = /"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'/sy
export const wildcardStart: RegExp = /w'/y
/** It ends before the white space that is not escaped. */
const plainTag = /(?:[ \t-\r]*(?:[^ \t-\r|{}\\]|\\.))+/sy
/** A parameter or a quoted text, or the star before one. */
const literalStart = /\*?(?:\$\w|["'])/y
const circleStart = /(?:[^\s\],(]+[\s,]+){3}[^\s\]]/y

export const refuseWildcard = (scanner: Scanner): never =>
  scanner.unsupported("w'…'", 'varve has only the wildcard *. Write it without quotes')

export function patternOf(scanner: Scanner, text: string): Pattern {
  if (!text.includes('*')) return [withoutEscapes(text)]
  const parts: string[] = []
  let start = 0
  for (let at = 0; at < text.length; at += text[at] === '\\' ? 2 : 1) {
    if (text[at] !== '*') continue
    if (parts.length > 0) scanner.countTerms()
    parts.push(text.slice(start, at))
    start = at + 1
  }
  return [...parts, text.slice(start)].map(withoutEscapes)
}

/** A parameter or a quoted text. A star counts only directly before or behind it. */
export function literalPattern(scanner: Scanner): Pattern {
  const before = scanner.take('*') ? [''] : []
  const text = scanner.textParameter() ?? withoutEscapes((scanner.match(quoted) ?? scanner.fail()).slice(1, -1))
  const isPrefix = scanner.text[scanner.at] === '*' && scanner.take('*')
  return isPrefix ? [...before, text, ''] : [...before, text]
}

function tag(scanner: Scanner): Pattern {
  if (scanner.sees(literalStart)) return literalPattern(scanner)
  if (scanner.sees(wildcardStart)) refuseWildcard(scanner)
  return patternOf(scanner, scanner.match(plainTag) ?? scanner.fail())
}

/** { tag | tag … } */
export function* tagList(scanner: Scanner, field: FieldName): Steps<QueryNode> {
  scanner.expect('{')
  const tags = [tag(scanner)]
  while (scanner.take('|')) {
    scanner.countTerms()
    tags.push(tag(scanner))
    if (scanner.endsSlice()) yield
  }
  scanner.expect('}')
  return { kind: 'tags', field, tags }
}

const bound = (scanner: Scanner): Bound => ({ isExclusive: scanner.take('('), value: scanner.number() })

/** [min max], [number], [longitude latitude radius unit] or [VECTOR_RANGE radius $vector] */
export function bracketed(scanner: Scanner, field: FieldName): QueryNode {
  scanner.expect('[')
  if (scanner.match(/VECTOR_RANGE\b/iy) !== undefined) {
    const [radius, vector] = [scanner.number(0), scanner.parameter() ?? scanner.fail()]
    scanner.expect(']')
    return { kind: 'vector-range', field, radius, vector, alias: aliasInAttributes(scanner) }
  }
  if (scanner.sees(circleStart)) return circle(scanner, field)
  const min = bound(scanner)
  scanner.take(',')
  const max = scanner.peek() === ']' && !min.isExclusive ? min : bound(scanner)
  scanner.expect(']')
  return { kind: 'range', field, min, max }
}

function circle(scanner: Scanner, field: FieldName): QueryNode {
  const center = { longitude: scanner.number(-180, 180), latitude: scanner.number(-90, 90) }
  const radius = scanner.number(0)
  scanner.peek()
  const { at } = scanner
  const unit = metersOfUnits.get(scanner.value().toUpperCase()) ?? scanner.fail('Expected m, km, ft or mi', at)
  scanner.expect(']')
  return { kind: 'circle', field, center, meters: radius * unit }
}

/** An operator such as `>=`, and a number. */
export function comparison(scanner: Scanner, field: FieldName): QueryNode {
  const operator = scanner.match(/[=!]=|[<>]=?/y) ?? scanner.fail()
  const given = { value: scanner.number(), isExclusive: operator.length === 1 }
  const min = operator[0] === '<' ? { value: Number.NEGATIVE_INFINITY, isExclusive: false } : given
  const max = operator[0] === '>' ? { value: Number.POSITIVE_INFINITY, isExclusive: false } : given
  const range: QueryNode = { kind: 'range', field, min, max }
  return operator === '!=' ? { kind: 'not', operand: range } : range
}

/** These tune an approximate search, so they have no effect. */
const tuning = /(?:EF_RUNTIME|EPSILON|HYBRID_POLICY|BATCH_SIZE|SHARD_K_RATIO)\b/iy
export const attributesStart: RegExp = /=>\s*\{/y

/** Reads the name of an option of a vector clause. Returns whether it names the distance. */
function isAliasOption(scanner: Scanner): boolean {
  scanner.countTerms()
  if (scanner.match(tuning) !== undefined) return false
  return scanner.match(/(?:YIELD_DISTANCE_)?AS\b/iy) !== undefined || scanner.fail()
}

/** =>{$name: value; …}, if that comes next. */
function aliasInAttributes(scanner: Scanner): string | undefined {
  if (scanner.match(attributesStart) === undefined) return undefined
  let alias: string | undefined
  while (!scanner.take('}')) {
    scanner.expect('$')
    const isAlias = isAliasOption(scanner)
    scanner.expect(':')
    const value = scanner.value()
    if (isAlias) alias = value
    scanner.take(';')
  }
  return alias
}

/** [KNN count @field $vector [AS name]] */
export function knnClause(scanner: Scanner): ParsedQuery['knn'] {
  scanner.expect('[')
  if (scanner.match(/KNN\s+/iy) === undefined) scanner.fail()
  const { at } = scanner
  const count = scanner.number(0, searchLimits.neighbours)
  if (!Number.isInteger(count)) scanner.fail('Expected a whole number', at)
  scanner.expect('@')
  const [field, vector] = [scanner.field(), scanner.parameter() ?? scanner.fail()]
  let alias: string | undefined
  while (!scanner.take(']')) {
    const [isAlias, value] = [isAliasOption(scanner), scanner.value()]
    if (isAlias) alias = value
  }
  return { count, field, vector, alias: aliasInAttributes(scanner) ?? alias }
}
