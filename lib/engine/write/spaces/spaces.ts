// Spaces: the names and ids of key spaces.
//
// Space 0 is the system space and space 1 the default space. Named spaces follow. Their names are stored in space 0, as
// utf8 keys with JSON values, by ordinary batches:
//
//   spaces         {"formatVersion":1,"nextId":4}
//   space:users    {"id":2}
//   space:visits   {"id":3}
//
// 1. An id is never reused: `nextId` is greater than every id that was ever stored.
// 2. The batch of the first write into a space also stores its name. So a space exists only if something was written
//    into it; until then it is empty. If the first write fails, the next write stores the name.
// 3. Dropping a space is one batch, which deletes the name and all entries of the space. Objects that were opened on
//    the space refuse calls from then on. If the name is used again, it refers to a new space with a new id.
//    The batch also deletes the key `dropped:<id>:<name>`, which never exists. It tells a change feed which id the
//    name had.

import type native from '#native'
import { noBytes } from '../../../base/empty.ts'
import { invalid, VarveError } from '../../../base/errors.ts'
import { SortedKeys } from '../../../base/sorted-keys.ts'
import type { Batch } from '../../../bytes/batch.ts'
import { describeType } from '../../../bytes/codec.ts'
import { keyEncodingOf, valueEncodingOf } from '../../../bytes/encodings.ts'
import { type Closable, isIoError, withRetries } from '../../../disk/retries.ts'
import { EntryIterator, type IteratorContext } from '../../read/iterator.ts'
import { Reader } from '../../read/reader.ts'
import type { Slabs } from '../../read/slabs.ts'
import type { Turn } from '../../read/turn.ts'
import type { LsmTree } from '../../tree/lsm-tree.ts'
import { BlockedWrites } from '../blocked-writes.ts'
import { type Blocked, blockedAt } from '../claims.ts'
import type { Derived, Deriving } from '../derived.ts'
import type { Writer } from '../writer.ts'
import { KnownSpaces } from './known-spaces.ts'
import { compareNames } from './name-order.ts'
import {
  damaged,
  defaultSpaceId,
  droppedKey,
  firstNamedId,
  firstProvisionalId,
  nameAndId,
  namePrefix,
  nextIdOf,
  putName,
  putNextId,
  reachesNamedSpaces,
  rootKey,
  systemSpace
} from './space-records.ts'

/** An id that is never stored. */
const nowhere = Number.MAX_SAFE_INTEGER

/** A space of the database. All objects that use the space share it. */
export interface KnownSpace {
  readonly owner: Spaces
  /** '' for the default space. */
  readonly name: string
  /** It changes only from a provisional id to the stored one. */
  id: number
  /**
   * new: nothing was written. begun: the write that stores the name was submitted. failed: that write has failed.
   * stored: the name is stored. dropped: the space was dropped.
   */
  state: 'new' | 'begun' | 'failed' | 'stored' | 'dropped'
  /** The previous space with this name, as long as its drop is not known to have been written. */
  replaces: KnownSpace | undefined
  /** The indexes of the space. If there are any, each write has to go through `Spaces.write`. */
  derived: Derived | undefined
  /** The writes that wait for a build. If there are any, each write has to go through `Spaces.write`. */
  blocked: Blocked | undefined
  /** In a cache: takes the hashes of the keys that are read. */
  usage: KeyUses | undefined
}

export interface KeyUses {
  touch(hash: number): void
}

export interface SpacesContext {
  readonly database: Closable
  readonly engine: native.Engine
  readonly tree: LsmTree
  readonly writer: Writer
  readonly turn: Turn
  readonly slabs: Slabs
  readonly clock: () => number
  /** true in a cluster member: names arrive with the applied entries, so they are read again at each use. */
  readonly isReplicated: boolean
  /** true if another thread or process gives the spaces their ids. */
  readonly isFollowing: boolean
  /** Is called when a space is found to be dropped, by whichever thread or process. */
  readonly onDropped: () => void
}

