// StoredSortedSet: members with scores, in the order of the scores and then of the members' bytes. A large one has a
// tree for the order, and an entry for each member with its score.
import { noBytes } from '../../base/empty.ts'
import type { Entry, Pair, Steps } from '../../base/source.ts'
import { type BTreePosition, rankOf } from './b-tree.ts'
import { bulkMin, type MemberAt } from './collection.ts'
import { damaged } from './head.ts'
import { endOf, startOf } from './items.ts'
import { viewOf } from './memory.ts'
import { type Picker, pickerByRank, sample } from './random.ts'
import { ScoreArray } from './score-array.ts'
import { itemOf, Position, positionAfter, type Scored, scoreAt, scoreBytes, scoredOf } from './scores.ts'
import { clearedMin, type Ranks, Sequence } from './sequence.ts'
import {
  announce,
  type CollectionStore,
  drain,
  each,
  fetched,
  mapped,
  type Reader,
  readerOver,
  repeat,
  type Scanned
} from './store.ts'

export interface Bound<Value> {
  readonly value: Value
  readonly isExclusive: boolean
}

/** A bound of members; the words are the ends of the set. */
export type MemberBound = Bound<Uint8Array> | 'start' | 'end'

export interface AddOptions {
  readonly only?: 'new' | 'existing' | undefined
  /** The score of an existing member changes only in this direction. */
  readonly direction?: 'up' | 'down' | undefined
  /** The score is added to that of the member. */
  readonly isIncrement?: boolean | undefined
  /** 0 in place of -0 counts as a change. */
  readonly tellsZerosApart?: boolean
  /** Makes the new score of an existing member. */
  readonly merge?: (before: number, given: number) => number
  /** `addMany` also counts the members whose scores have changed. */
  readonly countsChanged?: boolean
}

export interface Added {
  /** `skipped`: the options forbid the change. `invalid`: the sum of two infinities is not a number. */
  readonly outcome: 'added' | 'changed' | 'same' | 'skipped' | 'invalid'
  readonly score: number
}

/** Changes that are decided but not made. A member whose score changes is in both arrays. */
interface Changes {
  readonly removed: ScoreArray
  readonly added: ScoreArray
}

/** About the size of the entry of a member, without the member. */
const entryBytes = 32

const noOptions: AddOptions = {}

export class StoredSortedSet extends Sequence<Scored> {
  constructor(store: CollectionStore, key: Uint8Array, entry: Entry | undefined) {
    super(store, key, entry, 'sortedSet')
  }

  scoreOf(member: Uint8Array): number | undefined {
    if (this.id === undefined) return this.#scoreOf(member, undefined)
    const stored = this.members.find(member)
    return stored && scoreAt(stored, 0)
  }

