// Handle: what the classes of collections share: checking options, encoding arguments, and decoding answers in slices.
// It holds no state of the collection, so making one reads nothing.
import { checkFurther, unsetBoundIn } from '../../base/arguments.ts'
import type { Fields } from '../../base/fields.ts'
import { faultIn } from '../../base/known-options.ts'
import { checkNotUpdating, runningUpdates } from '../../base/running-updates.ts'
import { type ToArray, toArray } from '../../base/to-array.ts'
import type {
  Answers,
  BoundKey,
  Coder,
  CollectionReadOptions,
  CollectionRequest,
  CollectionType,
  CollectionWaitOptions,
  CollectionWriteOptions,
  Cursor,
  Elements,
  Flags,
  Item,
  Items,
  Reads,
  Writes
} from './backend.ts'
import { Undecoded } from './undecoded.ts'

/** Iterates over a collection in pages. A loop closes it, also at `break`; otherwise call `return`. */
export interface CollectionIterator<Element> extends AsyncIterableIterator<Element>, ToArray<Element> {
  return(): Promise<IteratorResult<Element>>
}

/** Options of `randomMany`. */
export interface RandomOptions extends CollectionReadOptions {
  /** true: an element may be chosen several times, and the result has exactly `count` elements unless there are none. */
  readonly repeats?: boolean | undefined
}

/** More elements than this are encoded and decoded in slices. */
const sliceElements = 500
const sliceFailures = 20
/** Nothing else bounds the memory of such a result. */
const repeatedMax = 1_000_000
const noFlags: Flags = {}
const waitOptions = ['waitMs', 'signal']
const rangeRemovals: readonly (keyof Writes)[] = ['clear', 'deleteRange', 'remove', 'trim', 'trimEntries']
const none: readonly never[] = []

/** @internal */
export type Decode<Element> = (elements: Elements, at: number) => Element

/** @internal */
export class Handle {
  readonly place: BoundKey
  readonly #type: CollectionType
  readonly #keys: CollectionRequest['keys']
  /** The number of items in an element. */
  readonly #width: number

  constructor(place: BoundKey, type: CollectionType) {
    this.place = place
    this.#type = type
    this.#keys = [place.key]
    this.#width = type === 'hash' || type === 'sortedSet' ? 2 : 1
  }

