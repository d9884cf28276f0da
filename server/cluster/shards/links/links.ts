// Links: connects a member with the other shards of its cluster. On an unsharded member it only waits for a record.

import { fieldsOf, putFlags } from '../../../../lib/internal/base.ts'
import type { MessagePlace } from '../../../base/peers/message-ids.ts'
import type { Assessment } from '../../../base/topology/health/assessment.ts'
import type { KnownHealth } from '../../../base/topology/shards/health.ts'
import type { Shard, ShardMap, ShardMember } from '../../../base/topology/shards/map.ts'
import { formerShardKey } from '../../../base/topology/shards/record.ts'
import type { Joined } from '../../../base/topology/shards/status.ts'
import type { Claim, ShardClients, ShardLinks } from '../../../base/topology/shards/view.ts'
import { leaderOf, leads } from '../../../base/topology/view.ts'
import { systemDatabase } from '../../../core/store/store.ts'
import type { CallMessage } from '../../transport/shards/call-frames.ts'
import { Announcer } from './announcer.ts'
import { Broadcast } from './broadcast.ts'
import { claim, fork, undescribed } from './claim.ts'
import { ShardConnections } from './connections.ts'
import type { LinksContext } from './context.ts'
import { Guard } from './guard.ts'
import { found, join, left } from './join.ts'
import { LeaderCalls } from './leader-calls.ts'
import { LiveMap } from './live-map.ts'
import { MapProbe } from './map-probe.ts'

const tickMs = 1_000
const suspended = { code: 'stranger', sentence: 'The group at this address is suspended. Its log says why.' } as const

export class Links implements ShardLinks {
  readonly calls: LeaderCalls
  readonly #context: LinksContext
  readonly #live: LiveMap
  readonly #connections: ShardConnections
  readonly #announcer: Announcer
  readonly #mapProbe: MapProbe
  readonly #guard: Guard
  #clients: ShardClients | undefined
  #broadcast: Broadcast | undefined
  #stops: readonly (() => void)[] = []
  /** Undefined while the member has no map, and so no timer. */
  #cancelTick: (() => void) | undefined

