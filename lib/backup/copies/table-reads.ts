// TableReads: reads and verifies the tables that a backup uploads.
//
// Each stretch is verified while the page cache still has it, so the disk reads a table once. No file stays open between
// two chunks, because its space could not be freed while the upload waits.
//
// The reads of all tables take turns. If they keep the disk busy while the database has requests, their rate is halved. It
// then grows slowly, so the requests seldom meet a disk at its limit.

import { checkSignal } from '../../base/abort.ts'
import { sleep } from '../../base/clock.ts'
import { noop } from '../../base/empty.ts'
import { keepAliveTimers, timers } from '../../base/timers.ts'
import type { TableFile } from '../../engine/tree/version.ts'
import { readBytes } from '../buckets/chunks.ts'
import { type CopySource, placeOfTable, type TablePlace } from './source.ts'
import { checkTableSize, verifyTableOn } from './tables.ts'

const stretchBytes = 4 << 20
const periodMs = 500
/** The disk is busy if reads take this share of a period. */
const busyShare = 0.7
const growthPerPeriod = 1.04
const bytesPerMsMin = 48_000
/** Reads may be this far ahead of their rate, or make up for this much. */
const burstMs = 20

export class ReadRate {
  bytesPerMs = Number.POSITIVE_INFINITY
  readonly #hadRequests: () => boolean
  #period: { readonly startMs: number; readingMs: number; bytes: number } | undefined
  #nextMs = 0
  /** The rate of the period before. A period with a single long stall says little about the disk. */
  #reached = 0

  constructor(hadRequests: () => boolean) {
    this.#hadRequests = hadRequests
  }

  /** Returns how long the next read has to wait. */
  noteRead(bytes: number, startMs: number, endMs: number): number {
    const period = this.#period ?? { startMs, readingMs: 0, bytes: 0 }
    period.readingMs += endMs - startMs
    period.bytes += bytes
    const ms = endMs - period.startMs
    this.#period = ms < periodMs ? period : undefined
    if (ms >= periodMs) {
      if (!this.#hadRequests()) this.bytesPerMs = Number.POSITIVE_INFINITY
      else if (period.readingMs < busyShare * ms) this.bytesPerMs *= growthPerPeriod
      else this.bytesPerMs = Math.max(bytesPerMsMin, this.#reached / 2, period.bytes / ms / 2)
      this.#reached = period.bytes / ms
    }
    this.#nextMs = Math.max(this.#nextMs, startMs - burstMs) + bytes / this.bytesPerMs
    return Math.max(0, this.#nextMs - endMs - burstMs)
  }
}

export class TableReads {
  readonly #source: CopySource
  readonly #signal: AbortSignal | undefined
  readonly #rate: ReadRate
  #turn: Promise<unknown> = Promise.resolve()
  #pauseMs = 0

  constructor(source: CopySource, signal: AbortSignal | undefined) {
    this.#source = source
    this.#signal = signal
    let seen = source.requestCount?.()
    this.#rate = new ReadRate(() => {
      const before = seen
      seen = source.requestCount?.()
      return seen === undefined || seen !== before
    })
  }

  /** The stored bytes of a table. It throws instead of ending if they are damaged. */
  async *chunksOf(table: TableFile): AsyncGenerator<Buffer> {
    const place = placeOfTable(this.#source, table)
    const { disk, path } = place
    const fileBytes = disk.storedBytes(table.fileBytes)
    let from = 0
    for (let offset = 0, isLast = false; !isLast;) {
      const chunk = await this.#read(place, offset)
      offset += chunk.length
      isLast = chunk.length < readBytes
      // Only an encrypted file is longer than its table.
      const to = isLast ? table.fileBytes : Math.floor((offset / fileBytes) * table.fileBytes)
      if (isLast || to - from >= stretchBytes) {
        await verifyTableOn(disk, path, table, { signal: this.#signal, isUrgent: true, stretch: { from, to } })
        from = to
      }
      if (isLast) checkTableSize(path, fileBytes, offset)
      yield chunk
    }
  }

  #read({ disk, path }: TablePlace, offset: number): Promise<Buffer> {
    const reading = this.#turn.then(async () => {
      if (this.#pauseMs > 0) await sleep(keepAliveTimers, this.#pauseMs, this.#signal)
      checkSignal('The backup', this.#signal)
      const startMs = timers.monotonicMs()
      const chunk = await disk.stored.readRange(path, offset, readBytes)
      this.#pauseMs = this.#rate.noteRead(chunk.length, startMs, timers.monotonicMs())
      return chunk
    })
    this.#turn = reading.then(noop, noop)
    return reading
  }
}
