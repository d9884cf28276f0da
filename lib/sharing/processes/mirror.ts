// Mirror: the state that a process of a shared database reads. It opens the tables of the manifest, and applies the log
// to memtables of its own. It needs only the files, so reads do not wait for the owner, and the owner keeps nothing for
// it.
//
// 1. The memtables have exactly the entries after the flushed ones, up to `#index`. They are frozen where those of the
//    owner were, so a flush replaces whole memtables. If the mirror has missed that point, it starts again from the flush.
// 2. The state never goes back between two steps.
// 3. The owner removes a table or segment only when the manifest no longer needs it. So after an error the mirror reads
//    the manifest again, and reports the error only if it recurs while the manifest stays the same.
// 4. The owner does not know the snapshots and iterators of the mirror. They keep the view in which they began.
// 5. Several opens may read one mirror (mirrors.ts). Any of them moves it for all.
// 6. No write resolves without a change of POSITION. So while that file may be outdated, the end of the log stands in
//    for it until it changes.

import native from '#native'
import { noBytes, noop } from '../../base/empty.ts'
import { asRewritten, VarveError } from '../../base/errors.ts'
import type { Pausing } from '../../base/source.ts'
import { currentName, join, parseName, positionName, walName } from '../../disk/files.ts'
import { callNative, type Disk } from '../../disk/fs.ts'
import { outcome } from '../../disk/jobs.ts'
import type { Time } from '../../engine/log/time.ts'
import { KeptView } from '../../engine/read/kept-view.ts'
import type { Pins } from '../../engine/read/pins.ts'
import { carriedOver, lineageOf } from '../../engine/tree/lineage.ts'
import type { LsmTree, OpenedTable } from '../../engine/tree/lsm-tree.ts'
import { manifestNameIn } from '../../engine/tree/manifest.ts'
import { ManifestTail } from '../../engine/tree/manifest-tail.ts'
import { openTableNow, withDescriptorNeed } from '../../engine/tree/open-tables.ts'
import type { ReadReport } from '../../engine/tree/read-work.ts'
import { emptyVersion, identityOf, type TableFile, type Version } from '../../engine/tree/version.ts'
import { PositionFile } from './position-file.ts'
import { ReadReports } from './read-reports.ts'

export interface MirrorContext {
  readonly directory: string
  readonly recovered: { readonly disk: Disk }
  readonly engine: native.Engine
  readonly tree: LsmTree
  readonly settings: { readonly memtableBytes: number }
}

/** An open database that reads the mirror. */
export interface MirrorUser {
  readonly pins: Pins
  readonly time: Time
  /** The mirror sets it when the names of spaces or the records of indexes may have changed. */
  hasNewSystem: boolean
  /** Passes the reads of all users on to the owner. */
  reportReads(report: ReadReport): void
}

type Position = Pick<PositionFile, 'stamp' | 'index' | 'frozenIndex'>

// The bits of `native.applyTail`.
const newSystem = 1
const ended = 2
const beforeLong = 4

const stepBytes = 64 << 10
const sameErrorsMax = 3
/** No owner writes this stamp. */
const standInStamp = -2

export class Mirror {
  readonly #users = new Set<MirrorUser>()
  readonly #context: MirrorContext
  readonly #disk: Disk
  readonly #manifests = new ManifestTail()
  /** The tables of a version that the tree does not have yet, by their identities. */
  readonly #opened = new Map<string, OpenedTable>()
  /** The index and the time of the last applied entry. */
  readonly #applied = new Float64Array(2)
  #position: PositionFile | undefined
  /** It applies while POSITION has these bytes. */
  #standIn: (Position & { readonly bytes: Buffer }) | undefined
  #tail: native.Tail | undefined
  #isBeforeLong = false
  /** The stamp for which the manifest was read. */
  #stamp: number | undefined
  /** The name and length of the manifest that was read last. */
  #manifest = ''
  /** The version that was read last, which the tree may not have yet. */
  #version = emptyVersion
  /** Reads may have seen the entries up to this index. */
  #shownIndex = 0
  #steps: Pausing<void> | undefined
  #preparing: Promise<void> | undefined
  #readReports: ReadReports | undefined

  constructor(context: MirrorContext) {
    this.#context = context
    this.#disk = context.recovered.disk
  }

