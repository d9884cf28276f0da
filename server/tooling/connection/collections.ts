// Collections on the command line: their elements in replies, requests and JSON, and their counts by type.
import { isUtf8 } from 'node:buffer'
import {
  type AnyElement,
  bytesOfElement,
  elementAt,
  fieldOf,
  formOf,
  itemsOf,
  type StreamElement,
  textOfId,
  wordsOfElement
} from '../../../lib/internal/collections.ts'
import { scoreText } from '../../base/protocol/printable.ts'
import type { ReplyValue } from '../../base/protocol/resp-replies.ts'
import { nounOf, type RedisType, redisTypes } from '../../base/protocol/type-names.ts'
import type { Framing } from '../../base/rdb/output.ts'
import { exit, exitCodes } from '../terminal/exit.ts'
import { entriesOf, plural } from '../terminal/output.ts'

export interface StoredCollection {
  readonly type: RedisType
  readonly size: number
  /** The number of elements in `portions`. That of a stream is more than its size. */
  readonly elementCount: number
  /** Only for a hash in which fields expire: none does before this time. Such a hash is read by `portions` alone. */
  readonly earliestExpiry?: number | undefined
  /** All elements in portions. It needs pages with expiry times from a snapshot. */
  portions(): AsyncIterable<readonly AnyElement[]> | Iterable<readonly AnyElement[]>
  /** The chunks of its type and value in the RDB format. It needs pages of that format from a snapshot. */
  encoded(framing: Framing): AsyncIterable<Uint8Array> | Iterable<Uint8Array>
}

/**
 * The elements of a collection from the position `offset` on, as one line of a file has them. The size may be Infinity
 * before the last part.
 */
export interface Part extends Pick<StoredCollection, 'type' | 'size'> {
  readonly offset: number
  readonly elements: readonly AnyElement[]
}

/** The size of the texts in the elements. */
export function bytesOfPart({ elements }: Pick<Part, 'elements'>): number {
  let bytes = 0
  for (const element of elements) {
    if (element instanceof Uint8Array) bytes += element.length
    else if (Array.isArray(element)) bytes += element[0].length + element[1].length
    else bytes += 'member' in element ? element.member.length : bytesOfElement(element as StreamElement)
  }
  return bytes
}

/** "hash with 3 fields" */
export const summaryOf = ({ type, size }: Pick<StoredCollection, 'type' | 'size'>): string =>
  `${nounOf(type)} with ${countOf(type, size)}`

function countOf(type: RedisType, size: number): string {
  if (type === 'stream') return entriesOf(size)
  return plural(size, type === 'hash' ? 'field' : type === 'list' ? 'value' : 'member')
}

export function elementsIn(type: RedisType, reply: readonly ReplyValue[]): readonly AnyElement[] {
  const items = reply as readonly Buffer[]
  if (type === 'list' || type === 'set') return items
  if (type === 'stream') return streamElementsIn(items)
  return Array.from({ length: items.length / 2 }, (_, i) => {
    const member = items[2 * i] as Buffer
    const second = items[2 * i + 1] as Buffer
    return type === 'hash' ? [member, second] : { member, score: scoreOf(second.toString()) }
  })
}

/** The fields in a reply with FIELDTIMES. */
export const timedFieldsIn = (items: readonly ReplyValue[]): readonly AnyElement[] =>
  Array.from({ length: items.length / 3 }, (_, i) => {
    const time = Number(items[3 * i + 2])
    return fieldOf(items[3 * i] as Buffer, items[3 * i + 1] as Buffer, time < 0 ? undefined : time)
  })

function streamElementsIn(words: readonly Buffer[]): StreamElement[] {
  const elements: StreamElement[] = []
  for (let at = 0; at < words.length;) {
    const found = elementAt(words, at)
    if (typeof found === 'string') throw exit(exitCodes.failed, `The reply of the server is no stream: ${found}.`)
    elements.push(found[0])
    at = found[1]
  }
  return elements
}

/** NaN if the text is no score. */
export const scoreOf = (text: string): number =>
  /^[+-]?(inf(inity)?|[\d.][\d.e+-]*)$/i.test(text) ? Number(text.replace(/inf.*/i, 'Infinity')) : Number.NaN

export { scoreText }

/** Text is a string, other bytes are {"base64": …}, and an element of several parts is an array. */
export function elementJson(element: AnyElement): string {
  if ('kind' in element) return streamElementJson(element)
  const parts = itemsOf(element).map(itemJson)
  if ('expiresAt' in element) parts.push(String(element.expiresAt))
  return parts.length === 1 ? (parts[0] as string) : `[${parts.join(',')}]`
}

function itemJson(item: Buffer | number): string {
  if (typeof item === 'number') return Number.isFinite(item) ? scoreText(item) : `"${scoreText(item)}"`
  return isUtf8(item) ? JSON.stringify(item.toString()) : `{"base64":"${item.toString('base64')}"}`
}

/** An object with the values of its form. Only an entry leaves out its kind. */
function streamElementJson(element: StreamElement): string {
  if (element.kind === 'entry') {
    const fields = element.fields.map((item, i) => (i % 2 === 0 ? `[${itemJson(item)}` : `${itemJson(item)}]`))
    return `{"id":"${textOfId(element.id)}","fields":[${fields.join(',')}]}`
  }
  const words = wordsOfElement(element)
  const values = (formOf(element.kind) ?? []).map(([name, kind], i) => {
    const word = words[i + 1] as Buffer
    if (kind === 'name' || kind === 'id') return `"${name}":${itemJson(word)}`
    return `"${name}":${kind === 'countOrUnknown' && String(word) === '-1' ? null : word}`
  })
  return `{"kind":"${element.kind}",${values.join(',')}}`
}

/** Counts keys by their type. A report names the types only if there is a collection. */
export class TypeCounts {
  readonly #keys = { string: 0, hash: 0, list: 0, set: 0, zset: 0, stream: 0 }
  elements = 0
  /** The number that `addElements` has counted for the latest key. */
  elementsOfKey = 0

  addElements(count: number, beginsKey: boolean): void {
    this.elements += count
    this.elementsOfKey = beginsKey ? count : this.elementsOfKey + count
  }

  add(type: RedisType | 'string'): void {
    this.#keys[type]++
  }

  get json(): TypeReport {
    return redisTypes.some((type) => this.#keys[type] > 0) ? { types: this.#keys, elements: this.elements } : {}
  }
}

export interface TypeReport {
  readonly types?: Readonly<Record<RedisType | 'string', number>>
  readonly elements?: number
}

/** "2 strings, 1 hash; 3 elements in the collections." */
export function typeSentences({ types, elements = 0 }: TypeReport): string[] {
  if (types === undefined) return []
  const counts = Object.entries(types)
    .filter(([, count]) => count > 0)
    .map(([type, count]) => plural(count, nounOf(type)).replace('hashs', 'hashes'))
  return [`${counts.join(', ')}; ${plural(elements, 'element')} in the collections.`]
}
