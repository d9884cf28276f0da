// Restores a moment of an archive: the newest base before it, and the whole records from there on.

import { types } from 'node:util'
import { invalid, isCorruption, VarveError } from '../../../base/errors.ts'
import { bytesOf, emptyVersion, type Version } from '../../../engine/tree/version.ts'
import { type Cancellation, type CopyOptions, Progress } from '../../copies/cancellation.ts'
import { type Catalogue, narrowed, openCatalogue } from '../../copies/catalogue.ts'
import type { Keyring } from '../../copies/keyring.ts'
import { attemptsMax, prunedMeanwhile, type Restored, type RestoreOptions } from '../../copies/restore.ts'
import { RestoredTables } from '../../copies/restored-tables.ts'
import type { Target } from '../../copies/target.ts'
import type { Archive } from '../archive.ts'
import type { RestoredHistory } from '../history/history.ts'
import { bytesOfObjects, type ListedObject } from '../log/chain.ts'
import { clockOf, type Link } from '../log/log-object.ts'
import { emptyBase } from './base-reader.ts'
import { type ReplayContext, replay } from './replay.ts'
import { type Moment, type Route, routeTo } from './spans.ts'

/** Without a zone, the moment would depend on the machine. */
const timePattern = /^(\d{4}-\d\d-\d\d)[T ]\d\d:\d\d(:\d\d(\.\d+)?)?(Z|[+-]\d\d:?\d\d)$/i

function timeMsOf(time: unknown): number {
  if (typeof time === 'number' || types.isDate(time)) return new Date(time).getTime()
  const [text, day = ''] = (typeof time === 'string' && timePattern.exec(time.trim())) || []
  // Date.parse takes February 30 for a day in March.
  return text !== undefined && new Date(day).toJSON()?.startsWith(day) ? Date.parse(text) : Number.NaN
}

export function momentOf({ time, sequence, backup }: RestoreOptions): Moment {
  if ([time, sequence, backup].filter((given) => given !== undefined).length > 1) {
    throw invalid('restore takes only one of time, sequence and backup.')
  }
  if (sequence !== undefined) {
    if (Number.isSafeInteger(sequence) && sequence >= 0) return { sequence }
    throw invalid(`sequence must be a whole number from 0, not ${String(sequence)}.`)
  }
  if (time === undefined) return {}
  const timeMs = timeMsOf(time)
  if (timeMs >= 0) return { timeMs }
  throw invalid(
    `time must be a Date, milliseconds since 1970, or a text like 2026-01-31T12:00:00Z, not ${String(time)}.`
  )
}

export interface RestorationContext extends Pick<ReplayContext, 'moment' | 'random'> {
  readonly archive: Archive
  readonly keyring: Keyring
  readonly target: Pick<Target, 'disk' | 'directory' | 'pathOf'>
  readonly cancellation: Cancellation
  readonly onProgress: CopyOptions['onProgress']
  readonly history?: RestoredHistory
  /** A stored key. The result is valid only for that key. */
  readonly onlyKey?: Buffer | undefined
}

/** The whole catalogue of a route's base. The empty database with which a log may begin needs no key. */
export const baseOf = ({ base }: Route, { repository }: Archive, keyring: Keyring): Catalogue =>
  base === emptyBase ? base : openCatalogue(base, keyring, repository.place)

/** Fills a directory with the tables of a moment. The caller makes it a database, or removes its files. */
export class Restoration {
  readonly #context: RestorationContext
  readonly #tables: RestoredTables
  #doneBytes = 0
  #route: Route
  #version = emptyVersion

  constructor(context: RestorationContext, route: Route) {
    this.#context = context
    this.#tables = new RestoredTables(context.archive.repository, context.target, context.cancellation)
    this.#route = route
  }

  get version(): Version {
    return this.#version
  }

  /** The last log object of the route. */
  get lastNumber(): number {
    return this.#route.lastNumber
  }

