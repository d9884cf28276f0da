// Lets `toEqual` compare buffers with one call. By itself it compares them element by element, and lists their indexes
// as keys, which takes seconds for a megabyte.
import { expect } from 'vitest'

/** Leaves all but equal buffers of the same class to vitest, which also describes their difference. */
function areEqualBytes(a: unknown, b: unknown): true | undefined {
  const areBytes = a instanceof Uint8Array && b instanceof Uint8Array && a.constructor === b.constructor
  return areBytes && Buffer.compare(a, b) === 0 ? true : undefined
}

expect.addEqualityTesters([areEqualBytes])
