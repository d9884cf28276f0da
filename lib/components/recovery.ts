// Recovery: opens a directory: CURRENT → manifest → tables → log. A new database takes the same path.
//
// Leftovers of a crash are cleaned up before the first write: the log continues in a new segment, the manifest in a new
// file, and files that the manifest does not name are removed. A read-only open writes nothing.

import native from '#native'
import { restoreMissing } from '../backup/archive/restore/missing.ts'
import { checkUnused } from '../backup/archive/restore/unused.ts'
import { baseFormat } from '../base/data-format.ts'
import { VarveError } from '../base/errors.ts'
import { refuseBuildOutput } from '../disk/build-output.ts'
import { wrap } from '../disk/data-key.ts'
import { incompleteRestore, lockDirectory, makeDirectories, noDatabase } from '../disk/directory.ts'
import {
  currentName,
  holdsData,
  identityName,
  isGuardName,
  isSocketName,
  join,
  keyNames,
  manifestName,
  parseName,
  restoringName,
  tableName,
  walName
} from '../disk/files.ts'
import { Disk, isNotFound } from '../disk/fs.ts'
import { checkIdentity, writeIdentity } from '../disk/identity.ts'
import { outcome } from '../disk/jobs.ts'
import { checkKeyNameIsFree, findKey, renewKeyCopies } from '../disk/key-files.ts'
import { refuseOtherStore } from '../disk/other-stores.ts'
import { inTurns } from '../disk/steps.ts'
import { firstReservedBytes } from '../engine/log/log.ts'
import { type Applies, replay } from '../engine/log/replay.ts'
import { mergingOf, trimReplayed } from '../engine/log/replayed-segments.ts'
import { Retention } from '../engine/log/retention.ts'
import { renamed, withNewLineage, withSession } from '../engine/tree/lineage.ts'
import { type OpenedTable, poolingOf } from '../engine/tree/lsm-tree.ts'
import { currentManifest, Manifest, manifestSteps } from '../engine/tree/manifest.ts'
import { openTables } from '../engine/tree/open-tables.ts'
import { emptyVersion, type Version } from '../engine/tree/version.ts'
import type { Environment, Settings } from '../options/options.ts'
import { optionsAtOpen, settingsWith } from '../options/stored-options.ts'
import { isUnset, unsetKey } from '../options/unset-keys.ts'
import { createEngine } from './memory-budget.ts'

export interface Recovered {
  /** The disk that is bound to the directory until the database is closed. */
  readonly disk: Disk
  readonly role: Role
  readonly engine: native.Engine
  /** undefined if the database follows another writer. */
  readonly lock: native.Lock | undefined
  readonly version: Version
  readonly tables: ReadonlyMap<number, OpenedTable>
  /** The tables that could not be opened. There are none unless a cluster member is opened. */
  readonly damaged: ReadonlyMap<number, VarveError>
  readonly memtable: native.Memtable
  /** undefined if the database is read-only. */
  readonly manifest: Manifest | undefined
  readonly nextNumber: number
  readonly segmentBytes: number
  /** The free space of the disk at the open, if it was measured. */
  readonly freeBytes?: number | undefined
  /** Knows the log segments that earlier processes have written and that are still needed. */
  readonly retention: Retention
  /** The torn end that was cut off the log, if there was one. */
  readonly cut: native.ReplayResult['cut']
  /** @see CrashGuardContext.names */
  readonly guardNames?: readonly string[] | undefined
}

/**
 * Whether the directory is opened as an independent database, as one that is about to join a cluster, as a cluster
 * member, only to see which of them it is, or by a ReadOnlyInspector. A member opens although tables are damaged or
 * missing, because it can replace them by those of another member.
 */
export type Role = 'standalone' | 'joining' | 'member' | 'unknown' | 'inspector'

interface State {
  readonly version: Version
  readonly nextNumber: number
}

/** Native handles to release if opening fails. */
type Held = Set<native.Handle>

