// ServedMembers: a server with real sockets on each of three members in memory (members.ts). The clocks of the servers
// follow the ticks of the members, unless the test has a clock of its own (steered-cluster.ts).

import { version as packageVersion } from '../../../../server/base/config/version.ts'
import type { ServerClock } from '../../../../server/base/net/clock.ts'
import { peerMessageKindOf } from '../../../../server/base/peers/messages.ts'
import type { ClusterMember } from '../../../../server/cluster/member/member.ts'
import { memberListOf } from '../../../../server/cluster/member/membership/member-list.ts'
import { MemberView } from '../../../../server/cluster/member/view.ts'
import type { NodeId } from '../../../../server/cluster/raft/types.ts'
import type { Server, ServerOptions } from '../../../../server/start/server.ts'
import { connectTo } from '../../support/ask.ts'
import { atEnd, served } from '../../support/served.ts'
import { heartbeatTicks, Members, type MembersOptions } from './members.ts'

export const tickMs = 25
export const ids = [1, 2, 3]
const ownRelease = packageVersion()

export class TickClock implements ServerClock {
  #nowMs = 1_700_000_000_000
  readonly #timers = new Set<{ readonly atMs: number; readonly call: () => void }>()

  readonly monotonicMs = (): number => this.#nowMs
  readonly dateMs = (): number => this.#nowMs

