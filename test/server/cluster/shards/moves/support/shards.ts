// Shards: groups of members in memory, each member with its Moves. The test sees every call between the groups.
import { expect } from 'vitest'
import native from '#native'
import type { PageLimits } from '../../../../../../lib/base/source.ts'
import { allOwners, allSubkeys } from '../../../../../../lib/collections/structures/subkeys.ts'
import type { ShardCalls, ShardMessage } from '../../../../../../server/base/topology/shards/calls.ts'
import type { EndedMove, MoveOrder } from '../../../../../../server/base/topology/shards/moves.ts'
import type { ShardRecord } from '../../../../../../server/base/topology/shards/record.ts'
import type { ClusterMember } from '../../../../../../server/cluster/member/member.ts'
import type { BatchHeader } from '../../../../../../server/cluster/shards/moves/messages.ts'
import { Moves } from '../../../../../../server/cluster/shards/moves/moves.ts'
import { databaseIndexes } from '../../../../../../server/core/store/store.ts'
import { type Ask, connectTo } from '../../../../support/ask.ts'
import { atEnd, served } from '../../../../support/served.ts'
import { Members, type MembersOptions } from '../../../support/members.ts'
import { TickClock } from '../../../support/served-members.ts'

export interface Call extends ShardMessage {
  readonly name: string
  /** Can be repeated at any time. */
  readonly deliver: () => Promise<ShardMessage>
}

interface ShardsOptions extends MembersOptions {
  readonly count?: number
  readonly batchLimits?: PageLimits
}

const names = ['a', 'b', 'c']

/** `a` begins with all slots. By default, a move takes the slots of the tag {b} from `a` to `b`, but not those of {a}. */
export class Shards {
  readonly members: Members
  readonly calls: Call[] = []
  /** As "shard step". */
  readonly steps: string[] = []
  readonly overQuota = new Set<string>()
  carry = (call: Call): Promise<ShardMessage> => call.deliver()
  readonly #options: ShardsOptions
  readonly #clock: TickClock
  readonly #moves = new Map<number, Moves>()
  readonly #servers = new Map<number, ReturnType<typeof served>>()
  readonly #handlers = new Map<string, Parameters<ShardCalls['handle']>[1]>()
  #orders = 0

  private constructor(members: Members, clock: TickClock, options: ShardsOptions) {
    this.members = members
    this.#clock = clock
    this.#options = options
  }

  static async start(options: ShardsOptions = {}): Promise<Shards> {
    const { count = 2, groupSize = 1 } = options
    const clock = new TickClock()
    const onTick = (id: number) => id === 1 && clock.tick()
    const members = await Members.start(count * groupSize, 1, { ...options, groupSize, onTick })
    atEnd(() => members.close())
    const shards = new Shards(members, clock, options)
    const ranges = [{ first: 0, last: 16_383, shardId: 'a', epoch: 1 }]
    const described = names.map((id) => {
      const member = { id, name: id, host: id, port: 6379, tls: false, peer: [], isOnline: true }
      return { id, name: id, members: [member], leaderId: id, stamp: [0, 0, 0] as const }
    })
    const map = { id: 'lakes', shards: described, removedIds: [], ranges }
    for (const shardId of names.slice(0, count)) {
      await members.until(() => shards.leaderOf(shardId) > 0)
      const owned = shardId === 'a' ? ranges : []
      await shards.store(shardId).shard.change(() => ({ formatVersion: 1, shardId, owned, ended: [], map }))
    }
    for (const { id } of members.nodes) shards.restartMoves(id)
    return shards
  }

