// The index keys of an index by field. Every JSON value is accepted: what is no index key is left out.

import { invalid, VarveError } from '../../base/errors.ts'
import { shown } from '../../bytes/explained.ts'
import type { IndexFields, IndexKey } from './types.ts'

/** Arrays in several columns multiply the keys of an entry. */
const combinationsMax = 10_000

export function checkFields(name: string, fields: unknown): asserts fields is IndexFields {
  const paths: unknown[] = Array.isArray(fields) ? fields : [fields]
  if (paths.length > 0 && paths.every((path) => typeof path === 'string' && !path.split('.').includes(''))) return
  throw invalid(
    `The index '${name}' takes a function that returns the index keys of a value, a field such as 'address.city', or an array of fields, not ${shown(fields)}.`
  )
}

/** Returns the function of the index. */
export function keysOfFields(fields: IndexFields): (value: unknown) => IndexKey[] {
  if (typeof fields === 'string') {
    const path = fields.split('.')
    return (value) => collect(value, path, 0, [])
  }
  const paths = fields.map((field) => field.split('.'))
  return (value) => combinations(paths.map((path) => collect(value, path, 0, [])))
}

// Adds the strings, numbers and booleans at the end of the path. An array on the way stands for each of its elements.
function collect(value: unknown, path: readonly string[], depth: number, keys: IndexKey[]): IndexKey[] {
  const name = path[depth]
  if (Array.isArray(value)) for (const element of value) collect(element, path, depth, keys)
  else if (typeof value !== 'object') {
    if (name === undefined) keys.push(value as IndexKey)
  } else if (value !== null && name !== undefined && Object.hasOwn(value, name))
    collect((value as Record<string, unknown>)[name], path, depth + 1, keys)
  return keys
}

function combinations(columns: readonly IndexKey[][]): IndexKey[][] {
  const count = columns.reduce((product, { length }) => product * length, 1)
  if (count === 0) return []
  if (count > combinationsMax) {
    const text = `The arrays in the fields combine to ${count} index keys; the limit is ${combinationsMax}.`
    throw new VarveError('VARVE_TOO_LARGE', text)
  }
  return columns.reduce<IndexKey[][]>((keys, column) => keys.flatMap((key) => column.map((one) => [...key, one])), [[]])
}