  readonly after = (ms: number, call: () => void): (() => void) => {
    const timer = { atMs: this.#nowMs + ms, call }
    this.#timers.add(timer)
    return () => void this.#timers.delete(timer)
  }

  everySecond(call: () => void): () => void {
    const repeat = (): void => {
      cancel = this.after(1_000, repeat)
      call()
    }
    let cancel = this.after(1_000, repeat)
    return () => cancel()
  }

  tick(): void {
    this.#nowMs += tickMs
    for (const timer of [...this.#timers]) if (timer.atMs <= this.#nowMs && this.#timers.delete(timer)) timer.call()
  }
}

/** Returns true to keep a peer message, which `deliver` then delivers late. */
export type Interceptor = (message: { from: NodeId; to: NodeId; kind: string; deliver: () => void }) => boolean

/** It is called for each start of a server, so that servers do not share objects by accident. */
export type OptionsOf = (id: NodeId, store: ClusterMember) => Promise<Partial<ServerOptions>> | Partial<ServerOptions>

export interface ServedMembersOptions extends MembersOptions {
  /** The version of the cluster. */
  readonly version?: number
  /** By default the system chooses them. */
  readonly ports?: readonly number[]
}

/** One start of a member's server. */
interface Incarnation {
  readonly view: MemberView
  readonly clock: TickClock
  server?: Server
}

export class ServedMembers {
  readonly members: Members
  readonly ports: number[]
  /** The directions in which the servers cannot send peer messages, as "from to". Raft's messages still pass. */
  readonly cutMessages = new Set<string>()
  /** As "from to": the first member sees a long message on its way to or from the second. */
  readonly transfers = new Set<string>()
  intercepts: Interceptor = () => false
  /** The version of the cluster. */
  version: number
  readonly #optionsOf: OptionsOf
  readonly #incarnations = new Map<NodeId, Incarnation>()
  #closed: Promise<void> | undefined

  private constructor(
    members: Members,
    { version = 7, ports = [0, 0, 0] }: ServedMembersOptions,
    optionsOf: OptionsOf
  ) {
    this.members = members
    this.ports = [...ports]
    this.version = version
    this.#optionsOf = optionsOf
  }

  /** Member 1 leads, and two seconds have passed unless the ticks are manual. All is closed at the end of the test. */
  static async start(
    seed: number,
    options: ServedMembersOptions = {},
    server: Partial<ServerOptions> | OptionsOf = {}
  ): Promise<ServedMembers> {
    let started: ServedMembers | undefined
    const incarnationOf = (id: NodeId) => (started === undefined ? undefined : started.#incarnations.get(id))
    const members = await Members.start(ids.length, seed, {
      ...options,
      addressOf: (id) => started?.address(id) ?? '',
      onRole: (id) => incarnationOf(id)?.view.changed(),
      onTick: (id) => incarnationOf(id)?.clock.tick()
    })
    started = new ServedMembers(members, options, typeof server === 'function' ? server : () => server)
    atEnd(() => started.close())
    await members.elected()
    for (const id of ids) await started.#serve(id)
    await (options.hasManualTicks === true ? members.quiet() : started.pass(2))
    return started
  }

  server(id: NodeId): Server {
    return this.#incarnations.get(id)?.server as Server
  }

  view(id: NodeId): MemberView {
    return this.#incarnations.get(id)?.view as MemberView
  }

  port(id: NodeId): number {
    return this.ports[id - 1] as number
  }

  address(id: NodeId): string {
    return `127.0.0.1:${this.port(id)}`
  }

  connect(id: NodeId): ReturnType<typeof connectTo> {
    return connectTo(this.server(id).address)
  }

  pass(seconds: number): Promise<void> {
    return this.members.pass((seconds * 1_000) / tickMs)
  }

  /** Ends a member and its server. The connections of its clients break. */
  async kill(id: NodeId): Promise<void> {
    // The server destroys its connections in a timer, which fires before this one. If the member closed earlier, its
    // clients would get error replies that a killed process never sends.
    void this.#incarnations.get(id)?.server?.stop(0)
    await new Promise((resolve) => setTimeout(resolve, 0))
    await this.#stop(id)
  }

  async #stop(id: NodeId): Promise<void> {
    const { server } = this.#incarnations.get(id) ?? {}
    this.#incarnations.delete(id)
    await Promise.all([server?.stop(0), this.members.down(this.members.node(id))])
  }

  /** Starts a killed member on its data and its port, and lets the leader send it a heartbeat. */
  async restart(id: NodeId): Promise<void> {
    await this.members.up(this.members.node(id))
    await this.#serve(id)
    for (let i = 0; i < heartbeatTicks; i++) this.members.tick()
  }

  close(): Promise<void> {
    this.#closed ??= Promise.all(ids.map((id) => this.#stop(id))).then(() => this.members.close())
    return this.#closed
  }

  async #serve(id: NodeId): Promise<void> {
    const store = this.members.store(id)
    const clock = new TickClock()
    const options = { store, clock, port: this.port(id), ...(await this.#optionsOf(id, store)) }
    const incarnation: Incarnation = {
      clock,
      view: this.#makeView(id, options.clock ?? clock, options.tls !== undefined)
    }
    this.#incarnations.set(id, incarnation)
    store.cluster = incarnation.view
    incarnation.server = await served({ forwardsWrites: 'auto', ...options })
    this.ports[id - 1] = incarnation.server.address.port
  }

  #makeView(id: NodeId, clock: ServerClock, tls: boolean): MemberView {
    const { members } = this
    const store = members.store(id)
    const isConnected = (to: NodeId): boolean => !members.isCut(id, to) && members.node(to).store !== undefined
    return new MemberView({
      clusterId: 'c0ffee00'.repeat(4),
      ownId: id,
      members: () =>
        ids.map((one) => ({ id: one, name: `node${one}`, addresses: { peer: [], client: [this.address(one)] } })),
      memberList: () => ({ ...memberListOf(undefined), version: this.version }),
      releaseOf: () => ownRelease,
      states: store.states,
      syncs: store.syncs,
      roundTrips: store.time.roundTrips,
      status: () => store.raftStatus,
      applied: () => store.status().commitIndex,
      isConnected,
      lastLeader: () => store.leadership.lastLeader,
      clock,
      tls,
      successors: () => store.successors(),
      transfer: (to) => store.handover.begin(to),
      isTransferring: (peer) => this.transfers.has(`${id} ${peer}`),
      sendPeerMessage: (to, message) => {
        if (!isConnected(to) || this.cutMessages.has(`${id} ${to}`)) return false
        const bytes = Buffer.from(message)
        const deliver = () => this.#incarnations.get(to)?.view.peerMessageReceived(id, bytes)
        if (!this.intercepts({ from: id, to, kind: String(peerMessageKindOf(bytes)), deliver })) setImmediate(deliver)
        return true
      }
    })
  }
}
