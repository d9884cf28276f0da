// PeerHandshakes: the versions and addresses from the handshakes of peers, and the refusals that follow from them.
import type { NodeId } from '../raft/types.ts'
import type { Accepted } from './acceptor.ts'
import { isForMembers } from './channels.ts'
import { type HandshakeRefusal, type Hello, versionIn, type Welcome } from './handshake.ts'

export class PeerHandshakes {
  readonly #versions = new Map<NodeId, number>()
  /** The addresses that each member stated when this node last dialled it. */
  readonly #addresses = new Map<NodeId, string>()
  #clusterVersion = 1

  /** Forgets all members that are not in `ids`. */
  keep(ids: ReadonlySet<NodeId>, clusterVersion: number): void {
    this.#clusterVersion = clusterVersion
    for (const id of this.#versions.keys()) {
      if (ids.has(id)) continue
      this.#versions.delete(id)
      this.#addresses.delete(id)
    }
  }

  versionOf(id: NodeId): number | undefined {
    return this.#versions.get(id)
  }

  welcomed(welcome: Welcome): void {
    const { id, addresses } = welcome.identity
    this.#versions.set(id, versionIn(welcome))
    this.#addresses.set(id, String(addresses.peer))
  }

  accepted({ peer, version }: Accepted): void {
    this.#versions.set(peer.id, version)
  }

  versionFault(handshake: Pick<Welcome, 'features' | 'identity'>): string | undefined {
    if (versionIn(handshake) >= this.#clusterVersion) return undefined
    return `The cluster has version ${this.#clusterVersion}. Upgrade varve on node "${handshake.identity.name}".`
  }

  /** `isReached`: this node has an open connection to the member with the id of the hello. */
  refusalOf(hello: Hello, isReached: boolean): HandshakeRefusal | undefined {
    if (!isForMembers(hello.channel)) return undefined
    const { id, name, addresses } = hello.identity
    const outdated = this.versionFault(hello)
    if (outdated !== undefined) return { code: 'protocol', sentence: outdated }
    const reached = this.#addresses.get(id)
    if (!isReached || reached === String(addresses.peer)) return undefined
    const sentence = `Member "${name}" is running at ${reached}. A copy of its directory cannot take part as well.`
    return { code: 'identity', sentence }
  }
}
