// Recovery: opens a directory: CURRENT → manifest → tables → log. A new database takes the same path.
//
// A directory that `close` has left is *resumed*: nothing is written until the log or the manifest has something to
// record (docs/internals/visits.md). Any other is *restarted* (restart.ts). A read-only open writes nothing.

import native from '#native'
import { restoreMissing } from '../backup/archive/restore/missing.ts'
import { checkUnused } from '../backup/archive/restore/unused.ts'
import { baseFormat } from '../base/data-format.ts'
import { noop } from '../base/empty.ts'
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
  tableName
} from '../disk/files.ts'
import { Disk, isNotFound } from '../disk/fs.ts'
import { directoryIdOf, newIdentity, readIdentity } from '../disk/identity.ts'
import { checkKeyNameIsFree, findKey, hasKeyCopies } from '../disk/key-files.ts'
import { refuseOtherStore } from '../disk/other-stores.ts'
import { inTurns } from '../disk/steps.ts'
import { together } from '../disk/together.ts'
import { type Applies, replay } from '../engine/log/replay.ts'
import { resumedRetention } from '../engine/log/replayed-segments.ts'
import { Retention } from '../engine/log/retention.ts'
import { renamed, withNewLineage, withSession } from '../engine/tree/lineage.ts'
import { type OpenedTable, poolingOf } from '../engine/tree/lsm-tree.ts'
import { currentManifest, Manifest, type ManifestFile, manifestSteps } from '../engine/tree/manifest.ts'
import { openTables } from '../engine/tree/open-tables.ts'
import { emptyVersion, type Version } from '../engine/tree/version.ts'
import type { Environment, Settings } from '../options/options.ts'
import { changesOptions, optionsAtOpen, settingsWith } from '../options/stored-options.ts'
import { isUnset, unsetKey } from '../options/unset-keys.ts'
import { createEngine } from './memory-budget.ts'
import { type Continued, leftoversOf, type Replayed, restart } from './restart.ts'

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
  /** Whether the log and the manifest continue in the files that `close` has left. */
  readonly isResumed?: boolean
  /** @see directoryIdOf. Undefined if the database is read-only. */
  readonly directoryId?: string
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
  /** The file that states exactly this version; undefined if there is none. */
  readonly file?: ManifestFile | undefined
}

/** Native handles to release if opening fails. */
type Held = Set<native.Handle>

interface Locked {
  readonly disk: Disk
  readonly directory: string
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
    const locking = lockDirectory(disk, directory, !settings.readOnly, settings).then((lock) => {
      held.add(lock)
      return lock
    })
    // The disk serves calls in their order, so the survey follows the lock unless that has to wait.
    const consults = role === 'standalone' && settings.archive !== undefined && mayCreate(settings)
    if (consults || settings.lockTimeoutMs > 0) await locking
    if (consults) await consultArchive(disk, directory, settings, environment)
    const [lock, found] = await together([locking, survey(disk, directory, settings)])
    if (!settings.readOnly) await removeSockets(disk, directory, found.names)
    const engine = createEngine(disk, settings)
    held.add(engine)
    return await recoverLocked({ disk, directory, role, lock, engine, held }, found, settings, environment)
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
  if (restoresIfMissing(settings)) return restoreMissing(disk, directory, settings, environment)
  const names = await disk.list(directory)
  const { archive } = settings
  if (archive !== undefined && isNew(names) && !names.includes(restoringName)) await checkUnused(archive, directory)
}

const isNew = (names: readonly string[]): boolean => !names.includes(currentName) && !names.some(holdsData)
const restoresIfMissing = ({ archive, readOnly }: Settings): boolean => archive?.restoreIfMissing === true && !readOnly
const mayCreate = (settings: Settings): boolean =>
  !settings.readOnly && (settings.createIfMissing || restoresIfMissing(settings))

