// `varve shards` with its subcommands. Each can be repeated, and then follows what is in progress or does nothing.

import { Command, InvalidArgumentError } from 'commander'
import { parseEndpoint, rate } from '../../base/config/readers.ts'
import type { Address } from '../../base/net/connection.ts'
import { hasTls } from '../../base/topology/shards/map.ts'
import { isActive, type PlannedMove, titleOf } from '../../base/topology/shards/operation.ts'
import type { Joined, ShardChange } from '../../base/topology/shards/status.ts'
import { addClientFlags, type ClientFlags, parseEndpointFlag, targetOf } from '../../tooling/connection/address.ts'
import { temporaryExit } from '../../tooling/connection/retry.ts'
import { removedNote, targetOfMember } from '../../tooling/connection/shards.ts'
import type { JsonFlag } from '../../tooling/local/copying.ts'
import { exit, exitCodes, isExit } from '../../tooling/terminal/exit.ts'
import { examples, print, printJson, say } from '../../tooling/terminal/output.ts'
import { detach, type RejoinFlags, rejoin } from '../copies/assign-slots.ts'
import { checkSubcommand } from './check.ts'
import { follow } from './follow.ts'
import { moveText, problemsOf, rateText, shardLines, statusLines } from './report.ts'
import { copySettings, expectClientPort, groupAt, joinCluster, persist, request, ShardedCluster } from './requests.ts'
import { handOverSettings, warnOfParameters } from './settings.ts'

interface ChangeFlags extends ClientFlags {
  readonly dryRun?: boolean
  readonly wait: number
  readonly name?: string
  readonly rate?: number
}

export const shardsCommand = (): Command =>
  new Command('shards')
    .description('divide the keys among several clusters, and move them while they are served')
    .addHelpText(
      'after',
      examples('varve shards init', 'varve shards add 127.0.0.1:9010', 'varve shards rebalance', 'varve shards status')
    )
    .addCommand(checkSubcommand())
    .addCommand(initSubcommand())
    .addCommand(addSubcommand())
    .addCommand(rebalanceSubcommand())
    .addCommand(removeSubcommand())
    .addCommand(statusSubcommand())
    .addCommand(cancelSubcommand())
    .addCommand(rejoinSubcommand())
    .addCommand(detachSubcommand())
    .addCommand(claimSubcommand())
    .addCommand(forkSubcommand())

function parseSeconds(text: string): number {
  if (/^\d+$/.test(text)) return Number(text)
  throw new InvalidArgumentError('It must be a whole number of seconds.')
}

function parseRate(text: string): number {
  const bytes = rate.read(text.replace(/\/s$/, ''))
  if (bytes === undefined) throw new InvalidArgumentError(`It must be ${rate.what}.`)
  return bytes
}

const changing = (name: string): Command =>
  addClientFlags(new Command(name))
    .option('--dry-run', 'print what would be done, and change nothing')
    .option(
      '--wait <seconds>',
      'give up if etcd, an election or another operation delays a request this long',
      parseSeconds,
      20
    )

const moving = (name: string): Command =>
  changing(name).option(
    '--rate <size>',
    'bytes per second for each move, at least 1MiB (default: shards.move_rate)',
    parseRate
  )

const clusterOf = async (flags: ChangeFlags): Promise<ShardedCluster> =>
  ShardedCluster.at(await targetOf(flags), flags.wait * 1_000)

function conclude({ json, dryRun = false }: ChangeFlags, fields: object, ...lines: readonly string[]): void {
  if (json) printJson({ ok: true, dryRun, ...fields })
  else print(lines.join('\n'))
}

function concludeJoin(flags: ChangeFlags, subject: string, { name, isNew }: Joined, rest: string): void {
  const verb = !isNew ? 'is already' : flags.dryRun ? 'would become' : 'is'
  conclude(flags, { changed: isNew, name }, `${subject} ${verb} the shard ${name}${isNew ? rest : '.'}`)
}

const initSubcommand = (): Command =>
  changing('init')
    .description('make this cluster the first shard, with all its data; run "varve shards check" before')
    .option('--name <name>', 'name of the shard (default: shard1)')
    .addHelpText('after', examples('varve shards init --dry-run', 'varve shards init --name a'))
    .action(async (flags: ChangeFlags) => {
      const joinRequest = { name: flags.name, map: undefined, isDryRun: flags.dryRun === true }
      const joined = await joinCluster(await groupAt(await targetOf(flags)), joinRequest, flags.wait * 1_000)
      concludeJoin(flags, 'This cluster', joined, ', with all slots. "varve shards add" adds another.')
    })

const addSubcommand = (): Command =>
  changing('add')
    .description('add an empty, running cluster as a shard without slots, and give it the users and functions')
    .argument('<host:port>', 'the server.port of any of its members; it must accept the same login', parseEndpointFlag)
    .option('--name <name>', 'name of the shard (default: shard2, shard3 and so on)')
    .addHelpText('after', examples('varve shards add 127.0.0.1:9010', 'varve shards add 127.0.0.1:9020 --name c'))
    .action(async (address: string, flags: ChangeFlags) => {
      concludeJoin(flags, address, await add(address, flags), '. "varve shards rebalance" gives it slots.')
    })