export class Spaces {
  readonly #usages = new Map<string, KeyUses>()
  onDrop: ((name: string) => void) | undefined
  readonly blocked: BlockedWrites
  readonly #context: SpacesContext
  readonly #known: KnownSpaces<KnownSpace>
  /** The names of the existing spaces. They are updated with each state, because `spaces()` must not sort them. */
  readonly #names = new SortedKeys(compareNames)
  readonly #dropping = new Map<string, KnownSpace>()
  readonly default = this.#knownAs('', defaultSpaceId, 'stored')
  /** The space for varve's own entries. */
  readonly system = this.#knownAs('(system)', systemSpace, 'stored')
  #nextId = firstNamedId
  #nextProvisionalId = firstProvisionalId
  /** The error that has made the names unreadable. */
  #failure: unknown
  #isOpened = false
  #derivedCount = 0

  constructor(context: SpacesContext) {
    this.#context = context
    this.#known = new KnownSpaces(context.turn)
    this.blocked = new BlockedWrites(context.turn)
  }

  /**
   * Reads the names when the database is opened, and when a member has replaced its tables. If they are damaged, only
   * calls that need a named space fail, because the default space needs no name. So it is after an I/O error, but the
   * call then rejects, and may be repeated. A member continues even if the error lasts, because it reads the names
   * again at each use.
   */
  async load(): Promise<void> {
    const { isReplicated } = this.#context
    if (isReplicated) this.#failure = undefined
    try {
      await (this.#isOpened ? withRetries(() => this.#load(), this.#context.database) : this.#load())
      this.#failure = undefined
    } catch (error) {
      if (error instanceof VarveError && error.code === 'VARVE_UNSUPPORTED') throw error
      if (!isIoError(error)) this.#failure = error
      else if (!this.#isOpened && !isReplicated) {
        this.#failure = error
        throw error
      }
    }
    this.#isOpened = true
  }

  async #load(): Promise<void> {
    const { engine, tree, slabs, clock } = this.#context
    const valueEncoding = valueEncodingOf('json')
    const reader = new Reader({ engine, space: systemSpace, clock, slabs })
    // If there are no named spaces, a filter answers this read. A scan would have to read a block of each table.
    const root = await reader.getFromDisk(rootKey, valueEncoding, -1, 0)
    if (root === undefined) {
      if (!tree.version.levels.flat().some(reachesNamedSpaces)) return
      throw new VarveError(
        'VARVE_CORRUPTION',
        'There are entries of named spaces, but their names and the next id are lost. Restore a backup to use them.'
      )
    }
    this.#nextId = nextIdOf(root)
    for (const entry of await storedNames(this.#context).all()) {
      const [name, id] = nameAndId(entry)
      if (id >= this.#nextId) throw damaged(`space:${name}`, entry[1])
      this.#addStored(name, id)
    }
  }

  #addStored(name: string, id: number): void {
    this.#known.add(this.#knownAs(name, id, 'stored'))
    this.#names.add(name)
  }

  #setState(space: KnownSpace, state: KnownSpace['state']): void {
    space.state = state
    if (state === 'stored' || state === 'begun') this.#names.add(space.name)
    else this.#names.delete(space.name)
    if (state === 'dropped') this.#context.onDropped()
  }

  #refresh(): void {
    if (this.#context.isReplicated) this.follow()
  }

