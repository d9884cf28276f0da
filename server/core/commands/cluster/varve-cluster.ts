// VARVE.CLUSTER STATUS and VARVE.CLUSTER TRANSFER [member]: cluster status and leadership transfer in varve's own
// terms, for programs and `varve cluster`.

import { arrayReply, errorReply, integerReply, missing, type Reply, textValue } from '../../../base/protocol/reply.ts'
import type { OpenInvitation, Recovery } from '../../../base/topology/membership.ts'
import {
  type ClusterMember,
  type ClusterView,
  lastLeaderOf,
  leaderOf,
  memberOf,
  ownOf
} from '../../../base/topology/view.ts'
import type { Caller, ServedCluster } from '../base/caller.ts'
import type { Command } from '../base/command.ts'
import { container } from '../base/container.ts'
import { drain } from './drain.ts'
import { notClustered, unlessLeader } from './leader-only.ts'
import { memberCommands } from './members.ts'
import { isOnline, lagOfMember } from './replicas.ts'
import { digests, verify } from './verify.ts'

const transferring = new WeakSet<Caller>()

/** A leader that steps down closes the connections of its clients. This one has to stay open for its reply. */
export const isTransferring = (caller: Caller): boolean => transferring.has(caller)

const mapOf = (pairs: readonly (readonly [string, Reply | undefined])[]): Reply => ({
  kind: 'map',
  pairs: pairs.flatMap(([name, value]) => (value === undefined ? [] : [[textValue(name), value] as const]))
})

const orMissing = (text: string | undefined): Reply => (text === undefined ? missing : textValue(text))

function statusOf(cluster: ServedCluster): Reply {
  const { view, masterName } = cluster
  return mapOf([
    ['cluster', textValue(masterName)],
    ['cluster_id', textValue(view.clusterId)],
    ['member', textValue(ownOf(view).name)],
    ['role', textValue(ownOf(view).role)],
    ['leader', orMissing(leaderOf(view)?.name)],
    ['last_leader', orMissing(lastLeaderOf(view)?.name)],
    ['term', integerReply(view.term)],
    ['last_index', integerReply(view.lastIndex)],
    ['commit_index', integerReply(view.commitIndex)],
    ['applied_index', integerReply(view.appliedIndex)],
    ['members', arrayReply(view.members.map((member) => memberReply(cluster, member)))],
    ['version', view.version === undefined ? undefined : integerReply(view.version)],
    ['drained', view.drains?.member && textValue(view.drains.member.name)],
    ['recoveries', view.recoveries && arrayReply(view.recoveries.map(recoveryReply))],
    ['tokens', view.invitations && arrayReply(view.invitations.map(tokenReply))]
  ])
}

const tokenReply = ({ name, as, expiresMs }: OpenInvitation): Reply =>
  mapOf([
    ['member', textValue(name)],
    ['as', textValue(as)],
    ['expires', textValue(new Date(expiresMs).toISOString())]
  ])

const recoveryReply = (recovery: Recovery): Reply =>
  mapOf([
    ['time', textValue(new Date(recovery.timeMs).toISOString())],
    ['user', textValue(recovery.user)],
    ['member', textValue(recovery.member)],
    ['from', textValue(recovery.formerClusterId)],
    ['committed', integerReply(recovery.commitIndex)],
    ['kept', integerReply(recovery.lastIndex)]
  ])

function memberReply(cluster: ServedCluster, member: ClusterMember): Reply {
  const lag = lagOfMember(cluster, member)
  return mapOf([
    ['name', textValue(member.name)],
    ['id', textValue(member.id)],
    ['host', textValue(member.host)],
    ['port', integerReply(member.port)],
    ['tls', integerReply(member.tls ? 1 : 0)],
    ['role', textValue(member.role)],
    ['online', integerReply(isOnline(cluster, member) ? 1 : 0)],
    ['lag', lag === undefined ? missing : integerReply(lag)],
    ['standing', member.standing && textValue(member.standing)],
    ['version', member.version === undefined ? undefined : integerReply(member.version)]
  ])
}

const status: Command = {
  name: 'VARVE.CLUSTER STATUS',
  arity: 2,
  flags: ['read'],
  group: 'varve',
  summary: 'The members, the leader, and the lag of each member.',
  serve: ({ server: { cluster } }) => (cluster === undefined ? notClustered : statusOf(cluster))
}

const transfer: Command = {
  name: 'VARVE.CLUSTER TRANSFER',
  arity: -2,
  flags: ['admin', 'dangerous', 'alone'],
  group: 'varve',
  usage: '[member]',
  summary:
    'Transfers the leadership to a member, by default the most current one, and returns its name. Send it to the leader.',
  serve: (caller, [name]) => runTransfer(caller, name?.toString())
}

export async function runTransfer(caller: Caller, name: string | undefined): Promise<Reply> {
  const { cluster } = caller.server
  if (cluster === undefined) return notClustered
  const { view } = cluster
  const refusal = unlessLeader(view)
  if (refusal !== undefined) return refusal
  const target = name === undefined ? undefined : view.members.find((member) => member.name === name)
  const fault = name === undefined ? undefined : targetFault(view, name, target)
  if (fault !== undefined) return errorReply(fault)
  transferring.add(caller)
  const led = await view.transferLeadership(target?.id).finally(() => transferring.delete(caller))
  return textValue(memberOf(view, led)?.name ?? led)
}

function targetFault(view: ClusterView, name: string, target: ClusterMember | undefined): string | undefined {
  if (target === undefined)
    return `there is no member ${name}, there are ${view.members.map((each) => each.name).join(' ')}`
  if (target.role === 'learner') return `${name} is a learner: it cannot lead`
  return target.role === 'leader' ? `${name} leads already` : undefined
}

export const varveCluster = container(
  { name: 'VARVE.CLUSTER', group: 'varve', summary: 'Manages the members and the leadership of the cluster.' },
  [status, transfer, drain, verify, digests, ...memberCommands]
)