async function add(address: string, flags: ChangeFlags): Promise<Joined> {
  const waitMs = flags.wait * 1_000
  const cluster = await clusterOf(flags)
  // This changes nothing. It needs the rights of an administrator, etcd and a controller.
  await cluster.change({ kind: 'cancel', isDryRun: true })
  const member = { ...(parseEndpoint(address) as Address), tls: cluster.map.shards.some(hasTls) }
  const target = targetOfMember(member, cluster.target)
  await expectClientPort(target)
  const group = await groupAt(target)
  const joinRequest = { name: flags.name, map: cluster.map }
  const planned = await joinCluster(group, { ...joinRequest, isDryRun: true }, waitMs).catch((error: unknown) => {
    throw isExit(error) ? exit(error.exitCode, `${address} cannot be added. ${error.message}`) : error
  })
  if (planned.isNew) {
    const source = await groupAt(cluster.target)
    await warnOfParameters(source, group)
    if (!flags.dryRun) await copySettings(source, group, waitMs)
  }
  if (flags.dryRun) return planned
  const { name } = await joinCluster(group, { ...joinRequest, isDryRun: false }, waitMs)
  await persist(waitMs, async () => {
    const shard = (await cluster.status()).shards.find((each) => each.name === name)
    if (shard?.isReachable) return
    const advice = 'Check replication.advertise and tls.ca of its members, then run this command again.'
    throw temporaryExit(
      `The other shards do not reach ${name}: ${shard?.error ?? 'They have not heard of it.'} ${advice}`
    )
  })
  return { name, isNew: planned.isNew }
}

const rebalanceSubcommand = (): Command =>
  moving('rebalance')
    .description('move slots until all shards have the same number')
    .addHelpText('after', examples('varve shards rebalance --dry-run', 'varve shards rebalance --rate 16MiB'))
    .action(async (flags: ChangeFlags) => {
      const cluster = await clusterOf(flags)
      const moves = await operate(cluster, { kind: 'rebalance' }, flags)
      const fields = { changed: moves !== undefined, moves: moves ?? [] }
      if (moves === undefined) conclude(flags, fields, 'The shards are balanced.')
      else if (flags.dryRun) conclude(flags, fields, 'These moves would balance the shards.')
      else conclude(flags, fields, ...shardLines(await cluster.status()), 'The shards are balanced.')
    })

const lastShardNote =
  'With archive.url, it refuses writes unless it was the first shard, whose archive is still there. "varve backup --take-over-archive" ends that.'

const removeSubcommand = (): Command =>
  moving('remove')
    .description(
      'move all slots of a shard to the others, and remove it; the last one becomes a cluster without shards'
    )
    .argument('<name>', 'name of the shard')
    .addHelpText('after', examples('varve shards remove shard2 --dry-run', 'varve shards remove shard2'))
    .action(async (name: string, flags: ChangeFlags) => {
      const cluster = await ShardedCluster.find(await targetOf(flags), flags.wait * 1_000)
      // The dry run keeps a removal that is refused from changing any functions.
      if (cluster && (await cluster.change({ kind: 'remove', name, isDryRun: true })))
        await handOverSettings(cluster, name, flags.dryRun === true)
      const moves = cluster && (await operate(cluster, { kind: 'remove', name }, flags))
      const others = (cluster?.map.shards ?? [])
        .map((shard) => shard.name)
        .filter((other) => other !== name)
        .sort()
      const fields = { changed: moves !== undefined, name, moves: moves ?? [] }
      const verb = flags.dryRun ? 'would be' : 'is'
      if (moves === undefined) {
        const text = `There is no shard ${name}. The cluster has ${others.join(', ') || 'none'}.`
        // A misspelt name must fail, because a script may delete the members after exit code 0.
        if (cluster && (await cluster.status('PROGRESS')).lastOperation?.shard?.name !== name)
          throw exit(exitCodes.failed, text)
        conclude(flags, fields, text)
      } else if (others.length === 0)
        conclude(flags, fields, `${name} ${verb} a cluster without shards, with all its keys.`, lastShardNote)
      else conclude(flags, fields, `${name} ${verb} removed.${flags.dryRun ? '' : ' Its members can be stopped.'}`)
    })

