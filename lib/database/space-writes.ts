// SpaceWrites: the writes to a key space. It checks and encodes them. Space has their public types and documentation.
//
// A call encodes its key and value before it returns. For example, after `db.put('a', user)` with the encoding 'json', the
// caller may change `user` without awaiting the put. The bytes go straight to the Writer (engine/write/writer.ts), or
// first through `Spaces.write` if the space is new, has indexes, or has writes that wait.
//
// The parameter `next` is the argument after the options, which only the check of the arguments reads.

import { checkArguments, checkDeletedRange, checkOperation } from '../base/arguments.ts'
import { checkUpdater, runDecider, runUpdater } from '../base/callbacks.ts'
import { noBytes } from '../base/empty.ts'
import { invalid } from '../base/errors.ts'
import { fieldsOf, isObject } from '../base/fields.ts'
import { checkNoneUpdating, checkNotUpdating, runningUpdates } from '../base/running-updates.ts'
import type { Spans } from '../base/spans.ts'
import type { Batch } from '../bytes/batch.ts'
import { describeType, encodeKey, encodeValue } from '../bytes/codec.ts'
import {
  counterCodecOf,
  type Encodings,
  encodingsOf,
  type KeyEncoding,
  type ValueEncoding
} from '../bytes/encodings.ts'
import type { Components } from '../components/components.ts'
import { boundsOf, boundsToDelete, limitOf, type RangeOptions } from '../engine/read/bounds.ts'
import type { StoredEntry } from '../engine/read/entry.ts'
import type { Expected } from '../engine/write/checks.ts'
import type { ConditionalOutcome, SpaceKey } from '../engine/write/conditional.ts'
import { expiresAtOf, givenExpiryOf, never, touchedExpiryOf } from '../engine/write/expiry.ts'
import type { AnyOperation } from '../engine/write/operations.ts'
import { encodeApart } from '../engine/write/spaces/encode-apart.ts'
import { foreignSpaceError, isPlain, type KnownSpace, type Spaces } from '../engine/write/spaces/spaces.ts'
import { limits } from '../options/options.ts'
import { clearSome } from './limited-clear.ts'
import { ofOperation, ofSpace } from './parameters.ts'
import { type PointReads, toEntry } from './point-reads.ts'
import type { ClearOptions, Decided, Entry, PutOptions, WriteOptions } from './space-options.ts'

type AnyPutOptions = PutOptions<KeyEncoding, ValueEncoding>
type AnyWriteOptions = WriteOptions<KeyEncoding, ValueEncoding>

interface SpaceParts {
  readonly points: PointReads
  /** Returns the writes of the space that an operation names; undefined if that is no Space. */
  readonly writesOf: (space: unknown) => SpaceWrites | undefined
}

export class SpaceWrites {
  readonly #components: Components
  readonly #space: KnownSpace
  readonly #encodings: Encodings
  readonly #points: PointReads
  readonly #writesOf: SpaceParts['writesOf']

  constructor(components: Components, space: KnownSpace, encodings: Encodings, parts: SpaceParts) {
    this.#components = components
    this.#space = space
    this.#encodings = encodings
    this.#points = parts.points
    this.#writesOf = parts.writesOf
  }

