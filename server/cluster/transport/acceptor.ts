// The listening side of the transport: it accepts connections, checks their handshake, and refuses unknown nodes.
//
// A refused node learns the reason, and both sides log it. Before its handshake is complete, a connection may send one
// short frame within a time limit, and the number of such connections is limited.
import { once } from 'node:events'
import type { AddressInfo, Server, Socket } from 'node:net'
import { ByteReader } from './bytes.ts'
import type { Channel } from './channels.ts'
import { Connection } from './connection.ts'
import { badBytes, faultOf, TransportFault } from './fault.ts'
import { frameKinds } from './frames.ts'
import {
  checkHello,
  type HandshakeRefusal,
  type Hello,
  readHello,
  refusalFrame,
  type ShardRoute,
  versionIn,
  welcomeFrame
} from './handshake.ts'
import type { MemberInfo } from './identity.ts'
import type { Admission } from './shards/shard-channel.ts'
import { tlsFault } from './tls-failures.ts'
import { certificateNames, type Wiring } from './wiring.ts'

export interface Accepted {
  readonly connection: Connection
  readonly channel: Channel
  /** The identity from the peer's hello. */
  readonly peer: MemberInfo
  readonly clusterId: string
  /** The highest cluster version that both sides support. */
  readonly version: number
  readonly release: string | undefined
  readonly route: ShardRoute | undefined
}

export interface AcceptorEvents {
  admitShard(route: ShardRoute): Admission
  /** Returns undefined if the hello is accepted. */
  refusalOf(hello: Hello): HandshakeRefusal | undefined
  /** The handler must call `become` on the connection before it returns. */
  onAccepted(accepted: Accepted): void
  onEnd(accepted: Accepted, ...end: Parameters<ConstructorParameters<typeof Connection>[1]['onEnd']>): void
}

const refusalsMax = 256

export class Acceptor {
  readonly #wiring: Wiring
  readonly #events: AcceptorEvents
  readonly #server: Server
  /** The connections whose handshake is not complete. */
  readonly #handshaking = new Set<Connection>()
  /**
   * The last refusal of each peer and channel. Refused nodes retry all the time, and the same refusal is logged only
   * once.
   */
  readonly #lastRefusals = new Map<string, string>()

