// PeerHandshakes: the versions and addresses from the handshakes of peers, and the refusals that follow from them.
import { newestClusterVersion } from '../../../lib/internal/base.ts'
import { oldestServedVersion } from '../../base/peers/served-version.ts'
import type { NodeId } from '../raft/types.ts'
import type { Accepted } from './acceptor.ts'
import { type Channel, isForMembers } from './channels.ts'
import { type HandshakeRefusal, type Hello, isTooOld, versionIn, type Welcome } from './handshake.ts'

export class PeerHandshakes {
  readonly #versions = new Map<NodeId, Pick<Accepted, 'version' | 'release'>>()
  /** What each member stated when this node last dialled it. */
  readonly #welcomes = new Map<NodeId, Welcome>()
  #clusterVersion = oldestServedVersion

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

  /** Why the release of a node must not use this channel, if so. */
  versionFault(handshake: Pick<Welcome, 'features' | 'identity'>, channel: Channel): string | undefined {
    const node = `"${handshake.identity.name}"`
    const together = 'or stop all members and upgrade them together.'
    if (isTooOld(handshake))
      return `Node ${node} runs varve 0.6.0 or earlier, which this release refuses. Upgrade all members to 0.8.0 first, ${together}`
    if (!isForMembers(channel)) return undefined
    const version = this.#clusterVersion
    const known = versionIn(handshake)
    // A member that was offline during a forced upgrade must not receive records.
    if (known < version) return `The cluster has version ${version}. Upgrade varve on node ${node}.`
    // As the leader, it would serve clients without raising the version (member/membership/version-raise.ts).
    if (version < oldestServedVersion && known < newestClusterVersion)
      return `The cluster has version ${version}, so node ${node} cannot take part until a majority runs this release. Run "varve cluster upgrade finalize" with all members on 0.8.0 first, ${together}`
    return undefined
  }

  /** `isReached`: this node has an open connection to the member with the id of the hello. */
  refusalOf(hello: Hello, isReached: boolean): HandshakeRefusal | undefined {
    const outdated = this.versionFault(hello, hello.channel)
    if (outdated !== undefined) return { code: 'protocol', sentence: outdated }
    if (!isForMembers(hello.channel)) return undefined
    const { id, name, addresses } = hello.identity
    const reached = String(this.#welcomes.get(id)?.identity.addresses.peer)
    if (!isReached || reached === String(addresses.peer)) return undefined
    const sentence = `Member "${name}" is running at ${reached}. A copy of its directory cannot take part as well. Stop one of them.`
    return { code: 'identity', sentence }
  }
}