  put(key: unknown, value: unknown, options?: AnyPutOptions, next?: unknown): Promise<void> {
    try {
      const components = this.#components
      components.checkWritable()
      if (options !== undefined || next !== undefined) checkArguments(ofSpace.put, options, next)
      const { keyEncoding, valueEncoding } = encodingsOf(options, this.#encodings)
      const keyed = encodeKey(keyEncoding, key)
      if (runningUpdates.length > 0) checkNotUpdating(this.#space, keyed)
      const valued = encodeValue(valueEncoding, value)
      const sync = options?.sync === true
      const expiresAtMs = options === undefined ? never : expiresAtOf(options, components.time)
      const { id } = this.#space
      if (isPlain(this.#space)) return components.writer.put(id, keyed, valued, sync, expiresAtMs)
      return this.#write((batch) => batch.put(id, keyed, valued, expiresAtMs), sync)
    } catch (error) {
      return Promise.reject(error)
    }
  }

  putSync(key: unknown, value: unknown, options?: AnyPutOptions, next?: unknown): void {
    const components = this.#components
    const knownSpace = this.#space
    components.checkWritable()
    if (options !== undefined || next !== undefined) checkArguments(ofSpace.putSync, options, next)
    const { keyEncoding, valueEncoding } = encodingsOf(options, this.#encodings)
    const keyed = encodeKey(keyEncoding, key)
    if (runningUpdates.length > 0) checkNotUpdating(knownSpace, keyed)
    const valued = encodeValue(valueEncoding, value)
    const expiresAtMs = expiresAtOf(options, components.time)
    components.spaces.writeSync((batch, into) => {
      into(knownSpace)
      batch.put(knownSpace.id, keyed, valued, expiresAtMs)
    }, options?.sync === true)
  }

  putZeroCopy(puts: Spans, sync: boolean): Promise<void> {
    try {
      this.#components.checkWritable()
      const { id } = this.#space
      if (isPlain(this.#space)) return this.#components.writer.putZeroCopy(id, puts, sync)
      return this.#write((batch) => batch.putZeroCopy(id, puts), sync)
    } catch (error) {
      return Promise.reject(error)
    }
  }

  del(key: unknown, options?: AnyWriteOptions, next?: unknown): Promise<void> {
    try {
      this.#components.checkWritable()
      if (options !== undefined || next !== undefined) checkArguments(ofSpace.del, options, next)
      const keyed = encodeKey(encodingsOf(options, this.#encodings).keyEncoding, key)
      const sync = options?.sync === true
      if (runningUpdates.length > 0) checkNotUpdating(this.#space, keyed)
      const { id } = this.#space
      if (isPlain(this.#space)) return this.#components.writer.del(id, keyed, sync)
      return this.#write((batch) => batch.del(id, keyed), sync)
    } catch (error) {
      return Promise.reject(error)
    }
  }

  delSync(key: unknown, options?: AnyWriteOptions, next?: unknown): void {
    const components = this.#components
    const knownSpace = this.#space
    components.checkWritable()
    checkArguments(ofSpace.delSync, options, next)
    const keyed = encodeKey(encodingsOf(options, this.#encodings).keyEncoding, key)
    if (runningUpdates.length > 0) checkNotUpdating(knownSpace, keyed)
    components.spaces.writeSync((batch, into) => {
      into(knownSpace)
      batch.del(knownSpace.id, keyed)
    }, options?.sync === true)
  }

  batch(operations: readonly AnyOperation[], options?: WriteOptions, next?: unknown): Promise<void> {
    try {
      this.#components.checkWritable()
      const { spaces } = this.#components
      const fill = this.#fillerOf('batch', operations, options, next)
      const sync = options?.sync === true
      if (!this.#mayRunCodecs(operations)) return spaces.write(fill, sync)
      return encodeApart(fill, (each, prepared) => spaces.write(each, sync, prepared))
    } catch (error) {
      return Promise.reject(error)
    }
  }

  batchSync(operations: readonly AnyOperation[], options?: WriteOptions, next?: unknown): void {
    this.#components.checkWritable()
    this.#components.spaces.writeSync(this.#fillerOf('batchSync', operations, options, next), options?.sync === true)
  }

  async deleteRange(range: RangeOptions<unknown>, options: AnyWriteOptions | undefined, further: []): Promise<void> {
    this.#components.checkWritable()
    checkDeletedRange(ofSpace.range, range)
    checkArguments(ofSpace.deleteRange, options, ...further)
    const { start, end } = boundsToDelete(range, encodingsOf(options, this.#encodings).keyEncoding)
    checkNoneUpdating(this.#space, { start, end })
    return this.#write((batch) => batch.deleteRange(this.#space.id, start ?? noBytes, end), options?.sync === true)
  }

  async clear(options: ClearOptions<unknown, KeyEncoding>, further: []): Promise<void> {
    this.#components.checkWritable()
    checkArguments(ofSpace.clear, options, ...further)
    const { limit, reverse, sync } = options
    const { keyEncoding } = encodingsOf(options, this.#encodings)
    const { start, end } = boundsOf(options, keyEncoding)
    checkNoneUpdating(this.#space, { start, end })
    const { id } = this.#space
    if (limitOf(limit) === Number.MAX_SAFE_INTEGER) {
      return this.#write((batch) => batch.deleteRange(id, start ?? noBytes, end), sync === true)
    }
    return clearSome(this.#components, this.#space, { start, end }, limitOf(limit), reverse === true, sync === true)
  }

  async putIf(
    key: unknown,
    value: unknown,
    condition: unknown,
    options?: AnyPutOptions,
    next?: unknown
  ): Promise<boolean> {
    this.#components.checkWritable()
    checkArguments(ofSpace.putIf, options, next)
    const encodings = encodingsOf(options, this.#encodings)
    const encoded = kept(encodeValue(encodings.valueEncoding, value))
    const expiresAtMs = expiresAtOf(options, this.#components.time)
    const place = this.#place(key, encodings)
    return writeIf(condition, encodings, (expected) =>
      this.#components.conditional.putIf(place, expected, encoded, expiresAtMs, options?.sync === true)
    )
  }

  async delIf(key: unknown, condition: unknown, options?: AnyWriteOptions, next?: unknown): Promise<boolean> {
    this.#components.checkWritable()
    checkArguments(ofSpace.delIf, options, next)
    const encodings = encodingsOf(options, this.#encodings)
    return writeIf(condition, encodings, (expected) =>
      this.#components.conditional.delIf(this.#place(key, encodings), expected, options?.sync === true)
    )
  }

  async increment(key: unknown, by: number, options?: AnyPutOptions, next?: unknown): Promise<number> {
    this.#components.checkWritable()
    checkArguments(ofSpace.increment, options, next)
    const encodings = encodingsOf(options, this.#encodings)
    const expiresAtMs = expiresAtOf(options, this.#components.time)
    const increment = { by, codec: counterCodecOf(encodings.valueEncoding), expiresAtMs }
    return this.#components.conditional.increment(this.#place(key, encodings), increment, options?.sync === true)
  }

  async touch(key: unknown, options: AnyPutOptions, next?: unknown): Promise<boolean> {
    this.#components.checkWritable()
    checkArguments(ofSpace.touch, options, next)
    const expiresAtMs = touchedExpiryOf(options, this.#components.time)
    const place = this.#place(key, encodingsOf(options, this.#encodings))
    return this.#components.conditional.expireAt(place, expiresAtMs, options.sync === true)
  }

  async persist(key: unknown, options?: AnyWriteOptions, next?: unknown): Promise<boolean> {
    this.#components.checkWritable()
    checkArguments(ofSpace.persist, options, next)
    const place = this.#place(key, encodingsOf(options, this.#encodings))
    return this.#components.conditional.expireAt(place, never, options?.sync === true)
  }

  async decide<Key, Value, Result>(
    keys: readonly unknown[],
    decide: (entries: readonly (Entry<Value> | undefined)[], nowMs: number) => Decided<Key, Value, Result>,
    options?: WriteOptions,
    next?: unknown
  ): Promise<Result> {
    this.#components.checkWritable()
    checkArguments(ofSpace.decide, options, next)
    if (!Array.isArray(keys)) throw invalid(`decide takes an array of keys, not ${describeType(keys)}.`)
    if (typeof decide !== 'function') throw invalid(`decide takes a function, not ${describeType(decide)}.`)
    const { valueEncoding } = this.#encodings
    const keyed = keys.map((key) => this.#place(key, this.#encodings))
    const encodedKeys = keyed.map(({ key }) => key)
    for (const key of encodedKeys) this.#points.noteUse(key)
    const note = this.#components.spaces.blocked.noteLater()
    return this.#components.conditional.decide(
      this.#space,
      keyed,
      (stored, nowMs) => {
        const entries = stored.map(
          (entry, i) => entry && toEntry<Value>((keyed[i] as SpaceKey).key, entry, valueEncoding)
        )
        const { operations, result } = runDecider(
          { scope: this.#space, keys: encodedKeys },
          () => decide(entries, nowMs),
          (operation: AnyOperation) => this.#checkNotUpdating(operation),
          invalid
        )
        if (operations === undefined || operations.length === 0) return { result, writeTo: undefined }
        return {
          result,
          writeTo: (batch, into) => {
            for (const operation of operations) this.#writeTo(batch, into, operation)
            const spaceOf = (operation: AnyOperation): KnownSpace => this.#writesFor(operation).#space
            note?.((written) => written.addBatch(batch, operations.map(spaceOf)))
          }
        }
      },
      options?.sync === true
    )
  }

  async update<Value>(
    key: unknown,
    change: (value: Value | undefined) => Value | undefined,
    options?: AnyPutOptions,
    next?: unknown
  ): Promise<Value | undefined> {
    const components = this.#components
    components.checkWritable()
    checkUpdater(change, invalid)
    checkArguments(ofSpace.update, options, next)
    const encodings = encodingsOf(options, this.#encodings)
    const expiresAtMs = givenExpiryOf(options, components.time)
    const place = this.#place(key, encodings)
    const { space } = place
    this.#points.noteUse(place.key)
    const note = components.spaces.blocked.noteLater()
    const decide = ([stored]: readonly (StoredEntry | undefined)[]): ConditionalOutcome<Value | undefined> => {
      const entry = stored && toEntry<Value>(place.key, stored, encodings.valueEncoding)
      const result = runUpdater(space, place.key, change, entry?.value, invalid)
      if (result === undefined) return { result, writeTo: undefined }
      const value = encodeValue(encodings.valueEncoding, result)
      return {
        result,
        writeTo: (batch, into) => {
          into(space)
          batch.put(space.id, place.key, value, expiresAtMs ?? entry?.expiresAt ?? never)
          note?.((written) => written.addBatch(batch, [space]))
        }
      }
    }
    return components.conditional.decide(space, [place], decide, options?.sync === true, true)
  }

  delAtOwner(keys: readonly unknown[]): Promise<boolean[]> | undefined {
    this.#components.checkWritable()
    return this.#components.conditional.delMany?.(
      this.#space,
      keys.map((key) => this.#place(key, this.#encodings))
    )
  }

  // Writes through `spaces.write`, which stores the name of the space first if that is still necessary.
  #write(each: (batch: Batch) => void, sync: boolean): Promise<void> {
    return this.#components.spaces.write((batch, into) => {
      into(this.#space)
      each(batch)
    }, sync)
  }

  /** Checks the arguments of a batch, and returns the function that encodes its operations. */
  #fillerOf(
    method: 'batch' | 'batchSync',
    operations: unknown,
    options: WriteOptions | undefined,
    next: unknown
  ): Parameters<Spaces['write']>[0] {
    if (!Array.isArray(operations))
      throw invalid(`${method} takes an array of operations, not ${describeType(operations)}.`)
    checkArguments(ofSpace[method], options, next)
    return (batch, into) => {
      let left = operations.length
      for (const operation of operations as readonly AnyOperation[]) {
        this.#writeTo(batch, into, operation)
        // Reserves memory for the rest of a long batch. The size of the first operations serves as an estimate.
        const done = operations.length - --left
        if (done === firstSample.operations) batch.makeRoom(left / done, firstSample.bytesMax)
        else if (done === limits.slicedOperations) batch.makeRoom(left / done)
      }
    }
  }

  /** False if no function of the program, such as a codec or `toJSON`, is called to encode the operations. */
  #mayRunCodecs(operations: readonly AnyOperation[]): boolean {
    for (const operation of operations) {
      const encodings = this.#writesFor(operation).#encodings
      const { keyEncoding, valueEncoding } = encodingsOf(operation, encodings)
      if (keyEncoding.kind === 'codec' || valueEncoding.kind === 'codec' || valueEncoding.kind === 'json') return true
      // A range may have its own keyEncoding.
      if (operation.type === 'deleteRange' && isObject(fieldsOf(operation.range)['keyEncoding'])) return true
    }
    return false
  }

  #writeTo(batch: Batch, into: (space: KnownSpace) => void, operation: AnyOperation): void {
    const writes = this.#writesFor(operation)
    const { keyEncoding, valueEncoding } = encodingsOf(operation, writes.#encodings)
    const { id } = writes.#space
    checkOperation(operation, ofOperation)
    if (runningUpdates.length > 0) this.#checkNotUpdating(operation)
    into(writes.#space)
    if (operation.type === 'put') {
      const key = encodeKey(keyEncoding, operation.key)
      batch.put(id, key, encodeValue(valueEncoding, operation.value), expiresAtOf(operation, this.#components.time))
    } else if (operation.type === 'del') batch.del(id, encodeKey(keyEncoding, operation.key))
    else if (operation.type === 'deleteRange') {
      const { start, end } = boundsToDelete(operation.range, keyEncoding)
      batch.deleteRange(id, start ?? noBytes, end)
    } else {
      const { type } = operation as { type: unknown }
      throw invalid(`An operation's type must be 'put', 'del' or 'deleteRange', not ${String(type)}.`)
    }
  }

  #checkNotUpdating(operation: AnyOperation): void {
    const writes = this.#writesFor(operation)
    const { keyEncoding } = encodingsOf(operation, writes.#encodings)
    if (operation.type === 'deleteRange') checkNoneUpdating(writes.#space, boundsToDelete(operation.range, keyEncoding))
    else if (operation.type === 'put' || operation.type === 'del')
      checkNotUpdating(writes.#space, encodeKey(keyEncoding, operation.key))
  }

  // Checks that the space of an operation belongs to this database.
  #writesFor({ space }: AnyOperation): SpaceWrites {
    if (space === undefined) return this
    const writes = this.#writesOf(space)
    if (writes !== undefined && writes.#components === this.#components) return writes
    throw foreignSpaceError()
  }

  #place(key: unknown, { keyEncoding }: Encodings): SpaceKey {
    const keyed = kept(encodeKey(keyEncoding, key))
    if (runningUpdates.length > 0) checkNotUpdating(this.#space, keyed)
    return { space: this.#space, key: keyed }
  }
}

/** So few operations give only a rough estimate of the size of a batch. */
const firstSample = { operations: 16, bytesMax: 32 << 20 } as const

// Ten numbers have two forms in MessagePack (`widenDigit`), and either meets a condition. The first write never stores
// the form that the second one expects. Both begin at once, so that later calls do not overtake them.
function writeIf(
  condition: unknown,
  encodings: Encodings,
  write: (expected: Expected) => Promise<boolean>
): Promise<boolean> {
  const written = write(expectedOf(condition, encodings))
  const { value } = condition as { readonly value?: unknown }
  const { shortest, encode } = encodings.valueEncoding
  if (shortest === undefined || typeof value !== 'number') return written
  const other = Buffer.from(shortest.encode(value))
  if (other.length === encode(value).length) return written
  return Promise.all([written, write({ value: other })]).then((results) => results.includes(true))
}

function expectedOf(condition: unknown, { valueEncoding }: Encodings): Expected {
  const given = (typeof condition === 'object' && condition !== null ? condition : {}) as Record<string, unknown>
  if (Object.keys(given).length === 1) {
    if (given['absent'] === true) return 'absent'
    if (Number.isSafeInteger(given['sequence'])) return { sequence: given['sequence'] as number }
    if ('value' in given) return { value: Buffer.from(encodeValue(valueEncoding, given['value']) as Uint8Array) }
  }
  throw invalid('A condition is { absent: true }, { sequence } or { value }.')
}

// Copies the bytes, because the caller may overwrite them after its call has returned.
const kept = (bytes: string | Uint8Array): string | Uint8Array =>
  typeof bytes === 'string' ? bytes : Uint8Array.prototype.slice.call(bytes)
