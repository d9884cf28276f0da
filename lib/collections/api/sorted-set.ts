// SortedSet: the public class of a sorted set, in the library and in the client.
import { isObject } from '../../base/fields.ts'
import type { Input } from '../../bytes/input.ts'
import type {
  BoundKey,
  Coder,
  CollectionReadOptions,
  CollectionWaitOptions,
  CollectionWriteOptions,
  Flags,
  Item
} from './backend.ts'
import { type CollectionIterator, type Decode, firstOf, Handle, itemBy, type RandomOptions } from './handle.ts'
import { MemberSet } from './set.ts'

/** A member with its score. */
export type ScoredMember<Member> = [member: Member, score: number]

/** At most one lower and one upper bound. */
export interface Between<Bound> {
  readonly gt?: Bound | undefined
  readonly gte?: Bound | undefined
  readonly lt?: Bound | undefined
  readonly lte?: Bound | undefined
}

/** Selects members by at most one of its properties; without any, all members. */
export interface SortedSetSelection<Member> {
  /** From `start` up to, but not including, `end`. Negative ranks count from the end. */
  readonly rank?: { readonly start?: number | undefined; readonly end?: number | undefined } | undefined
  readonly score?: Between<number> | undefined
  /** By the bytes of the members. It has a meaning only if all members have the same score. */
  readonly member?: Between<Input<Member>> | undefined
}

/** Options of `range`, and of the iterators of a sorted set. */
export interface SortedSetRange<Member> extends SortedSetSelection<Member>, CollectionReadOptions {
  /** true: from the highest score to the lowest. Ranks count in this direction, too. */
  readonly reverse?: boolean | undefined
  /** How many selected members are skipped. Not with `rank`. */
  readonly offset?: number | undefined
  /** The most members to return. Not with `rank`. */
  readonly limit?: number | undefined
}

/** Options of `add` and `addMany` of a sorted set. */
export interface SortedSetAddOptions extends CollectionWriteOptions {
  /** 'new': changes no score of an existing member. 'existing': adds no member. */
  readonly only?: 'new' | 'existing' | undefined
  /** The score of an existing member changes only in this direction. */
  readonly direction?: 'up' | 'down' | undefined
}

/** One or several sorted sets or sets of the same space, transaction or client. The members of a set have the score 1. */
export type OtherSortedSets<Member> =
  SortedSet<Member> | MemberSet<Member> | readonly (SortedSet<Member> | MemberSet<Member>)[]

/** Options of `union` and `intersection` of a sorted set. */
export interface SortedSetCombineOptions extends CollectionReadOptions {
  /** The factors for the scores of this set and of each other one. Default: all 1. */
  readonly weights?: readonly number[] | undefined
  /** How the scores of a member are combined. Default: 'sum'. */
  readonly aggregate?: 'sum' | 'min' | 'max' | undefined
}

const lowest: Flags = { isLast: false }
const highest: Flags = { isLast: true }
const addOptions = ['only', 'direction']
const rankNames = ['start', 'end']
const betweenNames = ['gt', 'gte', 'lt', 'lte']
const selectors = ['rank', 'score', 'member'] as const
const rangeOptions = [...selectors, 'reverse', 'offset', 'limit']

/**
 * Distinct members under one key, in the order of their scores, and of their bytes where scores are equal. Two members are
 * the same if they are encoded to the same bytes. A missing key is an empty set, and the key of an empty set is deleted.
 *
 * @example
 * const scores = db.sortedSet('scores')
 * await scores.add('ada', 90)
 * const best = await scores.range({ reverse: true, limit: 10 })
 */
export class SortedSet<Member = string> {
  readonly #handle: Handle
  readonly #members: Coder<Member>
  readonly #scored: Decode<ScoredMember<Member>>

  /** @internal */
  constructor(place: BoundKey, members: Coder<Member>) {
    this.#handle = new Handle(place, 'sortedSet')
    this.#members = members
    this.#scored = (all, at) => [members.decode(all[at] as Buffer), all[at + 1] as number]
  }

