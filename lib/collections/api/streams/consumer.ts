// Consumer: the public class of a consumer in a group.
import type { CollectionWaitOptions, CollectionWriteOptions, Flags } from '../backend.ts'
import type { CollectionIterator } from '../handle.ts'
import { Undecoded } from '../undecoded.ts'
import { type FollowOptions, following } from './following.ts'
import { beforeAll, bytesOfRow, pendingAdvice, type StreamEntry, type StreamHandle } from './handle.ts'
import type { Row, StreamArguments } from './requests.ts'

/** Options of `read` of a consumer. */
export interface ConsumerReadOptions extends CollectionWaitOptions {
  /** The most entries to take. Default: 100. */
  readonly limit?: number | undefined
}

/** Options of `readPending`. */
export interface ReadPendingOptions extends CollectionWriteOptions {
  /** Only the entries after this id. */
  readonly after?: string | undefined
  /** The most entries to return. Default: 100. */
  readonly limit?: number | undefined
}

/** Options of `claim`. */
export interface ClaimOptions extends CollectionWriteOptions {
  /** Only the entries whose last delivery is at least so long ago. So of two consumers that try, one gets an entry. */
  readonly idleMs?: number | undefined
}

/** Options of `claimIdle`. */
export interface ClaimIdleOptions extends CollectionWriteOptions {
  /** The time since its last delivery after which an entry is taken over. */
  readonly idleMs: number
  /** The most entries to take. Default: 100. */
  readonly limit?: number | undefined
}

/** Options of `follow` of a consumer. */
export interface ConsumerFollowOptions extends FollowOptions {
  /** Also takes over the entries of the group that have been pending for so long. Default: never. */
  readonly claimIdleMs?: number | undefined
  /** How many entries it takes at once. They are pending from then on. Default: 1. */
  readonly prefetch?: number | undefined
}

/** Some entries, and the id after which to go on; undefined at the end. */
interface Page {
  readonly rows: readonly Row[]
  readonly after: string | undefined
}

/** The shortest pause between two searches for idle entries. */
const claimPauseMsMin = 10

/**
 * A reader in a consumer group. What it gets stays pending under its name until the group's `acknowledge`. Give each loop
 * a name of its own, and the same name after a restart.
 */
export class Consumer<Fields extends object = Record<string, string>> {
  readonly name: string
  readonly #handle: StreamHandle<Fields>
  readonly #group: string

  /** @internal */
  constructor(handle: StreamHandle<Fields>, group: string, name: string) {
    this.#handle = handle
    this.#group = group
    this.name = name
  }

  /** Takes entries that the group has not delivered yet. If there are none, it waits `waitMs` for some. */
  async read(options?: ConsumerReadOptions): Promise<StreamEntry<Fields>[]> {
    return this.#handle.takenEntriesOf(await this.#takeNew(this.#handle.limit(options?.limit), options))
  }

  /** Delivers the entries again that this consumer has got and that are not acknowledged. */
  async readPending(options: ReadPendingOptions = {}): Promise<StreamEntry<Fields>[]> {
    const handle = this.#handle
    handle.checkWrite(options, ['after', 'limit'])
    const { after = beforeAll, limit, ...call } = options
    return this.#gather(handle.id(after, 'after'), limit, (from, count) => this.#ownPage(from, count, call))
  }

  /** Takes over pending entries from any consumer of the group. Resolves to those that it got. */
  async claim(ids: Iterable<string>, options?: ClaimOptions): Promise<StreamEntry<Fields>[]> {
    const handle = this.#handle
    const flags = this.#with({ idleMs: handle.calls.count(options?.idleMs ?? 0, 'idleMs') })
    return handle.takenEntriesOf(await handle.calls.write('claim', handle.ids(ids), options, flags, ['idleMs']))
  }

  /** Takes over the oldest entries of the group that have been pending for `idleMs`, and resolves to them. */
  async claimIdle(options: ClaimIdleOptions): Promise<StreamEntry<Fields>[]> {
    this.#handle.checkWrite(options, ['idleMs', 'limit'])
    const { idleMs, limit, ...call } = options
    this.#handle.calls.count(idleMs, 'idleMs')
    return this.#gather(beforeAll, limit, (from, count) => this.#idlePage(from, count, idleMs, call))
  }

