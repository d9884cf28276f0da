// FT.CREATE declares a search index, and FT.DROPINDEX removes one, with DD also its documents.

import { fetched } from '../../../../lib/internal/collections.ts'
import {
  caseFolded,
  compiledOf,
  decimalOf,
  dimensionsMax,
  type FieldFlag,
  type IndexPosition,
  rangeOf,
  runQuery,
  type Schema,
  type SchemaField,
  type VectorField
} from '../../../../lib/internal/indexes.ts'
import { type Arguments, argument, wordOf } from '../../../base/protocol/description.ts'
import { errorReply, ok } from '../../../base/protocol/reply.ts'
import { canAccessRange, needs } from '../../auth/access.ts'
import type { ArgumentReader } from '../base/argument-reader.ts'
import { refuse } from '../base/arguments.ts'
import type { Command } from '../base/command.ts'
import { eachKey, type Keyspace, type Steps } from '../base/keyspace.ts'
import { declaringCommand } from '../base/queries.ts'
import { refusalOfOption } from '../base/refused-options.ts'
import { deleteKey } from '../keys/delete.ts'
import {
  badArguments,
  checkLanguage,
  fail,
  findIndex,
  nameOf,
  pathOf,
  readerOf,
  readInteger,
  readList,
  readName,
  readNested,
  refuseOption,
  schemaOf,
  searchLimits,
  unknownIndex,
  unsupported,
  usedIndexes
} from './common.ts'

/** These concern ranking, stemming or the memory of Redis. docs/server/search.md lists them. */
const ignoredFlags = ['MAXTEXTFIELDS', 'NOOFFSETS', 'NOHL', 'NOFIELDS', 'NOFREQS']
const ignoredWithValue = ['LANGUAGE_FIELD', 'SCORE', 'SCORE_FIELD']
const vectorTuning = ['INITIAL_CAP', 'BLOCK_SIZE', 'M', 'EF_CONSTRUCTION', 'EF_RUNTIME', 'EPSILON']

function readWord<Word extends string>(reader: ArgumentReader, ...words: readonly Word[]): Word {
  const word = wordOf(reader.bytes()) as Word
  if (words.includes(word)) return word
  return refuse(
    refusalOfOption('FT.CREATE', word) ?? badArguments(reader, `Expected ${words.join(' or ')}, not \`${word}\``)
  )
}

function readNumber(reader: ArgumentReader): number {
  const number = decimalOf(readName(reader)) ?? Number.NaN
  return Number.isFinite(number) ? number : badArguments(reader, 'Expected a number')
}

function schemaIn(args: Arguments): Schema {
  if (args.reduce((sum, { length }) => sum + length, 0) > searchLimits.schemaBytes)
    fail(`The schema has more than ${searchLimits.schemaBytes} bytes`)
  const reader = readerOf(args, 1)
  let on: Schema['on'] = 'hash'
  let prefixes: string[] = []
  let stopWords: string[] | undefined
  let language = ''
  while (reader.take('SCHEMA') === undefined) {
    if (reader.isAtEnd) fail('No schema found')
    const option = reader.option()
    if (option === 'ON') on = readWord(reader, 'HASH', 'JSON') === 'HASH' ? 'hash' : 'json'
    else if (option === 'PREFIX') prefixes = readList(reader).map((prefix) => nameOf(prefix, 'latin1'))
    else if (option === 'STOPWORDS') stopWords = readList(reader).map((word) => caseFolded(nameOf(word)))
    else if (option === 'LANGUAGE') language = wordOf(reader.bytes())
    else if (ignoredWithValue.includes(option)) reader.bytes()
    else if (!ignoredFlags.includes(option)) refuseOption('FT.CREATE', option)
  }
  const fields = fieldsOf(reader, on)
  if (fields.some(({ type, flags }) => type === 'TEXT' && !flags.includes('NOINDEX'))) checkLanguage(language)
  return { on, prefixes: prefixes.length > 0 ? prefixes : [''], fields, ...(stopWords && { stopWords }) }
}

