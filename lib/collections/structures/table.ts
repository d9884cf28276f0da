// Table: what hashes and sets share: members that are found by their bytes. The content of a packed hash is a sequence of
// items (items.ts), each field followed by its value; that of a packed set has only the members. Large ones use Members.
import { noBytes } from '../../base/empty.ts'
import type { Entry, Pair, Steps } from '../../base/source.ts'
import { packedMax } from './b-tree.ts'
import { Collection, type MemberAt } from './collection.ts'
import { damaged } from './head.ts'
import { bytesAt, endOf, isAt, sizeOfItem, withGap, without, writeItem } from './items.ts'
import { MemberPicker } from './member-picker.ts'
import { allocatePage } from './memory.ts'
import type { Pages } from './pages.ts'
import { type Picker, pickerByRank, sample } from './random.ts'
import type { ScoreArray } from './score-array.ts'
import { type CollectionStore, fetched, type Reader, type Scanned } from './store.ts'

/** Redis returns the members of a compact collection in a certain order, which only a packed one can keep. */
const compactMax = { size: 512, bytes: 8192 } as const

function fitsPacked(isCompact: boolean, size: number, bytes: number): boolean {
  const max = isCompact ? compactMax : packedMax
  return size <= max.size && bytes <= max.bytes
}

export abstract class Table<Element> extends Collection<Element> {
  size: number
  protected content: Buffer
  readonly #hasValues: boolean

  constructor(store: CollectionStore, key: Uint8Array, entry: Entry | undefined, type: 'hash' | 'set') {
    super(store, key, entry, type)
    this.size = this.opened.size
    this.content = this.opened.content
    this.#hasValues = type === 'hash'
  }

  has(member: Uint8Array): boolean {
    return this.id === undefined ? this.#find(member) >= 0 : this.members.has(this.members.keyOf(member))
  }

