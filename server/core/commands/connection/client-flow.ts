// CLIENT REPLY, CLIENT PAUSE and CLIENT UNPAUSE: hold back the replies of one connection, or the requests of all.
// CLIENT UNBLOCK ends the wait of a connection.

import { argument, wordOf } from '../../../base/protocol/description.ts'
import { errorReply, integerReply, ok } from '../../../base/protocol/reply.ts'
import type { Command } from '../base/command.ts'
import { notInTransaction } from '../base/command.ts'
import { notANumber, syntaxError } from '../base/expiry.ts'
import { wholeNumberOf } from '../base/number.ts'

/** The replies that each mode drops, including the reply to CLIENT REPLY itself. */
const droppedBy: ReadonlyMap<string, number> = new Map([
  ['ON', 0],
  ['SKIP', 2],
  ['OFF', Number.POSITIVE_INFINITY]
])

const replyOffRefused = errorReply(
  'CLIENT REPLY OFF hides failed writes; allow it with CONFIG SET client-reply-off yes'
)

export const clientReply: Command = {
  name: 'CLIENT REPLY',
  arity: 3,
  flags: ['no_multi'],
  group: 'connection',
  usage: '(ON|OFF|SKIP)',
  summary: 'Turns the replies of this connection on or off, or drops the next one.',
  serve: (caller, args) => {
    const count = droppedBy.get(wordOf(argument(args, 0)))
    if (count === undefined) return syntaxError
    if (caller.transaction !== undefined) return notInTransaction
    if (count === Number.POSITIVE_INFINITY && !caller.server.activity.allowsReplyOff) return replyOffRefused
    caller.repliesToDrop = count === 0 ? 0 : Math.max(count, caller.repliesToDrop)
    return ok
  }
}

export const clientPause: Command = {
  name: 'CLIENT PAUSE',
  arity: -3,
  flags: ['admin', 'dangerous'],
  group: 'connection',
  usage: '<timeout> [WRITE|ALL]',
  summary: 'Delays all requests to this server, or all writes, for so many milliseconds.',
  serve: ({ server }, args) => {
    if (args.length > 2) {
      return errorReply("unknown subcommand or wrong number of arguments for 'PAUSE'. Try CLIENT HELP.")
    }
    const mode = args.length === 2 ? wordOf(argument(args, 1)) : 'ALL'
    if (mode !== 'ALL' && mode !== 'WRITE') return errorReply('CLIENT PAUSE mode must be WRITE or ALL')
    const ms = wholeNumberOf(argument(args, 0))
    if (ms === undefined) return errorReply('timeout is not an integer or out of range')
    if (ms < 0n) return errorReply('timeout is negative')
    server.activity.pause.begin(mode, Number(ms))
    return ok
  }
}

export const clientUnpause: Command = {
  name: 'CLIENT UNPAUSE',
  arity: 2,
  flags: ['admin', 'dangerous'],
  group: 'connection',
  summary: 'Ends a pause.',
  serve: ({ server }) => {
    server.activity.pause.end()
    return ok
  }
}

export const clientUnblock: Command = {
  name: 'CLIENT UNBLOCK',
  arity: -3,
  flags: ['admin', 'dangerous'],
  group: 'connection',
  usage: '<clientid> [TIMEOUT|ERROR]',
  summary: 'Ends the blocking command of a connection, as if its time were over or with an error.',
  serve: ({ server }, args) => {
    if (args.length > 2)
      return errorReply("unknown subcommand or wrong number of arguments for 'UNBLOCK'. Try CLIENT HELP.")
    const reason = args.length === 2 ? wordOf(argument(args, 1)) : 'TIMEOUT'
    if (reason !== 'TIMEOUT' && reason !== 'ERROR')
      return errorReply('CLIENT UNBLOCK reason should be TIMEOUT or ERROR')
    const id = wholeNumberOf(argument(args, 0))
    if (id === undefined) return notANumber
    const client = server.clients.get(Number(id))
    const wait = client && server.waits.of(client)
    return integerReply(wait?.end(reason === 'ERROR' ? 'error' : 'timeout') === true ? 1 : 0)
  }
}
