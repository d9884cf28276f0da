// List: the public class of a list, in the library and in the client.
import type { Input } from '../../bytes/input.ts'
import type {
  BoundKey,
  Coder,
  CollectionReadOptions,
  CollectionWaitOptions,
  CollectionWriteOptions,
  Flags,
  Items
} from './backend.ts'
import { type CollectionIterator, type Decode, firstOf, Handle, itemBy } from './handle.ts'

/** Options of `delete` of a list. */
export interface ListDeleteOptions extends CollectionWriteOptions {
  /** The most occurrences to remove. Default: all. */
  readonly limit?: number
  /** true: begins at the end of the list. */
  readonly reverse?: boolean | undefined
}

/** Options of `moveTo`. */
export interface MoveOptions extends CollectionWaitOptions {
  /** Where the value is taken. Default: 'start'. */
  readonly from?: 'start' | 'end' | undefined
  /** Where the value is added. Default: 'end'. */
  readonly to?: 'start' | 'end' | undefined
}

const atStart: Flags = { isLast: false }
const atEnd: Flags = { isLast: true }
const ends = ['start', 'end'] as const

/**
 * Values in an order under one key, like an Array. Two values are the same if they are encoded to the same bytes. A
 * negative index counts from the end. A missing key is an empty list, and the key of an empty list is deleted.
 *
 * @example
 * const jobs = db.list('jobs', { valueEncoding: 'json' })
 * await jobs.push({ mail: 'ada@example.com' })
 * const job = await jobs.shift({ waitMs: 5000 })
 */
export class List<Value = string> {
  readonly #handle: Handle
  readonly #values: Coder<Value>
  readonly #value: Decode<Value>

  /** @internal */
  constructor(place: BoundKey, values: Coder<Value>) {
    this.#handle = new Handle(place, 'list')
    this.#values = values
    this.#value = itemBy(values)
  }

  /** Resolves to the number of values. */
  async size(options?: CollectionReadOptions): Promise<number> {
    return this.#handle.read('size', [], options)
  }

  /** Adds a value at the end. Resolves to the new size. */
  async push(value: Input<Value>, options?: CollectionWriteOptions): Promise<number> {
    return this.#handle.write('add', [this.#values.encode(value)], options, atEnd)
  }

  /** Adds values at the end. Resolves to the new size. */
  async pushMany(values: Iterable<Input<Value>>, options?: CollectionWriteOptions): Promise<number> {
    return this.#handle.write('add', this.#handle.itemsOf(values, this.#values.encode), options, atEnd)
  }

  /** Adds a value at the start. Resolves to the new size. */
  async unshift(value: Input<Value>, options?: CollectionWriteOptions): Promise<number> {
    return this.#handle.write('add', [this.#values.encode(value)], options, atStart)
  }

  /** Adds values at the start, where they have the given order. Resolves to the new size. */
  async unshiftMany(values: Iterable<Input<Value>>, options?: CollectionWriteOptions): Promise<number> {
    return this.#handle.write('add', reversed(this.#handle.itemsOf(values, this.#values.encode)), options, atStart)
  }

  /** Removes the last value and resolves to it, or to undefined if the list is empty. */
  async pop(options?: CollectionWaitOptions): Promise<Value | undefined> {
    return this.#handle.firstTaken(this.#value, await this.#handle.pop(1, options, atEnd))
  }

