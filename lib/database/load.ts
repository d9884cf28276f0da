// Space.load: encodes the entries of an iterable in short batches, and passes them to a Loader.

import { bySignal, checkSignal, unlessInterrupted } from '../base/abort.ts'
import { noop } from '../base/empty.ts'
import { invalid } from '../base/errors.ts'
import { fieldsOf } from '../base/fields.ts'
import { checkOptions } from '../base/known-options.ts'
import { checkNotUpdating, runningUpdates } from '../base/running-updates.ts'
import { Batch } from '../bytes/batch.ts'
import { describeType, encodeKey, encodeValue } from '../bytes/codec.ts'
import { type Encodings, encodingsOf, type KeyEncoding, type ValueEncoding } from '../bytes/encodings.ts'
import type { Components } from '../components/components.ts'
import { Loader } from '../engine/load/loader.ts'
import { type ExpiryOptions, type ExpiryTime, expiresAtOf } from '../engine/write/expiry.ts'
import { checkNotDropped, type KnownSpace } from '../engine/write/spaces/spaces.ts'
import { entryOptions, type LoadOptions } from './space-options.ts'

const expiryOptions = ['ttl', 'expiresAt']
const batchMax = { operations: 256, bytes: 128 << 10 } as const

type AnyOptions = LoadOptions<KeyEncoding, ValueEncoding>

/** @internal */
export class EntryLoad {
  readonly #components: Components
  readonly #space: KnownSpace
  readonly #encodings: Encodings
  readonly #expiresAtMs: number
  /** The time of the call. */
  readonly #start: ExpiryTime
  readonly #signal: AbortSignal | undefined
  readonly #loader: Loader
  #batch = new Batch()
  #count = 0
  /** The last call of `#submit` for an asynchronous source. */
  #submitting: Promise<void> | undefined
  #hasLeft = false

  constructor(components: Components, space: KnownSpace, encodings: Encodings, options: AnyOptions) {
    checkOptions('load', options, [...entryOptions, 'signal'])
    this.#components = components
    this.#space = space
    this.#encodings = encodingsOf(options, encodings)
    const startMs = components.time.now()
    this.#start = { now: () => startMs, leadMs: components.time.leadMs }
    this.#expiresAtMs = expiresAtOf(options, this.#start)
    this.#signal = options.signal
    this.#loader = new Loader(components, () => this.#check())
  }

  async run(entries: Iterable<unknown> | AsyncIterable<unknown>): Promise<number> {
    this.#check()
    this.#components.order.beforeSnapshot()
    if (
      typeof entries !== 'object' ||
      entries === null ||
      !(Symbol.asyncIterator in entries || Symbol.iterator in entries)
    )
      throw invalid(`load takes an iterable of [key, value], not ${describeType(entries)}.`)
    try {
      // An iterator of a database is both, and its synchronous form blocks on the disk.
      if (Symbol.asyncIterator in entries) await this.#addAll(entries)
      else for (const entry of entries) if (this.#add(entry)) await this.#submit()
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

  // Unlike `for await`, it ends at the signal and at `close` even if the source never answers.
  async #addAll(entries: AsyncIterable<unknown>): Promise<void> {
    const source = entries[Symbol.asyncIterator]()
    try {
      await this.#unlessEnded(this.#pull(source))
    } catch (error) {
      this.#hasLeft = true
      await this.#unlessEnded(leave(entries, source)).catch(noop)
      await this.#submitting?.catch(noop)
      throw error
    }
  }

  async #pull(source: AsyncIterator<unknown>): Promise<void> {
    while (!this.#hasLeft) {
      const { done, value } = await source.next()
      if (done || this.#hasLeft) return
      if (!this.#add(value)) continue
      this.#submitting = this.#submit()
      await this.#submitting
    }
  }

  #unlessEnded(work: Promise<void>): Promise<void> {
    return unlessInterrupted(work, bySignal('The load', this.#signal), this.#components.byClosing)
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
    const key = encodeKey(keyEncoding, entry[0])
    if (runningUpdates.length > 0) checkNotUpdating(this.#space, key)
    batch.put(id, key, encodeValue(valueEncoding, entry[1]), this.#expiryOf(entry[2]))
    this.#count++
    // Outside of the owner, the id of a new space may change while the iterable is awaited.
    const isProvisional = state !== 'stored' && this.#components.recovered.lock === undefined
    return isProvisional || batch.operations >= batchMax.operations || batch.payloadBytes >= batchMax.bytes
  }

  // An entry of `getEntry`, or a change of a feed, can serve as the expiry.
  #expiryOf(own: ExpiryOptions | undefined): number {
    if (own && !('sequence' in fieldsOf(own))) checkOptions('The expiry of an entry of load', own, expiryOptions)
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

// A stream of Node.js would get the `return` of its iterator only after its next chunk, so it is destroyed directly.
async function leave(entries: object, source: AsyncIterator<unknown>): Promise<void> {
  if ('pipe' in entries && 'destroy' in entries && typeof entries.destroy === 'function') entries.destroy()
  await source.return?.()
}
