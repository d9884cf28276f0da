// LiveIndex: an index that this process has declared, or has read from the record of an index by field. Every write
// maintains it from then on.

import { onAbort } from '../../base/abort.ts'
import { noop } from '../../base/empty.ts'
import { toVarveError, VarveError, withoutFrames } from '../../base/errors.ts'
import { bytesOf } from '../../base/key-text.ts'
import type { WorkCounter } from '../../base/slices.ts'
import type { Steps } from '../../base/source.ts'
import { decodeBytes, type Encoding } from '../../bytes/codec.ts'
import { isDiskFault, isIoError, isTransientIoError, Retry, withRetries } from '../../disk/retries.ts'
import type { Reader } from '../../engine/read/reader.ts'
import type { Snapshot } from '../../engine/read/snapshot.ts'
import { checkNotDropped, type KnownSpace } from '../../engine/write/spaces/spaces.ts'
import type { Definition } from '../model/definition.ts'
import type { IndexSource } from '../model/document.ts'
import { type IndexRecord, noteDuplicates, noteMisfits, putNewIndex } from '../model/records.ts'
import type { StoredIndex } from '../model/stored-index.ts'
import type { IndexVerification } from '../model/types.ts'
import { findDuplicates, oldDuplicatesError } from '../write/duplicates.ts'
import { oldMisfitError } from '../write/misfits.ts'
import { verifyIndex } from '../write/verify.ts'
import { Build } from './build.ts'
import { hasMark, markedAt } from './catalog.ts'
import { IndexOrphanGc } from './orphan-gc.ts'
import { readInSlices, report, StepRunner } from './steps.ts'
import type { IndexStore } from './store.ts'

/** How an index recovers from an error of the disk or of another process. */
interface Recovery {
  mayRecover(error: unknown): boolean
  again(): Promise<void>
}

export class LiveIndex implements StoredIndex {
  readonly store: IndexStore
  readonly space: KnownSpace
  /** The record of the index. Only `useRecord` replaces it, `indexReader` and `spaceReader`. */
  record: IndexRecord
  indexReader: Reader
  spaceReader: Reader
  definition: Definition
  /** Whether the program has declared the index. It is false if the program has only named a stored index by field. */
  isDeclared = false
  /** Is called each time the program uses `ready`. */
  onReady: () => void = noop
  /** A promise that settles when the build has ended. */
  built: Promise<void> = Promise.resolve()
  isComplete = true
  /** Whether `close` has ended the build. Writes still maintain the index, or the build could not continue. */
  isInterrupted = false
  /** The error that has made the index unusable. The index is then neither maintained nor read. */
  failure: Error | undefined
  /** The error for an entry that the index has refused. The index is still maintained, but it is not read. */
  refusal: Error | undefined
  /** The declaration that has replaced this failed one after a migration. The program's objects go on with it. */
  successor: LiveIndex | undefined
  /** The fault of the disk that has suspended the build, until the build has ended. Writes still maintain the index. */
  diskFault: Error | undefined
  /** The sequence of the mark 'complete'. Snapshots from this sequence on show the whole index. */
  completeSequence = 0
  /** Whether the record is written. It is false while the record waits for the data format that it needs, or for activation. */
  isStored = true
  /** A number that changes with each write to the space. A bulk load uses it to notice that it is outdated. */
  writes = 0
  readonly orphanGc: IndexOrphanGc
  readonly #runner: StepRunner
  #ready: Promise<void> | undefined
  #hasReported = false
  #retry: Retry | undefined
  /** The way to continue the build. It is set while the index is suspended. */
  #recovery: Recovery | undefined
  /** Whether the mark 'swept' is set. It is updated only if another thread or process maintains the index. */
  #isMarkedOrphanFree = true

