// The commands of the line protocol, which specifies their names, arguments and replies. They take the same path as
// the RESP commands.

import { typeNames, typeOf } from '../../../lib/internal/collections.ts'
import { type Arguments, argument, oneKey } from '../../base/protocol/description.ts'
import { errorReply, linesReply, ok, pong, valueOrMissing } from '../../base/protocol/reply.ts'
import type { ArgumentShape } from '../../base/protocol/text.ts'
import { keyBytesMax } from '../store/store.ts'
import type { Command } from './base/command.ts'
import { isCollection } from './base/strings.ts'
import { logIn } from './connection/connection.ts'
import { del as respDel } from './keys/delete.ts'
import { countOf, entriesIn, range, rangeIn, rangeOf } from './keys/range.ts'
import { status as respStatus, statusFields } from './server/status.ts'
import { get as respGet } from './strings/get.ts'
import { set } from './strings/set.ts'

export interface LineCommand extends Command, ArgumentShape {}

type Definition = Omit<LineCommand, 'arity' | 'group' | 'summary'> & {
  /** The syntax, which replies to malformed requests show. */
  readonly usage: string
  /** The number of trailing arguments that may be left out. */
  readonly optional?: number
}

function lineCommand({ optional = 0, fault, ...command }: Definition): LineCommand {
  const fits = ({ length }: Arguments): boolean => length <= command.count && length >= command.count - optional
  const misuse = `wrong number of arguments, the syntax is ${command.usage}`
  return { ...command, arity: -1, group: 'varve', summary: '', fault: (args) => (fits(args) ? fault?.(args) : misuse) }
}

function keyFault(args: Arguments): string | undefined {
  const { length } = argument(args, 0)
  if (length === 0) return 'the key is empty (exactly one space separates)'
  if (length > keyBytesMax) return `the key is longer than ${keyBytesMax} bytes`
  return undefined
}

const ofKey = { takesRest: false, keys: oneKey, fault: keyFault } as const

const put: Definition = {
  ...ofKey,
  name: 'PUT',
  sameAs: set,
  isBlind: true,
  usage: 'PUT <key> <value>',
  flags: ['write'],
  count: 2,
  takesRest: true,
  run: (db, args) => {
    db.put(argument(args, 0), argument(args, 1))
    return ok
  }
}

const get: Definition = {
  ...ofKey,
  name: 'GET',
  sameAs: respGet,
  usage: 'GET <key>',
  flags: ['read'],
  count: 1,
  run: (db, args) => {
    const entry = db.readAny(argument(args, 0))
    if (entry === undefined || !isCollection(entry))
      return valueOrMissing(entry && db.whole(argument(args, 0), entry).value)
    const type = typeNames[typeOf(entry)]
    return errorReply(`the key holds a ${type}: read it with the commands of Redis, or DELETE it`, 'WRONGTYPE')
  }
}

const del: Definition = {
  ...ofKey,
  name: 'DELETE',
  sameAs: respDel,
  usage: 'DELETE <key>',
  flags: ['write', 'allow_oom'],
  count: 1,
  run: (db, args) => {
    db.del(argument(args, 0))
    return ok
  }
}

const ping: Definition = {
  name: 'PING',
  usage: 'PING',
  flags: ['noauth'],
  count: 0,
  takesRest: false,
  run: () => pong
}

/** Clients look the lines up by name. The first five are always there; a cluster adds more. */
const status: Definition = {
  name: 'STATUS',
  sameAs: respStatus,
  usage: 'STATUS',
  flags: ['read'],
  count: 0,
  takesRest: false,
  serve: ({ server }) => linesReply(statusFields(server).map(([title, value]) => `${title}: ${value}`))
}

const auth: Definition = {
  name: 'AUTH',
  usage: 'AUTH <user> <password>',
  flags: ['noauth', 'secret'],
  count: 2,
  takesRest: true,
  serve: async (caller, args) => (await logIn(caller, argument(args, 0).toString(), argument(args, 1))) ?? ok
}

/**
 * The entries from one key (inclusive) to another (exclusive). An empty word stands for the start or the end of all
 * keys.
 */
const scan: Definition = {
  name: 'SCAN',
  sameAs: range,
  usage: 'SCAN <from> <to> [limit]',
  flags: ['read'],
  rangesIn: rangeIn,
  count: 3,
  optional: 1,
  takesRest: false,
  fault: ([, , limit]) =>
    limit === undefined || countOf(limit) !== undefined ? undefined : 'the limit of SCAN is a whole number from 0 on',
  run: (db, args) => {
    const limit = args[2] === undefined ? undefined : countOf(args[2])
    return entriesIn(db, {
      ...rangeOf(argument(args, 0), argument(args, 1)),
      ...(limit === undefined ? {} : { limit })
    })
  }
}

const quit: Definition = {
  name: 'QUIT',
  usage: 'QUIT',
  flags: ['noauth'],
  count: 0,
  takesRest: false,
  serve: ({ link }) => {
    link.close()
    return ok
  }
}

export const lineCommands: ReadonlyMap<string, LineCommand> = new Map(
  [put, get, del, scan, ping, status, auth, quit].map((command) => [command.name, lineCommand(command)])
)
