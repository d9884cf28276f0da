// LocalAdmin: flushes, compacts, copies and measures a database through its own components.

import native from '#native'
import type { Archiver } from '../backup/archive/writer/archiver.ts'
import type { Backup } from '../backup/copies/backup.ts'
import type { CopySource } from '../backup/copies/source.ts'
import { invalid } from '../base/errors.ts'
import type { HealthState } from '../base/events.ts'
import { valueSizesOf } from '../engine/tree/version.ts'
import type { KnownSpace } from '../engine/write/spaces/spaces.ts'
import type { CompressionName } from '../options/options.ts'
import { runCompaction } from './compacting.ts'
import type { Components } from './components.ts'
import { runCopy } from './copying.ts'
import type { Admin, CompactedSpan } from './open-mode.ts'
import type { Stats } from './stats.ts'

export class LocalAdmin implements Admin {
  readonly #components: Components

  constructor(components: Components) {
    this.#components = components
  }

  async flush(): Promise<void> {
    this.#components.checkOwner()
    await this.#components.order.beforeFlush()
    await this.#components.writer.whenFree(() => this.#components.rotate())
    await this.#components.scheduler.drainFlushes()
  }

  async drain(): Promise<void> {
    const { evictors, writer, scheduler, activation } = this.#components
    activation.activate()
    if (evictors !== undefined) {
      await writer.drain()
      await evictors.settled()
    }
    await scheduler.drainAwaited()
    await this.#components.fileGc.collect()
  }

  compact(span: CompactedSpan): Promise<void> {
    const { shortRun, activation } = this.#components
    activation.activate()
    shortRun.requestedCompactions++
    return runCompaction(this.#components, span).finally(() => shortRun.requestedCompactions--)
  }

  async resume(): Promise<void> {
    const { health, scheduler, damage, activation } = this.#components
    activation.activate()
    await damage.checkAgain()
    if (health.writeRefusal !== undefined) {
      scheduler.retryNow()
      await scheduler.drainFlushes()
      await scheduler.finishCompactions()
    }
    await health.resume()
  }

  dropSpace(name: unknown, sync: boolean): Promise<void> {
    return this.#components.spaces.drop(name, sync)
  }

  setCompression({ id }: KnownSpace, compression: CompressionName): void {
    this.#components.spaceCompressions.set(id, compression)
  }

  get health(): HealthState {
    return this.#components.health.state
  }

  flushArchive(): Promise<void> {
    return this.#withArchiver('flushArchive', (archiver) => archiver.flush())
  }

  backupToArchive(incremental: boolean): Promise<Backup> {
    return this.#withArchiver('backupToArchive', (archiver) => archiver.makeBase(incremental))
  }

  takeOverArchive(): Promise<Backup> {
    return this.#withArchiver('takeOverArchive', (archiver) => archiver.makeBase(true, true))
  }

  async #withArchiver<Result>(call: string, use: (archiver: Archiver) => Promise<Result>): Promise<Result> {
    this.#components.checkOwner()
    const { archiver, writer } = this.#components
    if (archiver === undefined) throw invalid(`${call} needs a database that was opened with the option archive.`)
    await this.#components.order.beforeFlush()
    const result = await use(archiver)
    if (writer.failure !== undefined) throw writer.failure
    return result
  }

  copy<Result>(work: (source: CopySource) => Promise<Result>): Promise<Result> {
    this.#components.checkOwner()
    return runCopy(this.#components, work)
  }

  logState(): native.LogState {
    return this.#components.log.state()
  }

  stats(): Stats {
    return statsOf(this.#components)
  }
}

function statsOf(components: Components): Stats {
  const { tree, writer, scheduler, log, health } = components
  const { blocksKnownCached, ...engine } = native.engineStats(components.engine)
  const { counts } = scheduler
  const payload = writer.counts.payloadBytes
  const written = engine.walBytesAppended + counts.flushBytes + counts.compactionBytesWritten
  const { index, sequence, syncedIndex, term } = log.state()
  const isEncrypted = components.settings.encryptionKey !== undefined
  const damage = components.damage.error?.message
  return {
    health: health.state,
    ...(damage !== undefined && { damage }),
    ...(components.archiver && { archive: components.archiver.stats() }),
    encryption: { isEncrypted, isAccelerated: isEncrypted && native.isCipherAccelerated() },
    disk: { freeBytes: health.freeBytes, reserveBytes: health.reserveBytes, stops: health.counts.stops },
    log: {
      lastIndex: index,
      lastSequence: sequence,
      syncedIndex,
      term,
      bytes: log.bytes,
      bytesAppended: engine.walBytesAppended,
      syncs: engine.walSyncs,
      syncPendingMs: log.syncPendingMs
    },
    writes: {
      ...writer.counts,
      isStalled: writer.isStalled,
      bytesWritten: written,
      amplification: payload === 0 ? 0 : written / payload
    },
    background: { ...counts, yields: scheduler.yields },
    upkeep: { ...components.idleMaintenance.counts },
    transactions: { ...components.transactions.counts },
    levels: tree.levelSizes(),
    values: valueSizesOf(tree.version),
    memory: {
      memtableBytes: tree.memtableBytes(),
      frozen: tree.frozen.length,
      pinnedBytes: tree.pinnedBytes(),
      cacheBytes: engine.cacheBytes
    },
    reads: { ...engine, blocksFromPageCache: engine.blocksFromPageCache + blocksKnownCached },
    spaces: components.spaces.count,
    ...(components.crashGuard.stopReasons.length > 0 && { stoppedWork: components.crashGuard.stopReasons }),
    ...(components.usedCaches && { caches: components.usedCaches.stats() }),
    snapshots: components.pins.stats('snapshot'),
    iterators: components.pins.stats('iterator')
  }
}
