// Receives the messages of the peers in the steady channels. If a peer opens a new connection in a channel, the
// previous one is closed.
//
// The core trusts the `from` field of a message, so this field is set from the handshake, not from the received bytes.
// Only `propose` carries its own `from`, which the core does not use except to forward it.
import type { NodeId, PeerMessage as RaftMessage } from '../raft/types.ts'
import type { Accepted } from './acceptor.ts'
import { ByteReader } from './bytes.ts'
import { channelOf, peerMessageChannel, type SteadyChannel } from './channels.ts'
import { badBytes, TransportFault } from './fault.ts'
import { frameKinds } from './frames.ts'
import { messageKindOf } from './message-codec.ts'
import type { Wiring } from './wiring.ts'

export class Inbound {
  readonly #wiring: Wiring
  readonly #onMessage: (message: RaftMessage) => void
  readonly #onPeerMessage: (peer: NodeId, message: Buffer) => void
  readonly #byChannel: Readonly<Record<SteadyChannel, Map<NodeId, Accepted>>> = { control: new Map(), log: new Map() }

  constructor(
    wiring: Wiring,
    onMessage: (message: RaftMessage) => void,
    onPeerMessage: (peer: NodeId, message: Buffer) => void
  ) {
    this.#wiring = wiring
    this.#onMessage = onMessage
    this.#onPeerMessage = onPeerMessage
  }

  take(accepted: Accepted, channel: SteadyChannel): void {
    const { connection, peer } = accepted
    const byPeer = this.#byChannel[channel]
    const before = byPeer.get(peer.id)
    byPeer.set(peer.id, accepted)
    before?.connection.bye('own', new TransportFault('CLOSED', 'A newer connection replaces it.'))
    const { limits, codec } = this.#wiring
    const route = { from: peer.id, to: this.#wiring.identity().id }
    connection.become(channel === 'control' ? limits.controlBytesMax : limits.logBytesMax, (kind, payload) => {
      if (kind === frameKinds.peerMessage && channel === peerMessageChannel) {
        this.#onPeerMessage(peer.id, payload)
        return
      }
      const name = messageKindOf(kind)
      if (name === undefined || channelOf(name) !== channel) {
        throw badBytes(`a frame of kind ${kind} came over the ${channel} lane`)
      }
      this.#onMessage(codec.decode(name, new ByteReader(payload), route))
    })
  }

  has(id: NodeId, channel: SteadyChannel): boolean {
    return this.#byChannel[channel].has(id)
  }

  /** @see Connection.arrivingBytes */
  arrivingBytes(id: NodeId, channel: SteadyChannel): number {
    return this.#byChannel[channel].get(id)?.connection.arrivingBytes ?? 0
  }

  receivedBytes(id: NodeId, channel: SteadyChannel): number {
    return this.#byChannel[channel].get(id)?.connection.receivedBytes ?? 0
  }

  ended(accepted: Accepted, channel: SteadyChannel): void {
    const byPeer = this.#byChannel[channel]
    if (byPeer.get(accepted.peer.id) === accepted) byPeer.delete(accepted.peer.id)
  }

  keepAlive(nowMs: number, wasBlocked: boolean): void {
    for (const { connection } of this.#all()) {
      if (wasBlocked) connection.resetSilence(nowMs)
      connection.keepAlive(nowMs, this.#wiring.limits.silentMs)
    }
  }

  /** Closes the connections of all peers that are not in `ids`. */
  keep(ids: ReadonlySet<NodeId>): void {
    for (const { connection, peer } of this.#all()) {
      if (!ids.has(peer.id))
        connection.bye('own', new TransportFault('CLOSED', `"${peer.name}" was removed from the cluster.`))
    }
  }

  close(): void {
    for (const { connection } of this.#all()) connection.end('own', new TransportFault('CLOSED', 'The node stops.'))
  }

  #all(): Accepted[] {
    return [...this.#byChannel.control.values(), ...this.#byChannel.log.values()]
  }
}