function fieldsOf(reader: ArgumentReader, on: Schema['on']): SchemaField[] {
  const fields = new Map<string, SchemaField>()
  while (!reader.isAtEnd) {
    const field = fieldOf(reader, on)
    if (fields.has(field.name)) fail(`Duplicate field in schema - ${field.name}`)
    if (fields.size === searchLimits.listItems) fail(`Schema is limited to ${searchLimits.listItems} fields`)
    fields.set(field.name, field)
  }
  return fields.size > 0 ? [...fields.values()] : fail('Fields arguments are missing')
}

const commonOptions = ['SORTABLE', 'UNF', 'NOINDEX', 'INDEXMISSING'] as const
const fieldOptions = {
  TAG: [...commonOptions, 'SEPARATOR', 'CASESENSITIVE', 'INDEXEMPTY', 'WITHSUFFIXTRIE'],
  TEXT: [...commonOptions, 'WEIGHT', 'NOSTEM', 'PHONETIC', 'INDEXEMPTY', 'WITHSUFFIXTRIE'],
  NUMERIC: commonOptions,
  GEO: commonOptions,
  VECTOR: ['INDEXMISSING']
} as const

function fieldOf(reader: ArgumentReader, on: Schema['on']): SchemaField {
  const identifier = readName(reader)
  const path = on === 'json' ? pathOf(identifier) : undefined
  const name = reader.take('AS') === undefined ? identifier : readName(reader)
  reader.subject = `the field \`${name}\``
  const type = readWord(reader, 'TAG', 'TEXT', 'NUMERIC', 'GEO', 'VECTOR')
  if (type === 'VECTOR' && path?.isSingular === false)
    unsupported(`The path ${identifier}`, 'a field has one vector. Store each vector in a document of its own')
  if (type === 'VECTOR') return { identifier, name, type, ...vectorOf(reader), flags: optionsOf(reader, type).flags }
  const { flags, separator = on === 'hash' ? ',' : '', weight = 1 } = optionsOf(reader, type)
  // As in Redis.
  if (flags.includes('SORTABLE') && !flags.includes('UNF') && (on === 'json' || type === 'NUMERIC')) flags.push('UNF')
  if (type === 'TAG') return { identifier, name, type, flags, separator }
  return type === 'TEXT' ? { identifier, name, type, flags, weight } : { identifier, name, type, flags }
}

interface FieldOptions {
  readonly flags: FieldFlag[]
  separator?: string
  weight?: number
}

function optionsOf(reader: ArgumentReader, type: SchemaField['type']): FieldOptions {
  const options: FieldOptions = { flags: [] }
  for (;;) {
    const option = reader.take(...fieldOptions[type])
    if (option === undefined) return options
    if (option === 'PHONETIC' || option === 'INDEXMISSING') refuseOption('FT.CREATE', option)
    else if (option === 'WEIGHT') options.weight = readNumber(reader)
    else if (option === 'SEPARATOR') {
      options.separator = readName(reader)
      if (options.separator.length !== 1) badArguments(reader, 'Expected a single character')
    } else if (option !== 'WITHSUFFIXTRIE' && !options.flags.includes(option)) options.flags.push(option)
  }
}

const metrics = { COSINE: 'cosine', L2: 'l2', IP: 'ip' } as const

function vectorOf(outer: ArgumentReader): Pick<VectorField, 'algorithm' | 'dimensions' | 'metric'> {
  const algorithm = readWord(outer, 'FLAT', 'HNSW')
  const reader = readNested(outer)
  let type: string | undefined
  let dimensions: number | undefined
  let metric: VectorField['metric'] | undefined
  while (!reader.isAtEnd) {
    const option = reader.option()
    if (option === 'TYPE') type = readWord(reader, 'FLOAT32')
    else if (option === 'DIM') dimensions = readInteger(reader, 1, dimensionsMax)
    else if (option === 'DISTANCE_METRIC') metric = metrics[readWord(reader, 'COSINE', 'L2', 'IP')]
    else if (vectorTuning.includes(option)) readNumber(reader)
    else refuseOption('FT.CREATE', option)
  }
  if (type === undefined || dimensions === undefined || metric === undefined)
    return badArguments(outer, 'A vector needs TYPE, DIM and DISTANCE_METRIC')
  return { algorithm, dimensions, metric }
}

