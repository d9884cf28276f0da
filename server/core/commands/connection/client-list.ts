// CLIENT INFO and CLIENT LIST [TYPE type] [ID id …]: one line for each connection, with the fields of Redis in their order.
// The fields for buffers that varve does not have are 0, and `fd` is -1.

import { type Arguments, argument, displayNameOf, wordOf } from '../../../base/protocol/description.ts'
import { errorReply, type Reply } from '../../../base/protocol/reply.ts'
import { subscriptionsOf } from '../../services/pubsub/broker.ts'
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
  if (subscriptionsOf(caller) > 0) flags += 'P'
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
export function clientTypeOf(word: Buffer): ClientType | Reply {
  const type = word.toString('latin1', 0, 32).toLowerCase()
  if (type === 'slave') return 'replica'
  if (type === 'primary') return 'master'
  if (type === 'normal' || type === 'pubsub' || type === 'master' || type === 'replica') return type
  return errorReply(`Unknown client type '${word.toString('latin1', 0, 128)}'`)
}

export const typeOf = (caller: Caller): ClientType => (subscriptionsOf(caller) > 0 ? 'pubsub' : 'normal')

type Filter = (caller: Caller) => boolean

export const clientList: Command = {
  name: 'CLIENT LIST',
  arity: -2,
  flags: ['admin', 'dangerous'],
  group: 'connection',
  usage: '[TYPE (NORMAL|MASTER|REPLICA|PUBSUB)] [ID <id> [<id> ...]]',
  summary: 'All connections, or some of them.',
  serve: ({ server }, args) => {
    const filter = filterOf(args)
    if (typeof filter !== 'function') return filter
    return linesReply([...server.clients.values()].filter(filter).map((each) => lineOf(each, server)))
  }
}

function filterOf(args: Arguments): Filter | Reply {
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
