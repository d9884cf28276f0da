// FT.EXPLAIN index query [options] shows the parsed query in the style of Redis, and then the plan of each shard. The
// planner decides while it reads, so the query runs.
import { explain, lossyTextOf } from '../../../../lib/internal/indexes.ts'
import { textValue } from '../../../base/protocol/reply.ts'
import { readsAllKeys } from '../../auth/access.ts'
import type { Command } from '../base/command.ts'
import type { Keyspace, Steps } from '../base/keyspace.ts'
import { type Part, planWithheld, queryCommand, type Ranked } from '../base/queries.ts'
import { findIndex, noSuchIndex, shortened, usedIndexes } from './common.ts'
import type { Bound, FieldName, ParsedQuery, QueryNode, TextNode } from './parser.ts'
import { planOf, type SearchRequest, searchRequestOf } from './search.ts'

const shown = ({ name }: FieldName): string => `@${shortened(name)}`
const scopeOf = ({ fields }: TextNode): string => (fields === undefined ? '' : `${fields.map(shown).join('|')}:`)
const signOf = ({ isExclusive }: Bound): string => (isExclusive ? '<' : '<=')
const valueOfBound = ({ value }: Bound): string => String(value).replace('Infinity', 'inf')

const block = (title: string, nodes: readonly QueryNode[], indent: string): string =>
  `${nodes.reduce((text, node) => `${text}\n${indent}  ${textOf(node, `${indent}  `)}`, `${title} {`)}\n${indent}}`

function textOf(node: QueryNode, indent: string): string {
  switch (node.kind) {
    case 'all':
      return '<WILDCARD>'
    case 'and':
    case 'or':
      return block(node.kind === 'and' ? 'INTERSECT' : 'UNION', node.operands, indent)
    case 'not':
      return block('NOT', [node.operand], indent)
    case 'tags':
      return `TAG:${shown(node.field)} {${node.tags.map((tag) => lossyTextOf(tag.join('*'))).join(' | ')}}`
    case 'range':
      return `NUMERIC {${valueOfBound(node.min)} ${signOf(node.min)} ${shown(node.field)} ${signOf(node.max)} ${valueOfBound(node.max)}}`
    case 'circle':
      return `GEO:${shown(node.field)} {${node.center.longitude},${node.center.latitude} --> ${node.meters} m}`
    case 'vector-range':
      return `VECTOR_RANGE:${shown(node.field)} {${node.radius}}`
    case 'phrase':
      return scopeOf(node) + (node.words.length === 1 ? node.words[0] : `EXACT {${node.words.join(' ')}}`)
    case 'pattern':
      return scopeOf(node) + node.pattern.join('*')
    case 'fuzzy':
      return `${scopeOf(node)}FUZZY {${node.word}}`
  }
}

const treeOf = ({ filter, knn }: ParsedQuery): string =>
  knn === undefined ? textOf(filter, '') : block(`KNN ${knn.count} ${shown(knn.field)}`, [filter], '')

function* part(db: Keyspace, request: SearchRequest, isWhole: boolean): Steps<Part<Ranked, string>> {
  const index = (yield* findIndex(db, request.options.index)) ?? noSuchIndex(request.options.index)
  const { query } = yield* planOf(db, index, request, isWhole)
  // The planner chooses by all documents, so even the number of the user's own that it reads depends on the others.
  if (!readsAllKeys(db.caller.access)) return { rows: [], summary: '' }
  const { reason, entriesRead } = yield* explain(index.reader, query)
  return { rows: [], summary: `Plan: ${reason} Documents read: ${entriesRead}.\n` }
}

export const ftExplain: Command = {
  name: 'FT.EXPLAIN',
  arity: -3,
  flags: ['read'],
  group: 'search',
  summary: 'How a query is parsed, and the plan with which it runs. It takes the options of FT.SEARCH.',
  usage: 'index query [DIALECT dialect]',
  ...queryCommand({
    parse: searchRequestOf,
    usedIndexes,
    part,
    reply(parts, { query }) {
      const plans = parts.map(({ summary }) => summary).join('')
      return textValue(`${treeOf(query)}\n${plans || `${planWithheld}\n`}`)
    }
  })
}
