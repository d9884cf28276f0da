// ShardConnections: the connections of this member to the members of all shards, and the rule for accepting theirs. A
// connection is opened by its first call, and closed after a minute without one.

import { deadlines, msOf } from '../../../base/topology/deadlines.ts'
import type { Shard, ShardMember } from '../../../base/topology/shards/map.ts'
import { hostsOf, parseAddress } from '../../transport/address.ts'
import { faultOf, TransportFault } from '../../transport/fault.ts'
import type { ShardRoute } from '../../transport/handshake.ts'
import type { CallMessage } from '../../transport/shards/call-frames.ts'
import { bytesPerMs } from '../../transport/shards/connection.ts'
import type { Admission } from '../../transport/shards/shard-channel.ts'
import type { Dialled, LinksContext } from './context.ts'
import type { LiveMap } from './live-map.ts'

export interface Recipient {
  readonly shardId: string
  readonly member: ShardMember
  /** Each kind has its own connection, so that none of them delays another. */
  readonly kind: 'short' | 'long' | 'query' | 'published' | 'mapProbe'
}

interface CallLimits {
  /** @see ShardCalls.syncMsOf */
  readonly syncMs?: number
  readonly queuedBytesMax?: number
}

const idleMsMax = 60_000
const stopping = 'This member is stopping.'
/** The refused member recognizes these sentences, so they must not change. */
const replaced = 'A restored group has replaced shard'
const removed = 'The connecting shard was removed from the cluster.'

export class ShardConnections {
  readonly #channel: LinksContext['channel']
  readonly #live: LiveMap
  readonly #open = new Map<string, Dialled>()
  readonly #admissions = new WeakMap<Shard, Admission>()
  /** A removed shard is missing from its own map, and still has to announce that. */
  #generation = 0
  #dials = 0
  #isClosed = false

  constructor(channel: LinksContext['channel'], live: LiveMap) {
    this.#channel = channel
    this.#live = live
  }

  /** Rejects with a TransportFault. Its code is UNREACHABLE if the request was not sent. */
  async call(
    recipient: Recipient,
    request: CallMessage,
    { syncMs, queuedBytesMax }: CallLimits = {}
  ): Promise<CallMessage> {
    const { map, own, muted } = this.#live
    if (muted !== undefined && recipient.kind !== 'mapProbe') throw new TransportFault('CLOSED', muted)
    try {
      const timeoutMs = msOf(deadlines.shardCall, syncMs) + (request.bytes?.length ?? 0) / bytesPerMs
      return await this.#connectionTo(recipient).call(request, timeoutMs, queuedBytesMax)
    } catch (error) {
      const { message } = faultOf(error)
      if (map === undefined || map.id !== this.#live.map?.id || own === undefined || own.id !== this.#live.ownId)
        throw error
      if (message.startsWith(replaced)) this.#live.learnReplaced(own.stamp[0])
      if (message === removed) this.#live.learn({ id: map.id, shards: [], ranges: [], removedIds: [own.id] })
      throw error
    }
  }

  /**
   * The members of a shard trust each other, so the certificate of any known one stands for the shard. The name that a
   * node states proves nothing. A member with a new name and host is accepted once a known one has told of it.
   */
  admit({ mapId, fromId, generation, toId }: ShardRoute): Admission {
    const { map, ownId } = this.#live
    if (map === undefined) return { code: 'stranger', sentence: 'The node belongs to no sharded cluster.' }
    if (mapId !== map.id) return { code: 'cluster', sentence: 'The nodes belong to different sharded clusters.' }
    if (toId !== ownId) return { code: 'recipient', sentence: 'The node at this address belongs to another shard.' }
    if (map.removedIds.includes(fromId)) return { code: 'stranger', sentence: removed }
    const shard = this.#live.shard(fromId)
    if (shard === undefined) return { code: 'stranger', sentence: 'The connecting shard has not been added yet.' }
    if (generation < shard.stamp[0])
      return { code: 'identity', sentence: `${replaced} ${shard.name}. Stop the old members.` }
    const admission = this.#admissions.get(shard) ?? {
      names: [...new Set(shard.members.flatMap(({ name, peer }) => [name, ...hostsOf(peer)]))]
    }
    this.#admissions.set(shard, admission)
    return admission
  }

  tick(): void {
    for (const [key, connection] of this.#open) {
      if (connection.idleMs > idleMsMax || this.#live.map === undefined) connection.close('The connection was idle.')
      if (connection.isEnded) this.#open.delete(key)
    }
  }

  close(): void {
    this.#isClosed = true
    for (const connection of this.#open.values()) connection.close(stopping)
  }

  #connectionTo({ shardId, member: { id, name, peer }, kind }: Recipient): Dialled {
    const { map, ownId } = this.#live
    if (this.#isClosed) throw new TransportFault('CLOSED', stopping)
    if (map === undefined || ownId === undefined) throw new TransportFault('CLOSED', 'This cluster is not sharded.')
    this.#generation = this.#live.own?.stamp[0] ?? this.#generation
    const key = `${map.id} ${this.#generation} ${ownId} ${shardId} ${kind} ${peer} ${name}`
    const open = this.#open.get(key)
    if (open?.isEnded === false) return open
    const address = parseAddress(peer[this.#dials++ % peer.length] ?? '')
    if (address === undefined) throw new TransportFault('UNREACHABLE', `Member ${name} has no valid address.`)
    const memberId = kind === 'mapProbe' ? undefined : id
    const route = { mapId: map.id, fromId: ownId, generation: this.#generation, toId: shardId, memberId }
    const connection = this.#channel.open(address, { name, route })
    this.#open.set(key, connection)
    return connection
  }
}