  constructor(store: IndexStore, space: KnownSpace, record: IndexRecord, definition: Definition) {
    const { context } = store
    this.store = store
    this.space = space
    this.record = record
    this.definition = definition.storedAs(record)
    this.indexReader = store.reader(record.id)
    this.spaceReader = store.reader(space.id)
    this.orphanGc = new IndexOrphanGc(this, () => this.#checkMaintained())
    this.#runner = new StepRunner(context, space, () => this.checkBuild())
  }

  /** Throws if the build has to end. */
  checkBuild(): void {
    const { context } = this.store
    const closingMs = this.isDeclared ? context.shortRun.buildMs : context.shortRun.remainingMs
    if (!this.#isAwaited && closingMs === 0) context.checkOpen()
    this.#checkMaintained()
  }

  /** Whether the next run has to begin the unfinished build again. */
  get startsOver(): boolean {
    return (
      !this.isComplete && (this.failure ?? this.diskFault) === undefined && this.definition.declaration === undefined
    )
  }

  // Until its timeout, closing finishes all accepted writes, and so the builds for which they wait.
  get #isAwaited(): boolean {
    const { spaces, closeDeadline } = this.store.context
    return spaces.blocked.lastOf() !== undefined && !closeDeadline.hasTimedOut
  }

  get isOrphanFree(): boolean {
    return this.orphanGc.isDone && this.#isMarkedOrphanFree
  }

  /** Whether puts have to wait for the build. */
  get blocksPuts(): boolean {
    return this.definition.isUnique && !this.store.context.skipsUnbuiltIndexes
  }

  /** Whether `built` has rejected because of the disk or another process. */
  get isSuspended(): boolean {
    return this.#recovery !== undefined
  }

  /** Returns `built`. It starts a build that waits for activation. */
  whenBuilt(): Promise<void> {
    if (!this.isComplete) this.store.context.activation.activate()
    return this.#whenRecovered()
  }

  // A suspended index first continues its build, or asks the owner again.
  #whenRecovered(): Promise<void> {
    if (this.#recovery !== undefined && this.failure === undefined) this.#await(this.#recovery.again(), this.#recovery)
    return this.built
  }

  /** A promise like `built`, which also rejects if the build has met duplicates or misfits that are still there. */
  get ready(): Promise<void> {
    this.onReady()
    return this.#whenReady(this.whenBuilt())
  }

  #whenReady(built: Promise<void>): Promise<void> {
    if (this.#ready === undefined) {
      this.#hasReported = false
      const ready = built.then(() => withRetries(() => this.#checkOldEntries(), this.store.context))
      this.#ready = ready
      ready.catch((error) => {
        if (this.#ready === ready && isIoError(error)) this.#ready = undefined
      })
    }
    return this.#ready
  }

  /** Accepts a repeated declaration with the same terms. The next use of `ready` looks for duplicates and misfits again. */
  redeclare(definition: Definition): void {
    this.definition = definition.storedAs(this.record)
    if (this.#hasReported) this.#ready = undefined
  }

  #checkMaintained(): void {
    checkNotDropped(this.space)
    if (this.failure !== undefined) throw this.failure
  }

  /** Throws if the index cannot be read, or not at this snapshot. */
  check(snapshot?: Snapshot): void {
    this.store.context.checkOpen()
    this.#checkMaintained()
    if (this.refusal !== undefined) throw this.refusal
    if (snapshot === undefined || snapshot.check() >= this.completeSequence) return
    throw new VarveError(
      'VARVE_INVALID_ARGUMENT',
      `The snapshot is older than the index '${this.record.name}'. Wait for index.ready before you make it.`
    )
  }

  resume(): void {
    const { store, record } = this
    if (!store.isWriter) {
      this.follow()
      return
    }
    this.completeSequence = markedAt(store, record.id, 'complete') as number
    if (!hasMark(store, record.id, 'swept')) this.orphanGc.addWholeIndex()
    if (record.duplicates === 'found' || record.misfits === 'found') this.#reportFailure()
  }

  /** Takes the place of `build` if `stored`, the write of the record, has marked the index as complete. */
  skipBuild(stored: Promise<void>): void {
    this.#await(stored.then(() => this.definition.onProgress?.(0, 0)))
    this.isComplete = true
    this.resume()
    this.#reportFailure()
  }

  /** Reads the marks of an index that another thread or process maintains. */
  follow(): void {
    const { id, name } = this.record
    const sequence = markedAt(this.store, id, 'complete')
    this.#isMarkedOrphanFree = hasMark(this.store, id, 'swept')
    if (sequence !== undefined) this.completeSequence = sequence
    else
      this.failure ??= new VarveError(
        'VARVE_CLOSED',
        `The index '${name}' is outdated: the writer has not declared it. Declare it there and await index.ready, then call refresh() here.`
      )
  }

  /** Writes the record after `begun`, once the manifest states its data format. Closing the database waits for that. */
  storeLater(begun: Promise<void>): Promise<void> {
    const { context } = this.store
    const runner = new StepRunner(context, this.space, () => this.#checkMaintained())
    this.isStored = false
    const prepared = withRetries(() => context.prepareFormat(this.definition.format), context)
    const stored = Promise.all([begun, prepared]).then(() =>
      runner.write(({ system }, sink) => {
        putNewIndex(sink, system, this.record)
        this.isStored = true
      })
    )
    const ended: Promise<void> = stored.catch(noop).then(() => void context.orphanGcPasses.delete(ended))
    context.orphanGcPasses.add(ended)
    return stored
  }

  /** Starts or continues the build after `begun`, the write of the record. */
  build(begun: Promise<void>): void {
    const build = new Build(this, this.#runner, () => this.writes)
    const again = (): Promise<void> => {
      const built = this.#build(build)
      if (this.blocksPuts) this.space.owner.blocked.guard(this.space, built)
      return built
    }
    const built = begun.then(() => this.#build(build))
    this.#await(built, { mayRecover: (error) => error === this.diskFault, again })
    this.#reportFailure()
  }

  /** `build` for what an earlier run has left. It begins with `prepare` when the database is activated. */
  buildLater(prepare: () => Promise<void> | void = noop): void {
    const { activation, closing } = this.store.context
    const { promise, resolve } = Promise.withResolvers<void>()
    // If the database closes first, the build has to fail.
    const stopListening = onAbort(closing.signal, () => resolve())
    activation.whenActive(resolve)
    this.build(promise.finally(stopListening).then(prepare))
  }

  /** Makes reads wait for the owner of a shared database to build the index. `building` calls `adopt` at its end. */
  awaitOwner(building: Promise<void>, recovery: Recovery): void {
    this.#await(building, recovery)
    this.#reportFailure()
  }

  /** Continues with a complete index that another thread or process has built for this declaration. */
  adopt(record: IndexRecord): void {
    // A `ready` that has not waited for this build concerns the former index.
    if (this.isComplete) this.#ready = undefined
    this.useRecord(record)
    this.isComplete = true
    this.failure = undefined
    this.follow()
  }

  useRecord(record: IndexRecord): void {
    this.record = record
    this.definition = this.definition.storedAs(record)
    this.indexReader = this.store.reader(record.id)
    this.spaceReader = this.store.reader(record.spaceId)
    this.isStored = true
  }

  #await(built: Promise<void>, recovery?: Recovery): void {
    this.isComplete = false
    this.#ready = this.#recovery = undefined
    this.built = built
    built.catch((error) => {
      if (built !== this.built || error === this.refusal) return
      if (isIoError(error)) this.isComplete = false
      if (recovery?.mayRecover(error) === true) this.#recovery = recovery
      else if (this.#isInterruption(error)) this.isInterrupted = true
      else this.failure ??= withoutFrames(toVarveError(error))
    })
  }

  #isInterruption(error: unknown): boolean {
    const isClosing = this.store.context.isClosed && error instanceof VarveError && error.code === 'VARVE_CLOSED'
    return isClosing && this.failure === undefined
  }

  async #build(build: Build): Promise<void> {
    try {
      await withRetries(() => this.#attempt(build), this.store.context)
    } catch (error) {
      if (isDiskFault(error) || (this.diskFault !== undefined && isTransientIoError(error)))
        this.#suspend(error as Error)
      throw error
    }
  }

  #suspend(fault: Error): void {
    this.diskFault = withoutFrames(fault)
    this.#retry ??= new Retry(this.store.context, () => this.continueBuild())
    this.#retry.schedule()
  }

  /** Continues a suspended build in the background. */
  continueBuild(): void {
    if (this.isSuspended && this.failure === undefined && !this.store.context.isClosed) this.#reportFailure()
  }

  async #attempt(build: Build): Promise<void> {
    const { store, record } = this
    store.context.writer.checkOpen()
    await build.run(() => this.#isAwaited)
    this.refusal = build.refusal
    if (this.refusal === undefined) {
      store.context.writer.checkOpen()
      this.completeSequence = markedAt(store, record.id, 'complete') ?? 0
    }
    this.isComplete = true
    this.diskFault = undefined
    if (this.refusal !== undefined) throw this.refusal
  }

  #reportFailure(): void {
    this.#whenReady(this.#whenRecovered()).catch((error) =>
      report(this.store.context, `building the index '${this.record.name}'`, error)
    )
  }

  async #checkOldEntries(): Promise<void> {
    const { store, record } = this
    const hasMisfits = record.misfits === 'found'
    if (record.duplicates !== 'found' && !hasMisfits) return
    const snapshot = store.context.snapshot(this.redeclare)
    const find = (at: IndexSource, counter: WorkCounter): Steps<Error | undefined> =>
      hasMisfits ? oldMisfitError(this, at, counter) : duplicatesError(this, at, counter)
    const error = await readInSlices(store, record.spaceId, snapshot, find).finally(() => snapshot.close())
    this.#hasReported = error !== undefined
    if (error !== undefined) throw error
    const note = hasMisfits ? noteMisfits : noteDuplicates
    // If the note cannot be written, the next open only has to look again.
    if (store.isWriter && store.context.activation.isActive)
      await this.#runner
        .write(({ system }, sink) => Object.assign(record, note(sink, system, record, 'removed')))
        .catch(noop)
  }

  async verify(snapshot: Snapshot, keyEncoding: Encoding): Promise<IndexVerification> {
    const result = await readInSlices(this.store, this.record.spaceId, snapshot, (at, counter) =>
      verifyIndex(this, at, counter)
    )
    const decoded = (key: string): unknown => decodeBytes(keyEncoding, bytesOf(key))
    const duplicates = result.duplicates?.map(({ indexKey, keys }) => ({ indexKey, keys: keys.map(decoded) }))
    return { ...result, ...(duplicates && { duplicates }) }
  }

  /** Resolves when the build and the orphan GC have ended, whether they have succeeded or not. */
  async idle(): Promise<void> {
    if (!this.isComplete || !this.orphanGc.isDone) this.store.context.activation.activate()
    await Promise.allSettled([this.built, this.orphanGc.running])
  }
}

function* duplicatesError(index: StoredIndex, at: IndexSource, counter: WorkCounter): Steps<Error | undefined> {
  const duplicates = yield* findDuplicates(index, at, counter)
  return duplicates.size === 0 ? undefined : oldDuplicatesError(index.definition, duplicates)
}
