// Damage: decides whether a table is damaged, after a read of it has failed. A single error proves nothing, so the
// table is *watched*: the place is read again with growing pauses, until that succeeds or the table is replaced.
//
//   wrong bytes    are damage if a verification of the table finds them too
//   an I/O error   is damage if it lasts in one place while other reads of the disk succeed
//
// Users' reads always try the file. Only compactions leave a table out, from their own failure to the end of the watch.

import { setMaxListeners } from 'node:events'
import native from '#native'
import { type Backoff, backoffMs } from '../../base/backoff.ts'
import { isCorruption, onFileError, type VarveError } from '../../base/errors.ts'
import type { Emit } from '../../base/events.ts'
import { timers } from '../../base/timers.ts'
import { join, nameOf, parseName, tableName } from '../../disk/files.ts'
import { type Disk, isOutOfDescriptors } from '../../disk/fs.ts'
import { outcome } from '../../disk/jobs.ts'
import { isIoError } from '../../disk/retries.ts'
import { Alarm } from './alarm.ts'
import type { LsmTree } from './lsm-tree.ts'
import type { TableFile } from './version.ts'

export interface DamageContext {
  readonly disk: Disk
  readonly directory: string
  readonly tree: LsmTree
  /** A table that compactions have left out can be read again. */
  readonly onReadable: () => void
  readonly emit: Emit
}

interface Watch {
  readonly table: TableFile
  readonly alarm: Alarm
  error: VarveError
  checks: number
  checking: Promise<void> | undefined
  /** Whether a successful read of the place is too little to end the watch. */
  needsVerification: boolean
  /** The checksum of the place when a verification has last failed. */
  checksum: number | undefined
  /** Since when the place has failed while other reads have succeeded. */
  aloneSinceMs: number | undefined
}

const backoff: Backoff = { firstMs: 100, mostMs: 30_000 }
const lastingMs = 3_000
/** An error may name only the start of its read, so a probe is longer than most reads. */
const probeBytes = 1 << 20
const sectorBytes = 512
/** In an outage, reads of all tables fail. A table that is left out is noticed at its next error. */
const undecidedMax = 8
const passedMax = 32

const isReadFailure = (error: unknown): error is VarveError =>
  isCorruption(error) || (isIoError(error) && !isOutOfDescriptors(error))

const isPowerOfTwo = (number: number): boolean => (number & (number - 1)) === 0

export class Damage {
  readonly #context: DamageContext
  /** The damaged tables by their numbers. It begins with those that a member could not open. */
  readonly #found: Map<number, VarveError>
  readonly #watches = new Map<number, Watch>()
  /** The last errors that a probe has not met again. If one returns, its read may be longer than a probe. */
  #passed: readonly string[] = []
  readonly #stopListening: () => void
  #closing: AbortController | undefined
  #isClosed = false