  join(user: MirrorUser): void {
    const { engine, tree, settings } = this.#context
    this.#users.add(user)
    this.#readReports ??= new ReadReports({ engine, tree, memtableBytes: settings.memtableBytes }, (report) =>
      [...this.#users].at(-1)?.reportReads(report)
    )
    user.time.reach(Math.max(this.#context.tree.version.flushed.timeMs, this.#applied[1] as number))
    user.time.resume(this.#context.tree.version.timeAnchor)
  }

  /** The last user closes the mirror. Returns whether there are others. */
  leave(user: MirrorUser): boolean {
    this.#users.delete(user)
    if (this.#users.size === 0) this.#close()
    return this.#users.size > 0
  }

  #reach(timeMs: number): void {
    for (const { time } of this.#users) time.reach(timeMs)
  }

  #noteNewSystem(): void {
    for (const user of this.#users) user.hasNewSystem = true
  }

  get #index(): number {
    return this.#applied[0] as number
  }

  /** Between two steps, this is true only after an error. */
  get hasGoneBack(): boolean {
    return this.#index < this.#shownIndex
  }

  /** Blocks until the engine shows every write that has resolved in any process. */
  catchUp(): void {
    while (this.step());
    if (this.begin()) while (this.step());
  }

  /** Returns whether the mirror is behind. `step` then leads to the present position, or to that of an earlier call. */
  begin(): boolean {
    if (this.#steps !== undefined) return true
    const { stamp, index } = this.#readPosition()
    if (stamp === this.#stamp && index <= this.#index) return false
    this.#steps = this.#follow()
    return true
  }

  /** Does a short slice of the work. Returns whether there is more. */
  step(): boolean {
    const steps = this.#steps
    if (steps === undefined) return false
    this.#steps = undefined
    do if (steps.next().done === true) return false
    while (this.hasGoneBack)
    this.#steps = steps
    return true
  }

  /** If the next step would apply a long record, a thread does that work. The step blocks unless this has resolved. */
  prepareStep(): Promise<void> | undefined {
    if (!this.#isBeforeLong || this.#tail === undefined) return undefined
    this.#preparing ??= outcome(native.applyLongRecordJob(this.#context.engine, this.#tail)).finally(() => {
      this.#preparing = undefined
    })
    return this.#preparing
  }

  /** Follows the log to this index, as long as POSITION has the bytes that it had before that index was found. */
  standIn(index: number, bytes: Buffer): void {
    this.#stamp = undefined
    this.#standIn = { stamp: standInStamp, index, frozenIndex: 0, bytes }
  }

  #readPosition(): Position {
    if (this.#standIn?.bytes.equals(this.#disk.stored.readFileNow(join(this.#context.directory, positionName))))
      return this.#standIn
    this.#standIn = undefined
    this.#position ??= new PositionFile(this.#disk, this.#context.directory, 'read')
    this.#position.read()
    return this.#position
  }

  *#follow(): Pausing<void> {
    for (let errors = 0, failed = ''; ; this.#readPosition()) {
      const { stamp, index, frozenIndex } = this.#standIn ?? this.#position ?? this.#readPosition()
      try {
        if (stamp !== this.#stamp) yield* this.#followManifest()
        this.#stamp = stamp
        yield* this.#freezeAt(frozenIndex)
        return yield* this.#applyLog(index)
      } catch (error) {
        this.#stamp = undefined
        this.#noteNewSystem()
        this.#closeTail()
        errors = failed === this.#manifest ? errors + 1 : 1
        failed = this.#manifest
        if (errors < sameErrorsMax) continue
        const { directory } = this.#context
        throw withDescriptorNeed(asRewritten(error, directory), directory, this.#version)
      }
    }
  }

  *#followManifest(): Pausing<void> {
    const { directory, tree } = this.#context
    const current = join(directory, currentName)
    const path = join(directory, manifestNameIn(current, this.#disk.readFileNow(current)))
    const bytes = this.#disk.readFileNow(path)
    this.#manifest = `${path} ${bytes.length}`
    const version = yield* this.#manifests.steps(path, bytes)
    this.#version = version
    if (version === tree.version) return
    const present = new Set(tree.openFiles().map(identityOf))
    const tables = new Map<number, OpenedTable>()
    for (const file of version.levels.flat()) {
      const isOpen = present.has(identityOf(file))
      tables.set(file.number, isOpen ? tree.table(file.number) : this.#openTable(version, file))
      if (!isOpen) yield
    }
    this.#install(version, tables)
    this.#readReports?.noteVersion()
    for (const file of version.levels.flat()) this.#opened.delete(identityOf(file))
    this.#closeOpened()
  }

  #openTable(version: Version, file: TableFile): OpenedTable {
    const { engine, directory } = this.#context
    const earlier = this.#opened.get(identityOf(file))
    if (earlier !== undefined) return earlier
    const opened = openTableNow(engine, directory, version, file)
    this.#opened.set(identityOf(file), opened)
    return opened
  }

  #install(version: Version, tables: ReadonlyMap<number, OpenedTable>): void {
    const { engine, tree } = this.#context
    const { flushed } = version
    const view = new KeptView(native.holdView(engine), noop)
    for (const { pins } of this.#users) for (const pinned of pins.live()) pinned.keep(view)
    view.endIfFree()
    this.#reach(flushed.timeMs)
    for (const { time } of this.#users) time.resume(version.timeAnchor)
    const isContinued = this.#isContinuedBy(version)
    const ends = [tree.version.flushed, ...tree.frozen.map(({ upTo }) => upTo)]
    if (isContinued && ends.some(({ index }) => index === flushed.index)) {
      const unflushed = tree.frozen.filter(({ upTo }) => upTo.index > flushed.index)
      tree.follow(version, tables, unflushed)
      return
    }
    tree.rotate(flushed)
    tree.follow(version, tables, [])
    native.resetWal(engine, flushed, noBytes)
    this.#shownIndex = isContinued ? Math.max(this.#shownIndex, this.#index) : 0
    this.#applied[0] = flushed.index
    this.#noteNewSystem()
    this.#closeTail()
  }

  // A repair between two owners may have taken back entries that the mirror has applied.
  #isContinuedBy(version: Version): boolean {
    const { engine, tree } = this.#context
    const sequence = native.visibleSequence(engine)
    try {
      return carriedOver(sequence, lineageOf(tree.version), lineageOf(version), sequence) === sequence
    } catch {
      return false
    }
  }

  *#freezeAt(index: number): Pausing<void> {
    const { tree } = this.#context
    const last = tree.frozen[0]?.upTo ?? tree.version.flushed
    if (index <= last.index || index < this.#index) return
    yield* this.#applyLog(index)
    tree.rotate({ ...last, index })
  }

  *#applyLog(index: number): Pausing<void> {
    const { engine, directory } = this.#context
    for (let openedAt = -1; this.#index < index;) {
      if (this.#tail === undefined && openedAt < this.#index) {
        openedAt = this.#index
        this.#tail = this.#openTail()
      }
      const tail = this.#tail
      if (tail === undefined) {
        const text = `The log in ${directory} lacks entry ${this.#index + 1}, which its owner has written. Call flush(), which stores the entries of the owner's memory.`
        throw new VarveError('VARVE_CORRUPTION', text, { file: directory })
      }
      const news = callNative(() => native.applyTail(engine, tail, index, stepBytes, this.#applied))
      this.#reach(this.#applied[1] as number)
      if (news & newSystem) this.#noteNewSystem()
      this.#isBeforeLong = (news & beforeLong) !== 0
      if (news & ended) this.#closeTail()
      if (this.#index < index) yield
    }
  }

  // A recovery copies the end of the log, so the newest segment that begins early enough is the valid one.
  #openTail(): native.Tail | undefined {
    const { directory } = this.#context
    const segments = this.#disk
      .listNow(directory)
      .map(parseName)
      .filter(({ kind }) => kind === 'wal')
    for (const { number } of segments.sort((a, b) => b.number - a.number)) {
      const tail = callNative(() =>
        native.openTail(this.#disk.fs, join(directory, walName(number)), number, this.#index)
      )
      if (tail !== undefined) return tail
    }
    return undefined
  }

  #closeTail(): void {
    if (this.#tail !== undefined) native.release(this.#tail)
    this.#tail = undefined
  }

  #closeOpened(): void {
    for (const { handle } of this.#opened.values()) native.release(handle)
    this.#opened.clear()
  }

  /** A new owner may have created POSITION anew, so the next read opens it again. */
  closePosition(): void {
    this.#position?.close()
    this.#position = this.#standIn = undefined
  }

  #close(): void {
    this.#readReports?.end()
    this.#steps = undefined
    this.closePosition()
    this.#closeTail()
    this.#closeOpened()
  }
}
