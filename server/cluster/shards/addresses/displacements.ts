// Displacements: finds the members at whose address for clients another server answers. Clients are not sent there,
// because that server would acknowledge their writes.
//
// 1. Only a member that is out of contact is probed. One that is in contact holds its ports, and its address may lead
//    elsewhere from here than from the clients, as behind a NAT.
// 2. An address that does not answer displaces no member. Nor does the loopback address of another machine or container,
//    which is not probed.
// 3. Each member finds this out for itself, and keeps it in memory. The map does not change, so a member that returns is
//    still known.

import { setMaxListeners } from 'node:events'
import type { Clock } from '../../../../lib/internal/base.ts'
import { endpointText } from '../../../base/net/addresses.ts'
import { isLoopback } from '../../../base/net/loopback.ts'
import type { Shard, ShardMap, ShardMember } from '../../../base/topology/shards/map.ts'
import type { ClusterMember } from '../../../base/topology/view.ts'
import type { Log } from '../../../core/logging/log.ts'
import type { Finding, ProbedAddress } from './identity-probe.ts'

export interface DisplacementsContext {
  readonly links: {
    readonly map: ShardMap | undefined
    onChange(listener: () => void): () => void
    outOfContact(shard: Shard): readonly ShardMember[]
  }
  readonly own: () => Pick<ClusterMember, 'id' | 'peer'> | undefined
  readonly probe: (address: ProbedAddress, signal: AbortSignal) => Promise<Finding>
  readonly clock: Clock
  readonly log: Pick<Log, 'error'>
}

interface Watch {
  readonly memberId: string
  isProbing: boolean
  hasStranger: boolean
}

const tickMs = 500
const advice =
  'Stop that server, and start the member with its own directory. If the whole shard is lost, use "varve shards rejoin".'

const hostOf = (address: string): string => address.slice(0, address.lastIndexOf(':'))

export class Displacements {
  readonly #context: DisplacementsContext
  readonly #closed = new AbortController()
  readonly #stop: () => void
  /** One for each port of a member that is out of contact. */
  #watches = new Map<string, Watch>()
  #displaced = new Set<string>()
  /** Undefined while the member has no map, and so no timer. */
  #cancelTick: (() => void) | undefined

  constructor(context: DisplacementsContext) {
    this.#context = context
    setMaxListeners(0, this.#closed.signal)
    this.#stop = context.links.onChange(() => this.#schedule())
    this.#schedule()
  }

  has(memberId: string): boolean {
    return this.#displaced.has(memberId)
  }

  close(): void {
    this.#stop()
    this.#cancelTick?.()
    this.#closed.abort()
  }

  #schedule(): void {
    const { links, clock } = this.#context
    if (links.map !== undefined) this.#cancelTick ??= clock.after(tickMs, () => this.#tick())
  }

  #tick(): void {
    const { links } = this.#context
    const { id: mapId = '', shards = [] } = links.map ?? {}
    const before = this.#watches
    this.#watches = new Map()
    for (const shard of shards) {
      for (const { id, host, port: first, clusterPort = first, tls } of this.#suspects(shard)) {
        for (const port of new Set([first, clusterPort])) {
          const key = `${mapId} ${id} ${host} ${port}`
          const watch = before.get(key) ?? { memberId: id, isProbing: false, hasStranger: false }
          this.#watches.set(key, watch)
          if (!watch.isProbing) void this.#probe(watch, shard.name, { host, port, tls, mapId, shardId: shard.id })
        }
      }
    }
    this.#update()
    this.#cancelTick = undefined
    this.#schedule()
  }

  #suspects(shard: Shard): readonly ShardMember[] {
    const { links, own } = this.#context
    const { id: ownId, peer: ownPeer = [] } = own() ?? {}
    const isHere = (host: string): boolean => isLoopback(host) || ownPeer.map(hostOf).includes(host)
    return links
      .outOfContact(shard)
      .filter(({ id, host, peer }) => id !== ownId && (!isLoopback(host) || peer.map(hostOf).some(isHere)))
  }

  async #probe(watch: Watch, shard: string, address: ProbedAddress): Promise<void> {
    const { probe, log } = this.#context
    watch.isProbing = true
    const finding = await probe(address, this.#closed.signal)
    watch.isProbing = false
    if (finding === 'unclear' || watch.hasStranger === (finding === 'stranger')) return
    watch.hasStranger = finding === 'stranger'
    this.#update()
    if (watch.hasStranger)
      log.error({ shard, address: endpointText(address), advice }, 'another server answers at the address of a shard')
  }

  #update(): void {
    const displaced = [...this.#watches.values()].filter(({ hasStranger }) => hasStranger)
    this.#displaced = new Set(displaced.map(({ memberId }) => memberId))
  }
}
