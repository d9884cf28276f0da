// DatabaseWrites: executes the batches of a DecisionQueue on a database in this process, and reports their changes.

import type { Database } from '../../../lib/index.ts'
import type { Source, Spans } from '../../../lib/internal/base.ts'
import { isEverything } from '../../../lib/internal/indexes.ts'
import { ServedIndexes } from '../../../lib/internal/store.ts'
import { isHead, type Workspace, type Write } from '../../../lib/internal/workspace.ts'
import { isLongArgument, valueBytesForMemory } from '../../base/protocol/long-arguments.ts'
import { type Change, Changes } from './changes.ts'
import { Databases, type IdOf, spaceNames, swappedBy, writesAt } from './databases.ts'
import { changesCatalog, notesOnlyRanges } from './indexes/catalog.ts'
import { StoreIndexes } from './indexes/store-indexes.ts'
import type { LibraryWrites } from './library-writes.ts'
import type { DecidedBatch, QueuedDatabase } from './queue.ts'
import { eachLogged } from './sliced-commit.ts'
import { databaseIndexes, type Key, systemDatabase } from './store.ts'
import { Watches } from './watches.ts'

const batchBytesMax = Math.min(64 * 2 ** 20, valueBytesForMemory() / 2)
const noWrites: readonly Write[] = []

export class DatabaseWrites implements QueuedDatabase {
  readonly databases: Databases
  readonly changes: Changes
  readonly watches: Watches
  readonly indexes: StoreIndexes
  readonly #served: ServedIndexes
  readonly #engine: Database<Buffer, Buffer>
  readonly #library: LibraryWrites | undefined
  #isSwapping = false
  /** Resolves when the changes of all earlier writes are reported. */
  #reported: Promise<unknown> = Promise.resolve()

  constructor(engine: Database<Buffer, Buffer>, library?: LibraryWrites) {
    this.#engine = engine
    this.#library = library
    this.changes = library?.allChanges ?? new Changes()
    this.watches = library?.watches ?? new Watches()
    const served = new ServedIndexes(engine, spaceNames)
    this.#served = served
    this.databases = new Databases(engine, () => this.#isSwapping)
    this.indexes = new StoreIndexes({
      databases: this.databases,
      hasApplied: (name) => served.existIn(name),
      noteWritten: served.noteWritten,
      isEmbedded: library !== undefined
    })
    this.#sharePositions(databaseIndexes)
  }

  /** The writes of a shared database are reported by `#library`. */
  get #reports(): boolean {
    return this.changes.hasListeners && this.#library === undefined
  }

