// Member: the storage of a cluster member: a database whose log is the replicated log of the group. The consensus code
// in server/ stores its entries and state here; this file contains no consensus itself. Only the server uses it; it is
// not part of the public API.
//
//   becomeMember   turns a database, or an empty directory, into the storage of a member
//   openMember     opens the storage of a member
//   ownerOf        reads which member a directory belongs to
//
// 1. Appending and applying are separate. `log` stores entries and reports when they are on disk. `apply` makes entries
//    visible that the group has committed. After opening, exactly the entries that are in tables are applied
//    (`applied`).
// 2. A flush records in one manifest edit the new tables, the last log entry that they contain, and the membership at
//    that entry. So every entry is applied exactly once, even after a power failure.
// 3. The log is truncated only below the flushed entries and below `keepFrom`.
// 4. `database` reads the applied state, at the time of the last applied entry. Its writes are refused with
//    VARVE_READ_ONLY.

import type { Archiver } from '../backup/archive/writer/archiver.ts'
import { checkTableOpens, verifyTableFile } from '../backup/copies/tables.ts'
import { assert } from '../base/assert.ts'
import { baseFormat, type DataFormat } from '../base/data-format.ts'
import { invalid, VarveError } from '../base/errors.ts'
import { firstFormat } from '../base/features.ts'
import { Batch } from '../bytes/batch.ts'
import { closeComponents } from '../components/closing.ts'
import type { Components } from '../components/components.ts'
import { Database } from '../database/database.ts'
import { openComponents } from '../database/open.ts'
import { join, tableName } from '../disk/files.ts'
import { memberPatience, Retry, withRetries } from '../disk/retries.ts'
import { inTurns } from '../disk/steps.ts'
import { bodyOf, type EntryBody } from '../engine/log/entry.ts'
import { EntryLog } from '../engine/log/entry-log.ts'
import { encodeStateSteps, manifestSteps } from '../engine/tree/manifest.ts'
import {
  type FlushedState,
  fileBytesOf,
  type MemberIdentity,
  type TableFile,
  type Version
} from '../engine/tree/version.ts'
import type { CopyPin, PinnedVersion } from '../engine/tree/version-pins.ts'
import type { Applicable, Applier } from '../engine/write/applier.ts'
import { formatOfRecords } from '../indexes/model/logged-format.ts'
import { type Environment, type OpenOptions, realEnvironment, type Settings } from '../options/options.ts'
import type { KeyOption } from '../options/values.ts'
import { ExpiryBound } from './expiry-bound.ts'
import { type IncomingSnapshot, installSnapshot, replaceTables } from './incoming.ts'
import { KeptLog } from './kept-log.ts'
import { isNearLimit, logLimitsOf } from './log-limits.ts'

export { byUrgency } from '../backup/copies/transfer.ts'
export { appliedInConflict } from '../base/errors.ts'
export type { Batch } from '../bytes/batch.ts'
export { operationsOf } from '../bytes/batch-reader.ts'
export { subBatchesOf, subBatchOperationsMax } from '../bytes/sub-batches.ts'
export { type EntryBody, emptyBody, entriesOf, type LogEntry } from '../engine/log/entry.ts'
export type { HardState } from '../engine/log/entry-log.ts'
export { CopyAttempts } from '../engine/tree/copy-attempts.ts'
export type { FlushedState, TableFile, Version } from '../engine/tree/version.ts'
export type { CopyPin } from '../engine/tree/version-pins.ts'
export type { IncomingSnapshot, IncomingTable } from './incoming.ts'

/** A log file grows in steps of this size. */
const growthBytes = 1 << 20
/** The index of the log takes 8 bytes of memory per entry, and may take a quarter of `memoryBytes`. */
const memoryBytesPerEntry = 32
const keptEntriesMin = 1_000_000

type EnvironmentOf = (settings: Settings) => Environment

/** Options of a member's database. Keys and values are always bytes, and the group decides about durability. */
export type MemberOptions = Omit<OpenOptions, 'durability' | 'keyEncoding' | 'valueEncoding' | 'readOnly'>

export interface NewMember {
  readonly clusterId: string
  /** Must never have been used in this cluster before. */
  readonly memberId: number
  /** The members of the group, as JSON in the format of the consensus code. */
  readonly membership: unknown
}

