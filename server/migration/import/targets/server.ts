// ServerTarget: an import writes to a server over one connection, with many requests unanswered at a time. A collection
// replaces its key in a transaction. A server writes a batch for each transaction, so short entries share one.
import { setImmediate } from 'node:timers/promises'
import { type AnyElement, type HashField, itemsOf } from '../../../../lib/internal/collections.ts'
import { ReplyError, type ReplyValue } from '../../../base/protocol/resp-replies.ts'
import type { RequestArgument } from '../../../base/protocol/resp-requests.ts'
import { bytesOfPart, type Part, scoreText } from '../../../tooling/connection/collections.ts'
import { itemsIn } from '../../../tooling/connection/replies.ts'
import { isReplyError, replyError, type Wire } from '../../../tooling/connection/wire.ts'
import { type FileEntry, type FileLibrary, isFirstPart, isLastPart } from '../entry.ts'
import { type Item, isCommand, isEntry } from '../read.ts'
import { isSelect } from '../read-redis.ts'
import { type Failure, loadOf, type Target } from './target.ts'

/** Short entries that share a transaction. */
interface Group {
  readonly database: number
  readonly entries: FileEntry[]
  bytes: number
}

/** Other clients wait for a transaction, and no limit of a server refuses one of this size. */
const groupMax = { entries: 64, bytes: 32 * 2 ** 10 } as const
/** An element counts with this many further bytes, because it is work even if it is empty. */
const elementBytes = 64

export class ServerTarget implements Target {
  stored = 0
  failure: Failure | undefined
  readonly #wire: Wire
  #database: number
  #last: Promise<void> = Promise.resolve()
  /** Whether the next item may be sent only if the last one has succeeded. */
  #isDecisive = false
  #unsent: Group | undefined
  /** The first failure, if it is the refusal of a whole group. */
  #refused: Group | undefined

  /** `database`: the one that the connection has selected. */
  constructor(wire: Wire, database = 0) {
    this.#wire = wire
    this.#database = database
  }

  room(): Promise<void> | undefined {
    return this.#isDecisive ? this.#last : this.#wire.hasRoom ? undefined : this.#wire.room()
  }

  send(item: Item): void {
    const database = isEntry(item) ? (item.db ?? this.#database) : this.#database
    const selects = database !== this.#database
    this.#database = database
    // If SELECT fails, the requests after it would write to the wrong database.
    this.#isDecisive = selects || (isCommand(item) ? isSelect(item) : !isEntry(item))
    if (!selects && isEntry(item) && this.#joinsGroup(item)) return
    this.#sendGroup()
    const sent = selects ? this.#wire.call('SELECT', database).then(() => this.#request(item)) : this.#request(item)
    this.#last = sent.then(
      () => {
        if (isEntry(item) ? isLastPart(item) : isCommand(item)) this.stored++
      },
      (error: unknown) => {
        this.failure ??= { item, error }
      }
    )
  }

  /** Replies come in order, so the last one suffices. Earlier ones may need a few more steps until they are counted. */
  async drain(): Promise<void> {
    this.#sendGroup()
    await this.#last
    await setImmediate()
    if (this.#refused !== undefined) await this.#findReason(this.#refused)
  }

  /** Only a collection begins a group, because a string is faster outside of a transaction. */
  #joinsGroup(entry: FileEntry): boolean {
    const { key, value, part } = entry
    if (part === undefined ? this.#unsent === undefined : !(isFirstPart(entry) && isLastPart(entry))) return false
    const bytes = key.length + value.length + (part ? bytesOfPart(part) + elementBytes * part.elements.length : 0)
    if (bytes > groupMax.bytes) return false
    // The next entry of the input may take any time.
    if (this.#unsent === undefined) void setImmediate().then(() => this.#sendGroup())
    this.#unsent ??= { database: this.#database, entries: [], bytes: 0 }
    const group = this.#unsent
    group.bytes += bytes
    if (group.entries.push(entry) >= groupMax.entries || group.bytes >= groupMax.bytes) this.#sendGroup()
    return true
  }

  #sendGroup(): void {
    const group = this.#unsent
    if (group === undefined) return
    this.#unsent = undefined
    const { entries } = group
    const requests = entries.map(requestsOf)
    this.#last = this.#transact(requests.flat()).then(
      (replies) => {
        for (const [i, item] of entries.entries()) {
          const error = refusalIn(replies.splice(0, requests[i]?.length))
          if (error === undefined) this.stored++
          else this.failure ??= { item, error }
        }
      },
      (error: unknown) => {
        if (this.failure === undefined && entries.length > 1 && isReplyError(error)) this.#refused = group
        this.failure ??= { item: entries[0] as FileEntry, error }
      }
    )
  }

  /**
   * Stores the entries of a refused group one by one, up to the one that is refused again. If none is, the failure stays,
   * because they may have replaced later entries.
   */
  async #findReason({ database, entries }: Group): Promise<void> {
    let item = entries[0] as FileEntry
    try {
      if (database !== this.#database) await this.#wire.call('SELECT', database)
      for (item of entries) {
        await this.#store(item)
        this.stored++
      }
    } catch (error) {
      this.failure = { item, error }
    }
  }

  #request(item: Item): Promise<unknown> {
    return isEntry(item)
      ? this.#store(item)
      : isCommand(item)
        ? this.#wire.request(item.words)
        : loadLibrary([this.#wire], item)
  }

  #store(entry: FileEntry): Promise<unknown> {
    if (entry.part === undefined) return this.#wire.request(setOf(entry))
    const requests = requestsOf(entry)
    if (!isFirstPart(entry)) return this.#requestAll(requests)
    return this.#transact(requests).then((replies) => {
      const error = refusalIn(replies)
      if (error !== undefined) throw error
    })
  }

  /** Resolves with a reply for each request. */
  #transact(requests: readonly WriteRequest[]): Promise<ReplyValue[]> {
    return this.#requestAll([['MULTI'], ...requests, ['EXEC']]).then((replies) => [...itemsIn(replies.at(-1))])
  }

  #requestAll(requests: readonly WriteRequest[]): Promise<ReplyValue[]> {
    return Promise.all(requests.map((words) => this.#wire.request(words)))
  }
}

