// CLIENT: properties that a connection sets for itself, and information about all connections, as in Redis.

import { argument, wordOf } from '../../../base/protocol/description.ts'
import { errorReply, integerReply, missing, ok, type Reply, textValue } from '../../../base/protocol/reply.ts'
import type { Command } from '../base/command.ts'
import { container } from '../base/container.ts'
import { syntaxError } from '../base/expiry.ts'
import { clientPause, clientReply, clientUnblock, clientUnpause } from './client-flow.ts'
import { clientKill } from './client-kill.ts'
import { clientInfo, clientList } from './client-list.ts'
import { trackingCommands } from './client-tracking.ts'

type Subcommand = Pick<Command, 'arity' | 'summary' | 'serve'> & Partial<Command>

const subcommand = (word: string, rest: Subcommand): Command => ({
  flags: [],
  group: 'connection',
  ...rest,
  name: `CLIENT ${word}`
})

/** Checks a name. It must not contain spaces, because CLIENT LIST separates its fields by them. */
export function nameFault(name: Buffer, what: string): Reply | undefined {
  if (name.length > 65_535) return errorReply(`${what} are at most 65535 bytes long.`)
  for (const byte of name) {
    if (byte < 0x21 || byte > 0x7e) return errorReply(`${what} cannot contain spaces, newlines or special characters.`)
  }
  return undefined
}

const setname = subcommand('SETNAME', {
  arity: 3,
  usage: '<name>',
  summary: 'Names this connection.',
  serve: (caller, args) => {
    const fault = nameFault(argument(args, 0), 'Client names')
    if (fault === undefined) caller.name = argument(args, 0).toString('latin1')
    return fault ?? ok
  }
})

const getname = subcommand('GETNAME', {
  arity: 2,
  summary: 'The name of this connection.',
  serve: ({ name }) => (name === '' ? missing : textValue(name))
})

const setinfo = subcommand('SETINFO', {
  arity: 4,
  usage: '(LIB-NAME|LIB-VER) <value>',
  summary: 'Sets the name or version of the client library.',
  serve: (caller, args) => {
    const word = wordOf(argument(args, 0))
    if (word !== 'LIB-NAME' && word !== 'LIB-VER') {
      return errorReply(`Unrecognized option '${argument(args, 0).toString('latin1', 0, 128)}'`)
    }
    const fault = nameFault(argument(args, 1), word.toLowerCase())
    if (fault === undefined)
      caller[word === 'LIB-NAME' ? 'libraryName' : 'libraryVersion'] = argument(args, 1).toString('latin1')
    return fault ?? ok
  }
})

const id = subcommand('ID', {
  arity: 2,
  summary: 'The number of this connection.',
  serve: (caller) => integerReply(caller.id)
})

const noEvict = subcommand('NO-EVICT', {
  arity: 3,
  flags: ['admin', 'dangerous'],
  usage: '(ON|OFF)',
  summary: 'Protects this connection from eviction; varve evicts none.',
  serve: (caller, args) => {
    const word = wordOf(argument(args, 0))
    if (word !== 'ON' && word !== 'OFF') return syntaxError
    caller.isEvictionExempt = word === 'ON'
    return ok
  }
})

const noTouch = subcommand('NO-TOUCH', {
  arity: 3,
  usage: '(ON|OFF)',
  summary: 'Keeps the commands of this connection, except TOUCH, from counting as uses of their keys.',
  serve: (caller, args) => {
    const word = wordOf(argument(args, 0))
    if (word !== 'ON' && word !== 'OFF') return syntaxError
    caller.isNoTouch = word === 'ON'
    return ok
  }
})

const capa = subcommand('CAPA', {
  arity: -3,
  usage: '<capability> [<capability> ...]',
  summary: 'Declares the capabilities of this client: REDIRECT, to follow the leader. Others are ignored.',
  serve: (caller, words) => {
    if (!words.some((word) => wordOf(word) === 'REDIRECT')) return ok
    caller.knowsRedirect = true
    return ok
  }
})

export const client = container({ name: 'CLIENT', group: 'connection', summary: 'Manages connections.' }, [
  id,
  clientInfo,
  clientList,
  clientKill,
  setname,
  getname,
  setinfo,
  noEvict,
  noTouch,
  capa,
  clientReply,
  clientPause,
  clientUnpause,
  clientUnblock,
  ...trackingCommands
])