  rankOf(member: Uint8Array): number | undefined {
    const score = this.scoreOf(member)
    return score === undefined ? undefined : rankOf(this.#placeOf(member, score))
  }

  insert({ member, score }: Scored): void {
    this.add(member, score)
  }

  /** They have to be in ascending or descending order, and all below or all above the others. */
  override insertNew(given: readonly Scored[]): boolean {
    const elements = isBefore(given.at(-1) as Scored, given[0] as Scored) ? given.toReversed() : given
    if (elements.some((element, i) => i > 0 && !isBefore(elements[i - 1] as Scored, element))) return false
    const isAbove = this.size === 0 || isBefore(this.at(-1) as Scored, elements[0] as Scored)
    if (!isAbove && !isBefore(elements.at(-1) as Scored, this.at(0) as Scored)) return false
    const longest = elements.reduce((a, b) => (b.member.length > a.member.length ? b : a)).member
    this.grow(longest)
    const isCompact = this.isCompact && this.#fitsCompact(this.size + elements.length, longest.length)
    const items = elements.map(({ member, score }) => itemOf(isCompact ? score + 0 : score, member))
    const hadPacked = this.id === undefined && this.size > 0
    this.step(() => this.tree.extend(items, isAbove ? 'back' : 'front'))
    this.isCompact = isCompact
    if (this.id === undefined) return true
    if (hadPacked) this.#putAllMembers()
    else for (const [i, { member }] of elements.entries()) this.#putMember(member, items[i] as Buffer)
    return true
  }

  /** REQUIRES: the score is not NaN. */
  add(member: Uint8Array, given: number, options: AddOptions = noOptions): Added {
    const key = this.id && this.members.keyOf(member)
    const before = this.#scoreOf(member, key)
    const added = decided(before, given, options)
    if (!isChange(added)) return added
    this.grow(member)
    const isCompact = this.isCompact && (before !== undefined || this.#fitsCompact(this.size + 1, member.length))
    // The compact encoding of Redis stores -0 as 0.
    const score = isCompact ? added.score + 0 : added.score
    const { tree } = this
    this.step(() => {
      if (before !== undefined) tree.remove(this.#placeOf(member, before), 1)
      tree.insert(tree.search(new Position(score, member, false)), itemOf(score, member))
    })
    if (key !== undefined) this.members.put(key, member, itemOf(score, noBytes), this.flags)
    else if (this.id !== undefined) this.#putAllMembers()
    this.isCompact = isCompact
    return added
  }

  /** Adds `count` elements in their order, and returns how many are new. @see Collection.change */
  addMany(count: number, elementAt: (index: number) => Scored, options: AddOptions): number | Steps<number> {
    if (count >= bulkMin) {
      this.expect(count)
      return this.#addSorted(readerOver(this.store, count, elementAt, this.bytesOf), options, false)
    }
    return this.change(count, (i) => {
      const { member, score } = elementAt(i)
      return isCounted(this.add(member, score, options), options)
    })
  }

  /** Removes `count` members, and returns how many existed. @see Collection.change */
  removeMany(count: number, memberAt: MemberAt): number | Steps<number> {
    if (count >= bulkMin && this.id !== undefined) return this.#removeSorted(count, memberAt)
    return this.change(count, (i) => this.remove(memberAt(i)))
  }

  override *addAll(reader: Reader<Scored>, options: AddOptions = noOptions): Steps<void> {
    this.beginBuild()
    yield* this.#addSorted(reader, options, true)
  }

  override *addAsWhole(reader: Reader<Scored>, options?: AddOptions): Steps<void> {
    let longest = 0
    const measured = (element: Scored): Scored => {
      longest = Math.max(longest, element.member.length)
      return element
    }
    this.isCompact = false
    yield* this.addAll(mapped(reader, measured), options)
    if (!this.#fitsCompact(this.size, longest)) return
    this.isCompact = true
    const zero = { value: 0, isExclusive: false }
    const zeros: Scored[] = []
    const ranks = yield* fetched(this.store, () => this.ranksByScore(zero, zero))
    yield* drain(this.reader(ranks), (element) => !Object.is(element.score, -0) || zeros.push(element))
    yield* each(this.store, zeros, ({ member }) => this.add(member, 0, { tellsZerosApart: true }))
  }

  /** The entries of the members are made from the tree, because their keys depend on the id. */
  protected override copyTrees(source: this): Steps<void> {
    let before: Scored | undefined
    return this.copyTree(source, source.tree, this.tree, (item) => {
      if (this.id === undefined) return
      const element = source.elementOf(item)
      const key = this.members.keyOf(element.member)
      if (this.members.has(key) || (before !== undefined && !isBefore(before, element)))
        throw damaged(source.key, 'its members are not in the order of their scores')
      this.members.put(key, element.member, viewOf(item, 0, scoreBytes), this.flags)
      before = element
    })
  }

  /** Collects as many changes as fit into memory, and makes them in the order of the tree, so each leaf is copied once. */
  *#addSorted(reader: Reader<Scored>, options: AddOptions, isBuild: boolean): Steps<number> {
    const { store } = this
    let changes: Changes | undefined
    let counted = 0
    const add = ({ member, score }: Scored): boolean => {
      if (this.id !== undefined) changes ??= { removed: new ScoreArray(store), added: new ScoreArray(store, true) }
      const added =
        changes === undefined ? this.add(member, score, options) : this.#collect(changes, member, score, options)
      return isCounted(added, options)
    }
    for (;;) {
      const elements = yield* reader()
      if (elements !== undefined && elements.length > 0) {
        const at = (index: number): Scored => elements[index] as Scored
        counted += yield* this.eachMember(
          elements.length,
          (i) => at(i).member,
          (_, i) => add(at(i))
        )
      }
      if (changes !== undefined && (elements === undefined || changes.added.isFull)) {
        yield* this.#removeFromTree(changes.removed)
        yield* this.#insertSorted(changes.added)
        if (isBuild) yield* this.built(changes.added.size, changes.added.bytes)
        changes = undefined
      }
      if (elements === undefined) return counted
    }
  }

  /** `add` that only records its change. */
  #collect({ removed, added }: Changes, member: Buffer, given: number, options: AddOptions): Added {
    const stored = this.scoreOf(member)
    const index = added.indexOf(member)
    const before = index < 0 ? stored : added.scores[index]
    const result = decided(before, given, options)
    if (!isChange(result)) return result
    this.store.expectWrites?.()
    this.grow(member)
    this.isCompact &&=
      before !== undefined || this.#fitsCompact(this.size + added.size - removed.size + 1, member.length)
    const score = this.isCompact ? result.score + 0 : result.score
    if (index >= 0) added.scores[index] = score
    else {
      if (before !== undefined) removed.push(member, before)
      added.push(member, score)
    }
    return result
  }

  *#insertSorted(added: ScoreArray): Steps<void> {
    const reader = added.reader(yield* added.order())
    for (let elements = yield* reader(); elements !== undefined; elements = yield* reader()) {
      const items = elements.map(itemOfScored)
      yield* this.#inRuns(items.length, (from) => this.tree.insertRun(items, from, positionAfter))
      for (let i = 0; i < items.length; i++) this.#putMember((elements[i] as Scored).member, items[i] as Buffer)
    }
  }

  *#removeSorted(count: number, memberAt: MemberAt): Steps<number> {
    const { store, size } = this
    let removed = new ScoreArray(store)
    const remove = (member: Uint8Array): boolean => {
      const key = this.members.keyOf(member)
      const score = this.#scoreOf(member, key)
      if (score === undefined) return false
      this.members.delete(key)
      removed.push(member, score)
      return true
    }
    this.expect(count)
    const reader = readerOver(store, count, memberAt, ({ length }) => length)
    for (let members = yield* reader(); members !== undefined; members = yield* reader()) {
      const given = members
      yield* this.eachMember(given.length, (i) => given[i] as Uint8Array, remove)
      if (!removed.isFull) continue
      yield* this.#removeFromTree(removed)
      removed = new ScoreArray(store)
    }
    yield* this.#removeFromTree(removed)
    return size - this.size
  }

