// VARVE.CLUSTER: the administration of a cluster in varve's own terms, for programs and `varve cluster`. It shows the
// status, transfers the leadership, drains a member, changes the members and the cluster version, and compares their
// data.

import { randomBytes } from 'node:crypto'
import { type Arguments, argument } from '../../../base/protocol/description.ts'
import { noLeaderTexts, sendToLeaderText } from '../../../base/protocol/not-executed.ts'
import {
  arrayReply,
  errorReply,
  integerReply,
  missing,
  ok,
  type Reply,
  textValue
} from '../../../base/protocol/reply.ts'
import type { CatchUp } from '../../../base/topology/catch-up.ts'
import type { Assessment } from '../../../base/topology/health/assessment.ts'
import {
  ChangeRefused,
  type InvitationRequest,
  type MembershipControl,
  type OpenInvitation,
  type Recovery
} from '../../../base/topology/membership.ts'
import type { Shortage } from '../../../base/topology/shortage.ts'
import type { MemberDigest } from '../../../base/topology/verification.ts'
import {
  type ClusterMember,
  type ClusterView,
  lastLeaderOf,
  leaderOf,
  leads,
  memberOf,
  ownOf
} from '../../../base/topology/view.ts'
import { syntaxError } from '../base/arguments.ts'
import type { Caller, ServedCluster } from '../base/caller.ts'
import type { Command } from '../base/command.ts'
import { container } from '../base/container.ts'
import { isConnected, lagOfMember } from './replicas.ts'

const notClustered = errorReply('this server runs alone: it is no member of a cluster')

/** Returns undefined on the leader. */
function unlessLeader(view: ClusterView): Reply | undefined {
  const leader = leaderOf(view)
  if (leader === undefined) return errorReply(noLeaderTexts.noneKnown, 'NO_LEADER')
  return leads(view) ? undefined : errorReply(`${leader.name} ${sendToLeaderText} ${leader.host}:${leader.port}`)
}

const drain: Command = {
  name: 'VARVE.CLUSTER DRAIN',
  arity: -3,
  flags: ['admin', 'dangerous', 'alone'],
  group: 'varve',
  usage: 'member [CANCEL]',
  summary: 'Prepares a member for a stop, unless another one is drained or the majority needs it.',
  serve: (caller, args) => {
    const [name = '', ...words] = args.map(String)
    if (words.length > 0 && words.join(' ').toUpperCase() !== 'CANCEL') return syntaxError
    return run(caller, words.length > 0 ? 'cancel' : 'drain', name)
  }
}

async function run({ server: { cluster } }: Caller, action: 'drain' | 'cancel', name: string): Promise<Reply> {
  if (cluster?.view.drains === undefined) return notClustered
  try {
    await cluster.view.drains[action](name)
    return ok
  } catch (error) {
    const isMember = cluster.view.members.some((member) => member.name === name)
    if (error instanceof ChangeRefused) return errorReply(error.message, isMember ? 'BUSY' : 'ERR')
    throw error
  }
}

const defaultSeconds = 3_600
const secondsMax = 7 * 24 * 3_600
const administrative = { flags: ['admin', 'dangerous', 'alone'], group: 'varve' } as const

async function change(
  { server: { cluster } }: Caller,
  make: (control: MembershipControl) => Promise<void>,
  reply: Reply = ok
): Promise<Reply> {
  if (cluster?.view.membership === undefined) return notClustered
  const refusal = unlessLeader(cluster.view)
  if (refusal !== undefined) return refusal
  try {
    await make(cluster.view.membership)
    return reply
  } catch (error) {
    if (error instanceof ChangeRefused) return errorReply(error.message)
    throw error
  }
}

