// Databases: the numbered databases of SELECT, as key spaces of the engine.
//
// The 16 spaces have fixed positions. Position 0 is the default space, and position n is the space `redis-db<n>`.
// Database n uses position n until SWAPDB exchanges the positions of two databases. The system space then holds the
// position of each database:
//
//   databases    {"formatVersion":1,"slots":[1,0,2,3,4,5,6,7,8,9,10,11,12,13,14,15]}
//   swapped:<n>  true; the sequence of this entry tells change feeds when database n was last swapped

import { type Database, type Space, VarveError } from '../../../lib/index.ts'
import type { DataFormat, Spans } from '../../../lib/internal/base.ts'
import { type Evictor, type EvictorOptions, evictorOf } from '../../../lib/internal/eviction.ts'
import {
  Batch,
  type CrashGuard,
  crashGuardOf,
  idReserverOf,
  type SourceOptions,
  type StoredSource
} from '../../../lib/internal/store.ts'
import { addWrite, type Workspace, type Write } from '../../../lib/internal/workspace.ts'
import { countExpiringHashes } from './expiring-hashes.ts'
import { type ImportRecord, importRecordKey } from './import-record.ts'
import { declaredSpaceOf, isIndexRecord } from './indexes/catalog.ts'
import { isRecordWrite } from './shard-state.ts'
import { eachLogged } from './sliced-commit.ts'
import { type DatabaseSummary, databaseIndexes, type Entry, type Key, type Range, systemDatabase } from './store.ts'
import { Summaries } from './summaries.ts'

export type KeySpace = Space<Buffer, Buffer>

export const positionsKey = 'databases'
const formatVersion = 1
export const systemSpace = 0

export const spaceNameOf = (position: number): string => `redis-db${position}`

/** The key under which the system space has the id of a space. */
export const spaceRecordKeyOf = (position: number): string => `space:${spaceNameOf(position)}`

const nameAt = (position: number): string => (position === 0 ? '' : spaceNameOf(position))

export const spaceNames: readonly string[] = databaseIndexes.map(nameAt)

const swapPrefix = 'swapped:'
const swapKeyOf = (database: number): string => `${swapPrefix}${database}`

/** The database that a key of the system space marks as swapped; undefined for any other key. */
export const swappedDatabaseOf = (key: string): number | undefined =>
  key.startsWith(swapPrefix) ? Number(key.slice(swapPrefix.length)) : undefined

/** The databases whose content a swap replaces. */
export const swappedBy = (order: readonly number[]): number[] => order.filter((from, to) => from !== to)

/** Writes that are stored all or none, or puts that lie in the buffer of a request. */
export type Writes = readonly Write[] | Spans

export const isZeroCopy = (writes: Writes): writes is Spans => 'spans' in writes

/** The puts as writes whose keys and values are views of `source`. */
export function writesAt({ source, spans, from, count }: Spans): Write[] {
  const field = (at: number) => source.subarray(spans[at], (spans[at] as number) + (spans[at + 1] as number))
  const writes: Write[] = []
  for (let i = from; i < count; i++)
    writes.push({ type: 'put', space: 0, key: field(4 * i), value: field(4 * i + 2), expiresAt: undefined })
  return writes
}

/** The last write of the record `shard`. */
export function recordWriteIn(all: readonly Writes[]): Write | undefined {
  let last: Write | undefined
  for (const writes of all) if (!isZeroCopy(writes)) for (const write of writes) if (isRecordWrite(write)) last = write
  return last
}

/** The id of a position's space for a write; undefined if the space does not exist and the write is no put. */
export type IdOf = (position: number, isPut: boolean) => number | undefined

/** Gives out the ids of spaces. @see Spaces.reserve */
export interface IdReserver {
  reserve(name: string): { readonly id: number; readonly spaceId: number }
  storeReserved(batch: Batch): void
}

export class Databases {
  readonly ids: IdReserver
  readonly #engine: Database<Buffer, Buffer>
  readonly #isChanging: () => boolean
  /** The spaces that are known to exist, by position. */
  readonly #spaces: (KeySpace | undefined)[]
  readonly #summaries = new Summaries(this, () => this.#engine.stats().log.lastSequence)
  #positions = databaseIndexes
  #isStale = true

  /**
   * While `isChanging` returns true, a swap may become visible at any moment, so the positions are read at each use.
   */
  constructor(engine: Database<Buffer, Buffer>, isChanging: () => boolean, ids: IdReserver = idReserverOf(engine)) {
    this.ids = ids
    this.#engine = engine
    this.#isChanging = isChanging
    this.#spaces = [engine]
    this.#spaces[systemDatabase] = engine.systemBytes
  }

  get directory(): string {
    return this.#engine.path
  }

