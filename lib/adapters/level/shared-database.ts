// SharedDatabase: the database of a VarveLevel with `multithreading`. The first thread that opens the directory owns it,
// and the others attach. In Level any thread may close first. So when the owner closes or ends, the others open the
// directory again in the same way, and repeat their unanswered calls in order. The owner has written none of these,
// unless its thread was terminated.

import { sleep } from '../../base/clock.ts'
import { keepAliveTimers, timers } from '../../base/timers.ts'
import { type Database, type ErrorCode, type OpenOptions, open, VarveError } from '../../index.ts'
import { settingsOf } from '../../options/options.ts'
import type { Inner } from './iterators.ts'
import type { Data } from './options.ts'

type Db = Database<Data, Data>

interface Call {
  readonly work: (database: Db) => Promise<unknown>
  readonly resolve: (result: unknown) => void
  readonly reject: (error: unknown) => void
}

interface Opened {
  readonly database: Db
  readonly isOwner: boolean
}

export class SharedDatabase {
  readonly #options: OpenOptions
  #opened: Opened
  /** The unanswered calls of an attached thread, the oldest first, each with the promise of its answer. */
  readonly #calls = new Map<Call, Promise<unknown>>()
  /** The calls that were given to the current database and have not ended there. */
  readonly #running = new Set<Promise<void>>()
  /** Set while the directory is opened again. It never rejects. */
  #reopening: Promise<void> | undefined
  /** Whether the directory could not be opened again. The next call makes another attempt. */
  #hasFailed = false
  #isClosed = false

  static async open(path: string, options: OpenOptions): Promise<SharedDatabase> {
    return new SharedDatabase(await ownOrAttach(path, options), options)
  }

  private constructor(opened: Opened, options: OpenOptions) {
    this.#options = { ...options, createIfMissing: false, errorIfExists: false }
    this.#opened = opened
    this.#watch()
  }

  /** It is closed while the owner changes. */
  get database(): Db {
    return this.#opened.database
  }

  /**
   * Calls `work` at once if possible, and again with the next database if it rejects with VARVE_CLOSED.
   * REQUIRES: `work` uses no snapshot or iterator of an earlier database.
   */
  run<Result>(work: (database: Db) => Promise<Result>): Promise<Result> {
    if (this.#hasFailed && this.#isClosed) return work(this.database)
    if (this.#hasFailed) this.#reopen(this.database)
    if (this.#opened.isOwner && this.#reopening === undefined) return work(this.database)
    const call = { work } as Call
    const answer = new Promise<Result>((resolve, reject) => Object.assign(call, { resolve, reject }))
    this.#calls.set(call, answer)
    if (this.#reopening === undefined) this.#begin(call)
    return answer
  }

  /** An iterator that begins again with the next database as long as it has returned nothing. */
  iterator(create: (database: Db) => Inner): Inner {
    let made: { readonly database: Db; readonly inner: Inner } | undefined
    let target: Data | undefined
    let hasRead = false
    const innerOf = (database: Db): Inner => {
      if (made?.database === database) return made.inner
      made = { database, inner: create(database) }
      if (target !== undefined) made.inner.seek(target)
      return made.inner
    }
    const read = async <Result>(call: (inner: Inner) => Promise<Result>): Promise<Result> => {
      const result = await (made && hasRead ? call(made.inner) : this.run((database) => call(innerOf(database))))
      hasRead = true
      return result
    }
    if (isOpen(this.database)) innerOf(this.database)
    return {
      next: () => read((inner) => inner.next()),
      nextv: (count) => read((inner) => inner.nextv(count)),
      all: () => read((inner) => inner.all()),
      seek: (key: Data) => {
        target = key
        if (made !== undefined && isOpen(made.database)) made.inner.seek(key)
      },
      close: async () => made?.inner.close()
    }
  }

  /** Waits for the unanswered calls first. */
  async close(): Promise<void> {
    await Promise.allSettled(this.#calls.values())
    this.#isClosed = true
    await this.#reopening
    await this.database.close()
  }

  #begin(call: Call): void {
    const running = this.#attempt(call).then(() => void this.#running.delete(running))
    this.#running.add(running)
  }

  async #attempt(call: Call): Promise<void> {
    const { database, isOwner } = this.#opened
    try {
      call.resolve(await call.work(database))
    } catch (error) {
      if (!isOwner && hasCode(error, 'VARVE_CLOSED')) return this.#reopen(database)
      call.reject(error)
    }
    this.#calls.delete(call)
  }

  #watch(): void {
    const { database } = this
    if (isOpen(database)) database.on('owner-closed', () => this.#reopen(database))
    else this.#reopen(database)
  }

  #reopen(closed: Db): void {
    if (closed === this.database && !this.#isClosed) this.#reopening ??= this.#replace(closed)
  }

  async #replace(closed: Db): Promise<void> {
    try {
      if (!this.#hasFailed) await closed.close()
      // The last answers of the owner have to reach their callers, so that only unanswered calls are repeated.
      await Promise.all(this.#running)
      this.#opened = await ownOrAttach(closed.path, this.#options)
    } catch (error) {
      this.#hasFailed = true
      this.#reopening = undefined
      for (const call of this.#calls.keys()) call.reject(error)
      this.#calls.clear()
      return
    }
    this.#hasFailed = false
    this.#reopening = undefined
    for (const call of this.#calls.keys()) this.#begin(call)
    this.#watch()
  }
}

const hasCode = (error: unknown, code: ErrorCode): error is VarveError =>
  error instanceof VarveError && error.code === code

function isOpen(database: Db): boolean {
  try {
    database.snapshot().close()
    return true
  } catch {
    return false
  }
}

const pauseMs = 5
const waitMsMax = 30_000

// A thread that is opening or closing the database has the lock, but accepts no other thread. So this function waits
// for it, and for another process only as long as `lockTimeoutMs` says.
async function ownOrAttach(path: string, options: OpenOptions): Promise<Opened> {
  const { lockTimeoutMs } = settingsOf(options)
  const mayAttach = !options.readOnly && !options.errorIfExists
  for (let held: { holder: number; sinceMs: number } | undefined; ;) {
    const locked = await open(path, mayAttach ? { ...options, lockTimeoutMs: 0 } : options).catch((error: unknown) => {
      if (hasCode(error, 'VARVE_LOCKED') && mayAttach) return error
      throw error
    })
    if (!(locked instanceof VarveError)) return { database: locked as Db, isOwner: true }
    try {
      return { database: (await open(path, { ...options, attach: true })) as Db, isOwner: false }
    } catch (error) {
      if (!hasCode(error, 'VARVE_NOT_FOUND') && !hasCode(error, 'VARVE_CLOSED')) throw error
    }
    const holder = Number(/, by process (\d+) /.exec(locked.message)?.[1] ?? process.pid)
    if (holder !== held?.holder) held = { holder, sinceMs: timers.monotonicMs() }
    const limitMs = Math.max(lockTimeoutMs, holder === process.pid ? waitMsMax : 0)
    if (timers.monotonicMs() - held.sinceMs >= limitMs) throw locked
    await sleep(keepAliveTimers, pauseMs)
  }
}
