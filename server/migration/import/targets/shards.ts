// ShardsTarget: an import writes each key to the shard of its slot, and functions to all shards. The slot queues of
// varve/client follow the redirects, and keep the order of the writes to a slot. This file bounds what is unanswered.

import { ReplyError, type ReplyValue } from '../../../base/protocol/resp-replies.ts'
import { encodeRequest } from '../../../base/protocol/resp-requests.ts'
import type { Target as Endpoint } from '../../../client/endpoints.ts'
import type { ClientError } from '../../../client/errors.ts'
import { Directory } from '../../../client/shards/directory.ts'
import { SlotQueues } from '../../../client/shards/slot-queues.ts'
import { faultOf, routingSettings } from '../../../tooling/connection/shard-routing.ts'
import type { ShardWire } from '../../../tooling/connection/shards.ts'
import { replyError } from '../../../tooling/connection/wire.ts'
import { isLastPart } from '../entry.ts'
import { type Item, isCommand, isEntry } from '../read.ts'
import { commandsBySlot, isSelect } from '../read-redis.ts'
import { loadLibrary, requestsOf, type WriteRequest } from './server.ts'
import type { Failure, Target } from './target.ts'

/** With more unanswered writes, the garbage collector takes noticeably more time. */
const windowMax = { writes: 2_048, bytes: 4 * 2 ** 20 } as const
/** The time limit of a write, for each window of bytes that it takes or waits for. */
const windowMs = 60_000

export class ShardsTarget implements Target {
  stored = 0
  failure: Failure | undefined
  readonly #shards: readonly ShardWire[]
  /** By the database that their connections have selected. */
  readonly #routings: { readonly directory: Directory; readonly queues: SlotQueues }[] = []
  readonly #open = { writes: 0, bytes: 0 }
  #database: number
  #lastOrder = 0
  #loading: Promise<void> | undefined
  #wake: (() => void) | undefined

  /** REQUIRES: there is at least one shard. */
  constructor(shards: readonly ShardWire[]) {
    this.#shards = shards
    this.#database = shards[0]?.target.database ?? 0
  }

  room(): Promise<void> | undefined {
    return this.#loading ?? (this.#isBelow(1) ? undefined : this.#until(() => this.#isBelow(0.75)))
  }

  send(item: Item): void {
    if (isEntry(item)) {
      this.#database = item.db ?? this.#database
      this.#write(item, requestsOf(item), isLastPart(item))
    } else if (!isCommand(item)) {
      this.#loading = loadLibrary(
        this.#shards.map(({ wire }) => wire),
        item
      )
        .catch((error: unknown) => this.#fail(item, error))
        .finally(() => {
          this.#loading = undefined
        })
    } else if (isSelect(item)) {
      this.#database = Number(String(item.words[1]))
      this.stored++
    } else {
      const parts = [...commandsBySlot(item).values()]
      for (const words of parts) this.#write(item, [words], words === parts.at(-1))
    }
  }

  async drain(): Promise<void> {
    await this.#loading
    await this.#until(() => this.#open.writes === 0)
    await Promise.all(this.#routings.map(({ directory }) => directory.close()))
  }

  #isBelow(share: number): boolean {
    return this.#open.writes < share * windowMax.writes && this.#open.bytes < share * windowMax.bytes
  }

  #until(isMet: () => boolean): Promise<void> {
    return new Promise((resolve) => {
      this.#wake = () => {
        if (!isMet()) return
        this.#wake = undefined
        resolve()
      }
      this.#wake()
    })
  }

  #fail(item: Item, error: unknown): void {
    if (this.failure === undefined || item.line < this.failure.item.line) this.failure = { item, error }
  }

  #queues(): SlotQueues {
    let routing = this.#routings[this.#database]
    if (routing === undefined) {
      const { shard, target } = this.#shards[0] as ShardWire
      const settings = routingSettings({ ...target, database: this.#database })
      const directory = new Directory(settings, shard.id, settings.targets[0] as Endpoint)
      routing = { directory, queues: new SlotQueues(settings, directory) }
      this.#routings[this.#database] = routing
    }
    return routing.queues
  }

  /** Several requests are one transaction. `isLast`: whether they count their item as stored. */
  #write(item: Item, requests: readonly WriteRequest[], isLast: boolean): void {
    const args = requests[0] as WriteRequest
    const queuedCount = requests.length === 1 ? 0 : 1 + requests.length
    const bytes =
      queuedCount === 0 ? encodeRequest(args) : Buffer.concat([['MULTI'], ...requests, ['EXEC']].map(encodeRequest))
    this.#open.writes++
    this.#open.bytes += bytes.length
    const end = (error: Error | undefined): void => {
      if (error !== undefined) this.#fail(item, error)
      else if (isLast) this.stored++
      this.#open.writes--
      this.#open.bytes -= bytes.length
      this.#wake?.()
    }
    const options = { timeoutMs: windowMs * Math.ceil(this.#open.bytes / windowMax.bytes) }
    const order = ++this.#lastOrder
    const startMs = performance.now()
    this.#queues()
      .submit({ args, bytes, queuedCount, isRead: false, needsLeader: true, key: undefined, options, order, startMs })
      .then(
        (reply) => end(refusalIn(reply)),
        (error: ClientError) => end(faultOf(error))
      )
  }
}

/** The first error in the reply to EXEC. */
function refusalIn(reply: ReplyValue): Error | undefined {
  const refusal = Array.isArray(reply) ? reply.find((item) => item instanceof ReplyError) : undefined
  return refusal && replyError(refusal)
}
