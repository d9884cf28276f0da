// Outgoing: the tables of one snapshot at its sender. Each is kept until the receiver has it on disk, unless writes need
// the room before that (lib/engine/tree/version-pins.ts).
import {
  byUrgency,
  type CopyAttempts,
  type CopyPin,
  type Member,
  type TableFile,
  type Version
} from '../../../lib/internal/member.ts'
import { stagedFileName } from './staging.ts'
import { missingTables, type Preamble, snapshotBytes } from './stream.ts'

export class Outgoing {
  readonly version: Version
  hasGivenWay = false
  /** Undefined until a receiver has accepted the offer. */
  attempts: CopyAttempts | undefined
  /** Until when it is kept after a failure; undefined until a receiver has accepted it. */
  untilMs: number | undefined
  cancelExpiry: (() => void) | undefined
  readonly #member: Member
  readonly #pin: CopyPin
  /** The tables that are not released, by their names at the receiver. */
  readonly #kept: Map<string, TableFile>

  constructor(member: Member, onGiveWay: (attempts: CopyAttempts) => void) {
    this.#member = member
    this.#pin = member.pinForCopy(() => {
      this.hasGivenWay = true
      if (this.attempts !== undefined) onGiveWay(this.attempts)
    })
    this.version = this.#pin.version
    this.#kept = new Map(this.version.levels.flat().map((table) => [stagedFileName(table), table]))
  }

  /** The receiver has this table on disk. */
  noteStored(name: string): void {
    const table = this.#kept.get(name)
    this.#kept.delete(name)
    if (table !== undefined) this.#pin.release(table.number)
  }

  /** Whether all tables are still kept that a receiver with these bytes lacks. */
  canComplete(offsets: readonly number[]): boolean {
    const isKept = (table: TableFile): boolean => this.#kept.has(stagedFileName(table))
    return !this.hasGivenWay && missingTables(this.version, offsets).every(isKept)
  }

  async *bytes(preamble: Preamble): AsyncGenerator<Uint8Array, void> {
    const missing = new Set(missingTables(this.version, preamble.offsets))
    for (const [name, table] of this.#kept) if (!missing.has(table)) this.noteStored(name)
    const tables = byUrgency(this.#pin, [...missing])
    try {
      for await (const chunk of snapshotBytes(this.#member, this.version, preamble, tables)) {
        this.attempts?.noteCopied(chunk.length)
        yield chunk
      }
    } catch (cause) {
      throw this.hasGivenWay
        ? new Error('The snapshot has given up its tables to make room for writes.', { cause })
        : cause
    }
  }

  release(): void {
    this.#pin.unpin()
  }
}
