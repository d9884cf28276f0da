// Declaration: an index as a front end declares it and its record stores it. These types are a storage format.
// `varve/client` checks declarations too, so this file must not need the addon.

import { baseFormat, type DataFormat } from '../../base/data-format.ts'
import { invalid } from '../../base/errors.ts'
import { features } from '../../base/features.ts'
import { checkOptions } from '../../base/known-options.ts'
import { describeType, type Encoding } from '../../bytes/codec.ts'
import { shown } from '../../bytes/explained.ts'
import type { Schema } from '../schema/schema.ts'
import type { IndexFields, IndexOptions } from './types.ts'
import { type VectorOptions, vectorOptionsOf } from './vector.ts'

export interface FieldDeclaration {
  readonly fields: IndexFields
  readonly unique?: boolean
  readonly version?: string | number
  /** Whether the index also covers hashes. With true their values are text, and with 'json' they are JSON. */
  readonly hashes?: true | 'json'
  /** The fields whose text in a hash is read as a number. */
  readonly numeric?: readonly string[]
  readonly vector?: VectorOptions
  /** Whether the index also stores the documents that lack its first field (nulls.ts). */
  readonly nulls?: true
}

export type Declaration = FieldDeclaration | { readonly schema: Schema }

const fieldOptions = ['hashes', 'numeric', 'vector', 'nulls'] as const

/** Returns the data format that a directory needs for the record. An index by function has no declaration. */
export const formatOfDeclaration = (declaration: Declaration | undefined): DataFormat =>
  declaration !== undefined && 'nulls' in declaration ? features.storedNulls.format : baseFormat

export const coversHashes = (declaration: Declaration | undefined): boolean =>
  declaration !== undefined &&
  ('schema' in declaration ? declaration.schema.on === 'hash' : declaration.hashes !== undefined)

function checkCommon(name: string, options: IndexOptions): void {
  if (typeof name !== 'string' || name === '') throw invalid('The name of an index must be a string that is not empty.')
  checkOptions(`The index '${name}'`, options, ['unique', 'version', 'onProgress', ...fieldOptions])
  for (const option of ['unique', 'hashes', 'nulls'] as const) {
    if (options[option] !== undefined && typeof options[option] !== 'boolean')
      throw invalid(`${option} of the index '${name}' must be true or false, not ${describeType(options[option])}.`)
  }
  if (options.onProgress !== undefined && typeof options.onProgress !== 'function')
    throw invalid(`onProgress of the index '${name}' must be a function, not ${describeType(options.onProgress)}.`)
}

export function checkFunctionOptions(name: string, options: IndexOptions): void {
  checkCommon(name, options)
  const option = fieldOptions.find((one) => options[one])
  if (option !== undefined)
    throw invalid(`The option ${option} of the index '${name}' needs a field in place of the function.`)
}

/** Checks the arguments of `index`, and returns their declaration. Equivalent arguments give the same JSON. */
export function declarationOf(
  name: string,
  fields: IndexFields,
  options: IndexOptions,
  valueEncoding: Pick<Encoding, 'name'> & { readonly kind: string }
): FieldDeclaration {
  checkCommon(name, options)
  checkFields(name, fields)
  const { unique = false, version, hashes = false, vector, nulls = false } = options
  const isJson = valueEncoding.kind === 'json'
  if (hashes && valueEncoding.name === 'msgpack')
    throw invalid(
      `The index '${name}' cannot read hashes with the valueEncoding 'msgpack'. Store them with 'json' or 'utf8'.`
    )
  if (!isJson && !hashes) {
    throw invalid(
      `The index '${name}' names a field, which needs the valueEncoding 'json', not '${valueEncoding.name}'. Open the space with it, or pass a function. For hashes with text values, pass hashes: true.`
    )
  }
  const numeric = numericOf(name, fields, options)
  if (vector !== undefined && (unique || nulls || numeric.length > 0 || typeof fields !== 'string'))
    throw invalid(`The vector index '${name}' takes one field, and none of the options unique, numeric and nulls.`)
  return {
    fields: typeof fields === 'string' ? fields : [...fields],
    unique,
    ...(version !== undefined && { version }),
    ...(hashes && { hashes: isJson ? 'json' : true }),
    ...(numeric.length > 0 && { numeric }),
    ...(vector !== undefined && { vector: vectorOptionsOf(vector) }),
    ...(nulls && { nulls })
  }
}

/** Checks a declaration that comes from a record or from a client, as `declarationOf` does. */
export function checkedDeclaration(name: string, { fields, hashes, ...others }: FieldDeclaration): FieldDeclaration {
  const kind = hashes === true ? 'utf8' : 'json'
  return declarationOf(
    name,
    fields,
    { ...others, hashes: hashes === 'json' || (hashes ?? false) },
    { name: kind, kind }
  )
}

function checkFields(name: string, fields: unknown): void {
  const paths: unknown[] = Array.isArray(fields) ? fields : [fields]
  if (paths.length > 0 && paths.every((path) => typeof path === 'string' && !path.split('.').includes(''))) return
  throw invalid(
    `The index '${name}' takes a function that returns the index keys of a value, a field such as 'address.city', or an array of fields, not ${shown(fields)}.`
  )
}

function numericOf(name: string, fields: IndexFields, { numeric = false, hashes }: IndexOptions): string[] {
  if (numeric === false) return []
  if (hashes !== true) throw invalid(`numeric of the index '${name}' concerns the text in hashes. Add hashes: true.`)
  const all = [fields].flat()
  if (numeric === true) return all
  if (Array.isArray(numeric) && numeric.every((one) => all.includes(one)))
    return all.filter((one) => numeric.includes(one))
  throw invalid(`numeric of the index '${name}' must be true or some of ${shown(all)}, not ${shown(numeric)}.`)
}
