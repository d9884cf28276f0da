// FT.SEARCH index query [options] returns the number of matches and a page of them. The arguments become a request, and
// the request a query for the planner. Each shard reads its part, and the reply merges the parts.

import { bytesOf } from '../../../../lib/internal/base.ts'
import { fetched, repeat } from '../../../../lib/internal/collections.ts'
import {
  type Attribute,
  type CompiledSchema,
  type Document,
  type HashDocument,
  type Order,
  type PlannedQuery,
  runQuery,
  termOf
} from '../../../../lib/internal/indexes.ts'
import { JsonError, type JsonPath, Meter, parseDocument, stringBytesOf } from '../../../../lib/internal/json.ts'
import { headOf } from '../../../base/protocol/chunks.ts'
import { type Arguments, argument, wordOf } from '../../../base/protocol/description.ts'
import { HeldItems, itemsReply } from '../../../base/protocol/held-items.ts'
import { arrayReply, integerReply, type Reply, simpleReply, valueReply } from '../../../base/protocol/reply.ts'
import type { ArgumentReader } from '../base/argument-reader.ts'
import type { Caller } from '../base/caller.ts'
import type { Command } from '../base/command.ts'
import type { Keyspace, Steps } from '../base/keyspace.ts'
import { mergedRows, type Part, queryCommand, type Ranked } from '../base/queries.ts'
import {
  checkLanguage,
  fail,
  findIndex,
  nameOf,
  noSuchIndex,
  pathOf,
  readerOf,
  readInteger,
  readName,
  readNested,
  refuseOption,
  type SearchIndex,
  searchLimits,
  shortened,
  usedIndexes
} from './common.ts'
import { type NodeOf, type ParsedQuery, parseQuery, type QueryNode, type VectorClause } from './parser.ts'
import { nothing, type Target, Translator } from './translator.ts'

interface Returned {
  readonly identifier: string
  readonly name: string
}

interface SearchOptions {
  readonly index: string
  readonly text: string
  readonly bytes: Buffer
  dialect: number
  /** In upper case. */
  language: string
  parameters: ReadonlyMap<string, Buffer> | undefined
  offset: number
  limit: number
  wantsTotal: boolean
  wantsContent: boolean
  /** Undefined: the whole document. */
  returned: readonly Returned[] | undefined
  sortBy: string | undefined
  isDescending: boolean
}

export interface SearchRequest {
  readonly options: Readonly<SearchOptions>
  readonly query: ParsedQuery
}

/** Parses the arguments of FT.SEARCH and FT.EXPLAIN. */
export function* searchRequestOf(args: Arguments): Steps<SearchRequest> {
  const text = argument(args, 1)
  if (text.length > searchLimits.queryBytes) fail(`The query has more than ${searchLimits.queryBytes} bytes`)
  const options: SearchOptions = {
    index: nameOf(argument(args, 0)),
    text: text.toString(),
    bytes: text,
    dialect: 1,
    language: '',
    parameters: undefined,
    offset: 0,
    limit: 10,
    wantsTotal: true,
    wantsContent: true,
    returned: undefined,
    sortBy: undefined,
    isDescending: false
  }
  for (const reader = readerOf(args, 2); !reader.isAtEnd;) readOption(reader, options)
  const query = yield* parseQuery(options)
  if (options.language !== '' && searchesWords(query.filter)) checkLanguage(options.language)
  return { options, query }
}

function searchesWords(node: QueryNode): boolean {
  if (node.kind === 'and' || node.kind === 'or') return node.operands.some(searchesWords)
  return node.kind === 'not' ? searchesWords(node.operand) : 'fields' in node
}