interface Locked {
  readonly role: Role
  readonly lock: native.Lock
  readonly engine: native.Engine
  readonly held: Held
}

/** Restores the state of the database in a directory. The path must be absolute. */
export async function recover(
  directory: string,
  settings: Settings,
  environment: Environment,
  role: Role = 'standalone'
): Promise<Recovered> {
  const disk = await enter(new Disk(environment.fs, environment.executor), directory, settings)
  const held: Held = new Set<native.Handle>([disk.stored.fs, disk.fs])
  try {
    const lock = await lockDirectory(disk, directory, !settings.readOnly, settings)
    held.add(lock)
    if (role === 'standalone') await consultArchive(disk, directory, settings, environment)
    const engine = createEngine(disk, settings)
    held.add(engine)
    return await recoverLocked(disk, directory, settings, environment, { role, lock, engine, held })
  } catch (error) {
    for (const handle of [...held].reverse()) native.release(handle)
    throw error
  }
}

// The lock is held, so that no other process can create the database and begin its archive meanwhile.
async function consultArchive(
  disk: Disk,
  directory: string,
  settings: Settings,
  environment: Environment
): Promise<void> {
  if (settings.archive === undefined || !mayCreate(settings)) return
  if (restoresIfMissing(settings)) return restoreMissing(disk, directory, settings, environment)
  const names = await disk.list(directory)
  if (isNew(names) && !names.includes(restoringName)) await checkUnused(settings.archive, directory)
}

const isNew = (names: readonly string[]): boolean => !names.includes(currentName) && !names.some(holdsData)
const restoresIfMissing = ({ archive, readOnly }: Settings): boolean => archive?.restoreIfMissing === true && !readOnly
const mayCreate = (settings: Settings): boolean =>
  !settings.readOnly && (settings.createIfMissing || restoresIfMissing(settings))

// Opens the directory before it is locked, so that the lock and all files are in the same directory even if it is
// renamed.
export async function enter(outside: Disk, directory: string, settings: Settings): Promise<Disk> {
  const isThere = (await outside.statIfThere(directory)) !== undefined
  if (!isThere) {
    if (!mayCreate(settings)) throw noDatabase(directory)
    await makeDirectories(outside, directory)
  }
  const disk = await outside.hold(directory)
  return settings.encryptionKey === undefined ? disk : disk.encrypted()
}

/** Refuses another store, a wrong key, and a new database that a build would delete. It has to come before the lock, which writes to LOCK. */
export async function checkDirectory(outside: Disk, directory: string, settings: Settings): Promise<void> {
  const names = await refuseOtherStore(outside, directory)
  if (mayCreate(settings) && isNew(names)) {
    refuseBuildOutput(directory)
    if (isUnset(settings.given, 'encryptionKey'))
      throw unsetKey('encryptionKey', `the new database ${directory} would not be encrypted`)
  }
  if (mayHaveKey(names, settings)) await findKey(outside, directory, names, settings.encryptionKey)
}

// A plain open reads no further file. If both copies of the key line are lost, the current manifest reveals that a key is
// missing. Without CURRENT, recovery would begin a new database, and remove the sealed log as unused.
const mayHaveKey = (names: readonly string[], { encryptionKey }: Settings): boolean =>
  encryptionKey !== undefined ||
  keyNames.some((name) => names.includes(name)) ||
  (!names.includes(currentName) && names.some(holdsData))

// Gives the disk the data key of the locked directory. A new database gets a new one.
async function chooseKey(
  disk: Disk,
  directory: string,
  names: string[],
  { encryptionKey }: Settings,
  { random }: Environment
): Promise<void> {
  const found = await findKey(disk, directory, names, encryptionKey)
  if (encryptionKey === undefined) return
  if (found === undefined) await checkKeyNameIsFree(disk, directory)
  disk.useKey(found ?? wrap(encryptionKey, random))
}

