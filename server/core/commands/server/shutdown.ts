// SHUTDOWN [NOSAVE | SAVE] [NOW] [FORCE] [ABORT]: stops the server like SIGTERM. The options choose whether Redis saves
// its data and waits for replicas. Every stop of varve keeps all data, so they are only checked.

import { wordOf } from '../../../base/protocol/description.ts'
import { errorReply, type Reply } from '../../../base/protocol/reply.ts'
import type { Caller } from '../base/caller.ts'
import type { Command } from '../base/command.ts'
import { syntaxError } from '../base/expiry.ts'
import { unknownOption } from '../base/refused-options.ts'

export const shutdown: Command = {
  name: 'SHUTDOWN',
  arity: -1,
  flags: ['admin', 'dangerous', 'alone', 'allow_busy'],
  group: 'server',
  usage: '[NOSAVE | SAVE] [NOW] [FORCE] [ABORT]',
  summary: 'Stops the server after it has answered the requests that it has received.',
  serve: (caller, args) => run(args.map(wordOf), caller)
}

function run(words: readonly string[], caller: Caller): Reply {
  if (words.join() === 'ABORT') return errorReply('No shutdown in progress.')
  const unknown = words.find((word) => !['NOSAVE', 'SAVE', 'NOW', 'FORCE'].includes(word))
  if (unknown !== undefined) return unknownOption('SHUTDOWN', unknown)
  if (words.includes('SAVE') && words.includes('NOSAVE')) return syntaxError
  if (caller.server.shutDown === undefined) return errorReply('this server is stopped by the program that contains it')
  caller.server.shutDown(caller.user)
  // Clients take the end of the connection for the success.
  caller.link.close()
  return { kind: 'many', replies: [] }
}
