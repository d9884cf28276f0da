// The subcommands of VARVE.SHARDS that `varve shards` sends. Arguments and replies are JSON, with the types of
// topology/shards/status.ts. A request that may succeed later is refused with TRYAGAIN.

import { type Fields, fieldsOf } from '../../../../lib/internal/base.ts'
import { type Arguments, argument } from '../../../base/protocol/description.ts'
import { errorReply, missing, type Reply, textValue } from '../../../base/protocol/reply.ts'
import { parseMap } from '../../../base/topology/shards/map-parser.ts'
import { isRefusal, type JoinRequest, refusal, type ShardChange } from '../../../base/topology/shards/status.ts'
import type { Claim, ShardsView } from '../../../base/topology/shards/view.ts'
import type { Caller } from '../base/caller.ts'
import type { Command } from '../base/command.ts'

export const notShardable = errorReply(
  'this server runs alone, and a shard has to be a cluster. Restart it with peers in its configuration; a list with only this node founds a cluster of one'
)

const requestBytesMax = 2 ** 20

export function refusalReply(error: unknown): Reply {
  if (!isRefusal(error)) throw error
  return errorReply(error.message.replace(/\s+/g, ' '), error.isTemporary ? 'TRYAGAIN' : 'ERR')
}

async function answer({ server }: Caller, work: (shards: ShardsView) => Promise<unknown>): Promise<Reply> {
  const shards = server.cluster?.shards
  if (shards === undefined) return notShardable
  try {
    const result = await work(shards)
    return result === undefined ? missing : textValue(JSON.stringify(result))
  } catch (error) {
    return refusalReply(error)
  }
}

function requestIn<Request>(args: Arguments, read: (fields: Fields) => Request): Request {
  try {
    const json: unknown = JSON.parse(argument(args, 0).toString('utf8', 0, requestBytesMax))
    if (fieldsOf(json) !== json) throw new Error('it must be an object.')
    return read(fieldsOf(json))
  } catch (error) {
    throw refusal(`The request is invalid: ${(error as Error).message}`)
  }
}

function parseJoinRequest({ name, map, isDryRun }: Fields): JoinRequest {
  if (name !== undefined && typeof name !== 'string') throw new Error('name must be a text.')
  return { name, map: map === undefined ? undefined : parseMap(map), isDryRun: Boolean(isDryRun) }
}

function changeOf({ kind, name, bytesPerSecond, isDryRun }: Fields): ShardChange {
  if (bytesPerSecond !== undefined && !(Number.isSafeInteger(bytesPerSecond) && Number(bytesPerSecond) > 0))
    throw new Error('bytesPerSecond must be a whole number above 0.')
  const common = { bytesPerSecond: bytesPerSecond as number | undefined, isDryRun: Boolean(isDryRun) }
  if (kind === 'rebalance' || kind === 'cancel') return { kind, ...common }
  if (kind === 'remove' && typeof name === 'string') return { kind, name, ...common }
  throw new Error('kind must be rebalance, cancel, or remove with a name.')
}

const claimOf = ({ acceptsLoss, isDryRun }: Fields): Claim => ({
  acceptsLoss: acceptsLoss === true,
  isDryRun: Boolean(isDryRun)
})

function forkOf({ name, isDryRun }: Fields): [name: string, isDryRun: boolean] {
  if (typeof name !== 'string' || !/^.{1,63}$/.test(name)) throw new Error('name must have 1 to 63 characters.')
  return [name, Boolean(isDryRun)]
}

const status: Command = {
  name: 'VARVE.SHARDS STATUS',
  arity: 2,
  flags: ['read', 'alone'],
  waitsForServers: true,
  group: 'varve',
  summary: 'The state of all shards, of their moves and of etcd as JSON, or nil if the cluster is not sharded.',
  serve: (caller) => answer(caller, ({ control }) => control.status())
}

const progress: Command = {
  ...status,
  name: 'VARVE.SHARDS PROGRESS',
  summary: 'Like STATUS, but the shards do not count their keys and bytes.',
  serve: (caller) => answer(caller, ({ control }) => control.status(false))
}

const joinCluster: Command = {
  name: 'VARVE.SHARDS ENTER',
  arity: 3,
  flags: ['admin', 'dangerous', 'alone'],
  waitsForServers: true,
  group: 'varve',
  usage: 'json',
  summary: 'Makes this group a shard, for varve shards init and add. Send it to the leader.',
  serve: (caller, args) => answer(caller, ({ control }) => control.joinCluster(requestIn(args, parseJoinRequest)))
}

const change: Command = {
  name: 'VARVE.SHARDS CHANGE',
  arity: 3,
  flags: ['admin', 'dangerous', 'alone'],
  waitsForServers: true,
  group: 'varve',
  usage: 'json',
  summary: 'Starts or cancels an operation, for varve shards rebalance, remove and cancel.',
  serve: (caller, args) => answer(caller, ({ control }) => control.change(requestIn(args, changeOf)))
}

const claim: Command = {
  ...joinCluster,
  name: 'VARVE.SHARDS CLAIM',
  summary: 'Makes this copy of a shard the shard, for varve shards claim. Send it to the leader.',
  serve: (caller, args) => answer(caller, (shards) => shards.claim(requestIn(args, claimOf)))
}

const fork: Command = {
  ...joinCluster,
  name: 'VARVE.SHARDS FORK',
  summary: 'Makes this copy of a shard part of a new cluster, for varve shards fork. Send it to the leader.',
  serve: (caller, args) => answer(caller, (shards) => shards.fork(...requestIn(args, forkOf)))
}

export const shardChanges: readonly Command[] = [status, progress, joinCluster, change, claim, fork]
