// MemberSet: the public class of a set, in the library and in the client.
import type { Input } from '../../bytes/input.ts'
import type { BoundKey, Coder, CollectionReadOptions, CollectionWriteOptions } from './backend.ts'
import { type CollectionIterator, type Decode, Handle, itemBy, type RandomOptions } from './handle.ts'

/** One or several other sets of the same space, transaction or client. */
export type OtherSets<Member> = MemberSet<Member> | readonly MemberSet<Member>[]

/**
 * Distinct members under one key, like a Set. Two members are the same if they are encoded to the same bytes. Their order
 * is undefined. A missing key is an empty set, and the key of an empty set is deleted.
 *
 * @example
 * const tags = db.set('tags')
 * await tags.add('lake')
 * console.log(await tags.has('lake')) // true
 */
export class MemberSet<Member = string> {
  readonly #handle: Handle
  readonly #members: Coder<Member>
  readonly #member: Decode<Member>

  /** @internal */
  constructor(place: BoundKey, members: Coder<Member>) {
    this.#handle = new Handle(place, 'set')
    this.#members = members
    this.#member = itemBy(members)
  }

  /** Returns undefined for anything but a set. @internal */
  static handleOf(set: unknown): Handle | undefined {
    return set instanceof MemberSet ? set.#handle : undefined
  }

  /** Resolves to the number of members. */
  async size(options?: CollectionReadOptions): Promise<number> {
    return this.#handle.read('size', [], options)
  }

  /** Resolves to whether the set has the member. */
  async has(member: Input<Member>, options?: CollectionReadOptions): Promise<boolean> {
    return (await this.#handle.read('has', [this.#members.encode(member)], options))[0] === true
  }

  /** Resolves to an array that tells for each member whether the set has it. */
  async hasMany(members: Iterable<Input<Member>>, options?: CollectionReadOptions): Promise<boolean[]> {
    return (await this.#handle.read('has', this.#handle.itemsOf(members, this.#members.encode), options)) as boolean[]
  }

  /** Adds a member. Resolves to whether it is new. */
  async add(member: Input<Member>, options?: CollectionWriteOptions): Promise<boolean> {
    return (await this.#handle.write('add', [this.#members.encode(member)], options)) === 1
  }

  /** Adds members. Resolves to the number of new ones. */
  async addMany(members: Iterable<Input<Member>>, options?: CollectionWriteOptions): Promise<number> {
    return this.#handle.write('add', this.#handle.itemsOf(members, this.#members.encode), options)
  }

  /** Removes a member. Resolves to whether it existed. */
  async delete(member: Input<Member>, options?: CollectionWriteOptions): Promise<boolean> {
    return (await this.#handle.write('delete', [this.#members.encode(member)], options)) === 1
  }

  /** Removes members. Resolves to the number of those that existed. */
  async deleteMany(members: Iterable<Input<Member>>, options?: CollectionWriteOptions): Promise<number> {
    return this.#handle.write('delete', this.#handle.itemsOf(members, this.#members.encode), options)
  }

  /** Removes a random member and resolves to it, or to undefined if the set is empty. */
  async pop(options?: CollectionWriteOptions): Promise<Member | undefined> {
    return this.#handle.firstTaken(this.#member, await this.#handle.write('pop', [1], options))
  }

  /** Removes up to `count` random members, and resolves to them. */
  async popMany(count: number, options?: CollectionWriteOptions): Promise<Member[]> {
    return this.#handle.decodeTaken(this.#member, await this.#handle.write('pop', [this.#handle.count(count)], options))
  }

  /** Resolves to a random member, or to undefined if the set is empty. */
  async random(options?: CollectionReadOptions): Promise<Member | undefined> {
    return (await this.randomMany(1, options))[0]
  }

  /** Resolves to up to `count` different random members. */
  randomMany(count: number, options?: RandomOptions): Promise<Member[]> {
    return this.#handle.random(this.#member, count, options)
  }

  /** Resolves to the members that are in this set or in one of the others. */
  union(others: OtherSets<Member>, options?: CollectionReadOptions): Promise<Member[]> {
    return this.#combine('union', others, options)
  }

  /** Resolves to the members that are in this set and in all of the others. */
  intersection(others: OtherSets<Member>, options?: CollectionReadOptions): Promise<Member[]> {
    return this.#combine('intersection', others, options)
  }

  /** Resolves to the members that are in this set and in none of the others. */
  difference(others: OtherSets<Member>, options?: CollectionReadOptions): Promise<Member[]> {
    return this.#combine('difference', others, options)
  }

  /** Resolves to all members. */
  async toArray(options?: CollectionReadOptions): Promise<Member[]> {
    return this.#handle.range(this.#member, [], options)
  }

  /** Iterates over the members. */
  values(options?: CollectionReadOptions): CollectionIterator<Member> {
    return this.#handle.iterate(this.#member, [], options)
  }

  [Symbol.asyncIterator](): CollectionIterator<Member> {
    return this.values()
  }

  /** Deletes the key, whatever it holds. */
  async clear(options?: CollectionWriteOptions): Promise<void> {
    return this.#handle.write('clear', [], options)
  }

  async #combine(
    name: 'union' | 'intersection' | 'difference',
    others: OtherSets<Member>,
    options: CollectionReadOptions | undefined
  ): Promise<Member[]> {
    const handle = this.#handle
    const keys = handle.keysWith([others].flat().map(MemberSet.handleOf))
    return handle.decodeAll(this.#member, await handle.read(name, [], options, {}, [], keys))
  }
}
