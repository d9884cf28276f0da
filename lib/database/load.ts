// Space.load: encodes the entries of an iterable in short batches, and passes them to a Loader.

import { checkSignal } from '../base/abort.ts'
import { noop } from '../base/empty.ts'
import { invalid } from '../base/errors.ts'
import { checkOptions } from '../base/known-options.ts'
import { Batch } from '../bytes/batch.ts'
import { describeType, encodeKey, encodeValue } from '../bytes/codec.ts'
import { type Encodings, encodingsOf, type KeyEncoding, type ValueEncoding } from '../bytes/encodings.ts'
import type { Components } from '../components/components.ts'
import { Loader } from '../engine/load/loader.ts'
import { type ExpiryOptions, expiresAtOf } from '../engine/write/expiry.ts'
import { checkNotDropped, type KnownSpace } from '../engine/write/spaces/spaces.ts'
import { entryOptions, type LoadOptions } from './space-options.ts'

const batchMax = { operations: 256, bytes: 128 << 10 } as const

type AnyOptions = LoadOptions<KeyEncoding, ValueEncoding>

/** @internal */
export class EntryLoad {
  readonly #components: Components
  readonly #space: KnownSpace
  readonly #encodings: Encodings
  readonly #expiresAtMs: number
  /** The time of the call. */
  readonly #start: () => number
  readonly #signal: AbortSignal | undefined
  readonly #loader: Loader
  #batch = new Batch()
  #count = 0

  constructor(components: Components, space: KnownSpace, encodings: Encodings, options: AnyOptions) {
    checkOptions('load', options, [...entryOptions, 'signal'])
    this.#components = components
    this.#space = space
    this.#encodings = encodingsOf(options, encodings)
    const startMs = components.time.now()
    this.#start = () => startMs
    this.#expiresAtMs = expiresAtOf(options, this.#start)
    this.#signal = options.signal
    this.#loader = new Loader(components, () => this.#check())
  }

  async run(entries: Iterable<unknown> | AsyncIterable<unknown>): Promise<number> {
    this.#check()
    if (
      typeof entries !== 'object' ||
      entries === null ||
      !(Symbol.asyncIterator in entries || Symbol.iterator in entries)
    )
      throw invalid(`load takes an iterable of [key, value], not ${describeType(entries)}.`)
    try {
      // An iterator of a database is both, and its synchronous form blocks on the disk.
      if (Symbol.asyncIterator in entries) {
        for await (const entry of entries) if (this.#add(entry)) await this.#submit()
      } else for (const entry of entries) if (this.#add(entry)) await this.#submit()
      await this.#submit()
      await this.#loader.flush()
      // An empty write syncs the log. A database that is closing syncs it anyway.
      if (this.#components.isClosed) await this.#components.closed
      else await this.#components.spaces.write(noop, true)
      return this.#count
    } finally {
      await this.#loader.discard()
    }
  }

  #check(): void {
    this.#components.checkWritable()
    checkNotDropped(this.#space)
    checkSignal('The load', this.#signal)
  }

  /** Returns whether the batch is complete. */
  #add(entry: unknown): boolean {
    if (!Array.isArray(entry))
      throw invalid(`Each entry of load must be [key, value], but entry ${this.#count} is ${describeType(entry)}.`)
    const batch = this.#batch
    const { keyEncoding, valueEncoding } = this.#encodings
    const { id, state } = this.#space
    batch.put(id, encodeKey(keyEncoding, entry[0]), encodeValue(valueEncoding, entry[1]), this.#expiryOf(entry[2]))
    this.#count++
    // Outside of the owner, the id of a new space may change while the iterable is awaited.
    const isProvisional = state !== 'stored' && this.#components.recovered.lock === undefined
    return isProvisional || batch.operations >= batchMax.operations || batch.payloadBytes >= batchMax.bytes
  }

  // Other third items are ignored, such as the distance in the result of a query.
  #expiryOf(own: ExpiryOptions | undefined): number {
    return own?.ttl === undefined && own?.expiresAt === undefined ? this.#expiresAtMs : expiresAtOf(own, this.#start)
  }

  async #submit(): Promise<void> {
    this.#check()
    if (this.#batch.operations === 0) return
    if (await this.#loader.add(this.#batch, [this.#space])) this.#batch.reset()
    else this.#batch = new Batch()
    await this.#components.turn.spend(batchMax.operations)
  }
}
