// ShardsTarget: an import writes each key to the shard of its slot, and functions to all shards. The slot queues of
// varve/client follow moves and elections. This file bounds what is unanswered, and makes requests of the writes.
//
// Each slot has at most one unanswered request, so no write can overtake one that a shard has refused. The writes that
// arrive meanwhile follow together, as one transaction.

import { ReplyError, type ReplyValue } from '../../../base/protocol/resp-replies.ts'
import { encodeRequest } from '../../../base/protocol/resp-requests.ts'
import { slotOf } from '../../../base/topology/slots.ts'
import type { Target as Endpoint } from '../../../client/endpoints.ts'
import type { ClientError } from '../../../client/errors.ts'
import type { Settings } from '../../../client/options.ts'
import { Directory } from '../../../client/shards/directory.ts'
import { SlotQueues } from '../../../client/shards/slot-queues.ts'
import { itemsIn } from '../../../tooling/connection/replies.ts'
import { faultOf, routingSettings } from '../../../tooling/connection/shard-routing.ts'
import type { ShardWire } from '../../../tooling/connection/shards.ts'
import { replyError } from '../../../tooling/connection/wire.ts'
import { isLastPart } from '../entry.ts'
import { type Item, isCommand, isEntry } from '../read.ts'
import { commandsBySlot, isSelect } from '../read-redis.ts'
import { loadLibrary, refusalIn, requestsOf, type WriteRequest } from './server.ts'
import type { Failure, Target } from './target.ts'

interface Write {
  readonly item: Item
  readonly requests: readonly WriteRequest[]
  readonly bytes: number
  /** Whether it counts its item as stored. */
  readonly isLast: boolean
}

interface Routing {
  readonly settings: Settings
  readonly directory: Directory
  readonly queues: SlotQueues
  /** For each slot with an unanswered request, the writes that follow it. */
  readonly waiting: Map<number, Write[]>
}

/** With more unanswered writes, many would meet another of their slot. */
const windowMax = { writes: 4_096, bytes: 4 * 2 ** 20 } as const
const refusalsMs = 60_000
const multi = encodeRequest(['MULTI'])
const exec = encodeRequest(['EXEC'])

export class ShardsTarget implements Target {
  stored = 0
  failure: Failure | undefined
  readonly #shards: readonly ShardWire[]
  /** By the database that their connections have selected. */
  readonly #routings: Routing[] = []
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
      const key = typeof item.key === 'string' ? Buffer.from(item.key) : item.key
      this.#add(slotOf(key), item, requestsOf(item), isLastPart(item))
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
      const parts = [...commandsBySlot(item)]
      for (const [at, [slot, words]] of parts.entries()) this.#add(slot, item, [words], at === parts.length - 1)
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

  #routingOf(database: number): Routing {
    let routing = this.#routings[database]
    if (routing === undefined) {
      const { shard, target } = this.#shards[0] as ShardWire
      const settings = routingSettings({ ...target, database }, refusalsMs)
      const directory = new Directory(settings, shard.id, settings.targets[0] as Endpoint)
      routing = { settings, directory, queues: new SlotQueues(settings, directory), waiting: new Map() }
      this.#routings[database] = routing
    }
    return routing
  }

  #add(slot: number, item: Item, requests: readonly WriteRequest[], isLast: boolean): void {
    let bytes = 0
    for (const words of requests) for (const word of words) bytes += 8 + (typeof word === 'number' ? 0 : word.length)
    this.#open.writes++
    this.#open.bytes += bytes
    const write = { item, requests, bytes, isLast }
    const routing = this.#routingOf(this.#database)
    const waiting = routing.waiting.get(slot)
    if (waiting === undefined) void this.#sendAll(routing, slot, [write])
    else waiting.push(write)
  }

  async #sendAll(routing: Routing, slot: number, waiting: Write[]): Promise<void> {
    routing.waiting.set(slot, waiting)
    for (let writesMax = Number.POSITIVE_INFINITY; waiting.length > 0;) {
      const writes = waiting.splice(0, writesMax)
      const requests = writes.length === 1 ? (writes[0] as Write).requests : writes.flatMap((write) => write.requests)
      try {
        const reply = await this.#submit(routing, requests)
        const replies = requests.length === 1 ? [] : itemsIn(reply)
        let next = 0
        for (const write of writes) {
          this.#end(write, refusalIn(replies.slice(next, next + write.requests.length)))
          next += write.requests.length
        }
      } catch (caught) {
        const error = caught as ClientError
        const isDiscarded = error.reply === 'EXECABORT'
        if (writes.length > 1 && (isDiscarded || error.reply === 'CROSSSLOT')) {
          // One of the writes is refused, or they are too large together.
          waiting.unshift(...writes)
          writesMax = 1
        } else {
          const fault = isDiscarded ? replyError(new ReplyError(error.message)) : faultOf(error, routing.directory.map)
          // After a lost reply, the later writes could leave a gap.
          const dropped = error.reply === undefined ? waiting.splice(0) : []
          for (const write of [...writes, ...dropped]) this.#end(write, fault)
        }
      }
    }
    routing.waiting.delete(slot)
  }

  /** Several requests are one transaction. */
  #submit({ settings, queues }: Routing, requests: readonly WriteRequest[]): Promise<ReplyValue> {
    const args = requests[0] as WriteRequest
    const queuedCount = requests.length === 1 ? 0 : 1 + requests.length
    const bytes = queuedCount === 0 ? encodeRequest(args) : Buffer.concat([multi, ...requests.map(encodeRequest), exec])
    // The request may wait behind all that is unanswered, and a single value may take many windows.
    const options = { timeoutMs: settings.timeoutMs * Math.ceil(this.#open.bytes / windowMax.bytes) }
    const order = ++this.#lastOrder
    const startMs = performance.now()
    return queues.submit({
      args,
      bytes,
      queuedCount,
      isRead: false,
      needsLeader: true,
      key: undefined,
      options,
      order,
      startMs
    })
  }

  #end({ item, bytes, isLast }: Write, error: Error | undefined): void {
    if (error !== undefined) this.#fail(item, error)
    else if (isLast) this.stored++
    this.#open.writes--
    this.#open.bytes -= bytes
    this.#wake?.()
  }
}
