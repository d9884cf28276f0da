// IndexedSpace: the indexes of one space. The functions of indexes cannot be stored, so a stored index may not be
// declared in this process. If it is unique, puts are refused. Any other write marks it as incomplete, and its next
// declaration builds it again. An index by field or a schema is declared from its record: by a writer when it opens the
// database, by a reader at the first use.
//
// A new or changed declaration is a write. A build or sweep that an earlier run has left waits for the activation of the
// database (components/activation.ts).
//
// During a migration, a write also passes a unique index without its function, and an index whose function fails on it.

import { noop } from '../../base/empty.ts'
import { invalid, isArchiveConflict, VarveError } from '../../base/errors.ts'
import { features } from '../../base/features.ts'
import { nearest } from '../../base/nearest.ts'
import type { Range, Source } from '../../base/source.ts'
import type { Batch } from '../../bytes/batch.ts'
import type { LoggedOperation } from '../../bytes/batch-reader.ts'
import { isFull } from '../../disk/fs.ts'
import { isIoError, isTransientIoError } from '../../disk/retries.ts'
import type { Derived, Fetches, Slices } from '../../engine/write/derived.ts'
import { systemSpace } from '../../engine/write/spaces/space-records.ts'
import type { KnownSpace } from '../../engine/write/spaces/spaces.ts'
import type { Workspace } from '../../engine/write/workspace/workspace.ts'
import { buildStateIn, isOutdatedIn } from '../model/catalog.ts'
import { coversHashes } from '../model/declaration.ts'
import { Definition } from '../model/definition.ts'
import type { IndexSource } from '../model/document.ts'
import {
  eraseIndex,
  hasOnlyRanges,
  type IndexRecord,
  isBuiltFor,
  newRecord,
  noteComplete,
  noteOutdated,
  putNewIndex
} from '../model/records.ts'
import { sinkOf } from '../model/sink.ts'
import { everything } from '../model/spans.ts'
import { isNewValue, undeclaredError } from '../write/refusals.ts'
import { allowWorkOn } from '../write/work.ts'
import { changesOf, changesOfCollection, deriveChanges, firstRefusal, noteMiss } from './batch-changes.ts'
import { hasMark, isStoredAsUnique, readRecords, recordsNow } from './catalog.ts'
import { LiveIndex } from './live-index.ts'
import { agreesWithFunction, agreesWithIndex } from './sample.ts'
import { report } from './steps.ts'
import { byIds, type IndexContext, IndexStore } from './store.ts'

/** The cost of comparing an index with a sample, in point reads. */
const sampleWeight = 300
const disagrees = 'it disagrees with a sample of the entries'

/** Keeps the declared indexes of a shared database, whose owner builds and maintains them. */
export interface Declarations {
  /** The declared indexes that the owner has yet to build. */
  readonly unbuilt: LiveIndex[]
  declare(space: KnownSpace, definition: Definition, isDeclared: boolean): LiveIndex
  of(space: KnownSpace): LiveIndex[]
  pendingOf(space: KnownSpace): string[]
  drop(space: KnownSpace, name: string): Promise<void>
}

type Context = IndexContext & { readonly declarations?: Declarations | undefined }

const nullsFormat = features.storedNulls.format

export class IndexedSpace implements Derived {
  readonly store: IndexStore
  readonly space: KnownSpace
  readonly #records = new Map<string, IndexRecord>()
  readonly #live = new Map<string, LiveIndex>()
  /** The results of `isStoredAsUnique`, which may read the disk. */
  readonly #isUnique = new WeakMap<IndexRecord, boolean>()
  readonly #shared: Declarations | undefined
  /** It is set while the space may have an index that is not known here. */
  #refuse: (() => never) | undefined

  private constructor(context: Context, space: KnownSpace) {
    this.#shared = context.declarations
    this.store = new IndexStore(context)
    this.space = space
  }

  static of(context: IndexContext, space: KnownSpace): IndexedSpace {
    return space.derived instanceof IndexedSpace ? space.derived : new IndexedSpace(context, space)
  }

  /** Attaches the stored indexes to their spaces when a database is opened. */
  static async load(context: IndexContext): Promise<void> {
    if (context.spaces.hasAllocated) IndexedSpace.#addAll(context, await readRecords(new IndexStore(context)))
  }

