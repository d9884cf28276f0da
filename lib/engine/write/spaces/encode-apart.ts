// Encodes operations into a batch of their own before they are written. A codec may call the database, which would
// otherwise submit half of the batch, or add its own writes to it.

import { Batch } from '../../../bytes/batch.ts'
import { limits } from '../../../options/options.ts'
import { type Spaces, spacesOf } from './spaces.ts'

type Each = Parameters<Spaces['write']>[0]

let spare: Batch | undefined

/** Runs `each`, and then `write` with the arguments for `Spaces.write`. REQUIRES: `write` calls its `each` at once. */
export function encodeApart<Result>(each: Each, write: (each: Each, prepared?: Batch) => Result): Result {
  const apart = spare ?? new Batch()
  spare = undefined
  apart.beginBatch()
  const spaces = spacesOf(each, apart)
  if (apart.payloadBytes > limits.slicedBytes) return write((_, into) => spaces.forEach(into), apart)
  const result = write((batch, into) => {
    spaces.forEach(into)
    batch.addAllOf(apart)
  })
  apart.reset()
  spare = apart
  return result
}
