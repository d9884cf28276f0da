// `varve cluster` with its subcommands `status` and `transfer`. The others are in cluster/.
import { Command } from 'commander'
import { addClientFlags, type ClientFlags, targetOf, withClient, withTarget } from '../tooling/connection/address.ts'
import { askState, type ClusterState } from '../tooling/connection/cluster-state.ts'
import { changeAtAnyMember } from '../tooling/connection/leader.ts'
import { textIn } from '../tooling/connection/replies.ts'
import { mapAt, removedNote } from '../tooling/connection/shards.ts'
import type { Wire } from '../tooling/connection/wire.ts'
import { alignedRows, examples, print, printJson } from '../tooling/terminal/output.ts'
import { drainSubcommand } from './cluster/drain.ts'
import { memberSubcommands } from './cluster/members.ts'
import { recoverSubcommand } from './cluster/recover.ts'
import { verifySubcommand } from './cluster/verify.ts'

export const clusterCommand = (): Command => {
  const cluster = new Command('cluster')
    .description('show or change the members of a cluster and its leader; verify, upgrade or recover the cluster')
    .addHelpText('after', examples('varve cluster status', 'varve cluster transfer', 'varve cluster transfer node2'))
    .addCommand(statusSubcommand())
    .addCommand(transferSubcommand())
  for (const subcommand of [...memberSubcommands(), drainSubcommand(), verifySubcommand(), recoverSubcommand()])
    cluster.addCommand(subcommand)
  return cluster
}

const statusSubcommand = (): Command =>
  addClientFlags(new Command('status'))
    .description(
      'print the members with their releases, the leader and the health of the cluster; asked of the leader, also how many log records each member is behind'
    )
    .addHelpText('after', examples('varve cluster status', 'varve cluster status --port 9001 --json'))
    .action((flags: ClientFlags) =>
      withClient(flags, async (wire) => {
        const state = await askState(wire)
        const told = await mapAt(wire).catch(() => undefined)
        const isRemoved = told?.map.removedIds.includes(told.ownId)
        if (flags.json) return printJson({ ...state, isRemoved })
        printStatus(state)
        if (isRemoved) print(removedNote)
      })
    )

function printStatus(state: ClusterState): void {
  const { leader, lastLeader: last, members, version, recoveries = [], tokens = [], health } = state
  const led = leader === null ? `no leader${last === null ? '' : `, last led by ${last}`}` : `${leader} leads`
  print(`${state.cluster}: ${led} in term ${state.term}`)
  print(`asked ${state.member}: committed ${state.commitIndex}, applied ${state.appliedIndex}`)
  const hasEncrypted = members.some(({ encrypted }) => encrypted)
  const rows = members.map(({ name, host, port, role, standing, online, encrypted, lag }) => [
    name,
    `${host}:${port}`,
    standing === undefined ? role : `${role} (${standing})`,
    `${online ? 'online' : 'offline'}${name === state.drained ? ', drained' : ''}`,
    releaseText(state, name),
    ...(hasEncrypted ? [encrypted === undefined ? 'encryption unknown' : encrypted ? 'encrypted' : 'plain'] : []),
    lag === null ? '' : `lag ${lag}`
  ])
  for (const line of alignedRows(rows)) print(line)
  print(`${health.verdict.replace('-', ' ')}: ${health.summary}`)
  for (const { text } of health.findings) print(`  ${text}`)
  const plain = members.filter(({ encrypted }) => encrypted === false).map(({ name }) => name)
  if (hasEncrypted && plain.length > 0)
    print(
      `mixed encryption: plain data on ${plain.join(', ')}; stop one such member at a time, run "npx --no-install varve encrypt", and set its key`
    )
  for (const { member, as, expires } of tokens) print(`unused join token for ${member} (${as}), valid until ${expires}`)
  if (version !== undefined && members.some((member) => (member.version ?? 0) > version)) {
    const older = members.filter((member) => (member.version ?? 0) <= version).map(({ name }) => name)
    const first = older.length === 0 ? '' : `upgrade ${older.join(', ')}, then `
    print(`cluster version ${version}: ${first}run "varve cluster upgrade finalize"`)
  }
  for (const { time, user, member, kept } of recoveries)
    print(`recovered at ${time} by ${user}, from member ${member} up to entry ${kept}`)
}

function releaseText({ members, member: asked }: ClusterState, name: string): string {
  const [member, answering] = [name, asked].map((wanted) => members.find((one) => one.name === wanted))
  if (member?.release !== undefined) return `varve ${member.release}`
  // A member has a `version` after its first handshake. An earlier release passes on nobody's release.
  const isEarlier = name === asked || (answering?.release !== undefined && member?.version !== undefined)
  return isEarlier ? 'varve 0.8.0 or earlier' : 'release unknown'
}

const transferSubcommand = (): Command =>
  addClientFlags(new Command('transfer'))
    .description('move leadership to another member, by default to the most up-to-date healthy one')
    .argument('[member]', 'name of the new leader')
    .addHelpText('after', examples('varve cluster transfer', 'varve cluster transfer node2 --user root'))
    .action(async (member: string | undefined, flags: ClientFlags) => {
      const words = member === undefined ? [] : [member]
      const target = await targetOf(flags)
      const transfer = (wire: Wire) => wire.call('VARVE.CLUSTER', 'TRANSFER', ...words)
      const leader = textIn(await withTarget(target, (wire) => changeAtAnyMember(wire, target, transfer)))
      if (flags.json) printJson({ ok: true, leader })
      else print(`${leader} leads`)
    })
