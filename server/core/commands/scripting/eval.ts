// EVAL, EVALSHA, FCALL and their read-only forms, as in Redis. execute/scripts.ts runs the script.

import { type Arguments, argument, type CommandRequest } from '../../../base/protocol/description.ts'
import { errorReply, type Reply } from '../../../base/protocol/reply.ts'
import { type Script, scriptText } from '../../lua/cache.ts'
import { notANumber } from '../base/arguments.ts'
import type { Caller } from '../base/caller.ts'
import type { Command } from '../base/command.ts'
import type { Keyspace, ReplyOrSteps } from '../base/keyspace.ts'
import { smallNumberOf, wholeNumberOf } from '../base/number.ts'

const noScript = errorReply('No matching script. Please use EVAL.', 'NOSCRIPT')
const badKeyCount = errorReply('Bad number of keys provided')
const mayWrite = errorReply('Can not execute a script with write flag using *_ro command.')

/** How the first argument names the script. */
interface Naming {
  readonly usage: string
  scriptOf(text: Buffer, caller: Caller): Script | Reply
  readonly prepare: NonNullable<Command['prepare']>
}

const start = ({ server }: Caller): Promise<unknown> | undefined => server.scripts.lua.start()

const byText: Naming = {
  usage: 'script',
  scriptOf: (text, { server }) => server.scripts.lua.cache.parse(text),
  prepare: start
}

const byDigest: Naming = {
  usage: 'sha1',
  scriptOf: (sha, { server }) => server.scripts.lua.cache.get(sha) ?? noScript,
  prepare: start
}

const byFunction: Naming = {
  usage: 'function',
  scriptOf: (name, { server: { scripts } }) => scripts.lua.libraries.scriptOf(name) ?? errorReply('Function not found'),
  prepare: (caller) => Promise.all([start(caller), caller.server.scripts.lua.libraries.list()])
}

function declaredKeys(args: Arguments): Buffer[] | Reply {
  const count = smallNumberOf(argument(args, 1)) ?? wholeNumberOf(argument(args, 1))
  if (count === undefined) return notANumber
  if (count > args.length - 2) return errorReply("Number of keys can't be greater than number of args")
  return count < 0 ? errorReply("Number of keys can't be negative") : args.slice(2, 2 + Number(count))
}

function evaluate(db: Keyspace, args: Arguments, naming: Naming, isReadOnly: boolean): ReplyOrSteps {
  const { caller } = db
  const keys = declaredKeys(args)
  if ('kind' in keys) return keys === notANumber && naming === byFunction ? badKeyCount : keys
  const script = naming.scriptOf(argument(args, 0), caller)
  if ('kind' in script) return script
  if (isReadOnly && script.name !== undefined && !script.isReadOnly) return mayWrite
  const invocation = { script, keys, args: args.slice(2 + keys.length), version: caller.version }
  return db.runScript(invocation, isReadOnly || script.isReadOnly)
}

/** Each member has its own cache, so this member keeps the text of EVAL and sends it in place of the digest of EVALSHA. */
function withText({ name, args }: CommandRequest, caller: Caller, naming: Naming): CommandRequest {
  const script = naming.scriptOf(argument(args, 0), caller)
  if ('kind' in script) return { name, args }
  if (naming === byText) caller.server.scripts.lua.cache.add(script)
  return { name: name.replace('SHA', ''), args: args.with(0, scriptText(script)), clientName: name }
}

function evalCommand(name: string, naming: Naming, summary: string): Command {
  const isReadOnly = name.endsWith('_RO')
  return {
    name,
    arity: -3,
    flags: [isReadOnly ? 'read' : 'may_write', 'script'],
    keysIn: (args) => {
      const keys = declaredKeys(args)
      return 'kind' in keys ? [] : keys
    },
    group: 'scripting',
    summary,
    usage: `${naming.usage} numkeys [key ...] [arg ...]`,
    prepare: naming.prepare,
    onlyReads: ([first], caller) => {
      if (naming === byFunction && !caller.server.scripts.lua.libraries.isCurrent) return false
      const script = first && naming.scriptOf(first, caller)
      return script !== undefined && !('kind' in script) && script.isReadOnly
    },
    run: (db, args) => evaluate(db, args, naming, isReadOnly),
    ...(naming !== byFunction && { forwardedAs: (request, caller) => withText(request, caller, naming) })
  }
}

export const evalCommands: readonly Command[] = [
  evalCommand('EVAL', byText, 'Runs a Lua script atomically.'),
  evalCommand('EVALSHA', byDigest, 'Runs a cached Lua script atomically.'),
  evalCommand('EVAL_RO', byText, 'Runs a Lua script that only reads.'),
  evalCommand('EVALSHA_RO', byDigest, 'Runs a cached Lua script that only reads.'),
  evalCommand('FCALL', byFunction, 'Runs a function of a library atomically.'),
  evalCommand('FCALL_RO', byFunction, 'Runs a function that has the flag no-writes.')
]
