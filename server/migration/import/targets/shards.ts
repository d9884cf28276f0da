// ShardsTarget: an import writes each key to the shard of its slot, and functions to all shards.
//
// Each slot has at most one unanswered request. Items that arrive meanwhile follow together, as one transaction. So a
// redirect concerns a whole request, and the writes of a key keep their order while its slot moves. It has connections
// of its own, because a call of ShardRouter for each write takes noticeably more processor time.

import { parseEndpoint } from '../../../base/config/readers.ts'
import { endpointText } from '../../../base/net/addresses.ts'
import type { Address } from '../../../base/net/connection.ts'
import { leaderInReadOnly, redirectIn } from '../../../base/protocol/not-executed.ts'
import { ReplyError } from '../../../base/protocol/resp-replies.ts'
import type { ShardMap } from '../../../base/topology/shards/map.ts'
import { RouteTable } from '../../../base/topology/shards/route-table.ts'
import { slotCount, slotOf } from '../../../base/topology/slots.ts'
import { itemsIn } from '../../../tooling/connection/replies.ts'
import { isTemporary, retry } from '../../../tooling/connection/retry.ts'
import type { ShardWire } from '../../../tooling/connection/shards.ts'
import { isReplyError, replyError, type Target as Server, Wire } from '../../../tooling/connection/wire.ts'
import { codeOf, connectionExit } from '../../../tooling/terminal/exit.ts'
import { isLastPart } from '../entry.ts'
import { type Item, isCommand, isEntry } from '../read.ts'
import { commandsBySlot, isSelect } from '../read-redis.ts'
import { loadLibrary, requestsOf, type WriteRequest } from './server.ts'
import type { Failure, Target } from './target.ts'

interface Write {
  readonly item: Item
  readonly requests: readonly WriteRequest[]
  readonly bytes: number
  /** Whether it counts its item as stored. */
  readonly isLast: boolean
}

/** With more unanswered writes, many would meet another of their slot. */
const windowMax = { writes: 4_096, bytes: 4 * 2 ** 20 } as const
const retryPolicy = { timeoutMs: 60_000, pauseMs: 100 } as const

export class ShardsTarget implements Target {
  stored = 0
  failure: Failure | undefined
  readonly #server: Server
  readonly #shards: readonly ShardWire[]
  readonly #routes: RouteTable
  /** By address, and by the database that they have selected. */
  readonly #wires = new Map<string, Promise<Wire>[]>()
  /** For each slot of a database with an unanswered request, the writes that follow it. */
  readonly #waiting = new Map<number, Write[]>()
  readonly #open = { writes: 0, bytes: 0 }
  #database: number
  #loading: Promise<void> | undefined
  #wake: (() => void) | undefined

  /** REQUIRES: there is at least one shard. */
  constructor(map: ShardMap, shards: readonly ShardWire[]) {
    this.#shards = shards
    this.#server = (shards[0] as ShardWire).target
    this.#database = this.#server.database ?? 0
    this.#routes = new RouteTable(map)
    // The leader that the map names may be down, so the writes begin at the members that have answered.
    for (const { target } of shards) this.#routes.learnLeader(endpointText(target))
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
    await Promise.allSettled([...this.#wires.values()].flat().map(async (wire) => (await wire).close()))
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

  #add(slot: number, item: Item, requests: readonly WriteRequest[], isLast: boolean): void {
    let bytes = 0
    for (const words of requests) for (const word of words) bytes += 8 + (typeof word === 'number' ? 0 : word.length)
    this.#open.writes++
    this.#open.bytes += bytes
    const write = { item, requests, bytes, isLast }
    const waiting = this.#waiting.get(this.#database * slotCount + slot)
    if (waiting === undefined) void this.#sendAll(this.#database, slot, [write])
    else waiting.push(write)
  }

  async #sendAll(database: number, slot: number, waiting: Write[]): Promise<void> {
    this.#waiting.set(database * slotCount + slot, waiting)
    for (let writesMax = Number.POSITIVE_INFINITY; waiting.length > 0; ) {
      const writes = waiting.splice(0, writesMax)
      const errors = await this.#deliver(
        database,
        slot,
        writes.flatMap(({ requests }) => requests)
      )
      if (writes.length > 1 && discarding.has(errors[0] as Error)) {
        // One of the writes is refused, or they are too large together.
        waiting.unshift(...writes)
        writesMax = 1
        continue
      }
      let next = 0
      for (const { item, requests, bytes, isLast } of writes) {
        const error = errors.slice(next, next + requests.length).find(Boolean)
        next += requests.length
        if (error !== undefined) this.#fail(item, error)
        else if (isLast) this.stored++
        this.#open.writes--
        this.#open.bytes -= bytes
      }
      this.#wake?.()
    }
    this.#waiting.delete(database * slotCount + slot)
  }

  /** Resolves to the error of each request, if it has one. */
  async #deliver(database: number, slot: number, requests: readonly WriteRequest[]): Promise<readonly unknown[]> {
    const send = async (): Promise<readonly unknown[]> => {
      const route = this.#routes.addressOf(slot) ?? endpointText(this.#server)
      try {
        return await sendTogether(await this.#wireTo(route, database), requests)
      } catch (error) {
        this.#follow(slot, error)
        throw this.#explained(error, route)
      }
    }
    try {
      return await send()
    } catch (error) {
      // The first repetition has no pause, because a redirect names the member that accepts the requests.
      const toEach = (last: unknown): unknown[] => requests.map(() => last)
      return isTemporary(error) ? retry(retryPolicy, send).catch(toEach) : toEach(error)
    }
  }

  /** Routes the slot to the member that the error names, if it names one. */
  #follow(slot: number, error: unknown): void {
    if (!isReplyError(error)) return
    const address = redirectIn(error.word, error.message)?.address ?? leaderInReadOnly(error.word, error.message)
    if (address !== undefined) this.#routes.learnRedirect(slot, address)
  }

  #explained(error: unknown, route: string): unknown {
    return !isReplyError(error) && codeOf(error).startsWith('E')
      ? connectionExit(error, this.#serverAt(route, 0))
      : error
  }

  #serverAt(route: string, database: number): Server {
    return { ...this.#server, ...(parseEndpoint(route) as Address), socket: undefined, database }
  }

  #wireTo(route: string, database: number): Promise<Wire> {
    const wires = this.#wires.get(route) ?? []
    if (wires[database] === undefined) {
      wires[database] = Wire.connect(this.#serverAt(route, database))
      this.#wires.set(route, wires)
    }
    return wires[database]
  }
}

const noErrors = (): readonly unknown[] => []

/** The replies for which a server has discarded a transaction because of its content. */
const discarding = new WeakSet<Error>()

/** Rejects with the first error, unless that is a part of the reply to EXEC. */
function sendTogether(wire: Wire, requests: readonly WriteRequest[]): Promise<readonly unknown[]> {
  if (requests.length === 1) return wire.request(requests[0] as WriteRequest).then(noErrors)
  const sent = [['MULTI'], ...requests, ['EXEC']].map((words) => wire.request(words))
  return Promise.all(sent).then(
    (replies) => itemsIn(replies.at(-1)).map((reply) => (reply instanceof ReplyError ? replyError(reply) : undefined)),
    async (error: unknown) => {
      const end = await sent.at(-1)?.catch((last: unknown) => last)
      const isDiscarded = isReplyError(end) && ['EXECABORT', 'CROSSSLOT'].includes(end.word)
      if (isDiscarded && isReplyError(error) && !isTemporary(error)) discarding.add(error)
      throw error
    }
  )
}
