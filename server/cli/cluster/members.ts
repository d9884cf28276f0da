// `varve cluster add`, `replace`, `remove`, `promote` and `upgrade finalize`. The cluster completes a change by itself,
// so the commands can be interrupted while they show its progress.
import { Command } from 'commander'
import { newestClusterVersion } from '../../../lib/internal/base.ts'
import { addClientFlags, type ClientFlags } from '../../tooling/connection/address.ts'
import type { ClusterState, MemberState } from '../../tooling/connection/cluster-state.ts'
import { Leader } from '../../tooling/connection/leader.ts'
import { textIn } from '../../tooling/connection/replies.ts'
import { exit, exitCodes } from '../../tooling/terminal/exit.ts'
import { examples, print, printJson, say } from '../../tooling/terminal/output.ts'
import { Progress } from '../../tooling/terminal/progress.ts'
import { parseCount } from '../backup.ts'

interface InvitationFlags extends ClientFlags {
  readonly replica?: boolean
  readonly expires: number
  readonly wait?: boolean
}

const memberOf = ({ members }: ClusterState, name: string): MemberState | undefined =>
  members.find((member) => member.name === name)

const memberCommand = (name: string, description: string, ...lines: string[]): Command =>
  addClientFlags(new Command(name))
    .description(description)
    .argument('<member>', 'its node.id')
    .addHelpText('after', examples(...lines))

const withInvitation = (command: Command): Command =>
  command
    .option('--expires <seconds>', 'how long the join token is valid', parseCount, 3_600)
    .option('--wait', 'show the progress until the node has caught up (default on a terminal)')
    .option('--no-wait', 'end after printing the token')
    .action((name: string, flags: InvitationFlags) => invite(command.name(), name, flags))

export const memberSubcommands = (): Command[] => [
  withInvitation(
    memberCommand(
      'add',
      'print a token with which a new node joins; it votes once it has caught up',
      'varve cluster add 4',
      'varve cluster add 5 --replica'
    )
  ).option('--replica', 'the member serves reads and never votes'),
  withInvitation(
    memberCommand(
      'replace',
      'print a token with which an empty node takes the place of a lost member',
      'varve cluster replace 3'
    )
  ),
  memberCommand('remove', 'remove a member, or withdraw its join token', 'varve cluster remove 3').action(remove),
  memberCommand('promote', 'let a replica vote', 'varve cluster promote 5').action(promote),
  new Command('upgrade')
    .description('complete a rolling upgrade')
    .addHelpText('after', examples('varve cluster upgrade finalize'))
    .addCommand(
      addClientFlags(new Command('finalize'))
        .description('raise the cluster version; afterwards no member can go back to the older varve')
        .option('--force', 'ignore members that are offline; they can return only with the newer varve')
        .addHelpText('after', examples('varve cluster upgrade finalize'))
        .action(finalize)
    )
]

async function invite(verb: string, name: string, flags: InvitationFlags): Promise<void> {
  const { expires, replica, json, wait = process.stdout.isTTY } = flags
  const leader = await Leader.find(flags)
  const formerId = memberOf(await leader.state(), name)?.id
  const token = textIn(await leader.call(verb, name, 'EX', String(expires), ...(replica ? ['REPLICA'] : []))) ?? ''
  if (json) printJson({ ok: true, member: name, token, expiresSeconds: expires })
  else {
    say(`Within ${expires} s, start the node with node.id ${name}, an empty data directory, a member in "peers",`)
    say('and this token as cluster.join_token or VARVE_CLUSTER_JOIN_TOKEN:')
    print(token)
  }
  if (!wait) return
  const endMs = performance.now() + expires * 1_000
  await leader.until((state) => {
    if ((memberOf(state, name)?.id ?? formerId) !== formerId) return true
    if (performance.now() < endMs) return false
    throw exit(exitCodes.failed, `The token has expired, and ${name} has not joined. Look at the log of that node.`)
  })
  say(`${name} has joined as a learner`)
  await caughtUp(leader, name)
  say(`${name} has caught up`)
}

/** Resolves once the member votes, or, for a replica, has the entries that the leader had at the previous look. */
async function caughtUp(leader: Leader, name: string): Promise<void> {
  const progress = new Progress(`${name} catches up`)
  let target = Number.POSITIVE_INFINITY
  let wasOnline = true
  try {
    await leader.until((state) => {
      const member = memberOf(state, name)
      if (member === undefined) throw exit(exitCodes.failed, `${name} was removed meanwhile.`)
      if (wasOnline && !member.online) say(`Waiting for ${name} to connect. Ctrl-C does not cancel the change.`)
      wasOnline = member.online
      const done = state.lastIndex - (member.lag ?? 0)
      progress.update({ done, total: state.lastIndex })
      const isDone = member.standing === 'replica' ? done >= target : member.role !== 'learner'
      target = state.lastIndex
      return isDone
    })
  } finally {
    progress.end()
  }
}

async function remove(name: string, flags: ClientFlags): Promise<void> {
  const leader = await Leader.find(flags)
  const before = await leader.state()
  if (before.leader === name && before.members.some(({ role }) => role === 'follower')) {
    say(`${textIn(await leader.call('TRANSFER'))} leads`)
  }
  await leader.call('REMOVE', name)
  await leader.until((state) => memberOf(state, name)?.standing !== 'leaving')
  if (flags.json) printJson({ ok: true, member: name })
  else print(memberOf(before, name) === undefined ? `the join token of ${name} is withdrawn` : `${name} is removed`)
}

async function promote(name: string, flags: ClientFlags): Promise<void> {
  const leader = await Leader.find(flags)
  await leader.call('PROMOTE', name)
  await caughtUp(leader, name)
  if (flags.json) printJson({ ok: true, member: name })
  else print(`${name} votes`)
}

/**
 * A leader of the release before cannot see that it is outdated, and accepts the command without a change. It may only
 * take the step that an upgrade needs first.
 */
function refuseOutdated({ member, members }: ClusterState, versionBefore: number | undefined): void {
  const known = members.find(({ name }) => name === member)?.version ?? 1
  if (known < newestClusterVersion && known === versionBefore)
    throw exit(exitCodes.failed, `Member ${member} runs an older varve. Upgrade it first.`)
}

async function finalize(flags: ClientFlags & { readonly force?: boolean }): Promise<void> {
  const leader = await Leader.find(flags)
  const before = await leader.state()
  refuseOutdated(before, before.version)
  await leader.call('FINALIZE', ...(flags.force ? ['FORCE'] : []))
  const after = await leader.state()
  // Another member may have become the leader in between.
  refuseOutdated(after, before.version)
  if (flags.json) printJson({ ok: true, version: after.version })
  else print(`the cluster has version ${after.version}`)
}
