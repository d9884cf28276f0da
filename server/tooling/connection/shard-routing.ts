// Takes the requests of the command line to the shards that they are for, through moves and elections.

import type { ReplyValue } from '../../base/protocol/resp-replies.ts'
import type { RequestArgument } from '../../base/protocol/resp-requests.ts'
import { type Shard, type ShardMap, shardOf } from '../../base/topology/shards/map.ts'
import { RouteTable } from '../../base/topology/shards/route-table.ts'
import { slotOf } from '../../base/topology/slots.ts'
import { mergedPage, shareOf } from '../../client/shards/merged-page.ts'
import { connectionExit, exit, exitCodes } from '../terminal/exit.ts'
import { type ClientFlags, targetOf, withTarget } from './address.ts'
import { isConnectionLost, isTemporary, retry, temporaryExit } from './retry.ts'
import { connectTo, connectToFirst, mapAt, type ShardWire, targetOfMember } from './shards.ts'
import type { Target, Wire } from './wire.ts'

const policy = { timeoutMs: 15_000, pauseMs: 50 } as const

/** A member's answer to VARVE.SHARDS MAP. */
export interface Membership {
  readonly ownId: string
  readonly map: ShardMap
}

type Work<T> = (wire: Wire, target: Target) => Promise<T>

export class ShardRouter {
  readonly #wires = new Map<string, Promise<ShardWire>>()
  #server: Target
  #routes: RouteTable

  constructor(server: Target, map: ShardMap) {
    this.#server = server
    this.#routes = new RouteTable(map)
  }

  /** Undefined if the server is no shard. */
  static async at(wire: Wire, server: Target): Promise<ShardRouter | undefined> {
    const map = (await mapAt(wire))?.map
    return map && new ShardRouter(server, map)
  }

  get map(): ShardMap {
    return this.#routes.map
  }

  /** The server of the flags, or the member that has last answered in `atAnyMember`. */
  get server(): Target {
    return this.#server
  }

  /** In the order of their names. */
  get shards(): Shard[] {
    return this.map.shards.toSorted((a, b) => (a.name < b.name ? -1 : 1))
  }

  get owners(): Shard[] {
    return this.shards.filter(({ id }) => this.map.ranges.some(({ shardId }) => shardId === id))
  }

  ownerIdOf(key: string): string | undefined {
    return this.#routes.ownerOf(slotOf(Buffer.from(key)))
  }

  /** Repeats the work while a member refuses it because it is not the leader, or does not serve the slot. */
  use<T>(idOf: () => string | undefined, work: Work<T>): Promise<T> {
    return retry(policy, async () => {
      const { shard, target, wire } = await this.#connect(idOf())
      try {
        return await work(wire, target)
      } catch (error) {
        const fault = connectionExit(error, target)
        if (!isTemporary(error)) throw fault
        // The next member may answer, if this one is stopping.
        await this.#learnFrom(wire).catch(() => undefined)
        this.#wires.delete(shard.id)
        await wire.close()
        throw temporaryExit(fault.message)
      }
    })
  }

  /** Runs idempotent work at the first member of any shard that answers. `askMap` reads that member's map. */
  async atAnyMember<T>(askMap: (wire: Wire) => Promise<Membership | undefined>, work: Work<T>): Promise<T> {
    const members = this.map.shards.flatMap((shard) => shard.members)
    const greet = async (wire: Wire): Promise<ShardMap> => {
      const found = await askMap(wire)
      if (found?.map.id === this.map.id && !found.map.removedIds.includes(found.ownId)) return found.map
      throw exit(
        exitCodes.connection,
        'The server was removed from the sharded cluster. Name a member of another shard.'
      )
    }
    const left = [this.#server, ...members.map((member) => targetOfMember(member, this.#server))]
    let failure: unknown
    for (; left.length > 0; left.shift()) {
      try {
        const { target, wire, answer } = await connectToFirst(left, greet)
        this.#server = target
        this.#routes = new RouteTable(answer)
        try {
          return await work(wire, target)
        } catch (error) {
          throw connectionExit(error, target)
        } finally {
          await wire.close()
        }
      } catch (error) {
        if (!isConnectionLost(error)) throw error
        failure ??= error
      }
    }
    throw failure
  }

  /** Does the work in each shard, also in those that only the others know. A shard that fails does not stop the others. */
  async inEach<T>(work: (wire: Wire) => Promise<T>): Promise<[Shard, PromiseSettledResult<T>][]> {
    const outcomes = new Map<string, PromiseSettledResult<T>>()
    const visit = async ({ id }: Shard): Promise<void> => {
      const done = this.use(
        () => id,
        (wire) => this.#learnFrom(wire).then(() => work(wire))
      )
      outcomes.set(id, (await Promise.allSettled([done]))[0])
    }
    for (let left = this.shards; left.length > 0; left = this.shards.filter(({ id }) => !outcomes.has(id)))
      await Promise.all(left.map(visit))
    return this.shards.map((shard) => [shard, outcomes.get(shard.id) as PromiseSettledResult<T>])
  }

  /** Like `callPage`, for the keys of all shards. */
  readonly page = (...words: readonly RequestArgument[]): Promise<readonly ReplyValue[]> => {
    const args = ['PAGE', ...words, 'COLLECTIONS']
    return retry(policy, async () => {
      const { owners } = this
      const atEach = <T>(work: (wire: Wire) => Promise<T>) =>
        Promise.all(owners.map(({ id }) => this.use(() => id, work)))
      const page = mergedPage(args, await atEach((wire) => wire.request(shareOf(args, owners.length))))
      if (page !== undefined) return page
      await atEach((wire) => this.#learnFrom(wire))
      throw temporaryExit(unserved)
    })
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.allSettled([...this.#wires.values()].map(async (opened) => (await opened).wire.close()))
  }

  #connect(id = ''): Promise<ShardWire> {
    const open = this.#wires.get(id)
    const shard = shardOf(this.map, id)
    if (open !== undefined) return open
    if (shard === undefined) throw exit(exitCodes.failed, unserved)
    const opening = connectTo(shard, this.#server).then((opened) => {
      // Without it, a former leader closes the connection instead of answering.
      opened.wire.call('CLIENT', 'CAPA', 'redirect').catch(() => undefined)
      return opened
    })
    this.#wires.set(id, opening)
    return opening
  }

  async #learnFrom(wire: Wire): Promise<void> {
    const map = (await mapAt(wire))?.map
    if (map !== undefined) this.#routes.learn(map)
  }
}

const unserved = 'No shard serves some of the keys at present. "varve shards status" shows why.'

/** The work gets a router if the server belongs to a sharded cluster. */
export async function withRouter<T>(
  flags: ClientFlags,
  work: (wire: Wire, router: ShardRouter | undefined, target: Target) => Promise<T>
): Promise<T> {
  const target = await targetOf(flags)
  return withTarget(target, async (wire) => {
    await using router = await ShardRouter.at(wire, target)
    return await work(wire, router, target)
  })
}

/** Runs the work at the server of the flags. If a member of a shard refuses it, it runs at the leader that owns the key. */
export async function withOwner<T>(flags: ClientFlags, key: string, work: (wire: Wire) => Promise<T>): Promise<T> {
  const target = await targetOf(flags)
  return withTarget(target, (wire) =>
    work(wire).catch(async (error: unknown) => {
      await using router = isTemporary(error) ? await ShardRouter.at(wire, target).catch(() => undefined) : undefined
      if (router === undefined) throw error
      return await router.use(() => router.ownerIdOf(key), work)
    })
  )
}