// These precede the first segment. Without the key line, an open without the key would remove it as unused.
async function writeKeyAndIdentity(
  disk: Disk,
  directory: string,
  names: string[],
  { random }: Environment
): Promise<void> {
  if (disk.key !== undefined) await renewKeyCopies(disk, directory)
  if (!names.includes(identityName)) await writeIdentity(disk, directory, random(16))
}

async function recoverLocked(
  disk: Disk,
  directory: string,
  asked: Settings,
  environment: Environment,
  locked: Locked
): Promise<Recovered> {
  const { role, lock, engine, held } = locked
  const names = await disk.list(directory)
  if (mayHaveKey(names, asked)) await chooseKey(disk, directory, names, asked, environment)
  if (names.includes(identityName)) await checkIdentity(disk, directory)
  let state = await loadState(disk, directory, names, asked, role)
  checkRole(role, state.version.member, directory, asked)
  if (!asked.readOnly) state = await stateForWriting({ disk, directory, names }, state, asked, environment, role)
  const settings = settingsWith(asked, state.version.options)
  const walNumbers = numbersOf(names, 'wal')
  const opened = await openOwnTables(locked, directory, state.version, settings)
  state = { ...state, version: opened.version }
  let nextNumber = numberAfter(names, state)
  const memtable = native.createMemtable(engine, settings.memtableBytes)
  held.add(memtable)
  const room = await roomAt(disk, directory, settings)

  let copyTo: native.ReplayRequest['copyTo'] = null
  if (!settings.readOnly) {
    await writeKeyAndIdentity(disk, directory, names, environment)
    const place = { engine, disk, directory, held }
    copyTo = await newSegment(place, nextNumber++, room.segmentBytes, state.version, settings, environment)
  }
  const applies = appliesOf(state.version, settings)
  const replayed = await replay(engine, directory, walNumbers, state.version, memtable, copyTo, applies)
  if (copyTo !== null) {
    held.delete(copyTo.segment)
    native.release(copyTo.segment)
  }
  let manifest: Manifest | undefined
  let retention = new Retention([], 0)
  if (!settings.readOnly) {
    const number = nextNumber++
    // The log was copied to a new segment and synced, and a torn end was cut off. So its present end is certain.
    const syncedIndex = provable(state.version, native.walState(engine))
    const lineage = withSession(state.version.lineage, native.walState(engine).sequence, environment.random)
    if (role !== 'member') state = { ...state, version: { ...state.version, lineage } }
    const version = { ...state.version, syncedIndex }
    manifest = await Manifest.create(disk, directory, number, version, nextNumber)
    try {
      await removeOrphans(disk, directory, names, state.version, replayed.unused)
      const log = { engine, disk, directory, walNumbers, isMember: version.member !== undefined }
      retention = await trimReplayed(log, droppable(version), settings.historyBytes, settings.archive !== undefined)
    } catch (error) {
      await manifest.close()
      throw error
    }
  }
  return {
    disk,
    role,
    engine,
    lock,
    ...opened,
    version: state.version,
    memtable,
    manifest,
    nextNumber,
    ...room,
    retention,
    cut: replayed.cut,
    guardNames: manifest !== undefined && environment.outlastsProcess ? names.filter(isGuardName) : undefined
  }
}

// Creates the segment to which the replay copies the end of the log.
async function newSegment(
  {
    engine,
    disk,
    directory,
    held
  }: Pick<Locked, 'engine' | 'held'> & { readonly disk: Disk; readonly directory: string },
  number: number,
  segmentBytes: number,
  version: Version,
  { historyBytes, archive }: Settings,
  { random }: Environment
): Promise<NonNullable<native.ReplayRequest['copyTo']>> {
  const bytes = version.member === undefined ? firstReservedBytes : segmentBytes
  const segment = await outcome(native.createSegment(engine, join(directory, walName(number)), bytes, segmentBytes))
  held.add(segment)
  await disk.syncDirectory(directory)
  return {
    segment,
    number,
    id: random(16),
    life: random(8),
    ...mergingOf(segmentBytes, archive === undefined ? droppable(version) : 0, historyBytes)
  }
}