function invite(caller: Caller, args: Arguments, role: InvitationRequest['as']): Reply | Promise<Reply> {
  const [name = '', ...words] = args.map(String)
  if (!/^[1-9]\d{0,9}$/.test(name)) return errorReply('the name of a member is its node.id, a number from 1 on')
  let as = role
  let seconds = defaultSeconds
  for (let word = words.shift(); word !== undefined; word = words.shift()) {
    if (word.toUpperCase() === 'REPLICA' && role === 'voter') as = 'replica'
    else if (word.toUpperCase() === 'EX') seconds = Number(/^\d+$/.exec(words.shift() ?? '')?.[0])
    else return errorReply('syntax error')
  }
  if (!(seconds >= 1 && seconds <= secondsMax))
    return errorReply(`a join token is valid for 1 to ${secondsMax} seconds`)
  const token = `join-${randomBytes(24).toString('hex')}`
  return change(caller, (control) => control.invite({ name, as, token, validMs: seconds * 1_000 }), textValue(token))
}

const memberCommands: readonly Command[] = [
  {
    ...administrative,
    name: 'VARVE.CLUSTER ADD',
    arity: -3,
    usage: 'member [REPLICA] [EX seconds]',
    summary: 'Returns a token with which a new node can join once. A replica serves reads and never votes.',
    serve: (caller, args) => invite(caller, args, 'voter')
  },
  {
    ...administrative,
    name: 'VARVE.CLUSTER REPLACE',
    arity: -3,
    usage: 'member [EX seconds]',
    summary: 'Returns a token with which an empty node takes the place of a stopped member.',
    serve: (caller, args) => invite(caller, args, 'successor')
  },
  {
    ...administrative,
    name: 'VARVE.CLUSTER REMOVE',
    arity: 3,
    usage: 'member',
    summary: 'Begins to remove a member other than the leader, or withdraws its join token.',
    serve: (caller, [name]) => change(caller, (control) => control.remove(String(name)))
  },
  {
    ...administrative,
    name: 'VARVE.CLUSTER PROMOTE',
    arity: 3,
    usage: 'member',
    summary: 'Lets a replica vote once it has caught up.',
    serve: (caller, [name]) => change(caller, (control) => control.promote(String(name)))
  },
  {
    ...administrative,
    name: 'VARVE.CLUSTER FINALIZE',
    arity: -2,
    usage: '[FORCE]',
    summary: 'Raises the cluster version after all members were upgraded. FORCE ignores members that are offline.',
    serve: (caller, args) => {
      const words = args.map(String).join(' ').toUpperCase()
      if (args.length > 0 && words !== 'FORCE') return errorReply('syntax error')
      return change(caller, (control) => control.finalize(words === 'FORCE'))
    }
  }
]

const standAlone = errorReply('this server runs alone: check it with varve verify')

/** Starts a comparison of the data of all members, and returns the id of the run. */
const verify: Command = {
  name: 'VARVE.CLUSTER VERIFY',
  arity: 2,
  flags: ['admin', 'dangerous', 'alone'],
  group: 'varve',
  summary: 'Makes all members compute a digest of their data, and returns the id of the run. Send it to the leader.',
  serve: async ({ server }) => {
    const verification = server.cluster?.view.verification
    return verification === undefined ? standAlone : textValue(await verification.start())
  }
}

/** Returns how far each member is in a run of VERIFY, and in the end its digest. */
const digests: Command = {
  name: 'VARVE.CLUSTER DIGESTS',
  arity: 3,
  flags: ['admin', 'dangerous', 'alone'],
  group: 'varve',
  usage: 'run',
  summary: 'The progress or the digest of each member in a run of VERIFY.',
  serve: async ({ server }, args) => {
    const verification = server.cluster?.view.verification
    const run = argument(args, 0).toString('latin1', 0, runBytesMax)
    return verification === undefined ? standAlone : arrayReply((await verification.state(run)).map(digestReply))
  }
}

const runBytesMax = 64

const digestReply = (digest: MemberDigest): Reply => ({
  kind: 'map',
  pairs: Object.entries(digest)
    .filter(([, value]) => value !== undefined)
    .map(([name, value]) => [
      textValue(name),
      typeof value === 'number' ? integerReply(value) : textValue(String(value))
    ])
})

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
    ['tokens', view.invitations && arrayReply(view.invitations.map(tokenReply))],
    ['health', healthReply(cluster.assess())]
  ])
}