  get isEncrypted(): boolean {
    return this.#engine.stats().encryption.isEncrypted
  }

  get dataFormat(): DataFormat {
    return this.#engine.dataFormat
  }

  get hasSubkeys(): boolean {
    return this.#engine.collectionPresence.hasSubkeys
  }

  get hasExpiringFields(): boolean {
    return this.#engine.collectionPresence.hasExpiringFields
  }

  async hasSystemKey(range: { readonly gte: Buffer; readonly lt: Buffer }): Promise<boolean> {
    return (await this.#engine.systemBytes.keys({ ...range, limit: 1 }).all()).length > 0
  }

  /** The size of all spaces before compression. */
  get dataBytes(): number {
    return this.#engine.orphanPacing.size().dataBytes
  }

  prepareFormat(format: DataFormat): Promise<void> {
    return this.#engine.prepareFormat(format)
  }

  nameOf(database: number): string {
    return nameAt(this.positionOf(database))
  }

  randomBytes(count: number): Uint8Array {
    return this.#engine.randomBytes(count)
  }

  flush(): Promise<void> {
    return this.#engine.flush()
  }

  get crashGuard(): CrashGuard {
    return crashGuardOf(this.#engine)
  }

  newEvictor(options: Omit<EvictorOptions, 'spaces'>): Evictor {
    return evictorOf(this.#engine, { ...options, spaces: spaceNames })
  }

  /** The stored positions may have changed. */
  invalidate(): void {
    this.#isStale = true
  }

  positionOf(database: number): number {
    if (this.#isStale || this.#isChanging()) {
      this.#positions = parsePositions(this.#engine.system.getSync(positionsKey))
      this.#isStale = false
    }
    return this.#positions[database] ?? database
  }

  spaceOf(database = 0): KeySpace {
    return this.spaceAt(this.positionOf(database))
  }

  spaceAt(position: number): KeySpace {
    const known = this.#spaces[position]
    // The program that shares a database may drop a space.
    if (known?.storedId !== undefined) return known
    const space: KeySpace = this.#engine.space(spaceNameOf(position))
    // On a member, the object of a space that does not exist yet becomes invalid with the first write.
    if (space.storedId !== undefined) this.#spaces[position] = space
    return space
  }

  /** Whether the database may have the key. It may wait for the disk. */
  holds(database: number, key: Key): boolean {
    try {
      return this.storedIdOf(database) !== undefined && this.spaceOf(database).getSync(key) !== undefined
    } catch {
      return true
    }
  }

  importRecord(): ImportRecord | undefined {
    return this.#engine.system.getSync(String(importRecordKey)) as ImportRecord | undefined
  }

  /** The id of the database's space; undefined if nothing was ever written into it. */
  storedIdOf(database: number): number | undefined {
    return this.storedIdAt(this.positionOf(database))
  }

  storedIdAt(position: number): number | undefined {
    const id = this.#spaces[position]?.storedId ?? this.spaceAt(position).storedId
    // The record of a new space is visible with its first write, but its object has the id only once that is durable.
    return id ?? (this.#engine.system.getSync(spaceRecordKeyOf(position)) as { id: number } | undefined)?.id
  }

  /** The sequence of the last swap of the database; 0 if there was none. */
  async swapSequenceOf(database: number): Promise<number> {
    return (await this.#engine.system.getEntry(swapKeyOf(database)))?.sequence ?? 0
  }

  /** The entries of all databases. The source shows the latest state unless it is a snapshot. */
  source(isSnapshot: boolean, mode?: SourceOptions['mode'], dueMs?: number): StoredSource {
    this.positionOf(0)
    const positions = this.#positions
    const ids: (number | null)[] = []
    const idOf = (database: number): number | undefined => {
      if (database > systemDatabase) return database - systemDatabase
      if (ids[database] === undefined) ids[database] = this.storedIdAt(positions[database] ?? database) ?? null
      return ids[database] ?? undefined
    }
    return this.#engine.source({ idOf, snapshot: isSnapshot ? this.#engine.snapshot() : undefined, mode, dueMs })
  }

  /** It may wait for the disk, so the key should just have been read. */
  expiredHead(database: number, key: Uint8Array): Entry | undefined {
    const idOf = (): number | undefined => this.storedIdAt(this.positionOf(database))
    const source = this.#engine.source({ idOf, mode: 'blocking', includesExpired: true })
    return source.get(database, key, false)?.isTyped && source.get(database, key, true)
  }

  /** Adds writes to a batch of the log, and the swap that gives each database `i` the content of `order[i]`. */
  encode(batch: Batch, all: readonly Writes[], order: readonly number[] | undefined, idOf: IdOf): void {
    // The records of the system space come first, because members look only at the first key to find them.
    if (order !== undefined) {
      const positions = order.map((database) => this.positionOf(database))
      batch.put(systemSpace, positionsKey, JSON.stringify({ formatVersion, slots: positions }))
    }
    const record = recordWriteIn(all)
    if (record !== undefined) addWrite(batch, systemSpace, record)
    const ids: (number | undefined)[] = []
    for (const writes of all) {
      if (isZeroCopy(writes)) ids[0] ??= this.#idOf(0, true, idOf)
      else
        for (const write of writes) {
          ids[write.space] ??= this.#idOf(write.space, write.type === 'put', idOf)
          if (isIndexRecord(write)) this.#announce(batch, write, idOf)
        }
    }
    for (const writes of all) {
      if (isZeroCopy(writes)) batch.putZeroCopy(ids[0] as number, writes)
      else
        for (const write of writes)
          if (record === undefined || !isRecordWrite(write)) addWrite(batch, ids[write.space], write)
    }
    for (const database of swappedBy(order ?? [])) batch.put(systemSpace, swapKeyOf(database), 'true')
  }

  /**
   * Encodes a workspace without a swap as one batch, in slices. `idOfIn` is called before the first write is added.
   * `convert` may replace the writes of each slice.
   */
  async encodeInSlices(
    workspace: Workspace,
    idOfIn: (batch: Batch) => IdOf,
    convert = (writes: readonly Write[]): readonly Write[] => writes
  ): Promise<Batch> {
    const hasPuts: boolean[] = []
    const indexRecords: Write[] = []
    let bytes = 4 << 10
    let record: Write | undefined
    await eachLogged(workspace, (writes) => {
      for (const write of writes) {
        hasPuts[write.space] ||= write.type === 'put'
        bytes += encodedBytesOf(write)
        if (isRecordWrite(write)) record = write
        if (isIndexRecord(write)) indexRecords.push(write)
      }
    })
    // A batch that grows would be copied at once.
    const batch = new Batch(bytes)
    batch.beginBatch()
    if (record !== undefined) addWrite(batch, systemSpace, record)
    const idOf = idOfIn(batch)
    for (const write of indexRecords) this.#announce(batch, write, idOf)
    const ids = hasPuts.map((isPut, database) => this.#idOf(database, isPut, idOf))
    await eachLogged(workspace, (writes) => {
      for (const write of convert(writes)) if (!isRecordWrite(write)) addWrite(batch, ids[write.space], write)
    })
    return batch
  }

  /** Begins a batch that changes the record of an index: with the ids of its spaces, or with a copy of its delete. */
  #announce(batch: Batch, record: Write, idOf: IdOf): void {
    if (record.type !== 'put') addWrite(batch, systemSpace, record)
    else {
      idOf(spaceNames.indexOf(declaredSpaceOf(record.value)), true)
      this.ids.storeReserved(batch)
    }
  }

  #idOf(database: number, isPut: boolean, idOf: IdOf): number | undefined {
    return database >= systemDatabase ? database - systemDatabase : idOf(this.positionOf(database), isPut)
  }

  /** The databases that have keys. */
  summaries(): Promise<DatabaseSummary[]> {
    return this.#summaries.all()
  }

  async expiringHashes(): Promise<readonly number[]> {
    if (!this.hasExpiringFields) return []
    const names = databaseIndexes.map((database) => this.nameOf(database))
    const source = this.source(true)
    const estimate = ({ gte, lt }: Range): number =>
      this.#engine.systemBytes.estimateCount({ gte: gte as Buffer, lt: lt as Buffer })
    return countExpiringHashes(source, names, estimate).finally(() => source.close())
  }
}

/** Slightly more than a write takes in a batch. */
function encodedBytesOf(write: Write): number {
  if (write.type === 'deleteRange') return 20 + (write.range.gte?.length ?? 0) + (write.range.lt?.length ?? 0)
  if (write.type === 'run') return write.run.bytes
  if (write.type === 'del') return (write.expiredAt === undefined ? 8 : 16) + write.key.length
  return (write.expiresAt === undefined ? 12 : 20) + write.key.length + write.value.length
}

export function parsePositions(record: unknown): readonly number[] {
  if (record === undefined) return databaseIndexes
  const { formatVersion: found, slots: positions } = (record ?? {}) as { formatVersion?: unknown; slots?: unknown }
  const isValid = found === formatVersion && Array.isArray(positions) && positions.length === databaseIndexes.length
  if (isValid && databaseIndexes.every((position) => positions.includes(position))) return positions
  throw new VarveError('VARVE_UNSUPPORTED', `The record '${positionsKey}' has an unknown format. Upgrade varve.`)
}
