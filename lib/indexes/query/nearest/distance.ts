// The distance of two vectors, as Redis reports it.

import { distanceOf } from '../../../engine/read/neighbours.ts'
import { bytesOfVector, type VectorOptions } from '../../model/vector.ts'

/** A 32-bit float, which is the same on all processors. NaN if `stored` is no vector of that length. */
export const distance = (metric: VectorOptions['metric'], vector: Float32Array, stored: Uint8Array): number =>
  distanceOf(metric, bytesOfVector(vector), stored)
