// The forms of a write: a list of operations, puts that lie in the buffer of a request, or a decision.
import type { Spans } from '../../lib/base/spans.ts'
import { perform } from './overlay.ts'
import { type Decision, keyBytesMax, type Operation, StoreError } from './store.ts'
import { bytesOf } from './write-size.ts'

export type Write = readonly Operation[] | Spans

export const isPlaced = (write: Write): write is Spans => 'spans' in write

/** A write in the form of a decision, for writes that come after decisions. */
export function writeDecision(operations: readonly Operation[]): Decision<void> {
  return {
    keys: [],
    bytes: bytesOf(operations),
    decide: (view) => {
      for (const operation of operations) perform(operation, view)
    }
  }
}

/** The puts as operations whose keys and values are views of `source`. */
export function operationsAt({ source, spans, from, count }: Spans): Operation[] {
  const operations: Operation[] = []
  const field = (at: number) => {
    const start = spans[at] as number
    return source.subarray(start, start + (spans[at + 1] as number))
  }
  for (let i = from; i < count; i++) operations.push({ type: 'put', key: field(4 * i), value: field(4 * i + 2) })
  return operations
}

/**
 * The database requires a lower bound, as a safeguard against a forgotten one. Here a missing lower bound means the
 * first key.
 */
export function withLowerBound(operation: Operation): Operation {
  if (operation.type !== 'deleteRange' || operation.range.gte !== undefined) return operation
  return { ...operation, range: { ...operation.range, gte: beginning } }
}

const beginning = Buffer.alloc(0)

/** Checks for keys that the database refuses, because it would refuse the other writes of the batch, too. */
export function faultOf(operations: readonly Operation[]): StoreError | undefined {
  for (const operation of operations) {
    if (operation.type !== 'deleteRange' && operation.key.length > keyBytesMax) return tooLong()
  }
  return undefined
}

export const tooLong = (): StoreError => new StoreError('TOO_LARGE', `A key has at most ${keyBytesMax} bytes.`)
