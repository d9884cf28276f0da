// ChangeFeed: the object that `client.changes` returns. It reads the pages of one group, or the merged feed of all
// shards.
import {
  barePoint,
  closingIterator,
  encodeToken,
  type ResumePoint,
  resumePointOf,
  unnamed
} from '../../lib/internal/base.ts'
import type { ReplyValue } from '../base/protocol/resp-replies.ts'
import { bytesOrNone, listOf, numberOf } from './answers.ts'
import { ChangePages, type FeedRequest } from './change-pages.ts'
import { decodeKey, decodeValue, type KeyEncoding, type ValueEncoding } from './encoding.ts'
import { ClientError, invalid, isTransient } from './errors.ts'
import { checkEncodings, type Settings, time } from './options.ts'
import { boundsOf, type RangeOptions, rangeOf } from './ranges.ts'
import type { Router } from './router.ts'
import { MergedFeed } from './shards/merged-feed.ts'

/** One change of the server's data. */
export type Change<Key = string, Value = string> = {
  /**
   * Pass it as `since` to continue after this change, at any member of the cluster. With shards, use the feed's
   * `token`.
   */
  readonly sequence: number
  /** When the change was written, in milliseconds since 1970. */
  readonly timeMs: number
} & (
  | { readonly type: 'put'; readonly key: Key; readonly value: Value; readonly expiresAt: number | undefined }
  | { readonly type: 'del' | 'expire'; readonly key: Key }
  | CollectionChange<Key>
  | {
      readonly type: 'deleteRange'
      readonly range: { readonly gte: Buffer; readonly lt?: Buffer }
      /** With shards: whether a key of the range was in the shard that deleted it. Each shard reports its own deletion. */
      readonly covers?: (key: string | Uint8Array) => boolean
    }
)

/** A write to the collection or paged bitmap at a key. If it replaces a value, a 'del' comes before it. */
export interface CollectionChange<Key = string> {
  readonly type: 'collection'
  readonly key: Key
  readonly expiresAt: number | undefined
  readonly sequence: number
  readonly timeMs: number
}

export interface ChangesOptions<Key, K extends KeyEncoding = never, V extends ValueEncoding = never>
  extends RangeOptions<Key> {
  /**
   * The `token` of an earlier feed, or a sequence, after which the feed begins; 'start' for the oldest change that is
   * kept. Default: 'now'.
   */
  readonly since?: number | 'start' | 'now' | (string & {}) | undefined
  /** The encodings of this feed. Default: those of the client. */
  readonly keyEncoding?: K
  readonly valueEncoding?: V
  /** false: the feed ends after the last write before the call, instead of waiting for further ones. */
  readonly follow?: boolean | undefined
  /** false: leaves out the changes of the type 'collection'. Default: true. */
  readonly collections?: boolean | undefined
  /** Aborting this signal ends the feed with ABORTED. */
  readonly signal?: AbortSignal | undefined
  /** The feed fails if no server answers for this long. Default: the client's `timeoutMs`. */
  readonly timeoutMs?: number | undefined
}

/** A change that cannot be decoded. */
interface Failure {
  readonly error: unknown
}

const namedKeyBytesMax = 100

const isOfShards = (since: unknown): boolean => typeof since === 'string' && since.includes('=')

/**
 * The changes of a range in the order in which they were written. A `for await` loop closes the feed at its end.
 */
export class ChangeFeed<Key = string, Value = string> {
  readonly #router: Router
  readonly #settings: Settings
  readonly #signal: AbortSignal | undefined
  readonly #request: FeedRequest
  readonly #showsCollections: boolean
  readonly #changes: AsyncGenerator<Change<Key, Value> | Failure, undefined>
  readonly #ending = new AbortController()
  #merged: MergedFeed | undefined
  /** The token of a change stays as the server has sent it, because few are asked for. */
  #passed: ResumePoint | Buffer | undefined
  #error: ClientError | undefined

