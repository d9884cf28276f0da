// ExpiryLogger: writes an operation to the log for each entry that expires (the option `logExpiries`). So an expiry has
// a sequence, and feeds resume after it as after any other change. The logger follows the log, which adds no work to the
// path of writes, and keeps a schedule (expiry-schedule.ts).

import { sleep } from '../base/clock.ts'
import { toVarveError } from '../base/errors.ts'
import { bytesOf, textOf } from '../base/key-text.ts'
import { rest } from '../base/rest.ts'
import { timers } from '../base/timers.ts'
import type { Batch } from '../bytes/batch.ts'
import { storedKey } from '../bytes/codec.ts'
import type { StoredEntry } from '../engine/read/entry.ts'
import { diskNeeded, tiers } from '../engine/read/reader.ts'
import { gapMin } from '../engine/tree/lineage.ts'
import { systemSpace } from '../engine/write/spaces/space-records.ts'
import type { IndexStore, Pair } from '../indexes/local/store.ts'
import { everything } from '../indexes/model/spans.ts'
import { Cursor, type Logged } from './cursor.ts'
import {
  changesSchedule,
  dueOf,
  dueSpan,
  note,
  notePosition,
  notePut,
  positionKey,
  type ScheduleWriter,
  takeDue
} from './expiry-schedule.ts'
import type { History } from './history.ts'

const stepEntries = 100
const stepMs = 3
/** The pause after the logger has caught up, in which further writes and due entries gather. */
const gatherMs = 50
const retryMs = 1000
/** A read at this time also finds the entries that have expired, until compaction removes them. */
const earliestMs = 1

export class ExpiryLogger {
  readonly #history: History
  readonly #store: IndexStore
  /** Whether a space can have a feed. The system space and those of indexes cannot. */
  readonly #isPublic = new Map<number, boolean>()

  constructor(history: History, store: IndexStore) {
    this.#history = history
    this.#store = store
  }

  /** Runs until the database is closed or poisoned. After an error it continues at the stored position. */
  async run(): Promise<void> {
    const { closing, writer, emit } = this.#history.context
    while (!closing.signal.aborted && writer.failure === undefined) {
      try {
        await this.#follow()
      } catch (error) {
        if (closing.signal.aborted) return
        emit('background-error', { what: 'logging expiries', error: toVarveError(error) })
        await sleep(timers, retryMs, closing.signal)
      }
    }
  }