  constructor(options: Omit<LinksContext, 'members'>) {
    const context = { ...options, members: () => this.#members() }
    this.#context = context
    this.#live = new LiveMap(context)
    this.#connections = new ShardConnections(context.channel, this.#live)
    this.calls = new LeaderCalls(context, this.#live, this.#connections)
    this.#announcer = new Announcer(context, this.#live, this.calls)
    this.#mapProbe = new MapProbe(context, this.#live, this.#connections)
    context.channel.host = {
      admit: (route) => (context.state.record?.suspension ? suspended : this.#connections.admit(route)),
      answer: (request, { fromId }) => this.#answer(request, fromId)
    }
    this.#guard = new Guard(context, this.#live, this.#mapProbe)
  }

  /** Clients must not be served before it resolves. */
  get ready(): Promise<void> {
    return this.#guard.ready
  }

  get muted(): string | undefined {
    return this.#live.muted
  }

  get ownId(): string | undefined {
    return this.#live.ownId
  }

  /** A suspended group shows only its own addresses, so that the clients of a copy never reach the original. */
  get map(): ShardMap | undefined {
    const { state, view } = this.#context
    if (state.record?.suspension === undefined) return this.#live.map
    const { map, shardId } = state.record
    const own = { members: this.#members(), leaderId: leaderOf(view)?.id }
    return { ...map, shards: map.shards.map((shard) => ({ ...undescribed(shard), ...(shard.id === shardId && own) })) }
  }

  /** Begins to answer and to announce, once the server listens. */
  start(clients: ShardClients): void {
    const { view, clock } = this.#context
    this.#clients = clients
    this.#broadcast = new Broadcast(this.#context, this.#live, this.#connections, clients)
    const update = (): void => {
      if (this.map === undefined) return
      this.#cancelTick ??= clock.after(tickMs, () => this.#tick())
      // Listeners run while the member applies entries, where it cannot take a write.
      queueMicrotask(() =>
        this.#logFaults(() => {
          this.#guard.update()
          this.#announcer.update()
        })
      )
    }
    this.#stops = [this.#live.onChange(update), view.onChange(update)]
    this.#tick()
  }

  onChange(listener: () => void): () => void {
    return this.#live.onChange(listener)
  }

  learn(map: ShardMap): void {
    const ids = (): string => String(this.map?.shards.map(({ id }) => id))
    const before = ids()
    this.#live.learn(map)
    if (ids() !== before && leads(this.#context.view)) void this.#announcer.tell('whole')
  }

  isReachable(shardId: string): boolean {
    return this.#announcer.isReachable(shardId)
  }

  /** The members of a shard that may have stopped. A removed or muted member calls no shard, so it doubts all others. */
  outOfContact({ id, members }: Shard): readonly ShardMember[] {
    const { ownId, own, muted } = this.#live
    if (id === ownId) return this.#members().filter(({ isOnline }) => !isOnline)
    const isAnswering = own !== undefined && muted === undefined && this.#announcer.isAnswering(id)
    return isAnswering ? members.filter(({ isOnline }) => !isOnline) : members
  }

  assess(): Assessment | undefined {
    return this.#clients?.assess?.()
  }

  health(): KnownHealth | undefined {
    return this.#announcer.health.known
  }

  publish(channel: Buffer, message: Buffer, place?: MessagePlace): void {
    this.#broadcast?.publish(channel, message, place)
  }

  found(name: string, isDryRun = false): Promise<void> {
    return found(this.#context, name, isDryRun)
  }

  join(name: string, map: ShardMap, isDryRun = false): Promise<void> {
    return join(this.#context, name, map, isDryRun)
  }

  async leave(): Promise<void> {
    const { map } = this
    await this.#context.state.change((record, { workspace }) => {
      const next = left(record, map)
      if (record !== undefined && next === undefined)
        workspace.put(systemDatabase, Buffer.from(formerShardKey), Buffer.from('true'), undefined, putFlags.shrinking)
      return next
    })
    void this.#announcer.tell('whole')
  }

  claim(request: Claim): Promise<Joined> {
    return claim(this.#context, this.#live, this.#mapProbe, request)
  }

  fork(name: string, isDryRun = false): Promise<Joined> {
    return fork(this.#context, this.#live, name, isDryRun)
  }

  async close(): Promise<void> {
    for (const stop of this.#stops) stop()
    this.#cancelTick?.()
    this.#guard.close()
    this.#announcer.close()
    this.#context.channel.close()
    await this.#broadcast?.close()
    this.#connections.close()
    this.#live.close()
  }

  async #answer(request: CallMessage, fromShardId: string): Promise<CallMessage> {
    const { name, isInquiry, fields } = fieldsOf(request.head)
    if (isInquiry === true) return this.#mapProbe.answer(fieldsOf(fields))
    // Until the server listens, the caller has to try the other members.
    if (this.#clients === undefined) return { head: { isFollower: true } }
    if (name !== 'publish') return this.calls.answer(request, fromShardId)
    this.#logFaults(() => this.#broadcast?.receive(request))
    return { head: {} }
  }

  #tick(): void {
    this.#cancelTick = this.map && this.#context.clock.after(tickMs, () => this.#tick())
    this.#logFaults(() => {
      this.#guard.update()
      this.#connections.tick()
      this.#broadcast?.tick()
      this.#announcer.tick()
      this.#live.save()
    })
  }

  #logFaults(work: () => void): void {
    try {
      work()
    } catch (err) {
      this.#context.log.error({ err }, 'a fault in the links between shards')
    }
  }

  /** A member that is joining or leaving counts as offline, so that clients are not sent to it. */
  #members(): ShardMember[] {
    const { members, peers } = this.#context.view
    return members.map((member) => {
      const { id, name, host, port, tls, peer = [], standing = 'replica' } = member
      const announced = this.#clients?.ports.of(member)
      const isOnline = standing === 'replica' && peers.find((one) => one.id === id)?.isConnected !== false
      return { id, name, host, port, clusterPort: announced === port ? undefined : announced, tls, peer, isOnline }
    })
  }
}
