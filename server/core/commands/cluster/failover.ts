// FAILOVER [TO host port [FORCE]] [ABORT] [TIMEOUT ms]: the transfer of leadership under its name in Redis. It answers when
// the other member leads. FORCE and TIMEOUT change nothing: a transfer never loses a write, and has a time limit of its own.

import { type Arguments, argument, shownText, wordOf } from '../../../base/protocol/description.ts'
import { errorReply, ok, type Reply } from '../../../base/protocol/reply.ts'
import { ArgumentReader } from '../base/argument-reader.ts'
import { notANumber, syntaxError } from '../base/arguments.ts'
import type { Command } from '../base/command.ts'
import { wholeNumberOf } from '../base/number.ts'
import { runTransfer } from './varve-cluster.ts'

interface Options {
  to?: { readonly host: string; readonly port: number }
  timeout?: bigint
  isForced?: boolean
}

function optionsOf(args: Arguments): Options | Reply {
  const options: Options = {}
  for (const reader = new ArgumentReader(args); !reader.isAtEnd;) {
    const option = reader.option()
    if (option === 'TIMEOUT' && reader.left >= 1 && options.timeout === undefined) {
      const timeout = wholeNumberOf(reader.bytes())
      if (timeout === undefined) return notANumber
      if (timeout <= 0n) return errorReply('FAILOVER timeout must be greater than 0')
      options.timeout = timeout
    } else if (option === 'TO' && reader.left >= 2 && options.to === undefined) {
      const host = shownText(reader.bytes(), 256)
      const port = wholeNumberOf(reader.bytes())
      if (port === undefined) return notANumber
      options.to = { host, port: Number(port) }
    } else if (option === 'FORCE' && options.isForced === undefined) options.isForced = true
    else return syntaxError
  }
  return options
}

export const failover: Command = {
  name: 'FAILOVER',
  arity: -1,
  flags: ['admin', 'dangerous', 'alone'],
  group: 'server',
  usage: '[TO host port [FORCE]] [ABORT] [TIMEOUT milliseconds]',
  summary: 'Transfers the leadership to a member, by default the most current one. Send it to the leader.',
  serve: async (caller, args) => {
    const { cluster } = caller.server
    if (args.length === 1 && wordOf(argument(args, 0)) === 'ABORT') {
      const isRunning = cluster?.view.isHandingOver === true
      return errorReply(
        isRunning ? 'A failover cannot be aborted; it ends within seconds.' : 'No failover in progress.'
      )
    }
    const options = optionsOf(args)
    if ('kind' in options) return options
    if (cluster === undefined) return errorReply('FAILOVER requires connected replicas.')
    const { to, timeout, isForced } = options
    if (isForced === true && (to === undefined || timeout === undefined))
      return errorReply('FAILOVER with force option requires both a timeout and target HOST and IP.')
    const target = cluster.view.members.find(
      (member) => member.host === to?.host && [member.port, cluster.ports.of(member)].includes(to.port)
    )
    if (to !== undefined && target === undefined) return errorReply('FAILOVER target HOST and PORT is not a replica.')
    const reply = await runTransfer(caller, target?.name)
    return reply.kind === 'error' ? reply : ok
  }
}
