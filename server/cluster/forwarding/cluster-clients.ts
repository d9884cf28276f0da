// ClusterClients: keeps the clients of a member's server working when the leader changes or this member stops. Clients
// that only listen would not notice that this member is cut off: their caches are invalidated, and subscribers are
// disconnected, which is the only way to tell them that they have missed a message.

import { randomUUID } from 'node:crypto'
import type { ReadonlyRegistry } from '../../../lib/internal/base.ts'
import { ClusterPorts } from '../../base/topology/cluster-ports.ts'
import type { Trouble } from '../../base/topology/condition.ts'
import { assessCluster } from '../../base/topology/health/assessment.ts'
import { Conditions } from '../../base/topology/health/conditions.ts'
import { LeaderWatch } from '../../base/topology/leader-watch.ts'
import type { Ownership } from '../../base/topology/shards/ownership.ts'
import type { ServedShards } from '../../base/topology/shards/view.ts'
import type { Caller, ServedCluster } from '../../core/commands/base/caller.ts'
import { listensToSentinels, publishSwitch } from '../../core/commands/cluster/sentinel.ts'
import { isTransferring } from '../../core/commands/cluster/varve-cluster.ts'
import { endMovedSubscriptions } from '../../core/commands/pubsub/slots.ts'
import type { ClientConnection } from '../../core/connection/client-connection.ts'
import type { Broker } from '../../core/services/pubsub/broker.ts'
import { Deliveries } from '../../core/services/pubsub/deliveries.ts'
import { MessageOrder } from '../../core/services/pubsub/message-order.ts'
import { Relay } from '../../core/services/pubsub/relay.ts'
import type { ForwarderContext } from './context.ts'
import { Forwarder } from './forwarding.ts'
import { Freshness } from './freshness.ts'
import { SentinelHold } from './sentinel-hold.ts'
import { SentinelNotices } from './sentinel-notices.ts'

interface ClusterClientsContext extends ForwarderContext {
  readonly shards?: ServedShards | undefined
  readonly masterName: string
  readonly broker: Broker
  readonly connections: ReadonlyRegistry<ClientConnection>
  readonly onStale: (isStale: boolean) => void
}

/** The time that clients get to move to another member. A member that is removed stays connected for longer. */
const drainMs = 1_000
/** A member becomes stale after about 4 seconds, so its clients wait for about 10. */
const staleTicksMax = 7

const followsRedirects = ({ isClusterClient, link, knowsRedirect, server }: Caller): boolean =>
  isClusterClient || link.isOnClusterPort || knowsRedirect || server.store.shard?.ownership !== undefined

const lastMoveOf = (ownership: Ownership | undefined): string | undefined =>
  ownership?.fault === undefined ? ownership?.record.ended.at(-1)?.id : undefined

/** This member itself publishes the invalidations and the events of a Sentinel, so it cannot miss them. */
function listensToOthers(caller: Caller): boolean {
  const { channels, patterns, shardChannels } = caller
  if (shardChannels.size > 0 || [...patterns.keys()].some((pattern) => pattern.includes('*'))) return true
  return channels.size + patterns.size > Number(channels.has('__redis__:invalidate')) && !listensToSentinels(caller)
}

export class ClusterClients {
  readonly deliveries: Deliveries
  readonly forwarder: Forwarder
  readonly relay: Relay
  readonly #order: MessageOrder
  readonly ports: ClusterPorts
  readonly watch: LeaderWatch
  readonly hold: SentinelHold
  readonly served: ServedCluster
  readonly #context: ClusterClientsContext
  readonly #freshness: Freshness
  readonly #conditions: Conditions
  readonly #notices: SentinelNotices
  readonly #stopFollowingSlots: (() => void) | undefined
  #isDrained = false
  #staleTicks = 0

