// Stream: the public class of a stream, in the library and in the client.
import { noop } from '../../../base/empty.ts'
import type { Input } from '../../../bytes/input.ts'
import type {
  BoundKey,
  Coder,
  CollectionReadOptions,
  CollectionWaitOptions,
  CollectionWriteOptions,
  Flags
} from '../backend.ts'
import type { CollectionIterator } from '../handle.ts'
import { type FollowOptions, following } from './following.ts'
import { ConsumerGroup } from './group.ts'
import { beforeAll, type IdRange, rangeOptions, type StreamEntry, StreamHandle } from './handle.ts'
import type { GroupInfo, Row, StreamArguments, StreamInfo } from './requests.ts'

/** Which of the oldest entries are removed. */
export type StreamTrim = (
  | {
      /** Keeps this many of the newest entries. */
      readonly maxSize: number
      readonly minId?: undefined
    }
  | {
      /** Keeps the entries from this id or time on. */
      readonly minId: string
      readonly maxSize?: undefined
    }
) & {
  /** true: may keep about 100 entries more, and removes them at once, which writes less. */
  readonly approximate?: boolean | undefined
}

/** Options of `add` of a stream. */
export interface StreamAddOptions extends CollectionWriteOptions {
  /** It has to be above every earlier id of the stream. Default: the present time and a counter. */
  readonly id?: string | undefined
  /** Removes old entries in the same write. */
  readonly trim?: StreamTrim | undefined
}

/** Options of `range` and `entries` of a stream. */
export interface StreamRange extends IdRange, CollectionReadOptions {
  /** true: from the newest entry to the oldest. */
  readonly reverse?: boolean | undefined
}

/** Where the reading of a stream begins. */
export interface StreamPosition {
  /** An id, or 'last' for the last id at the time of the call. Default: before the first entry. */
  readonly after?: string | undefined
}

/** Options of `read` of a stream. */
export interface StreamReadOptions extends StreamPosition, Omit<CollectionWaitOptions, 'sync'> {
  /** The most entries to return. Default: 100. */
  readonly limit?: number | undefined
}

const trimOptions = ['maxSize', 'minId', 'approximate']
const ownRangeOptions = [...rangeOptions, 'reverse']

/**
 * A log of entries under one key. An entry has fields with values, and an id that is higher than all earlier ones. Reading
 * removes nothing. A missing key is an empty stream. A stream without entries keeps its key, its last id and its groups.
 *
 * @example
 * const events = db.stream('events')
 * await events.add({ user: 'ada', action: 'login' })
 * for await (const { id, fields } of events.follow()) console.log(id, fields.action)
 */
export class Stream<Fields extends object = Record<string, string>> {
  readonly #handle: StreamHandle<Fields>

  /** @internal */
  constructor(place: BoundKey, names: Coder<string>, values: Coder<unknown>) {
    this.#handle = new StreamHandle(place, names, values)
  }

  /** Resolves to the number of entries. */
  async size(options?: CollectionReadOptions): Promise<number> {
    return this.#handle.calls.read('size', [], options)
  }