  /**
   * Iterates over the pending entries of this consumer, and then over new entries, until the loop is left. It
   * acknowledges nothing. Not in a transaction.
   *
   * An entry that cannot be decoded ends it with an error, after the others that it has taken. If that entry was
   * pending already, the error comes only when no new entry is left, so that a restarted loop makes progress.
   */
  follow(options: ConsumerFollowOptions = {}): CollectionIterator<StreamEntry<Fields>> {
    const handle = this.#handle
    handle.checkFollow(options, ['claimIdleMs', 'prefetch'])
    const { claimIdleMs, prefetch = 1 } = options
    if (claimIdleMs !== undefined) handle.calls.count(claimIdleMs, 'claimIdleMs')
    const limit = handle.limit(prefetch, 'prefetch')
    const undecoded = new Undecoded()
    const ids = new Set<string>()
    const setAside = (row: Row, error: unknown): void => {
      if (ids.size < ids.add(row[0]).size) undecoded.add(bytesOfRow(row), error)
    }
    return following(handle, options, (signal) => this.#pages(limit, claimIdleMs, undecoded, signal), setAside)
  }

  [Symbol.asyncIterator](): CollectionIterator<StreamEntry<Fields>> {
    return this.follow()
  }

  /** Removes the consumer from its group. Its pending entries are never delivered again. Resolves to their number. */
  async delete(options?: CollectionWriteOptions): Promise<number> {
    return this.#handle.calls.write('deleteConsumer', [], options, this.#with({}))
  }

  async *#pages(
    limit: number,
    idleMs: number | undefined,
    undecoded: Undecoded,
    signal: AbortSignal
  ): AsyncGenerator<readonly Row[], never> {
    const { backend } = this.#handle.calls.place
    /** Where the searches for its own pending entries and for idle ones go on; undefined if they have ended. */
    let own: string | undefined = beforeAll
    let idle: string | undefined = idleMs === undefined ? undefined : beforeAll
    let claimAtMs = Number.POSITIVE_INFINITY
    let lastId = beforeAll
    for (;;) {
      let rows: readonly Row[] = []
      let areNew = false
      const failures = undecoded.elements.length
      try {
        if (own !== undefined && !signal.aborted) {
          ;({ rows, after: own } = await this.#ownPage(own, limit, {}))
          lastId = rows.at(-1)?.[0] ?? lastId
        } else if (idle !== undefined && idleMs !== undefined && !signal.aborted) {
          ;({ rows, after: idle } = await this.#idlePage(idle, limit, idleMs, {}))
          claimAtMs = backend.monotonicMs() + Math.max(claimPauseMsMin, idleMs / 2)
        } else {
          const waitMs = failures > 0 ? 0 : Math.max(1, claimAtMs - backend.monotonicMs())
          rows = (await this.#takeNew(limit, { waitMs, signal })) ?? []
          areNew = true
          lastId = rows.at(-1)?.[0] ?? lastId
          if (backend.monotonicMs() >= claimAtMs) idle = beforeAll
        }
      } catch (error) {
        const pause = backend.outlastPause?.(error, signal)
        if (pause !== undefined) await pause
        else if (signal.aborted || own !== undefined || backend.isReplyLost?.(error) !== true) throw error
        // What the lost reply held is pending for this consumer.
        own ??= lastId
      }
      yield rows
      const isIdle = failures > 0 && rows.length === 0
      if (areNew && (isIdle || undecoded.elements.length > failures)) throw undecoded.errorWith([], pendingAdvice)
    }
  }

  #takeNew(limit: number, options: CollectionWaitOptions | undefined): Promise<readonly Row[] | undefined> {
    return this.#handle.calls.wait('deliver', [], options, this.#with({ limit }), ['limit'])
  }

  /** It acknowledges the entries that were deleted from the stream, as a claim does. */
  async #ownPage(after: string, limit: number, options: CollectionWriteOptions): Promise<Page> {
    const handle = this.#handle
    const all = await handle.calls.write('deliver', [], options, this.#with({ after, limit }))
    const gone = all.filter(([, fields]) => fields.length === 0).map(([id]) => id)
    if (gone.length > 0) await handle.calls.write('acknowledge', handle.ids(gone), options, this.#with({}))
    return { rows: all.filter(([, fields]) => fields.length > 0), after: all[limit - 1]?.[0] }
  }

  /** The search only reads, so a group without idle entries costs no write. */
  async #idlePage(after: string, limit: number, idleMs: number, options: CollectionWriteOptions): Promise<Page> {
    const handle = this.#handle
    const { sync: _, ...forRead } = options
    const stream = { group: this.#group, idleMs, ...handle.range({ gt: after, limit }) }
    const ids = (await handle.calls.read('pending', [], forRead, { stream })).map(({ id }) => id)
    const rows =
      ids.length === 0 ? [] : await handle.calls.write('claim', handle.ids(ids), options, this.#with({ idleMs }))
    return { rows, after: ids[limit - 1] }
  }

  /** Reads pages until it has `limit` entries, because deleted entries and other consumers shorten a page. */
  async #gather(
    start: string,
    given: number | undefined,
    pageAfter: (after: string, limit: number) => Promise<Page>
  ): Promise<StreamEntry<Fields>[]> {
    const limit = this.#handle.limit(given)
    let rows: readonly Row[] = []
    for (let after: string | undefined = start; after !== undefined && rows.length < limit;) {
      const page: Page = await pageAfter(after, limit - rows.length)
      rows = rows.concat(page.rows)
      after = page.after
    }
    return this.#handle.takenEntriesOf(rows)
  }

  #with(more: StreamArguments): Flags {
    return { stream: { group: this.#group, consumer: this.name, ...more } }
  }
}