  get result(): Restored {
    const { base, span } = this.#route
    const tables = this.#version.levels.flat()
    const { sequence, timeMs } = this.#version.flushed
    const reached = { sequence, timeMs: this.#route.timeMs ?? Math.max(timeMs, span.first.timeMs), series: span.series }
    return { id: base.id, tables: tables.length, bytes: bytesOf(tables), ...reached }
  }

  /** If the base is pruned meanwhile, it goes on with a later one, and keeps the tables that both have. */
  async load(): Promise<void> {
    for (let attempt = 0; attempt < attemptsMax; attempt++) {
      try {
        return await this.#loadRoute()
      } catch (error) {
        await this.#reroute(error)
      }
    }
    const advice = 'Keep its moments for longer than a restore takes, or stop its writer.'
    throw prunedMeanwhile(this.#context.archive.repository.place, 'Each base backup', advice)
  }

  // Rejects with the error, unless it comes from a base that is not needed any more.
  async #reroute(error: unknown): Promise<void> {
    const { archive, moment } = this.#context
    if (!isCorruption(error)) throw error
    const route = await routeTo(archive, moment).catch((cause: unknown) => {
      if (!(cause instanceof VarveError && cause.code === 'VARVE_NOT_FOUND')) throw cause
      throw prunedMeanwhile(archive.repository.place, 'The moment', cause.message)
    })
    if (route.base.id === this.#route.base.id) throw error
    this.#route = route
  }

  async #loadRoute(): Promise<void> {
    const { archive, history, onlyKey, keyring } = this.#context
    const base = narrowed(baseOf(this.#route, archive, keyring), onlyKey)
    const lacking = this.#tables.lacking(base)
    const listed = await archive.chain.listExpected(Math.max(1, base.id), this.lastNumber)
    await this.#withProgress(bytesOf(lacking.map(({ table }) => table)) + bytesOfObjects(listed), async (progress) => {
      await this.#tables.load(base, progress)
      await history?.begin({ ...this.#route, base })
      await this.#replay(base, listed, progress)
    })
  }

  /** Adds what the writer has uploaded since, and resolves to the last log object. REQUIRES: the newest moment is loaded. */
  async catchUp(): Promise<Link> {
    const { archive } = this.#context
    const { chain } = archive
    const id = this.lastNumber
    const tail = await chain.readLast((await chain.findEnd(id)).number)
    if (tail.number === id) return tail
    if (tail.basesFrom > id || tail.number < id) this.#route = await routeTo(archive, {})
    else {
      const { levels, ...state } = this.#version
      const tables = levels.flatMap((files, level) => files.map((table) => ({ level, table, checksum: 0 })))
      const listed = await chain.listExpected(id, tail.number)
      try {
        const base = { ...this.#route.base, ...state, id, tables }
        await this.#withProgress(bytesOfObjects(listed), (progress) => this.#replay(base, listed, progress))
        this.#route = { ...this.#route, lastNumber: tail.number, timeMs: clockOf(tail).lastMs }
        return tail
      } catch (error) {
        await this.#reroute(error)
      }
    }
    await this.load()
    return chain.readLast(this.lastNumber)
  }

  async #replay(base: Catalogue, listed: readonly ListedObject[], progress: Progress): Promise<void> {
    const { archive, history } = this.#context
    const context = { ...this.#context, chain: archive.chain, route: { ...this.#route, base }, progress }
    this.#version = await replay({ ...context, onObject: (object) => history?.add(object) }, listed)
  }

  // Further work raises the total, so the count of bytes never goes back.
  async #withProgress(bytes: number, work: (progress: Progress) => Promise<void>): Promise<void> {
    const before = this.#doneBytes
    const onProgress = (done: number): void => {
      this.#doneBytes = before + done
      this.#context.onProgress?.(before + done, before + bytes)
    }
    await work(new Progress(bytes, { onProgress }))
    onProgress(bytes)
    this.#context.cancellation.check()
  }
}
