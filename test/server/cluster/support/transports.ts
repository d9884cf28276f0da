// Transports on loopback for tests, on ports that the operating system chooses. All of them are closed after each test.
import { once } from 'node:events'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import { expect } from 'vitest'
import { systemClock } from '../../../../server/base/net/clock.ts'
import type { NodeId, PeerMessage } from '../../../../server/cluster/raft/types.ts'
import { addressText } from '../../../../server/cluster/transport/address.ts'
import type { Identity, MemberInfo } from '../../../../server/cluster/transport/identity.ts'
import { Transport, type TransportOptions } from '../../../../server/cluster/transport/transport.ts'
import type { Notice } from '../../../../server/cluster/transport/wiring.ts'
import { atEnd } from '../../../support/cleanup.ts'

export { atEnd }

export const localhost = { host: '127.0.0.1', port: 0 }
/** A second loopback address. macOS has only one for IPv4, and containers often have none for IPv6. */
export const otherLoopback = process.platform === 'darwin' ? '::1' : '127.0.0.2'
/** No connection ends because the machine is slow. Tests of these limits set their own, with a clock that they advance. */
export const patientLimits = { dialMs: 3_600_000, handshakeMs: 3_600_000, silentMs: 3_600_000 }

export function memberOf(id: NodeId, name: string, port = 1, host = '127.0.0.1'): MemberInfo {
  return { id, name, addresses: { peer: [addressText({ host, port })], client: [] } }
}

export const identityOf = (member: MemberInfo, clusterId = 'cluster'): Identity => ({ ...member, clusterId })

/** Records the events of a transport, for which tests can wait. */
export class Seen {
  readonly messages: PeerMessage[] = []
  readonly unreachable: NodeId[] = []
  readonly lost: NodeId[] = []
  readonly notices: Notice[] = []
  readonly #wakes = new Set<() => void>()

  add<T>(list: T[], item: T): void {
    list.push(item)
    for (const wake of this.#wakes) wake()
  }

  /** Resolves once `holds` returns true, which is checked at each event and in every turn of the event loop. */
  async until(holds: () => boolean): Promise<void> {
    while (!holds()) {
      await new Promise<void>((resolve) => {
        const wake = () => {
          this.#wakes.delete(wake)
          resolve()
        }
        this.#wakes.add(wake)
        setImmediate(wake)
      })
    }
  }
}

export interface Opened {
  readonly transport: Transport
  readonly seen: Seen
  readonly member: MemberInfo
}

export async function transportOf(
  id: NodeId,
  name: string,
  options: Partial<TransportOptions> & { clusterId?: string } = {}
): Promise<Opened> {
  const { clusterId, ...others } = options
  const seen = new Seen()
  const member = memberOf(id, name)
  const transport = await Transport.listen({
    identity: identityOf(member, clusterId),
    listen: localhost,
    clock: systemClock,
    random: () => 0.5,
    onMessage: (message) => seen.add(seen.messages, message),
    onUnreachable: (peer) => seen.add(seen.unreachable, peer),
    onLost: (peer) => seen.add(seen.lost, peer),
    onNotice: (notice) => seen.add(seen.notices, notice),
    ...others,
    limits: { ...patientLimits, ...others.limits }
  })
  atEnd(() => transport.close())
  return { transport, seen, member: memberOf(id, name, transport.address.port, transport.address.host) }
}

/** Connects the nodes with each other, and resolves once every connection is open. */
export async function connectAll(nodes: readonly Opened[], clusterId = 'cluster'): Promise<void> {
  const members = nodes.map(({ member }) => member)
  for (const { transport, member } of nodes) transport.become(identityOf(member, clusterId), members)
  for (const { transport, seen } of nodes) await seen.until(() => isConnected(transport, nodes.length - 1))
}

export function isConnected(transport: Transport, peers: number): boolean {
  const all = [...transport.status().values()]
  const areUp = all.every(
    ({ control, log, isInboundOpen }) => control.state === 'ready' && log.state === 'ready' && isInboundOpen
  )
  return all.length === peers && areUp
}

export async function groupOf(count: number, options: Partial<TransportOptions> = {}): Promise<Opened[]> {
  const names = ['a', 'b', 'c', 'd', 'e'].slice(0, count)
  const nodes: Opened[] = []
  for (const [i, name] of names.entries()) nodes.push(await transportOf(i + 1, name, options))
  await connectAll(nodes)
  return nodes
}

export const heartbeat = (from: NodeId, to: NodeId, round: number): PeerMessage => ({
  kind: 'heartbeat',
  from,
  to,
  term: 1,
  commit: 0,
  round
})

export function append(from: NodeId, to: NodeId, index: number, ref: Buffer): PeerMessage {
  const entries = [{ kind: 'normal', term: 1, index: index + 1, payload: { size: ref.length, ref } }] as const
  return { kind: 'append', from, to, term: 1, index, logTerm: 1, entries, commit: 0 }
}

/** Starts a server that passes plain sockets to `onSocket`. */
export async function bareServer(onSocket: (socket: Socket) => void): Promise<number> {
  const sockets = new Set<Socket>()
  const server = createServer((socket) => {
    sockets.add(socket)
    socket.on('error', () => {})
    onSocket(socket)
  })
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  atEnd(() => {
    for (const socket of sockets) socket.destroy()
    server.close()
  })
  return (server.address() as AddressInfo).port
}

export function only<T>(items: readonly T[]): T {
  expect(items).toHaveLength(1)
  return items[0] as T
}
