// The rules for changes of the members, as pure functions from the leader's situation to the next member list.
//
//   invited ─▶ learner ─▶ (caught up) ─▶ voter ─▶ leaving learner ─▶ removed
//
// A voter becomes a learner before it is removed. Once its removal is committed, a majority therefore knows that its
// vote is not needed, and it can stop.
import { createHash } from 'node:crypto'
import { newestClusterVersion } from '../../../../lib/internal/base.ts'
import { oldestServedVersion } from '../../../base/peers/served-version.ts'
import { ChangeRefused, type InvitationRequest } from '../../../base/topology/membership.ts'
import type { NodeId, PeerChange } from '../../raft/types.ts'
import type { MemberInfo } from '../../transport/identity.ts'
import type { ListedMember, MemberList } from './member-list.ts'

export interface Situation {
  readonly leader: NodeId
  readonly voters: readonly NodeId[]
  readonly memberList: MemberList
  readonly nowMs: number
  readonly isOnline: (id: NodeId) => boolean
  readonly versionOf: (id: NodeId) => number | undefined
  readonly releaseOf: (id: NodeId) => string | undefined
  readonly isRefused: (id: NodeId) => boolean
}

export interface Step {
  readonly memberList: MemberList
  readonly changes: readonly PeerChange[]
}

/** A node that asks to join. */
export interface Applicant extends MemberInfo {
  /** The highest cluster version that it supports; that of this varve if it is missing. */
  readonly version?: number
}

/** The answer to a node that is not admitted. Unless it is refused, it asks again. */
export interface Verdict {
  readonly kind: 'waiting' | 'unreachable' | 'refused'
  readonly sentence: string
}

/** The limit of members and open invitations together. */
const placesMax = 64

const hashOf = (token: string): string => createHash('sha256').update(token).digest('base64url')
const named = <Item extends { readonly name: string }>(items: readonly Item[], name: string): Item | undefined =>
  items.find((item) => item.name === name)
const without = <Item extends { readonly name: string }>(items: readonly Item[], name: string): Item[] =>
  items.filter((item) => item.name !== name)

function existing(memberList: MemberList, name: string): ListedMember {
  const member = named(memberList.members, name)
  if (member !== undefined) return member
  throw new ChangeRefused(
    `There is no member ${name}. The members are ${memberList.members.map((one) => one.name).join(', ')}.`
  )
}

const withStanding = (memberList: MemberList, id: NodeId, standing: ListedMember['standing']): MemberList => ({
  ...memberList,
  members: memberList.members.map((member) => (member.id === id ? { ...member, standing } : member))
})

export function invite({ memberList, nowMs }: Situation, { name, as, token, validMs }: InvitationRequest): Step {
  if (as !== 'successor' && named(memberList.members, name) !== undefined) {
    throw new ChangeRefused(
      `${name} is a member already. Choose another node.id, or use "varve cluster replace ${name}".`
    )
  }
  const isReplica = (as === 'successor' ? existing(memberList, name).standing : as) === 'replica'
  const open = without(memberList.invitations, name).filter(({ expiresMs }) => expiresMs > nowMs)
  if (as !== 'successor' && memberList.members.length + open.length >= placesMax) {
    throw new ChangeRefused(`A cluster has at most ${placesMax} members and unused join tokens. Remove one first.`)
  }
  const invitation = { name, hash: hashOf(token), expiresMs: nowMs + validMs, isReplica }
  return { memberList: { ...memberList, invitations: [...open, invitation] }, changes: [] }
}

/**
 * Admits a node as a learner. A node with the name and the recorded address of a member needs no token: the handshake
 * has asked of it all that it asks of that member.
 */
