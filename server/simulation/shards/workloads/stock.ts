// Stock: a workload of keys of all types, in several databases, that are written once and then only read. Now and then a
// DELRANGE of one of them goes to any shard, and must delete it only if that shard owns it. There is one client.
import { ReplyError } from '../../../base/protocol/resp-replies.ts'
import type { Verdict } from '../../linearizability.ts'
import type { Random } from '../../random.ts'
import type { RequestWords, Workload } from '../../transactions.ts'
import { Violation } from '../../violation.ts'
import type { ShardedCluster } from '../cluster.ts'
import type { Router } from '../router.ts'

/** The requests lack the key. `found` is the reply to `read`, as text. */
interface Kind {
  readonly write: RequestWords
  readonly read: RequestWords
  readonly found: string
}

interface Item {
  readonly key: string
  readonly select: RequestWords
  readonly kind: Kind
  state: 'present' | 'missing' | 'unknown'
}

/** It makes a collection large. */
const long = 'x'.repeat(2_100)
const kinds: readonly [Kind, ...Kind[]] = [
  { write: ['SET', long], read: ['GET'], found: long },
  { write: ['SET', 'a', 'EX', '86400'], read: ['GET'], found: 'a' },
  { write: ['SETBIT', '1000000', '1'], read: ['BITPOS', '1'], found: '1000000' },
  { write: ['PFADD', 'a', 'b'], read: ['PFCOUNT'], found: '2' },
  { write: ['SADD', 'a'], read: ['SMEMBERS'], found: 'a' },
  { write: ['HSET', 'a', long, 'b', 'c'], read: ['HMGET', 'a', 'b'], found: `${long},c` },
  { write: ['RPUSH', 'a', long], read: ['LRANGE', '0', '-1'], found: `a,${long}` },
  { write: ['ZADD', '1', 'a', '2', long], read: ['ZRANGE', '0', '-1'], found: `a,${long}` },
  { write: ['XADD', '1-1', 'a', long], read: ['XRANGE', '-', '+'], found: `1-1,a,${long}` }
]
const itemsMax = 16

const withKey = ([name = '', ...rest]: RequestWords, key: string): RequestWords => [name, key, ...rest]

export class Stock implements Workload<Router> {
  operations = 0
  readonly #random: Random
  readonly #cluster: ShardedCluster
  readonly #items: Item[] = []
  #wrong: string | undefined

  constructor({ random, cluster }: { readonly random: Random; readonly cluster: ShardedCluster }) {
    this.#random = random
    this.#cluster = cluster
  }

  get objectCount(): number {
    return this.#items.length
  }

  perform(router: Router): Promise<boolean> {
    const random = this.#random
    const object = random.below(itemsMax)
    const item = this.#items[object]
    this.operations++
    if (item === undefined) return this.#write(router)
    return item.state === 'present' && random.chance(5) ? this.#deleteRange(router, item) : this.read(router, object)
  }

  async read(router: Router, object: number): Promise<boolean> {
    const { key, select, kind, state } = this.#items[object] as Item
    const [request, expected] = state === 'present' ? [kind.read, kind.found] : [['EXISTS'], '0']
    const reply = (await router.ask([select, withKey(request, key)]))?.at(-1)
    if (reply === undefined || (reply instanceof ReplyError && !reply.message.includes('damaged'))) return false
    if (state !== 'unknown' && String(reply) !== expected)
      this.#wrong ??= `${key} must be ${state}, but ${request[0]} has returned "${String(reply).slice(0, 80)}".`
    return true
  }

  /** Throws a Violation. */
  check(): Verdict<unknown, unknown> {
    if (this.#wrong !== undefined) throw new Violation('nothing acknowledged is lost', this.#wrong)
    return { verdict: 'linearizable', steps: 0 }
  }

  async #write(router: Router): Promise<boolean> {
    const random = this.#random
    const key = `stock:{${this.#items.length}}`
    const kind = random.oneOf(kinds)
    const select = ['SELECT', random.oneOf(['0', '0', '1', '15'])]
    const reply = (await router.ask([select, withKey(kind.write, key)]))?.at(-1)
    if (reply instanceof ReplyError) return false
    this.#items.push({ key, select, kind, state: reply === undefined ? 'unknown' : 'present' })
    return reply !== undefined
  }

  async #deleteRange(router: Router, item: Item): Promise<boolean> {
    const { owners, shardIds } = this.#cluster
    const { key, select } = item
    const shardId = this.#random.oneOf(shardIds)
    const before = owners.rangeOf(key)
    const reply = (await router.askShard(shardId, [select, ['DELRANGE', key, `${key}~`]]))?.at(-1)
    if (reply instanceof ReplyError) return false
    if (reply === undefined || owners.rangeOf(key).epoch !== before.epoch) item.state = 'unknown'
    else if (shardId === before.shardId) item.state = 'missing'
    return reply !== undefined
  }
}