  constructor(wiring: Wiring, events: AcceptorEvents) {
    this.#wiring = wiring
    this.#events = events
    this.#server = wiring.security.createServer(
      (socket) => this.#accept(socket),
      (host, fault) => this.#tlsFailed(host, fault)
    )
  }

  /** Throws if other machines could read the traffic to this address. */
  async listen(host: string, port: number): Promise<AddressInfo> {
    this.#wiring.security.check(host)
    this.#server.listen(port, host)
    await once(this.#server, 'listening')
    // A failure to accept one connection must not stop the server.
    this.#server.on('error', (error) => this.#notify(host, 'failed', faultOf(error)))
    return this.#server.address() as AddressInfo
  }

  /** Stops listening, and closes the connections whose handshake is not complete. */
  async close(): Promise<void> {
    for (const connection of this.#handshaking) connection.end('own', new TransportFault('CLOSED', 'The node stops.'))
    if (!this.#server.listening) return
    const closed = once(this.#server, 'close')
    this.#server.close()
    await closed
  }

  #accept(socket: Socket): void {
    const { clock, limits } = this.#wiring
    const host = socket.remoteAddress
    const from = `${host}:${socket.remotePort}`
    let accepted: Accepted | undefined
    const connection = new Connection(socket, {
      clock,
      payloadBytesMax: limits.helloBytesMax,
      onFrame: (kind, payload) => {
        cancelDeadline()
        this.#handshaking.delete(connection)
        accepted = this.#shakeHands(connection, from, kind, payload)
        if (accepted !== undefined) this.#events.onAccepted(accepted)
      },
      onEnd: (cause, fault) => {
        cancelDeadline()
        this.#handshaking.delete(connection)
        if (fault.code === 'TLS') this.#tlsFailed(host, fault)
        if (accepted !== undefined) this.#events.onEnd(accepted, cause, fault)
        else if (cause === 'bytes') this.#notify(from, 'refusing', fault)
      }
    })
    const cancelDeadline = clock.after(limits.handshakeMs, () => {
      connection.end('own', new TransportFault('LOST', 'The handshake was not completed in time.'))
    })
    const fault = this.#wiring.security.handshakeFault(socket, 'connecting')
    if (fault !== undefined) {
      this.#refuseCertificate(connection, fault)
      return
    }
    this.#handshaking.add(connection)
    const [oldest] = this.#handshaking
    if (this.#handshaking.size > limits.handshakesMax) {
      oldest?.end('own', new TransportFault('LOST', 'Too many connections have not completed their handshake.'))
    }
  }

  #shakeHands(connection: Connection, from: string, kind: number, payload: Buffer): Accepted | undefined {
    if (kind !== frameKinds.hello) throw badBytes(`a frame of kind ${kind} arrived before the handshake`)
    const hello = readHello(new ByteReader(payload))
    const { versions, security } = this.#wiring
    const { clusterId, id, name, addresses } = hello.identity
    const { channel, route, release } = hello
    const admission =
      route === undefined ? { names: certificateNames(this.#wiring.directory(), name) } : this.#events.admitShard(route)
    if ('sentence' in admission) return this.#refuse(connection, hello, from, admission)
    const fault = security.certificateFault(connection.socket, admission.names)
    if (fault !== undefined) {
      this.#refuseCertificate(connection, tlsFault(`node "${name}" could not be authenticated: ${fault}`))
      return undefined
    }
    const identity = this.#wiring.identity()
    const verdict = this.#events.refusalOf(hello) ?? checkHello(hello, identity, versions, this.#wiring.directory())
    if ('sentence' in verdict) return this.#refuse(connection, hello, from, verdict)
    const introduction =
      route === undefined && clusterId === identity.clusterId ? this.#wiring.introductionFor(id) : undefined
    connection.begin(welcomeFrame({ ...verdict, identity, introduction, release: this.#wiring.release }))
    return {
      connection,
      channel,
      route,
      clusterId,
      version: versionIn(verdict),
      release,
      peer: { id, name, addresses }
    }
  }

  #refuse(connection: Connection, hello: Hello, from: string, refusal: HandshakeRefusal): undefined {
    connection.begin(refusalFrame(refusal))
    // In a healthy start, some members are ready before others, and a new shard is a stranger for a moment. The
    // dialling side warns if it cannot connect for long.
    const isExpected = refusal.code === 'bootstrapping' || (hello.channel === 'shard' && refusal.code === 'stranger')
    if (!isExpected) this.#notifyRefusal(hello, from, refusal)
    connection.closeAfterFlush()
  }

  #refuseCertificate(connection: Connection, fault: TransportFault): void {
    this.#tlsFailed(connection.socket.remoteAddress, fault)
    connection.begin(refusalFrame({ code: 'certificate', sentence: fault.message }))
    connection.closeAfterFlush()
  }

  #tlsFailed(host: string | undefined, fault: TransportFault): void {
    this.#wiring.tlsFailures.report(`from ${host ?? 'an unknown address'}`, fault)
  }

  #notifyRefusal({ identity: { name }, channel }: Hello, from: string, { sentence }: HandshakeRefusal): void {
    const key = `${name} ${channel}`
    if (this.#lastRefusals.get(key) === sentence) return
    if (this.#lastRefusals.size >= refusalsMax) this.#lastRefusals.clear()
    this.#lastRefusals.set(key, sentence)
    this.#notify(`${name} at ${from}`, 'refusing', new TransportFault('REFUSED', sentence), channel)
  }

  #notify(peer: string, kind: 'refusing' | 'failed', fault: TransportFault, channel?: Channel): void {
    this.#wiring.onNotice({ peer, channel, kind, fault })
  }
}
