// StreamHandle: what a stream, its groups and their consumers share: ids, ranges, and the conversion of entries.
import { explained, shown } from '../../../bytes/explained.ts'
import { highestId, lowestId, neighbourOf, parseId, type StreamId, textOfId } from '../../structures/streams/ids.ts'
import type { BoundKey, Coder, Item, Items } from '../backend.ts'
import { type Decode, Handle } from '../handle.ts'
import type { Row, StreamArguments } from './requests.ts'

/** An entry of a stream. */
export interface StreamEntry<Fields> {
  /** Milliseconds since 1970 and a counter, such as '1767225600000-0'. */
  readonly id: string
  readonly fields: Fields
}

/** Selects entries by their ids. A time without a counter, such as '1767225600000', stands for that whole millisecond. */
export interface IdRange {
  readonly gt?: string | undefined
  readonly gte?: string | undefined
  readonly lt?: string | undefined
  readonly lte?: string | undefined
  /** The most entries to return. Default: all. */
  readonly limit?: number | undefined
}

/** @internal */
export const rangeOptions = ['gt', 'gte', 'lt', 'lte', 'limit']

/** No entry has this id, so all come after it. @internal */
export const beforeAll = '0-0'

const defaultLimit = 100

/** @internal */
export class StreamHandle<Fields> {
  readonly calls: Handle
  readonly #names: Coder<string>
  readonly #values: Coder<unknown>

  constructor(place: BoundKey, names: Coder<string>, values: Coder<unknown>) {
    this.calls = new Handle(place, 'stream')
    this.#names = names
    this.#values = values
  }

  id(given: unknown, what = 'an id'): string {
    return textOfId(this.#parse(given, what))
  }

  ids(given: Iterable<unknown>): Items {
    return this.calls.itemsOf(given, (id) => Buffer.from(this.id(id), 'latin1'))
  }

  /** The option `after`, with `$` for 'last'. */
  after(given: unknown = beforeAll): string {
    return given === 'last' ? '$' : this.id(given, "after, or 'last'")
  }

  /** The option `limit` of a call that reads one page. */
  limit(given: unknown = defaultLimit, what = 'limit'): number {
    if (Number.isSafeInteger(given) && (given as number) > 0) return given as number
    throw this.calls.invalid(`takes a whole number of at least 1 as ${what}, not ${String(given)}`)
  }

  name(given: unknown, what: 'group' | 'consumer'): string {
    if (typeof given === 'string' && given.isWellFormed()) return given
    throw this.calls.invalid(`takes a well-formed string as the name of a ${what}, not ${shown(given)}`)
  }

  range(range: IdRange | undefined): StreamArguments {
    const { gt, gte, lt, lte, limit } = range ?? {}
    if ((gt !== undefined && gte !== undefined) || (lt !== undefined && lte !== undefined))
      throw this.calls.invalid('takes only one of gt and gte, and one of lt and lte')
    let first: StreamId | undefined = gte === undefined ? lowestId : this.#parse(gte, 'gte')
    let last: StreamId | undefined = lte === undefined ? highestId : this.#parse(lte, 'lte', true)
    if (gt !== undefined) first = neighbourOf(this.#parse(gt, 'gt', true), 1)
    if (lt !== undefined) last = neighbourOf(this.#parse(lt, 'lt'), -1)
    const count =
      limit === undefined || limit === Number.POSITIVE_INFINITY ? undefined : this.calls.count(limit, 'limit')
    if (first === undefined || last === undefined) return { first: beforeAll, last: beforeAll, limit: 0 }
    return { first: textOfId(first), last: textOfId(last), limit: count }
  }

  /** For a call that makes several requests. `own`: the names of its own options. */
  checkWrite(options: unknown, own: readonly string[]): void {
    this.calls.checkOptions(options, this.calls.place.backend.writeOptions, own)
  }

  checkFollow(options: { readonly signal?: unknown }, own: readonly string[]): void {
    const { calls } = this
    calls.checkOptions(options, ['signal'], own)
    if (options.signal !== undefined && typeof (options.signal as AbortSignal | null)?.aborted !== 'boolean')
      throw calls.invalid('takes an AbortSignal as signal')
    if (calls.place.backend.wait === undefined)
      throw calls.invalid('waits for new entries, which a transaction cannot see. Call read(), or follow outside of it')
  }

  /** The own properties of an object and their values in turn. As in JSON, those that are undefined are left out. */
  itemsOf(fields: unknown): Items {
    const isObject = Object.prototype.toString.call(fields) === '[object Object]'
    const pairs = isObject ? Object.entries(fields as object).filter(([, value]) => value !== undefined) : []
    if (pairs.length === 0)
      throw this.calls.invalid(`takes an object with at least one field, such as { text: 'hi' }, not ${shown(fields)}`)
    const encode = (pair: unknown, part: number): Item => {
      const [name, value] = pair as [string, unknown]
      try {
        return part === 0 ? this.#names.encode(name) : this.#values.encode(value)
      } catch (error) {
        throw explained(error, `It concerns the field ${shown(name)} of the stream ${this.calls.place.shownKey()}.`)
      }
    }
    return this.calls.itemsOf(pairs, encode, 2)
  }

  entryOf([id, items]: Row): StreamEntry<Fields> {
    const fields: Record<string, unknown> = {}
    let name = ''
    try {
      for (let at = 0; at < items.length; at += 2) {
        name = this.#names.decode(items[at] as Buffer)
        const value = this.#values.decode(items[at + 1] as Buffer)
        // An assignment to `__proto__` would replace the prototype.
        if (name in fields) Object.defineProperty(fields, name, { value, ...ordinary })
        else fields[name] = value
      }
    } catch (error) {
      const key = this.calls.place.shownKey()
      throw explained(error, `It concerns the field ${shown(name)} of the entry ${id} in the stream ${key}.`)
    }
    return { id, fields: fields as Fields }
  }

  readonly decode: Decode<StreamEntry<Fields>> = (rows, at) => this.entryOf(rows[at] as Row)

  entriesOf(rows: readonly Row[] | undefined): Promise<StreamEntry<Fields>[]> {
    return this.calls.decodeAll(this.decode, rows ?? [])
  }

  /** `entriesOf` for entries that a consumer has taken. If one cannot be decoded, the error has them all. */
  takenEntriesOf(rows: readonly Row[] | undefined): Promise<StreamEntry<Fields>[]> {
    return this.calls.decodeTaken(this.decode, rows ?? [], (all, at) => bytesOfRow(all[at] as Row), pendingAdvice)
  }

  #parse(given: unknown, what: string, isEnd = false): StreamId {
    const id = typeof given === 'string' ? parseId(given, isEnd) : undefined
    if (id !== undefined) return id
    throw this.calls.invalid(`takes a string such as '1767225600000-0' as ${what}, not ${shown(given)}`)
  }
}

/** @internal */
export const pendingAdvice = 'The entries stay pending until they are acknowledged.'

/** An entry whose `fields` are pairs of Buffers, because a name need not be text either. @internal */
export function bytesOfRow([id, items]: Row): StreamEntry<Buffer[][]> {
  const pairOf = (_: unknown, at: number): Buffer[] => items.slice(2 * at, 2 * at + 2).map((item) => Buffer.from(item))
  return { id, fields: Array.from({ length: items.length / 2 }, pairOf) }
}

const ordinary = { enumerable: true, writable: true, configurable: true } as const
