// Manifest: the log of version edits. Each edit is a checked line: crc32c (8 hex digits) · space · JSON · newline. Keys
// and identities are base64url. In a cluster member, `member` identifies it, and `flushed` includes the `membership` of
// the group. The first line contains the complete state:
//
//   5d3c9f10 {"format":5,"add":[],"flushed":{"index":0,"term":0,"timeMs":0,"sequence":0},"syncedIndex":0,"nextNumber":1}
//
// It also has the stored `options` and the `lineage`. Versions up to 0.2.0 ignore both, and leave them out of the
// manifests that they write. Versions up to 0.8.0 do the same with `timeAnchor`, `archiveMark`, and `session`, which adds
// one session to the lineage. For them, a line with `session` also has a `lineage`, which may lack the older sessions.
//
// CURRENT names the current manifest. A new one is written like this: create → write → sync → CURRENT.tmp → sync →
// rename → sync the directory. An invalid last line is a torn append and is ignored; any other invalid line is damage.
// So a line is appended only when the one before it is on disk.
// Edits are appended and installed in the order of one queue. After a full disk nothing more is appended to the file,
// and `renew` continues in a new file. It also does so if CURRENT or the manifest was removed while the database is
// open. The file is open only during an append, so that it takes no descriptor.

import native from '#native'
import { type DataFormat, dataFormatOf, isKnownFormat } from '../../base/data-format.ts'
import { noBytes, noop } from '../../base/empty.ts'
import { missingKey, VarveError } from '../../base/errors.ts'
import { firstFormat, newestFormat } from '../../base/features.ts'
import { atOnce, type Pausing } from '../../base/source.ts'
import { checkedLine, contentOfFile } from '../../disk/checked-line.ts'
import { currentName, join, manifestName, parentOf, temporaryName } from '../../disk/files.ts'
import { callNative, type Disk, isFull, isNotFound, isOutOfDescriptors, isWriteDenied } from '../../disk/fs.ts'
import { outcome } from '../../disk/jobs.ts'
import { decodeListLine, encodeListLine } from '../../disk/list-line.ts'
import { isTransientIoError } from '../../disk/retries.ts'
import { inTurns, stepByStep } from '../../disk/steps.ts'
import { ignoringError, resultOf, startTask, type Task, TaskQueue } from '../../disk/tasks.ts'
import {
  applyEdit,
  applyEdits,
  editedLevels,
  emptyVersion,
  type FlushedState,
  type MemberIdentity,
  type TableFile,
  type Version,
  type VersionEdit
} from './version.ts'

const tablesPerStep = 1024

/** A table as it is written in the JSON. */
export interface TableLine extends Omit<TableFile, 'id' | 'keyFirst' | 'keyLast'> {
  readonly level: number
  readonly id: string
  readonly keyFirst: string
  readonly keyLast: string
}

interface EditLine extends Pick<VersionEdit, 'options' | 'lineage' | 'session' | 'timeAnchor' | 'archiveMark'> {
  /** 'encrypted' is that of a key line, which an encrypted disk does not show. */
  readonly format?: number | 'encrypted'
  readonly add?: readonly TableLine[]
  readonly remove?: readonly { readonly level: number; readonly number: number }[]
  readonly garbage?: Readonly<Record<number, number>>
  readonly flushed?: FlushedState
  readonly syncedIndex?: number
  readonly nextNumber?: number
  readonly member?: MemberIdentity
}

type PlacedTable = VersionEdit['add'][number]

export function lineOfTable({ level, table }: PlacedTable): TableLine {
  return {
    ...table,
    level,
    id: Buffer.from(table.id).toString('base64url'),
    keyFirst: table.keyFirst.toString('base64url'),
    keyLast: table.keyLast.toString('base64url')
  }
}

export function tableOfLine({ level, id, keyFirst, keyLast, ...rest }: TableLine): PlacedTable {
  return {
    level,
    // With a spread, V8 would give each table a hidden class of its own, which doubles its memory.
    table: Object.assign(rest, {
      id: new Uint8Array(Buffer.from(id, 'base64url')),
      keyFirst: Buffer.from(keyFirst, 'base64url'),
      keyLast: Buffer.from(keyLast, 'base64url')
    })
  }
}

