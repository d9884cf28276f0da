// ChangeLog: the changes of the numbered databases, read from the log of the engine. Members of a cluster apply the same
// log, so a change has the same sequence on all of them.

import { VarveError } from '../../../lib/index.ts'
import { keyAfter, type ResumePoint } from '../../../lib/internal/base.ts'
import {
  type ChangePage,
  ChangePages,
  type Dispatcher,
  type History,
  type PageRequest,
  systemSpace,
  timers,
  type WatchedSpace
} from '../../../lib/internal/store.ts'
import { moveMarkerKey } from '../../base/topology/shards/moves.ts'

export type { ChangePage }

/**
 * A sequence of this history, which only the log gives out. It may lie after the end of the log, as when a snapshot has
 * replaced the tables of a member. The pages are then empty until the log has reached it.
 */
export type Position = number & { readonly isOfHistory: true }

export interface ChangeLogContext {
  readonly history: History
  readonly dispatcher: Dispatcher
  readonly databases: {
    storedIdOf(database: number): number | undefined
    swapSequenceOf(database: number): Promise<number>
  }
  /** Resolves when every write that was acknowledged before the call is applied here. */
  readonly refresh: () => Promise<unknown> | undefined
}

export interface ChangesRequest {
  readonly database: number
  readonly range: { readonly gte?: Uint8Array; readonly lt?: Uint8Array }
  readonly countMax: number
  /** The pages also have a marker (`MoveMarker`) where slots leave or enter this shard. */
  readonly withMoves?: boolean
}

const markerKey = Buffer.from(moveMarkerKey)

export class ChangeLog {
  readonly #context: ChangeLogContext
  readonly #pages: ChangePages
  /** By the numbers of the databases. */
  readonly #spaces = new Map<number, WatchedSpace>()
  readonly #markerSpace: WatchedSpace = { id: systemSpace }

  constructor(context: ChangeLogContext) {
    this.#context = context
    this.#pages = new ChangePages(context.history)
  }

  /** A sequence that includes every write that was acknowledged before the call. */
  async now(): Promise<number> {
    await this.#context.refresh()
    return this.#context.history.end.sequence
  }

  /**
   * The sequence after which a reader continues. After START, the log has every change of the database. Rejects with
   * VARVE_HISTORY_GONE if the point is of another history.
   */
  async positionOf(since: ResumePoint | 'START' | 'NOW', database: number, now: number): Promise<Position> {
    const { history, databases } = this.#context
    if (since !== 'START') return (since === 'NOW' ? now : history.sequenceOf(since, now)) as Position
    const swap = await databases.swapSequenceOf(database)
    return history.context.writer.whenFree(() => Math.max(swap, history.start) as Position)
  }

  tokenAt(sequence: number): string {
    return this.#context.history.tokenAt(sequence)
  }

  /** Rejects with VARVE_HISTORY_GONE. */
  async page(since: Position, { database, range, countMax, withMoves }: ChangesRequest): Promise<ChangePage> {
    const space = (): number | undefined => this.#context.databases.storedIdOf(database)
    const request = { since, space, bounds: boundsOf(range), countMax, markerKey: withMoves ? markerKey : undefined }
    const page = await this.#pages.read(request).catch((error: unknown) => {
      if (!(error instanceof VarveError && error.code === 'VARVE_HISTORY_GONE')) throw error
      const causes = 'storage.history is too small, or the data was restored, repaired or recovered since.'
      throw gone(`The changes after sequence ${since} have left the log: ${causes}`)
    })
    await this.#checkNotSwapped(database, since)
    return page
  }

  async #checkNotSwapped(database: number, since: number): Promise<void> {
    const swap = await this.#context.databases.swapSequenceOf(database)
    if (swap > since) throw gone(`SWAPDB has replaced all entries of this database at sequence ${swap}.`)
  }

  /**
   * Resolves when there may be a change for the request after an empty page, or else after `ms`. The result is the
   * `since` of the next page. Writes to other keys do not end the wait. Other work runs in between.
   */
  async wait({ position, isLast }: ChangePage, request: ChangesRequest, ms: number): Promise<Position> {
    const next = isLast && ms > 0 ? await this.#watch(position, request, ms) : position
    await new Promise(setImmediate)
    return next as Position
  }

  async #watch(since: number, request: ChangesRequest, ms: number): Promise<number> {
    const { dispatcher, history } = this.#context
    const { promise: woken, resolve: wake } = Promise.withResolvers<void>()
    let endedAt = Number.POSITIVE_INFINITY
    const onEnded = ({ sequence }: { readonly sequence: number }): void => {
      endedAt = Math.min(endedAt, sequence)
      wake()
    }
    const subscribe = (space: WatchedSpace, range: ChangesRequest['range']) =>
      dispatcher.subscribe(
        { space, bounds: boundsOf(range), onReady: wake, onEnded },
        { sequence: since, lineage: history.lineage }
      )
    const subscription = subscribe(this.#spaceOf(request.database), request.range)
    const all = [subscription]
    if (request.withMoves === true) all.push(subscribe(this.#markerSpace, { gte: markerKey, lt: keyAfter(markerKey) }))
    const cancelTimer = timers.after(ms, wake, true)
    try {
      let position = since
      // The dispatcher may have read further than the page.
      while (position < subscription.after) {
        const page = await this.page(position as Position, request)
        if (page.changes.length > 0) return position
        position = page.position
      }
      await woken
      await dispatcher.sync()
      const reached = Math.min(endedAt, ...all.map((one) => dispatcher.positionOf(one).sequence))
      await this.#checkNotSwapped(request.database, since)
      if (reached <= position) return position
      this.#pages.leave(position)
      return reached
    } finally {
      cancelTimer()
      for (const one of all) dispatcher.unsubscribe(one)
    }
  }

  // An object stands for one space. After a swap the database gets another one.
  #spaceOf(database: number): WatchedSpace {
    const { databases } = this.#context
    const known = this.#spaces.get(database)
    let id = databases.storedIdOf(database)
    if (known !== undefined && known.id === id) return known
    const space = {
      get id(): number | undefined {
        id ??= databases.storedIdOf(database)
        return id
      }
    }
    this.#spaces.set(database, space)
    return space
  }
}

const boundsOf = (range: ChangesRequest['range']): PageRequest['bounds'] => ({
  start: range.gte ?? null,
  end: range.lt ?? null
})

const gone = (cause: string): VarveError =>
  new VarveError('VARVE_HISTORY_GONE', `${cause} Begin a feed from now, and copy the entries again.`)
