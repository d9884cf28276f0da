// The arguments of FT.CREATE as a Schema.
import {
  caseFolded,
  dimensionsMax,
  type FieldFlag,
  type Schema,
  type SchemaField,
  type VectorField
} from '../../../../lib/internal/indexes.ts'
import type { Arguments } from '../../../base/protocol/description.ts'
import { ArgumentReader, nameOf } from './argument-reader.ts'
import { pathOf } from './content.ts'
import { fail, unsupported } from './errors.ts'
import { searchLimits } from './limits.ts'

/** These concern ranking, stemming or the memory of Redis. */
const ignoredFlags = ['MAXTEXTFIELDS', 'NOOFFSETS', 'NOHL', 'NOFIELDS', 'NOFREQS']
const ignoredWithValue = ['LANGUAGE', 'LANGUAGE_FIELD', 'SCORE', 'SCORE_FIELD']
const vectorTuning = ['INITIAL_CAP', 'BLOCK_SIZE', 'M', 'EF_CONSTRUCTION', 'EF_RUNTIME', 'EPSILON']

export function schemaIn(args: Arguments): Schema {
  if (args.reduce((sum, { length }) => sum + length, 0) > searchLimits.schemaBytes)
    fail(`The schema has more than ${searchLimits.schemaBytes} bytes`)
  const reader = new ArgumentReader('FT.CREATE', args, 1)
  let on: Schema['on'] = 'hash'
  let prefixes: string[] = []
  let stopWords: string[] | undefined
  while (reader.take('SCHEMA') === undefined) {
    if (reader.isAtEnd) fail('No schema found')
    const option = reader.option()
    if (option === 'ON') on = reader.oneOf('HASH', 'JSON') === 'HASH' ? 'hash' : 'json'
    else if (option === 'PREFIX') prefixes = reader.list().map((prefix) => nameOf(prefix, 'latin1'))
    else if (option === 'STOPWORDS') stopWords = reader.list().map((word) => caseFolded(nameOf(word)))
    else if (ignoredWithValue.includes(option)) reader.bytes()
    else if (!ignoredFlags.includes(option)) reader.unknown()
  }
  const fields = fieldsOf(reader, on)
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
  const identifier = reader.name()
  const path = on === 'json' ? pathOf(identifier) : undefined
  const name = reader.take('AS') === undefined ? identifier : reader.name()
  reader.begin(`the field \`${name}\``)
  const type = reader.oneOf('TAG', 'TEXT', 'NUMERIC', 'GEO', 'VECTOR')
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
    if (option === 'PHONETIC' || option === 'INDEXMISSING') reader.unknown()
    else if (option === 'WEIGHT') options.weight = reader.number()
    else if (option === 'SEPARATOR') {
      options.separator = reader.name()
      if (options.separator.length !== 1) reader.fail('Expected a single character')
    } else if (option !== 'WITHSUFFIXTRIE' && !options.flags.includes(option)) options.flags.push(option)
  }
}

const metrics = { COSINE: 'cosine', L2: 'l2', IP: 'ip' } as const

function vectorOf(outer: ArgumentReader): Pick<VectorField, 'algorithm' | 'dimensions' | 'metric'> {
  const algorithm = outer.oneOf('FLAT', 'HNSW')
  const reader = outer.nested()
  let type: string | undefined
  let dimensions: number | undefined
  let metric: VectorField['metric'] | undefined
  while (!reader.isAtEnd) {
    const option = reader.option()
    if (option === 'TYPE') type = reader.oneOf('FLOAT32')
    else if (option === 'DIM') dimensions = reader.integer(1, dimensionsMax)
    else if (option === 'DISTANCE_METRIC') metric = metrics[reader.oneOf('COSINE', 'L2', 'IP')]
    else if (vectorTuning.includes(option)) reader.number()
    else reader.unknown()
  }
  if (type === undefined || dimensions === undefined || metric === undefined)
    return outer.fail('A vector needs TYPE, DIM and DISTANCE_METRIC')
  return { algorithm, dimensions, metric }
}
