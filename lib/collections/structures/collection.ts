// Collection: one collection during one command. It is opened on the entry of its key, read and changed, and then saved.
//
// 1. A method that is no generator is one step: if it throws a CacheMiss, it has changed nothing and can be called
//    again. The exceptions, `change` and `moveTo`, say so.
// 2. After a change, the store is consistent only once `save` was called. A host that gives up has to undo the writes.
// 3. A missing key is an empty collection, and an empty collection is not stored, except a stream.
// 4. Bytes are not copied: those given must not change until they are stored, and those returned must never change.
import { noBytes } from '../../base/empty.ts'
import { VarveError } from '../../base/errors.ts'
import { type Entry, putFlags, type Steps } from '../../base/source.ts'
import type { BTreeState } from './b-tree.ts'
import {
  type CollectionType,
  collectionTypes,
  damaged,
  headFlags,
  idAt,
  idBytes,
  idOf,
  isLarge,
  largeHeaderBytes,
  memberBytesMax,
  nextPageAt,
  packedHeaderBytes,
  sizeAt,
  sizeMax,
  typeOf,
  wrongType
} from './head.ts'
import { copy, uint32At, uint48At, writeUint32, writeUint48 } from './items.ts'
import { Members } from './members.ts'
import { allocatePage, viewOf } from './memory.ts'
import { type Pages, pageKey } from './pages.ts'
import { announce, type CollectionStore, each, fetched, type Reader, readerOf, repeat, type Scanned } from './store.ts'
import { deleteAllSubkeys, fewSubkeysMax, ownerKey, putOwner, subkeyKinds } from './subkeys.ts'

/** A build stores its subkeys after this many elements or bytes. */
export const batchMax = { elements: 2_000, bytes: 2 ** 20 } as const
const pagesPerStep = 256
const elementsPerRead = 256
/** Up to this number of steps, `change` uses no generator, which is faster. */
const fewStepsMax = 7
/** From this number of elements on, a change of a tree goes by runs, which costs more to set up. */
export const bulkMin = 64
/** A build does not know its size, and expects this one. */
const builtElements = 2 ** 16
/** Each read may keep a page in memory. */
const gatheredReadsMax = 32
const readAheadMembers = { min: 8, max: 32 } as const
const readAheadBytesMax = 4_096

export type MemberAt = (index: number) => Uint8Array
type MemberStep = (member: Uint8Array, index: number) => boolean

export abstract class Collection<Element> {
  // With more than four subclasses, V8 calls its runtime to define each public field. So they are only assigned.
  declare readonly store: CollectionStore
  declare readonly key: Uint8Array
  declare readonly type: CollectionType
  declare expiresAt: number | undefined
  /** @see headFlags.compact */
  declare isCompact: boolean
  /** Undefined while the collection is packed. */
  declare id: Uint8Array | undefined
  declare isChanged: boolean
  /** @see postpone */
  declare isPostponed: boolean
  /** As it was opened. */
  declare readonly opened: BTreeState
  declare isStored: boolean
  #hasOwner: boolean
  #hasGrown = false
  /** The result of `overValueAt`, if the collection was opened without the entry of its key. */
  overValue = 0
  #isCleared = false
  #members: Members | undefined
  #expected = 0
  /** What a build has added since its last batch. */
  #unstored: { elements: number; bytes: number } | undefined

  /** @throws VarveError: VARVE_WRONG_TYPE */
  constructor(store: CollectionStore, key: Uint8Array, entry: Entry | undefined, type: CollectionType) {
    if (entry !== undefined && typeOf(entry) !== type) throw wrongType(key, entry, type)
    const head = entry?.value
    this.store = store
    this.key = key
    this.type = type
    this.expiresAt = entry?.expiresAt
    this.isCompact = head === undefined || ((head[1] as number) & headFlags.compact) !== 0
    this.id = head && idOf(head)
    this.isChanged = this.isPostponed = false
    this.opened = head === undefined ? empty : stateOf(head)
    this.isStored = head !== undefined
    this.#hasOwner = this.id !== undefined
  }

  abstract get size(): number
  /** About `count` elements, beginning with the cursor 0. An element that exists during the whole scan is returned. */
  abstract scan(cursor: number, count: number): Scanned<Element>
  /** Adds an element, to a list at its end. */
  abstract insert(element: Element): unknown
  abstract bytesOf(element: Element): number
  protected abstract get content(): Buffer
  protected abstract get pages(): Pages | undefined