/** Returns the moves, or undefined if there was nothing to do. */
async function operate(
  cluster: ShardedCluster,
  change: ShardChange,
  flags: ChangeFlags
): Promise<PlannedMove[] | undefined> {
  for (let moves: PlannedMove[] | undefined; ;) {
    const operation = await cluster.change({ ...change, isDryRun: flags.dryRun === true, bytesPerSecond: flags.rate })
    if (operation === undefined) return moves
    moves = [...(moves ?? []), ...operation.moves]
    if (!flags.json) for (const move of operation.moves) print(moveText(move, cluster.map))
    if (flags.rate !== undefined && flags.rate !== operation.bytesPerSecond)
      say(`The ${titleOf(operation)} continues at ${rateText(operation)}. To change the rate, cancel it first.`)
    if (flags.dryRun || !isActive(operation)) return moves
    const ended = await follow(cluster, operation)
    if (ended?.state === 'cancelled') throw exit(exitCodes.failed, `The ${titleOf(operation)} was cancelled.`)
    if (ended === undefined && (await cluster.change({ ...change, isDryRun: true })) !== undefined)
      throw exit(
        exitCodes.failed,
        `Another operation has followed the ${titleOf(operation)}. See "varve shards status".`
      )
    // A shard that was added during a rebalance needs another one.
    const isMissed = ({ id }: { readonly id: string }): boolean =>
      cluster.map.ranges.every(({ shardId }) => shardId !== id)
    if (change.kind !== 'rebalance' || !cluster.map.shards.some(isMissed)) return moves
  }
}

const statusSubcommand = (): Command =>
  addClientFlags(new Command('status'))
    .description('print the shards with their slots, sizes and moves; it also works without etcd')
    .option('--check', 'for monitoring: exit code 1 if a slot has no owner or two, or a shard is unreachable')
    .addHelpText('after', examples('varve shards status', 'varve shards status --check --json'))
    .action(async (flags: ClientFlags & { readonly check?: boolean }) => {
      const cluster = await clusterOf({ ...flags, wait: 0 })
      const status = await cluster.status()
      const problems = problemsOf(status)
      const { isRemoved } = cluster
      if (flags.json) printJson({ ok: problems.length === 0, problems, isRemoved, ...status })
      else print([...(isRemoved ? [removedNote, ''] : []), ...statusLines(status)].join('\n'))
      if (flags.check && problems.length > 0) process.exitCode = exitCodes.failed
    })

const cancelSubcommand = (): Command =>
  changing('cancel')
    .description('end the operation in progress; slots that have moved stay where they are')
    .addHelpText('after', examples('varve shards cancel'))
    .action(async (flags: ChangeFlags) => {
      const cluster = await clusterOf(flags)
      const operation = await cluster.change({ kind: 'cancel', isDryRun: flags.dryRun === true })
      if (operation === undefined) return conclude(flags, { changed: false }, 'No operation is in progress.')
      if (!flags.dryRun) await follow(cluster, operation)
      conclude(flags, { changed: true }, `The ${titleOf(operation)} ${flags.dryRun ? 'would be' : 'is'} cancelled.`)
    })

/** The request stays in the group that the flags name. */
async function askGroup(flags: ChangeFlags, word: string, fields: object): Promise<Joined> {
  const group = await groupAt(await targetOf(flags))
  const argument = { ...fields, isDryRun: flags.dryRun === true }
  return persist(flags.wait * 1_000, () => group.use((wire) => request(wire, word, argument) as Promise<Joined>))
}

const claimSubcommand = (): Command =>
  changing('claim')
    .description('declare that this group is the shard, after a move to new machines or a start from old disks')
    .option('--accept-loss', 'delete the old keys of the slots that the shard has given away since')
    .addHelpText('after', examples('varve shards claim --host 10.0.1.10', 'varve shards claim --accept-loss'))
    .action(async (flags: ChangeFlags & { readonly acceptLoss?: boolean }) => {
      const claimed = await askGroup(flags, 'CLAIM', { acceptsLoss: flags.acceptLoss })
      concludeJoin(flags, 'This group', claimed, '. Never start its other disks again. See "varve shards status".')
    })

const forkSubcommand = (): Command =>
  changing('fork')
    .description('make this running copy of a shard part of a new cluster, such as a test system')
    .argument('<name>', 'a new name for that cluster; use the same for the copy of each shard')
    .addHelpText('after', examples('varve shards fork test-1 --host 10.0.1.10'))
    .action(async (name: string, flags: ChangeFlags) => {
      const forked = await askGroup(flags, 'FORK', { name })
      concludeJoin(flags, 'This group', forked, ` of ${name}. Fork the copies of the other shards with the same name.`)
    })

const rejoinSubcommand = (): Command =>
  addClientFlags(new Command('rejoin'))
    .description('prepare the copy of a lost shard to take its place; the address is that of a running shard')
    .argument('<dir...>', 'restored backup or checkpoint of each lost shard')
    .option('--accept-loss', 'leave the slots empty that the shard got after the copy was made')
    .option('--empty <name...>', 'shards of which no copy is left; each is created in one of the last directories')
    .addHelpText(
      'after',
      examples('varve shards rejoin ./restored --host 10.0.1.10', 'varve shards rejoin ./new --empty c --accept-loss')
    )
    .action((dirs: string[], flags: RejoinFlags) => rejoin(dirs, flags))

const detachSubcommand = (): Command =>
  new Command('detach')
    .description('turn the copy of a shard into a database without shards, with the keys of its slots')
    .argument('<dir>', 'restored backup or checkpoint of a shard')
    .option('--json', 'print the result as one line of JSON')
    .addHelpText('after', examples('varve shards detach ./restored'))
    .action((dir: string, flags: JsonFlag) => detach(dir, flags))
