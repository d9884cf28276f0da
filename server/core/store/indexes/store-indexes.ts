// StoreIndexes: declares, drops and maintains the indexes of a store, on the workspaces of its decisions.
//
// 1. The indexes agree with the writes of a workspace below `indexedEnd`. Each request and each decision ends with an
//    update, which adds the index entries for the later writes. So these are in the same atomic unit.
// 2. An update precedes each declaration, so the writes of one update all have the same indexes.
// 3. Under a single server the library maintains the indexes by function. A member marks them as outdated instead.
//    Without a program that can declare it, a unique one refuses the puts of clients.
import {
  assert,
  CacheMiss,
  features,
  SliceCounter,
  type Source,
  type Steps,
  supports,
  textOf,
  unsliced,
  VarveError,
  type WorkCounter
} from '../../../../lib/internal/base.ts'
import {
  allowWorkOn,
  buildStep,
  catalogKey,
  Definition,
  eraseIndex,
  hasOnlyRanges,
  type IndexRecord,
  isBuiltFor,
  isOutdatedIn,
  needsBuild,
  newRecord,
  noteOnlyRanges,
  noteOutdated,
  putNewIndex,
  rangeOf,
  retried,
  type StoredIndex,
  stepCounter,
  sweepPositionOf,
  touchCatalog,
  type Unfinished,
  undeclaredError,
  workOn
} from '../../../../lib/internal/indexes.ts'
import { unsorted, type Workspace, type Write } from '../../../../lib/internal/workspace.ts'
import { noLeaderTexts } from '../../../base/protocol/not-executed.ts'
import { needsClusterVersion } from '../cluster-version.ts'
import type { Databases } from '../databases.ts'
import { tooLong } from '../signals.ts'
import { type Key, StoreError, systemDatabase } from '../store.ts'
import { type Catalog, indexSourceOf } from './catalog.ts'
import { CatalogCache } from './catalog-cache.ts'
import { changedIn, changesDocuments, derivationOn, deriveAll, putsValueInto } from './changed-documents.ts'
import { DeletedRanges } from './deleted-ranges.ts'
import type { Budget, DocumentWrites, Indexes } from './types.ts'

export interface IndexesContext {
  readonly databases: Databases
  /** Whether the applied state may have an index, in the named space or else in any. It has to be cheap. */
  readonly hasApplied: (spaceName?: string) => boolean
  /** Whether a program shares the database. It may have declared the functions of indexes. */
  readonly isEmbedded?: boolean
  /** Only under a single server, where the library sweeps. @see SweepPace.noteWritten */
  readonly noteWritten?: (units: number) => void
  /** Only in a cluster. */
  readonly member?: {
    readonly cluster: { readonly version?: number } | undefined
    readonly leadership: { readonly isReady: boolean }
    status(): { readonly term: number }
  }
}

/** In all databases together. Each change of the catalog reads all of them. */
const indexesMax = 500
/** As JSON. Shards send each other all declarations in one call. */
const declarationsMiBMax = 4
/** A request with more writes is not examined for a single document. */
const fewWrites = 64
/** After this much work, the server's own writes of documents begin again in slices. */
const briefUnitsMax = 16_000