  override insertNew(elements: readonly Element[]): boolean {
    if (this.id === undefined && this.size > 0) return false
    const size = this.size + elements.length
    let isCompact = this.isCompact
    let bytes = 0
    for (const element of elements) {
      const member = this.memberOf(element)
      const value = this.valueIn(element)
      this.grow(member)
      isCompact &&= this.staysCompact(member, value, size)
      bytes += this.#bytesOf(member, value)
    }
    if (this.id === undefined && fitsPacked(isCompact, size, bytes)) {
      if (isCompact && !this.isInOrder(elements)) return false
      const content = allocatePage(bytes)
      elements.reduce((at, element) => this.#write(content, at, this.memberOf(element), this.valueIn(element)), 0)
      this.content = content
    } else {
      if (this.id === undefined) this.becomeLarge()
      for (const element of elements) {
        const member = this.memberOf(element)
        this.members.put(this.members.keyOf(member), member, this.valueIn(element), this.flags)
      }
    }
    this.size = size
    this.isCompact = isCompact
    this.isChanged = true
    return true
  }

  /** Returns whether the member existed. `isKnown`: the caller has just read it. */
  remove(member: Uint8Array, isKnown = false): boolean {
    if (this.id === undefined) {
      const at = this.#find(member)
      if (at < 0) return false
      this.content = without(this.content, at, this.#endOf(at))
    } else {
      const key = this.members.keyOf(member)
      if (!isKnown && !this.members.has(key)) return false
      this.members.delete(key)
    }
    this.size--
    this.isChanged = true
    return true
  }

  /** Removes `count` members, and returns how many existed. @see Collection.change */
  removeMany(count: number, memberAt: MemberAt): number | Steps<number> {
    return this.changeMembers(count, memberAt, (member) => this.remove(member))
  }

  /** Adds or replaces `count` members, and returns how many are new. A set has no values. @see Collection.change */
  putMany(count: number, memberAt: MemberAt, valueAt: MemberAt = () => noBytes): number | Steps<number> {
    return this.changeMembers(count, memberAt, (member, i) => this.put(member, valueAt(i)))
  }

  scan(cursor: number, count: number): Scanned<Element> {
    const scanned = this.id === undefined ? { elements: this.#packed(), cursor: 0 } : this.members.scan(cursor, count)
    return { elements: scanned.elements.map((pair) => this.elementOf(pair)), cursor: scanned.cursor }
  }

  /** @see sample */
  sample(count: number, isDistinct: boolean): Reader<Element> {
    return sample(this, count, isDistinct)
  }

  /** @see Sampled */
  picker(): Picker<Element> {
    const { store } = this
    const size = this.size + this.hiddenCount
    if (this.id === undefined) return pickerByRank(store, size, (rank) => this.#visible(this.#packedAt(rank)))
    const picker = new MemberPicker(store, this.key, this.members, size)
    return () => this.#pickWith(picker)
  }

  *#pickWith(picker: MemberPicker): Steps<Element | undefined> {
    const pair = yield* picker.pick()
    return this.hiddenCount === 0 ? this.elementOf(pair) : yield* fetched(this.store, () => this.#visible(pair))
  }

  #packedAt(rank: number): Pair {
    let at = 0
    for (let left = rank; left > 0; left--) at = this.#endOf(at)
    this.store.spend(this.size >>> 7)
    return this.#pairAt(at)
  }

  #visible(pair: Pair): Element | undefined {
    return this.isHidden(pair[0]) ? undefined : this.elementOf(pair)
  }

  hold(held: ScoreArray, element: Element): void {
    held.push(this.memberOf(element), 0)
    if (this.#hasValues) held.push(this.valueIn(element), 0)
  }

  heldAt(held: ScoreArray, index: number): Element {
    if (!this.#hasValues) return this.elementOf([held.memberAt(index), noBytes])
    return this.elementOf([held.memberAt(2 * index), held.memberAt(2 * index + 1)])
  }

  /** Makes it large, unless it is so. Returns its id. */
  unpack(): Uint8Array {
    if (this.id === undefined) {
      this.becomeLarge()
      for (const [name, bytes] of this.#packed()) this.members.put(this.members.keyOf(name), name, bytes, this.flags)
      this.content = noBytes
    }
    return this.id as Uint8Array
  }

  abstract memberOf(element: Element): Buffer
  protected abstract valueIn(element: Element): Buffer
  protected abstract elementOf(pair: Pair): Element
  /** Whether a compact collection stays so with this member, when it has that size. */
  protected abstract staysCompact(member: Uint8Array, value: Uint8Array, size: number): boolean

  protected get pages(): Pages | undefined {
    return undefined
  }

  /** @see hiddenCount */
  protected isHidden(_member: Uint8Array): boolean {
    return false
  }

  /** Where a new member goes in the content. */
  protected placeOf(_member: Uint8Array): number {
    return this.content.length
  }

  /** Whether a compact collection has its members in this order. */
  protected isInOrder(_elements: readonly Element[]): boolean {
    return true
  }

  protected valueOfMember(member: Uint8Array): Buffer | undefined {
    if (this.id !== undefined) return this.members.find(member)
    const at = this.#find(member)
    return at < 0 ? undefined : bytesAt(this.content, endOf(this.content, at))
  }

  /** Returns whether the member is new. `isMissing`: that answer, if the caller has just looked it up. */
  protected put(member: Uint8Array, value: Uint8Array, isMissing?: boolean): boolean {
    const key = this.id && this.members.keyOf(member)
    const at = key === undefined ? this.#find(member) : -1
    const isNew = key === undefined ? at < 0 : (isMissing ?? !this.members.has(key))
    if (!isNew && !this.#hasValues) return false
    this.grow(member)
    if (isNew) this.size++
    this.isChanged = true
    this.isCompact &&= this.staysCompact(member, value, this.size)
    if (key === undefined) this.#putPacked(at, member, value)
    else this.members.put(key, member, value, this.flags)
    return isNew
  }

  #putPacked(found: number, member: Uint8Array, value: Uint8Array): void {
    const start = found < 0 ? this.placeOf(member) : found
    const end = found < 0 ? start : this.#endOf(found)
    const bytes = this.#bytesOf(member, value)
    if (fitsPacked(this.isCompact, this.size, this.content.length - (end - start) + bytes)) {
      this.content = withGap(this.content, start, end, bytes)
      this.#write(this.content, start, member, value)
      return
    }
    this.content = without(this.content, start, end)
    this.unpack()
    this.members.put(this.members.keyOf(member), member, value, this.flags)
  }

  #bytesOf(member: Uint8Array, value: Uint8Array): number {
    return sizeOfItem(member.length) + (this.#hasValues ? sizeOfItem(value.length) : 0)
  }

  /** Returns the position after the member and its value. */
  #write(content: Buffer, at: number, member: Uint8Array, value: Uint8Array): number {
    const next = writeItem(content, at, member)
    return this.#hasValues ? writeItem(content, next, value) : next
  }

  /** The position of a member in the content; -1 if it is missing. */
  #find(member: Uint8Array): number {
    const { content } = this
    if (this.size > packedMax.size) this.store.spend(2)
    for (let at = 0; at < content.length;) {
      const end = endOf(content, at)
      if (isAt(content, at, end, member)) return at
      at = this.#hasValues ? endOf(content, end) : end
    }
    return -1
  }

  /** The position after the member at `at` and its value. */
  #endOf(at: number): number {
    const end = endOf(this.content, at)
    return this.#hasValues ? endOf(this.content, end) : end
  }

  #pairAt(at: number): Pair {
    const { content } = this
    return [bytesAt(content, at), this.#hasValues ? bytesAt(content, endOf(content, at)) : noBytes]
  }

  #packed(): Pair[] {
    const pairs: Pair[] = []
    for (let at = 0, end = 0; at < this.content.length; at = end) {
      end = this.#endOf(at)
      if (end > this.content.length) throw damaged(this.key, 'its head ends within a member')
      pairs.push(this.#pairAt(at))
    }
    this.store.spend(pairs.length >>> 1)
    return pairs
  }
}
