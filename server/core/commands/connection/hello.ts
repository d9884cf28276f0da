// HELLO [version [AUTH user password] [SETNAME name]]: selects RESP2 or RESP3, optionally logs in, and describes the
// server, as in Redis.

import type { Arguments } from '../../../base/protocol/description.ts'
import { redisVersion } from '../../../base/protocol/redis-version.ts'
import { arrayReply, errorReply, integerReply, type Reply, textValue } from '../../../base/protocol/reply.ts'
import { ArgumentReader } from '../base/argument-reader.ts'
import type { Caller } from '../base/caller.ts'
import type { Command } from '../base/command.ts'
import { notInTransaction } from '../base/command.ts'
import { wholeNumberOf } from '../base/number.ts'
import { modeOf } from '../server/info.ts'
import { logIn } from './authentication.ts'
import { nameFault } from './client.ts'

interface Hello {
  readonly version?: 2 | 3
  readonly login?: { readonly user: string; readonly password: Buffer }
  readonly name?: string
}

export const hello: Command = {
  name: 'HELLO',
  arity: -1,
  flags: ['fast', 'noauth', 'no_multi', 'secret'],
  group: 'connection',
  summary: 'Selects the version of the protocol, logs in, and describes the server.',
  usage: '[protover [AUTH username password] [SETNAME clientname]]',
  serve: (caller, args) => {
    const asked = helloOf(args)
    if ('kind' in asked) return asked
    const { login } = asked
    if (caller.transaction !== undefined) return notInTransaction
    if (login === undefined) return answer(caller, asked)
    return logIn(caller, login.user, login.password).then((refusal) => refusal ?? answer(caller, asked))
  }
}

const unsupported = errorReply('unsupported protocol version', 'NOPROTO')
const unauthenticated = errorReply(
  'HELLO must be called with the client already authenticated, otherwise the HELLO <proto> AUTH <user> <pass> option ' +
    'can be used to authenticate the client and select the RESP protocol version at the same time',
  'NOAUTH'
)

function helloOf(args: Arguments): Hello | Reply {
  const [first] = args
  if (first === undefined) return {}
  const number = wholeNumberOf(first)
  if (number === undefined) return errorReply('Protocol version is not an integer or out of range')
  if (number !== 2n && number !== 3n) return unsupported
  let asked: Hello = { version: number === 2n ? 2 : 3 }
  for (const reader = new ArgumentReader(args, 1); !reader.isAtEnd; ) {
    const option = reader.option()
    if (option === 'AUTH' && reader.left >= 2) {
      asked = { ...asked, login: { user: reader.bytes().toString(), password: reader.bytes() } }
    } else if (option === 'SETNAME' && reader.left >= 1) {
      const name = reader.bytes()
      const fault = nameFault(name, 'Client names')
      if (fault !== undefined) return fault
      asked = { ...asked, name: name.toString('latin1') }
    } else return errorReply(`Syntax error in HELLO option '${reader.last.toString('latin1', 0, 128)}'`)
  }
  return asked
}

function answer(caller: Caller, { version, name }: Hello): Reply {
  if (!caller.isAuthenticated) return unauthenticated
  if (name !== undefined) caller.name = name
  if (version !== undefined) caller.link.version = version
  const { role } = caller.server.status()
  const shardId = caller.server.cluster?.shards?.ownId
  // Clients choose features by this name and version, so the reply names Redis. INFO has varve's own version.
  return {
    kind: 'map',
    pairs: [
      [textValue('server'), textValue('redis')],
      [textValue('version'), textValue(redisVersion)],
      [textValue('proto'), integerReply(caller.version)],
      [textValue('id'), integerReply(caller.id)],
      [textValue('mode'), textValue(modeOf(caller))],
      [textValue('role'), textValue(role === 'LEADER' ? 'master' : 'replica')],
      [textValue('modules'), arrayReply([])],
      ...(shardId === undefined ? [] : [[textValue('shard'), textValue(shardId)] as const])
    ]
  }
}
