// VARVE.CONSOLE: the URL of the console. It has a token only on a server without users, where every client already has
// all the rights that the token gives.

import { errorReply, textValue } from '../../../base/protocol/reply.ts'
import type { Command } from '../base/command.ts'

const noConsole = errorReply('this server has no console: start it with --http-port 9080, and leave http.console on')

export const varveConsole: Command = {
  name: 'VARVE.CONSOLE',
  arity: 1,
  flags: ['admin', 'dangerous'],
  group: 'varve',
  summary: 'The URL of the console of this server. Without users, it contains the token that gives access.',
  serve: ({ server }) => {
    const url = server.consoleUrl?.()
    return url === undefined ? noConsole : textValue(url)
  }
}