  constructor(context: ClusterClientsContext) {
    const { view, broker, masterName, nowMs } = context
    this.#context = context
    this.ports = new ClusterPorts(view)
    this.hold = new SentinelHold(context)
    this.#notices = new SentinelNotices({
      ...context,
      hold: this.hold,
      publish: (change) => publishSwitch(broker, this.served, change)
    })
    this.watch = new LeaderWatch(view, {
      nowMs,
      onStepDown: () => {
        context.server().scripts.leadershipLost()
        this.hold.steppedDown()
        this.#disconnect()
      },
      onSwitch: (change) => this.#notices.switched(change)
    })
    this.deliveries = new Deliveries({
      view,
      incarnation: randomUUID(),
      queuedBytesMax: () => this.#queuedBytesMax,
      onLoss: () => this.#disconnectSubscribers(),
      lastNumber: () => this.relay.lastNumber,
      onNumber: (member, number) => this.#order.passed(member, number)
    })
    this.#order = new MessageOrder({
      ...context,
      isCutOff: (member) => view.peers.some(({ id, isConnected }) => id === member && !isConnected)
    })
    this.relay = new Relay({
      view,
      nowMs,
      order: this.#order,
      deliveries: this.deliveries,
      broadcast: (channel, message, place) => context.shards?.publish(channel, message, place),
      dateMs: () => context.server().nowMs()
    })
    this.#freshness = new Freshness(context.store.reads, context.onStale)
    this.#conditions = new Conditions(view, () => this.#trouble())
    this.forwarder = new Forwarder(context)
    this.#stopFollowingSlots = this.#followSlots()
    this.served = {
      view,
      shards: context.shards,
      notices: this.#notices,
      hold: this.hold,
      watch: this.watch,
      ports: this.ports,
      masterName,
      relayed: this.relay.counts,
      freshness: this.#freshness,
      conditions: this.#conditions,
      assess: () => assessCluster({ view, conditionOf: (id) => this.#conditions.of(id) })
    }
  }

  /** The server listens. */
  start(clusterPort: number | undefined): void {
    const { shards } = this.#context
    this.ports.start(clusterPort)
    this.#conditions.start()
    shards?.start({
      ports: this.ports,
      assess: this.served.assess,
      counts: this.relay.counts,
      queuedBytesMax: () => this.#queuedBytesMax,
      deliver: (channel, message, place) => this.#order.deliver(channel, message, 'channels', place),
      passed: (member, number) => this.#order.passed(member, number),
      onLoss: () => this.#disconnectSubscribers()
    })
  }

  /** The limit for the published messages on their way to one member. */
  get #queuedBytesMax(): number {
    return this.#context.server().limits.outputBytesTotalMax
  }

  /**
   * Lets RESP clients move to other members before this one stops. Clients that follow redirects leave by themselves.
   * The connection of any other ends together with a reply, when the client is least likely to be sending a request.
   */
  async drain(): Promise<void> {
    const { connections, after } = this.#context
    this.#context.server().waits.close()
    const all = [...connections.values()].filter(({ language }) => language === 'resp')
    for (const connection of all)
      if (!connection.isOnClusterPort && !connection.caller.knowsRedirect) connection.endWithReply()
    let cancel = (): void => {}
    await Promise.race([
      Promise.all(all.map(({ closed }) => closed)),
      // To stop would run the held writes of clients that are about to repeat them.
      new Promise<void>((resolve) => (cancel = after(drainMs, resolve))).then(() => this.hold.whenReleased())
    ])
    cancel()
  }

  /** Has to be called about once a second. */
  tick(): void {
    this.forwarder.tick()
    this.ports.announce()
    this.deliveries.tick()
    this.#order.tick()
    this.#freshness.tick(this.#context.view.quorumSyncMs)
    if (this.#freshness.isStale) this.#tellListeners()
    this.#releaseWaits()
    this.#conditions.tick()
  }

  close(): void {
    for (const part of [this.watch, this.relay, this.forwarder, this.ports, this.hold, this.#notices]) part.close()
    this.deliveries.close()
    this.#order.close()
    this.#conditions.close()
    this.#stopFollowingSlots?.()
  }

  #trouble(): Trouble | undefined {
    const { view, store, server } = this.#context
    const stats = store.engineStats()
    if (view.damage !== undefined) return 'damaged'
    if (stats?.health === 'stopped') return 'stopped'
    if (server().stalls?.reason !== undefined) return 'stalled'
    if (stats?.damage !== undefined) return 'damaged'
    return this.#freshness.isStale ? 'stale' : undefined
  }

  /** This member does not see the writes to slots that have left. A waiter that runs again is redirected. */
  #followSlots(): (() => void) | undefined {
    const { store, server, connections } = this.#context
    let last = store.shard?.ownership
    return store.shard?.onChange(() => {
      const before = last
      last = store.shard?.ownership
      // The target may take writes long before this shard hears of that.
      const isNewFence = last?.isFenced === true && before?.isFenced !== true
      if (last?.stamp !== before?.stamp || isNewFence) server().trackingTable.invalidateAll()
      // A waiter may have met the fence of a move that was then aborted.
      if (last?.stamp !== before?.stamp || lastMoveOf(last) !== lastMoveOf(before)) server().waits.wakeAll()
      if (last?.isOutside === true) this.#disconnectSubscribers()
      if (last !== undefined && last.stamp !== before?.stamp)
        for (const { caller } of connections.values()) endMovedSubscriptions(caller, last)
    })
  }

  /**
   * Repeated while this member is stale, because local reads fill the caches again and subscribers come back. A member
   * that has a leader still gets messages, but it finds expired keys only in the entries that it has applied.
   */
  #tellListeners(): void {
    const { trackingTable, activity } = this.#context.server()
    trackingTable.invalidateAll()
    if (this.watch.isLeaderless || activity.notifications.reportsExpiries) this.#disconnectSubscribers()
  }

  /**
   * Closes the connections of waiting clients, so that they go on with another member: once when this member is
   * drained, and as long as it is cut off. A client that comes back to a drained member may wait there, because it has
   * no other address.
   */
  #releaseWaits(): void {
    const { view, connections, server } = this.#context
    const wasDrained = this.#isDrained
    this.#isDrained = view.drains?.member?.id === view.ownId
    this.#staleTicks = this.#freshness.isStale ? this.#staleTicks + 1 : 0
    if ((wasDrained || !this.#isDrained) && this.#staleTicks < staleTicksMax) return
    for (const { caller } of connections.values()) server().waits.of(caller)?.end('release')
  }

  #disconnectSubscribers(): void {
    for (const connection of this.#context.connections.values())
      if (listensToOthers(connection.caller)) void connection.stop()
  }

  /**
   * Disconnects the clients that have no other way to find the new leader. Forwarding is such a way after a handover.
   * Without one, this member may be cut off from the others. A wait follows the leader by itself.
   */
  #disconnect(): void {
    const { connections, view, server } = this.#context
    for (const connection of connections.values()) {
      const isTold =
        connection.language === 'line' || followsRedirects(connection.caller) || listensToSentinels(connection.caller)
      const isForwarded = view.isHandingOver === true && this.forwarder.serves(connection.caller)
      const isWaiting = server().waits.of(connection.caller) !== undefined
      if (!isTold && !isForwarded && !isWaiting && !isTransferring(connection.caller)) connection.leave()
    }
  }
}
