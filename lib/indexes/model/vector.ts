// Vectors: the options of an index of vectors, and the vectors of documents and queries. A stored vector is a sequence
// of finite 32-bit floats in little-endian order, which is the order of all supported processors.

import { types } from 'node:util'
import { invalid } from '../../base/errors.ts'
import { checkOptions } from '../../base/known-options.ts'
import { describeType } from '../../bytes/codec.ts'

/** Describes the vectors of an index. */
export interface VectorOptions {
  /** The number of components, from 1 to 32 768. */
  readonly dimensions: number
  /** The distance: 1 minus the cosine, the square of the Euclidean distance, or 1 minus the inner product. */
  readonly metric: 'cosine' | 'l2' | 'ip'
}

/** The components of a vector. They are rounded to 32-bit floats. */
export type Vector = readonly number[] | Float32Array | Float64Array

export const dimensionsMax = 32_768
const metrics: readonly unknown[] = ['cosine', 'l2', 'ip']
const componentBytes = 4

/** Checks the options, and returns a copy with a fixed order of properties. */
export function vectorOptionsOf(options: VectorOptions): VectorOptions {
  checkOptions('vector', options, ['dimensions', 'metric'])
  const { dimensions, metric } = options
  if (!Number.isInteger(dimensions) || dimensions < 1 || dimensions > dimensionsMax)
    throw invalid(`The dimensions of a vector must be an integer from 1 to ${dimensionsMax}, not ${shown(dimensions)}.`)
  if (!metrics.includes(metric))
    throw invalid(`The metric of a vector must be 'cosine', 'l2' or 'ip', not ${shown(metric)}.`)
  return { dimensions, metric }
}

/** Returns the stored form of an array of numbers; undefined if the value is not a vector of this index. */
export function vectorOfJson(value: unknown, { dimensions }: VectorOptions): Uint8Array | undefined {
  if (!isList(value) || value.length !== dimensions || firstBadIn(value) >= 0) return undefined
  return bytesOfVector(new Float32Array(value))
}

/** Returns the bytes if they are a vector of this index, and otherwise undefined. */
export function vectorOfBytes(bytes: Uint8Array, { dimensions }: VectorOptions): Uint8Array | undefined {
  if (bytes.length !== dimensions * componentBytes) return undefined
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  for (let at = 0; at < bytes.length; at += componentBytes)
    if (!Number.isFinite(view.getFloat32(at, true))) return undefined
  return bytes
}

const dimensionsText = (count: number): string => `${count} ${count === 1 ? 'dimension' : 'dimensions'}`

/** Says what is wrong with the bytes or the JSON value of a field. REQUIRES: it is not a vector of this index. */
export function problemOfVector(value: unknown, { dimensions }: VectorOptions): string {
  if (types.isUint8Array(value)) {
    const needed = dimensions * componentBytes
    if (value.length !== needed)
      return `has ${value.length} bytes, but needs ${needed}: a 32-bit float for each of its ${dimensions} dimensions`
  } else if (!isList(value)) return 'is not an array of numbers'
  else if (value.length !== dimensions) return `has ${dimensionsText(value.length)}, but needs ${dimensions}`
  return 'has a component that is not a finite 32-bit float'
}

/** Checks and copies the vector of a query, which is given as numbers or in the stored form. */
export function queryVectorOf(given: unknown, { dimensions }: Pick<VectorOptions, 'dimensions'>): Float32Array {
  const isBytes = types.isUint8Array(given)
  if (isBytes && given.length !== dimensions * componentBytes) {
    const needed = `${dimensions * componentBytes}: ${componentBytes} for each of its ${dimensions} dimensions`
    throw invalid(`The vector of the query has ${given.length} bytes, but the index needs ${needed}.`)
  }
  const list = isBytes ? new Float32Array(new Uint8Array(given).buffer) : given
  if (!isList(list))
    throw invalid(`The vector of a query must be an array of numbers or a Float32Array, not ${describeType(list)}.`)
  if (list.length !== dimensions)
    throw invalid(`The vector of the query has ${dimensionsText(list.length)}, but the index has ${dimensions}.`)
  const bad = firstBadIn(list)
  if (bad >= 0)
    throw invalid(`Component ${bad} of the query's vector must be a finite 32-bit float, not ${shown(list[bad])}.`)
  return new Float32Array(list)
}

/** Returns the stored form of a vector, which shares its memory. */
export const bytesOfVector = (vector: Float32Array): Buffer =>
  Buffer.from(vector.buffer, vector.byteOffset, vector.byteLength)

const isList = (value: unknown): value is Vector =>
  Array.isArray(value) || types.isFloat32Array(value) || types.isFloat64Array(value)

function firstBadIn(list: ArrayLike<unknown>): number {
  for (let i = 0; i < list.length; i++) {
    const component = list[i]
    if (typeof component !== 'number' || !Number.isFinite(Math.fround(component))) return i
  }
  return -1
}

function shown(value: unknown): string {
  if (typeof value === 'string') return `'${value.slice(0, 40)}'`
  return typeof value === 'number' ? String(value) : describeType(value)
}