export function refusalIn(replies: readonly ReplyValue[]): Error | undefined {
  const refusal = replies.find((reply) => reply instanceof ReplyError)
  return refusal && replyError(refusal)
}

export async function loadLibrary(wires: readonly Wire[], { code, onRefused }: FileLibrary): Promise<void> {
  for (const [at, wire] of wires.entries()) {
    try {
      await wire.request(loadOf(code))
    } catch (error) {
      // A library that some shards have must not be reported as skipped.
      if (at > 0 || onRefused === undefined || !isReplyError(error)) throw error
      return onRefused(error)
    }
  }
}

export type WriteRequest = readonly RequestArgument[]

export function requestsOf(entry: FileEntry): WriteRequest[] {
  const { key, part } = entry
  const expiresAt = expiryOfPart(entry)
  if (part === undefined) return [setOf(entry)]
  const requests: WriteRequest[] = part.offset === 0 ? [['DEL', key]] : []
  if (part.type === 'hash') addFields(requests, key, part.elements as readonly HashField[])
  else requests.push([adders[part.type], key, ...inOrder(part).flatMap(wordsOf)])
  if (expiresAt !== undefined) requests.push(['PEXPIREAT', key, expiresAt])
  return requests
}

/** Consecutive fields with the same expiry share a request. */
function addFields(requests: WriteRequest[], key: RequestArgument, fields: readonly HashField[]): void {
  for (let start = 0, end = 0; start < fields.length; start = end) {
    const atMs = fields[start]?.expiresAt
    while (end < fields.length && fields[end]?.expiresAt === atMs) end++
    const words = fields.slice(start, end).flat()
    requests.push(
      atMs === undefined ? ['HSET', key, ...words] : ['HSETEX', key, 'PXAT', atMs, 'FIELDS', end - start, ...words]
    )
  }
}

const adders = { list: 'RPUSH', set: 'SADD', zset: 'ZADD', stream: 'XIMPORT' } as const

/**
 * Each part sets the expiry, because the key may have expired since the one before. The parts of a stream refer to
 * earlier ones, so it must not expire before its last.
 */
const expiryOfPart = (entry: FileEntry): number | undefined =>
  entry.part?.type === 'stream' && !isLastPart(entry) ? undefined : entry.expiresAt

const isMinusZero = (element: AnyElement): boolean => 'score' in element && Object.is(element.score, -0)

/** A sorted set keeps the score -0 only once it has outgrown the compact encoding, so ZADD names those members again. */
const inOrder = ({ type, offset, elements }: Part): readonly AnyElement[] =>
  type === 'zset' && offset === 0 && elements.some(isMinusZero)
    ? [...elements.map((one) => (isMinusZero(one) ? { ...one, score: 1 } : one)), ...elements.filter(isMinusZero)]
    : elements

const wordsOf = (element: AnyElement): readonly RequestArgument[] =>
  'score' in element ? [scoreText(element.score), element.member] : itemsOf(element)

function setOf({ key, value, expiresAt }: FileEntry): (string | number | Buffer)[] {
  return expiresAt === undefined ? ['SET', key, value] : ['SET', key, value, 'PXAT', expiresAt]
}