  /** Removes up to `count` values at the end. Resolves to them, the last one first. */
  async popMany(count: number, options?: CollectionWaitOptions): Promise<Value[]> {
    const handle = this.#handle
    return handle.decodeTaken(this.#value, await handle.pop(handle.count(count), options, atEnd))
  }

  /** Removes the first value and resolves to it, or to undefined if the list is empty. */
  async shift(options?: CollectionWaitOptions): Promise<Value | undefined> {
    return this.#handle.firstTaken(this.#value, await this.#handle.pop(1, options, atStart))
  }

  /** Removes up to `count` values at the start, and resolves to them. */
  async shiftMany(count: number, options?: CollectionWaitOptions): Promise<Value[]> {
    const handle = this.#handle
    return handle.decodeTaken(this.#value, await handle.pop(handle.count(count), options, atStart))
  }

  /** Moves the first value to the end of another list, or of this one. Resolves to it; undefined if there is none. */
  async moveTo(target: List<Value>, options?: MoveOptions): Promise<Value | undefined> {
    const handle = this.#handle
    const keys = handle.keysWith([target instanceof List ? target.#handle : undefined])
    const isLast = handle.oneOf('from', options?.from, ends) === 'end'
    const isToLast = handle.oneOf('to', options?.to, ends) !== 'start'
    const moved = await handle.wait('move', [], options, { isLast, isToLast }, ['from', 'to'], keys)
    return moved && handle.firstTaken(this.#value, [moved], 'moved the element to its target')
  }

  /** Resolves to the value at an index, or to undefined if there is none. */
  async at(index: number, options?: CollectionReadOptions): Promise<Value | undefined> {
    const at = this.#handle.index(index)
    return firstOf(this.#value, await this.#handle.read('range', [at, at, 0, -1], options))
  }

  /** Replaces the value at an index. Resolves to whether the index exists. */
  async set(index: number, value: Input<Value>, options?: CollectionWriteOptions): Promise<boolean> {
    return this.#handle.write('replace', [this.#handle.index(index), this.#values.encode(value)], options)
  }

  /** Resolves to the values from `start` up to, but not including, `end`. */
  async slice(start?: number, end?: number, options?: CollectionReadOptions): Promise<Value[]> {
    return this.#handle.range(this.#value, this.#handle.ranks(start, end), options)
  }

  /** Keeps only the values that `slice` would return. */
  async trim(start: number, end?: number, options?: CollectionWriteOptions): Promise<void> {
    return this.#handle.write('trim', this.#handle.ranks(this.#handle.index(start), end).slice(0, 2), options)
  }

  /** Resolves to the first index of a value, or to -1. */
  async indexOf(value: Input<Value>, options?: CollectionReadOptions): Promise<number> {
    return (await this.#handle.read('find', [this.#values.encode(value)], options, atStart)) ?? -1
  }

  /** Resolves to the last index of a value, or to -1. */
  async lastIndexOf(value: Input<Value>, options?: CollectionReadOptions): Promise<number> {
    return (await this.#handle.read('find', [this.#values.encode(value)], options, atEnd)) ?? -1
  }

  /** Resolves to whether the list has the value. */
  async includes(value: Input<Value>, options?: CollectionReadOptions): Promise<boolean> {
    return (await this.indexOf(value, options)) >= 0
  }

  /** Inserts a value before the first occurrence of `pivot`. Resolves to whether there is one. */
  async insertBefore(pivot: Input<Value>, value: Input<Value>, options?: CollectionWriteOptions): Promise<boolean> {
    return this.#handle.write('insert', [this.#values.encode(pivot), this.#values.encode(value)], options, atStart)
  }

  /** Inserts a value after the first occurrence of `pivot`. Resolves to whether there is one. */
  async insertAfter(pivot: Input<Value>, value: Input<Value>, options?: CollectionWriteOptions): Promise<boolean> {
    return this.#handle.write('insert', [this.#values.encode(pivot), this.#values.encode(value)], options, atEnd)
  }

  /** Removes the occurrences of a value. Resolves to their number. */
  async delete(value: Input<Value>, options?: ListDeleteOptions): Promise<number> {
    const handle = this.#handle
    const limit = options?.limit === undefined ? undefined : handle.count(options.limit, 'limit')
    if (limit === 0) return 0
    const flags = options?.reverse === true ? atEnd : atStart
    return handle.write('remove', [this.#values.encode(value), limit ?? 0], options, flags, ['limit', 'reverse'])
  }

  /** Resolves to all values. */
  toArray(options?: CollectionReadOptions): Promise<Value[]> {
    return this.slice(0, undefined, options)
  }

  /** Iterates over the values; with `reverse` from the last to the first. */
  values(options?: CollectionReadOptions & { readonly reverse?: boolean | undefined }): CollectionIterator<Value> {
    const flags = options?.reverse === true ? atEnd : atStart
    return this.#handle.iterate(this.#value, this.#handle.ranks(), options, flags, ['reverse'])
  }

  [Symbol.asyncIterator](): CollectionIterator<Value> {
    return this.values()
  }

  /** Deletes the key, whatever it holds. */
  async clear(options?: CollectionWriteOptions): Promise<void> {
    return this.#handle.write('clear', [], options)
  }
}

const reversed = (items: Items): Items =>
  Array.isArray(items) ? items.reverse() : { length: items.length, at: (index) => items.at(items.length - 1 - index) }
