// Writes values of the RDB format, in the plain encodings and without compression. Redis chooses its own encoding when
// it loads them.
import type { Steps } from '../../../lib/internal/base.ts'
import {
  announce,
  type Collection,
  earliestExpiryOf,
  type HashField,
  type PlainElement,
  type StoredHash,
  StoredStream
} from '../../../lib/internal/collections.ts'
import { type Framing, RdbOutput } from './output.ts'
import { opcodes } from './read-file.ts'
import { streamTypes } from './read-stream.ts'
import { plainTypes, stringType } from './read-value.ts'
import { beginRedisHash } from './write-expiring-hash.ts'
import { writeStream } from './write-stream.ts'

/** Data gets the version of Redis 7.0, unless a field of a hash expires. */
export const writtenVersions = { redis70: 10, redis74: 12, valkey9: 80 } as const

export function writeLibrary(output: RdbOutput, code: Uint8Array): void {
  output.byte(opcodes.library)
  output.string(code)
}

/** Gives the fields of a hash other expiry times than the stored ones. None is before `earliestMs`. */
export interface FieldConversion {
  readonly earliestMs: number
  convert(field: HashField): HashField
}

/** Writes the type and the value, and flushes the output. */
export function* writeValue(
  output: RdbOutput,
  value: Uint8Array | Collection<unknown>,
  conversion?: FieldConversion
): Steps<void> {
  if (value instanceof Uint8Array) {
    output.byte(stringType)
    output.string(value)
  } else if (value instanceof StoredStream) {
    output.byte(streamTypes.withCounters)
    yield* writeStream(output, value)
  } else yield* writeElements(output, value, conversion)
  output.flush()
}

function* writeElements(output: RdbOutput, collection: Collection<unknown>, conversion?: FieldConversion): Steps<void> {
  announce(collection.store, collection.size)
  const write = begin(output, collection, conversion)
  const reader = collection.reader()
  for (let all = yield* reader(); all !== undefined; all = yield* reader()) {
    let bytes = 0
    for (const element of all) {
      write(element)
      bytes += collection.bytesOf(element)
    }
    collection.store.spend(all.length + (bytes >>> 10))
  }
}

/** Writes the type and the size, and returns the function that writes an element. */
function begin(
  output: RdbOutput,
  collection: Collection<unknown>,
  conversion?: FieldConversion
): (element: unknown) => void {
  const earliestMs = conversion?.earliestMs ?? earliestExpiryOf(collection)
  if (earliestMs !== undefined) {
    const write = beginRedisHash(output, (collection as StoredHash).withExpiries().size, earliestMs)
    return (field) => write(conversion?.convert(field as HashField) ?? (field as HashField))
  }
  output.byte(plainTypes[collection.type as keyof typeof plainTypes])
  output.length(collection.size)
  return (element) => writeElement(output, element as PlainElement)
}

function writeElement(output: RdbOutput, element: PlainElement): void {
  if (element instanceof Uint8Array) output.string(element)
  else if ('score' in element) {
    output.string(element.member)
    output.double(element.score)
  } else for (const bytes of element) output.string(bytes)
}

const portionBytes = 2 ** 18

/** Encoding: what `writeValue` writes for a collection of any size, in portions. The collection must not change. */
export class Encoding {
  /** Whether `next` has returned the last portion. */
  isDone = false
  readonly framing: Framing
  readonly #steps: Steps<void>
  readonly #chunks: Uint8Array[] = []
  #bytes = 0

  constructor(
    collection: Collection<unknown>,
    framing: Framing = { isNew: false, matters: false },
    conversion?: FieldConversion
  ) {
    const output = new RdbOutput((chunk) => {
      this.#chunks.push(chunk)
      this.#bytes += chunk.length
    })
    this.framing = output.framing = framing
    this.#steps = writeValue(output, collection, conversion)
  }

  /** Returns the chunks of the next portion, none of which is empty. After an error it must not be called again. */
  *next(): Steps<Uint8Array[]> {
    while (!this.isDone && this.#bytes < portionBytes) {
      const step = this.#steps.next()
      if (step.done === true) this.isDone = true
      else yield step.value
    }
    this.#bytes = 0
    return this.#chunks.splice(0)
  }
}