  /** Resolves to the number of members. */
  async size(options?: CollectionReadOptions): Promise<number> {
    return this.#handle.read('size', [], options)
  }

  /** Resolves to whether the set has the member. */
  async has(member: Input<Member>, options?: CollectionReadOptions): Promise<boolean> {
    return (await this.score(member, options)) !== undefined
  }

  /** Resolves to the score of a member, or to undefined if it is missing. */
  async score(member: Input<Member>, options?: CollectionReadOptions): Promise<number | undefined> {
    return (await this.#handle.read('get', [this.#members.encode(member)], options))[0] as number | undefined
  }

  /** Resolves to the scores in the order of the members, with undefined for each missing member. */
  async scoreMany(members: Iterable<Input<Member>>, options?: CollectionReadOptions): Promise<(number | undefined)[]> {
    const scores = await this.#handle.read('get', this.#handle.itemsOf(members, this.#members.encode), options)
    return scores as (number | undefined)[]
  }

  /** Resolves to the number of members before this one, or with `reverse` after it; undefined if it is missing. */
  async rank(
    member: Input<Member>,
    options?: CollectionReadOptions & { readonly reverse?: boolean | undefined }
  ): Promise<number | undefined> {
    const flags = options?.reverse === true ? highest : lowest
    return this.#handle.read('find', [this.#members.encode(member)], options, flags, ['reverse'])
  }

  /** Resolves to the member with this rank, or to undefined. A negative rank counts from the end. */
  async at(rank: number, options?: CollectionReadOptions): Promise<ScoredMember<Member> | undefined> {
    const at = this.#handle.index(rank, 'a rank')
    return firstOf(this.#scored, await this.#handle.read('range', [at, at, 0, -1], options))
  }

  /** Adds a member or changes its score. Resolves to whether it was added. */
  async add(member: Input<Member>, score: number, options?: SortedSetAddOptions): Promise<boolean> {
    const items = [this.#members.encode(member), this.#score(score)]
    return (await this.#handle.write('add', items, options, this.#addFlags(options), addOptions)) === 1
  }

  /** `add` for `[member, score]` pairs, for example those of a Map. Resolves to the number of added members. */
  async addMany(entries: Iterable<readonly [Input<Member>, number]>, options?: SortedSetAddOptions): Promise<number> {
    const items = this.#handle.pairsOf(entries, this.#members, (score) => this.#score(score))
    return this.#handle.write('add', items, options, this.#addFlags(options), addOptions)
  }

  /** Adds to the score of a member, and resolves to the sum. A missing member is added with the score `by`. */
  async increment(member: Input<Member>, by = 1, options?: CollectionWriteOptions): Promise<number> {
    return this.#handle.write('increment', [this.#members.encode(member), this.#score(by)], options)
  }

  /** Removes a member. Resolves to whether it existed. */
  async delete(member: Input<Member>, options?: CollectionWriteOptions): Promise<boolean> {
    return (await this.#handle.write('delete', [this.#members.encode(member)], options)) === 1
  }

  /** Removes members. Resolves to the number of those that existed. */
  async deleteMany(members: Iterable<Input<Member>>, options?: CollectionWriteOptions): Promise<number> {
    return this.#handle.write('delete', this.#handle.itemsOf(members, this.#members.encode), options)
  }

  /** Removes the members that `rank`, `score` or `member` selects. Resolves to their number. */
  async deleteRange(options: SortedSetSelection<Member> & CollectionWriteOptions, ...further: []): Promise<number> {
    this.#handle.checkFurther(further)
    const by = selectors.find((name) => isObject(options?.[name]))
    if (by === undefined)
      throw this.#handle.invalid(
        'takes rank, score or member with a bound, as in { score: { lt: 5 } }; clear() removes everything'
      )
    this.#handle.checkBounds(options[by] as object, by === 'rank' ? rankNames : betweenNames)
    const { items, flags } = this.#range(options)
    return this.#handle.write('deleteRange', items, options, flags, selectors)
  }

  /** Removes the member with the lowest score and resolves to it, or to undefined if the set is empty. */
  async popMin(options?: CollectionWaitOptions): Promise<ScoredMember<Member> | undefined> {
    return this.#handle.firstTaken(this.#scored, await this.#handle.pop(1, options, lowest))
  }

  /** Removes the member with the highest score and resolves to it, or to undefined if the set is empty. */
  async popMax(options?: CollectionWaitOptions): Promise<ScoredMember<Member> | undefined> {
    return this.#handle.firstTaken(this.#scored, await this.#handle.pop(1, options, highest))
  }

  /** Removes up to `count` members with the lowest scores, and resolves to them. */
  async popMinMany(count: number, options?: CollectionWaitOptions): Promise<ScoredMember<Member>[]> {
    const handle = this.#handle
    return handle.decodeTaken(this.#scored, await handle.pop(handle.count(count), options, lowest))
  }

  /** Removes up to `count` members with the highest scores. Resolves to them, the highest first. */
  async popMaxMany(count: number, options?: CollectionWaitOptions): Promise<ScoredMember<Member>[]> {
    const handle = this.#handle
    return handle.decodeTaken(this.#scored, await handle.pop(handle.count(count), options, highest))
  }

  /** Resolves to the number of members that `score` or `member` selects, without reading them. */
  async count(
    options?: Omit<SortedSetSelection<Member>, 'rank'> & CollectionReadOptions,
    ...further: []
  ): Promise<number> {
    this.#handle.checkFurther(further)
    const { items, flags } = this.#range(options)
    return this.#handle.read('count', items, options, flags, ['score', 'member'])
  }

  /**
   * Resolves to the selected members with their scores, in their order.
   *
   * @example
   * await scores.range({ score: { gte: 50, lt: 90 }, limit: 20 })
   */
  async range(options?: SortedSetRange<Member>, ...further: []): Promise<ScoredMember<Member>[]> {
    this.#handle.checkFurther(further)
    const { items, flags } = this.#range(options)
    return this.#handle.range(this.#scored, items, options, flags, rangeOptions)
  }

  /**
   * Resolves to the members that are in this set or in one of the others, in the order of their combined scores.
   *
   * @example
   * await today.union(yesterday, { weights: [1, 0.5] })
   */
  union(others: OtherSortedSets<Member>, options?: SortedSetCombineOptions): Promise<ScoredMember<Member>[]> {
    return this.#combine('union', others, options)
  }

  /** Resolves to the members that are in this set and in all of the others, in the order of their combined scores. */
  intersection(others: OtherSortedSets<Member>, options?: SortedSetCombineOptions): Promise<ScoredMember<Member>[]> {
    return this.#combine('intersection', others, options)
  }

  /** Resolves to the members that are in this set and in none of the others, with their scores. */
  difference(others: OtherSortedSets<Member>, options?: CollectionReadOptions): Promise<ScoredMember<Member>[]> {
    return this.#combine('difference', others, options)
  }

  /** Resolves to a random member with its score, or to undefined if the set is empty. */
  async random(options?: CollectionReadOptions): Promise<ScoredMember<Member> | undefined> {
    return (await this.randomMany(1, options))[0]
  }

  /** Resolves to up to `count` different random members with their scores. */
  randomMany(count: number, options?: RandomOptions): Promise<ScoredMember<Member>[]> {
    return this.#handle.random(this.#scored, count, options)
  }

  /** Resolves to all members with their scores, in their order. */
  toArray(options?: CollectionReadOptions): Promise<ScoredMember<Member>[]> {
    return this.range(options)
  }

  /** Iterates over what `range` would return. */
  entries(options?: SortedSetRange<Member>, ...further: []): CollectionIterator<ScoredMember<Member>> {
    this.#handle.checkFurther(further)
    const { items, flags } = this.#range(options)
    return this.#handle.iterate(this.#scored, items, options, flags, rangeOptions)
  }

  /** Iterates over the members of a range, without their scores. */
  values(options?: SortedSetRange<Member>, ...further: []): CollectionIterator<Member> {
    this.#handle.checkFurther(further)
    const { items, flags } = this.#range(options)
    return this.#handle.iterate(itemBy(this.#members), items, options, flags, rangeOptions)
  }

  [Symbol.asyncIterator](): CollectionIterator<ScoredMember<Member>> {
    return this.entries()
  }

  /** Deletes the key, whatever it holds. */
  async clear(options?: CollectionWriteOptions): Promise<void> {
    return this.#handle.write('clear', [], options)
  }

  async #combine(
    name: 'union' | 'intersection' | 'difference',
    others: OtherSortedSets<Member>,
    options: SortedSetCombineOptions | undefined
  ): Promise<ScoredMember<Member>[]> {
    const handle = this.#handle
    const keys = handle.keysWith(
      [others].flat().map((other) => (other instanceof SortedSet ? other.#handle : MemberSet.handleOf(other)))
    )
    const weights: number[] = Array.isArray(options?.weights) ? [...options.weights] : []
    const isValid =
      weights.length === keys.length && weights.every((one) => typeof one === 'number' && !Number.isNaN(one))
    if (options?.weights !== undefined && !isValid)
      throw handle.invalid(`takes ${keys.length} numbers as weights: one for this set, and one for each other`)
    const aggregate = handle.oneOf('aggregate', options?.aggregate, ['sum', 'min', 'max'])
    const own = name === 'difference' ? [] : ['weights', 'aggregate']
    return handle.decodeAll(this.#scored, await handle.read(name, weights, options, { aggregate }, own, keys))
  }

  #score(score: unknown): number {
    if (typeof score === 'number' && !Number.isNaN(score)) return score
    throw this.#handle.invalid(`takes a number as a score, not ${typeof score === 'number' ? score : typeof score}`)
  }

  #addFlags(options: SortedSetAddOptions | undefined): Flags {
    const handle = this.#handle
    const only = handle.oneOf('only', options?.only, ['new', 'existing'])
    const direction = handle.oneOf('direction', options?.direction, ['up', 'down'])
    if (only === 'new' && direction !== undefined) throw handle.invalid("takes no direction with only: 'new'")
    return { only, direction }
  }

  #range(given: SortedSetRange<Member> | undefined): { items: Item[]; flags: Flags } {
    const handle = this.#handle
    const options = given ?? {}
    const [by = 'score', other] = selectors.filter((name) => options[name] !== undefined)
    if (other !== undefined) throw handle.invalid(`takes ${by} or ${other}, not both`)
    const { offset, limit } = options
    const isLast = options.reverse === true
    if (by === 'rank') {
      handle.checkOptions(options.rank, rankNames)
      if ((offset ?? limit) !== undefined) throw handle.invalid('takes no offset or limit with rank: use start and end')
      return { items: handle.ranks(options.rank?.start, options.rank?.end), flags: { by, isLast } }
    }
    const bounds: Between<unknown> = options[by] ?? {}
    handle.checkOptions(bounds, betweenNames)
    const bound = (exclusive: unknown, inclusive: unknown, otherwise: number): Item => {
      if (exclusive !== undefined && inclusive !== undefined) throw handle.invalid('takes one bound at each end')
      const value = exclusive === undefined ? inclusive : exclusive
      return value === undefined ? otherwise : by === 'score' ? this.#score(value) : this.#members.encode(value)
    }
    const items = [
      bound(bounds.gt, bounds.gte, Number.NEGATIVE_INFINITY),
      bound(bounds.lt, bounds.lte, Number.POSITIVE_INFINITY),
      handle.count(offset ?? 0, 'offset'),
      limit === undefined || limit === -1 || limit === Number.POSITIVE_INFINITY ? -1 : handle.count(limit, 'limit')
    ]
    return { items, flags: { by, isLast, excludesMin: bounds.gt !== undefined, excludesMax: bounds.lt !== undefined } }
  }
}
