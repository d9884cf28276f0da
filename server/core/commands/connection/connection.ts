// AUTH, HELLO, RESET, QUIT, PING and ECHO: the commands with which a client sets up, tests and ends its connection, as
// in Redis. HELLO selects RESP2 or RESP3, optionally logs in, and describes the server.
import { type Arguments, argument } from '../../../base/protocol/description.ts'
import { redisVersion } from '../../../base/protocol/redis-version.ts'
import {
  arrayReply,
  errorReply,
  integerReply,
  ok,
  pong,
  type Reply,
  textValue,
  valueReply
} from '../../../base/protocol/reply.ts'
import { ArgumentReader } from '../base/argument-reader.ts'
import { syntaxError } from '../base/arguments.ts'
import type { Caller } from '../base/caller.ts'
import { type Command, notInTransaction } from '../base/command.ts'
import { wholeNumberOf } from '../base/number.ts'
import { endRevokedSubscriptions } from '../pubsub/rights.ts'
import { modeOf } from '../server/info.ts'
import { modulesReply } from '../server/modules.ts'
import { nameFault } from './client.ts'
import { recordDenial } from './denials.ts'

export const auth: Command = {
  name: 'AUTH',
  arity: -2,
  flags: ['fast', 'noauth', 'secret'],
  group: 'connection',
  summary: 'Logs in.',
  usage: '[username] password',
  // In a transaction the login follows its other requests, which all run with the rights of one user.
  serve: async (caller, args) => {
    if (args.length > 2) return syntaxError
    if (args.length === 1 && caller.server.users.isOpen) return noPassword
    const user = args.length === 2 ? argument(args, 0).toString() : 'default'
    return (await logIn(caller, user, argument(args, args.length - 1))) ?? ok
  }
}

const noPassword = errorReply(
  'AUTH <password> called without any password configured for the default user. Are you sure your configuration is correct?'
)

/** Resolves with the error reply if the login fails. */
export async function logIn(caller: Caller, user: string, password: Buffer): Promise<Reply | undefined> {
  const refusal = await caller.authenticate(user, password)
  if (refusal !== undefined) recordDenial(caller, { reason: 'auth', object: 'auth' }, undefined, user)
  endRevokedSubscriptions(caller)
  return refusal
}

export const quit: Command = {
  name: 'QUIT',
  arity: -1,
  flags: ['fast', 'noauth', 'no_multi', 'subscribed'],
  group: 'connection',
  summary: 'Closes the connection.',
  serve: (caller) => {
    caller.link.close()
    return ok
  }
}

const hasReset: Reply = { kind: 'simple', text: 'RESET' }

export const reset: Command = {
  name: 'RESET',
  arity: 1,
  flags: ['fast', 'noauth', 'no_multi', 'subscribed'],
  group: 'connection',
  summary: 'Resets the connection.',
  serve: (caller) => {
    caller.transaction = undefined
    caller.watched.clear()
    caller.server.broker.leave(caller)
    caller.tracking?.stop()
    caller.server.activity.monitors.clients.delete(caller)
    caller.database = 0
    caller.repliesToDrop = 0
    caller.name = ''
    caller.isEvictionExempt = false
    caller.isNoTouch = false
    caller.isClusterClient = false
    caller.isSentinelClient = false
    caller.hasGreeted = false
    caller.isProbing = false
    caller.readsLocally = false
    caller.knowsRedirect = false
    caller.link.version = 2
    caller.forgetUser()
    return hasReset
  }
}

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
  for (const reader = new ArgumentReader(args, 1); !reader.isAtEnd;) {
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
      [textValue('modules'), modulesReply()],
      ...(shardId === undefined ? [] : [[textValue('shard'), textValue(shardId)] as const])
    ]
  }
}

export const ping: Command = {
  name: 'PING',
  arity: -1,
  flags: ['fast', 'subscribed'],
  group: 'connection',
  summary: 'Asks whether the server answers.',
  usage: '[message]',
  run: ({ caller }, [message, ...more]) => {
    if (more.length > 0) return errorReply("wrong number of arguments for 'ping' command")
    // In RESP2 only the form distinguishes replies from messages, so a subscriber gets the form of a message.
    if (caller.version === 2 && caller.subscriptionCount > 0)
      return arrayReply([textValue('pong'), message === undefined ? textValue('') : valueReply(message)])
    return message === undefined ? pong : valueReply(message)
  }
}

export const echo: Command = {
  name: 'ECHO',
  arity: 2,
  flags: ['fast'],
  group: 'connection',
  summary: 'Returns its argument.',
  usage: 'message',
  run: (_, args) => valueReply(argument(args, 0))
}
