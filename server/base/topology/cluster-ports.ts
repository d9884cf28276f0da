// ClusterPorts: the ports on which the members serve clients of Redis Cluster (`server.cluster_port`). A port can change
// with each start, so it is not stored: every server announces its own in a peer message, { port, asks }. The receiver of
// `asks` answers with its port. For a member that has announced none, its ordinary port is used.

import { type Fields, fieldsOf } from '../../../lib/internal/base.ts'
import { encodePeerMessage } from '../peers/messages.ts'
import { type ClusterMember, type ClusterView, endpointOf, leaderOf, memberOf, othersOf } from './view.ts'

export class ClusterPorts {
  readonly #view: ClusterView
  readonly #ports = new Map<string, number | undefined>()
  readonly #stops: (() => void)[] = []
  #leader: ClusterMember | undefined

  constructor(view: ClusterView) {
    this.#view = view
    this.#changed()
    this.#stops.push(view.onChange(() => this.#changed()))
  }

  /** Begins the exchange once the server listens. */
  start(own: number | undefined): void {
    const { ownId, peerMessages } = this.#view
    this.#ports.set(ownId, own)
    if (peerMessages !== undefined)
      this.#stops.push(peerMessages.on('cluster-port', fieldsOf, (from, body) => this.#receive(from, body)))
    this.announce()
  }

  /** The cluster port of this member, if it has one. */
  get own(): number | undefined {
    return this.#ports.get(this.#view.ownId)
  }

  /** The address that MOVED names; undefined unless another member is known to lead. */
  get movedTo(): string | undefined {
    const leader = this.#leader
    if (leader === undefined || leader.id === this.#view.ownId) return undefined
    return endpointOf({ host: leader.host, port: this.of(leader) })
  }

  of({ id, port }: ClusterMember): number {
    return this.#ports.get(id) ?? port
  }

  /** Has to be called about once a second, because messages can be lost. */
  announce(): void {
    for (const { id } of othersOf(this.#view)) this.#send(id, !this.#ports.has(id))
  }

  close(): void {
    for (const stop of this.#stops) stop()
  }

  #changed(): void {
    this.#leader = leaderOf(this.#view)
    for (const id of this.#ports.keys()) if (memberOf(this.#view, id) === undefined) this.#ports.delete(id)
    // During an election the messages would only delay the votes.
    if (this.#leader !== undefined && this.#ports.has(this.#view.ownId)) this.announce()
  }

  #send(to: string, asks: boolean): void {
    this.#view.peerMessages?.send(to, encodePeerMessage('cluster-port', { port: this.own, asks }))
  }

  #receive(from: string, { port, asks }: Fields): void {
    this.#ports.set(from, isPort(port) ? port : undefined)
    if (asks === true) this.#send(from, false)
  }
}

const isPort = (value: unknown): value is number =>
  typeof value === 'number' && Number.isInteger(value) && value > 0 && value < 2 ** 16
