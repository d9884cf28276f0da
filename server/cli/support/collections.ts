// Collections on the command line: their elements in replies, requests and JSON, and their counts by type.
import { isUtf8 } from 'node:buffer'
import { type AnyElement, itemsOf } from '../../../lib/collections/elements.ts'
import type { ReplyValue } from '../../protocol/resp-replies.ts'
import { nounOf, type RedisType, redisTypes } from '../../protocol/type-names.ts'
import { plural } from './copying.ts'

export interface StoredCollection {
  readonly type: RedisType
  readonly size: number
  /** All elements in portions. It needs pages with expiry times from a snapshot. */
  portions(): AsyncIterable<readonly AnyElement[]> | Iterable<readonly AnyElement[]>
}

/** The elements of a collection from the position `offset` on, as one line of a file has them. */
export interface Part extends Pick<StoredCollection, 'type' | 'size'> {
  readonly offset: number
  readonly elements: readonly AnyElement[]
}

/** "hash with 3 fields" */
export const summaryOf = ({ type, size }: Pick<StoredCollection, 'type' | 'size'>): string =>
  `${nounOf(type)} with ${plural(size, type === 'hash' ? 'field' : type === 'list' ? 'value' : 'member')}`

/** The elements in a reply of PAGE or ELEMENTS. */
export function elementsIn(type: RedisType, reply: readonly ReplyValue[]): readonly AnyElement[] {
  const items = reply as readonly Buffer[]
  if (type === 'list' || type === 'set') return items
  return Array.from({ length: items.length / 2 }, (_, i) => {
    const [member, second] = [items[2 * i] as Buffer, items[2 * i + 1] as Buffer]
    return type === 'hash' ? [member, second] : { member, score: scoreOf(second.toString()) }
  })
}

/** NaN if the text is no score. */
export const scoreOf = (text: string): number =>
  /^[+-]?(inf(inity)?|[\d.][\d.e+-]*)$/i.test(text) ? Number(text.replace(/inf.*/i, 'Infinity')) : Number.NaN

/** The shortest text that `scoreOf` and Redis read as the same number. */
export const scoreText = (score: number): string =>
  Object.is(score, -0) ? '-0' : String(score).replace('Infinity', 'inf')

/** Text is a string, other bytes are {"base64": …}, and an element of two parts is an array. */
export function elementJson(element: AnyElement): string {
  const parts = itemsOf(element).map((item) => {
    if (typeof item === 'number') return Number.isFinite(item) ? scoreText(item) : `"${scoreText(item)}"`
    return isUtf8(item) ? JSON.stringify(item.toString()) : `{"base64":"${item.toString('base64')}"}`
  })
  return parts.length === 1 ? (parts[0] as string) : `[${parts.join(',')}]`
}

/** Counts keys by their type. A report names the types only if there is a collection. */
export class TypeCounts {
  readonly #keys = { string: 0, hash: 0, list: 0, set: 0, zset: 0 }
  /** The number of elements in all collections. */
  elements = 0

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