function encodeEdit(edit: VersionEdit, format?: number): Pausing<Buffer> {
  const line: EditLine = {
    ...(format === undefined ? {} : { format }),
    add: [],
    ...(edit.remove.length > 0 ? { remove: edit.remove } : {}),
    ...(edit.garbage === undefined ? {} : { garbage: edit.garbage }),
    ...(edit.flushed === undefined ? {} : { flushed: edit.flushed }),
    ...(edit.syncedIndex === undefined ? {} : { syncedIndex: edit.syncedIndex }),
    ...(edit.nextNumber === undefined ? {} : { nextNumber: edit.nextNumber }),
    ...(edit.member === undefined ? {} : { member: edit.member }),
    options: edit.options,
    lineage: edit.lineage,
    session: edit.session,
    timeAnchor: edit.timeAnchor,
    archiveMark: edit.archiveMark
  }
  return encodeListLine(line, 'add', edit.add, lineOfTable)
}

export const hasKnownFormat = (line: unknown): boolean => isKnownFormat((line as EditLine).format)

interface DecodedLine {
  readonly line: Omit<EditLine, 'add'>
  readonly add: readonly PlacedTable[]
}

function* decodeLine(bytes: Buffer, isReadable = (_: unknown): boolean => true): Pausing<DecodedLine | undefined> {
  const decoded = yield* decodeListLine(bytes, 'add', tableOfLine, isReadable)
  return decoded && { line: decoded.object as EditLine, add: decoded.items }
}

function editOf({ line, add }: DecodedLine): VersionEdit {
  return {
    add,
    remove: line.remove ?? [],
    ...(line.garbage === undefined ? {} : { garbage: line.garbage }),
    ...(line.flushed === undefined ? {} : { flushed: line.flushed }),
    ...(line.syncedIndex === undefined ? {} : { syncedIndex: line.syncedIndex }),
    ...(line.nextNumber === undefined ? {} : { nextNumber: line.nextNumber }),
    ...(line.member === undefined ? {} : { member: line.member }),
    options: line.options,
    lineage: line.lineage,
    session: line.session,
    timeAnchor: line.timeAnchor,
    archiveMark: line.archiveMark,
    dataFormat: dataFormatOf(Number(line.format))
  }
}

export interface ManifestContents {
  readonly version: Version
  readonly nextNumber: number
  /** Length of an ignored, incomplete last line. */
  readonly tornBytes: number
  /** Number of valid lines. */
  readonly edits: number
}

/** Decodes a manifest. `path` is named in errors. */
export const readManifest = (path: string, bytes: Buffer): ManifestContents => atOnce(manifestSteps(path, bytes))

/** This many lines take about a millisecond. */
const linesPerStep = 64

/** `readManifest` in steps. With `earlier`, the contents of its first `length` bytes, it reads only the rest. */
export function* manifestSteps(
  path: string,
  bytes: Buffer,
  earlier?: ManifestContents & { readonly length: number }
): Pausing<ManifestContents> {
  let { version = emptyVersion, nextNumber = 1, edits = 0, length: at = 0 } = earlier ?? {}
  const pending: VersionEdit[] = []
  while (at < bytes.length) {
    const end = bytes.indexOf(10, at)
    const decoded =
      end < 0 ? undefined : yield* decodeLine(bytes.subarray(at, end), edits === 0 ? hasKnownFormat : undefined)
    if (decoded === undefined) {
      const last = end < 0 || end === bytes.length - 1
      if (last && edits > 0) break
      throw new VarveError('VARVE_CORRUPTION', `A line of the manifest is damaged (${path} at ${at}).`, {
        file: path,
        offset: at
      })
    }
    const { line } = decoded
    if (line.format === 'encrypted') throw missingKey(parentOf(path))
    if (edits === 0 && !isKnownFormat(line.format)) {
      throw new VarveError(
        'VARVE_UNSUPPORTED',
        `The manifest has format ${line.format}; this varve reads 1 to ${newestFormat} (${path}).`,
        { file: path, offset: 0 }
      )
    }
    if (edits === 0) version = yield* stateSteps(editOf(decoded))
    else pending.push(editOf(decoded))
    nextNumber = line.nextNumber ?? nextNumber
    edits++
    at = end + 1
    if (edits % linesPerStep === 0) yield
  }
  if (edits === 0)
    throw new VarveError('VARVE_CORRUPTION', `The manifest is empty (${path}).`, { file: path, offset: 0 })
  if (pending.length > 0) version = applyEdits(version, pending)
  return { version, nextNumber, tornBytes: bytes.length - at, edits }
}

