// PeerHandshakes: the versions and addresses from the handshakes of peers, and the refusals that follow from them.
import type { NodeId } from '../raft/types.ts'
import type { Accepted } from './acceptor.ts'
import { isForMembers } from './channels.ts'
import { type HandshakeRefusal, type Hello, versionIn, type Welcome } from './handshake.ts'

export class PeerHandshakes {
  readonly #versions = new Map<NodeId, Pick<Accepted, 'version' | 'release'>>()
  /** What each member stated when this node last dialled it. */
  readonly #welcomes = new Map<NodeId, Welcome>()
  #clusterVersion = 1

  /** Forgets all members that are not in `ids`. */
  keep(ids: ReadonlySet<NodeId>, clusterVersion: number): void {
    this.#clusterVersion = clusterVersion
    for (const id of this.#versions.keys()) {
      if (ids.has(id)) continue
      this.#versions.delete(id)
      this.#welcomes.delete(id)
    }
  }

  versionOf(id: NodeId): number | undefined {
    return this.#versions.get(id)?.version
  }

  releaseOf(id: NodeId): string | undefined {
    return this.#versions.get(id)?.release
  }

  welcomed(welcome: Welcome): void {
    const { id } = welcome.identity
    this.#versions.set(id, { version: versionIn(welcome), release: welcome.release })
    this.#welcomes.set(id, welcome)
  }

  welcomeOf(id: NodeId): Welcome | undefined {
    return this.#welcomes.get(id)
  }

  accepted({ peer, version, release }: Accepted): void {
    this.#versions.set(peer.id, { version, release })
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
    const reached = String(this.#welcomes.get(id)?.identity.addresses.peer)
    if (!isReached || reached === String(addresses.peer)) return undefined
    const sentence = `Member "${name}" is running at ${reached}. A copy of its directory cannot take part as well. Stop one of them.`
    return { code: 'identity', sentence }
  }
}
