// Follower: keeps the inspector of a directory up to date, and records its history. It polls once a second while a
// page is open, and otherwise at each step of the history, which also frees the tables that the writer has removed.
import { stat } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { type KeyOption, ReadOnlyInspector } from '../../../../lib/internal/tools.ts'
import { diskSpaceAt } from '../../../base/files/free-bytes.ts'
import type { ServerClock } from '../../../base/net/clock.ts'
import { History } from '../../../core/services/statistics/history.ts'
import { tableBytesOf } from '../../../core/services/statistics/trends.ts'
import { Counts } from './counts.ts'
import { type ShownSpace, spacesOf } from './spaces.ts'

/** A page counts as open for this long after its last call. */
const watchedMs = 5_000
/** A read waits this long for the latest writes. A refresh of a long log takes longer, and the read does without it. */
const freshMs = 250
/** A long refresh is followed by a longer pause, but each step of the history has one. */
const pauseMsMax = 4_000

export class Follower {
  readonly path: string
  readonly history = new History()
  inspector: ReadOnlyInspector
  counts = new Counts()
  /** The time of the last poll that has succeeded. */
  readMs: number
  /** Why the last poll has failed. The inspector keeps its earlier state meanwhile. */
  fault: string | undefined
  freeBytes: number | undefined
  readonly #clock: ServerClock
  readonly #key: KeyOption
  readonly #stopTicks: () => void
  #identity: string
  #isServed = false
  #polling: Promise<void> | undefined
  #pauseMs = 0
  #watchedUntilMs = 0
  #recorded: { readonly atMs: number; readonly sequence: number } | undefined

  private constructor(
    path: string,
    identity: string,
    inspector: ReadOnlyInspector,
    clock: ServerClock,
    key: KeyOption
  ) {
    this.path = path
    this.#key = key
    this.#identity = identity
    this.inspector = inspector
    this.#clock = clock
    this.readMs = clock.dateMs()
    this.#stopTicks = clock.everySecond(() => this.#tick())
  }

  static async open(given: string, clock: ServerClock, key: KeyOption = {}): Promise<Follower> {
    const path = resolve(given)
    const follower = new Follower(path, await identityOf(path), await ReadOnlyInspector.open(path, key), clock, key)
    await follower.#lookAround()
    follower.#count()
    return follower
  }

  get spaces(): ShownSpace[] {
    return spacesOf(this.inspector.database, this.#isServed || this.inspector.member !== undefined)
  }

  /** A page is open. */
  watch(): void {
    this.#watchedUntilMs = this.#clock.monotonicMs() + watchedMs
  }

  async catchUp(): Promise<void> {
    await Promise.race([this.#follow(), sleep(freshMs, undefined, { ref: false })])
  }

  /** Resolves when no poll and no count is running. */
  async idle(): Promise<void> {
    await this.#polling
    await this.counts.idle()
  }

  async close(): Promise<void> {
    this.#stopTicks()
    await this.#polling
    await this.#end(this.inspector, this.counts)
  }

  #tick(): void {
    const nowMs = this.#clock.dateMs()
    if (this.#clock.monotonicMs() < this.#watchedUntilMs || this.history.isDue(nowMs)) void this.#follow()
  }

  #follow(): Promise<void> | undefined {
    if (Math.abs(this.#clock.dateMs() - this.readMs) < this.#pauseMs) return undefined
    this.#polling ??= this.#poll()
      .catch((error: Error) => {
        this.fault = error.message
      })
      .finally(() => {
        this.#polling = undefined
      })
    return this.#polling
  }

  async #poll(): Promise<void> {
    const identity = await identityOf(this.path)
    if (identity !== this.#identity) await this.#reopen(identity)
    const pauseMs = await this.inspector.poll()
    this.#pauseMs = pauseMs > freshMs ? Math.min(pauseMs, pauseMsMax) : 0
    await this.#lookAround()
    this.fault = undefined
    this.readMs = this.#clock.dateMs()
    if (this.history.isDue(this.readMs)) this.#record()
    this.#count()
  }

  /** The path names another database, as after a test run that removes its data and begins again. */
  async #reopen(identity: string): Promise<void> {
    const { inspector, counts } = this
    this.inspector = await ReadOnlyInspector.open(this.path, this.#key)
    this.counts = new Counts()
    this.#identity = identity
    this.#recorded = undefined
    await this.#end(inspector, counts)
  }

  async #end(inspector: ReadOnlyInspector, counts: Counts): Promise<void> {
    await counts.close()
    await inspector.database.close()
  }

  async #lookAround(): Promise<void> {
    this.freeBytes = (await diskSpaceAt(this.path))?.freeBytes
    // Only a running server has this folder.
    this.#isServed ||= (await stat(join(this.path, 'requests')).catch(() => undefined)) !== undefined
  }

  #count(): void {
    const { database } = this.inspector
    const all = [...this.spaces, ...this.inspector.indexes()].map(({ entries }) => entries)
    this.counts.update(database, all, this.#clock.dateMs())
  }

  #record(): void {
    const stats = this.inspector.database.stats()
    const before = this.#recorded
    const now = { atMs: this.readMs, sequence: stats.log.lastSequence }
    const hasRate = before !== undefined && now.atMs > before.atMs && now.sequence >= before.sequence
    this.history.add(now.atMs, {
      writes: hasRate ? (1_000 * (now.sequence - before.sequence)) / (now.atMs - before.atMs) : undefined,
      keys: this.counts.totalOf(this.spaces.map(({ entries }) => entries)).keys,
      tableBytes: tableBytesOf(stats),
      logBytes: this.inspector.logBytes
    })
    this.#recorded = now
  }
}

async function identityOf(path: string): Promise<string> {
  const [directory, file] = await Promise.all(
    [path, join(path, 'IDENTITY')].map((each) => stat(each).catch(() => undefined))
  )
  return `${directory?.ino} ${file?.ino} ${file?.mtimeMs}`
}