  /** A short run is closing, which has ended `run`: makes the steps that are due. */
  async finish(stepsMax: number): Promise<void> {
    const store = this.#store
    const { time, turn, writer, shortRun } = store.context
    writer.drainSync()
    const { position, start, lacksPuts } = this.#progress()
    if (lacksPuts) return
    const cursor = new Cursor(this.#history, Math.max(position, start))
    try {
      for (let left = stepsMax; left > 0 && shortRun.isFinishing; left--) {
        writer.drainSync()
        const due = store.pageNow({ space: systemSpace, span: dueSpan(time.now()) }, stepEntries)
        if (due.length === 0 && cursor.isAtEnd) return
        await Promise.all(this.#step(cursor, due))
        await turn.spend(stepEntries)
      }
    } finally {
      cursor.close()
    }
  }

  /** `position`: how far the schedule has followed the log, which begins after `start`. */
  #progress(): { position: number; start: number; lacksPuts: boolean } {
    const position = Number(this.#store.entryNow(systemSpace, positionKey)?.value.toString() ?? 0)
    const { start, lineage } = this.#history
    // A restored history begins before the skipped sequences.
    const isCopy = Math.max(start, lineage.fork?.sequence ?? 0) - position >= gapMin
    return { position, start, lacksPuts: isCopy && start > position }
  }

  async #follow(): Promise<never> {
    const store = this.#store
    const { time, turn } = store.context
    const { position, start, lacksPuts } = this.#progress()
    const cursor = new Cursor(this.#history, Math.max(position, start))
    try {
      if (lacksPuts) await this.#noteEntries(position, start)
      for (;;) {
        const nowMs = time.now()
        const due = await store.page({ space: systemSpace, span: dueSpan(nowMs) }, stepEntries)
        store.context.checkOpen()
        await Promise.all(this.#step(cursor, due))
        await (due.length > 0 || !cursor.isAtEnd ? turn.spend(stepEntries) : this.#waitForWork(cursor))
      }
    } finally {
      cursor.close()
    }
  }

  async #waitForWork(cursor: Cursor): Promise<void> {
    const store = this.#store
    const { closing, log, restClock } = this.#history.context
    await sleep(timers, gatherMs, closing.signal)
    store.context.checkOpen()
    if (!cursor.isAtEnd) return
    // The last step may have noted puts that were due already.
    const span = dueSpan(Number.MAX_SAFE_INTEGER)
    const [next] = await store.page({ space: systemSpace, span }, 1)
    store.context.checkOpen()
    if (!cursor.isAtEnd) return
    const dueMs = next === undefined ? Number.POSITIVE_INFINITY : dueOf(bytesOf(next[0]), bytesOf(next[1])).atMs
    await new Promise((wake) => rest(restClock, dueMs, log.changes, wake) ?? wake(true))
    store.context.checkOpen()
  }

  // A copy or a repaired database lacks the log of its original, with the puts that the schedule had not reached yet.
  // So these are looked for among the entries.
  async #noteEntries(position: number, start: number): Promise<void> {
    const store = this.#store
    const { spaces, turn } = store.context
    // The schedule needs a different sequence for each put, but the entries of a bulk load share theirs.
    let assigned = position
    for (const { id: space } of [spaces.default, ...spaces.some(spaces.count)]) {
      const scan = { space, span: everything, values: false, collections: true, timeMs: earliestMs }
      for await (const page of store.pages(scan)) {
        const missed = (await this.#entriesOf(space, page)).filter(
          (one) => one.expiresAt > 0 && one.sequence > position
        )
        const noteAll = (batch: Batch): void => {
          for (const { stored, expiresAt, sequence } of missed)
            notePut(stored, expiresAt, sequence > start ? sequence : ++assigned, writerOf(batch))
        }
        if (missed.length > 0) await store.writeNow(noteAll).done
        await turn.spend(page.length)
      }
    }
    await store.writeNow((batch) => notePosition(start, writerOf(batch))).done
  }

  async #entriesOf(space: number, page: readonly Pair[]): Promise<(StoredEntry & { readonly stored: Buffer })[]> {
    const { context } = this.#store
    const found = []
    for (const [text] of page) {
      const key = bytesOf(text)
      context.checkOpen()
      const cached = context.entries.get(space, key, -1, earliestMs, tiers.noWait, false)
      const entry =
        cached === diskNeeded ? await context.entries.getFromDisk(space, key, -1, earliestMs, false) : cached
      if (entry !== undefined) found.push({ ...entry, stored: storedKey(space, key) })
    }
    return found
  }

  // Brings the schedule up to date, for at most a few milliseconds. An entry may expire only in the same turn in which
  // the schedule has reached the end of the log, because an unread operation may have deleted it.
  #step(cursor: Cursor, due: readonly Pair[]): Promise<void>[] {
    const store = this.#store
    const writes: Promise<void>[] = []
    store.context.writer.drainSync()
    for (const endMs = timers.monotonicMs() + stepMs; !cursor.isAtEnd;) {
      const slice = cursor.take().filter((logged) => this.#concerns(logged))
      if (slice.length > 0) {
        const { isWritten, done } = store.writeNow((batch) => note(slice, writerOf(batch)))
        // If a later call throws, this promise is not awaited.
        done.catch(() => undefined)
        writes.push(done)
        if (!isWritten) return writes
      }
      if (timers.monotonicMs() > endMs && !cursor.isAtEnd) return writes
    }
    if (due.length > 0) writes.push(store.writeNow((batch) => this.#expire(due, batch)).done)
    return writes
  }

  #concerns(logged: Logged): boolean {
    const { operation } = logged
    if (!changesSchedule(logged)) return false
    if (operation.type === 'deleteRange') return true
    const { spaces } = this.#store.context
    const isPublic =
      this.#isPublic.get(operation.space) ??
      [spaces.default, ...spaces.some(spaces.count)].some(({ id }) => id === operation.space)
    this.#isPublic.set(operation.space, isPublic)
    return isPublic
  }

  #expire(page: readonly Pair[], batch: Batch): void {
    const system = writerOf(batch)
    for (const [dueKey, stored] of page) {
      const due = dueOf(bytesOf(dueKey), bytesOf(stored))
      const { latestKey, space, key, atMs } = due
      if (!takeDue(due, this.#store.entryNow(systemSpace, textOf(latestKey))?.value, system)) continue
      if (this.#store.entryNow(space, textOf(key)) === undefined) batch.expire(space, key, atMs)
    }
  }
}

const writerOf = (batch: Batch): ScheduleWriter => ({
  put: (key, value) => batch.put(systemSpace, key, value),
  del: (key) => batch.del(systemSpace, key),
  deleteRange: ({ gte, lt }) => batch.deleteRange(systemSpace, gte, lt)
})
