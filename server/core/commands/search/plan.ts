// Turns the request of FT.SEARCH into a query for the planner.
import { type Attribute, type Order, type PlannedQuery, termOf } from '../../../../lib/internal/indexes.ts'
import type { Keyspace, Steps } from '../base/keyspace.ts'
import { fail } from './errors.ts'
import type { SearchIndex } from './search-index.ts'
import type { SearchRequest } from './search-options.ts'
import type { NodeOf, QueryNode, VectorClause } from './syntax.ts'
import { nothing, type Target, Translator } from './translator.ts'

export interface Plan {
  readonly query: PlannedQuery
  readonly distances: Translator['distances']
  /** Set if `sortsNeighbours`. */
  readonly laterOrder: Attribute | undefined
}

const distanceNameOf = ({ alias, field }: VectorClause): string => alias ?? `__${field.name}_score`

const isNearestFirst = ({ options }: SearchRequest, name: string | undefined): boolean =>
  options.sortBy === undefined || (options.sortBy === name && !options.isDescending)

/** Whether the result of KNN gets another order. That is possible only once the neighbours of all shards are merged. */
export const sortsNeighbours = (request: SearchRequest): boolean =>
  request.query.knn !== undefined && !isNearestFirst(request, distanceNameOf(request.query.knn))

const conjunctsOf = (node: QueryNode): readonly QueryNode[] => (node.kind === 'and' ? node.operands : [node])

/** A range that the scan of vectors can answer. Any other is tested on the documents. */
const scannedRangeOf = (request: SearchRequest): NodeOf<'vector-range'> | undefined =>
  conjunctsOf(request.query.filter).find(
    (node): node is NodeOf<'vector-range'> => node.kind === 'vector-range' && isNearestFirst(request, node.alias)
  )

/** @see Query.part for `isWhole` */
export function* planOf(db: Keyspace, index: SearchIndex, request: SearchRequest, isWhole: boolean): Steps<Plan> {
  const { options } = request
  const { knn } = request.query
  let { filter } = request.query
  const translator = new Translator(index, options, db.collections)
  const range = knn === undefined ? scannedRangeOf(request) : undefined
  let nearest: PlannedQuery['nearest']
  if (knn !== undefined) nearest = { ...scanOf(index, translator.targetOf(knn, distanceNameOf(knn))), count: knn.count }
  else if (range !== undefined) {
    nearest = {
      ...scanOf(index, translator.targetOf(range)),
      count: Number.POSITIVE_INFINITY,
      distanceMax: range.radius
    }
    filter = { kind: 'and', operands: conjunctsOf(filter).map((node) => (node === range ? { kind: 'all' } : node)) }
  }
  const where = (yield* translator.predicateOf(filter)) ?? nothing
  yield* translator.expandPrefixes()
  const { distances } = translator
  const order = options.sortBy === undefined ? undefined : orderOf(index, options.sortBy, distances)
  const sortsLater = sortsNeighbours(request)
  const offset = isWhole && !sortsLater ? options.offset : 0
  const query: PlannedQuery = {
    where: where === index.all ? undefined : where,
    all: index.all,
    acceptsKey: db.indexes.acceptsKey,
    order: nearest === undefined ? order : undefined,
    reverse: nearest === undefined && options.isDescending,
    offset,
    limit: sortsLater ? knn?.count : options.offset - offset + options.limit,
    wantsTotal: options.wantsTotal,
    nearest
  }
  return { query, distances, laterOrder: sortsLater ? order?.attribute : undefined }
}

const scanOf = ({ stored }: SearchIndex, { field, vector }: Target) => ({
  index: stored,
  attribute: field.attribute,
  vector
})

function orderOf({ stored, compiled }: SearchIndex, name: string, distances: Plan['distances']): Order {
  const field = compiled.fields.get(name)
  if (field?.declared.type === 'VECTOR') fail(`Cannot sort by the vector \`${name}\`. Sort by its distance`)
  const attribute = field?.order ?? distanceAttribute(name, distances)
  return { index: stored, attribute, includesMissing: true, isUnindexed: !field?.stored.includes(attribute) }
}

function distanceAttribute(name: string, distances: Plan['distances']): Attribute {
  const [, target] =
    distances.find(([other]) => other === name) ?? fail(`Property \`${name}\` not loaded nor in schema`)
  const { prefix, expiryOf } = target.field.order
  const termsOf: Attribute['termsOf'] = (document) => {
    const distance = target.distanceTo(document) ?? Number.NaN
    return new Set(Number.isNaN(distance) ? [] : [prefix + termOf(distance)])
  }
  return { name, prefix, termsOf, expiryOf }
}
