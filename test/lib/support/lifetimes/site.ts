// Site: the machine of one cell, with its disk, its date and its database. It measures across restarts.
import { Machine, machineTime } from '../machine.ts'
import { become } from '../members.ts'
import type { Cell, DiskSize } from './cells.ts'
import { dataBytes, entryBytes, smallOptions, tightDisk } from './scale.ts'
import { openLibrary, openMember, type Session } from './session.ts'
import { isDiskFull, SmallDisk } from './small-disk.ts'

/** The disk over the data. A full disk takes as much data as fits, which is about as much as the others get. */
const diskSizes: Record<DiskSize, number> = { ample: 20, tight: tightDisk, full: 1.2 }
const firstDateMs = 1_700_000_000_000
const dayMs = 86_400_000
const tickMs = 1_000

export class Site {
  readonly cell: Cell
  readonly machine = new Machine(1)
  readonly diskBytes: number
  /** The messages of the event `background-error`, unless the cause was a full disk. */
  readonly errors = new Set<string>()
  /** The size of the files at the last measurement, and the largest one so far. */
  readonly files = { bytes: 0, bytesMax: 0 }
  /** The bytes that flushes and compactions have written. */
  writtenBytes = 0
  /** How often background work has failed on a full disk. */
  outOfSpace = 0
  readonly #disk: SmallDisk
  readonly #startMs = machineTime().nowMs
  #session: Session | undefined
  #days = 0

  constructor(cell: Cell) {
    this.cell = cell
    this.diskBytes = Math.round(diskSizes[cell.disk] * dataBytes)
    this.#disk = new SmallDisk(this.machine, this.diskBytes)
  }

  get session(): Session {
    if (this.#session === undefined) throw new Error('The database is closed.')
    return this.#session
  }

  /** The virtual time since the start of the cell. It stays far below a day. */
  get elapsedMs(): number {
    return machineTime().nowMs - this.#startMs
  }

  readonly clock = (): number => firstDateMs + this.#days * dayMs + this.elapsedMs

  /** The `ttl` of an entry that lasts until `passDay` has been called so many times in all. */
  ttlUntil(days: number): number {
    return firstDateMs + days * dayMs - this.clock()
  }

  /** Moves only the date, so that entries expire without an idle time. */
  passDay(): void {
    this.#days++
  }

  async create(): Promise<void> {
    if (this.cell.variant === 'member') await become(this.machine)
    await this.#open()
  }

  /** Closes the database, and opens it again at once. */
  async restart(): Promise<void> {
    await this.#close()
    await this.#measure()
    await this.#open()
  }

  /** Lets time pass. Background work takes none, so it always keeps up with the writes. */
  async sleep(ms: number): Promise<void> {
    for (let leftMs = ms; leftMs > 0; leftMs -= tickMs) {
      await this.machine.run(this.session.tick())
      await this.machine.sleep(Math.min(leftMs, tickMs))
    }
    await this.#measure()
  }

  /** Lets flushes and compactions catch up, but not the sweeps of an index. */
  async settleDisk(): Promise<void> {
    const resume = this.session.db.pauseOrphanGc()
    await this.#measure()
    resume()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#session !== undefined) await this.#close()
    this.#disk.release()
    this.machine.release()
  }

  async #open(): Promise<void> {
    const { variant } = this.cell
    this.#session = await (variant === 'member' ? openMember : openLibrary)(this.machine, {
      ...smallOptions,
      largeValueBytes: variant === 'values' ? entryBytes / 2 : 0,
      clock: this.clock,
      events: {
        flush: ({ bytes }) => {
          this.writtenBytes += bytes
        },
        compaction: ({ bytesWritten }) => {
          this.writtenBytes += bytesWritten
        },
        'background-error': ({ what, error }) => {
          if (isDiskFull(error)) this.outOfSpace++
          else this.errors.add(`${what}: ${error.message}`)
        }
      }
    })
  }

  async #close(): Promise<void> {
    const { session } = this
    this.#session = undefined
    await this.machine.run(session.close())
  }

  async #measure(): Promise<void> {
    while (await this.machine.advance());
    this.files.bytes = await this.#disk.measure()
    this.files.bytesMax = Math.max(this.files.bytesMax, this.files.bytes)
  }
}
