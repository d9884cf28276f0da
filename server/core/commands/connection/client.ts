// CLIENT: properties that a connection sets for itself, and information about all connections, as in Redis. REPLY and
// PAUSE hold back the replies of one connection or the requests of all, and UNBLOCK ends the wait of a connection.
import { argument, wordOf } from '../../../base/protocol/description.ts'
import { errorReply, integerReply, missing, ok, type Reply, textValue } from '../../../base/protocol/reply.ts'
import { notANumber, syntaxError } from '../base/arguments.ts'
import { type Command, notInTransaction } from '../base/command.ts'
import { container } from '../base/container.ts'
import { wholeNumberOf } from '../base/number.ts'
import { clientInfo, clientKill, clientList } from './client-list.ts'
import { trackingCommands } from './client-tracking.ts'

/** The replies that each mode drops, including the reply to CLIENT REPLY itself. */
const droppedBy: ReadonlyMap<string, number> = new Map([
  ['ON', 0],
  ['SKIP', 2],
  ['OFF', Number.POSITIVE_INFINITY]
])

const replyOffRefused = errorReply(
  'CLIENT REPLY OFF hides failed writes; allow it with CONFIG SET client-reply-off yes'
)

const clientReply: Command = {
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

const clientPause: Command = {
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

const clientUnpause: Command = {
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

const clientUnblock: Command = {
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
    caller.hasGreeted = true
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
  serve: (caller) => {
    caller.hasGreeted = true
    return integerReply(caller.id)
  }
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