function readOption(reader: ArgumentReader, options: SearchOptions): void {
  const option = reader.option()
  switch (option) {
    case 'LIMIT':
      options.offset = readInteger(reader, 0, searchLimits.results)
      options.limit = readInteger(reader, 0, searchLimits.results)
      break
    case 'DIALECT':
      options.dialect = readInteger(reader, 1, 4)
      break
    case 'SORTBY':
      options.sortBy = readName(reader).replace(/^@/, '')
      options.isDescending = reader.take('ASC', 'DESC') === 'DESC'
      break
    case 'RETURN':
      options.returned = returnedOf(readNested(reader))
      options.wantsContent &&= options.returned.length > 0
      break
    case 'NOCONTENT':
      options.wantsContent = false
      break
    case 'PARAMS':
      options.parameters = parametersOf(readNested(reader, 2 * searchLimits.terms))
      break
    case 'WITHCOUNT':
    case 'WITHOUTCOUNT':
      options.wantsTotal = option === 'WITHCOUNT'
      break
    case 'LANGUAGE':
      options.language = wordOf(reader.bytes())
      break
    // These have no effect: there is no stemming, and there are no partial results.
    case 'VERBATIM':
      break
    case 'TIMEOUT':
      reader.bytes()
      break
    default:
      refuseOption('FT.SEARCH', option)
  }
}

function returnedOf(reader: ArgumentReader): Returned[] {
  const byName = new Map<string, Returned>()
  while (!reader.isAtEnd) {
    const identifier = readName(reader)
    const name = reader.take('AS') === undefined ? identifier : readName(reader)
    byName.set(name, { identifier, name })
  }
  return [...byName.values()]
}

function parametersOf(reader: ArgumentReader): Map<string, Buffer> {
  const parameters = new Map<string, Buffer>()
  while (!reader.isAtEnd) {
    const name = readName(reader)
    if (parameters.has(name)) fail(`Duplicate parameter \`${name}\``)
    parameters.set(name, reader.bytes())
  }
  return parameters
}

interface Plan {
  readonly query: PlannedQuery
  readonly distances: Translator['distances']
  /** Set if `sortsNeighbours`. */
  readonly laterOrder: Attribute | undefined
}

const distanceNameOf = ({ alias, field }: VectorClause): string => alias ?? `__${field.name}_score`

const isNearestFirst = ({ options }: SearchRequest, name: string | undefined): boolean =>
  options.sortBy === undefined || (options.sortBy === name && !options.isDescending)

/** Whether the result of KNN gets another order. That is possible only once the neighbours of all shards are merged. */
const sortsNeighbours = (request: SearchRequest): boolean =>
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

/** An item of RETURN that is read from the document. */
interface Column {
  readonly name: Buffer
  readonly identifier: string
  readonly path: JsonPath | undefined
}

const root = Buffer.from('$')
const fieldsPerStep = 256
/** The memory of a name and a value besides their bytes. */
const fieldOverheadBytes = 200

function checkReplyBytes(bytes: number): void {
  if (bytes > searchLimits.replyBytes)
    fail(`The reply has more than ${searchLimits.replyBytes} bytes. Use a smaller LIMIT, or RETURN fewer fields`)
}

/** Reads the fields of each document for the reply. */
class Content {
  readonly #db: Keyspace
  readonly #distances: Translator['distances']
  /** Undefined: the whole document. */
  readonly #columns: readonly Column[] | undefined
  /** From dialect 3 on, a path returns an array of all its matches. */
  readonly #wantsArrays: boolean
  #bytes = 0

  static *create(
    db: Keyspace,
    { fields, schema }: CompiledSchema,
    { returned, dialect }: SearchRequest['options'],
    distances: Translator['distances']
  ): Steps<Content> {
    if (returned === undefined) return new Content(db, dialect, distances, undefined)
    const returnedDistances: Translator['distances'] = []
    const columns: Column[] = []
    for (const { identifier, name } of returned) {
      const distance = distances.find(([other]) => other === identifier)
      if (distance !== undefined) {
        returnedDistances.push([name, distance[1]])
        continue
      }
      const field = fields.get(identifier)
      const path = field?.path ?? (schema.on === 'json' && identifier[0] === '$' ? pathOf(identifier) : undefined)
      columns.push({ name: Buffer.from(name), identifier: field?.declared.identifier ?? identifier, path })
      db.collections.spend(path === field?.path ? 1 : 10 + identifier.length)
      if (db.isSliceOver) yield
    }
    return new Content(db, dialect, returnedDistances, columns)
  }

