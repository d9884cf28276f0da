// VARVE.SHARDS: the map of a sharded cluster, and the requests of `varve shards`. Structured arguments and replies are
// JSON, most with the types of topology/shards/status.ts. A request that may succeed later is refused with TRYAGAIN.
import { type Fields, fieldsOf } from '../../../../lib/internal/base.ts'
import { type Arguments, argument } from '../../../base/protocol/description.ts'
import { errorReply, integerReply, missing, ok, type Reply, textValue } from '../../../base/protocol/reply.ts'
import type { Shard } from '../../../base/topology/shards/map.ts'
import { parseMap } from '../../../base/topology/shards/map-parser.ts'
import { isRefusal, type JoinRequest, refusal, type ShardChange } from '../../../base/topology/shards/status.ts'
import type { Claim, ShardsView } from '../../../base/topology/shards/view.ts'
import { readsAllKeys } from '../../auth/access.ts'
import { standIn } from '../../auth/command-rules.ts'
import { decodeUser, encodeUser, isName, keyOfUser, type User } from '../../auth/user.ts'
import { uniqueIndexesOf } from '../../store/shard-indexes.ts'
import type { Caller } from '../base/caller.ts'
import type { Command } from '../base/command.ts'
import { container } from '../base/container.ts'
import { smallNumberOf } from '../base/number.ts'

const notShardable = errorReply(
  'this server runs alone, and a shard has to be a cluster. Restart it with peers in its configuration; a list with only this node founds a cluster of one'
)

const requestBytesMax = 2 ** 20
const idBytesMax = 1_024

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
  serve: (caller) => answer(caller, ({ control }) => control.status(readsAllKeys(caller.access)))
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

const shardChanges: readonly Command[] = [status, progress, joinCluster, change, claim, fork]

const secondsMax = 3_600

/** The request of `varve shards check`. It concerns one server, which need not be a member. */
const shardCheck: Command = {
  name: 'VARVE.SHARDS CHECK',
  arity: 3,
  flags: ['admin', 'dangerous', 'allow_busy'],
  group: 'varve',
  summary:
    'Counts the requests that shards would refuse for this time from now on, and returns the counts so far as JSON.',
  usage: 'seconds',
  serve: async ({ server, access }, args) => {
    const seconds = smallNumberOf(argument(args, 0)) ?? -1
    if (seconds < 0 || seconds > secondsMax) return errorReply(`the time is from 0 to ${secondsMax} seconds`)
    if (!readsAllKeys(access)) return errorReply('the counts show keys, so the user needs access to all', 'NOPERM')
    if (server.store.shard?.ownership !== undefined)
      return errorReply('this cluster has shards already, and refuses such requests: see CROSSSLOT in INFO errorstats')
    const counts = server.activity.crossSlots.countFor(seconds * 1_000)
    return textValue(JSON.stringify({ ...counts, uniqueIndexes: await uniqueIndexesOf(server.store) }))
  }
}

const setUser = standIn('ACL SETUSER', 'admin')
/** Both also need the right to run ACL SETUSER. */
const forAdmins = { group: 'varve', flags: ['admin', 'no_multi', 'secret'], partIn: () => setUser } as const

const getUsers: Command = {
  ...forAdmins,
  name: 'VARVE.SHARDS GETUSERS',
  arity: 2,
  summary: 'The users of this shard with the hashes of their passwords, as JSON.',
  serve: ({ server }) =>
    server.cluster?.shards?.map === undefined
      ? errorReply('this server belongs to no shard')
      : textValue(JSON.stringify(server.users.list().map(encodeUser)))
}

const setUsers: Command = {
  ...forAdmins,
  name: 'VARVE.SHARDS SETUSERS',
  arity: 3,
  usage: '<json>',
  summary: 'Replaces all users by those of GETUSERS.',
  serve: async ({ server: { users, cluster } }, args) => {
    if (cluster === undefined) return notShardable
    const all = usersIn(argument(args, 0).toString())
    const fault =
      all === undefined ? 'SETUSERS takes the reply of GETUSERS' : await users.replace(all, cluster.view.version)
    return fault === undefined ? ok : errorReply(fault)
  }
}

function usersIn(json: string): User[] | undefined {
  try {
    const users = (JSON.parse(json) as { name: string }[]).map((value) => decodeUser(keyOfUser(value.name), value))
    const names = new Set(users.map(({ name }) => name).filter(isName))
    return names.size === users.length ? users : undefined
  } catch {
    return undefined
  }
}

/** GETUSERS and SETUSERS, with which `varve shards add` copies the users with the hashes of their passwords. */
const shardUsers = [getUsers, setUsers]

/** A description that lacks members gets the lowest stamp of its generation, so that no merge prefers it. */
function withoutDisplaced(shard: Shard, shards: ShardsView): Shard {
  const members = shard.members.filter(({ id }) => !shards.isDisplaced(id))
  return members.length === shard.members.length ? shard : { ...shard, members, stamp: [shard.stamp[0], 0, 0] }
}

const map: Command = {
  name: 'VARVE.SHARDS MAP',
  arity: 2,
  // No rule can forbid it, because clients need it to send the commands that they may run.
  flags: ['envelope'],
  group: 'varve',
  summary: 'The shards with their members and slots as JSON, or nil if the cluster is not sharded.',
  serve: ({ server }) => {
    const shards = server.cluster?.shards
    if (shards?.map === undefined) return missing
    const owned = server.store.shard?.record?.owned ?? []
    const shown = { ...shards.map, shards: shards.map.shards.map((shard) => withoutDisplaced(shard, shards)) }
    return textValue(JSON.stringify({ ownId: shards.ownId, owned, map: shown }))
  }
}

const belongs: Command = {
  name: 'VARVE.SHARDS BELONGS',
  arity: 4,
  // The member that asks must not send a password to an unknown server. The reply only confirms random ids.
  flags: ['fast', 'noauth'],
  group: 'varve',
  usage: '<cluster-id> <shard-id>',
  summary: '1 if this server is a member of that shard, and else 0.',
  serve: ({ server }, args) => {
    const idAt = (index: number): string => argument(args, index).toString('utf8', 0, idBytesMax)
    return integerReply(server.cluster?.shards?.belongsTo(idAt(0), idAt(1)) ? 1 : 0)
  }
}

export const varveShards = container(
  { name: 'VARVE.SHARDS', group: 'varve', summary: 'Describes and changes the shards of the cluster.' },
  [map, belongs, shardCheck, ...shardChanges, ...shardUsers]
)
