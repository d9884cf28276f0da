// ServedMembers: a server with real sockets on each of three members in memory (members.ts). The clocks of the servers
// follow the ticks of the members.
import { memberListOf } from '../../../../server/cluster/member/membership/member-list.ts'
import { MemberView } from '../../../../server/cluster/member/view.ts'
import type { NodeId } from '../../../../server/cluster/raft/types.ts'
import type { ServerClock } from '../../../../server/net/clock.ts'
import { peerMessageKindOf } from '../../../../server/peers/messages.ts'
import type { Server, ServerOptions } from '../../../../server/server.ts'
import { connectTo } from '../../support/ask.ts'
import { atEnd, served } from '../../support/served.ts'
import { Members, type MembersOptions } from './members.ts'

const tickMs = 25
const ids = [1, 2, 3]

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

export class ServedMembers {
  readonly members: Members
  intercepts: Interceptor = () => false
  readonly #servers: ReadonlyMap<NodeId, Server>

  private constructor(members: Members, servers: ReadonlyMap<NodeId, Server>) {
    this.members = members
    this.#servers = servers
  }

  /** Member 1 leads, and the servers have run for two seconds. All is closed at the end of the test. */
  static async start(
    seed: number,
    { version = 1, ...options }: MembersOptions & { readonly version?: number } = {},
    serverOptions: Partial<ServerOptions> = {}
  ): Promise<ServedMembers> {
    const views = new Map<NodeId, MemberView>()
    const clocks = new Map<NodeId, TickClock>()
    const members = await Members.start(ids.length, seed, {
      ...options,
      onRole: (id) => views.get(id)?.changed(),
      onTick: (id) => clocks.get(id)?.tick()
    })
    atEnd(() => members.close())
    await members.elected()
    const servers = new Map<NodeId, Server>()
    const started = new ServedMembers(members, servers)
    for (const id of ids) {
      const store = members.store(id)
      const clock = new TickClock()
      const view = viewOf(started, id, clock, views, version)
      clocks.set(id, clock)
      views.set(id, view)
      store.cluster = view
      servers.set(id, await served({ store, clock, forwardsWrites: 'auto', ...serverOptions }))
    }
    await started.pass(2)
    return started
  }

  server(id: NodeId): Server {
    return this.#servers.get(id) as Server
  }

  connect(id: NodeId): ReturnType<typeof connectTo> {
    return connectTo(this.server(id).address)
  }

  pass(seconds: number): Promise<void> {
    return this.members.pass((seconds * 1_000) / tickMs)
  }
}

function viewOf(
  cluster: ServedMembers,
  id: NodeId,
  clock: TickClock,
  views: ReadonlyMap<NodeId, MemberView>,
  version: number
): MemberView {
  const { members } = cluster
  const store = members.store(id)
  const memberList = ids.map((one) => ({
    id: one,
    name: `${one}`,
    addresses: { peer: [], client: [`member-${one}:6379`] }
  }))
  return new MemberView({
    clusterId: 'lakes',
    ownId: id,
    members: () => memberList,
    memberList: () => ({ ...memberListOf(undefined), version }),
    status: () => store.raftStatus,
    applied: () => store.status().commitIndex,
    isConnected: (to) => !members.isCut(id, to),
    lastLeader: () => store.leadership.lastLeader,
    clock,
    tls: false,
    transfer: (to) => store.handover.begin(to),
    sendPeerMessage: (to, message) => {
      if (members.isCut(id, to)) return false
      const bytes = Buffer.from(message)
      const deliver = () => views.get(to)?.peerMessageReceived(id, bytes)
      if (!cluster.intercepts({ from: id, to, kind: String(peerMessageKindOf(bytes)), deliver })) setImmediate(deliver)
      return true
    }
  })
}
