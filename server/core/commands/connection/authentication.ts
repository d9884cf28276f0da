// AUTH [user] password, QUIT and RESET: the login and the state of a connection, as in Redis.

import { argument } from '../../../base/protocol/description.ts'
import { errorReply, ok, type Reply } from '../../../base/protocol/reply.ts'
import type { Caller } from '../base/caller.ts'
import type { Command } from '../base/command.ts'
import { syntaxError } from '../base/expiry.ts'
import { endRevokedSubscriptions } from '../pubsub/rights.ts'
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
    caller.readsLocally = false
    caller.knowsRedirect = false
    caller.link.version = 2
    caller.forgetUser()
    return hasReset
  }
}