  private constructor(
    db: Keyspace,
    dialect: number,
    distances: Translator['distances'],
    columns: readonly Column[] | undefined
  ) {
    this.#db = db
    this.#wantsArrays = dialect >= 3
    this.#distances = distances
    this.#columns = columns
  }

  /** Names and values in turn. */
  *of(document: Document): Steps<Buffer[]> {
    const store = this.#db.collections
    const fields: Buffer[] = []
    for (const [name, { distanceTo }] of this.#distances) {
      const distance = yield* fetched(store, () => distanceTo(document))
      if (distance !== undefined)
        this.#add(fields, Buffer.from(name), Buffer.from(String(Number(distance.toPrecision(12)))))
    }
    if (this.#columns === undefined) {
      if (document.kind === 'hash') yield* this.#addHash(fields, document as HashDocument)
      else this.#add(fields, root, this.#wantsArrays ? arrayOf([document.bytes]) : document.bytes)
    } else if (document.kind === 'hash') {
      for (const { name, identifier } of this.#columns) {
        this.#add(fields, name, (yield* fetched(store, () => document.field(identifier)))?.value)
        if (store.isSliceOver) yield
      }
    } else yield* this.#addPaths(fields, document, this.#columns)
    return fields
  }

  #add(fields: Buffer[], name: Buffer, value: Buffer | undefined): void {
    this.#db.collections.spend(1 + ((value?.length ?? 0) >>> 11))
    if (value === undefined) return
    this.#bytes += name.length + value.length + fieldOverheadBytes
    checkReplyBytes(this.#bytes)
    fields.push(name, value)
  }

  #addHash(fields: Buffer[], document: HashDocument): Steps<void> {
    let cursor = 0
    return repeat(this.#db.collections, () => {
      const scanned = document.hash().scan(cursor, fieldsPerStep)
      for (const [name, value] of scanned.elements) this.#add(fields, name, value)
      cursor = scanned.cursor
      return cursor !== 0
    })
  }

  /** It reads the text of the document, so that numbers keep their digits. */
  *#addPaths(fields: Buffer[], { bytes, key }: Document, columns: readonly Column[]): Steps<void> {
    if (columns.length === 0) return
    try {
      const meter = new Meter(this.#db.collections)
      const json = yield* parseDocument(bytes, meter)
      for (const { name, path } of columns) {
        const nodes = path === undefined ? [] : yield* path.find(json, meter)
        const [first] = nodes
        if (first === undefined) continue
        const type = json.typeOf(first)
        if (this.#wantsArrays) this.#add(fields, name, arrayOf(nodes.map((node) => json.textOf(node))))
        else if (type === 'string') this.#add(fields, name, yield* stringBytesOf(json, first, meter))
        else if (type === 'boolean')
          this.#add(fields, name, Buffer.from(String(json.textOf(first)) === 'true' ? '1' : '0'))
        else if (type !== 'null') this.#add(fields, name, json.textOf(first))
      }
    } catch (error) {
      if (!(error instanceof JsonError)) throw error
      fail(`Cannot return the fields of '${shortened(key)}': ${error.message}`)
    }
  }
}

function arrayOf(texts: readonly Buffer[]): Buffer {
  const length = texts.reduce((sum, text) => sum + text.length + 1, 1)
  checkReplyBytes(length)
  const array = Buffer.alloc(length, ',')
  let at = array.write('[')
  for (const text of texts) at += text.copy(array, at) + 1
  array.write(']', length - 1)
  return array
}

interface Row extends Ranked {
  /** As latin1 text. */
  readonly key: string
  /** Names and values in turn. */
  readonly fields: readonly Buffer[]
  /** Empty unless `sortsNeighbours`. */
  readonly laterRank: string
}

/** Its summary is the total. */
type Found = Part<Row, number>

