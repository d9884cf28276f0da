// ROLE, TIME, DEBUG, LOLWUT and SHUTDOWN: the commands about this node, as in Redis, and answers for features
// that varve does not have.

import { wordOf } from '../../../base/protocol/description.ts'
import {
  arrayReply,
  emptyArray,
  errorReply,
  integerReply,
  type Reply,
  textValue
} from '../../../base/protocol/reply.ts'
import { lastLeaderOf, leaderOf, leads } from '../../../base/topology/view.ts'
import { syntaxError } from '../base/arguments.ts'
import type { Caller, ServedCluster } from '../base/caller.ts'
import { alsoInScripts, type Command, refusedCommand } from '../base/command.ts'
import { unknownOption } from '../base/refused-options.ts'
import { isOnline, offsetOf, replicasOf } from '../cluster/replicas.ts'

export const role: Command = {
  name: 'ROLE',
  arity: 1,
  flags: ['fast', 'admin', 'dangerous'],
  group: 'server',
  summary: 'The role of this node, and the position of its log.',
  serve: ({ server }) => {
    if (server.cluster !== undefined) return roleIn(server.cluster)
    const { role: name, commitIndex } = server.status()
    return arrayReply([textValue(name === 'LEADER' ? 'master' : 'slave'), integerReply(commitIndex), emptyArray])
  }
}

function roleIn(cluster: ServedCluster): Reply {
  const { view } = cluster
  if (leads(view)) {
    const there = replicasOf(cluster).filter((replica) => isOnline(cluster, replica))
    const replicas = there.map((replica) =>
      arrayReply([replica.host, String(replica.port), String(offsetOf(cluster, replica))].map(textValue))
    )
    return arrayReply([textValue('master'), integerReply(view.commitIndex), arrayReply(replicas)])
  }
  const master = lastLeaderOf(view)
  const state = leaderOf(view) === undefined ? 'connect' : 'connected'
  return arrayReply([
    textValue('slave'),
    textValue(master?.host ?? ''),
    integerReply(master?.port ?? 0),
    textValue(state),
    integerReply(view.appliedIndex)
  ])
}

export const time: Command = {
  name: 'TIME',
  arity: 1,
  flags: ['fast'],
  group: 'server',
  summary: "The server's time: seconds since 1970, and the microseconds of the second that runs.",
  ...alsoInScripts(({ server }) => {
    const micros = server.activity.microseconds.next(server.cluster?.view.time?.clientMs() ?? server.nowMs())
    return arrayReply([textValue(String(Math.floor(micros / 1e6))), textValue(String(micros % 1e6))])
  })
}

export const debug = refusedCommand('DEBUG', -2)

export const lolwut: Command = {
  name: 'LOLWUT',
  arity: -1,
  flags: ['fast'],
  group: 'server',
  summary: 'A year of sediment.',
  serve: ({ server }) => ({
    kind: 'text',
    text: `~~~~~~~~\n========\n~~~~~~~~\nvarve ver. ${server.version}\n`
  })
}

/**
 * Stops the server like SIGTERM. The options choose whether Redis saves its data and waits for replicas. Every stop of
 * varve keeps all data, so they are only checked.
 */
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
