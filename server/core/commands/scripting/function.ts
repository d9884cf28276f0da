// FUNCTION and its subcommands. A function runs with the rights of its caller, so only administrators may change
// libraries.

import { atOnce } from '../../../../lib/internal/base.ts'
import { argument, shownText, wordOf } from '../../../base/protocol/description.ts'
import { globOf } from '../../../base/protocol/glob.ts'
import {
  arrayReply,
  errorReply,
  integerReply,
  latin1Value,
  mapReply,
  missing,
  ok,
  type Reply,
  simpleReply,
  textValue,
  valueReply
} from '../../../base/protocol/reply.ts'
import { type Library, type LibraryFunction, withAdded } from '../../lua/function-library.ts'
import type { Libraries } from '../../lua/function-store.ts'
import type { Running } from '../../lua/scripts.ts'
import { ArgumentReader } from '../base/argument-reader.ts'
import type { Caller } from '../base/caller.ts'
import type { Command } from '../base/command.ts'
import { container } from '../base/container.ts'
import { decodeLibraries, encodeLibraries } from '../keys/dump-format.ts'
import { killCommand } from './script.ts'

const group = 'scripting'
const changing = { flags: ['write', 'admin', 'script', 'alone'], group } as const

const load: Command = {
  ...changing,
  name: 'FUNCTION LOAD',
  arity: -3,
  usage: '[REPLACE] <code>',
  summary: 'Stores a library of Lua functions, and returns its name.',
  serve: async ({ server: { scripts }, user }, args) => {
    const other = args.slice(0, -1).find((word) => wordOf(word) !== 'REPLACE')
    if (other !== undefined) return errorReply(`Unknown option given: ${shownText(other, 128)}`)
    const library = await scripts.lua.libraryOf(user, argument(args, args.length - 1))
    if ('kind' in library) return library
    return (
      (await scripts.lua.libraries.change((all) => withAdded(all, [library], args.length > 1))) ??
      textValue(library.name)
    )
  }
}

const wrongCount = (name: string): Reply =>
  errorReply(`unknown subcommand or wrong number of arguments for '${name}'. Try FUNCTION HELP.`)

const dump: Command = {
  name: 'FUNCTION DUMP',
  arity: 2,
  flags: ['script'],
  group,
  summary: 'Returns all libraries in the format of Redis.',
  serve: async ({ server }) => {
    const codes = (await server.scripts.lua.libraries.list()).map(({ code }) => Buffer.from(code, 'latin1'))
    return valueReply(atOnce(encodeLibraries(codes)))
  }
}

const restore: Command = {
  ...changing,
  name: 'FUNCTION RESTORE',
  arity: -3,
  usage: '<payload> [FLUSH|APPEND|REPLACE]',
  summary: 'Stores the libraries of FUNCTION DUMP.',
  serve: (caller, args) => runRestore(args, caller)
}

async function runRestore(args: readonly Buffer[], { server: { scripts }, user }: Caller): Promise<Reply> {
  const payload = argument(args, 0)
  const policy = args[1] === undefined ? 'APPEND' : wordOf(args[1])
  if (args.length > 2) return wrongCount('restore')
  if (!['FLUSH', 'APPEND', 'REPLACE'].includes(policy))
    return errorReply('Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.')
  const { bytesMax, refusal } = scripts.lua.limits.libraries
  if (payload.length > bytesMax) return refusal
  const codes = atOnce(decodeLibraries(payload, bytesMax, refusal))
  if ('kind' in codes) return codes
  const added: Library[] = []
  for (const code of codes) {
    const library = await scripts.lua.libraryOf(user, code)
    if ('kind' in library) return library
    added.push(library)
  }
  const edit = (all: readonly Library[]) => withAdded(policy === 'FLUSH' ? [] : all, added, policy === 'REPLACE', '')
  return (await scripts.lua.libraries.change(edit)) ?? ok
}

