// MemberList: what a cluster has agreed about itself in addition to Raft's voters and learners: names and addresses,
// the cluster version, and open invitations. A membership entry carries the whole next member list as JSON, and the
// member list of the last applied entry is stored with the tables.

import type { Recovery } from '../../../base/topology/membership.ts'
import { invariant } from '../../raft/invariant.ts'
import { changeMembership, emptyMembership } from '../../raft/membership.ts'
import type { LogIndex, Membership, MembershipChange, MembershipEntry, PeerChange } from '../../raft/types.ts'
import type { MemberInfo } from '../../transport/identity.ts'
import { changePayloadOf } from '../log/entries.ts'
import type { StoredMembership } from '../log/log.ts'

export interface ListedMember extends MemberInfo {
  /** Without it, the member votes, or will vote once it has caught up. */
  readonly standing?: 'replica' | 'leaving' | undefined
}

export interface Invitation {
  readonly name: string
  /** The SHA-256 hash of the join token. */
  readonly hash: string
  readonly expiresMs: number
  readonly isReplica: boolean
}

export interface MemberList {
  /** The entry that has set this member list; 0 for the first member list of a cluster. */
  readonly index: LogIndex
  readonly version: number
  readonly members: readonly ListedMember[]
  /** The membership before the first entry. A new member starts with it, because it may be sent the whole log. */
  readonly founding: Membership
  readonly invitations: readonly Invitation[]
  readonly recoveries: readonly Recovery[]
}

/** Clusters of version 1 store only `details`, the members. `roster` has the rest of the member list. */
interface StoredMemberList extends StoredMembership {
  readonly details?: readonly ListedMember[]
  readonly roster?: Partial<Omit<MemberList, 'members'>>
}

/** Returns the member list in the `membership` of an applied or flushed state. */
export function memberListOf(stored: unknown): MemberList {
  const { membership = emptyMembership, details = [], roster: rest } = (stored ?? {}) as Partial<StoredMemberList>
  return { index: 0, version: 1, founding: membership, invitations: [], recoveries: [], ...rest, members: details }
}

export function storedOf(
  membership: Membership,
  { members, ...rest }: Partial<MemberList> & Pick<MemberList, 'members'>
): StoredMemberList {
  return { membership, details: members, roster: rest }
}

export function storedAfter(stored: StoredMembership, { index, change }: MembershipEntry): StoredMembership {
  const result = changeMembership(stored.membership, change)
  invariant(result.fault === undefined, `the membership entry ${index} cannot be applied`)
  // The entry that leaves a joint membership has no payload.
  const bytes = change.payload?.ref as Uint8Array | undefined
  const memberList =
    bytes === undefined ? memberListOf(stored) : (JSON.parse(Buffer.from(bytes).toString()) as MemberList)
  return storedOf(result.membership, { ...memberList, index })
}

/**
 * Makes the change that sets a member list. Changes of roles go through a joint membership, except a promotion. In a joint
 * one, all members would show the new voter while an election still needed a majority of the earlier voters.
 */
export function changeTo(memberList: MemberList, changes: readonly PeerChange[]): MembershipChange {
  const payload = changePayloadOf(Buffer.from(JSON.stringify(memberList)))
  if (changes.length === 0) return { version: 2, transition: 'auto', changes: [{ kind: 'update', id: 0 }], payload }
  const isPromotion = changes.length === 1 && changes[0]?.kind === 'voter'
  return { version: 2, transition: isPromotion ? 'auto' : 'implicit', changes, payload }
}

const isTexts = (value: unknown): boolean => Array.isArray(value) && value.every((item) => typeof item === 'string')

/** Checks a member list that does not come from the log. */
export function isMemberList(value: unknown): value is MemberList {
  const { index, version, members, founding, recoveries } = (value ?? {}) as Partial<MemberList>
  const isMember = (one: Partial<ListedMember> | null): boolean =>
    Number.isSafeInteger(one?.id) &&
    isTexts([one?.name]) &&
    isTexts(one?.addresses?.peer) &&
    isTexts(one?.addresses?.client)
  return (
    [index, version].every(Number.isSafeInteger) &&
    [founding?.voters, founding?.learners, recoveries].every(Array.isArray) &&
    Array.isArray(members) &&
    members.every(isMember)
  )
}

export function withAddresses(memberList: MemberList, present: readonly MemberInfo[]): MemberList {
  const members = memberList.members.map((member) => ({
    ...member,
    addresses: (present.find(({ id }) => id === member.id) ?? member).addresses
  }))
  return { ...memberList, members }
}
