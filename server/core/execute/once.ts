// VARVE.ONCE id number floor command [argument …]: executes a write unless its session has executed it before
// (docs/server/client-sessions.md). The inner request gets a request id, and is otherwise executed like any other.

import { argument, type CommandRequest, wordOf } from '../../base/protocol/description.ts'
import { errorReply } from '../../base/protocol/reply.ts'
import { spells } from '../../base/protocol/request.ts'
import type { Caller } from '../commands/base/caller.ts'
import type { AdmittedRequest, Command } from '../commands/base/command.ts'
import { kindOf } from '../commands/base/resolved.ts'
import { notNested, varveOnce } from '../commands/sessions/session.ts'
import { parseRequestId, type RequestId } from '../services/sessions/request-id.ts'
import { admit } from './admit.ts'

const notAWrite = errorReply('VARVE.ONCE takes EVAL, EVALSHA, FCALL, or a command that writes keys except MIGRATE')

export const takesRequestId = (command: Command): boolean =>
  kindOf(command) === 'write' && !command.flags.includes('alone')

/** A refusal of the inner request is a reply of the session too, so the writes after it need not be sent again. */
export function unwrapOnce(outer: AdmittedRequest, caller: Caller, clientName?: string): AdmittedRequest {
  const requestId = caller.transaction === undefined ? parseRequestId(outer.args, caller) : notNested
  if ('kind' in requestId) return { ...outer, kind: 'answered', reply: requestId }
  const word = argument(outer.args, 3)
  const inner = admit(
    { name: spells(word, 'SET') ? 'SET' : wordOf(word), args: outer.args.slice(4), clientName },
    caller,
    'resp'
  )
  const isWrite = inner.kind === 'write' && takesRequestId(inner.command)
  const { name, spelt, args, command, reply } = inner
  return { name, spelt, args, command, kind: 'write', reply: reply ?? (isWrite ? undefined : notAWrite), requestId }
}

export function wrapOnce(inner: CommandRequest, { sessionId: id, number, floor }: RequestId): CommandRequest {
  const words = [id, number, floor, inner.name].map((word) => Buffer.from(String(word), 'latin1'))
  return { name: varveOnce.name, args: [...words, ...inner.args], clientName: inner.clientName }
}
