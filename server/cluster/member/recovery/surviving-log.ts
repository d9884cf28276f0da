// SurvivingLog: what the log of a surviving member holds, and the member list of a cluster that continues from it.

import type { Survivor } from '../../../../lib/internal/member.ts'
import type { Recovery } from '../../../base/topology/membership.ts'
import { emptyMembership, isVoter } from '../../raft/membership.ts'
import type { LogIndex, NodeId, Term } from '../../raft/types.ts'
import { toEntry } from '../log/entries.ts'
import type { StoredMembership } from '../log/log.ts'
import { type MemberList, memberListOf, storedAfter } from '../membership/member-list.ts'

export interface SurvivingLog {
  readonly id: NodeId
  readonly clusterId: string
  readonly term: Term
  readonly commitIndex: LogIndex
  readonly lastIndex: LogIndex
  readonly lastTerm: Term
  /** These two hold after the last entry. */
  readonly isVoter: boolean
  readonly memberList: MemberList
}

export function survivingLogOf(survivor: Survivor): SurvivingLog {
  const { identity, applied, log } = survivor.member
  let stored = applied.membership as StoredMembership
  for (const entries of survivor.unapplied()) {
    for (const entry of entries.map(toEntry)) if (entry.kind === 'membership') stored = storedAfter(stored, entry)
  }
  const { lastIndex, hardState } = log
  const lastTerm = log.term(lastIndex) ?? 0
  return {
    id: identity.memberId,
    clusterId: identity.clusterId,
    term: Math.max(hardState.term, lastTerm),
    commitIndex: Math.min(lastIndex, Math.max(applied.index, hardState.commit)),
    lastIndex,
    lastTerm,
    isVoter: isVoter(stored.membership, identity.memberId),
    memberList: memberListOf(stored)
  }
}

/** Compares two logs as an election does. */
export const isBehind = (one: SurvivingLog, other: SurvivingLog): boolean =>
  one.lastTerm === other.lastTerm ? one.lastIndex < other.lastIndex : one.lastTerm < other.lastTerm

/**
 * The survivor is the only voter. The others stay as learners, so that empty nodes at their addresses can take their
 * places. Their old directories are refused, because the cluster's id changes.
 */
export function recoveredMemberList({ id, memberList }: SurvivingLog, recovery: Recovery): MemberList {
  const members = memberList.members.map((one) => (one.id === id ? { ...one, standing: undefined } : one))
  const learners = members.flatMap((one) => (one.id === id ? [] : one.id)).sort((a, b) => a - b)
  return {
    index: 0,
    version: memberList.version,
    members,
    founding: { ...emptyMembership, voters: [id], learners },
    invitations: [],
    recoveries: [...memberList.recoveries, recovery]
  }
}
