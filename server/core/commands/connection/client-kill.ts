// CLIENT KILL address, or CLIENT KILL filter value [filter value …]: closes connections, with the filters of Redis. The
// caller's own connection closes after it has received the reply.

import { type Arguments, argument, wordOf } from '../../../base/protocol/description.ts'
import { errorReply, integerReply, ok, type Reply } from '../../../base/protocol/reply.ts'
import type { Users } from '../../auth/users.ts'
import type { Caller } from '../base/caller.ts'
import type { Command } from '../base/command.ts'
import { syntaxError } from '../base/expiry.ts'
import { wholeNumberOf } from '../base/number.ts'
import { unknownOption } from '../base/refused-options.ts'
import { clientTypeOf, typeOf } from './client-list.ts'

type Filter = (caller: Caller) => boolean

interface Filters {
  readonly all: readonly Filter[]
  readonly skipsCaller: boolean
}

export const clientKill: Command = {
  name: 'CLIENT KILL',
  arity: -3,
  flags: ['admin', 'dangerous'],
  group: 'connection',
  usage: '<ip:port> | <option> <value> [<option> <value> [...]], options ID ADDR LADDR TYPE USER SKIPME MAXAGE',
  summary: 'Ends connections.',
  serve: (caller, args) => {
    if (args.length === 1) return killAddress(caller, argument(args, 0).toString('latin1'))
    const filters = filtersOf(args, caller.server.users)
    return 'kind' in filters ? filters : integerReply(killAll(caller, filters))
  }
}

/** The old form with an address. It can also close the caller's connection, and fails if there is no such client. */
function killAddress(caller: Caller, address: string): Reply {
  const hasAddress: Filter = (each) => each.link.address === address
  const count = killAll(caller, { all: [hasAddress], skipsCaller: false })
  return count > 0 ? ok : errorReply('No such client')
}

function killAll(caller: Caller, { all, skipsCaller }: Filters): number {
  let count = 0
  for (const each of [...caller.server.clients.values()]) {
    if ((each === caller && skipsCaller) || !all.every((filter) => filter(each))) continue
    count++
    if (each === caller) caller.link.close()
    else each.link.destroy()
  }
  return count
}

function filtersOf(args: Arguments, users: Users): Filters | Reply {
  if (args.length % 2 !== 0) return syntaxError
  const all: Filter[] = []
  let skipsCaller = true
  for (let i = 0; i < args.length; i += 2) {
    const word = wordOf(argument(args, i))
    const value = argument(args, i + 1)
    if (word === 'SKIPME') {
      const answer = wordOf(value)
      if (answer !== 'YES' && answer !== 'NO') return syntaxError
      skipsCaller = answer === 'YES'
      continue
    }
    const filter = filterOf(word, value, users)
    if (typeof filter !== 'function') return filter
    all.push(filter)
  }
  return { all, skipsCaller }
}

function filterOf(word: string, value: Buffer, users: Users): Filter | Reply {
  const text = value.toString('latin1')
  switch (word) {
    case 'ID': {
      const id = wholeNumberOf(value)
      if (id === undefined || id <= 0n) return errorReply('client-id should be greater than 0')
      return (caller) => caller.id === Number(id)
    }
    case 'ADDR':
      return (caller) => caller.link.address === text
    case 'LADDR':
      return (caller) => caller.link.localAddress === text
    case 'USER':
      if (text !== 'default' && users.get(text) === undefined) return errorReply(`No such user '${text.slice(0, 128)}'`)
      return (caller) => caller.user === text
    case 'TYPE': {
      const type = clientTypeOf(value)
      return typeof type === 'string' ? (caller) => typeOf(caller) === type : type
    }
    case 'MAXAGE': {
      const seconds = wholeNumberOf(value)
      if (seconds === undefined) return errorReply('maxage is not an integer or out of range')
      if (seconds <= 0n) return errorReply('maxage should be greater than 0')
      return ({ server, connectedMs }) => server.monotonicMs() - connectedMs >= 1_000 * Number(seconds)
    }
    default:
      return unknownOption('CLIENT KILL', word)
  }
}
