// ACL: manages users with the syntax of Redis, restricted to what varve supports (auth/rules.ts), and shows what they were
// refused.

import { randomBytes } from 'node:crypto'
import { setImmediate } from 'node:timers/promises'
import {
  type Arguments,
  acceptsCount,
  argument,
  type CommandTable,
  categories,
  displayNameOf,
  shownText,
  withSubcommands,
  wordOf
} from '../../../base/protocol/description.ts'
import {
  arrayReply,
  emptyArray,
  errorReply,
  integerReply,
  latin1Value,
  mapReply,
  missing,
  ok,
  type Reply,
  textValue
} from '../../../base/protocol/reply.ts'
import { accessOf, fullAccess } from '../../auth/access.ts'
import { categoriesOf } from '../../auth/categories.ts'
import type { DenialEntry } from '../../auth/denials.ts'
import { isImported } from '../../auth/password.ts'
import { refusalOf } from '../../auth/permission.ts'
import { rulesByKind, rulesOf } from '../../auth/rules.ts'
import type { User } from '../../auth/user.ts'
import type { Users } from '../../auth/users.ts'
import { notANumber } from '../base/arguments.ts'
import type { Command } from '../base/command.ts'
import { container } from '../base/container.ts'
import { argumentsInSlice } from '../base/many-arguments.ts'
import { wholeNumberOf } from '../base/number.ts'

const nameIn = (args: Arguments): string => argument(args, 0).toString()

/** Only admins may use these commands. They are `secret`, because rules contain passwords. */
const forAdmins = { group: 'server', flags: ['admin', 'no_multi', 'secret'] } as const

const setuser: Command = {
  ...forAdmins,
  name: 'ACL SETUSER',
  arity: -3,
  summary: 'Makes a user, or changes it by rules.',
  usage:
    '<user> [on|off] [>password] [#sha256] [~prefix*] [%R~prefix*] [%W~prefix*] [&channel*] [+@category|-@category|+command|-command] ...',
  serve: async ({ server: { users, commands, cluster } }, args) => {
    const fault = await users.change(nameIn(args), args.slice(1), { commands, clusterVersion: cluster?.view.version })
    return fault === undefined ? ok : errorReply(`Error in ACL SETUSER: ${fault}`)
  }
}

const deluser: Command = {
  ...forAdmins,
  name: 'ACL DELUSER',
  arity: -3,
  summary: 'Removes users; their connections may nothing more.',
  usage: '<user> [<user> ...]',
  serve: async ({ server: { users } }, args) => {
    let count = 0
    for (const [i, name] of args.entries()) {
      if (i > 0 && i % argumentsInSlice === 0) await setImmediate()
      const removed = await users.remove(name.toString())
      if (typeof removed === 'string') return errorReply(removed)
      if (removed) count++
    }
    return integerReply(count)
  }
}

const getuser: Command = {
  ...forAdmins,
  name: 'ACL GETUSER',
  arity: 3,
  summary: 'Tells what a user may. Passwords are not shown, only how many there are.',
  usage: '<user>',
  serve: ({ server: { users, commands } }, args) => {
    const user = userNamed(users, nameIn(args))
    return user === undefined ? missing : describe(user, users.isOpen, commands)
  }
}

type Described = Omit<User, 'name' | 'hashing'>

/** While there are no users, every connection is the user `default`. */
const userNamed = (users: Users, name: string): Described | undefined =>
  users.isOpen && name === users.guest.name ? { ...fullAccess, isOn: true, hashes: [] } : users.get(name)

function describe(user: Described, needsNoPassword: boolean, table: CommandTable): Reply {
  const { commands, keys, channels } = rulesByKind(user, table)
  return mapReply({
    flags: arrayReply(
      [user.isOn ? 'on' : 'off', ...(needsNoPassword ? ['nopass'] : [])].map((flag) => textValue(flag))
    ),
    passwords: arrayReply(user.hashes.map((hash) => textValue(isImported(hash) ? '(scrypt of SHA-256)' : '(scrypt)'))),
    commands: textValue(commands.join(' ')),
    keys: latin1Value(keys.join(' ')),
    channels: latin1Value(channels.join(' ')),
    selectors: emptyArray
  })
}

const shownBytesMax = 128

const dryrun: Command = {
  ...forAdmins,
  name: 'ACL DRYRUN',
  arity: -4,
  summary: 'Tells whether a user may send a request, without executing it.',
  usage: '<user> <command> [<arg> ...]',
  serve: ({ server: { users, commands } }, words) => {
    const user = userNamed(users, nameIn(words))
    if (user === undefined) return errorReply(`User '${shownText(argument(words, 0), shownBytesMax)}' not found`)
    const name = argument(words, 1)
    const args = words.slice(2)
    const found = commands.get(wordOf(name))
    const command = found?.subcommands && args[0] ? found.subcommands.get(wordOf(args[0])) : found
    if (command === undefined) return errorReply(`Command '${shownText(name, shownBytesMax)}' not found`)
    if (!acceptsCount(command, args))
      return errorReply(`wrong number of arguments for '${displayNameOf(command)}' command`)
    const denial = refusalOf(accessOf(user.role, user.keys, user.channels, user.rules), command, args)?.denial
    if (denial === undefined) return ok
    const { reason, object } = denial
    return latin1Value(
      `This user has no permissions to ${reason === 'command' ? 'run' : 'access'} the '${object}' ${reason}`
    )
  }
}