export class StoreIndexes implements Indexes {
  units = 0
  readonly deletedRanges: DeletedRanges | undefined
  readonly #context: IndexesContext
  readonly #hooks: Parameters<typeof derivationOn>[3]
  readonly #cache = new CatalogCache((position) => this.#context.databases.storedIdAt(position))
  /** The catalogs beneath workspaces. */
  readonly #beneath = new WeakMap<Workspace, Catalog>()
  readonly #unlimited: WorkCounter = {
    isSliceOver: false,
    spend: (units) => {
      this.units += units
    }
  }
  /** The names of the spaces for which a declaration may be in a workspace or in a proposed entry. */
  readonly #declaredIn = new Set<string>()

  constructor(context: IndexesContext) {
    const { member } = context
    this.#context = context
    this.deletedRanges =
      member &&
      new DeletedRanges(
        () => context.databases.source(true),
        () => member.status().term,
        () => context.databases.dataBytes
      )
    const onWritten = this.deletedRanges?.pace.noteWritten ?? context.noteWritten
    this.#hooks = { onWritten }
  }

  get mayExist(): boolean {
    return this.#declaredIn.size > 0 || this.#context.hasApplied()
  }

  mayExistIn(database: number): boolean {
    if (!this.mayExist) return false
    try {
      const name = this.#context.databases.nameOf(database)
      return this.#declaredIn.has(name) || this.#context.hasApplied(name)
    } catch {
      // The positions of the databases lie in a damaged table. The write reports that.
      return true
    }
  }

  catalogIn(source: Source, counter?: WorkCounter): Catalog {
    return this.#cache.in(source, counter)
  }

  applied(): Catalog {
    return this.catalogIn(this.#context.databases.source(false, 'blocking'))
  }

  appliedIds(): number[] {
    return this.#context.hasApplied() ? this.applied().records.map(({ id }) => id) : []
  }

  markUnmaintained(workspace: Workspace, isShard: boolean): void {
    for (const record of this.catalogIn(workspace).records) {
      if (isShard && record.definition !== undefined && Definition.of(record.name, record.definition).isUnique)
        this.drop(workspace, { record })
      else noteOutdated(workspace, systemDatabase, record.id)
    }
  }

  mayCoverValue(workspace: Workspace, database: number, key: Key, counter: WorkCounter): boolean {
    if (!this.mayExist) return false
    const catalog = this.catalogOf(workspace, counter)
    const { space } = workspace.beneath(database)
    const text = textOf(key)
    const covers = ({ definition: { fields, coversHashes, keys } }: StoredIndex): boolean =>
      (fields !== undefined || !coversHashes) &&
      keys.some(({ start, end }) => text >= start && (end === undefined || text < end))
    return catalog.byFunction(space).length > 0 || catalog.of(space).some(covers)
  }

  beginBatch(workspace: Workspace, isLocked: boolean): void {
    // The owner of the lock may have a declaration in its own workspace.
    if (this.#declaredIn.size === 0 || isLocked) return
    assert(workspace.writes.length === 0, 'a batch begins with writes that may be rolled back')
    try {
      const { records } = this.catalogOf(workspace)
      for (const name of this.#declaredIn)
        if (!records.some(({ space }) => space === name)) this.#declaredIn.delete(name)
    } catch {
      // The first decision that needs the catalog handles the miss or the error.
    }
  }

  beforeSwap(workspace: Workspace): void {
    if (this.#declaredIn.size > 0 || this.#context.hasApplied()) touchCatalog(workspace, systemDatabase)
  }

  update(workspace: Workspace, budget: Budget): Steps<void> | undefined {
    let steps: Steps<void> | undefined
    try {
      steps = this.#stepsOf(workspace, budget)
    } catch (error) {
      if (!(error instanceof CacheMiss)) throw error
      steps = this.#updateAll(workspace, budget)
    }
    return steps === undefined ? void workspace.markIndexed() : allOrNothing(workspace, steps)
  }

  updateNow(workspace: Workspace): void {
    if (workspace.indexedEnd === workspace.writes.length) return
    const steps = this.mayExist ? this.update(workspace, this.#unlimited) : undefined
    if (steps !== undefined) withoutWaiting(steps)
    workspace.markIndexed()
  }

  *withUpdate<Result>(workspace: Workspace, writes: DocumentWrites<Result>, counter: WorkCounter): Steps<Result> {
    const outcome = writes(workspace, counter)
    const result = 'result' in outcome ? outcome.result : yield* outcome
    if (this.mayExist) yield* this.update(workspace, asOwn(counter)) ?? []
    workspace.markIndexed()
    return result
  }

  runBriefly<Result>(workspace: Workspace, writes: DocumentWrites<Result>): Result {
    const whole = new SliceCounter(briefUnitsMax)
    const counter: WorkCounter = {
      get isSliceOver() {
        return whole.isSliceOver
      },
      spend: (units) => {
        whole.spend(units)
        this.units += units
      }
    }
    return withoutWaiting(this.withUpdate(workspace, writes, counter), counter)
  }

  declare(workspace: Workspace, database: number, definition: Definition): StoredIndex {
    this.updateNow(workspace)
    return withoutWaiting(this.declaring(workspace, database, definition, this.#unlimited))
  }

  isDeclared({ record, progress }: StoredIndex, { fingerprint }: Definition): boolean {
    return isBuiltFor(record, fingerprint) && progress?.failure === undefined
  }

  *declaring(workspace: Workspace, database: number, declared: Definition, budget: WorkCounter): Steps<StoredIndex> {
    assert(workspace.indexedEnd === workspace.writes.length, 'an index is declared after writes that are not indexed')
    const { databases, member } = this.#context
    const definition = this.#storable(declared)
    const { name } = definition
    const { format } = features.storedNulls
    const { space } = workspace.beneath(database)
    const current = () => this.catalogIn(workspace).named(space, name) as StoredIndex
    const catalog = yield* retried(() => this.catalogIn(workspace))
    const known = catalog.named(space, name)
    const replaced = catalog.recordNamed(space, name)
    if (known !== undefined && this.isDeclared(known, definition)) return known
    checkRoomFor(
      definition,
      catalog.records.filter((record) => record.id !== replaced?.id)
    )
    if (definition.storedNulls !== 'none' && databases.dataFormat < format)
      yield new CacheMiss(() => databases.prepareFormat(format))
    const isLarge = yield* retried(() => exceedsStep(workspace, database, definition))
    // A sliced execution may outlast its term. An id that it reserved before the next is ready could be taken already.
    if (member?.leadership.isReady === false) throw new StoreError('NO_LEADER', noLeaderTexts.changedMeanwhile)
    if (replaced !== undefined) this.drop(workspace, { record: replaced })
    const spaceName = databases.nameOf(space)
    const record = newRecord(definition, { ...databases.ids.reserve(spaceName), space: spaceName })
    this.#declaredIn.add(spaceName)
    putNewIndex(workspace, systemDatabase, record)
    const at = indexSourceOf(workspace, database)
    const step = partOf(budget)
    // A shard also declares without a request, when it copies the declarations of the others.
    const work = workOn(databases.crashGuard, 'build', record)
    for (let unfinished: Unfinished | undefined; ;) {
      const index = yield* retried(current)
      if (isLarge || !needsBuild(index) || step.isSliceOver) return index
      const options = { counter: step, work, unfinished }
      unfinished = (yield* retried(() => buildStep(index, at, workspace, options))).unfinished
      // The next update has to find these index entries in the state before its writes.
      workspace.markIndexed()
      step.spend(catalogUnits * (catalog.records.length + 1))
    }
  }

  /** Until every member can maintain null terms, an index of several columns is built without them. */
  #storable(definition: Definition): Definition {
    if (supports(this.#context.member?.cluster?.version, features.storedNulls)) return definition
    if (definition.storedNulls !== 'all') return definition.storedAs({})
    const subject = `The option nulls of the index '${definition.name}' needs`
    throw new VarveError('VARVE_UNSUPPORTED', needsClusterVersion(subject, features.storedNulls))
  }

  drop(workspace: Workspace, { record }: Pick<StoredIndex, 'record'>): void {
    eraseIndex(workspace, indexSourceOf(workspace, 0), record.id)
    allowWorkOn(this.#context.databases.crashGuard, record)
  }

  /** Returns undefined if there is nothing to derive. Most requests write one document, and need no list of changes. */
  #stepsOf(workspace: Workspace, budget: Budget): Steps<void> | undefined {
    const { writes, indexedEnd } = workspace
    if (writes.length - indexedEnd > fewWrites) return this.#updateAll(workspace, budget)
    let only: Extract<Write, { key: Key }> | undefined
    for (let at = indexedEnd; at < writes.length; at++) {
      const write = writes[at] as Write
      if (!changesDocuments(write)) continue
      if (only !== undefined || (write.type !== 'put' && write.type !== 'del'))
        return this.#updateAll(workspace, budget)
      only = write
    }
    if (only === undefined) return undefined
    const indexes = this.#maintainedIn(workspace, only.space, budget)
    if (indexes.length === 0) return undefined
    return derivationOn(workspace, only.space, indexes, this.#hooks, budget).keyInSteps(only.key, budget)
  }

  *#updateAll(workspace: Workspace, budget: Budget): Steps<void> {
    for (const changed of yield* changedIn(workspace, budget)) {
      const indexes = yield* retried(() => this.#maintainedIn(workspace, changed.database, budget))
      if (indexes.length === 0) continue
      const derivation = derivationOn(workspace, changed.database, indexes, this.#hooks, budget)
      yield* deriveAll(workspace, changed, derivation, budget)
      // The snapshot of a dry run may be older than orphans that the index has got since.
      if (derivation.leftRanges.length === 0 || derivation.hasLeftOrphans || budget.isDryRun) continue
      const before = indexSourceOf(workspace.upTo(workspace.indexedEnd), changed.database)
      for (const index of indexes) {
        const { id } = index.record
        const onlyRanges = index.isOrphanFree || (yield* retried(() => hasOnlyRanges(before, id)))
        if (!onlyRanges && this.deletedRanges === undefined) continue
        const position = index.isOrphanFree ? undefined : yield* retried(() => sweepPositionOf(before, id))
        noteOnlyRanges(workspace, systemDatabase, id)
        if (!onlyRanges) this.deletedRanges?.drop(id)
        this.deletedRanges?.add(workspace, index, {
          database: changed.database,
          ranges: derivation.leftRanges,
          position
        })
      }
    }
  }

  /** Returns the indexes that a write has to maintain, and marks those that nothing maintains. */
  #maintainedIn(workspace: Workspace, database: number, budget: Budget): readonly StoredIndex[] {
    const catalog = this.catalogOf(workspace, budget)
    const { member, isEmbedded } = this.#context
    for (const record of catalog.byFunction(database)) {
      // Under a single server, the library would refuse the whole batch, with the requests of other clients.
      if (record.unique && !isEmbedded && !budget.isOwn && putsValueInto(workspace, database))
        throw undeclaredError(record, true)
      if (member !== undefined && !isOutdatedIn(workspace, systemDatabase, record.id))
        noteOutdated(workspace, systemDatabase, record.id)
    }
    return catalog.of(database)
  }

  catalogOf(workspace: Workspace, counter?: WorkCounter): Catalog {
    if (workspace.hasWriteOf(systemDatabase, catalogKey)) return this.catalogIn(workspace, counter)
    let catalog = this.#beneath.get(workspace)
    if (catalog === undefined) {
      catalog = this.catalogIn(workspace.beneath(systemDatabase).source, counter)
      this.#beneath.set(workspace, catalog)
    }
    return catalog
  }
}

const asOwn = (counter: WorkCounter): Budget => ({
  isOwn: true,
  get isSliceOver() {
    return counter.isSliceOver
  },
  spend: (units) => counter.spend(units)
})

/** No step of a build visits more keys. */
const stepKeysMax = 350

/** A declaration builds a small index at once. Beginning a large one would only hold the event loop. */
const exceedsStep = (workspace: Workspace, database: number, { keys: [span] }: Definition): boolean =>
  span !== undefined && (workspace.countUpTo(database, rangeOf(span), stepKeysMax) ?? 0) > stepKeysMax

/** The work of reading one index of the catalog. */
const catalogUnits = 10

/** The counter of one step of a build, whose work also counts in another. */
function partOf(whole: WorkCounter): WorkCounter {
  const part = stepCounter()
  return {
    get isSliceOver() {
      return part.isSliceOver
    },
    spend: (units) => {
      part.spend(units)
      whole.spend(units)
    }
  }
}

function* allOrNothing(workspace: Workspace, update: Steps<void>): Steps<void> {
  const savepoint = workspace.savepoint()
  try {
    yield* update
  } catch (error) {
    // A command may turn the error into its reply, and the transaction then goes on.
    workspace.rollback(savepoint)
    throw error
  }
  workspace.markIndexed()
}

/** Throws the first CacheMiss that needs a fetch, and `tooLong` at the end of the counter's slice. */
function withoutWaiting<Result>(steps: Steps<Result>, counter = unsliced): Result {
  for (let step = steps.next(); ; step = steps.next()) {
    if (step.done === true) return step.value
    if (step.value !== undefined && step.value !== unsorted) throw step.value
    if (counter.isSliceOver) throw tooLong
  }
}

function checkRoomFor({ declaration }: Definition, others: readonly IndexRecord[]): void {
  const bytes = Buffer.byteLength(JSON.stringify([declaration, ...others.map(({ definition }) => definition)]))
  if (others.length < indexesMax && bytes <= declarationsMiBMax * 2 ** 20) return
  const limits = `${indexesMax} indexes, whose declarations have at most ${declarationsMiBMax} MiB together`
  throw new StoreError('TOO_LARGE', `A server has at most ${limits}. Drop one that is not used.`)
}