/** Applies the first line of a manifest, which has all tables. */
function* stateSteps(edit: VersionEdit): Pausing<Version> {
  let version = applyEdit(emptyVersion, { ...edit, add: edit.add.slice(0, tablesPerStep) })
  for (let at = tablesPerStep; at < edit.add.length; at += tablesPerStep) {
    yield
    version = applyEdit(version, { add: edit.add.slice(at, at + tablesPerStep), remove: [] })
  }
  return version
}

/** The edits of all readable lines of a damaged manifest, in order. */
export function readableEdits(bytes: Buffer): VersionEdit[] {
  const edits: VersionEdit[] = []
  for (let at = 0; at < bytes.length;) {
    const end = bytes.indexOf(10, at)
    const line = atOnce(decodeLine(bytes.subarray(at, end < 0 ? bytes.length : end)))
    if (line !== undefined) edits.push(editOf(line))
    at = end < 0 ? bytes.length : end + 1
  }
  return edits
}

/** The name of the manifest in CURRENT; undefined if CURRENT does not exist. */
export const currentManifest = (disk: Disk, directory: string): Promise<string | undefined> =>
  startTask(readCurrent({ disk, directory }))

function* readCurrent({ disk, directory }: Location): Task<string | undefined> {
  const path = join(directory, currentName)
  try {
    return manifestNameIn(path, yield* resultOf(disk.readFile(path, 4096)))
  } catch (error) {
    if (isNotFound(error)) return undefined
    throw error
  }
}

export function manifestNameIn(path: string, bytes: Buffer): string {
  const name = contentOfFile(bytes)?.toString('latin1')
  if (name === undefined || !/^MANIFEST-\d{6,15}$/.test(name)) {
    throw new VarveError('VARVE_CORRUPTION', `CURRENT does not name a manifest (${path} at 0).`, {
      file: path,
      offset: 0
    })
  }
  return name
}

/** The first line of a manifest: the complete state. */
export const encodeState = (version: Version, nextNumber: number): Buffer =>
  atOnce(encodeStateSteps(version, nextNumber))

export function* encodeStateSteps(version: Version, nextNumber: number): Pausing<Buffer> {
  const { levels, flushed, syncedIndex, member, options, lineage, timeAnchor, archiveMark } = version
  const add: PlacedTable[] = []
  for (const [level, tables] of levels.entries()) {
    for (const table of tables) if (add.push({ level, table }) % (8 * tablesPerStep) === 0) yield
  }
  const of = member === undefined ? {} : { member }
  return yield* encodeEdit(
    { add, remove: [], flushed, syncedIndex, nextNumber, ...of, options, lineage, timeAnchor, archiveMark },
    version.dataFormat ?? firstFormat
  )
}

interface Location {
  readonly disk: Disk
  readonly directory: string
}

/** Makes this manifest the current one. REQUIRES: its content is on disk. */
export async function putInForce(disk: Disk, directory: string, manifest: string): Promise<void> {
  await startTask(writeCurrent({ disk, directory }, manifest))
  await startTask(renameCurrent({ disk, directory }))
}

function* writeCurrent({ disk, directory }: Location, manifest: string): Task<void> {
  yield disk.writeFile(join(directory, temporaryName(currentName)), checkedLine(Buffer.from(manifest)))
  // The name of the manifest must be durable before CURRENT refers to it.
  yield disk.syncDirectory(directory)
}

function* renameCurrent({ disk, directory }: Location): Task<void> {
  yield disk.rename(join(directory, temporaryName(currentName)), join(directory, currentName))
  yield disk.syncDirectory(directory)
}

/** An append copies its bytes on the event loop. */
const appendBytesMax = 4 << 20

// Creates a manifest with its first line, and returns its name. Removes the files again if that fails.
function* writeFirst(place: Location, number: number, first: Buffer): Task<string> {
  const { disk, directory } = place
  const name = manifestName(number)
  const path = join(directory, name)
  const temporary = join(directory, temporaryName(currentName))
  try {
    // An encrypted disk seals whole lines.
    const step = disk.stored === disk ? appendBytesMax : first.length
    for (let at = 0; at < first.length; at += step) yield disk.append(path, at > 0, first.subarray(at, at + step))
    yield* writeCurrent(place, name)
    return name
  } catch (error) {
    for (const left of [temporary, path]) yield* ignoringError(disk.unlink(left))
    throw error
  }
}

