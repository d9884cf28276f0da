// Recognizes a cluster that runs on an earlier release and has a version below `oldestServedVersion`. This node cannot
// take part in it, and ends with the advice to finalize that cluster first.
//
// 1. A member asks before it opens its database, so its directory stays as it was. It asks again until the version is
//    raised, because the others may start later. Until then it exchanges no vote and no entry with them.
// 2. The version in a directory proves nothing, because the cluster may have been finalized while the member was down.
// 3. The node ends only if the remaining voters are no majority. Otherwise these can raise the version once they all
//    run this release (version-raise.ts), and the members of the release before follow them.

import { type Clock, newestClusterVersion, sleep } from '../../../../lib/internal/base.ts'
import { oldestServedVersion } from '../../../base/peers/served-version.ts'
import type { TransportFault } from '../../transport/fault.ts'
import type { ExpectedPeer, Identity } from '../../transport/identity.ts'
import type { Transport } from '../../transport/transport.ts'
import type { NodeMetadata } from '../node-metadata.ts'
import { type Answered, discover } from './discovery.ts'
import type { MemberList } from './member-list.ts'

export type KnownList = Pick<MemberList, 'index' | 'version' | 'members'>
type Outcome = Answered | TransportFault

export interface EarlierClusterContext {
  readonly identity: Identity
  readonly transport: Transport
  readonly metadata: NodeMetadata
  readonly peers: readonly ExpectedPeer[]
  readonly clock: Clock
}

const askEveryMs = 1_000

function newestList(clusterId: string, known: KnownList, outcomes: readonly Outcome[]): KnownList {
  const lists = outcomes.flatMap((one) => ('peer' in one && one.peer.clusterId === clusterId && one.roster) || [])
  return lists.reduce((newest: KnownList, list) => (list.index > newest.index ? list : newest), known)
}

/** Returns the cluster version that the outcomes of discovery requests show. Throws if this node has to end. */
export function checkedVersion(clusterId: string, known: KnownList, outcomes: readonly Outcome[]): number {
  const { version, members } = newestList(clusterId, known, outcomes)
  if (version >= oldestServedVersion) return version
  // A member without a list is still opening its database, and may know a later version.
  const earlier = outcomes.flatMap((one) => {
    const node = 'peer' in one ? one.roster && one.version < newestClusterVersion && one.peer : one.outdated
    return node && node.clusterId === clusterId ? node.id : []
  })
  const voters = members.filter(({ standing }) => standing === undefined)
  const names = voters.filter(({ id }) => earlier.includes(id)).map(({ name }) => `"${name}"`)
  if (names.length === 0 || 2 * names.length < voters.length) return version
  const subject = names.length === 1 ? `member ${names[0]} runs` : `members ${names.join(', ')} run`
  const sentence =
    `The cluster has version ${version}, and ${subject} an earlier release. This release needs version ` +
    `${oldestServedVersion} to run beside one. Run all members on 0.8.0 first, and run "varve cluster upgrade finalize" ` +
    'there. Or stop all members and upgrade them together.'
  throw Object.assign(new Error(sentence), { code: 'MEMBER_FAILED' })
}

export class EarlierCluster {
  readonly #context: EarlierClusterContext
  readonly #closing = new AbortController()

  constructor(context: EarlierClusterContext) {
    this.#context = context
  }

  /** Resolves with the newest known cluster version. Rejects if this member has to end. */
  async check(): Promise<number> {
    const { identity, transport } = this.#context
    const list = this.#knownList()
    if (list.version >= oldestServedVersion) return list.version
    const outcomes = await Promise.all(this.#addressesIn(list).map((address) => discover(transport, address, {})))
    return checkedVersion(identity.clusterId, list, outcomes)
  }

  /** Repeats the check until the version is raised. */
  async watch(): Promise<void> {
    const { signal } = this.#closing
    do await sleep(this.#context.clock, askEveryMs, signal)
    while (!signal.aborted && (await this.check()) < oldestServedVersion)
  }

  close(): void {
    this.#closing.abort()
  }

  /** A member of the first release, or one that has never run, has only the plan of its bootstrap. */
  #knownList(): KnownList {
    const { identity, metadata } = this.#context
    const { known, bootstrap } = metadata.state
    if (known?.clusterId === identity.clusterId) return known.roster
    const plan = bootstrap?.plan.clusterId === identity.clusterId ? bootstrap.plan : undefined
    return { index: 0, version: plan?.version ?? 1, members: plan?.members ?? [] }
  }

  /** As in contacts.ts, a node that has moved may be a copy, and leaves the original alone. */
  #addressesIn({ members }: KnownList): string[] {
    const { identity, metadata, peers } = this.#context
    const before = members.find(({ id }) => id === identity.id)?.addresses.peer
    const hasMoved = String(before) !== String(identity.addresses.peer)
    const confirmed = members.filter(({ id }) => id !== identity.id && !metadata.state.unconfirmed?.includes(id))
    const recorded = hasMoved ? [] : confirmed.flatMap(({ addresses }) => addresses.peer)
    return [...new Set([...peers.flatMap(({ addresses }) => addresses), ...recorded])]
  }
}