  *#removeFromTree(removed: ScoreArray): Steps<void> {
    const reader = mapped(removed.reader(yield* removed.order()), itemOfScored)
    for (let items = yield* reader(); items !== undefined; items = yield* reader())
      yield* this.#inRuns(items.length, (from) => this.tree.removeRun(items, from, positionAfter))
  }

  /** `change` handles items from an index on, and returns their number. */
  #inRuns(count: number, change: (from: number) => number): Steps<void> {
    let from = 0
    return repeat(this.store, () => {
      from += this.step(() => change(from))
      return from < count
    })
  }

  #fitsCompact(size: number, memberBytes: number): boolean {
    const { sortedSetEntries, sortedSetValueBytes } = this.store.thresholds
    return size <= sortedSetEntries && memberBytes <= sortedSetValueBytes
  }

  /** Returns whether the member existed. */
  remove(member: Uint8Array): boolean {
    const key = this.id && this.members.keyOf(member)
    const score = this.#scoreOf(member, key)
    if (score === undefined) return false
    this.step(() => this.tree.remove(this.#placeOf(member, score), 1))
    if (key !== undefined) this.members.delete(key)
    return true
  }

  override removeRanks(ranks: Ranks): Steps<void> {
    const count = ranks.end - ranks.start
    return count >= clearedMin && count >= 2 * (this.size - count) ? this.#removeMost(ranks) : super.removeRanks(ranks)
  }

  /** Deletes the entries of all members as one range, and writes those of the rest again, unless they are long. */
  *#removeMost({ start, end }: Ranks): Steps<void> {
    announce(this.store, end - start)
    this.store.expectWrites?.()
    let bytesLeft = (end - start) * entryBytes
    const fits = ({ member }: Scored): boolean => {
      bytesLeft -= entryBytes + member.length
      return bytesLeft >= 0
    }
    yield* drain(this.reader({ start: 0, end: start }), fits)
    yield* drain(this.reader({ start: end, end: this.size }), fits)
    if (bytesLeft < 0) return yield* super.removeRanks({ start, end })
    yield* this.removeItems({ start, end })
    this.members.deleteAll()
    yield* drain(this.reader(), ({ member, score }) => this.#putMember(member, itemOf(score, noBytes)))
  }

  ranksByScore(min: Bound<number>, max: Bound<number>): Ranks {
    if (this.size === 0) return { start: 0, end: 0 }
    const rankAt = ({ value }: Bound<number>, isAfterEqual: boolean): number =>
      rankOf(this.tree.search(new Position(value, undefined, isAfterEqual)))
    const start = rankAt(min, min.isExclusive)
    return { start, end: Math.max(start, rankAt(max, !max.isExclusive)) }
  }

  /** The result has a meaning only if all members have the same score. */
  ranksByMember(min: MemberBound, max: MemberBound): Ranks {
    const rankAt = (bound: MemberBound, isMax: boolean): number => {
      if (typeof bound === 'string') return bound === 'start' ? 0 : this.size
      return rankOf(this.tree.search(new Position(undefined, bound.value, bound.isExclusive !== isMax)))
    }
    const start = rankAt(min, false)
    return { start, end: Math.max(start, rankAt(max, true)) }
  }

  override scan(cursor: number, count: number): Scanned<Scored> {
    if (this.id === undefined)
      return { elements: this.size === 0 ? [] : this.tree.read(0, this.size).map(scoredOf), cursor: 0 }
    const scanned = this.members.scan(cursor, count)
    return { elements: scanned.elements.map(scoredOfPair), cursor: scanned.cursor }
  }

  /** @see sample */
  sample(count: number, isDistinct: boolean): Reader<Scored> {
    return sample(this, count, isDistinct)
  }

  /** @see Sampled */
  picker(): Picker<Scored> {
    return pickerByRank(this.store, this.size, (rank) => this.at(rank))
  }

  hold(held: ScoreArray, { member, score }: Scored): void {
    held.push(member, score)
  }

  heldAt(held: ScoreArray, index: number): Scored {
    return held.at(index)
  }

  memberOf({ member }: Scored): Buffer {
    return member
  }

  bytesOf({ member }: Scored): number {
    return member.length + scoreBytes
  }

  protected elementOf(item: Buffer): Scored {
    if (item.length < scoreBytes) throw damaged(this.key, 'a member has no score')
    return scoredOf(item)
  }

  protected override removed({ member }: Scored): void {
    if (this.id !== undefined) this.members.delete(this.members.keyOf(member))
  }

  #scoreOf(member: Uint8Array, key: Buffer | undefined): number | undefined {
    if (key !== undefined) {
      const stored = this.members.get(key)
      return stored && scoreAt(stored, 0)
    }
    const { content } = this
    for (let at = 0, end = 0; at < content.length; at = end) {
      end = endOf(content, at)
      const start = startOf(content, at) + scoreBytes
      let i = end - start === member.length ? member.length : -1
      while (i > 0 && content[start + i - 1] === member[i - 1]) i--
      if (i === 0) return scoreAt(content, start - scoreBytes)
    }
    return undefined
  }

  #placeOf(member: Uint8Array, score: number): BTreePosition {
    return this.tree.search(new Position(score, member, true), true)
  }

  /** All pages of a tree that has just become large are in memory. */
  #putAllMembers(): void {
    for (let rank = 0; rank < this.size;) {
      for (const item of this.tree.read(rank, this.size)) {
        this.#putMember(viewOf(item, scoreBytes), item)
        rank++
      }
    }
  }

  #putMember(member: Buffer, item: Buffer): void {
    this.members.put(this.members.keyOf(member), member, viewOf(item, 0, scoreBytes), this.flags)
  }
}