/**
 * Bounds the size of the file, and the time that the next open takes to read it. The edits may also reach a `share` of
 * the first line, so that a large database does not write that line again and again.
 */
const editBytesMax = { open: { bytes: 2 << 20, share: 1 }, closed: { bytes: 8 << 10, share: 1 / 8 } }

export interface ManifestFile {
  readonly name: string
  readonly firstBytes: number
  /** The size of the lines after the first. */
  readonly editBytes: number
}

export class Manifest {
  readonly #place: Location
  #name: string
  readonly #queue = new TaskQueue()
  /** The state that the file describes. */
  #version: Version
  /** The error after which nothing may be appended, for example because the file may end in a part of a line. */
  #failure: unknown
  #editBytesMax = editBytesMax.open
  #firstBytes: number
  #editBytes: number
  /** In a resumed manifest: the edit that adds the present session, until `begin` has written it. */
  #opening: VersionEdit | undefined
  /** Ends when that edit is on disk. */
  #begun: Promise<void> | undefined

  private constructor(place: Location, { name, firstBytes, editBytes }: ManifestFile, version: Version) {
    this.#place = place
    this.#name = name
    this.#firstBytes = firstBytes
    this.#editBytes = editBytes
    this.#version = version
  }

  /**
   * Continues a file that has the version without its last session. Version 0.8.0 checks no position that is older than the
   * sessions of the last `lineage`. With an archive it gets all of them, because it has to tell a stale copy from the writer.
   */
  static resume(disk: Disk, directory: string, file: ManifestFile, version: Version, hasArchive: boolean): Manifest {
    const manifest = new Manifest({ disk, directory }, file, version)
    const whole = version.lineage
    const lineage = whole === undefined || hasArchive ? whole : { ...whole, sessions: whole.sessions.slice(-2) }
    manifest.#opening = { add: [], remove: [], lineage, session: whole?.sessions.at(-1) }
    return manifest
  }

  /** Creates a manifest with this version, and makes it the current one. */
  static async create(
    disk: Disk,
    directory: string,
    number: number,
    version: Version,
    nextNumber: number
  ): Promise<Manifest> {
    const place = { disk, directory }
    const first = await inTurns(encodeStateSteps(version, nextNumber))
    const name = await startTask(writeFirst(place, number, first))
    await startTask(renameCurrent(place))
    return new Manifest(place, { name, firstBytes: first.length, editBytes: 0 }, version)
  }

  /** False while a resumed manifest has had nothing to record. */
  get hasBegun(): boolean {
    return this.#opening === undefined
  }

