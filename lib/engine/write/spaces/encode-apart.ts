// Encodes operations into a batch of their own before they are written. A codec may call the database, which would
// otherwise submit half of the batch, or add its own writes to it.

import { assert } from '../../../base/assert.ts'
import { Batch } from '../../../bytes/batch.ts'
import { limits } from '../../../options/options.ts'
import { type Spaces, spacesOf } from './spaces.ts'

type Each = Parameters<Spaces['write']>[0]

let spare: Batch | undefined

/** Runs `each`, and then `write` with the arguments for `Spaces.write`. */
export function encodeApart<Result>(each: Each, write: (each: Each, prepared?: Batch) => Result): Result {
  const apart = spare ?? new Batch()
  spare = undefined
  apart.beginBatch()
  const spaces = spacesOf(each, apart)
  if (apart.payloadBytes > limits.slicedBytes) return write((_, into) => spaces.forEach(into), apart)
  let isReused = false
  const result = write((batch, into) => {
    assert(!isReused, 'operations that were encoded apart are written within the call')
    spaces.forEach(into)
    batch.addAllOf(apart)
  })
  isReused = true
  apart.reset()
  spare = apart
  return result
}