/** What becomes of a member whose score is `before`. */
function decided(before: number | undefined, given: number, options: AddOptions): Added {
  const { only, direction, isIncrement, tellsZerosApart, merge } = options
  if (only === (before === undefined ? 'existing' : 'new')) return { outcome: 'skipped', score: given }
  const score = before === undefined ? given : isIncrement === true ? before + given : (merge?.(before, given) ?? given)
  if (Number.isNaN(score)) return { outcome: 'invalid', score }
  if (before === undefined) return { outcome: 'added', score }
  if (direction !== undefined && (direction === 'up' ? score <= before : score >= before))
    return { outcome: 'skipped', score }
  const isSame = tellsZerosApart === true ? Object.is(score, before) : score === before
  return { outcome: isSame ? 'same' : 'changed', score }
}

const isChange = ({ outcome }: Added): boolean => outcome === 'added' || outcome === 'changed'

const isCounted = ({ outcome }: Added, { countsChanged }: AddOptions): boolean =>
  outcome === 'added' || (outcome === 'changed' && countsChanged === true)

const itemOfScored = ({ member, score }: Scored): Buffer => itemOf(score, member)

export const isBefore = (one: Scored, other: Scored): boolean =>
  one.score < other.score || (one.score === other.score && one.member.compare(other.member) < 0)

const scoredOfPair = ([member, score]: Pair): Scored => ({ member, score: scoreAt(score, 0) })