  /** The member forgets all that it knew of a move in memory. */
  restartMoves(id: number): void {
    const own = this.#shardOf(id)
    const calls: ShardCalls = {
      handle: (name, handler) => void this.#handlers.set(`${id} ${name}`, handler),
      call: (to, name, message) => {
        const deliver = async () => {
          const handler = this.#handlers.get(`${this.leaderOf(to)} ${name}`)
          if (handler === undefined) throw new Error('The shard has no leader.')
          return copyOf(await handler(copyOf(message), own))
        }
        const call = { ...message, name, deliver }
        this.calls.push(call)
        return this.carry(call)
      }
    }
    const info = (fields: unknown) => void this.steps.push(`${own} ${(fields as { step: string }).step}`)
    const { batchLimits = { entriesMax: 8, bytesMax: 2 ** 16 } } = this.#options
    const context = { store: this.members.store(id), calls, clock: this.#clock, log: { info, warn: () => {} } }
    this.#moves.get(id)?.close()
    const moves = new Moves({ ...context, batchLimits, isOverQuota: () => this.overQuota.has(own) })
    this.#moves.set(id, moves)
    atEnd(() => moves.close())
  }

  #shardOf(id: number): string {
    return names[Math.floor((id - 1) / (this.#options.groupSize ?? 1))] as string
  }

  /** 0 if there is none. */
  leaderOf(shard: string): number {
    const leading = this.members.nodes.filter(
      ({ id, store }) => this.#shardOf(id) === shard && store?.leadership.isReady
    )
    return leading.sort((x, y) => (y.store?.raftStatus.term ?? 0) - (x.store?.raftStatus.term ?? 0))[0]?.id ?? 0
  }

  async replaceLeader(shard: string): Promise<void> {
    const old = this.leaderOf(shard)
    this.members.isolate(old)
    await this.members.until(() => ![0, old].includes(this.leaderOf(shard)))
    this.members.mend()
  }

  store(shard: string): ClusterMember {
    return this.members.store(this.leaderOf(shard))
  }

  record(shard: string): ShardRecord {
    return this.store(shard).shard.record as ShardRecord
  }

  moves(shard: string): Moves {
    return this.#moves.get(this.leaderOf(shard)) as Moves
  }

  async connect(shard: string): Promise<Ask> {
    const id = this.leaderOf(shard)
    const server = this.#servers.get(id) ?? served({ store: this.store(shard), clock: this.#clock })
    this.#servers.set(id, server)
    return connectTo((await server).address)
  }

  /** For a test whose calls wait for the replies of clients. A throttled reply would wait for these calls in turn. */
  stopThrottling(): void {
    for (const { store } of this.members.nodes)
      Object.defineProperty(store?.shard, 'throttle', { get: () => undefined, set: () => {} })
  }

  async begin(given: Partial<MoveOrder> = {}): Promise<MoveOrder> {
    const usual = { sourceId: 'a', targetId: 'b', slots: [[0, 8_191]], bytesPerSecond: 2 ** 30 } as const
    const order = { ...usual, id: `move${++this.#orders}`, ...given }
    await this.moves(order.sourceId).begin(order)
    return order
  }

  /** Waits until no member has a move. */
  async end({ id, sourceId }: MoveOrder): Promise<EndedMove | undefined> {
    const { members } = this
    for (const last = members.ticks + 20_000; members.nodes.some(({ store }) => store?.shard.record?.move);) {
      if (members.ticks > last) throw new Error(`The move does not end: ${this.moves(sourceId).progress?.obstacle}`)
      await members.pass(1)
    }
    return this.record(sourceId).ended.find((move) => move.id === id)
  }

  async move(given?: Partial<MoveOrder>): Promise<void> {
    const ended = await this.end(await this.begin(given))
    expect(ended?.reason ?? ended?.outcome).toBe('done')
  }

  /** Resolves when the first such call is made. It is delivered after the returned function was called. */
  hold(isMeant: (call: Call) => boolean): Promise<() => void> {
    const { carry } = this
    return new Promise((resolve) => {
      this.carry = async (call) => {
        if (!isMeant(call)) return carry(call)
        this.carry = carry
        await new Promise<void>((release) => resolve(release))
        return carry(call)
      }
    })
  }

  /** What the leader has stored, whether it serves it or not. */
  async stored(shard: string): Promise<{ keys: number; subkeys: number }> {
    const { databases, database } = this.store(shard)
    let keys = 0
    for (const index of databaseIndexes)
      if (databases.storedIdOf(index) !== undefined) keys += await databases.spaceOf(index).count({ collections: true })
    const subkeys = await database.systemBytes.count({ gte: allSubkeys.gte, lt: allOwners.lt })
    return { keys, subkeys }
  }
}

export async function fillDisk({ members }: Shards, id: number): Promise<void> {
  const { fs, member } = members.node(id)
  native.memoryCapacity(fs, 1)
  member?.checkSpace()
  await members.until(() => member?.refusal !== undefined)
}

const copyOf = ({ fields, bytes }: ShardMessage): ShardMessage => ({
  fields: JSON.parse(JSON.stringify(fields)),
  bytes: bytes && Uint8Array.from(bytes)
})

export const batchOf = ({ fields: { piece } }: Call) => piece as BatchHeader | undefined
export const isFenced = ({ fields }: Call): boolean => 'fence' in fields
export const isSecondBatch = (call: Call): boolean => batchOf(call)?.number === 1
export const endsScan = (call: Call): boolean => batchOf(call)?.position.database === 17

export const words = (count: number, wordsOf: (i: number) => string): string =>
  Array.from({ length: count }, (_, i) => wordsOf(i)).join(' ')
