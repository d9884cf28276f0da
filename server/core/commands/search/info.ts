// FT.INFO index describes an index, and FT._LIST names all of them.
import { fetched } from '../../../../lib/internal/collections.ts'
import {
  type BadVectors,
  badVectorsOf,
  type Schema,
  type SchemaField,
  totalOf
} from '../../../../lib/internal/indexes.ts'
import { argument } from '../../../base/protocol/description.ts'
import {
  arrayReply,
  doubleReply,
  integerReply,
  mapReply,
  type Reply,
  textValue,
  valueReply
} from '../../../base/protocol/reply.ts'
import { readsAllKeys } from '../../auth/access.ts'
import type { Caller } from '../base/caller.ts'
import type { Command } from '../base/command.ts'
import type { Keyspace, Steps } from '../base/keyspace.ts'
import { type Part, queryCommand, type Ranked } from '../base/queries.ts'
import { findIndex, nameOf, schemaOf, unknownIndex, usedIndexes } from './common.ts'

interface State {
  readonly schema: Schema
  readonly documents: number
  /** From 0 to 1, which only a complete index has. */
  readonly built: number
  readonly hasFailed: boolean
  readonly badVectors: BadVectors
}

function* part(db: Keyspace, name: string): Steps<Part<Ranked, State>> {
  const { stored, compiled, reader, all } = (yield* findIndex(db, name)) ?? unknownIndex()
  const documents = { all, acceptsKey: db.indexes.acceptsKey }
  const total = yield* totalOf(reader, documents)
  const vectorFields = [...compiled.fields.values()].filter(({ declared }) => declared.type === 'VECTOR')
  const badVectors = yield* badVectorsOf(reader, documents, vectorFields)
  const { progress, isComplete } = stored
  const done = readsAllKeys(db.caller.access) ? (progress?.done ?? 0) : 0
  const built = isComplete ? 1 : Math.min(0.99, done / (progress?.total || total || 1))
  return {
    rows: [],
    summary: {
      schema: compiled.schema,
      documents: total,
      built,
      hasFailed: progress?.failure !== undefined,
      badVectors
    }
  }
}

function settingsOf(field: SchemaField): Record<string, Reply> {
  if (field.type === 'TAG') return { SEPARATOR: textValue(field.separator) }
  if (field.type === 'TEXT') return { WEIGHT: doubleReply(field.weight) }
  if (field.type !== 'VECTOR') return {}
  return {
    algorithm: textValue(field.algorithm),
    data_type: textValue('FLOAT32'),
    dim: integerReply(field.dimensions),
    distance_metric: textValue(field.metric.toUpperCase())
  }
}

const flagOrder = ['CASESENSITIVE', 'SORTABLE', 'UNF', 'NOSTEM', 'NOINDEX', 'INDEXEMPTY'] as const

function fieldReply(field: SchemaField, version: 2 | 3): Reply {
  const { identifier, name, type } = field
  const named = {
    identifier: textValue(identifier),
    attribute: textValue(name),
    type: textValue(type),
    ...settingsOf(field)
  }
  const flags = flagOrder.filter((flag) => field.flags.includes(flag)).map(textValue)
  if (version === 3) return mapReply({ ...named, flags: arrayReply(flags) })
  return arrayReply([...Object.entries(named).flatMap(([key, value]) => [textValue(key), value]), ...flags])
}

/** For the statistics of Redis' structures in memory, which varve does not have. */
const zeros = (names: string, zero: Reply = doubleReply(0)): Record<string, Reply> =>
  Object.fromEntries(names.split(/\s+/).map((name) => [name, zero]))

/** The section of Redis that names the last failure. Only a bad vector has one. */
function errorsOf(states: readonly State[], failures: Reply): Record<string, Reply> {
  const last = states.findLast(({ badVectors }) => badVectors.last !== undefined)?.badVectors.last
  if (last === undefined) return {}
  return {
    'Index Errors': mapReply({
      'indexing failures': failures,
      'last indexing error': textValue(last.problem),
      'last indexing error key': valueReply(Buffer.from(last.key, 'latin1'))
    })
  }
}

/** node-redis 4 reads the fields by their positions. */
function reply(parts: readonly Part<Ranked, State>[], name: string, { version }: Pick<Caller, 'version'>): Reply {
  const states = parts.map(({ summary }) => summary)
  const { on, prefixes, fields, stopWords } = (states[0] as State).schema
  const documents = integerReply(states.reduce((sum, state) => sum + state.documents, 0))
  const built = states.reduce((sum, state) => sum + state.built, 0) / states.length
  const failures = integerReply(
    states.reduce((sum, { hasFailed, badVectors }) => sum + Number(hasFailed) + badVectors.documents, 0)
  )
  return mapReply({
    index_name: textValue(name),
    index_options: arrayReply([]),
    index_definition: mapReply({
      key_type: textValue(on.toUpperCase()),
      prefixes: arrayReply(prefixes.map((prefix) => valueReply(Buffer.from(prefix, 'latin1')))),
      default_score: doubleReply(1)
    }),
    attributes: arrayReply(fields.map((field) => fieldReply(field, version))),
    num_docs: documents,
    max_doc_id: documents,
    ...zeros('num_terms num_records', integerReply(0)),
    ...zeros('inverted_sz_mb vector_index_sz_mb'),
    total_inverted_index_blocks: integerReply(0),
    ...zeros(`offset_vectors_sz_mb doc_table_size_mb sortable_values_size_mb key_table_size_mb records_per_doc_avg
      bytes_per_record_avg offsets_per_term_avg offset_bits_per_record_avg`),
    hash_indexing_failures: failures,
    indexing: integerReply(states.some((state) => state.built < 1 && !state.hasFailed) ? 1 : 0),
    percent_indexed: doubleReply(built),
    gc_stats: mapReply(
      zeros(`bytes_collected total_ms_run total_cycles average_cycle_time_ms last_run_time_ms gc_numeric_trees_missed
        gc_blocks_denied`)
    ),
    cursor_stats: mapReply(zeros('global_idle global_total index_capacity index_total', integerReply(0))),
    ...(stopWords && { stopwords_list: arrayReply(stopWords.map(textValue)) }),
    ...errorsOf(states, failures)
  })
}

export const ftInfo: Command = {
  name: 'FT.INFO',
  arity: 2,
  flags: ['read'],
  group: 'search',
  summary: 'The schema of a search index, its number of documents and the progress of its build.',
  usage: 'index',
  ...queryCommand({ parse: (args) => nameOf(argument(args, 0)), usedIndexes, part, reply })
}

export const ftList: Command = {
  name: 'FT._LIST',
  arity: 1,
  flags: ['read'],
  group: 'search',
  summary: 'The names of the search indexes.',
  ...queryCommand<undefined, Ranked, string[]>({
    parse: () => undefined,
    *part(db) {
      yield* db.indexes.open()
      const all = yield* fetched(db.collections, () => db.indexes.all())
      return { rows: [], summary: all.filter(schemaOf).map(({ record }) => record.name) }
    },
    reply: (parts) => ({
      kind: 'set',
      items: [...new Set(parts.flatMap(({ summary }) => summary))].sort().map(textValue)
    })
  })
}
