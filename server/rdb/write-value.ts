// Writes values of the RDB format, in the plain encodings and without compression. Redis chooses its own encoding when
// it loads them.
import type { Steps } from '../../lib/base/source.ts'
import type { Collection } from '../../lib/collections/collection.ts'
import type { PlainElement } from '../../lib/collections/elements.ts'
import { Stream } from '../../lib/collections/streams/stream.ts'
import type { RdbOutput } from './output.ts'
import { streamTypes } from './read-stream.ts'
import { plainTypes, stringType } from './read-value.ts'
import { writeStream } from './write-stream.ts'

/** The version of Redis 7.0. */
export const writtenVersion = 10

export function typeByteOf(value: Uint8Array | Collection<unknown>): number {
  if (value instanceof Uint8Array) return stringType
  return value.type === 'stream' ? streamTypes.withCounters : plainTypes[value.type]
}

/** Writes what follows the type of a value. */
export function* writeValue(output: RdbOutput, value: Uint8Array | Collection<unknown>): Steps<void> {
  if (value instanceof Uint8Array) return output.string(value)
  if (value instanceof Stream) return yield* writeStream(output, value)
  output.length(value.size)
  const reader = value.reader()
  for (let all = yield* reader(); all !== undefined; all = yield* reader()) {
    for (const element of all) writeElement(output, element as PlainElement)
    value.store.spend(all.length)
  }
}

function writeElement(output: RdbOutput, element: PlainElement): void {
  if (element instanceof Uint8Array) output.string(element)
  else if ('score' in element) {
    output.string(element.member)
    output.double(element.score)
  } else for (const bytes of element) output.string(bytes)
}