  /** Adds an entry with the own properties of an object, except those that are undefined. Resolves to its id. */
  async add(
    fields: Fields | { readonly [Name in keyof Fields]: Input<Fields[Name]> },
    options?: StreamAddOptions
  ): Promise<string> {
    const handle = this.#handle
    const id = options?.id === undefined ? undefined : handle.id(options.id)
    if (options?.trim !== undefined) handle.calls.checkOptions(options.trim, trimOptions)
    const stream = { id, ...(options?.trim && this.#trimOf(options.trim)) }
    return handle.calls.write('addEntry', handle.itemsOf(fields), options, { stream }, ['id', 'trim'])
  }

  /** Resolves to the fields of the entry with an id, or to undefined if there is none. */
  async get(id: string, options?: CollectionReadOptions): Promise<Fields | undefined> {
    const handle = this.#handle
    const first = handle.id(id)
    const [row] = await handle.calls.read('range', [], options, { stream: { first, last: first } })
    return row === undefined ? undefined : handle.entryOf(row as Row).fields
  }

  /** Resolves to the entries of a range. */
  async range(range?: StreamRange, ...further: []): Promise<StreamEntry<Fields>[]> {
    this.#handle.calls.checkFurther(further)
    return this.#handle.calls.range(this.#handle.decode, [], range, this.#flagsOf(range), ownRangeOptions)
  }

  /** Iterates over the entries of a range. It does not wait for new ones. */
  entries(range?: StreamRange, ...further: []): CollectionIterator<StreamEntry<Fields>> {
    this.#handle.calls.checkFurther(further)
    return this.#handle.calls.iterate(this.#handle.decode, [], range, this.#flagsOf(range), ownRangeOptions)
  }

  [Symbol.asyncIterator](): CollectionIterator<StreamEntry<Fields>> {
    return this.entries()
  }

  /** Resolves to all entries. */
  toArray(options?: CollectionReadOptions): Promise<StreamEntry<Fields>[]> {
    return this.range(options)
  }

  /** Resolves to the next entries after an id. If there are none, it waits `waitMs` for some. */
  async read(options?: StreamReadOptions): Promise<StreamEntry<Fields>[]> {
    const handle = this.#handle
    const given = handle.after(options?.after)
    const limit = handle.limit(options?.limit)
    const after = given === '$' ? await this.#lastId() : given
    return handle.entriesOf(await this.#readAfter({ after, limit }, options))
  }

  /** Iterates over the entries after an id, and then over each new one, until the loop is left. Not in a transaction. */
  follow(options: StreamPosition & FollowOptions = {}): CollectionIterator<StreamEntry<Fields>> {
    const handle = this.#handle
    handle.checkFollow(options, ['after'])
    const given = handle.after(options.after)
    const start = given === '$' ? this.#lastId() : Promise.resolve(given)
    // The first page reports the error.
    start.catch(noop)
    return following(handle, options, (signal) => this.#pages(start, signal))
  }

  /** Removes an entry. Resolves to whether it existed. */
  async delete(id: string, options?: CollectionWriteOptions): Promise<boolean> {
    return (await this.deleteMany([id], options)) === 1
  }

  /** Removes entries. Resolves to the number of those that existed. */
  async deleteMany(ids: Iterable<string>, options?: CollectionWriteOptions): Promise<number> {
    return this.#handle.calls.write('deleteEntries', this.#handle.ids(ids), options)
  }

  /** Removes the oldest entries, even if a group has not delivered them. Resolves to their number. */
  async trim(options: StreamTrim & CollectionWriteOptions, ...further: []): Promise<number> {
    this.#handle.calls.checkFurther(further)
    return this.#handle.calls.write('trimEntries', [], options, { stream: this.#trimOf(options) }, trimOptions)
  }

  /** Resolves to a description of the stream, or to undefined if the key is missing. */
  async info(options?: CollectionReadOptions): Promise<StreamInfo | undefined> {
    return this.#handle.calls.read('streamInfo', [], options)
  }

  /** Returns the consumer group with a name. It reads nothing, and `create` stores the group. */
  group(name: string, ...further: []): ConsumerGroup<Fields> {
    this.#handle.calls.checkFurther(further)
    return new ConsumerGroup(this.#handle, this.#handle.name(name, 'group'))
  }

  /** Resolves to a description of each consumer group, in the order of their names. */
  async groups(options?: CollectionReadOptions): Promise<GroupInfo[]> {
    return this.#handle.calls.read('groups', [], options)
  }

  /** Deletes the key, whatever it holds. Groups and last id go with it; `trim({ maxSize: 0 })` keeps them. */
  async clear(options?: CollectionWriteOptions): Promise<void> {
    return this.#handle.calls.write('clear', [], options)
  }

  async *#pages(start: Promise<string>, signal: AbortSignal): AsyncGenerator<readonly Row[], never> {
    const limit = this.#handle.limit()
    const options = { waitMs: Number.POSITIVE_INFINITY, signal }
    for (let after = await start; ;) {
      const rows = (await this.#readAfter({ after, limit }, options)) ?? []
      after = rows.at(-1)?.[0] ?? after
      yield rows
    }
  }

  #readAfter(stream: StreamArguments, options: CollectionWaitOptions = {}): Promise<readonly Row[] | undefined> {
    return this.#handle.calls.wait('readAfter', [], options, { stream }, ['after', 'limit'])
  }

  async #lastId(): Promise<string> {
    return (await this.info())?.lastId ?? beforeAll
  }

  #flagsOf(range: StreamRange | undefined): Flags {
    return { isLast: range?.reverse === true, stream: this.#handle.range(range) }
  }

  #trimOf(trim: StreamTrim): StreamArguments {
    const handle = this.#handle
    if ((trim?.maxSize === undefined) === (trim?.minId === undefined))
      throw handle.calls.invalid('takes either maxSize or minId for trimming, for example { maxSize: 1000 }')
    const keep = trim.minId === undefined ? handle.calls.count(trim.maxSize, 'maxSize') : handle.id(trim.minId, 'minId')
    return { keep, isApproximate: trim.approximate === true }
  }
}