export function admit(situation: Situation, node: Applicant, token?: string): Step | Verdict {
  const { memberList, voters, nowMs, isOnline } = situation
  const { id, name, addresses, version = newestClusterVersion } = node
  if (version < memberList.version) {
    const sentence = `The cluster has version ${memberList.version}, and the varve of node "${name}" knows at most ${version}. Upgrade varve on that node.`
    return { kind: 'refused', sentence }
  }
  const former = named(memberList.members, name)
  const offered = named(memberList.invitations, name)
  const isValid = token !== undefined && offered?.hash === hashOf(token) && offered.expiresMs > nowMs
  const isBack = former?.standing !== 'leaving' && String(former?.addresses.peer) === String(addresses.peer)
  if (!isValid && (former === undefined || !isBack)) {
    const cause =
      token === undefined
        ? `Node "${name}" is not a member of this cluster${former === undefined ? '' : ' at this address'}.`
        : `The join token is not for node "${name}", has expired, or was used.`
    const command = `varve cluster ${former === undefined ? 'add' : 'replace'} ${name}`
    return { kind: 'refused', sentence: `${cause} Get a token with "${command}", and set cluster.join_token.` }
  }
  if (former !== undefined && isOnline(former.id)) {
    return { kind: 'waiting', sentence: `Waiting for the former member "${name}" to stop.` }
  }
  // The former member may come back, and must not commit its own removal while the others need it.
  if (former !== undefined && 2 * voters.filter(isOnline).length <= voters.length) {
    return { kind: 'waiting', sentence: 'Waiting for a majority of the voters to be online.' }
  }
  const isReplica = isValid ? offered.isReplica : former?.standing === 'replica'
  const member: ListedMember = { id, name, addresses, standing: isReplica ? 'replica' : undefined }
  const members = [...without(memberList.members, name), member].sort((a, b) => (a.name < b.name ? -1 : 1))
  const removal: PeerChange[] = former === undefined ? [] : [{ kind: 'remove', id: former.id }]
  return {
    memberList: { ...memberList, members, invitations: without(memberList.invitations, name) },
    changes: [...removal, { kind: 'learner', id }]
  }
}

export function beginRemoval({ memberList, leader, voters, isOnline }: Situation, name: string): Step {
  const uninvited = { ...memberList, invitations: without(memberList.invitations, name) }
  if (named(memberList.members, name) === undefined && named(memberList.invitations, name) !== undefined) {
    return { memberList: uninvited, changes: [] }
  }
  const { id } = existing(memberList, name)
  const remaining = voters.filter((voter) => voter !== id)
  const online = remaining.filter(isOnline).length
  if (remaining.length === 0) throw new ChangeRefused(`${name} is the only voter. Add another one first.`)
  if (2 * online <= remaining.length) {
    throw new ChangeRefused(
      `Without ${name}, only ${online} of ${remaining.length} voters would be online, which is no majority. Start or remove the offline members first.`
    )
  }
  if (id === leader) throw new ChangeRefused(`${name} is the leader. Transfer the leadership first.`)
  return {
    memberList: withStanding(uninvited, id, 'leaving'),
    changes: voters.includes(id) ? [{ kind: 'learner', id }] : []
  }
}

export function endRemoval({ memberList }: Situation, { id, name }: ListedMember): Step {
  return {
    memberList: { ...memberList, members: without(memberList.members, name) },
    changes: [{ kind: 'remove', id }]
  }
}

export function promote({ memberList }: Situation, name: string): Step {
  const { id, standing } = existing(memberList, name)
  if (standing === 'leaving') throw new ChangeRefused(`${name} is being removed. Add it again afterwards.`)
  return { memberList: withStanding(memberList, id, undefined), changes: [] }
}

export const raiseVersion = ({ memberList }: Situation): Step => ({
  memberList: { ...memberList, version: Math.max(memberList.version, oldestServedVersion) },
  changes: []
})

/** Compares the numbers of two releases, such as 0.9.1 and 0.10.0. */
function isEarlierRelease(release = '', other = ''): boolean {
  const [own = [], others = []] = [release, other].map((text) =>
    text.split('.', 3).map((part) => Number.parseInt(part, 10))
  )
  return (own.map((number, at) => number - (others[at] ?? Number.NaN)).find((difference) => difference !== 0) ?? 0) < 0
}

/** Two releases may have the same cluster version, so their numbers are compared too. */
export function finalize(situation: Situation, isForced: boolean): Step {
  const { memberList, leader, isOnline, isRefused, versionOf, releaseOf } = situation
  const online = memberList.members.filter(({ id }) => isOnline(id))
  const isEarlier = (id: NodeId): boolean =>
    (id !== leader && (versionOf(id) ?? 1) < newestClusterVersion) ||
    online.some((other) => isEarlierRelease(releaseOf(id), releaseOf(other.id)))
  for (const { id, name } of memberList.members) {
    if (isOnline(id) ? isEarlier(id) : isRefused(id)) {
      throw new ChangeRefused(`Member ${name} runs an older varve. Upgrade it first.`)
    }
    if (!isOnline(id) && !isForced && memberList.version < newestClusterVersion) {
      throw new ChangeRefused(
        `Member ${name} is offline, so its version is unknown. Start it, or use --force if it is lost.`
      )
    }
  }
  return { memberList: { ...memberList, version: Math.max(memberList.version, newestClusterVersion) }, changes: [] }
}