  /** Whether it has a key once it is saved. */
  get exists(): boolean {
    return this.size > 0 && !this.#isCleared
  }

  /** The number of elements that are stored, but have expired. */
  get hiddenCount(): number {
    return 0
  }

  /** Whether its elements have entries of their own (members.ts) when it is large. */
  get hasMembers(): boolean {
    return this.type !== 'list' && this.type !== 'stream'
  }

  /**
   * `insert` for many elements, in one step and much faster. Returns false, without an effect, if that is not possible for
   * their order. REQUIRES: there are some, and no member is among them twice or in the collection. Ids of a stream rise.
   */
  insertNew(_elements: readonly Element[]): boolean {
    return false
  }

  /** All elements; those of a list, stream or sorted set in their order. The collection must not change meanwhile. */
  reader(): Reader<Element> {
    return this.scanner(this.size)
  }

  /** All elements in the order of `scan`. Replies announce their length, so it fails unless there are `count`. */
  scanner(count?: number): Reader<Element> {
    let cursor: number | undefined = 0
    let found = 0
    return readerOf(this.store, () => {
      if (cursor === undefined) return undefined
      const scanned: Scanned<Element> = this.scan(cursor, elementsPerRead)
      cursor = scanned.cursor === 0 ? undefined : scanned.cursor
      found += scanned.elements.length
      if (count === undefined || (cursor === undefined ? found === count : found <= count)) return scanned.elements
      throw damaged(this.key, `its head counts ${count} members, but it has ${found > count ? 'more' : found}`)
    })
  }

  /** Visits the members in order. Each visit has to look its member up, and must not change the collection. */
  lookUpEach(members: readonly Buffer[], visit: (member: Buffer, index: number) => unknown): Steps<void> {
    if (this.id === undefined || members.length < readAheadMembers.min) return each(this.store, members, visit)
    let end = 0
    return each(this.store, members, (member, index) => {
      if (index === end) {
        this.members.readAhead(members.slice(index, index + readAheadMembers.max))
        end += readAheadMembers.max
      }
      visit(member, index)
    })
  }

  /**
   * Makes `count` steps, and returns how many of them returned true. A few steps run at once. If one of these throws a
   * CacheMiss, the host has to undo the writes and open the collection again.
   */
  change(count: number, step: (index: number) => boolean): number | Steps<number> {
    if (count > fewStepsMax) return this.changeInSlices(count, step)
    let counted = 0
    for (let i = 0; i < count; i++) if (step(i)) counted++
    return counted
  }

  /** `change` for steps that each look one member up. It reads the members together. */
  changeMembers(count: number, memberAt: MemberAt, step: MemberStep): number | Steps<number> {
    if (count < readAheadMembers.min) return this.change(count, (i) => step(memberAt(i), i))
    this.expect(count)
    return this.eachMember(count, memberAt, step)
  }

  /** It gets each member only once, because a call of the library encodes it each time. */
  protected *eachMember(count: number, memberAt: MemberAt, step: MemberStep): Steps<number> {
    let members: Uint8Array[] = []
    let start = 0
    let index = 0
    let counted = 0
    yield* repeat(this.store, () => {
      if (index === start + members.length) {
        start = index
        members = nextMembers(start, count, memberAt)
        if (this.id !== undefined) this.members.readAhead(members)
      }
      for (; index < start + members.length; index++) {
        if (step(members[index - start] as Uint8Array, index)) counted++
        this.store.spend(1)
        if (this.store.isSliceOver) return ++index < count
      }
      return index < count
    })
    return counted
  }

  *changeInSlices(count: number, step: (index: number) => boolean): Steps<number> {
    let counted = 0
    this.expect(count)
    yield* each(this.store, { length: count }, (_, i) => step(i) && counted++)
    return counted
  }

