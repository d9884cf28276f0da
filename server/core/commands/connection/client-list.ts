// CLIENT INFO, LIST and KILL: describe or close the connections that the filters of Redis select.
//
// INFO and LIST have one line for each connection, with the fields of Redis in their order. The fields for buffers that
// varve does not have are 0, and `fd` is -1. After KILL, the caller's own connection closes once it has received the
// reply.
import { type Arguments, argument, displayNameOf, wordOf } from '../../../base/protocol/description.ts'
import { errorReply, integerReply, ok, type Reply } from '../../../base/protocol/reply.ts'
import type { Users } from '../../auth/users.ts'
import { syntaxError } from '../base/arguments.ts'
import type { Caller, ServerView } from '../base/caller.ts'
import type { Command } from '../base/command.ts'
import { wholeNumberOf } from '../base/number.ts'
import { unknownOption } from '../base/refused-options.ts'
import { redirectOf } from './client-tracking.ts'

export function lineOf(caller: Caller, server: ServerView): string {
  const nowMs = server.monotonicMs()
  const seconds = (sinceMs: number) => Math.max(0, Math.floor((nowMs - sinceMs) / 1_000))
  const { transaction } = caller
  const fields: readonly (readonly [string, string | number])[] = [
    ['id', caller.id],
    ['addr', caller.link.address],
    ['laddr', caller.link.localAddress],
    ['fd', -1],
    ['name', caller.name],
    ['age', seconds(caller.connectedMs)],
    ['idle', seconds(caller.link.activeMs)],
    ['flags', flagsOf(caller)],
    ['db', caller.database],
    ['sub', caller.channels.size],
    ['psub', caller.patterns.size],
    ['ssub', caller.shardChannels.size],
    ['multi', transaction === undefined ? -1 : transaction.requests.length],
    ['qbuf', caller.link.heldBytes],
    ['qbuf-free', 0],
    ['argv-mem', 0],
    ['multi-mem', transaction?.bytes ?? 0],
    ['rbs', 0],
    ['rbp', 0],
    ['obl', 0],
    ['oll', 0],
    ['omem', caller.link.unsentBytes],
    ['tot-mem', caller.link.heldBytes + caller.link.unsentBytes],
    ['events', 'r'],
    ['cmd', caller.lastCommand === undefined ? 'NULL' : displayNameOf(caller.lastCommand)],
    ['user', caller.user],
    ['redir', redirectOf(caller)],
    ['resp', caller.link.language === 'resp' ? caller.version : 0],
    ['lib-name', caller.libraryName],
    ['lib-ver', caller.libraryVersion],
    ['watch', caller.watched.size]
  ]
  return fields.map(([name, value]) => `${name}=${value}`).join(' ')
}

function flagsOf(caller: Caller): string {
  let flags = caller.server.activity.monitors.clients.has(caller) ? 'O' : ''
  if (caller.subscriptionCount > 0) flags += 'P'
  if (caller.transaction !== undefined) flags += 'x'
  if (caller.server.waits.of(caller) !== undefined) flags += 'b'
  if (caller.tracking !== undefined) flags += caller.tracking.options.mode === 'bcast' ? 'tB' : 't'
  if (caller.link.socketPath !== undefined) flags += 'U'
  if (caller.isEvictionExempt) flags += 'e'
  if (caller.isNoTouch) flags += 'T'
  return flags === '' ? 'N' : flags
}

const linesReply = (lines: readonly string[]): Reply => ({
  kind: 'text',
  text: lines.map((line) => `${line}\n`).join('')
})

export const clientInfo: Command = {
  name: 'CLIENT INFO',
  arity: 2,
  flags: [],
  group: 'connection',
  summary: 'This connection.',
  serve: (caller) => linesReply([lineOf(caller, caller.server)])
}

type ClientType = 'normal' | 'pubsub' | 'master' | 'replica'

/** Parses a client type; `slave` is the older name of `replica` in Redis. */
function clientTypeOf(word: Buffer): ClientType | Reply {
  const type = word.toString('latin1', 0, 32).toLowerCase()
  if (type === 'slave') return 'replica'
  if (type === 'primary') return 'master'
  if (type === 'normal' || type === 'pubsub' || type === 'master' || type === 'replica') return type
  return errorReply(`Unknown client type '${word.toString('latin1', 0, 128)}'`)
}

const typeOf = (caller: Caller): ClientType => (caller.subscriptionCount > 0 ? 'pubsub' : 'normal')

type Filter = (caller: Caller) => boolean

export const clientList: Command = {
  name: 'CLIENT LIST',
  arity: -2,
  flags: ['admin', 'dangerous'],
  group: 'connection',
  usage: '[TYPE (NORMAL|MASTER|REPLICA|PUBSUB)] [ID <id> [<id> ...]]',
  summary: 'All connections, or some of them.',
  serve: ({ server }, args) => {
    const filter = listFilterOf(args)
    if (typeof filter !== 'function') return filter
    return linesReply([...server.clients.values()].filter(filter).map((each) => lineOf(each, server)))
  }
}

function listFilterOf(args: Arguments): Filter | Reply {
  if (args.length === 0) return () => true
  const word = wordOf(argument(args, 0))
  if (word === 'TYPE' && args.length === 2) {
    const type = clientTypeOf(argument(args, 1))
    return typeof type === 'string' ? (caller) => typeOf(caller) === type : type
  }
  if (word !== 'ID' || args.length < 2)
    return unknownOption('CLIENT LIST', word === 'TYPE' && args.length > 2 ? wordOf(argument(args, 2)) : word)
  const ids = new Set<number>()
  for (const bytes of args.slice(1)) {
    const id = wholeNumberOf(bytes)
    if (id === undefined || id <= 0n) return errorReply('Invalid client ID')
    ids.add(Number(id))
  }
  return (caller) => ids.has(caller.id)
}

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