  /** `others`: the names of the call's own options. */
  read<Name extends keyof Reads>(
    name: Name,
    items: Items,
    options: CollectionReadOptions | undefined,
    flags = noFlags,
    others: readonly string[] = none,
    keys = this.#keys
  ): Promise<Reads[Name]> {
    const { backend } = this.place
    if (options !== undefined) this.checkOptions(options, backend.readOptions, others)
    return backend.read({ name, type: this.#type, keys, items, flags }, options)
  }

  write<Name extends keyof Writes>(
    name: Name,
    items: Items,
    options: CollectionWriteOptions | undefined,
    flags = noFlags,
    others: readonly string[] = none,
    keys = this.#keys
  ): Promise<Writes[Name]> {
    const { backend } = this.place
    if (options !== undefined) this.checkOptions(options, backend.writeOptions, others)
    if (options !== undefined && rangeRemovals.includes(name))
      this.checkBounds(options, [...others, ...backend.writeOptions])
    if (runningUpdates.length > 0) this.#checkNotUpdating(keys)
    return backend.write({ name, type: this.#type, keys, items, flags }, options)
  }

  /** A call with the options `waitMs` and `signal`. Resolves to undefined when the time is over. */
  wait<Name extends keyof Answers>(
    name: Name,
    items: Items,
    options: CollectionWaitOptions = {},
    flags = noFlags,
    others: readonly string[] = none,
    keys = this.#keys
  ): Promise<Answers[Name] | undefined> {
    const { backend } = this.place
    this.checkOptions(options, backend.writeOptions, [
      ...others,
      ...waitOptions.filter((o) => !backend.writeOptions.includes(o))
    ])
    if (runningUpdates.length > 0) this.#checkNotUpdating(keys)
    const request = { name, type: this.#type, keys, items, flags }
    const { waitMs = 0, signal } = options
    if (typeof waitMs !== 'number' || !(waitMs >= 0))
      throw this.invalid(`takes a number of at least 0, or Infinity, as waitMs, not ${String(waitMs)}`)
    if (signal !== undefined && typeof signal?.aborted !== 'boolean')
      throw this.invalid('takes an AbortSignal as signal')
    if (backend.wait !== undefined) return backend.wait(request, { ...options, waitMs })
    if (waitMs === 0 && signal === undefined)
      return backend.write(request as CollectionRequest<keyof Writes>) as Promise<Answers[Name]>
    throw this.invalid(
      'takes neither waitMs nor signal in a transaction, which cannot see later writes. Wait outside of it'
    )
  }

  /** Removes up to `count` elements of a list or sorted set. */
  pop(count: number, options: CollectionWaitOptions | undefined, flags: Flags): Promise<Elements> {
    if (options === undefined) return this.write('pop', [count], options, flags)
    const given = count === 0 && (options?.waitMs ?? 0) > 0 ? { ...options, waitMs: 0 } : options
    return this.wait('pop', [count], given, flags).then((elements) => elements ?? none)
  }

  iterate<Element>(
    decode: Decode<Element>,
    items: Items,
    options: CollectionReadOptions | undefined,
    flags = noFlags,
    others: readonly string[] = none
  ): CollectionIterator<Element> {
    const { backend } = this.place
    if (options !== undefined) this.checkOptions(options, backend.readOptions, others)
    const cursor = backend.iterate({ name: 'range', type: this.#type, keys: this.#keys, items, flags }, options)
    const generator = elementsAt(cursor, decode, this.#width)
    return {
      toArray,
      next: () => generator.next(),
      // A generator that has not begun does not run its `finally`.
      return: () => generator.return().finally(() => cursor.close()),
      [Symbol.asyncIterator]() {
        return this
      }
    }
  }

  /** All elements of a `range`. */
  async range<Element>(
    decode: Decode<Element>,
    items: Items,
    options: CollectionReadOptions | undefined,
    flags = noFlags,
    others: readonly string[] = none
  ): Promise<Element[]> {
    const { backend } = this.place
    if (options !== undefined) this.checkOptions(options, backend.readOptions, others)
    const request = { name: 'range', type: this.#type, keys: this.#keys, items, flags } as const
    const answer = await (backend.readRange?.(request, options) ?? backend.read(request, options))
    if (!('next' in answer)) return this.decodeAll(decode, answer)
    const all: Element[] = []
    try {
      for (let page = await answer.next(); page !== undefined; page = await answer.next())
        for (let at = 0; at < page.length; at += this.#width) all.push(decode(page, at))
      return all
    } finally {
      answer.close()
    }
  }

  async random<Element>(decode: Decode<Element>, count: number, options?: RandomOptions): Promise<Element[]> {
    const flags = { repeats: options?.repeats === true }
    if (flags.repeats && count > repeatedMax) throw this.invalid(`takes a count of at most ${repeatedMax} with repeats`)
    return this.decodeAll(decode, await this.read('random', [this.count(count)], options, flags, ['repeats']))
  }

  async decodeAll<Element>(decode: Decode<Element>, elements: Elements, width = this.#width): Promise<Element[]> {
    const all: Element[] = []
    for (let at = 0; at < elements.length; at += width) {
      const pause = all.push(decode(elements, at)) % sliceElements === 0 && this.place.backend.spend(sliceElements)
      if (pause) await pause
    }
    return all
  }

  /** `decodeAll` for elements that the call has taken. If one cannot be decoded, the error has them all. */
  async decodeTaken<Element>(
    decode: Decode<Element>,
    elements: Elements,
    asBytes: Decode<unknown> = this.#bytesAt,
    advice = this.#adviceOn('taken its elements')
  ): Promise<Element[]> {
    const decoded: Element[] = []
    let undecoded: Undecoded | undefined
    for (let at = 0, count = 1; at < elements.length; at += this.#width, count++) {
      try {
        decoded.push(decode(elements, at))
      } catch (error) {
        undecoded ??= new Undecoded()
        undecoded.add(asBytes.call(this, elements, at), error)
      }
      // An error takes far longer than an element.
      const isSliceOver = count % (undecoded === undefined ? sliceElements : sliceFailures) === 0
      const pause = isSliceOver && this.place.backend.spend(sliceElements)
      if (pause) await pause
    }
    if (undecoded !== undefined) throw undecoded.errorWith(decoded, advice)
    return decoded
  }

  /** `decodeTaken` for at most one element. */
  firstTaken<Element>(decode: Decode<Element>, elements: Elements, done = 'taken its element'): Element | undefined {
    try {
      return firstOf(decode, elements)
    } catch (error) {
      const undecoded = new Undecoded()
      undecoded.add(this.#bytesAt(elements, 0), error)
      throw undecoded.errorWith([], this.#adviceOn(done))
    }
  }

  #bytesAt(elements: Elements, at: number): unknown {
    const bytes = Buffer.from(elements[at] as Buffer)
    return this.#width === 1 ? bytes : [bytes, elements[at + 1]]
  }

  #adviceOn(done: string): string {
    const isTransaction = this.place.backend.wait === undefined
    const unless = isTransaction ? ", if the transaction's function catches this error and so commits" : ''
    return `The call has ${done} all the same${unless}.`
  }

  /** `encode` returns the item with this number of an element. */
  itemsOf(given: Iterable<unknown>, encode: (element: unknown, part: number) => Item, width = 1): Items {
    if (typeof given !== 'object' || typeof given?.[Symbol.iterator] !== 'function' || given instanceof Uint8Array)
      throw this.invalid('takes an array or another iterable of elements')
    const all = Array.isArray(given) ? given.slice() : Array.from(given)
    const at = (index: number): Item => encode(all[Math.floor(index / width)], index % width)
    const length = all.length * width
    if (all.length > sliceElements) return { length, at }
    const items: Item[] = []
    while (items.length < length) items.push(at(items.length))
    return items
  }

  /** The items of `[first, second]` pairs. */
  pairsOf(given: Iterable<unknown>, first: Coder<unknown>, second: (value: unknown) => Item): Items {
    const encode = (pair: unknown, part: number): Item => {
      if (!Array.isArray(pair) || pair.length !== 2) throw this.invalid('takes pairs, as a Map has them')
      return part === 0 ? first.encode(pair[0]) : second(pair[1])
    }
    return this.itemsOf(given, encode, 2)
  }

  /** The keys of this and other collections. */
  keysWith(others: readonly (Handle | undefined)[]): CollectionRequest['keys'] {
    const keyOf = (other: Handle | undefined): Buffer => {
      if (other?.place.backend.scope === this.place.backend.scope) return (other as Handle).place.key
      throw this.invalid('takes another one of its type from the same space, transaction or client')
    }
    return [this.place.key, ...others.map(keyOf)]
  }

  index(value: unknown, what = 'an index'): number {
    if (Number.isSafeInteger(value)) return value as number
    throw this.invalid(`takes a whole number as ${what}, not ${String(value)}`)
  }

  count(value: unknown, what = 'a count'): number {
    if (Number.isSafeInteger(value) && (value as number) >= 0) return value as number
    throw this.invalid(`takes a whole number of at least 0 as ${what}, not ${String(value)}`)
  }

  /** The `range` of `Array.prototype.slice`. */
  ranks(start: unknown = 0, end: unknown = Number.POSITIVE_INFINITY): [number, number, number, number] {
    const first = this.index(start)
    const after = end === Number.POSITIVE_INFINITY ? undefined : this.index(end)
    return after === 0 ? [1, 0, 0, -1] : [first, (after ?? 0) - 1, 0, -1]
  }

  oneOf<Word extends string>(what: string, value: Word | undefined, words: readonly Word[]): Word | undefined {
    if (value === undefined || words.includes(value)) return value
    throw this.invalid(`takes '${words.join("' or '")}' as ${what}, not ${String(value)}`)
  }

  checkOptions(options: unknown, common: readonly string[], others: readonly string[] = none): void {
    const fault = faultIn(options, others.length === 0 ? common : [...others, ...common])
    if (fault !== undefined) throw this.invalid(`${fault}. Calls that end in Many take an array of elements`)
  }

  /** A removal of many elements refuses a bound that is undefined. */
  checkBounds(selection: object, names: readonly string[]): void {
    const fault = unsetBoundIn(selection as Fields, names)
    if (fault !== undefined) throw this.invalid(fault)
  }

  /** Checks the arguments after the last one that a call takes. */
  checkFurther(further: readonly unknown[]): void {
    if (further.length > 0) checkFurther(this.#callName(), further, this.place.backend.invalid)
  }

  #checkNotUpdating(keys: CollectionRequest['keys']): void {
    for (const key of keys) checkNotUpdating(this.place.backend.scope, key)
  }

  invalid(text: string): Error {
    return this.place.backend.invalid(`${this.#callName()} ${text}.`)
  }

  #callName(): string {
    return `This call of the ${this.#type === 'sortedSet' ? 'sorted set' : this.#type} ${this.place.shownKey()}`
  }
}

/** As a closure it would be slow, because V8 makes a prototype and a hidden class for each new generator function. */
async function* elementsAt<Element>(
  cursor: Cursor,
  decode: Decode<Element>,
  width: number
): AsyncGenerator<Element, void> {
  try {
    for (let page = await cursor.next(); page !== undefined; page = await cursor.next())
      for (let at = 0; at < page.length; at += width) yield decode(page, at)
  } finally {
    cursor.close()
  }
}

/** Decodes the item at this offset of each element. @internal */
export const itemBy =
  <Type>(coder: Coder<Type>, offset = 0): Decode<Type> =>
  (elements, at) =>
    coder.decode(elements[at + offset] as Buffer)

/** @internal */
export const firstOf = <Element>(decode: Decode<Element>, elements: Elements): Element | undefined =>
  elements.length === 0 ? undefined : decode(elements, 0)