/** Otherwise a user could drop the index of another, and DD could end halfway. */
function checkGrants({ caller }: Keyspace, schema: Schema): void {
  for (const span of compiledOf(schema).keys) {
    if (canAccessRange(caller.access, rangeOf(span), needs.read | needs.write)) continue
    refuse(errorReply('No permissions to read and write all keys with the prefixes of the index', 'NOPERM'))
  }
}

export const ftCreate: Command = {
  name: 'FT.CREATE',
  arity: -3,
  flags: ['write'],
  group: 'search',
  summary: 'Declares a search index on hashes or JSON documents.',
  usage:
    'index [ON HASH | JSON] [PREFIX count prefix [prefix ...]] [STOPWORDS count [word ...]] SCHEMA field [AS name] type [option ...] ...',
  ...declaringCommand({
    *run(db, args) {
      const name = nameOf(argument(args, 0)) || fail('The name of an index must not be empty')
      const schema = schemaIn(args)
      yield* db.indexes.open()
      const existing = yield* fetched(db.collections, () => db.indexes.named(name))
      if (existing !== undefined)
        fail(schemaOf(existing) ? 'Index already exists' : `An index by field has the name '${name}'. Choose another`)
      checkGrants(db, schema)
      yield* db.indexes.declare(name, { schema })
      return ok
    }
  })
}

function deletesDocuments(args: Arguments): boolean {
  const reader = readerOf(args, 1)
  while (!reader.isAtEnd) if (reader.option() !== 'DD') refuseOption('FT.DROPINDEX', reader.subject)
  return args.length > 1
}

/** JSON documents are stored as strings, so such an index also covers the strings of every other application. */
function refuseWithoutPrefix({ on, prefixes }: Schema): void {
  if (on !== 'json' || !prefixes.includes('')) return
  fail(
    'DD is refused for an index ON JSON without a PREFIX, because it would also delete every string with JSON text. ' +
      'Drop the index without DD, and delete the documents by their keys or with FLUSHDB'
  )
}

const batchMax = { limit: 1_000, bytesMax: 2 ** 20 } as const

/** The index is dropped last, so the command can be repeated after a crash. */
function* deleteDocuments(db: Keyspace, args: Arguments): Steps<void> {
  if (!deletesDocuments(args)) return
  for (let after: IndexPosition | undefined; ;) {
    const index = yield* findIndex(db, nameOf(argument(args, 0)))
    if (index === undefined) return
    const { all, reader, compiled } = index
    checkGrants(db, compiled.schema)
    refuseWithoutPrefix(compiled.schema)
    const { matches, isCut } = yield* runQuery(reader, {
      all,
      after,
      acceptsKey: db.indexes.acceptsKey,
      ...batchMax
    })
    yield* eachKey(
      db,
      matches.map(({ key }) => Buffer.from(key, 'latin1')),
      (key) => deleteKey(db, key)
    )
    const last = matches.at(-1)
    if (last === undefined || (!isCut && matches.length < batchMax.limit)) return
    after = { term: '', key: last.key }
    yield* db.flush()
  }
}

export const ftDropIndex: Command = {
  name: 'FT.DROPINDEX',
  arity: -2,
  flags: ['write', 'allow_oom', 'dangerous'],
  group: 'search',
  summary: 'Removes a search index, and with DD its documents.',
  usage: 'index [DD]',
  ...declaringCommand({
    usedIndexes: (args) => (deletesDocuments(args) ? usedIndexes(args) : []),
    inEachShard: deleteDocuments,
    *run(db, args) {
      const name = nameOf(argument(args, 0))
      const { compiled } = (yield* findIndex(db, name)) ?? unknownIndex()
      checkGrants(db, compiled.schema)
      yield* db.indexes.drop(name)
      return ok
    }
  })
}