  /** @internal */
  constructor(router: Router, settings: Settings, options: ChangesOptions<unknown, KeyEncoding, ValueEncoding>) {
    const { since = 'now', follow = true, signal, timeoutMs = settings.timeoutMs } = options
    const { keyEncoding = settings.keyEncoding, valueEncoding = settings.valueEncoding } = options
    checkEncodings(keyEncoding, valueEncoding)
    this.#passed = resumePointOf(since)
    if (since !== 'now' && since !== 'start' && this.#point === undefined && !isOfShards(since)) {
      throw invalid(`since must be 'start', 'now', a sequence or the token of a feed, not ${String(since)}.`)
    }
    const range = rangeOf(options, keyEncoding)
    this.#request = {
      range: ['RANGE', ...(range === undefined ? ['\0', '\0'] : boundsOf(range))],
      replyOptions: ['WITHTOKENS', 'WITHCOLLECTIONS'],
      follows: follow,
      signal: this.#ending.signal
    }
    this.#router = router
    this.#settings = { ...settings, keyEncoding, valueEncoding, timeoutMs: time('timeoutMs', timeoutMs) }
    this.#signal = signal
    this.#showsCollections = options.collections !== false
    if (router.shards !== undefined && this.#point?.line === unnamed)
      throw invalid("Each shard has its own sequences, so since must be 'start', 'now' or the token of a feed.")
    this.#merged = router.isClosed ? undefined : this.#mergedFrom(this.#point ?? String(since))
    const now = this.#merged === undefined && (since === 'now' || !follow) ? this.#askNow(since) : Promise.resolve(0)
    now.catch(() => undefined)
    this.#changes = this.#read(now, since)
    if (router.isClosed) this.#onClientClosed()
    else router.feeds.add(this.#onClientClosed)
    signal?.addEventListener('abort', this.#onAbort)
    if (signal?.aborted === true) this.#onAbort()
  }

  /**
   * The sequence up to which the feed has returned all of its changes. It also advances with writes to other keys.
   * With 'now' and 'start', it is undefined until the feed is read. With shards, there is only `token`.
   */
  get position(): number | undefined {
    return this.#merged === undefined ? this.#point?.sequence : undefined
  }

  /**
   * `position` together with the lineage. A feed that begins with it as `since` fails with HISTORY_GONE if the
   * data was restored, repaired or recovered meanwhile.
   */
  get token(): string | undefined {
    return this.#merged?.token ?? (this.#point && encodeToken(this.#point))
  }

  /**
   * Resolves to the next change, or to undefined after the end of the feed. If it rejects because the change cannot be
   * decoded, the next call passes that change. Any other error ends the feed.
   */
  async next(): Promise<Change<Key, Value> | undefined> {
    const { value } = await this.#changes.next()
    if (value !== undefined && 'error' in value) throw value.error
    return value
  }

  get #point(): ResumePoint | undefined {
    return Buffer.isBuffer(this.#passed) ? pointOf(this.#passed) : this.#passed
  }

  #shows(fields: readonly ReplyValue[]): boolean {
    return this.#showsCollections || fields[0] !== 'collection'
  }

  #mergedFrom(since: string | ResumePoint): MergedFeed | undefined {
    const { shards } = this.#router
    return shards && new MergedFeed(shards, this.#settings, this.#request, since)
  }

  async *#read(
    first: Promise<number>,
    since: string | number
  ): AsyncGenerator<Change<Key, Value> | Failure, undefined> {
    const { signal } = this.#ending
    try {
      const now = await first
      // Each asynchronous generator that a change passes costs about as much as decoding it.
      if (this.#merged === undefined)
        for await (const page of this.#readGroup(now, since)) for (const item of page) yield item
      for await (const { fields, covers, pass } of this.#merged?.read() ?? []) {
        const item = itemOf(fields, this.#settings, true) as Change<Key, Value> | Failure
        if (!('error' in item)) pass()
        if (this.#shows(fields)) yield covers === undefined ? item : Object.assign(item, { covers })
        signal.throwIfAborted()
        pass()
      }
    } catch (error) {
      if (this.#error !== undefined || !signal.aborted) throw this.#error ?? error
    } finally {
      this.close()
    }
    return undefined
  }

  /** It ends early if the group turns out to be a shard. */
  async *#readGroup(
    now: number,
    since: string | number
  ): AsyncGenerator<Iterable<Change<Key, Value> | Failure>, undefined> {
    const { follows } = this.#request
    const pages = new ChangePages(this.#settings, this.#request)
    try {
      if (isOfShards(since)) {
        await pages.read(undefined)
        throw new ClientError(
          'HISTORY_GONE',
          'The token is that of a sharded cluster, and this server belongs to none.'
        )
      }
      if (since === 'now') this.#passed = barePoint(now)
      const last = follows ? Number.POSITIVE_INFINITY : now
      // The first page is read even if it cannot have changes, because its reply checks or names the lineage.
      do {
        // `varve shards check` reports a sequence that the program has given.
        const isGiven = since !== 'now' && since !== 'start' && this.#point?.line === unnamed
        yield this.#readPage(listOf(await pages.read(isGiven ? this.#point?.sequence : this.#point)), last)
      } while ((this.#point as ResumePoint).sequence < last)
    } catch (error) {
      if ((error as ClientError).reply === 'CROSSSLOT') this.#merged = this.#mergedFrom(this.#point ?? String(since))
      if (this.#merged === undefined) throw error
    } finally {
      pages.close()
    }
    return undefined
  }

  /** Yields the changes of a page up to the sequence `last`, and moves the position past each. */
  *#readPage([, items, token]: readonly ReplyValue[], last: number): Generator<Change<Key, Value> | Failure, void> {
    const { signal } = this.#request
    let end = pointOf(token)
    for (const fields of listOf(items).map(listOf)) {
      signal.throwIfAborted()
      const passed = bytesOrNone(fields.at(-1))
      if (numberOf(fields[1]) > last) {
        end = pointOf(passed)
        break
      }
      const item = itemOf(fields, this.#settings) as Change<Key, Value> | Failure
      if (!('error' in item)) this.#passed = passed
      if (this.#shows(fields)) yield item
      signal.throwIfAborted()
      this.#passed = passed
    }
    const point = this.#point
    if ((point?.sequence ?? -1) < last || point?.line === unnamed)
      this.#passed = { ...end, sequence: Math.min(end.sequence, last) }
  }

  /** The request does not count as a read, so it keeps its place before the client's later writes. */
  async #askNow(since: string | number): Promise<number> {
    const { timeoutMs, environment } = this.#settings
    const router = this.#router
    const endMs = environment.monotonicMs() + timeoutMs
    for (let leftMs = timeoutMs; router.shards === undefined || router.isClosed;) {
      const options = { timeoutMs: leftMs, signal: this.#ending.signal }
      const reply = router.toLeader(['CHANGES', 'SINCE', 'NOW', ...this.#request.range], false, options)
      const { lastWrite } = router
      try {
        return numberOf(listOf(await reply)[0])
      } catch (caught) {
        const error = caught as ClientError
        if (error.code !== 'OUTCOME_UNKNOWN' && !isTransient(error) && error.reply !== 'CROSSSLOT') throw error
        leftMs = Math.ceil(endMs - environment.monotonicMs())
        // Another attempt would come after the writes that were made since, and the feed would miss them.
        if (leftMs > 0 && router.lastWrite === lastWrite && error.reply !== 'BUSY') continue
        throw new ClientError('UNREACHABLE', 'No server has told where the feed begins. Create it again.', {
          cause: error
        })
      }
    }
    this.#merged = this.#mergedFrom(this.#point ?? String(since))
    return 0
  }

  readonly #onAbort = (): void => {
    const cause = this.#signal?.reason
    this.#error = new ClientError('ABORTED', 'The change feed was aborted by its signal.', { cause })
    this.close()
  }

  readonly #onClientClosed = (): void => {
    this.#error = new ClientError('CLOSED', 'The client is closed.')
    this.close()
  }

  /** Ends the feed without an error, also while a loop waits for it. */
  close(): void {
    this.#signal?.removeEventListener('abort', this.#onAbort)
    this.#router.feeds.delete(this.#onClientClosed)
    this.#ending.abort()
  }

  [Symbol.asyncIterator](): AsyncIterator<Change<Key, Value>, undefined> {
    return closingIterator(this)
  }

  [Symbol.dispose](): void {
    this.close()
  }
}

type AnyChange = Change<unknown, unknown>

function itemOf(fields: readonly ReplyValue[], settings: Settings, isSharded = false): AnyChange | Failure {
  try {
    return changeOf(fields, settings)
  } catch (error) {
    if (!(error instanceof ClientError && error.code === 'ENCODING_MISMATCH')) throw error
    const sequence = numberOf(fields[1])
    const key = JSON.stringify(bytesOrNone(fields[3])?.toString('utf8', 0, namedKeyBytesMax))
    const text = `The change of the key ${key} at sequence ${sequence} cannot be decoded. ${error.message} To pass it, call next() again${isSharded ? '' : `, or begin a feed with since: ${sequence}`}.`
    return { error: new ClientError(error.code, text, { cause: error.cause, sequence }) }
  }
}

function changeOf(fields: readonly ReplyValue[], { keyEncoding, valueEncoding }: Settings): AnyChange {
  const [type, number, at, first, second = null, expiry] = fields
  const sequence = numberOf(number)
  const timeMs = numberOf(at)
  const key = bytesOrNone(first)
  const value = type === 'collection' ? undefined : bytesOrNone(second)
  if (key !== undefined) {
    if (type === 'collection') {
      const expiresAt = second === -1 ? undefined : numberOf(second)
      return { type, key: decodeKey(keyEncoding, key), expiresAt, sequence, timeMs }
    }
    if (type === 'del' || type === 'expire') return { type, key: decodeKey(keyEncoding, key), sequence, timeMs }
    if (type === 'deleteRange')
      return { type, range: value?.length ? { gte: key, lt: value } : { gte: key }, sequence, timeMs }
    if (type === 'put' && value !== undefined) {
      const expiresAt = expiry === -1 ? undefined : numberOf(expiry)
      return {
        type,
        key: decodeKey(keyEncoding, key),
        value: decodeValue(valueEncoding, value),
        expiresAt,
        sequence,
        timeMs
      }
    }
  }
  throw new ClientError('PROTOCOL', `The server sent a change of an unknown form: ${String(type)}.`)
}

function pointOf(token: ReplyValue | undefined): ResumePoint {
  const point = resumePointOf(bytesOrNone(token ?? null)?.toString())
  if (point === undefined) throw new ClientError('PROTOCOL', 'The server answered CHANGES without a token.')
  return point
}