// Adds the given options to the stored ones, and begins a new lineage in a copy or after a repair. The manifest
// records the new lineage before the log continues at its sequences. `names` gets the name of that manifest.
async function stateForWriting(
  { disk, directory, names }: { readonly disk: Disk; readonly directory: string; readonly names: string[] },
  state: State,
  settings: Settings,
  { random }: Environment,
  role: Role
): Promise<State> {
  const version = { ...state.version, options: optionsAtOpen(state.version.options, settings) }
  if (version.lineage?.ended === undefined) return { ...state, version }
  // All members that found a cluster without data must begin at the same position.
  if (role === 'joining' && version.flushed.index === 0)
    return { ...state, version: { ...version, lineage: renamed(version.lineage, random) } }
  const number = numberAfter(names, state)
  const next = { version: withNewLineage(version, random), nextNumber: number + 1 }
  await (await Manifest.create(disk, directory, number, next.version, next.nextNumber)).close()
  names.push(manifestName(number))
  return next
}

// A read-only open accepts both kinds of directories.
function checkRole(role: Role, member: Version['member'], directory: string, { readOnly }: Settings): void {
  if (role === 'member' && member === undefined) {
    const text = `${directory} is not the directory of a cluster member yet. Make it one first.`
    throw new VarveError('VARVE_MEMBER', text, { file: directory })
  }
  if (role === 'member' || role === 'unknown' || member === undefined || readOnly) return
  throw new VarveError(
    'VARVE_MEMBER',
    `${directory} belongs to member ${member.memberId} of the cluster ${member.clusterId}: ` +
      'start it as that member with varve serve, or open it with readOnly to look at it.',
    { file: directory }
  )
}

// A cluster member applies the entries of the log after its group has confirmed that they are committed. A read-only
// open applies all of them: the commit index in the log lags behind the writes that were acknowledged.
function appliesOf({ member }: Version, { readOnly }: Settings): Applies {
  return member === undefined || readOnly ? 'all' : 'none'
}

// Returns the index up to which the log is certainly on disk. If a later open finds a log that lacks one of these
// entries, the log is damaged. In a cluster member, entries that are not committed do not count, because the group may
// replace them by fewer entries.
function provable({ member, flushed }: Version, { syncedIndex, hardCommit }: native.LogState): number {
  return member === undefined ? syncedIndex : Math.min(syncedIndex, Math.max(flushed.index, hardCommit))
}

// Other members may need flushed entries from the log, but not those from before the database joined the group.
function droppable({ member, flushed }: Version): number {
  return member === undefined ? flushed.index : Math.min(flushed.index, member.sinceIndex)
}

// A segment has half the size of a memtable, and less on a small disk.
async function roomAt(
  disk: Disk,
  directory: string,
  { memtableBytes, readOnly }: Settings
): Promise<Pick<Recovered, 'segmentBytes' | 'freeBytes'>> {
  const free = readOnly ? undefined : await disk.freeBytes(directory).catch(() => undefined)
  const most = Math.min(64 << 20, memtableBytes >>> 1, (free ?? Number.POSITIVE_INFINITY) / 32)
  return { segmentBytes: Math.max(64 << 10, Math.floor(most)), freeBytes: free }
}