/**
 * Turns a directory into the storage of a member. The directory must contain a closed database, or be empty or missing.
 * The existing entries become a snapshot at the last index of the log. One manifest edit makes the change, so after a
 * crash the directory is either unchanged or belongs to the member.
 *
 * @throws VarveError: VARVE_MEMBER if it belongs to a member already, and the errors of `open`
 */
export async function becomeMember(
  path: string,
  member: NewMember,
  options: MemberOptions = {},
  environmentOf: EnvironmentOf = realEnvironment
): Promise<MemberIdentity> {
  checkNewMember(member)
  const components = await openComponents(path, options, environmentOf, 'joining')
  // The log has to end where the tables end, so nothing may write in the background.
  components.orphanGc.end()
  let made: MemberIdentity
  try {
    await flushOrFail(components)
    made = await turnInto(components, member)
  } catch (error) {
    await closeComponents(components).catch(() => undefined)
    throw error
  }
  await closeComponents(components)
  return made
}

// Flushes are retried without end. Here the first failure is reported instead.
async function flushOrFail(components: Components): Promise<void> {
  const failed = new Promise<never>((_, reject) => {
    components.events.once('background-error', ({ error }: { readonly error: Error }) => reject(error))
  })
  failed.catch(() => undefined)
  await Promise.race([components.admin.flush(), failed])
}

async function turnInto(
  components: Components,
  { clusterId, memberId, membership }: NewMember
): Promise<MemberIdentity> {
  assert(components.tree.isMemtableEmpty, 'all writes are in tables when a database becomes a member')
  const flushed = components.position()
  const member = { clusterId, memberId, sinceIndex: flushed.index }
  await components.installer.install({ add: [], remove: [], flushed: { ...flushed, membership }, member }, [], [])
  return member
}

function checkNewMember({ clusterId, memberId, membership }: NewMember): void {
  if (typeof clusterId !== 'string' || clusterId === '') throw invalid('clusterId must be a string that is not empty.')
  if (!Number.isSafeInteger(memberId) || memberId < 1) throw invalid('memberId must be a whole number of at least 1.')
  if (membership === undefined) throw invalid('membership must be given.')
}

/** The member that a directory belongs to, and whether anything was ever written into it. */
export interface DirectoryOwner {
  readonly member: MemberIdentity | undefined
  readonly holdsData: boolean
}

/**
 * Reads which member the directory belongs to, without changing it. Returns undefined if the directory contains no
 * database. Rejects while the database is open for writing.
 */
export async function ownerOf(
  path: string,
  environmentOf: EnvironmentOf = realEnvironment,
  { encryptionKey }: KeyOption = {}
): Promise<DirectoryOwner | undefined> {
  let components: Components
  try {
    components = await openComponents(path, { readOnly: true, encryptionKey }, environmentOf, 'unknown')
  } catch (error) {
    if (error instanceof VarveError && error.code === 'VARVE_NOT_FOUND') return undefined
    throw error
  }
  const { member } = components.recovered.version
  const holdsData = components.log.state().index > 0
  await closeComponents(components)
  return { member, holdsData }
}

/**
 * Opens the storage of a member.
 *
 * @throws VarveError: VARVE_MEMBER if the directory belongs to no member, and the errors of `open`
 */
export async function openMember(
  path: string,
  options: MemberOptions = {},
  environmentOf: EnvironmentOf = realEnvironment
): Promise<Member> {
  const bytes = { keyEncoding: 'buffer', valueEncoding: 'buffer' } as const
  const components = await openComponents(path, { ...options, ...bytes, durability: 'os' }, environmentOf, 'member')
  return new Member(components)
}

/** The open storage of a member. */
export class Member {
  readonly identity: MemberIdentity
  readonly log: EntryLog
  /** Reads the applied state. */
  readonly database: Database<Buffer, Buffer>
  /** The largest log for an absent member, in place of the default (log-limits.ts). */
  logBytesMax: number | undefined = undefined
  /** Whether an intact member can serve instead of this one. */
  isReplaceable = false
  readonly #components: Components
  readonly #applier: Applier
  readonly #expiry: ExpiryBound
  #reclaiming: Promise<void> | undefined

