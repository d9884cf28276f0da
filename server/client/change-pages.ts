// ChangePages: asks one group for pages of changes (CHANGES), on a connection of its own because the server holds the
// request until there is a change. After a long page it asks for the next one at once, so that the server reads it while
// the program handles the changes.
import { encodeToken, onAbort, type ResumePoint } from '../../lib/internal/base.ts'
import type { ReplyValue } from '../base/protocol/resp-replies.ts'
import { encodeRequest, type RequestArgument } from '../base/protocol/resp-requests.ts'
import { listOf, numberOf } from './answers.ts'
import { nextTick } from './clock.ts'
import type { Target } from './endpoints.ts'
import { type ClientError, isTransient } from './errors.ts'
import type { Settings } from './options.ts'
import { Pool } from './pool.ts'

export interface FeedRequest {
  readonly range: readonly RequestArgument[]
  /** The options of CHANGES that select what a reply has, such as WITHTOKENS. */
  readonly replyOptions: readonly RequestArgument[]
  readonly follows: boolean
  /** Ends the feed, and closes its connections. */
  readonly signal: AbortSignal
}

/** How long a server holds a request. A server that stops waits for its reply. */
const blockMsMax = 500
/** The first page has at most this many changes, so that they arrive early. A page with more counts as long. */
const shortCount = 64

const hasChanges = (page: ReplyValue, countMin: number): boolean =>
  Array.isArray(page) && Array.isArray(page[1]) && page[1].length >= countMin

export class ChangePages {
  readonly #settings: Settings
  readonly #request: FeedRequest
  #pool: Pool | undefined
  #hasRead = false
  /** The page that was asked for ahead; null if that has failed. */
  #ahead: { readonly since: string; readonly page: Promise<ReplyValue> } | undefined

  constructor(settings: Settings, request: FeedRequest) {
    this.#settings = { ...settings, poolSize: 1 }
    this.#request = request
    onAbort(request.signal, () => this.close())
  }

  /** Without a point, it reads from the oldest change that is kept. With `isBrief`, it hardly waits for a new one. */
  async read(point: ResumePoint | number | undefined, isBrief = false): Promise<ReplyValue> {
    const since = typeof point === 'object' ? encodeToken(point) : (point ?? 'START')
    const startMs = this.#settings.environment.monotonicMs()
    const early = this.#ahead?.since === since ? await this.#ahead.page : null
    this.#ahead = undefined
    // That request may be old, so neither its failure nor a lack of changes says anything.
    const page = hasChanges(early, 1) ? early : await this.#ask(since, isBrief, early === null ? startMs : undefined)
    this.#hasRead = true
    if (hasChanges(page, shortCount + 1)) await this.#askAhead(String(listOf(page)[2]))
    return page
  }

  /** The request is sent in the next tick, which would otherwise come after the program's loop over the changes. */
  #askAhead(since: string): Promise<void> {
    this.#ahead = { since, page: this.#ask(since, true).catch(() => null) }
    return new Promise((resolve) => nextTick(resolve))
  }

  /** `silentSinceMs`: the time from which the feed has waited for a server. */
  async #ask(since: string | number, isBrief: boolean, silentSinceMs?: number): Promise<ReplyValue> {
    const { signal, range, replyOptions, follows } = this.#request
    const { timeoutMs, silenceMs, targets, environment } = this.#settings
    const block = follows ? ['BLOCK', Math.ceil(Math.min(isBrief ? 1 : blockMsMax, timeoutMs / 4, silenceMs / 4))] : []
    const count = this.#hasRead ? [] : ['COUNT', shortCount]
    const request = encodeRequest(['CHANGES', 'SINCE', since, ...range, ...count, ...block, ...replyOptions])
    const endMs = (silentSinceMs ?? environment.monotonicMs()) + timeoutMs
    const first = since === 'START' && targets.length > 1 ? await this.#withLongestHistory() : undefined
    for (let refusals = 0; ;) {
      signal.throwIfAborted()
      this.#pool ??= first === undefined ? Pool.forReads(this.#settings) : Pool.inBackground(this.#settings, first)
      try {
        const leftMs = Math.max(1, Math.ceil(endMs - environment.monotonicMs()))
        return await this.#pool.submit(request, true, { signal, timeoutMs: leftMs })
      } catch (caught) {
        const error = caught as ClientError
        if (error.reply === 'CROSSSLOT') throw error
        const isRetryable = error.code === 'UNREACHABLE' || isTransient(error)
        // Another member may have a longer history, or a later version of varve.
        const asksOthers = !isRetryable && error.reply !== undefined && ++refusals < targets.length
        if (!(isRetryable || asksOthers) || environment.monotonicMs() >= endMs) throw error
        this.#pool.tryNextMember()
      }
    }
  }

  /**
   * The index of the member that keeps the oldest change; undefined if those that answer do not differ. A member that
   * has received a snapshot lacks the changes before it.
   */
  async #withLongestHistory(): Promise<number | undefined> {
    const asking = this.#settings.targets.map((target) => this.#oldestSequenceAt(target).catch(() => undefined))
    const sequences = await Promise.all(asking)
    const known = new Set(sequences.filter((sequence) => sequence !== undefined))
    return known.size > 1 ? sequences.indexOf(Math.min(...known)) : undefined
  }

  /** Infinity if the member keeps no change of the range. A silent member takes at most half of the feed's timeout. */
  async #oldestSequenceAt(target: Target): Promise<number> {
    const { signal, range, replyOptions } = this.#request
    const { shard: _, ...settings } = this.#settings
    const timeoutMs = Math.ceil(Math.min(settings.connectTimeoutMs, settings.timeoutMs / 4))
    const pool = await Pool.open({ ...settings, targets: [target], timeoutMs, connectTimeoutMs: timeoutMs })
    try {
      const request = encodeRequest(['CHANGES', 'SINCE', 'START', ...range, 'COUNT', 1, ...replyOptions])
      const [change] = listOf(listOf(await pool.submit(request, true, { signal }))[1])
      return change === undefined ? Number.POSITIVE_INFINITY : numberOf(listOf(change)[1])
    } finally {
      void pool.close()
    }
  }

  close(): void {
    void this.#pool?.close()
  }
}