export async function loadState(
  disk: Disk,
  directory: string,
  names: readonly string[],
  settings: Settings,
  role: Role
): Promise<State> {
  const name = await currentManifest(disk, directory)
  if (name === undefined) {
    if (names.includes(restoringName)) throw incompleteRestore(directory)
    const left = names.filter((one) => ['table', 'manifest'].includes(parseName(one).kind))
    // If there are no tables, the creation of the database was interrupted before CURRENT existed, and nothing is lost.
    // Tables contain data, so CURRENT must have existed and was lost.
    if (left.some((one) => parseName(one).kind === 'table')) {
      throw new VarveError('VARVE_CORRUPTION', `${directory} holds tables but no CURRENT.`, {
        file: join(directory, currentName),
        offset: 0
      })
    }
    if (!settings.createIfMissing || settings.readOnly) throw noDatabase(directory)
    return { version: { ...emptyVersion, dataFormat: baseFormat }, nextNumber: 1 }
  }
  if (settings.errorIfExists) {
    throw new VarveError('VARVE_EXISTS', `There is a database in ${directory} already.`, { file: directory })
  }
  const path = join(directory, name)
  if (!names.includes(name)) {
    throw new VarveError('VARVE_CORRUPTION', `CURRENT names ${name}, which is missing (${path} at 0).`, {
      file: path,
      offset: 0
    })
  }
  const { version, nextNumber } = await inTurns(manifestSteps(path, await disk.readFile(path)))
  const present = new Set(names)
  for (const { number } of version.levels.flat()) {
    if (present.has(tableName(number)) || (version.member !== undefined && role !== 'standalone')) continue
    const missing = join(directory, tableName(number))
    throw new VarveError('VARVE_CORRUPTION', `A table of the manifest is missing (${missing} at 0).`, {
      file: missing,
      offset: 0
    })
  }
  return { version, nextNumber }
}

async function openOwnTables(
  { role, engine, held }: Locked,
  directory: string,
  version: Version,
  { tableBytes }: Settings
): Promise<Pick<Recovered, 'version' | 'tables' | 'damaged'>> {
  const isMember = version.member !== undefined && role !== 'standalone'
  const opened = await openTables(
    { engine, directory, pooling: (file) => poolingOf(file, tableBytes), listsUnreadable: isMember },
    version
  )
  for (const { handle } of opened.tables.values()) held.add(handle)
  const damaged = new Map<number, VarveError>()
  for (const [number, error] of opened.failures) {
    if (!isMember || !isDamage(error)) throw error
    damaged.set(number, error)
  }
  return { version: opened.version, tables: opened.tables, damaged }
}

const numberAfter = (names: readonly string[], { nextNumber }: State): number =>
  names.reduce((most, name) => Math.max(most, parseName(name).number + 1), nextNumber)

const isDamage = (error: unknown): error is VarveError =>
  error instanceof VarveError && (error.code === 'VARVE_CORRUPTION' || isNotFound(error))

export function numbersOf(names: readonly string[], kind: string): number[] {
  return names
    .map(parseName)
    .filter((name) => name.kind === kind)
    .map((name) => name.number)
    .sort((a, b) => a - b)
}

// Removes files that the manifest does not name. They are left behind by a crash that happens after a file was written
// and before the manifest names it.
async function removeOrphans(
  disk: Disk,
  directory: string,
  names: readonly string[],
  version: Version,
  unused: readonly string[]
): Promise<void> {
  const live = new Set(version.levels.flat().map(({ number }) => tableName(number)))
  const orphans = names.filter((name) => {
    const { kind } = parseName(name)
    return (kind === 'table' && !live.has(name)) || kind === 'manifest' || kind === 'temporary' || isSocketName(name)
  })
  for (const name of orphans) await disk.unlink(join(directory, name)).catch(() => undefined)
  for (const path of unused) await disk.unlink(path).catch(() => undefined)
}

/** Completes the state of a database that has no lock and writes no files. */
export function unlocked(
  state: Pick<Recovered, 'disk' | 'engine' | 'version' | 'tables' | 'memtable' | 'cut'>
): Recovered {
  const retention = new Retention([], 0)
  return {
    ...state,
    role: 'standalone',
    lock: undefined,
    manifest: undefined,
    damaged: new Map(),
    nextNumber: 0,
    segmentBytes: 0,
    retention
  }
}