  /** Writes the changes, if there are any. After more than a few steps, use `saveInSlices`. */
  save(): void {
    this.#resume()
    if (!this.isChanged) return
    const { store, key, id, exists } = this
    this.pages?.write(this.flags)
    if (exists && id !== undefined && !this.#hasOwner) putOwner(store, id, key, this.flags)
    if (!exists && id !== undefined && this.#hasOwner) store.delSubkey(ownerKey(id))
    if (exists) this.putHead(this.head())
    else if (this.isStored) store.delHead(key)
    this.overValue = 0
    this.isStored = exists
    this.#hasOwner = exists && id !== undefined
    this.isChanged = this.#hasGrown = false
  }

  /**
   * Leaves the changes to a later `save`, so that the next command can add its own. Returns false, without an effect, if
   * they create or delete the key. That `save` may throw a CacheMiss, after which the host has to open the collection again.
   */
  postpone(): boolean {
    if (!this.isStored || !this.exists) return false
    this.isChanged = false
    this.isPostponed = true
    return true
  }

  *saveInSlices(): Steps<void> {
    if (this.pages?.isLong === true) yield* this.#writePages()
    this.save()
  }

  /** Removes all elements, in a time that does not depend on their number. REQUIRES: only a save follows. */
  protected *clear(): Steps<void> {
    // Postponed changes would otherwise be written after the deletes.
    this.save()
    yield* fetched(this.store, () => this.deleteSubkeys())
    this.#hasOwner = false
    this.#isCleared = this.isChanged = true
  }

  /** For a caller that overwrites or deletes the head itself. REQUIRES: no change before or afterwards. */
  deleteSubkeys(): void {
    const { store, id } = this
    if (id === undefined) return
    const size = this.size
    const nextPage = this.pages?.next ?? 0
    const isSmall = nextPage <= fewSubkeysMax && (!this.hasMembers || size <= fewSubkeysMax)
    const keys = !isSmall ? undefined : this.hasMembers ? this.members.fewKeys(fewSubkeysMax) : []
    if (keys === undefined) {
      deleteAllSubkeys(store, id)
      return
    }
    for (let number = 0; number < nextPage; number++) keys.push(pageKey(id, number))
    for (const key of [...keys, ownerKey(id)]) store.delSubkey(key)
  }

  /**
   * Adds all that a reader has, and stores the subkeys in several batches. They are invisible until `save` writes
   * the head. `add` returns the number of bytes that it has added. REQUIRES: the collection was opened without an entry.
   */
  *build<Given>(reader: Reader<Given>, add: (given: Given) => number): Steps<void> {
    this.beginBuild()
    for (let all = yield* reader(); all !== undefined; all = yield* reader()) {
      let bytes = 0
      yield* each(this.store, all, (given) => {
        bytes += add(given)
      })
      yield* this.built(all.length, bytes)
    }
  }

  /** `build` with elements. It reads those of a batch before it writes any, because unstored writes slow scans down. */
  *addAll(reader: Reader<Element>): Steps<void> {
    this.beginBuild()
    for (let isAtEnd = false; !isAtEnd;) {
      const all: Element[] = []
      // Each batch has a fixed cost, so they grow with the collection.
      const gatheredMax = Math.max(batchMax.elements, this.size)
      let bytes = 0
      for (
        let left = gatheredReadsMax;
        left > 0 && !isAtEnd && all.length < gatheredMax && bytes < batchMax.bytes;
        left--
      ) {
        const some = yield* reader()
        isAtEnd = some === undefined
        for (const element of some ?? []) {
          all.push(element)
          bytes += this.bytesOf(element)
        }
      }
      yield* this.insertAll(all)
      yield* this.built(all.length, bytes)
    }
  }

  /** Builds a copy. REQUIRES: the source has this type, and no changes that are not saved. @see build */
  copyFrom(source: this): Steps<void> {
    return this.addAll(source.reader())
  }

  /** `addAll` for a result whose encoding Redis chooses at the end. That decides whether a score can be -0. */
  addAsWhole(reader: Reader<Element>): Steps<void> {
    return this.addAll(reader)
  }

  protected insertAll(elements: readonly Element[]): Steps<void> {
    return each(this.store, elements, (element) => this.insert(element))
  }

  /** Has to be called before a change of many elements. */
  protected expect(count: number): void {
    announce(this.store, count)
    if (count >= bulkMin) this.#expected = count
  }

  protected beginBuild(): void {
    this.store.expectWrites?.()
    this.#expected = builtElements
  }

  /** Counts what a build has added, and stores a batch when it is full. */
  protected *built(elements: number, bytes: number): Steps<void> {
    this.#unstored ??= { elements: 0, bytes: 0 }
    // Many elements of a list or stream share one subkey, so its batches may be longer once it has proved large.
    this.#unstored.elements += this.hasMembers || this.size < 4 * batchMax.elements ? elements : elements / 16
    this.#unstored.bytes += bytes
    if (isBatch(this.#unstored.elements, this.#unstored.bytes)) yield* this.storeBatch()
  }

  /** Stores the subkeys that a build has written so far. */
  protected *storeBatch(): Steps<void> {
    if (this.id === undefined) return
    this.#unstored = undefined
    yield* this.#writePages()
    putOwner(this.store, this.id, this.key, this.flags)
    yield* this.store.flush()
  }

  /** The size of the elements in bytes, estimated from the first of them. */
  *estimateBytes(): Steps<number> {
    const { elements } = yield* fetched(this.store, () => this.scan(0, fewSubkeysMax))
    const bytes = elements.reduce((sum, element) => sum + this.bytesOf(element), 0)
    return Math.round((bytes * this.size) / Math.max(1, elements.length))
  }

  protected get flags(): number {
    return this.#hasGrown ? putFlags.merged : putFlags.merged | putFlags.shrinking
  }

  /** REQUIRES: the collection is large. */
  protected get members(): Members {
    this.#members ??= new Members(this.store, this.id as Uint8Array, this.memberKind)
    return this.#members
  }

  /** Has to be called before an element is added or replaced. */
  protected grow(member?: Uint8Array): void {
    if (this.size >= sizeMax) throw new VarveError('VARVE_TOO_LARGE', `A collection holds at most ${sizeMax} members.`)
    if (member !== undefined && member.length > memberBytesMax) {
      const text = `A field or member is limited to ${memberBytesMax >>> 20} MiB; this one has ${member.length} bytes.`
      throw new VarveError('VARVE_TOO_LARGE', text)
    }
    this.#hasGrown = true
  }

  protected becomeLarge(): void {
    this.id = this.newId()
    if (this.hasMembers) this.#members = new Members(this.store, this.id, this.memberKind, this.#expected)
  }

  protected newId(): Uint8Array {
    return this.store.randomBytes(idBytes)
  }

  protected get memberKind(): number {
    return subkeyKinds.member
  }

  protected putHead(head: Buffer): void {
    this.store.putHead(this.key, head, this.expiresAt, this.flags | putFlags.typed | this.overValue)
  }

  /** Makes postponed changes ordinary ones. */
  #resume(): void {
    this.isChanged ||= this.isPostponed
    this.isPostponed = false
  }

  #writePages(): Steps<void> {
    return repeat(this.store, () => this.pages?.write(this.flags, pagesPerStep) === true)
  }

  protected head(): Buffer {
    const { id, content } = this
    const headerBytes = id === undefined ? packedHeaderBytes : largeHeaderBytes
    const head = allocatePage(headerBytes + content.length)
    head[0] = collectionTypes.indexOf(this.type) + 1
    head[1] = (id === undefined ? 0 : headFlags.large) | (this.isCompact ? headFlags.compact : 0)
    writeUint32(head, sizeAt, this.size)
    if (id !== undefined) writeUint48(head, copy(id, 0, idBytes, head, idAt), this.pages?.next ?? 0)
    copy(content, 0, content.length, head, headerBytes)
    return head
  }
}

/** As many members as are read together. A long one is the last, because it takes long to make its key. */
function nextMembers(start: number, count: number, memberAt: MemberAt): Uint8Array[] {
  const members: Uint8Array[] = []
  for (let i = start; i < count && members.length < readAheadMembers.max; i++) {
    const member = memberAt(i)
    members.push(member)
    if (member.length > readAheadBytesMax) break
  }
  return members
}

const isBatch = (elements: number, bytes: number): boolean => elements >= batchMax.elements || bytes >= batchMax.bytes

const empty: BTreeState = { isPacked: true, content: noBytes, size: 0, nextPage: 0 }

function stateOf(head: Buffer): BTreeState {
  const isPacked = !isLarge(head)
  const headerBytes = isPacked ? packedHeaderBytes : largeHeaderBytes
  return {
    isPacked,
    content: head.length === headerBytes ? noBytes : viewOf(head, headerBytes),
    size: uint32At(head, sizeAt),
    nextPage: isPacked ? 0 : uint48At(head, nextPageAt)
  }
}