// Checks and opens the directory before it is locked, so that the lock and all files are in the same directory even if it
// is renamed.
export async function enter(outside: Disk, directory: string, settings: Settings): Promise<Disk> {
  const holding = outside.hold(directory)
  try {
    await together([checkDirectory(outside, directory, settings), holding.catch(noop)])
  } catch (error) {
    await holding.then((held) => held.release(), noop)
    throw error
  }
  const disk = await holding.catch(async (error: unknown) => {
    if (!isNotFound(error)) throw error
    if (!mayCreate(settings)) throw noDatabase(directory)
    await makeDirectories(outside, directory)
    return outside.hold(directory)
  })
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

/** What a locked directory shows without a key. The errors of the files count only once the key has been checked. */
interface Survey {
  readonly names: string[]
  readonly stat: native.Stat
  readonly freeBytes: number | undefined
  readonly identity: Promise<string>
  readonly manifest: Promise<NamedManifest | undefined>
}

/** The manifest that CURRENT names. */
interface NamedManifest {
  readonly name: string
  /** Set if its read has begun. */
  readonly bytes?: Promise<Buffer>
}

async function survey(disk: Disk, directory: string, { readOnly }: Settings): Promise<Survey> {
  const { stored } = disk
  const manifest = findManifest(stored, directory, disk === stored)
  const identity = readIdentity(stored, directory)
  const [names, stat, freeBytes] = await together([
    stored.list(directory),
    stored.stat(directory),
    readOnly ? undefined : stored.freeBytes(directory).catch(() => undefined),
    Promise.allSettled([identity, manifest.then((named) => named?.bytes)])
  ])
  return { names, stat, freeBytes, identity, manifest }
}

async function findManifest(disk: Disk, directory: string, reads: boolean): Promise<NamedManifest | undefined> {
  const name = await currentManifest(disk, directory)
  return name === undefined ? undefined : { name, ...(reads && { bytes: disk.readFile(join(directory, name)) }) }
}

// A shared process that is killed leaves these behind, also if it has only read.
async function removeSockets(disk: Disk, directory: string, names: readonly string[]): Promise<void> {
  for (const name of names.filter(isSocketName)) await disk.unlink(join(directory, name)).catch(() => undefined)
}

async function recoverLocked(
  locked: Locked,
  found: Survey,
  asked: Settings,
  environment: Environment
): Promise<Recovered> {
  const { disk, directory, role, lock, engine, held } = locked
  const { names, freeBytes } = found
  if (mayHaveKey(names, asked)) await chooseKey(disk, directory, names, asked, environment)
  const storedIdentity = names.includes(identityName) ? await found.identity : undefined
  let state = await loadState(disk, directory, names, asked, role, found.manifest)
  checkRole(role, state.version.member, directory, asked)
  if (!asked.readOnly) state = await stateForWriting({ disk, directory, names }, state, asked, environment, role)
  const settings = settingsWith(asked, state.version.options)
  const walNumbers = numbersOf(names, 'wal')
  const memtable = native.createMemtable(engine, settings.memtableBytes)
  held.add(memtable)
  const how = { applies: appliesOf(state.version, settings), isOwner: !settings.readOnly }
  const [opened, { cut, unused, canResume, index, sequence }] = await together([
    openOwnTables(locked, state.version, settings),
    replay(engine, directory, walNumbers, state.version, memtable, how)
  ])
  const nextNumber = numberAfter(names, state)
  const segmentBytes = segmentBytesOf(freeBytes, settings)
  const read = { disk, role, engine, lock, ...opened, memtable, cut, segmentBytes, freeBytes }
  if (settings.readOnly) return { ...read, manifest: undefined, nextNumber, retention: new Retention([], 0) }

  const lineage = withSession(opened.version.lineage, sequence, environment.random)
  const version = role === 'member' ? opened.version : { ...opened.version, lineage }
  const replayed = { disk, directory, engine, names, walNumbers, unused, version, nextNumber, segmentBytes }
  const identity = storedIdentity ?? newIdentity(environment.random)
  const isClosed = canResume && version.syncedIndex === index && opened.version === state.version
  const resumed =
    isClosed && role === 'standalone' && storedIdentity !== undefined && state.file !== undefined
      ? await resume(replayed, state.file, settings)
      : undefined
  return {
    ...read,
    ...(resumed ?? (await restart(replayed, identity, settings, environment))),
    version,
    isResumed: resumed !== undefined,
    directoryId: directoryIdOf(found.stat, identity),
    guardNames: environment.outlastsProcess ? names.filter(isGuardName) : undefined
  }
}

// Resolves to undefined if the other files need a restart.
async function resume(replayed: Replayed, file: ManifestFile, settings: Settings): Promise<Continued | undefined> {
  const { disk, directory, names, version, nextNumber } = replayed
  if (names.some(leftoversOf(version, file.name))) return undefined
  if (disk.key !== undefined && !(await hasKeyCopies(disk, directory))) return undefined
  const hasArchive = settings.archive !== undefined
  const retention = await resumedRetention(replayed, settings.historyBytes, hasArchive)
  return { manifest: Manifest.resume(disk, directory, file, version, hasArchive), retention, nextNumber }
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
  const { nextNumber } = state
  const isStated = version.lineage !== undefined && !changesOptions(state.version.options, version.options)
  if (version.lineage?.ended === undefined) return { version, nextNumber, file: isStated ? state.file : undefined }
  // All members that found a cluster without data must begin at the same position.
  if (role === 'joining' && version.flushed.index === 0)
    return { nextNumber, version: { ...version, lineage: renamed(version.lineage, random) } }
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

// A segment has half the size of a memtable, and less on a small disk.
function segmentBytesOf(freeBytes: number | undefined, { memtableBytes }: Settings): number {
  const most = Math.min(64 << 20, memtableBytes >>> 1, (freeBytes ?? Number.POSITIVE_INFINITY) / 32)
  return Math.max(64 << 10, Math.floor(most))
}

export async function loadState(
  disk: Disk,
  directory: string,
  names: readonly string[],
  settings: Settings,
  role: Role,
  manifest: Survey['manifest'] = findManifest(disk, directory, false)
): Promise<State> {
  const named = await manifest
  if (named === undefined) {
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
  const { name } = named
  const path = join(directory, name)
  if (!names.includes(name)) {
    throw new VarveError('VARVE_CORRUPTION', `CURRENT names ${name}, which is missing (${path} at 0).`, {
      file: path,
      offset: 0
    })
  }
  const bytes = await (named.bytes ?? disk.readFile(path))
  const { version, nextNumber, tornBytes } = await inTurns(manifestSteps(path, bytes))
  const present = new Set(names)
  for (const { number } of version.levels.flat()) {
    if (present.has(tableName(number)) || (version.member !== undefined && role !== 'standalone')) continue
    const missing = join(directory, tableName(number))
    throw new VarveError('VARVE_CORRUPTION', `A table of the manifest is missing (${missing} at 0).`, {
      file: missing,
      offset: 0
    })
  }
  const firstBytes = bytes.indexOf(10) + 1
  const file = tornBytes === 0 ? { name, firstBytes, editBytes: bytes.length - firstBytes } : undefined
  return { version, nextNumber, file }
}

async function openOwnTables(
  { role, engine, held, directory }: Locked,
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