  constructor(context: DamageContext) {
    this.#context = context
    this.#found = new Map(context.tree.aside)
    this.#stopListening = onFileError((error) => {
      if (isCorruption(error) || this.#watches.size - this.#found.size < undecidedMax) this.#watch(error)
    })
  }

  /** The error of a damaged table that is still in use; undefined if there is none. */
  get error(): VarveError | undefined {
    return this.#found.size === 0 ? undefined : this.#current()[0]?.[1]
  }

  /** Like `error`, but only for a table that has wrong bytes or could not be opened. */
  get corruption(): VarveError | undefined {
    if (this.#found.size === 0) return undefined
    return this.#current().find(([number, error]) => isCorruption(error) || !this.#context.tree.isOpen(number))?.[1]
  }

  #current(): [number, VarveError][] {
    const { tree } = this.#context
    return [...this.#found].filter(([number]) => {
      if (tree.isOpen(number) || tree.aside.has(number)) return true
      // A watch reports the end itself.
      if (!this.#watches.has(number)) this.#found.delete(number)
      return false
    })
  }

  /** Takes the error of a compaction. The table that it names is not compacted until it can be read again. */
  setAside(error: unknown): void {
    const watch = this.#watch(error)
    if (watch === undefined) return
    const { aside, busy } = this.#context.tree
    aside.set(watch.table.number, watch.error)
    busy.add(watch.table.number)
  }

  /** Resolves once the tables of earlier errors have been read again for the first time. */
  async checked(): Promise<void> {
    await Promise.all([...this.#watches.values()].map(({ checks, checking }) => (checks === 1 ? checking : undefined)))
  }

  /** Whether a place has failed again at its last check, while other reads of the disk have succeeded. */
  get hasBadPlace(): boolean {
    return [...this.#watches.values()].some(({ aloneSinceMs }) => aloneSinceMs !== undefined)
  }

  /** Reads all watched places again, without waiting for the end of their pauses. */
  async checkAgain(): Promise<void> {
    for (const watch of [...this.#watches.values()]) {
      await watch.checking
      watch.checksum = undefined
      await this.#check(watch)
    }
  }

  // Errors of files that were just received do not count.
  #watch(error: unknown): Watch | undefined {
    if (this.#isClosed || !isReadFailure(error) || error.file === undefined) return undefined
    const { number } = parseName(nameOf(error.file))
    if (error.file !== this.#pathOf(number)) return undefined
    const known = this.#watches.get(number)
    const isWrong = error.code === 'VARVE_CORRUPTION'
    if (known !== undefined && isWrong) known.needsVerification = true
    const table = known === undefined ? this.#tableOf(number) : undefined
    if (table === undefined) return known
    const repeats = this.#passed.filter((message) => message === error.message).length
    const watch: Watch = {
      table,
      alarm: new Alarm(() => void this.#check(watch)),
      error,
      checks: 0,
      checking: undefined,
      needsVerification: isWrong || repeats > 0,
      checksum: undefined,
      aloneSinceMs: undefined
    }
    this.#watches.set(number, watch)
    // An error that no check meets must not cost a verification each time.
    if (repeats < 2) void this.#check(watch)
    else watch.alarm.set(backoffMs(repeats, backoff))
    return watch
  }

  #check(watch: Watch): Promise<void> | undefined {
    if (this.#isClosed || this.#watches.get(watch.table.number) !== watch) return undefined
    watch.alarm.clear()
    watch.checking ??= this.#judge(watch).finally(() => {
      watch.checking = undefined
      watch.alarm.set(backoffMs(watch.checks, backoff))
    })
    return watch.checking
  }

  async #judge(watch: Watch): Promise<void> {
    watch.checks++
    try {
      await this.#readAgain(watch)
    } catch (error) {
      if (isReadFailure(error) && (await this.#isDamage(watch, error))) this.#mark(watch)
      return
    }
    if (!this.#isClosed) this.#end(watch)
  }

  /** Rejects if the table is in use and still fails. */
  async #readAgain(watch: Watch): Promise<void> {
    const { tree } = this.#context
    const { number } = watch.table
    if (!tree.isOpen(number)) return
    const checksum = await this.#probe(this.#pathOf(number), watch.error.offset ?? 0, probeBytes).catch((error) => {
      // The file could not be opened. A reader may still have it open after the writer has removed it.
      if (error.offset === undefined) watch.needsVerification = true
      else throw error
      return -1
    })
    if (!watch.needsVerification || this.#isClosed || !tree.isOpen(number)) return
    // A verification reads the whole table, so it becomes ever rarer while the place does not change.
    if (this.#found.has(number) && checksum === watch.checksum && !isPowerOfTwo(watch.checks)) throw watch.error
    watch.checksum = checksum
    await this.#run(native.verifyTable(tree.table(number).handle))
  }

  async #isDamage(watch: Watch, error: VarveError): Promise<boolean> {
    if (error.offset !== watch.error.offset) watch.aloneSinceMs = undefined
    watch.error = error
    if (isCorruption(error)) return true
    if (this.#found.has(watch.table.number)) return false
    const failedMs = timers.monotonicMs()
    watch.aloneSinceMs = (await this.#doesDiskWork(watch.table)) ? (watch.aloneSinceMs ?? failedMs) : undefined
    return failedMs - (watch.aloneSinceMs ?? failedMs) >= lastingMs
  }

  /** Reads the start of the table, and of a few others. The only table may be all in the bad place. */
  async #doesDiskWork(table: TableFile): Promise<boolean> {
    const { directory, tree } = this.#context
    const others = tree.openFiles().filter(({ number }) => number !== table.number)
    const places = [table, ...others.slice(-2)].map(({ number }): [string, number] => [this.#pathOf(number), 0])
    const isSmall = table.fileBytes <= 16 * sectorBytes
    if (!isSmall) places.push([this.#pathOf(table.number), table.fileBytes - sectorBytes])
    else if (others.length === 0) places.push([join(directory, 'CURRENT'), 0])
    for (const [path, offset] of places) {
      if (this.#isClosed) break
      if ((await this.#probe(path, offset, sectorBytes).catch(() => undefined)) !== undefined) return true
    }
    return false
  }

  #mark(watch: Watch): void {
    const { table, error } = watch
    if (this.#isClosed || !this.#context.tree.isOpen(table.number)) return
    const isNew = !this.#found.has(table.number)
    this.#found.set(table.number, error)
    // Bad sectors seldom come alone.
    watch.needsVerification = true
    if (isNew) this.#context.emit('damage', { file: this.#pathOf(table.number), error })
  }

  #end({ table: { number }, alarm, error }: Watch): void {
    const { tree, onReadable, emit } = this.#context
    alarm.end()
    this.#watches.delete(number)
    this.#passed = [error.message, ...this.#passed].slice(0, passedMax)
    if (tree.aside.delete(number)) {
      tree.busy.delete(number)
      onReadable()
    }
    if (this.#found.delete(number)) emit('damage', { file: this.#pathOf(number), error: undefined })
  }

  /** Resolves to the checksum of the bytes as they are on the disk. */
  async #probe(path: string, offset: number, bytes: number): Promise<number> {
    const { executor, fs } = this.#context.disk.stored
    return native.crc32c(await this.#run(native.probeRange(executor, fs, path, offset, bytes)))
  }

  #run<Result>(job: native.Job<Result>): Promise<Result> {
    if (this.#closing === undefined) {
      this.#closing = new AbortController()
      setMaxListeners(0, this.#closing.signal)
    }
    return outcome(job, this.#closing.signal)
  }

  #tableOf(number: number): TableFile | undefined {
    return this.#context.tree.openFiles().find((file) => file.number === number)
  }

  #pathOf(number: number): string {
    return join(this.#context.directory, tableName(number))
  }

  /** Cancels the checks, because their results are not stored. Returns undefined if no table is watched. */
  close(): Promise<unknown> | undefined {
    this.#isClosed = true
    this.#stopListening()
    this.#closing?.abort()
    const watches = [...this.#watches.values()]
    for (const { alarm } of watches) alarm.end()
    return watches.length === 0 ? undefined : Promise.all(watches.map(({ checking }) => checking))
  }
}