function* part(db: Keyspace, request: SearchRequest, isWhole: boolean): Steps<Found> {
  const { options } = request
  const index = (yield* findIndex(db, options.index)) ?? noSuchIndex(options.index)
  const { query, distances, laterOrder } = yield* planOf(db, index, request, isWhole)
  const content = options.wantsContent ? yield* Content.create(db, index.compiled, options, distances) : undefined
  const { matches, total = 0 } = yield* runQuery(index.reader, query)
  const rows: Row[] = []
  for (const { rank, key, document } of matches) {
    const fields = content === undefined ? [] : yield* content.of(document)
    if (content !== undefined) db.noteUse(bytesOf(key))
    const laterRank =
      laterOrder === undefined
        ? ''
        : yield* fetched(db.collections, () => rankIn(laterOrder, document, options.isDescending))
    rows.push({ rank, key, fields, laterRank })
    db.collections.spend(1)
    if (db.isSliceOver) yield
  }
  return { rows, skipped: query.offset ?? 0, summary: total }
}

/** A document without the field comes last in both directions. */
function rankIn({ termsOf, prefix }: Attribute, document: Document, isDescending: boolean): string {
  const beyondTerms = `${prefix}\xff`
  let first = isDescending ? `${prefix}\0` : beyondTerms
  for (const term of termsOf(document)) {
    const comesEarlier = isDescending ? term > first : term < first
    if (comesEarlier && term < beyondTerms) first = term
  }
  return first + document.key
}

function* sortedNeighbours(parts: readonly Found[], { options, query }: SearchRequest): Steps<Row[]> {
  const rows = yield* mergedRows(parts, { limit: query.knn?.count })
  const direction = options.isDescending ? -1 : 1
  rows.sort((a, b) => (a.laterRank < b.laterRank ? -direction : direction))
  return rows.slice(options.offset, options.offset + options.limit)
}

const itemsPerSlice = 2_000

/** Unlike the kind 'map', this is also sent in chunks if its values are encoded in part. */
const longMap = (fields: Readonly<Record<string, Reply>>): Reply =>
  itemsReply(
    Object.entries(fields).flatMap(([name, value]) => [simpleReply(name), value]),
    'map'
  )

const wholeBytesMax = 64 * 2 ** 10

/** The same for an array. */
const listOf = (items: HeldItems): Reply =>
  items.bytes < wholeBytesMax
    ? items.end('array')
    : { kind: 'many', replies: [headOf(items.count)].concat(items.take()) }

function* reply(parts: readonly Found[], request: SearchRequest, { version }: Pick<Caller, 'version'>): Steps<Reply> {
  const { offset, limit, isDescending, wantsTotal, wantsContent } = request.options
  const countMax = request.query.knn?.count ?? Number.POSITIVE_INFINITY
  const rows = yield* sortsNeighbours(request)
    ? sortedNeighbours(parts, request)
    : mergedRows(parts, { offset, limit: Math.max(0, Math.min(limit, countMax - offset)), reverse: isDescending })
  const sum = parts.reduce((before, { summary }) => before + summary, 0)
  const total = integerReply(wantsTotal ? Math.min(sum, countMax) : rows.length)
  const results = new HeldItems(version)
  if (version === 2) results.add(total)
  let count = 0
  for (const { key, fields } of rows) {
    const id = valueReply(bytesOf(key))
    const items = new HeldItems(version)
    for (const field of fields) {
      items.add(valueReply(field))
      if (++count % itemsPerSlice === 0) yield
    }
    if (version === 3)
      results.add(longMap({ id, ...(wantsContent && { extra_attributes: items.end('map') }), values: arrayReply([]) }))
    else {
      results.add(id)
      if (wantsContent) results.add(items.end('array'))
    }
    if (++count % itemsPerSlice === 0) yield
  }
  if (version === 2) return listOf(results)
  return longMap({
    attributes: arrayReply([]),
    format: simpleReply('STRING'),
    results: listOf(results),
    total_results: total,
    warning: arrayReply([])
  })
}

export const ftSearch: Command = {
  name: 'FT.SEARCH',
  arity: -3,
  flags: ['read'],
  group: 'search',
  summary: 'The number of documents that match a query, and a page of them.',
  usage:
    'index query [NOCONTENT] [RETURN count field [field ...]] [SORTBY field [ASC | DESC]] [LIMIT offset count] [WITHOUTCOUNT] [PARAMS count name value [name value ...]] [DIALECT dialect]',
  ...queryCommand({ parse: searchRequestOf, usedIndexes, part, reply })
}