  #sharePositions(order: readonly number[]): void {
    this.#library?.setPositions(order.map((database) => this.databases.positionOf(database)))
  }

  refusalOf(bytes: number, usesReserve = false): Error | undefined {
    return (
      this.conflict() ?? (usesReserve && bytes <= this.#engine.reserveRoomBytes ? undefined : this.#engine.putRefusal)
    )
  }

  conflict(): Error | undefined {
    return this.#engine.archiveConflict
  }

  roomBytes(): number {
    return this.#library?.hasIndexesByFunction === true ? 1 : batchBytesMax
  }

  putZeroCopy(bursts: readonly Spans[]): Promise<unknown> {
    try {
      const space = this.databases.spaceOf(0)
      const written =
        bursts.length === 1
          ? space.putZeroCopy(bursts[0] as Spans, false)
          : Promise.all(bursts.map((puts) => space.putZeroCopy(puts, false)))
      return this.#reports ? this.#report(written, changesOf(bursts.flatMap(writesAt), Date.now())) : written
    } catch (error) {
      return Promise.reject(error)
    }
  }

  async decide(run: (source: Source) => DecidedBatch, options: { sync: boolean; mayBlock: boolean }): Promise<void> {
    const { written } = await this.#engine.runDecision(() => {
      const source = this.databases.source(false, options.mayBlock ? 'blocking' : undefined)
      const batch = run(source)
      if (batch.order !== undefined) return { written: this.#swap(batch, batch.order, options.sync) }
      // A synced request without writes still waits until the earlier ones are on disk.
      if (batch.writes.length === 0 && options.sync) return { written: this.#write(batch, true) }
      if (batch.writes.length === 0) return batch.hasTriedWrite ? { written: this.#engine.confirm(false) } : {}
      const stored = this.#write(batch, options.sync)
      return {
        written: this.#reports ? this.#report(stored, changesOf(batch.writes, source.nowMs)) : stored
      }
    })
    await written
  }

  async commitInSlices(workspace: Workspace, check: () => void, sync: boolean): Promise<void> {
    const prepared = this.#engine.prepareBatch()
    const long: Write[] = []
    const forIndexes: Write[] = []
    const noteLong = (writes: readonly Write[]): readonly Write[] => {
      for (const write of this.#forIndexes(writes)) forIndexes.push(write)
      for (const write of writes) if (write.type === 'put' && isLongArgument(write.value)) long.push(write)
      return writes
    }
    const batch = await this.databases.encodeInSlices(workspace, () => this.#idOf(prepared.idOf), noteLong)
    const { written } = await this.#engine.runDecision(() => {
      check()
      const stored = this.#store(forIndexes, () => prepared.write(batch, sync))
      if (!workspace.isRead) this.#free(long)
      const emit = () => eachLogged(workspace, (writes) => this.changes.emit(changesOf(writes, workspace.nowMs)))
      return { written: this.#reports ? this.#report(stored, emit) : stored }
    })
    await written
  }

  #write({ writes, order, isRead }: DecidedBatch, sync: boolean): Promise<void> {
    const written = this.#store(this.#forIndexes(writes), () =>
      this.#engine.writeBatch(
        (batch, idOf) => this.databases.encode(batch, [writes], order, this.#idOf(idOf)),
        sync,
        true
      )
    )
    if (!isRead) this.#free(writes)
    return written
  }

  /** The writes that concern the library, which builds and sweeps the indexes. */
  #forIndexes(writes: readonly Write[]): readonly Write[] {
    if (!this.indexes.mayExist) return noWrites
    return writes.filter((write) => write.type === 'deleteRange' || changesCatalog(write) || notesOnlyRanges(write))
  }

  #store(forIndexes: readonly Write[], write: () => Promise<void>): Promise<void> {
    for (const one of forIndexes.some(notesOnlyRanges) ? forIndexes : noWrites)
      if (one.type === 'deleteRange' && one.space < systemDatabase && !isEverything(one.range))
        this.#served.sweepRange(this.databases.nameOf(one.space), one.range)
    const written = this.#library === undefined ? write() : this.#library.handle.own(write)
    if (forIndexes.some(changesCatalog)) this.#served.adopt()
    return written
  }

  /** A delete must not create a space: that would be a put, which a full disk refuses. */
  #idOf(idOfName: (name: string) => number): IdOf {
    return (position, isPut) =>
      isPut || this.databases.storedIdAt(position) !== undefined ? idOfName(spaceNames[position] as string) : undefined
  }

  #free(writes: readonly Write[]): void {
    for (const write of writes)
      if (write.type === 'put' && isLongArgument(write.value)) this.#engine.discard(new Uint8Array(write.value.buffer))
  }

  async #swap(batch: DecidedBatch, order: readonly number[], sync: boolean): Promise<void> {
    // The writes of the batch are not stored yet.
    const holds = (database: number, key: Key) =>
      batch.writes.some((write) => write.type === 'put' && Buffer.compare(write.key, key) === 0) ||
      this.databases.holds(order[database] ?? database, key)
    this.watches.swapped(swappedBy(order), holds)
    try {
      this.#sharePositions(order)
      const written = this.#write(batch, sync)
      this.#isSwapping = true
      await this.#report(written, [{ type: 'reset' }])
    } finally {
      this.#isSwapping = false
      this.databases.invalidate()
      this.#sharePositions(databaseIndexes)
    }
  }

  /** A synced write may resolve after a later one, so each report waits for the one before it. */
  #report(written: Promise<unknown>, changes: readonly Change[] | (() => Promise<void>)): Promise<void> {
    const reported = Promise.allSettled([written, this.#reported]).then(([outcome]) => {
      if (outcome.status === 'rejected') throw outcome.reason
      return typeof changes === 'function' ? changes() : this.changes.emit(changes)
    })
    this.#reported = reported.catch(() => undefined)
    return reported
  }
}

const changesOf = (writes: readonly Write[], timeMs: number): Change[] =>
  writes
    .filter((write): write is Exclude<Write, { type: 'run' }> => write.space < systemDatabase)
    .map((write) => ({
      ...write,
      database: write.space,
      timeMs,
      isTyped: (write.type === 'put' && isHead(write)) || undefined
    }))