  /** @internal */
  constructor(components: Components) {
    const { applier, recovered, engine, log } = components
    const identity = recovered.version.member
    assert(applier !== undefined && identity !== undefined, 'a standalone database was opened as a cluster member')
    this.#components = components
    this.#applier = applier
    this.#expiry = new ExpiryBound(components)
    recovered.retention.memberLimitsOf = (spaceBytes) => {
      const tableBytes = fileBytesOf(components.tree.version.levels)
      return logLimitsOf({ spaceBytes, neededBytes: components.health.comfortableBytes, tableBytes }, this.logBytesMax)
    }
    components.health.keptLog = new KeptLog(components)
    this.identity = identity
    this.database = new Database<Buffer, Buffer>(components)
    this.log = new EntryLog({
      engine,
      log,
      sinceIndex: identity.sinceIndex,
      failure: () => components.writer.failure,
      onPoison: (error) => components.poison(error),
      onReadError: (error) => components.emit('background-error', { what: 'reading the log', error })
    })
  }

  /** Repeats work after an error of the disk that may pass, and rejects if the error lasts. */
  withRetries<Result>(work: () => Result | Promise<Result>): Promise<Result> {
    return withRetries(work, this.#components, memberPatience)
  }

  /** Returns a way to repeat background work until the member closes. */
  retryOf(work: () => void): Retry {
    return new Retry(this.#components, work)
  }

  /** Only with the option `archive`. */
  get archiver(): Pick<Archiver, 'lead' | 'locate' | 'useClock' | 'useCluster'> | undefined {
    return this.#components.archiver
  }

  /** The position of the last applied entry, with the membership at that entry. */
  get applied(): FlushedState {
    return this.#applier.position
  }

  /** The position up to which entries are in tables. A snapshot that is sent to other members ends here. */
  get flushed(): FlushedState {
    return this.#components.tree.version.flushed
  }

  /** The error after which nothing is written or applied any more; undefined if there was none. */
  get failure(): Error | undefined {
    return this.#components.writer.failure
  }

  /**
   * The error of a damaged table. Until the tables are replaced, reads may fail or lack entries. undefined if no damage
   * is known. A table that the disk fails to read counts only with `isReplaceable`.
   */
  get damage(): VarveError | undefined {
    const { damage } = this.#components
    return this.isReplaceable ? damage.error : damage.corruption
  }

  /** Whether the only damage is that the disk fails to read a table. All reads that succeed are then right. */
  get isUnreadable(): boolean {
    const { damage } = this.#components
    return damage.error !== undefined && damage.corruption === undefined
  }

  /** Resolves once `damage` considers the errors of all earlier reads. */
  damageChecked(): Promise<void> {
    return this.#components.damage.checked()
  }

  /** The reason why the leader should refuse puts before proposing them: the disk is nearly full. */
  get refusal(): VarveError | undefined {
    return this.#components.health.refusal
  }

  /**
   * The bytes that may be appended to the log; unlimited unless puts are refused. Without `usesReserve`, half of the
   * reserve and the next segment are left for later.
   */
  logRoomBytes(usesReserve: boolean): number {
    const { health, log } = this.#components
    if (health.refusal === undefined) return Number.POSITIVE_INFINITY
    const spareBytes = health.spaceBytes - (usesReserve ? 0 : health.reserveBytes / 2)
    return log.roomBytes(usesReserve) + Math.max(0, spareBytes)
  }

  /** The space that puts leave free. */
  get reserveBytes(): number {
    return this.#components.health.reserveBytes
  }

  /** The usual size of a file of the log. */
  get segmentBytes(): number {
    return this.#components.recovered.segmentBytes
  }

  get isCompacting(): boolean {
    const { busy, aside } = this.#components.tree
    return busy.size > aside.size
  }

  /** The bytes that can be appended to the log without using free space. */
  get allocatedLogBytes(): number {
    return this.#components.log.roomBytes(true)
  }

  /** The longest record that the log can take with this much free space. A flush has to store it a second time. */
  recordBytesMax(freeBytes: number): number {
    return Math.max(this.allocatedLogBytes, (freeBytes - this.#components.tree.unflushedBytes() - growthBytes) / 2)
  }

  /** A record exceeds `recordBytesMax` by this many bytes. Copies give way if it fits without the tables that they keep. */
  makeRoomForRecord(excessBytes: number): void {
    const { tree, health } = this.#components
    if (tree.pins.keptForCopiesBytes >= 2 * excessBytes) health.takeFromCopies(2 * excessBytes)
    health.check()
  }

  /** Starts a measurement of the free space, after which `refusal` is up to date. */
  checkSpace(): void {
    this.#components.health.check()
  }

  /** Measures the free space of the disk that no pending flush needs. */
  async spaceBytes(): Promise<number> {
    const unflushedBytes = this.#components.tree.unflushedBytes()
    return (await this.#freeBytes()) - unflushedBytes
  }

  /** Measures the space that is free, or used by the tables and the log. */
  async emptyBytes(): Promise<number> {
    return (await this.#freeBytes()) + fileBytesOf(this.version.levels) + this.#components.log.bytes
  }

  #freeBytes(): Promise<number> {
    const { recovered, directory } = this.#components
    return recovered.disk.freeBytes(directory).catch(() => Number.POSITIVE_INFINITY)
  }

  syncDirectory(path: string): Promise<void> {
    return this.#components.recovered.disk.syncDirectory(path)
  }

  /** The time up to which entries have expired for the reads of `database`. */
  get timeMs(): number {
    return this.#components.time.now()
  }

  get logsExpiries(): boolean {
    return this.#components.settings.logExpiries
  }

  /** The clock of this machine, which has no effect on reads. */
  wallMs(): number {
    return this.#components.time.local()
  }

  /** False if no visible entry expires up to this time. */
  mayExpireBy(timeMs: number): boolean {
    this.#components.checkOpen()
    return this.#expiry.earliestMs <= timeMs
  }

  /** Runs a synchronous read that does not see the entries which expire up to this time. */
  readAt<Result>(timeMs: number, read: () => Result): Result {
    return this.#components.time.preview(timeMs, read)
  }

  /**
   * Applies the committed entries that follow the last applied entry. `membership` (JSON) takes effect with the last of
   * these entries. Calls are processed in order. Each resolves when its entries are visible, which may have to wait for
   * flushes.
   */
  apply(entries: readonly Applicable[], membership?: unknown): Promise<void> {
    return this.#applier.apply(entries, membership)
  }

  /**
   * Keeps the entries from this index on in the log even if they are flushed, because other members need them.
   * Infinity, the initial value, keeps none. The entries from `catchUpIndex` on are kept within a higher limit.
   */
  keepFrom(index: number, catchUpIndex = Number.POSITIVE_INFINITY): void {
    this.#components.log.keepFrom(index)
    this.#components.log.keepFrom(catchUpIndex, 'catchUp')
  }

  /** The most entries that `keepFrom` should keep. */
  get keptEntriesMax(): number {
    return Math.max(keptEntriesMin, Math.floor(this.#components.settings.memoryBytes / memoryBytesPerEntry))
  }

  /** Whether entries that are kept for a member that catches up may have to go soon. */
  get hasLittleRoomForLog(): boolean {
    const { log, health } = this.#components
    const isLong = 2 * (this.log.lastIndex - this.log.firstIndex) > this.keptEntriesMax
    return isLong || isNearLimit(log.bytes, health.freeBytes ?? Number.POSITIVE_INFINITY)
  }

  /** Whether puts are refused, or will be soon. */
  get isShortOfSpace(): boolean {
    const { freeBytes = Number.POSITIVE_INFINITY, comfortableBytes } = this.#components.health
    return this.refusal !== undefined || freeBytes < comfortableBytes
  }

  /** Starts to remove the log beyond its limits, and the tables that are no longer pinned. */
  reclaim(): void {
    const { log, fileGc, health } = this.#components
    if (this.#reclaiming !== undefined || this.failure !== undefined) return
    const end = (): void => {
      this.#reclaiming = undefined
      health.check()
    }
    // The next flush reports a failure.
    this.#reclaiming = Promise.allSettled([log.dropBelow(this.flushed.index), fileGc.collect()]).then(end)
  }

  /** Flushes everything that is applied at the call, and truncates the log. */
  async flush(): Promise<void> {
    const { applied } = this
    await this.#components.admin.flush()
    if (this.flushed.index >= applied.index) return
    // The last entries stored nothing in the memtable, so only the new position has to be recorded.
    await this.#components.installer.install({ add: [], remove: [], flushed: applied }, [], [])
    await this.#components.log.dropBelow(applied.index)
  }

  /** The current tables, which contain everything up to `version.flushed`. */
  get version(): Version {
    return this.#components.tree.version
  }

  /** Keeps the files of the current tables for a short time, until the caller unpins them. */
  pin(): PinnedVersion {
    return this.#components.tree.pins.pin()
  }

  /** Keeps the files of the current tables until the caller releases them, or writes need their room. */
  pinForCopy(onGiveWay: () => void): CopyPin {
    return this.#components.tree.pins.pinForCopy(onGiveWay)
  }

  /** Reads a part of a table. This call and the next two use plain bytes and offsets, with or without a key. */
  readPart(path: string, offset: number, bytesMax: number): Promise<Buffer> {
    return this.#components.recovered.disk.readRange(path, offset, bytesMax)
  }

  /** Appends to a table that is being received, which is created unless it `exists`. Resolves when that is on disk. */
  appendTo(path: string, exists: boolean, bytes: Uint8Array): Promise<void> {
    return this.#components.recovered.disk.append(path, exists, bytes)
  }

  async sizeOf(path: string): Promise<number> {
    return (await this.#components.recovered.disk.stat(path)).size
  }

  /**
   * Verifies every byte of a table file. Rejects if it is not the expected table. Unless it is urgent, it waits for a
   * running compaction, which may take seconds.
   */
  async verifyTable(path: string, table: TableFile, { isUrgent = false } = {}): Promise<void> {
    await verifyTableFile(this.#components.engine, path, table, { isUrgent })
  }

  /** Verifies the current tables, and yields after each. It pins none: a table that is replaced meanwhile does not count. */
  async *verifyTables(): AsyncGenerator<TableFile, void> {
    for (const table of this.version.levels.flat()) {
      await this.verifyTable(this.pathOf(table), table).catch((error: unknown) => {
        if (this.version.levels.some((files) => files.some(({ number }) => number === table.number))) throw error
      })
      yield table
    }
  }

  /** Rejects if a received table file cannot be opened. It reads no data block. */
  checkTableOpens(path: string, table: TableFile): Promise<void> {
    return checkTableOpens(this.#components.engine, path, table)
  }

  pathOf(table: TableFile): string {
    return join(this.#components.directory, tableName(table.number))
  }

  /**
   * Replaces all local tables and the log by the snapshot of another member. Its tables must be verified files on the
   * same file system; they are moved into the directory. Resolves when the new state is durable and visible. Open
   * snapshots and iterators keep reading the old state.
   */
  install(incoming: IncomingSnapshot): Promise<void> {
    return this.#applier.exclusively(() => installSnapshot(this.#components, this.log, incoming))
  }

  /**
   * Delays the entries that are not applied yet. Resolves with a function that ends the pause, once no entry is being
   * applied.
   */
  pauseApplying(): Promise<() => void> {
    return this.#applier.pause()
  }

  /**
   * Replaces all tables by those of another member and keeps the log, which must contain the last entry of the snapshot.
   * It belongs into a pause of `pauseApplying`.
   */
  replaceTables(incoming: IncomingSnapshot): Promise<void> {
    return replaceTables(this.#components, this.log, incoming)
  }

  /** Syncs the log and releases the directory. Entries that were not applied stay in the log. */
  async close(): Promise<void> {
    if (this.#reclaiming !== undefined) await this.#reclaiming
    await this.database.close()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }
}

export const encodeVersion = (version: Version): Promise<Buffer> => inTurns(encodeStateSteps(version, 1))

/** @throws VarveError VARVE_CORRUPTION or VARVE_UNSUPPORTED if the bytes are not a version */
export const decodeVersion = async (bytes: Buffer): Promise<Version> =>
  (await inTurns(manifestSteps('a snapshot', bytes))).version

/**
 * The entry may be appended only after `prepareFormat` with this format. Elections and changes of the members need none.
 * A caller that knows the entry to have no record of an index saves a search.
 */
export function formatOfEntry({ kind, payload }: EntryBody, mayHaveRecords = true): DataFormat {
  if (kind !== 'batches') return firstFormat
  return mayHaveRecords ? formatOfRecords(payload) : baseFormat
}

/** The body of a log entry with the batches that `each` writes. The entry is atomic if there is one batch. */
export function batchesOf(each: (batch: Batch) => void, timeMs: number): EntryBody {
  const batch = new Batch()
  each(batch)
  return bodyOfBatch(batch, timeMs)
}

export function bodyOfBatch(batch: Batch, timeMs: number): EntryBody {
  batch.finish()
  return bodyOf(batch.frame, batch.payloadBytes, batch.operations, timeMs)
}
