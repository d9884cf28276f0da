// ShardChannel: the connections between the members of a sharded cluster, which carry calls. The host decides which
// shards belong to the cluster, and is asked again for each request.

import type { Address } from '../../../base/net/connection.ts'
import type { Connection } from '../connection.ts'
import { TransportFault } from '../fault.ts'
import type { DialTarget, HandshakeRefusal, ShardRoute } from '../handshake.ts'
import type { Wiring } from '../wiring.ts'
import { type CallMessage, callFrame, readCall } from './call-frames.ts'
import { ShardConnection } from './connection.ts'

/** The certificate of the dialling node must be issued for one of `names`. */
export type Admission = { readonly names: readonly string[] } | HandshakeRefusal

export interface ShardHost {
  /** The certificate is checked again whenever the result is another object. */
  admit(route: ShardRoute): Admission
  /** Never rejects. */
  answer(request: CallMessage, route: ShardRoute): Promise<CallMessage>
}

const noShard: HandshakeRefusal = { code: 'stranger', sentence: 'The node is starting or stopping.' }

export class ShardChannel {
  host: ShardHost | undefined
  /** A node takes this one for a member of a shard. It has not been authenticated. */
  onDialled: ((route: ShardRoute) => void) | undefined
  readonly #wiring: Wiring
  readonly #accepted = new Set<Connection>()

  constructor(wiring: Wiring) {
    this.#wiring = wiring
  }

  /** The caller has to close the connection. */
  open(address: Address, target: DialTarget): ShardConnection {
    return new ShardConnection(this.#wiring, address, target)
  }

  admit(route: ShardRoute): Admission {
    this.onDialled?.(route)
    return this.host?.admit(route) ?? noShard
  }

  take(connection: Connection, route: ShardRoute): void {
    const { limits, security } = this.#wiring
    const running = { count: 0, bytes: 0 }
    let checked = this.admit(route)
    this.#accepted.add(connection)
    connection.become(limits.logBytesMax, (kind, payload) => {
      const admission = this.admit(route)
      if ('sentence' in admission) throw new TransportFault('REFUSED', admission.sentence)
      const fault = admission === checked ? undefined : security.certificateFault(connection.socket, admission.names)
      if (fault !== undefined) throw new TransportFault('REFUSED', fault)
      checked = admission
      if (
        running.count >= limits.callsMax ||
        Math.max(running.bytes, connection.waitingBytes) > limits.callQueueBytesMax
      )
        throw new TransportFault('REFUSED', 'Too many requests are waiting for their answers.')
      const request = readCall(kind, payload)
      // A long request leaves room for those that arrive with its end.
      const bytes = Math.min(payload.length, limits.callQueueBytesMax / 2)
      running.count++
      running.bytes += bytes
      void this.host?.answer(request, route).then((answer) => {
        running.count--
        running.bytes -= bytes
        connection.write(callFrame(request.id, answer).parts)
      })
    })
  }

  ended(connection: Connection): void {
    this.#accepted.delete(connection)
  }

  close(): void {
    this.host = undefined
    for (const connection of this.#accepted) connection.end('own', new TransportFault('CLOSED', 'The node stops.'))
  }
}
