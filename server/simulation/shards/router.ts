// Router: the connections of one client to any member of each shard. It learns of a move only by -MOVED, and only for the
// hash tag of that request, so it keeps asking the former owners.
import { ReplyError, type ReplyValue } from '../../base/protocol/resp-replies.ts'
import { connectTo, type NodeConnection } from '../production/connection.ts'
import type { Random } from '../random.ts'
import type { ClientConnection, RequestWords } from '../transactions.ts'
import { type ShardedCluster, shardIdOf } from './cluster.ts'

type Replies = readonly ReplyValue[] | undefined

export interface RouterContext {
  readonly cluster: ShardedCluster
  readonly random: Random
  /** @see connectTo */
  readonly readsToEnd: boolean
  readonly onRedirect: () => void
}

const redirectsMax = 3
/** Some requests are sent to any shard, as by a client with a much older map. */
const strayPercent = 5

function tagOf(requests: readonly RequestWords[]): string {
  for (const word of requests.flat()) {
    const tag = /\{\d+\}/.exec(word)
    if (tag !== null) return tag[0]
  }
  throw new Error(`No key of ${requests[0]?.[0]} has a hash tag.`)
}

export class Router implements ClientConnection {
  readonly #context: RouterContext
  /** The ids of shards by hash tag. */
  readonly #routes = new Map<string, string>()
  readonly #connections = new Map<string, NodeConnection>()
  #last: NodeConnection | undefined
  /** From WATCH to EXEC, the client has to stay on its connection to this shard. */
  #watchedId: string | undefined

  constructor(context: RouterContext) {
    this.#context = context
  }

  async ask(requests: readonly RequestWords[], timeoutMs?: number): Promise<Replies> {
    const watchedId = this.#watchedId
    const name = requests.at(-1)?.[0]
    if (name === 'EXEC') this.#watchedId = undefined
    if (watchedId !== undefined) return this.askShard(watchedId, requests, timeoutMs)
    for (let redirects = 0; ; redirects++) {
      const shardId = this.shardFor(requests)
      if (name === 'WATCH') this.#watchedId = shardId
      const replies = await this.askShard(shardId, requests, timeoutMs)
      const isMoved = replies?.at(-1) instanceof ReplyError && replies.some((reply) => this.learn(requests, reply))
      if (!isMoved || redirects === redirectsMax) return replies
    }
  }

  shardFor(requests: readonly RequestWords[]): string {
    const { cluster, random } = this.#context
    const tag = tagOf(requests)
    const shardId = this.#routes.get(tag) ?? cluster.owners.rangeOf(tag).shardId
    this.#routes.set(tag, shardId)
    return random.chance(strayPercent) ? random.oneOf(cluster.shardIds) : shardId
  }

  /** Returns whether the reply is a redirect. */
  learn(requests: readonly RequestWords[], reply: ReplyValue | undefined): boolean {
    if (!(reply instanceof ReplyError) || reply.code !== 'MOVED') return false
    this.#routes.set(tagOf(requests), shardIdOf(Number(/ node-(\d+):/.exec(reply.message)?.[1])))
    this.#context.onRedirect()
    return true
  }

  async askShard(shardId: string, requests: readonly RequestWords[], timeoutMs?: number): Promise<Replies> {
    const { cluster, random, readsToEnd } = this.#context
    const connection = this.#connections.get(shardId) ?? connectTo(cluster.group(shardId), random.next(), readsToEnd)
    this.#connections.delete(shardId)
    if (connection === undefined || connection.hasServerEnded()) return [new ReplyError('ERR nothing was sent')]
    this.#last = connection
    const replies = await connection.ask(requests, timeoutMs)
    if (replies === undefined) connection.close()
    else this.#connections.set(shardId, connection)
    return replies
  }

  hasServerEnded(): boolean {
    return this.#last?.hasServerEnded() === true
  }

  close(): void {
    for (const connection of this.#connections.values()) connection.close()
    this.#connections.clear()
  }
}