  /**
   * Has to precede the first record of the log. A resumed manifest then writes its session at once, so that a kill
   * leaves it and other processes find it. The returned promise is finishable, and ends when it is on disk.
   */
  begin(nextNumber: () => number): Promise<void> | undefined {
    if (this.#opening === undefined) return this.#begun
    if (this.#failure !== undefined) throw this.#failure
    const { disk, directory } = this.#place
    const line = atOnce(encodeEdit(this.#opening))
    try {
      const file = callNative(() => native.appendNow(disk.fs, join(directory, this.#name), line))
      this.#editBytes += line.length
      this.#begun = this.#queue.add(this.#sync(file))
    } catch (error) {
      if (!isNotFound(error) && !isWriteDenied(error)) {
        if (!isOutOfDescriptors(error)) this.#failure = error
        throw error
      }
      // The file was removed, or belongs to another user. The first line of a new one has the session.
      this.#editBytes = Number.POSITIVE_INFINITY
      this.#begun = this.#queue.add(this.#renew(nextNumber, 1, 0))
    }
    this.#opening = undefined
    this.#begun.catch(noop)
    return this.#begun
  }

  *#sync(file: native.AppendFile): Task<void> {
    try {
      yield outcome(native.append(this.#place.disk.executor, file, noBytes))
    } catch (error) {
      this.#failure = error
      throw error
    } finally {
      native.release(file)
    }
  }

  /** Whether the errors so far have changed nothing, or only what `renew` repairs. */
  get isIntact(): boolean {
    return this.#failure === undefined || isFull(this.#failure)
  }

  /**
   * Appends the edit that `make` returns, if any, and then calls `install` with it. Both happen in the order of the
   * calls. If `planned` has the changes of that edit's files, their effect is computed in steps beforehand. REQUIRES:
   * `renew` has succeeded.
   */
  append(
    make: () => VersionEdit | undefined,
    install: (edit: VersionEdit) => void,
    planned?: VersionEdit
  ): Promise<void> {
    return this.#queue.add(this.#append(make, install, planned))
  }

  *#append(
    make: () => VersionEdit | undefined,
    install: (edit: VersionEdit) => void,
    planned?: VersionEdit
  ): Task<void> {
    if (planned !== undefined) yield* stepByStep(editedLevels(this.#version.levels, planned))
    const file = yield* this.#open()
    try {
      const edit = make()
      if (edit === undefined) return
      const line = atOnce(encodeEdit(edit))
      const job = native.append(this.#place.disk.executor, file, line)
      try {
        yield outcome(job)
        this.#editBytes += line.length
        this.#version = applyEdit(this.#version, edit)
        install(edit)
      } catch (error) {
        this.#failure = error
        throw error
      }
    } finally {
      native.release(file)
    }
  }

  *#open(): Task<native.AppendFile> {
    if (this.#failure !== undefined) throw this.#failure
    const { disk, directory } = this.#place
    try {
      return yield* resultOf(outcome(native.openAppend(disk.executor, disk.fs, join(directory, this.#name), 0)))
    } catch (error) {
      if (!isTransientIoError(error)) this.#failure = error
      throw error
    }
  }

  /**
   * Continues in a new file if the present one can no longer be used: after a full disk, if the next open would not read
   * it, if it is too long, or if it states a lower `format`. Only the first line can state one. Rejects while there is no space,
   * without changing anything. Rejects with VARVE_LOCKED if CURRENT names an unknown manifest, which only another
   * process can have written. `roomBytes` lowers the limit of the edits on a small disk.
   */
  renew(nextNumber: () => number, format: DataFormat = 1, roomBytes = Number.POSITIVE_INFINITY): Promise<void> {
    return this.#queue.add(this.#renew(nextNumber, format, roomBytes))
  }

  *#renew(nextNumber: () => number, format: DataFormat, roomBytes: number): Task<void> {
    const { bytes, share } = this.#editBytesMax
    const isLong = this.#editBytes > Math.max(Math.min(bytes, roomBytes), share * this.#firstBytes)
    const isRaised = format > (this.#version.dataFormat ?? firstFormat)
    if (!isFull(this.#failure) && (yield* this.#isInForce()) && !isRaised && !isLong) return
    const version = isRaised ? { ...this.#version, dataFormat: format } : this.#version
    const number = nextNumber()
    const first = yield* stepByStep(encodeStateSteps(version, number + 1))
    const name = yield* writeFirst(this.#place, number, first)
    const { disk, directory } = this.#place
    const nameBefore = this.#name
    try {
      yield* renameCurrent(this.#place)
    } catch (error) {
      // It is unknown which manifest is the current one, so neither may be written. More free space does not help.
      this.#failure = new VarveError(
        'VARVE_IO_ERROR',
        `CURRENT could not be replaced: ${String((error as Error).message)}`,
        {
          cause: error
        }
      )
      throw this.#failure
    }
    this.#name = name
    this.#failure = this.#opening = undefined
    this.#version = version
    this.#firstBytes = first.length
    this.#editBytes = 0
    yield* ignoringError(disk.unlink(join(directory, nameBefore)))
  }

  /** Lets the next `renew` replace a file that has edits. They name the first and last keys of removed tables. */
  forgetEdits(): void {
    if (this.#editBytes > 0) this.#editBytes = Number.POSITIVE_INFINITY
  }

  /** The database is closing: lets `renew` replace a file that has much fewer edits. */
  preferShort(): void {
    this.#editBytesMax = editBytesMax.closed
  }

  *#isInForce(): Task<boolean> {
    const { disk, directory } = this.#place
    let named: string | undefined
    try {
      const stat = disk.statIfThere(join(directory, this.#name))
      stat.catch(noop)
      named = yield* readCurrent(this.#place)
      if ((yield stat) !== undefined && named === this.#name) return true
    } catch (error) {
      // An I/O error does not prove that the files have changed.
      return !(error instanceof VarveError && error.code === 'VARVE_CORRUPTION')
    }
    if (named === undefined || named === this.#name) return false
    throw new VarveError('VARVE_LOCKED', `Another process has written ${named} into ${directory}.`, { file: directory })
  }

  close(): Promise<void> {
    return this.#queue.ended()
  }
}