  /** Declares the stored indexes by field, in a database that is open for writing. */
  static async maintainAll(context: IndexContext): Promise<void> {
    for (const indexed of IndexedSpace.#all(context)) {
      for (const name of indexed.names()) {
        // The process may have ended between the record and the manifest (`#create`).
        if (indexed.#records.get(name)?.laterNulls === true) await context.prepareFormat(nullsFormat).catch(noop)
        indexed.#maintain(name)
        await context.turn.spend(sampleWeight)
      }
    }
  }

  /** Deletes the entries of the undeclared indexes that writes have bypassed. Their next declaration builds new ones. */
  static async clearOutdated(context: IndexContext): Promise<void> {
    for (const indexed of IndexedSpace.#all(context)) {
      for (const { id, name } of indexed.#records.values()) {
        if (indexed.#live.has(name) || !isOutdatedIn(indexed.#latest().source, systemSpace, id)) continue
        await indexed.store.writeNow((batch) => sinkOf(batch).deleteRange(id, {})).done
      }
    }
  }

  /** A short run is closing: waits until all builds and sweeps have ended, or have used up their time. */
  static async finishAll(context: IndexContext): Promise<void> {
    for (const live of IndexedSpace.#allLive(context)) await live.idle()
  }

  /** The indexes whose build has not ended. */
  static unbuilt(context: IndexContext): LiveIndex[] {
    return IndexedSpace.#allLive(context).filter(({ isComplete }) => !isComplete)
  }

  static #allLive(context: IndexContext): LiveIndex[] {
    return IndexedSpace.#all(context).flatMap((indexed) => [...indexed.#live.values()])
  }

  /** The indexes by function that this database has declared. */
  static byFunction(context: IndexContext): LiveIndex[] {
    const all = IndexedSpace.#all(context).flatMap((one) => one.#shared?.of(one.space) ?? [...one.#live.values()])
    return all.filter(({ definition }) => definition.keysOf !== undefined)
  }

  /** Declares the indexes by function again that have failed, because a migration has changed their entries since. */
  static redeclareFailed(context: Context): void {
    const { readOnly, attach } = context.settings
    if (context.isClosed || readOnly || (attach && context.declarations === undefined)) return
    for (const live of IndexedSpace.byFunction(context)) {
      try {
        if ((live.failure ?? live.refusal) === undefined) continue
        live.successor = IndexedSpace.of(context, live.space).declare(live.definition)
      } catch (error) {
        report(context, `building the index '${live.record.name}'`, error)
      }
    }
  }

  /** The ids under which the indexes of a space store their entries. */
  static idsOfIndexes(context: IndexContext, spaceId: number): number[] {
    const indexed = IndexedSpace.#all(context).find(({ space }) => space.id === spaceId)
    return indexed === undefined ? [] : [...indexed.#records.values()].map(({ id }) => id)
  }

  /** The spaces with a unique index whose function is not declared. */
  static withUndeclared(context: IndexContext): IndexedSpace[] {
    return IndexedSpace.#all(context).filter(({ undeclared }) => undeclared.length > 0)
  }

  /** The records that state a unique index whose function is not declared. */
  get undeclared(): IndexRecord[] {
    return [...this.#records.values()].filter(({ name, unique }) => unique === true && !this.#live.has(name))
  }

  static #all({ spaces }: IndexContext): IndexedSpace[] {
    const all = [spaces.default, ...spaces.some(spaces.count)].map(({ derived }) => derived)
    return all.filter((derived) => derived instanceof IndexedSpace)
  }

  /** Updates the indexes of all spaces from the records that another thread or process has stored. */
  static follow(context: IndexContext): void {
    for (const indexed of IndexedSpace.#reload(context))
      for (const live of indexed.#live.values()) indexed.#follow(live)
  }

  /** Takes over the changes that a server has made in the catalog. REQUIRES: they are applied, and no later write is. */
  static adopt(context: IndexContext): void {
    for (const indexed of IndexedSpace.#reload(context))
      for (const record of indexed.#records.values()) indexed.#adopt(record)
  }

  /** Schedules the sweep of a range that a server is about to delete, for the indexes that the server maintains. */
  sweepRange(range: Range, nowMs: number): void {
    for (const live of this.#live.values())
      if (live.record.definition !== undefined && live.failure === undefined) live.orphanGc.addRange(range, nowMs)
  }

  /** Calls `refuse` in each write of the program to these spaces, until the returned function is called. */
  static refuseWrites(context: IndexContext, names: readonly string[], refuse: () => never): () => void {
    const { spaces } = context
    const all = spaces
      .idsOf(names)
      .map(([name]) => IndexedSpace.of(context, name === '' ? spaces.default : spaces.of(name)))
    for (const indexed of all) {
      indexed.#refuse = refuse
      spaces.setDerived(indexed.space, indexed)
    }
    return () => {
      for (const indexed of all) {
        indexed.#refuse = undefined
        indexed.#detachIfUnused()
      }
    }
  }

  static #reload(context: IndexContext): IndexedSpace[] {
    const records = recordsNow(new IndexStore(context))
    const spaceIds = new Map(records.map(({ id, spaceId }) => [id, spaceId]))
    for (const indexed of IndexedSpace.#all(context)) {
      for (const { id, name, spaceId } of indexed.#records.values())
        if (spaceIds.get(id) !== spaceId && indexed.#live.get(name)?.isStored !== false) indexed.#remove(name)
    }
    IndexedSpace.#addAll(context, records)
    return IndexedSpace.#all(context)
  }

  #adopt(record: IndexRecord): void {
    const { id, name, definition } = record
    const known = this.#live.get(name)
    if (definition === undefined || (known?.record.id === id && !known.isStored)) return
    if (known?.record.id === id && !isOutdatedIn(this.#latest().source, systemSpace, id)) {
      const isCovered = !known.orphanGc.isDone && hasOnlyRanges(this.#latest(), id)
      if (!isCovered && !hasMark(this.store, id, 'swept')) known.orphanGc.addWholeIndex()
      return
    }
    if (known !== undefined) known.failure ??= droppedIndexError(name)
    this.#continue(record, Definition.of(name, definition))
  }

  // Maintains a stored index, and continues its build or sweep.
  #continue(record: IndexRecord, definition: Definition): LiveIndex {
    const live = new LiveIndex(this.store, this.space, record, definition)
    if (hasMark(this.store, record.id, 'complete')) live.resume()
    else {
      const isSwept = hasMark(this.store, record.id, 'swept')
      live.buildLater()
      if (!isSwept) live.orphanGc.addWholeIndex()
    }
    // This comes last, because each read of a mark may fail.
    this.#live.set(record.name, live)
    return live
  }

  #latest(mayBlock = true): IndexSource {
    return this.store.sourceOf(this.space.id, mayBlock)
  }

  // Updates an index from its record. If the writer has built the same index again, a reader switches to that build.
  #follow(live: LiveIndex): void {
    const record = this.recordFor(live.definition)
    if (record?.id === live.record.id) live.follow()
    else if (record !== undefined && hasMark(this.store, record.id, 'complete')) {
      live.adopt(record)
      if (!agreesWithIndex(live, live.isOrphanFree)) live.failure = droppedIndexError(record.name)
    }
  }

  static #addAll(context: IndexContext, records: readonly IndexRecord[]): void {
    const { spaces } = context
    for (const record of records) {
      const space = record.space === '' ? spaces.default : spaces.of(record.space)
      // The ids differ if a version of varve without indexes has dropped the space.
      if (space.id === record.spaceId) IndexedSpace.of(context, space).#add(record)
    }
  }

  #add(record: IndexRecord): void {
    this.#records.set(record.name, record)
    this.space.owner.setDerived(this.space, this)
  }

  #remove(name: string): void {
    const live = this.#live.get(name)
    if (live !== undefined) live.failure ??= droppedIndexError(name)
    if (this.store.isWriter || live?.isDeclared !== true) this.#live.delete(name)
    this.#records.delete(name)
    this.#detachIfUnused()
  }

  #detachIfUnused(): void {
    if (this.#records.size + this.#live.size === 0 && this.#refuse === undefined)
      this.space.owner.setDerived(this.space, undefined)
  }

  names(): string[] {
    return [...new Set([...this.#records.keys(), ...(this.#shared?.pendingOf(this.space) ?? [])])].sort()
  }

  /** Returns the record of an index, if the index was built for this declaration. */
  recordFor({ name, fingerprint }: Pick<Definition, 'name' | 'fingerprint'>): IndexRecord | undefined {
    const record = this.#records.get(name)
    return record !== undefined && isBuiltFor(record, fingerprint) ? record : undefined
  }

  /** Whether each write updates the index of this declaration, or notices that its build has failed. */
  maintains(declared: Pick<Definition, 'name' | 'fingerprint'>): boolean {
    const record = this.recordFor(declared)
    return record !== undefined && (record.definition !== undefined || this.#live.has(record.name))
  }

  /** The error that has made an index by function unusable. */
  failureOf(name: string): Error | undefined {
    const live = this.#live.get(name)
    return live?.definition.keysOf === undefined ? undefined : live.failure
  }

  /** Returns a declared index, or a stored index by field. */
  named(name: string): LiveIndex {
    const isPending = this.#shared?.pendingOf(this.space).includes(name) === true
    if (!isPending && 'schema' in (this.#records.get(name)?.definition ?? {}))
      throw invalid(`The index '${name}' was made by FT.CREATE. Read it with FT.SEARCH on a server.`)
    return this.#named(name)
  }

  #named(name: string): LiveIndex {
    const live = this.#live.get(name) ?? this.#shared?.of(this.space).find(({ record }) => record.name === name)
    const stored = this.#records.get(name)?.definition
    if (live !== undefined && (live.failure === undefined || stored === undefined)) return live
    // The stored index must not answer in place of another one that the program has declared.
    if (live?.isDeclared === true && this.recordFor(live.definition) === undefined) return live
    if (stored !== undefined) return this.declare(Definition.of(name, stored), live?.isDeclared === true)
    const meant = this.#records.has(name) ? undefined : nearest(String(name), this.#records.keys())
    const hint = meant === undefined ? '' : ` Did you mean '${meant}'?`
    throw invalid(`The index '${name}' is not declared.${hint} Call index('${name}', …) on this space after each open.`)
  }

  // Declares a stored index by field. If its build cannot begin, as on a full disk, a later use of it tries again.
  #maintain(name: string): void {
    try {
      if (this.#records.get(name)?.definition !== undefined) this.#named(name)
    } catch (error) {
      report(this.store.context, `building the index '${name}'`, error)
    }
  }

  /** Returns the index for a definition, and builds it if needed. `isDeclared` is false for a stored definition. */
  declare(definition: Definition, isDeclared = true): LiveIndex {
    const live = this.#shared?.declare(this.space, definition, isDeclared) ?? this.#declare(definition)
    live.isDeclared ||= isDeclared
    return live
  }

  #declare(definition: Definition): LiveIndex {
    const { store, space } = this
    const { name, fingerprint } = definition
    const record = this.#records.get(name)
    const known = this.#live.get(name)
    if (record === undefined) return this.#create(definition, 'it does not exist')
    if (!isBuiltFor(record, fingerprint)) return this.#create(definition, 'it was built for another declaration')
    if (known !== undefined && (known.failure ?? known.refusal) === undefined) {
      if (!this.#isSame(known, definition)) return this.#create(definition, disagrees)
      known.redeclare(definition)
      return known
    }
    store.context.writer.drainSync()
    if (!hasMark(store, record.id, 'complete'))
      return this.#resumeBuild(record.id, definition) ?? this.#restartBuild(record, definition)
    const live = new LiveIndex(store, space, record, definition)
    if (!agreesWithIndex(live, hasMark(store, record.id, 'swept'))) return this.#create(definition, disagrees)
    live.resume()
    this.#live.set(name, live)
    return live
  }

  // Continues a stored build, if it can. An index by function starts over, because no sample can show that the function
  // is the same as in the first part of the build.
  #resumeBuild(id: number, definition: Definition): LiveIndex | undefined {
    if (!this.store.isWriter || definition.declaration === undefined) return undefined
    // An earlier release may have opened the directory, and its writes leave the state of the build as it is.
    if (this.store.context.dataFormat < features.hashAndVectorIndexes.format && !this.#live.has(definition.name))
      return undefined
    const state = buildStateIn(this.#latest().source, systemSpace, id)
    // A step whose write has failed may have changed the record in memory.
    const record = recordsNow(this.store).find((one) => one.id === id)
    if (record === undefined || state === undefined || state.refusal !== undefined) return undefined
    return this.#guarded(this.#continue(record, definition))
  }

  // Until the database is activated, the old record stays, and shows that the index lacks entries.
  #restartBuild(old: IndexRecord, definition: Definition): LiveIndex {
    const { store, space } = this
    const mayWait = store.isWriter && !store.context.activation.isActive && this.#hasFormat(this.#storable(definition))
    if (!mayWait || this.#needsNoBuild(definition)) return this.#create(definition, 'it lacks entries')
    const live = new LiveIndex(store, space, old, definition)
    live.isStored = false
    live.buildLater(() => {
      const { record, isWritten, done } = this.#replaceRecord(live.definition, false, () => live.checkBuild())
      if (!isWritten) return done
      live.useRecord(record)
      this.#add(record)
      return done
    })
    this.#live.set(definition.name, live)
    return this.#guarded(live)
  }

  #guarded(live: LiveIndex): LiveIndex {
    const { space } = this
    if (!live.blocksPuts) return live
    // In an empty space, the index sees the write of every entry.
    if (!live.isStored || this.#mayHaveEntries(live.definition)) space.owner.blocked.guard(space, live.built)
    return live
  }

  // A unique index of an empty space is complete with its record. Otherwise a program could close the database before the
  // build has noticed that, and the puts of its next run would have to wait. A server may have writes under way.
  #needsNoBuild(definition: Definition): boolean {
    const { context } = this.store
    if (!definition.isUnique || context.skipsUnbuiltIndexes || context.orphanGc.isPaused?.() === true) return false
    context.checkBackgroundWrite()
    context.writer.drainSync()
    return !this.#mayHaveEntries(definition)
  }

  #mayHaveEntries({ coversHashes: collections }: Definition): boolean {
    try {
      return this.store.pageNow({ space: this.space.id, span: everything, values: false, collections }, 1).length > 0
    } catch (error) {
      if (isIoError(error)) return true
      throw error
    }
  }

  #isSame(known: LiveIndex, definition: Definition): boolean {
    if (definition.keysOf === known.definition.keysOf) return true
    this.store.context.writer.drainSync()
    return agreesWithFunction(known, definition)
  }

  // Creates an index in place of the stored one, and starts its build. `reason` says why the stored one is not usable.
  #create(declared: Definition, reason: string): LiveIndex {
    const { store, space } = this
    const { name } = declared
    checkMayBuild(store.context, name, reason)
    const definition = this.#storable(declared)
    const hasFormat = this.#hasFormat(definition)
    const isComplete = hasFormat && this.#needsNoBuild(definition)
    const { record, isWritten, done } = this.#replaceRecord(definition, isComplete)
    const live = new LiveIndex(store, space, record, definition)
    if (!isComplete || !isWritten) live.build(hasFormat ? done : live.storeLater(done))
    if (!isWritten) return live
    this.#remove(name)
    this.#add(record)
    this.#live.set(name, live)
    if (isComplete) live.skipBuild(done)
    return this.#guarded(live)
  }

  #hasFormat({ format }: Definition): boolean {
    return format < nullsFormat || this.store.context.dataFormat >= nullsFormat
  }

  // Erases the stored index, and writes the record of a new one if the data format allows that.
  #replaceRecord(
    definition: Definition,
    isComplete: boolean,
    check?: () => void
  ): { record: IndexRecord; isWritten: boolean; done: Promise<void> } {
    const { store, space } = this
    const old = this.#records.get(definition.name)
    const hasFormat = this.#hasFormat(definition)
    const record = { ...newRecord(definition, { id: 0, space: space.name, spaceId: space.id }) }
    const { isWritten, done: written } = store.writeNow((batch, into) => {
      into(space)
      if (old !== undefined) eraseIndex(sinkOf(batch), byIds, old.id)
      record.id = space.owner.allocate(batch)
      if (hasFormat) putNewIndex(sinkOf(batch), systemSpace, record)
      if (isComplete) noteComplete(sinkOf(batch), systemSpace, record.id)
    }, check)
    // This record precedes the manifest, so that a synchronous put can follow. Its "+" protects it meanwhile (records.ts).
    const raised = isWritten && record.laterNulls && store.context.prepareFormat(nullsFormat).catch(noop)
    return { record, isWritten, done: raised ? written.then(() => raised) : written }
  }

  // A new build of the same declaration keeps the form of the index, so that it does not raise the format.
  #storable(definition: Definition): Definition {
    const same = this.recordFor(definition)
    return same === undefined ? definition : definition.storedAs(same)
  }

  async drop(name: string): Promise<void> {
    if (this.#shared !== undefined) return this.#shared.drop(this.space, name)
    const { readOnly, attach } = this.store.context.settings
    if (readOnly || attach) {
      const text = `Only the writer can drop the index '${name}'. Call dropIndex where the database is open without readOnly and attach.`
      throw new VarveError(readOnly ? 'VARVE_READ_ONLY' : 'VARVE_OWNER_ONLY', text)
    }
    this.store.context.checkWritable()
    const record = this.#records.get(name)
    if (record === undefined) return
    const { isWritten, done } = this.store.writeNow((batch) => eraseIndex(sinkOf(batch), byIds, record.id))
    if (isWritten) this.#remove(name)
    await done
    allowWorkOn(this.store.context.crashGuard, record)
  }

  get hasFunctions(): boolean {
    for (const { definition } of this.#records.values()) if (definition === undefined) return true
    return false
  }

  get coversHashes(): boolean {
    if (this.#refuse !== undefined) return true
    for (const { definition } of this.#records.values()) if (coversHashes(definition)) return true
    return false
  }

  /**
   * Is called before each batch of a server, which derives the indexes that have a declaration. Returns an object that
   * derives the indexes by function, if there are any.
   */
  forServer(): Pick<Derived, 'derive'> | undefined {
    for (const record of this.#records.values()) {
      const live = this.#live.get(record.name)
      if (live !== undefined) live.writes++
      if (this.store.context.health.refusal === undefined) this.#retryBuild(record, live)
    }
    if (!this.hasFunctions) return undefined
    const functions = (): IndexRecord[] =>
      [...this.#records.values()].filter(({ definition }) => definition === undefined)
    return { derive: (operations, batch, fetches) => this.derive(operations, batch, fetches, functions()) }
  }

  derive(
    operations: readonly LoggedOperation[],
    batch: Batch,
    fetches: Fetches | undefined,
    records: Iterable<IndexRecord> = this.#records.values()
  ): Slices | undefined {
    this.#refuse?.()
    const before = this.#latest(fetches === undefined)
    const hasPuts = operations.some(({ type, space }) => type === 'put' && space === this.space.id)
    try {
      const indexes = this.#maintained(records, before, batch, hasPuts, operations)
      if (indexes.length === 0) return undefined
      const changes = changesOf(before, operations, this.coversHashes)
      return deriveChanges(indexes, changes, sinkOf(batch), fetches)
    } catch (error) {
      noteMiss(error, fetches)
    }
    return undefined
  }

  deriveHash(workspace: Workspace, key: Uint8Array, batch: Batch, mayBlock: boolean): void {
    this.#refuse?.()
    const before = this.#latest(mayBlock)
    const records = [...this.#records.values()].filter(({ definition }) => coversHashes(definition))
    const indexes = this.#maintained(records, before, batch, workspace.grows)
    if (indexes.length > 0)
      deriveChanges(indexes, changesOfCollection(before, workspace, key), sinkOf(batch), undefined).next()
  }

  // Returns the indexes that a write has to update or to fit, and marks the others as outdated.
  #maintained(
    records: Iterable<IndexRecord>,
    { source }: IndexSource,
    batch: Batch,
    hasPuts: boolean,
    operations: readonly LoggedOperation[] = []
  ): LiveIndex[] {
    const indexes: LiveIndex[] = []
    for (const record of records) {
      const live = this.#live.get(record.name)
      const mayPass = record.definition === undefined && this.store.context.migrationRunner !== undefined
      if (mayPass && live !== undefined) live.failure ??= passedIndexError(record.name, firstRefusal(live, operations))
      if (live !== undefined && live.failure === undefined) {
        if (live.isInterrupted && live.definition.isUnique && hasPuts) throw interruptedBuildError(record.name)
        if (live.diskFault !== undefined && live.blocksPuts && hasPuts && batch.puts > 0)
          refuseSuspended(live, live.diskFault)
        live.writes++
        if (live.isStored) indexes.push(live)
        continue
      }
      const needsCheck = hasPuts && !mayPass
      if (needsCheck && live === undefined && record.definition === undefined)
        this.#checkUndeclared(record, operations, source)
      else if (needsCheck && batch.puts > 0 && !this.store.context.skipsUnbuiltIndexes)
        this.#checkUnmaintained(record, live)
      if (!isOutdatedIn(source, systemSpace, record.id)) noteOutdated(sinkOf(batch), systemSpace, record.id)
    }
    return indexes
  }

  refusalByFunctions(put: LoggedOperation): Error | undefined {
    for (const record of this.#records.values()) {
      if (record.definition !== undefined) continue
      const live = this.#live.get(record.name)
      if (live === undefined) {
        if (this.#isStoredAsUnique(record)) return undeclaredError(record, false)
      } else if (live.failure === undefined) {
        const refusal = firstRefusal(live, [{ ...put, space: this.space.id }])
        if (refusal !== undefined) return refusal
      } else if (live.definition.isUnique) return unbuiltError(record.name, live.failure)
    }
    return undefined
  }

  #isStoredAsUnique(record: IndexRecord): boolean {
    return this.#isUnique.getOrInsertComputed(record, () => isStoredAsUnique(this.store, record))
  }

  // A collection has no index keys in an index by function, so only a value can be a duplicate.
  #checkUndeclared(record: IndexRecord, operations: readonly LoggedOperation[], before: Source): void {
    const isServed = this.store.context.skipsUnbuiltIndexes
    // A server checks each request itself, and its batch may have dropped the index. A restore writes what was stored.
    if (isServed && record.unique === true) return
    const isUnchecked = (one: LoggedOperation): boolean =>
      one.type === 'put' &&
      one.space === this.space.id &&
      !one.isTyped &&
      isNewValue(before, one.space, one.key, one.value as Uint8Array)
    if (this.#isStoredAsUnique(record) && operations.some(isUnchecked)) throw undeclaredError(record, isServed)
  }

  // Starts a build that has not begun, or has failed for a reason that may pass. REQUIRES: the disk accepts puts.
  #retryBuild({ name, definition }: IndexRecord, live: LiveIndex | undefined): void {
    const maySucceed =
      live === undefined || [isFull, isTransientIoError, isArchiveConflict].some((is) => is(live.failure))
    if (definition !== undefined && maySucceed) void Promise.resolve().then(() => this.#maintain(name))
  }

  // Refuses a put if the index is unique, because an index whose build has failed cannot recognise a duplicate.
  #checkUnmaintained(record: IndexRecord, live: LiveIndex | undefined): void {
    const { name, definition = {} } = record
    this.#retryBuild(record, live)
    if (live?.definition.isUnique ?? ('unique' in definition && definition.unique))
      throw unbuiltError(name, live?.failure)
  }

  erase(batch: Batch): void {
    for (const { id } of this.#records.values()) eraseIndex(sinkOf(batch), byIds, id)
  }
}

export const droppedIndexError = (name: string): VarveError =>
  new VarveError(
    'VARVE_CLOSED',
    `The index '${name}' was dropped or replaced. Call index('${name}', …) again to get the present one.`
  )

function unbuiltError(name: string, cause: Error | undefined): VarveError {
  const reason = cause === undefined ? '' : ` (${cause.message})`
  const text = `The unique index '${name}' is not built${reason}, so it cannot check this write. Declare it again, or drop it, and repeat the write.`
  return new VarveError(cause instanceof VarveError ? cause.code : 'VARVE_CLOSED', text, { cause })
}

const passedIndexError = (name: string, cause: Error | undefined): VarveError | undefined =>
  cause &&
  new VarveError(
    'VARVE_CLOSED',
    `The index '${name}' cannot be read until the migration has ended, which has written past it: ${cause.message}`,
    { cause }
  )

const interruptedBuildError = (name: string): VarveError =>
  new VarveError(
    'VARVE_CLOSED',
    `The database was closed before the unique index '${name}' was built, so this write was not made. Repeat it after the next open.`
  )

// Refuses a put, and continues the build outside of that write, so that the next put waits for it.
function refuseSuspended(live: LiveIndex, cause: Error): never {
  void Promise.resolve().then(() => live.continueBuild())
  const text = `The unique index '${live.record.name}' is not built (${cause.message}), so it cannot check this write. The build is tried again. Repeat the write.`
  throw new VarveError('VARVE_IO_ERROR', text, { cause })
}

function checkMayBuild({ settings }: IndexContext, name: string, reason: string): void {
  if (settings.attach) {
    const text = `The owner has not built the index '${name}': ${reason}. Declare it there in the same way, and await index.ready.`
    throw new VarveError('VARVE_OWNER_ONLY', text)
  }
  if (settings.readOnly) {
    const text = `The index '${name}' has to be built, because ${reason}, but the database was opened with readOnly. Declare it in the same way in the process that writes, await index.ready, and then call refresh() here.`
    throw new VarveError('VARVE_READ_ONLY', text)
  }
}