const stats: Command = {
  name: 'FUNCTION STATS',
  arity: 2,
  flags: ['script', 'allow_busy'],
  group,
  summary: 'The running function, and the numbers of libraries and functions.',
  serve: async ({ server }) => {
    const libraries = await server.scripts.lua.libraries.list()
    const counts = mapReply({
      libraries_count: integerReply(libraries.length),
      functions_count: integerReply(libraries.flatMap(({ functions }) => functions).length)
    })
    return mapReply({ running_script: runningReply(server.scripts.running), engines: mapReply({ LUA: counts }) })
  }
}

/** Without the keys and arguments, which may be another user's data. */
function runningReply(running: Running | undefined): Reply {
  const { name = '', args = [] } = running?.request ?? {}
  const [called] = args
  if (running === undefined || called === undefined || !name.startsWith('FCALL')) return missing
  return mapReply({
    name: valueReply(called),
    command: arrayReply([textValue(name.toLowerCase()), ...args.slice(0, 2).map((word) => valueReply(word))]),
    duration_ms: integerReply(Math.round(performance.now() - running.beganMs))
  })
}

const change = async ({ server }: Caller, edit: Parameters<Libraries['change']>[0]): Promise<Reply> =>
  (await server.scripts.lua.libraries.change(edit)) ?? ok

const remove: Command = {
  ...changing,
  name: 'FUNCTION DELETE',
  arity: 3,
  usage: '<library>',
  summary: 'Removes a library.',
  addsData: () => false,
  serve: (caller, args) =>
    change(caller, (libraries) => {
      const others = libraries.filter(({ name }) => !argument(args, 0).equals(Buffer.from(name)))
      return others.length < libraries.length ? others : errorReply('Library not found')
    })
}

const flush: Command = {
  ...changing,
  name: 'FUNCTION FLUSH',
  arity: -2,
  usage: '[ASYNC|SYNC]',
  summary: 'Removes all libraries.',
  addsData: () => false,
  serve: (caller, args) =>
    args.length > 1 || args.some((mode) => !['SYNC', 'ASYNC'].includes(wordOf(mode)))
      ? args.length > 1
        ? wrongCount('flush')
        : errorReply('FUNCTION FLUSH only supports SYNC|ASYNC option')
      : change(caller, () => [])
}

const list: Command = {
  name: 'FUNCTION LIST',
  arity: -2,
  flags: ['script'],
  group,
  usage: '[LIBRARYNAME <pattern>] [WITHCODE]',
  summary: 'The libraries and their functions.',
  serve: async ({ server }, args) => {
    let pattern: Buffer | undefined
    let hasCode = false
    for (const reader = new ArgumentReader(args); !reader.isAtEnd;) {
      const option = reader.option()
      if (option === 'WITHCODE' && !hasCode) hasCode = true
      else if (option !== 'LIBRARYNAME' || pattern !== undefined)
        return errorReply(`Unknown argument ${shownText(reader.last, 128)}`)
      else if (reader.isAtEnd) return errorReply('library name argument was not given')
      else pattern = reader.bytes()
    }
    const glob = pattern && globOf(pattern)
    const found = (await server.scripts.lua.libraries.list()).filter(
      ({ name }) => glob === undefined || glob.matches(Buffer.from(name))
    )
    return arrayReply(found.map((library) => libraryReply(library, hasCode)))
  }
}

const functionReply = ({ name, description, flags }: LibraryFunction): Reply =>
  mapReply({
    name: latin1Value(name),
    description: description === undefined ? missing : latin1Value(description),
    flags: { kind: 'set', items: (flags.match(/\S+/g) ?? []).map(simpleReply) }
  })

const libraryReply = ({ name, code, functions }: Library, hasCode: boolean): Reply =>
  mapReply({
    library_name: latin1Value(name),
    engine: latin1Value('LUA'),
    functions: arrayReply(functions.map(functionReply)),
    ...(hasCode ? { library_code: latin1Value(code) } : {})
  })

export const functionCommand = container({ name: 'FUNCTION', group, summary: 'Manages libraries of Lua functions.' }, [
  load,
  list,
  remove,
  flush,
  dump,
  restore,
  stats,
  killCommand('FUNCTION')
])
