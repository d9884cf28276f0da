// accept: takes the next request of a client. It admits the request, shows it to the observers, and queues it if a
// transaction is open. The result depends on the state of the connection, so all earlier `serve` requests must have run.

import type { CommandRequest } from '../../base/protocol/description.ts'
import { errorReply, type Reply } from '../../base/protocol/reply.ts'
import type { Single } from '../../base/protocol/request.ts'
import { isRefusal } from '../auth/permission.ts'
import type { Caller } from '../commands/base/caller.ts'
import type { AdmittedRequest } from '../commands/base/command.ts'
import { resolve } from '../commands/base/resolved.ts'
import { recordDenial } from '../commands/connection/denials.ts'
import { varveOnce } from '../commands/sessions/session.ts'
import type { ActiveObservers } from '../services/observers.ts'
import { admit, unknown } from './admit.ts'
import { unwrapOnce } from './once.ts'
import { enqueue } from './transaction.ts'

export function accept(
  decoded: Single,
  caller: Caller,
  language: 'resp' | 'line',
  observers: ActiveObservers = caller.server.observers.activeFor(caller)
): AdmittedRequest {
  if (decoded.kind !== 'request') return malformed(decoded)
  const request = admitted(decoded, caller, language)
  const { transaction } = caller
  if (request.reply !== undefined) {
    if (isRefusal(request.reply)) recordDenial(caller, request.reply.denial)
    if (transaction !== undefined) transaction.isBroken = true
    return request
  }
  caller.lastCommand = request.command
  for (let i = 0; i < observers.admitted.length; i++) observers.admitted[i]?.admitted(request, caller)
  if (transaction === undefined || request.command.flags.includes('no_multi')) return request
  return { ...request, kind: 'answered', reply: enqueue(request, transaction, caller) }
}

/** Permissions, statistics and observers see the inner command of VARVE.ONCE. */
export function admitted(sent: CommandRequest, caller: Caller, language: 'resp' | 'line'): AdmittedRequest {
  const request = admit(sent, caller, language)
  return request.command.name === varveOnce.name && request.reply === undefined
    ? unwrapOnce(request, caller, sent.clientName)
    : request
}

function malformed(decoded: Exclude<Single, { kind: 'request' }>): AdmittedRequest {
  const request = { name: '', spelt: undefined, args: [] }
  if (decoded.kind === 'refused')
    return { ...request, command: unknown, kind: 'answered', reply: errorReply(decoded.reason, decoded.code) }
  const serve = ({ link }: Caller): Reply => {
    link.close()
    return decoded.kind === 'fatal' ? errorReply(decoded.reason) : { kind: 'many', replies: [] }
  }
  return { ...request, command: resolve({ ...unknown, serve }), kind: 'serve', reply: undefined }
}
