// The database for metamorphic programs. It runs on an in-memory disk, is reopened with one set of options after the
// other, and crashes where the program says so. Its jobs run on threads, or step by step: some of them between
// operations, and as many as necessary while an operation is waiting.
import native from '#native'
import { restoreIn } from '../../../../lib/backup/copies/restore.ts'
import type { Database } from '../../../../lib/database/database.ts'
import { openIn } from '../../../../lib/database/open.ts'
import { settleJobs } from '../../../../lib/disk/jobs.ts'
import type { Environment, OpenOptions } from '../../../../lib/options/options.ts'
import { drawsOf, randomOf } from '../../../support/random.mjs'
import { withTinyCache } from '../databases.ts'
import type { Tally } from '../tally.ts'
import { type OptionSet, optionSets } from './options.ts'

export type Bytes = string | Uint8Array
export type Opened = Database<Bytes, Bytes>
/** Runs jobs in every turn of the event loop until the executor is released. */
class Pump {
  readonly #below: (n: number) => number
  #executor: native.Executor | undefined

  constructor(seed: number) {
    this.#below = drawsOf(randomOf(seed)).below
  }

  start(executor: native.Executor): void {
    this.#executor = executor
    setImmediate(this.#turn)
  }

  readonly #turn = (): void => {
    if (!this.step(1 + this.#below(4))) return
    setImmediate(this.#turn)
  }

  /** Runs a few jobs, or none, between two operations. */
  nudge(): void {
    if (this.#executor !== undefined && this.#below(4) === 0) this.step(this.#below(3))
  }

  step(count: number): boolean {
    const executor = this.#executor
    if (executor === undefined) return false
    try {
      for (let i = 0; i < count && native.step(executor); i++);
    } catch {
      // The database has released the executor.
      if (this.#executor === executor) this.#executor = undefined
      return false
    }
    settleJobs()
    return true
  }
}

type Tell = (db: Opened, set: OptionSet, world: World) => Promise<string>

function gapOf(db: Opened): [first: number, count: number][] {
  const { fork } = db.history.lineage
  return fork === undefined ? [] : [[fork.sequence, fork.sequence - fork.origin.sequence]]
}

export class World {
  readonly fs = native.memoryFileSystem()
  readonly tally: Tally
  readonly #first: number
  readonly #clock: () => number
  readonly #seed: number
  #set: OptionSet
  #directory = '/data'
  #copies = 0
  /** For each copy that the run has moved to: its first sequence, and how many it has skipped before that. */
  readonly #gaps = new Map<number, number>()
  #db: Opened | undefined
  #pump: Pump | undefined

  /** `first`: the set of options to start with. */
  constructor(first: number, seed: number, clock: () => number, tally: Tally) {
    this.#first = first
    this.#seed = seed
    this.#clock = clock
    this.tally = tally
    this.#set = this.#setAt(0)
  }

  #setAt(shift: number): OptionSet {
    return optionSets[(this.#first + shift) % optionSets.length] ?? { name: 'defaults', options: {} }
  }

  /** The current set of options. */
  get set(): OptionSet {
    return this.#set
  }

  get db(): Opened {
    if (this.#db === undefined) throw new Error('The database is not open.')
    return this.#db
  }

  isOpen(db: Opened): boolean {
    return this.#db === db
  }

  async open(shift: number): Promise<void> {
    this.#set = this.#setAt(shift)
    native.memoryCold(this.fs, this.#set.isCold === true)
    this.#pump = undefined
    this.#db = await this.#open(this.#directory, this.#set, {})
  }

  #open(directory: string, set: OptionSet, more: OpenOptions): Promise<Opened> {
    // A database stores these options, so a set that does not name them would inherit them from the set before.
    const defaults = { compression: 'lz4', largeValueBytes: 4096, tableBytes: 32 << 20 } as const
    const options = { ...defaults, ...set.options, ...more, clock: this.#clock }
    const sized = set.cacheBytes === undefined ? options : withTinyCache(options, set.cacheBytes)
    return openIn<Bytes, Bytes>(directory, sized, () => this.#environment(set))
  }

  #environment({ stepped }: OptionSet): Environment {
    const executor = stepped === undefined ? native.threadExecutor(2, 1) : native.steppedExecutor(stepped)
    if (stepped !== undefined) {
      const pump = new Pump(this.#seed)
      pump.start(executor)
      this.#pump ??= pump
    }
    return { fs: this.fs, executor, random: (bytes) => crypto.getRandomValues(new Uint8Array(bytes)) }
  }

  /**
   * Opens a database in another directory, or this one while it is closed, and returns what `tell` reports about it.
   */
  async aside(directory: string, shift: number, tell: Tell, more: OpenOptions = {}): Promise<string> {
    const set = this.#setAt(shift)
    const db = await this.#open(directory, set, more)
    try {
      return await tell(db, set, this)
    } finally {
      await db.close()
    }
  }

  /** Reopens the database read-only for `tell`, and then for writing again. */
  async peek(shift: number, tell: Tell): Promise<string> {
    await this.close()
    const told = await this.aside(this.#directory, shift, tell, { readOnly: true })
    await this.open(shift)
    return told
  }

  /** Copies the database to another directory. */
  async copy(kind: 'checkpoint' | 'backup'): Promise<string> {
    const directory = `/copy${++this.#copies}`
    if (kind === 'checkpoint') await this.db.checkpoint(directory)
    else {
      await this.db.backup('/backups')
      await restoreIn('/backups', directory, {}, () => this.#environment(this.#set))
    }
    return directory
  }

  /** Continues with the database in another directory. */
  async moveTo(directory: string, shift: number): Promise<void> {
    await this.close()
    this.#directory = directory
    await this.open(shift)
    for (const [first, count] of gapOf(this.db)) this.#gaps.set(first, count)
  }

  /** A sequence of the database or of a copy of it, as it would be if copies skipped none. The model counts so. */
  withoutGaps(sequence: number, db: Opened = this.db): number {
    const gaps = [...new Map([...this.#gaps, ...gapOf(db)])]
    return gaps.reduce((rest, [first, count]) => (first <= sequence ? rest - count : rest), sequence)
  }

  nudge(): void {
    this.#pump?.nudge()
  }

  async close(): Promise<void> {
    this.tally.add(this.db.stats())
    const { db } = this
    this.#db = undefined
    await db.close()
  }

  async reopen(shift: number): Promise<void> {
    await this.close()
    this.tally.reopens++
    await this.open(shift)
  }

  /** Simulates a power failure or the death of the process. */
  async crash(kind: 'power' | 'process', shift: number, seed: number): Promise<void> {
    this.tally.add(this.db.stats())
    this.tally.crashes++
    // From here on, no write of the dead process reaches the disk.
    native.memoryFaults(this.fs, { atCall: 1, forever: true })
    if (kind === 'process') native.memoryKill(this.fs)
    else native.memoryCrash(this.fs, seed)
    const { db } = this
    this.#db = undefined
    await db.close().catch(() => undefined)
    native.memoryFaults(this.fs, null)
    await this.open(shift)
  }

  /** Closes the database even after a failure, so that nothing continues during the next run. */
  async end(): Promise<void> {
    await this.#db?.close().catch(() => undefined)
    native.release(this.fs)
  }
}
