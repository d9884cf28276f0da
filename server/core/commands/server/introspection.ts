// COMMAND [COUNT | INFO | DOCS | LIST | GETKEYS]: describes the supported commands in the format of Redis.

import {
  type Arguments,
  acceptsCount,
  argument,
  type CommandDescription,
  commandNamed,
  displayNameOf,
  keysOf,
  withSubcommands,
  wordOf
} from '../../../base/protocol/description.ts'
import { globOf } from '../../../base/protocol/glob.ts'
import {
  arrayReply,
  emptyArray,
  errorReply,
  integerReply,
  missing,
  type Reply,
  textValue,
  valueReply
} from '../../../base/protocol/reply.ts'
import { encodeResp } from '../../../base/protocol/resp-encoder.ts'
import { categoriesOf } from '../../auth/categories.ts'
import { flagsAt, keyFlagsOf } from '../../auth/key-flags.ts'
import { syntaxError } from '../base/arguments.ts'
import type { Caller, ServerView } from '../base/caller.ts'
import type { Command } from '../base/command.ts'
import { container } from '../base/container.ts'
import { argumentsInSlice, arrayForEach, eachArgument, type Pausing, withPauses } from '../base/many-arguments.ts'
import { docsOf, infoOf, setOf } from './command-reply.ts'
import { modules } from './modules.ts'

const common = { flags: [], group: 'server' } as const

/** The description of all commands has thousands of objects, and many clients ask for it when they connect. */
function shared(replyOf: (command: CommandDescription) => Reply): typeof replyOf {
  const replies = new WeakMap<CommandDescription, Reply>()
  return (command) => {
    if (!replies.has(command)) replies.set(command, replyOf(command))
    return replies.get(command) as Reply
  }
}

const sharedInfoOf = shared(infoOf)
const sharedDocsOf = shared(docsOf)

const all = ({ commands }: ServerView): readonly CommandDescription[] => [...commands.values()]

const find = ({ commands }: ServerView, name: Buffer): CommandDescription | undefined =>
  commandNamed(commands, name.toString('latin1', 0, 128))

const count: Command = {
  ...common,
  name: 'COMMAND COUNT',
  arity: 2,
  summary: 'How many commands there are.',
  serve: ({ server }) => integerReply(server.commands.size)
}

const info: Command = {
  ...common,
  name: 'COMMAND INFO',
  arity: -2,
  usage: '[<command-name> ...]',
  summary: 'Arity, flags and keys of commands.',
  serve: (caller, names) => {
    const { server } = caller
    if (names.length === 0) return arrayReply(all(server).map(sharedInfoOf))
    const encoded = new Map<CommandDescription, Buffer>()
    const itemOf = (command: CommandDescription | undefined): Reply => {
      if (command === undefined) return missing
      if (names.length <= argumentsInSlice) return sharedInfoOf(command)
      if (!encoded.has(command)) encoded.set(command, encodeResp([sharedInfoOf(command)], caller.version))
      return { kind: 'encoded', bytes: encoded.get(command) as Buffer, count: 0 }
    }
    return withPauses(arrayForEach(caller, names, (name) => [itemOf(find(server, name))]))
  }
}

const docs: Command = {
  ...common,
  name: 'COMMAND DOCS',
  arity: -2,
  usage: '[<command-name> ...]',
  summary: 'The documentation of commands.',
  serve: ({ server }, names) => withPauses(docsFor(server, names))
}

/** A map has each command once, however often it is named. */
function* docsFor(server: ServerView, names: Arguments): Pausing<Reply> {
  const found = new Set<CommandDescription | undefined>(names.length === 0 ? all(server) : [])
  yield* eachArgument(names, (name) => found.add(find(server, name)))
  const known = [...found].filter((command) => command !== undefined)
  return { kind: 'map', pairs: known.map((command) => [textValue(displayNameOf(command)), sharedDocsOf(command)]) }
}

const list: Command = {
  ...common,
  name: 'COMMAND LIST',
  arity: -2,
  usage: '[FILTERBY (MODULE <module-name>|ACLCAT <category>|PATTERN <pattern>)]',
  summary: 'The names of the commands.',
  serve: ({ server }, args) => {
    const filter = filterOf(args)
    if (typeof filter !== 'function') return filter
    return arrayReply(
      withSubcommands(server.commands)
        .filter(filter)
        .map((each) => textValue(displayNameOf(each)))
    )
  }
}

function filterOf(args: Arguments): ((command: CommandDescription) => boolean) | Reply {
  if (args.length === 0) return () => true
  if (args.length !== 3 || wordOf(argument(args, 0)) !== 'FILTERBY') return syntaxError
  const value = argument(args, 2)
  switch (wordOf(argument(args, 1))) {
    case 'MODULE': {
      const module = modules.find(({ name }) => name.toUpperCase() === wordOf(value))
      return ({ group }) => group === module?.group
    }
    case 'ACLCAT': {
      const category = value.toString('latin1', 0, 64).toLowerCase()
      return (command) => categoriesOf(command).some((each) => each === category)
    }
    case 'PATTERN': {
      const glob = globOf(Buffer.from(value.toString('latin1').toLowerCase(), 'latin1'))
      return (command) => glob.matches(Buffer.from(displayNameOf(command)))
    }
    default:
      return syntaxError
  }
}

type KeysReply = (caller: Caller, command: CommandDescription, args: Arguments) => Pausing<Reply>

const keysCommand = (name: string, summary: string, reply: KeysReply): Command => ({
  ...common,
  // The request in the arguments may contain a password.
  flags: [...common.flags, 'secret'],
  name,
  arity: -4,
  usage: '<full-command>',
  summary,
  serve: (caller, [asked, ...args]) => {
    const command = asked === undefined ? undefined : find(caller.server, asked)
    const [word] = args
    const actual = (word && command?.subcommands?.get(wordOf(word))) ?? command
    if (actual === undefined) return errorReply('Invalid command specified')
    if ((actual.keys ?? actual.keysIn) === undefined) return errorReply('The command has no key arguments')
    if (!acceptsCount(actual, args)) return errorReply('Invalid number of arguments specified for command')
    if (actual.keyCountAt !== undefined && keysOf(actual, args).length === 0)
      return errorReply('Invalid arguments specified for command')
    return withPauses(reply(caller, actual, args))
  }
})

const getkeys = keysCommand('COMMAND GETKEYS', 'The keys of a request.', (caller, command, args) =>
  arrayForEach(caller, keysOf(command, args), (key) => [valueReply(key)])
)

const getkeysAndFlags = keysCommand(
  'COMMAND GETKEYSANDFLAGS',
  'The keys of a request, and how it uses them.',
  (caller, command, args) => {
    const flags = keyFlagsOf(command, args)
    const itemOf = (key: Uint8Array, i: number) => arrayReply([valueReply(key), setOf(flagsAt(flags, i).split(' '))])
    return arrayForEach(caller, keysOf(command, args), (key, i) => [itemOf(key, i)])
  }
)

export const commandCommand = container(
  {
    name: 'COMMAND',
    group: 'server',
    category: 'connection',
    summary: 'Describes the commands.',
    serve: ({ server }) => (server.commands.size === 0 ? emptyArray : arrayReply(all(server).map(sharedInfoOf)))
  },
  [count, info, docs, list, getkeys, getkeysAndFlags]
)
