// Three servers on three members in memory.

import { steadyPorts } from '../../../scripts/support/ports.mjs'
import type { ServerOptions } from '../../../server/server.ts'
import { Server } from '../../../server/server.ts'
import { type Group, type MemberClock, MemberStore } from './member-store.ts'
import { atEnd } from './served.ts'
import { ThreeMembers } from './three-members.ts'

export interface ServedGroup {
  readonly members: ThreeMembers
  readonly stores: readonly MemberStore[]
  readonly ports: readonly number[]
  /** Connections between servers that lose all messages, as "from to": `member-1 member-2`. */
  readonly cutMessages: Set<string>
  serverAt(at: number): Server
  /** Ends the process of a member: its connections break and messages to it are lost. */
  kill(at: number): Promise<void>
  /** Starts the member again at the same address. */
  restart(at: number): Promise<void>
  /** Lets a member become leader after some turns without a leader. */
  electAfter(turns: number): Promise<void>
  close(): Promise<void>
}

export type OptionsOf = () => Promise<Partial<ServerOptions>> | Partial<ServerOptions>

/** `optionsOf` is called for each server, so that servers do not share objects by accident. */
export async function serveGroup(
  seed: number,
  optionsOf: OptionsOf = () => ({}),
  clock?: MemberClock
): Promise<ServedGroup> {
  const ports = await steadyPorts(3)
  const members = new ThreeMembers(seed, clock?.dateMs)
  const group: Group = { members, endpoints: [], dispatchers: new Map(), cutMessages: new Set() }
  // All names have to exist before the first server starts, because members know each other from the beginning.
  for (let at = 0; at < 3; at++) group.endpoints.push({ host: '127.0.0.1', port: 0, tls: false })
  const stores = group.endpoints.map((_, at) => new MemberStore(group, at, clock))
  const faults: unknown[] = []
  const servers: Server[] = []
  const listen = async (at: number, port: number) => {
    const options = await optionsOf()
    const store = stores[at] as MemberStore
    const onFault = (error: unknown) => faults.push(error)
    const server = await Server.listen({ ...options, store, nodeId: at + 1, port, onFault })
    servers[at] = server
    group.endpoints[at] = { host: '127.0.0.1', port: server.address.port, tls: options.tls !== undefined }
  }
  for (const [at, port] of ports.entries()) await listen(at, port)
  await members.quiet()
  return {
    members,
    stores,
    ports,
    cutMessages: group.cutMessages,
    serverAt: (at) => servers[at] as Server,
    async kill(at) {
      await servers[at]?.stop(0)
      members.stop(at)
    },
    async restart(at) {
      await listen(at, ports[at] as number)
      members.start(at)
    },
    async electAfter(turns) {
      for (let i = 0; i < turns; i++) await new Promise((resolve) => setImmediate(resolve))
      members.elect()
    },
    async close() {
      // The waiting calls end first, because sessions end only when their requests are answered.
      for (const store of stores) await store.close()
      await Promise.all(servers.map((server) => server.stop(0)))
      if (faults.length > 0) throw faults[0]
    }
  }
}

/** The same, closed at the end of the test. */
export async function servedGroup(seed: number, optionsOf?: OptionsOf, clock?: MemberClock): Promise<ServedGroup> {
  const group = await serveGroup(seed, optionsOf, clock)
  atEnd(() => group.close())
  return group
}