const wrongCount = (word: string): Reply =>
  errorReply(`unknown subcommand or wrong number of arguments for '${word}'. Try ACL HELP.`)

const log: Command = {
  ...forAdmins,
  name: 'ACL LOG',
  arity: -2,
  summary: 'Lists the newest refused requests and failed logins of this server, 10 by default, or forgets them.',
  usage: '[<count> | RESET]',
  serve: ({ server }, [word, surplus]) => {
    const { denials } = server.users
    if (surplus !== undefined) return wrongCount('log')
    if (word !== undefined && wordOf(word) === 'RESET') {
      denials.clear()
      return ok
    }
    const count = word === undefined ? 10 : wholeNumberOf(word)
    if (count === undefined) return notANumber
    return arrayReply(denials.newest(Math.max(0, Number(count))).map((entry) => entryReply(entry, server.nowMs())))
  }
}

const entryReply = (
  { id, count, reason, context, object, user, firstAtMs, atMs, client }: DenialEntry,
  nowMs: number
): Reply =>
  mapReply({
    count: integerReply(count),
    reason: textValue(reason),
    context: textValue(context),
    object: latin1Value(object),
    username: latin1Value(user),
    'age-seconds': { kind: 'double', value: Math.max(0, nowMs - atMs) / 1_000 },
    'client-info': latin1Value(client),
    'entry-id': integerReply(id),
    'timestamp-created': integerReply(firstAtMs),
    'timestamp-last-updated': integerReply(atMs)
  })

const list: Command = {
  ...forAdmins,
  name: 'ACL LIST',
  arity: 2,
  summary: 'Lists the users with their rules, passwords left out.',
  serve: ({ server: { users, commands } }) => {
    if (users.isOpen) return arrayReply([textValue('user default on nopass ~* &* +@all')])
    return arrayReply(users.list().map((user) => latin1Value(`user ${user.name} ${rulesOf(user, commands).join(' ')}`)))
  }
}

const names: Command = {
  ...forAdmins,
  name: 'ACL USERS',
  arity: 2,
  summary: 'Lists the names of the users.',
  serve: ({ server: { users } }) => {
    if (users.isOpen) return arrayReply([textValue('default')])
    return arrayReply(users.list().map(({ name }) => textValue(name)))
  }
}

const whoami: Command = {
  name: 'ACL WHOAMI',
  group: 'server',
  arity: 2,
  flags: [],
  summary: 'Names the user of this connection.',
  serve: ({ user }) => textValue(user)
}

const cat: Command = {
  name: 'ACL CAT',
  group: 'server',
  arity: -2,
  flags: [],
  summary: 'Lists the categories, or the commands of one.',
  usage: '[<category>]',
  serve: ({ server }, [word, surplus]) => {
    if (surplus !== undefined) return wrongCount('cat')
    if (word === undefined) return arrayReply(categories.map((category) => textValue(category)))
    const category = categories.find((each) => each === wordOf(word).toLowerCase())
    if (category === undefined) return errorReply(`Unknown category '${shownText(word, shownBytesMax)}'`)
    const members = withSubcommands(server.commands).filter((command) => categoriesOf(command).includes(category))
    return arrayReply(members.map((command) => textValue(displayNameOf(command))))
  }
}

const genpass: Command = {
  name: 'ACL GENPASS',
  group: 'server',
  arity: -2,
  flags: [],
  summary: 'Draws a password of 256 bits, or of the given number, in hexadecimal digits.',
  usage: '[<bits>]',
  serve: (_, [word, surplus]) => {
    if (surplus !== undefined) return wrongCount('genpass')
    const bits = word === undefined ? 256n : wholeNumberOf(word)
    if (bits === undefined) return notANumber
    if (bits <= 0n || bits > 4_096n)
      return errorReply(
        'ACL GENPASS argument must be the number of bits for the output password, a positive number up to 4096'
      )
    const digits = Math.ceil(Number(bits) / 4)
    return textValue(randomBytes(digits).toString('hex').slice(0, digits))
  }
}

const save: Command = {
  ...forAdmins,
  name: 'ACL SAVE',
  arity: 2,
  summary: 'Does nothing, because each change of a user is on disk before its reply.',
  serve: () => ok
}

export const acl: Command = container({ name: 'ACL', group: 'server', summary: 'Manages users.' }, [
  cat,
  deluser,
  dryrun,
  genpass,
  getuser,
  list,
  log,
  save,
  setuser,
  names,
  whoami
])