const healthReply = ({ verdict, summary, failuresTolerated, findings }: Assessment): Reply =>
  mapOf([
    ['verdict', textValue(verdict)],
    ['summary', textValue(summary)],
    ['failures_tolerated', integerReply(failuresTolerated)],
    [
      'findings',
      arrayReply(findings.map((one) => mapOf(Object.entries(one).map(([name, text]) => [name, textValue(text)]))))
    ]
  ])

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

const shortageReply = (shortage: Shortage | undefined): Reply | undefined =>
  shortage &&
  mapOf([
    ['state', textValue(shortage.state)],
    ['snapshot_bytes', integerReply(shortage.snapshotBytes)],
    ['missing_bytes', integerReply(shortage.missingBytes)],
    ['linked_bytes', integerReply(shortage.linkedBytes)]
  ])
function catchUpReply(view: ClusterView, catchUp: CatchUp | undefined): Reply | undefined {
  if (catchUp === undefined) return undefined
  const { snapshot, obstacle } = catchUp
  return mapOf([
    ['from', textValue(snapshot === undefined ? 'log' : 'snapshot')],
    ['receive_rate', integerReply(catchUp.receiveBytesPerSecond)],
    ['write_rate', integerReply(catchUp.writeBytesPerSecond)],
    ['obstacle', obstacle && textValue(obstacle)],
    ['source', snapshot && textValue(memberOf(view, snapshot.source)?.name ?? snapshot.source)],
    ['bytes', snapshot && integerReply(snapshot.bytes)],
    ['received_bytes', snapshot && integerReply(snapshot.receivedBytes)],
    ['remaining_ms', snapshot?.remainingMs === undefined ? undefined : integerReply(snapshot.remainingMs)]
  ])
}

function memberReply(cluster: ServedCluster, member: ClusterMember): Reply {
  const lag = lagOfMember(cluster, member)
  const isEncrypted = cluster.view.isEncrypted?.(member.id)
  const disk = cluster.view.diskOf?.(member.id)
  const lookup = cluster.view.peers.find(({ id }) => id === member.id)?.lookup
  return mapOf([
    ['name', textValue(member.name)],
    ['id', textValue(member.id)],
    ['host', textValue(member.host)],
    ['port', integerReply(member.port)],
    ['tls', integerReply(member.tls ? 1 : 0)],
    ['role', textValue(member.role)],
    ['online', integerReply(isConnected(cluster, member) ? 1 : 0)],
    ['lag', lag === undefined ? missing : integerReply(lag)],
    ['shortage', shortageReply(cluster.view.shortageOf?.(member.id))],
    ['lookup', lookup && textValue(lookup.state)],
    ['lookup_host', lookup && textValue(lookup.host)],
    ['lookup_ms', lookup && integerReply(lookup.ms)],
    ['lookup_error', lookup?.code === undefined ? undefined : textValue(lookup.code)],
    ['catch_up', catchUpReply(cluster.view, cluster.view.catchUpOf?.(member.id))],
    ['standing', member.standing && textValue(member.standing)],
    ['version', member.version === undefined ? undefined : integerReply(member.version)],
    ['release', member.release === undefined ? undefined : textValue(member.release)],
    ['encrypted', isEncrypted === undefined ? undefined : integerReply(isEncrypted ? 1 : 0)],
    ['sync_ms', disk && integerReply(Math.round(disk.syncMs))],
    ['slow_disk', disk && integerReply(disk.isSlow ? 1 : 0)]
  ])
}

const status: Command = {
  name: 'VARVE.CLUSTER STATUS',
  arity: 2,
  flags: ['read'],
  group: 'varve',
  summary: 'The members, the leader, the lag of each member, and the health of the cluster.',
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
