// VARVE.SHARDS GETUSERS and SETUSERS: `varve shards add` copies the users with the hashes of their passwords.

import { argument } from '../../../base/protocol/description.ts'
import { errorReply, ok, textValue } from '../../../base/protocol/reply.ts'
import { standIn } from '../../auth/command-rules.ts'
import { decodeUser, encodeUser, isName, keyOfUser, type User } from '../../auth/user.ts'
import type { Command } from '../base/command.ts'
import { notShardable } from './shard-changes.ts'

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

export const shardUsers = [getUsers, setUsers]
