// ChangePages: reads changes a page at a time, for readers that state their position with each request. The cursor of
// a page is kept for the next one. That saves the search in the log, and keeps the records that its reader needs.

import type { Cancel } from '../base/clock.ts'
import { timers } from '../base/timers.ts'
import { keyEncodingOf, valueEncodingOf } from '../bytes/encodings.ts'
import type { Bounds } from '../engine/read/bounds.ts'
import { systemSpace } from '../engine/write/spaces/space-records.ts'
import { type Change, changeOf } from './change.ts'
import { Cursor, type Logged } from './cursor.ts'
import type { History } from './history.ts'

export interface PageRequest {
  /** REQUIRES: it is not after the end of the history. */
  readonly since: number
  /** The id of the space; undefined as long as it does not exist. */
  readonly space: () => number | undefined
  readonly bounds: Bounds
  readonly countMax: number
  /** A key of the system space, whose puts the page has as markers. */
  readonly markerKey?: Buffer | undefined
}

interface Marker {
  readonly type: 'marker'
  readonly value: Buffer
  readonly sequence: number
  readonly timeMs: number
}

export type PageChange = Change<Buffer, Buffer> | Marker

export interface ChangePage {
  readonly changes: readonly PageChange[]
  /** The `since` of the next page. */
  readonly position: number
  /** Whether the page has reached the end of the log. */
  readonly isLast: boolean
}

const encodings = { keyEncoding: keyEncodingOf('buffer'), valueEncoding: valueEncodingOf('buffer') }
/** A page ends with the slice of operations that reaches one of these limits, also if none was in its range. */
const pageBytes = 256 << 10
const pageOperations = 2_048
const idleMs = 30_000
const idleMax = 256
const idleBytesMax = 64 << 20

export class ChangePages {
  readonly #history: History
  /** In the order in which they were kept. */
  readonly #idle = new Map<Cursor, Cancel>()

  constructor(history: History) {
    this.#history = history
    history.context.closing.signal.addEventListener('abort', () => {
      for (const cursor of this.#idle.keys()) this.#takeIdle(cursor).close()
    })
  }

  /** Resolves when the changes of the page are durable. Rejects with VARVE_HISTORY_GONE. */
  async read(request: PageRequest): Promise<ChangePage> {
    const { index, ...page } = await this.#history.context.writer.whenFree(() => {
      this.#history.context.checkOpen()
      const cursor = this.#resume(request.since) ?? new Cursor(this.#history, request.since)
      try {
        const changes = changesOf(cursor, request)
        this.#keepIdle(cursor)
        return { changes, position: cursor.sequence, isLast: cursor.isAtEnd, index: cursor.index }
      } catch (error) {
        cursor.close()
        throw error
      }
    })
    await this.#history.sync(index)
    return page
  }

  /** Releases the records that were kept for a reader which has passed this position without a page. */
  leave(since: number): void {
    this.#resume(since)?.close()
  }

  #resume(since: number): Cursor | undefined {
    // The newest cursor is the last one to lose its records.
    const idle = [...this.#idle.keys()].findLast(({ sequence }) => sequence === since)
    return idle && this.#takeIdle(idle)
  }

  #keepIdle(cursor: Cursor): void {
    let bytes = cursor.heldBytes
    for (const [i, other] of [...this.#idle.keys()].reverse().entries()) {
      bytes += other.heldBytes
      if (i + 1 >= idleMax) this.#takeIdle(other).close()
      else if (bytes > idleBytesMax) other.dropRecords()
    }
    this.#idle.set(
      cursor,
      timers.after(idleMs, () => this.#takeIdle(cursor).close())
    )
  }

  #takeIdle(cursor: Cursor): Cursor {
    this.#idle.get(cursor)?.()
    this.#idle.delete(cursor)
    return cursor
  }
}

function markerOf({ operation, sequence, record }: Logged, key: Buffer | undefined): Marker | undefined {
  if (operation.space !== systemSpace || operation.type !== 'put' || !key?.equals(operation.key)) return undefined
  return { type: 'marker', value: operation.value as Buffer, sequence, timeMs: record.timeMs }
}

function changesOf(cursor: Cursor, { space, bounds, countMax, markerKey }: PageRequest): PageChange[] {
  const id = space()
  const changes: PageChange[] = []
  const bytesEnd = cursor.work.bytes + pageBytes
  const operationsEnd = cursor.work.operations + pageOperations
  while (!cursor.isAtEnd && changes.length < countMax) {
    for (const logged of cursor.take(countMax - changes.length)) {
      const change = logged.operation.space === id ? changeOf(logged, bounds, encodings) : markerOf(logged, markerKey)
      if (change !== undefined) changes.push(change as PageChange)
    }
    if (cursor.work.bytes >= bytesEnd || cursor.work.operations >= operationsEnd) break
  }
  return changes
}