  /**
   * Updates the known spaces from the names that another writer has stored. Objects of a space that was dropped or
   * replaced refuse calls from then on.
   */
  follow(): void {
    const stored = new Map([...storedNames(this.#context)].map(nameAndId))
    for (const known of this.#known.all()) {
      if (stored.get(known.name) === known.id) continue
      // An unwritten space may still be created.
      if (known.state === 'new' && !stored.has(known.name)) continue
      if (known.state === 'new' && this.#context.isFollowing) {
        known.id = stored.get(known.name) as number
        this.#setState(known, 'stored')
        this.#known.add(known)
      } else {
        this.#setState(known, 'dropped')
        this.#known.delete(known)
      }
    }
    for (const [name, id] of stored) {
      if (this.#known.get(name) === undefined) this.#addStored(name, id)
    }
  }

  #knownAs(name: string, id: number, state: KnownSpace['state'], replaces?: KnownSpace): KnownSpace {
    const usage = this.#usages.get(name)
    return { owner: this, name, id, state, replaces, derived: undefined, blocked: undefined, usage }
  }

  /** Sets the `usage` of the space with this name, also of a later one. */
  setUsage(name: string, usage: KeyUses | undefined): void {
    if (usage === undefined) this.#usages.delete(name)
    else this.#usages.set(name, usage)
    const space = this.#peek(name)
    if (space !== undefined) space.usage = usage
  }

  usageOf(name: string): KeyUses | undefined {
    return this.#usages.get(name)
  }

  setDerived(space: KnownSpace, derived: Derived | undefined): void {
    this.#derivedCount += Number(derived !== undefined) - Number(space.derived !== undefined)
    space.derived = derived
  }

  /** Whether one of the named spaces has indexes; '' is the default space. */
  hasDerived(names: readonly string[]): boolean {
    return this.#derivedCount > 0 && names.some((name) => this.#peek(name)?.derived !== undefined)
  }

  get hasAnyDerived(): boolean {
    return this.#derivedCount > 0
  }

  /** `hasDerived` for indexes by function. */
  hasFunctions(names: readonly string[]): boolean {
    return this.#derivedCount > 0 && names.some((name) => this.#peek(name)?.derived?.hasFunctions === true)
  }

  /** Whether the id is that of the named space, or of a former one that is being dropped. */
  hasId(name: string, id: number): boolean {
    return this.#peek(name)?.id === id || this.#dropping.get(name)?.id === id
  }

  /** The id of the named space, without creating one; 'unknown' if its name is unreadable or its drop may still fail. */
  idOf(name: string): number | undefined | 'unknown' {
    return name !== '' && (!this.isLoaded || this.#dropping.has(name)) ? 'unknown' : this.#peek(name)?.id
  }

  /** Whether a write of this key in the named space is blocked, or runs in slices. */
  isBlocked(name: string, key: Uint8Array): boolean {
    const space = this.#peek(name)
    return space !== undefined && blockedAt(space, key) !== undefined
  }

  /** The ids under which the named spaces are written, as far as they have any. */
  idsOf(names: readonly string[]): [name: string, id: number][] {
    if (this.isLoaded) this.#refresh()
    const ids = names.map((name): [string, number] => [name, this.#peek(name)?.id ?? nowhere])
    return ids.filter(([, id]) => id !== nowhere)
  }

  #peek(name: string): KnownSpace | undefined {
    return name === '' ? this.default : this.#known.get(name)
  }

  /** Returns the id of a new space without a name. The batch stores that the id is taken. */
  allocate(batch: Batch): number {
    this.#checkLoaded()
    putNextId(batch, this.#nextId + 1)
    return this.#nextId++
  }

  /** Returns the ids for an index of the named space. The batch with its record has to call `storeReserved`. */
  reserve(name: string): { readonly id: number; readonly spaceId: number } {
    this.#checkLoaded()
    const space = name === '' ? this.default : this.of(name)
    // An unwritten space would lose its id to the garbage collector.
    if (name !== '') this.#known.add(space)
    return { id: this.#nextId++, spaceId: space.id }
  }

  storeReserved(batch: Batch): void {
    putNextId(batch, this.#nextId)
  }

  /** Whether the names could be read. */
  get isLoaded(): boolean {
    return this.#failure === undefined
  }

  /** Whether the names could be read, and an id was ever given to a space. */
  get hasAllocated(): boolean {
    return this.isLoaded && this.#nextId > firstNamedId
  }

  /** Returns the space with this name. It may not exist yet. */
  of(name: unknown): KnownSpace {
    checkName(name)
    this.#checkLoaded()
    this.#refresh()
    const known = this.#known.get(name)
    if (known !== undefined) return known
    // In a cluster member the ids come with the applied entries. Until then the space has an id without entries.
    const { isReplicated, isFollowing } = this.#context
    const id = isReplicated ? nowhere : isFollowing ? this.#nextProvisionalId++ : this.#nextId++
    const replaced = this.#dropping.get(name)
    const made = this.#knownAs(name, id, 'new', replaced)
    // If dropping the previous space with this name fails, the first write into the new space must drop it. So the new
    // space is kept even though it was not written into.
    if (replaced === undefined) this.#known.addUnwritten(made)
    else this.#known.add(made)
    return made
  }

  /** The names of the existing spaces, sorted by their bytes. */
  names(): string[] {
    this.#checkLoaded()
    this.#refresh()
    return this.#names.all()
  }

  /** Up to `max` of the existing named spaces. */
  some(max: number): KnownSpace[] {
    const found: KnownSpace[] = []
    for (const space of this.#known.written()) {
      if (found.length === max) break
      if (exists(space)) found.push(space)
    }
    return found
  }

  get count(): number {
    return this.#names.size
  }

  /**
   * Writes one atomic batch to any spaces. `each` writes the operations, and calls `into` before the first operation of
   * each space, which stores the name of the space if necessary. `prepared` is a batch that already contains
   * operations. For `isOfServer` see `Derived.forServer`; such a batch is written within a decision.
   */
  write(
    each: (batch: Batch, into: (space: KnownSpace) => void) => void,
    sync: boolean,
    prepared?: Batch,
    isOfServer = false
  ): Promise<void> {
    if (this.blocked.isActive) return this.#writeOrBlock(each, sync, prepared)
    let begun: Set<KnownSpace> | undefined
    let derived: Map<number, Deriving> | undefined
    const { writer } = this.#context
    const fill = (batch: Batch): typeof derived => {
      each(batch, (space) => {
        const left = isOfServer ? space.derived?.forServer() : space.derived
        if (left !== undefined) derived = (derived ?? new Map()).set(space.id, left)
        if (space.state === 'stored' || begun?.has(space) === true) return
        checkNotDropped(space)
        begun ??= new Set()
        begun.add(space)
        this.#store(batch, space)
      })
      return derived
    }
    const written =
      this.#derivedCount > 0 ? writer.derivedBatch(fill, sync, prepared) : writer.batch(fill, sync, prepared)
    if (begun === undefined) return written
    for (const space of begun) {
      if (space.name !== '') this.#known.add(space)
      this.#noteWrite(space, written)
    }
    return written
  }

  /** `write` that returns when the batch has its durability, or throws. */
  writeSync(each: Parameters<Spaces['write']>[0], sync: boolean): void {
    this.blocked.force()
    const unstored: KnownSpace[] = []
    try {
      this.#context.writer.batchSync((batch) => {
        const spaces = spacesOf(each, batch)
        this.blocked.checkUnblocked(batch, spaces)
        let derived: Map<number, Deriving> | undefined
        for (const space of spaces) {
          if (space.derived !== undefined) derived = (derived ?? new Map()).set(space.id, space.derived)
          if (space.state === 'stored') continue
          this.#known.add(space)
          this.#store(batch, space)
          unstored.push(space)
        }
        return derived
      }, sync)
    } catch (error) {
      for (const space of unstored) if (space.state === 'new') this.#setState(space, 'failed')
      throw error
    }
    for (const space of unstored) this.#noteStored(space)
  }

  #writeOrBlock(each: Parameters<Spaces['write']>[0], sync: boolean, prepared: Batch | undefined): Promise<void> {
    return this.blocked.write(
      (batch) => spacesOf(each, batch),
      (batch, spaces) => this.write((_, into) => spaces.forEach(into), sync, batch),
      prepared
    )
  }

  // Updates the state of a space with the write that stores its name.
  #noteWrite(space: KnownSpace, written: Promise<void>): void {
    if (space.state !== 'stored') this.#setState(space, 'begun')
    void written.then(
      () => this.#noteStored(space),
      () => {
        if (space.state === 'begun') this.#setState(space, 'failed')
      }
    )
  }

  #noteStored(space: KnownSpace): void {
    if (space.state === 'dropped') return
    this.#setState(space, 'stored')
    space.replaces = undefined
  }

  #store(batch: Batch, { name, id, replaces }: KnownSpace): void {
    if (replaces !== undefined) erase(batch, replaces)
    putName(batch, name, id, this.#nextId)
  }

  /** Precedes a call that cannot wait, and depends on which spaces the earlier writes have created. */
  settle(): void {
    this.blocked.force()
    this.#context.writer.drainDeferred()
  }

  /** Removes a space with its name and all entries. Does nothing if the space does not exist. */
  drop(name: unknown, sync: boolean): Promise<void> {
    checkName(name)
    this.#checkLoaded()
    this.settle()
    const space = this.#known.get(name)
    if (space === undefined) return Promise.resolve(this.#context.writer.confirm(sync))
    const { state } = space
    const isWritten = state !== 'new' || space.replaces !== undefined
    const written = isWritten ? this.#writeDrop(space, sync) : Promise.resolve(this.#context.writer.confirm(sync))
    this.#setState(space, 'dropped')
    this.#known.delete(space)
    this.onDrop?.(name)
    if (!isWritten) return written
    this.#dropping.set(name, space)
    void written.then(
      () => {
        this.#forget(space)
        const next = this.#known.get(name)
        if (next?.replaces === space) next.replaces = undefined
      },
      () => {
        this.#forget(space)
        // The space was not dropped, so it remains as it was. If its name is already used by a new space, the first
        // write into the new space drops the old one.
        if (this.#known.get(name) !== undefined) return
        this.#setState(space, state)
        this.#known.add(space)
      }
    )
    return written
  }

  #writeDrop(space: KnownSpace, sync: boolean): Promise<void> {
    return this.#context.writer.batch((batch) => {
      batch.del(systemSpace, `${namePrefix}${space.name}`)
      erase(batch, space)
    }, sync)
  }

  #forget(space: KnownSpace): void {
    if (this.#dropping.get(space.name) === space) this.#dropping.delete(space.name)
  }

  #checkLoaded(): void {
    if (this.#failure !== undefined) throw this.#failure
  }
}

/** The error for a space of another database, or for anything else in its place. */
export function foreignSpaceError(): VarveError {
  return invalid('A space must belong to this database: pass a result of db.space(name), or db itself.')
}

/** Lets `each` write its operations, and returns their spaces. */
export function spacesOf(each: Parameters<Spaces['write']>[0], batch: Batch): KnownSpace[] {
  const spaces = new Set<KnownSpace>()
  each(batch, (space) => {
    checkNotDropped(space)
    spaces.add(space)
  })
  return [...spaces]
}

function erase(batch: Batch, space: KnownSpace): void {
  if (space.replaces !== undefined) erase(batch, space.replaces)
  batch.deleteRange(space.id, noBytes, null)
  // A feed may resume within this batch. If it has not passed the range or the name, it has not passed this key.
  batch.del(systemSpace, droppedKey(space.name, space.id))
  space.derived?.erase(batch)
}

/** Throws VARVE_CLOSED if the space was dropped. */
export function checkNotDropped(space: KnownSpace): void {
  if (space.state !== 'dropped') return
  throw new VarveError(
    'VARVE_CLOSED',
    `The space '${space.name}' was dropped. db.space('${space.name}') gives a new one of that name.`
  )
}

/** Whether a write needs nothing of `Spaces.write`. */
export const isPlain = ({ state, derived, blocked, owner }: KnownSpace): boolean =>
  state === 'stored' && derived === undefined && blocked === undefined && !owner.blocked.isGated

function exists({ state }: KnownSpace): boolean {
  return state === 'stored' || state === 'begun'
}

const nameBytesMax = 255

function checkName(name: unknown): asserts name is string {
  if (typeof name !== 'string' || name === '') {
    const given = name === '' ? 'an empty one' : describeType(name)
    throw invalid(`The name of a space must be a string that is not empty, not ${given}.`)
  }
  const bytes = Buffer.byteLength(name)
  if (bytes > nameBytesMax) {
    throw invalid(`The name of a space is limited to ${nameBytesMax} bytes of utf8; this one has ${bytes}.`)
  }
  if (!name.isWellFormed()) throw invalid('The name of a space has a lone surrogate, which utf8 cannot hold.')
}

function storedNames(context: Pick<IteratorContext, 'engine' | 'slabs' | 'clock' | 'turn'>): EntryIterator {
  const { engine, slabs, clock, turn } = context
  return new EntryIterator(
    {
      engine,
      space: systemSpace,
      keyEncoding: keyEncodingOf('utf8'),
      valueEncoding: valueEncodingOf('json'),
      turn,
      slabs,
      clock,
      view: () => 0,
      drain: () => undefined,
      drainSync: () => undefined,
      onClose: () => undefined
    },
    { prefix: namePrefix },
    { sequence: -1, timeMs: clock() }
  )
}
