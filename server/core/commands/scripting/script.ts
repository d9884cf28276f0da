// SCRIPT LOAD, EXISTS, FLUSH and KILL, as in Redis. All but KILL concern only the server that receives them.

import { argument, wordOf } from '../../../base/protocol/description.ts'
import { errorReply, integerReply, ok, type Reply, textValue } from '../../../base/protocol/reply.ts'
import { hasRole } from '../../auth/command-rules.ts'
import type { Script } from '../../lua/cache.ts'
import type { Caller } from '../base/caller.ts'
import type { Command } from '../base/command.ts'
import { container } from '../base/container.ts'
import { arrayForEach, withPauses } from '../base/many-arguments.ts'

const group = 'scripting'

const digestReply = (script: Script | Reply): Reply => ('kind' in script ? script : textValue(script.sha))

const load: Command = {
  name: 'SCRIPT LOAD',
  arity: 3,
  flags: ['script'],
  group,
  usage: '<script>',
  summary: 'Compiles and caches a script, and returns its SHA-1 digest.',
  serve: async ({ server, user }, args) => digestReply(await server.scripts.lua.load(user, argument(args, 0)))
}

const exists: Command = {
  name: 'SCRIPT EXISTS',
  arity: -3,
  flags: [],
  group,
  usage: '<sha1> [<sha1> ...]',
  summary: 'Tells which of these scripts are cached.',
  serve: (caller, digests) =>
    withPauses(arrayForEach(caller, digests, (sha) => [integerReply(caller.server.scripts.lua.cache.get(sha) ? 1 : 0)]))
}

const flush: Command = {
  name: 'SCRIPT FLUSH',
  arity: -2,
  flags: ['admin'],
  group,
  usage: '[ASYNC|SYNC]',
  summary: 'Empties the cache of scripts.',
  serve: ({ server }, args) => {
    if (args.length > 1 || args.some((mode) => !['SYNC', 'ASYNC'].includes(wordOf(mode)))) {
      return errorReply('SCRIPT FLUSH only support SYNC|ASYNC option')
    }
    server.scripts.lua.cache.clear()
    return ok
  }
}

/** A follower that runs no script itself asks the leader, whether it forwards writes or not. */
async function kill(name: string, caller: Caller): Promise<Reply> {
  const { scripts, forwarding, store } = caller.server
  const isForwarded = caller.link.address === ''
  if (forwarding === undefined || isForwarded || scripts.running !== undefined || store.status().role === 'LEADER')
    return scripts.kill(caller.user, hasRole(caller.access, 'admin'))
  const [reply] = await forwarding.forward([{ name, args: [Buffer.from('KILL')] }], caller)
  return reply as Reply
}

export const killCommand = (name: 'SCRIPT' | 'FUNCTION'): Command => ({
  name: `${name} KILL`,
  arity: 2,
  flags: ['allow_busy'],
  group,
  summary: 'Stops the running script and discards its writes.',
  serve: (caller) => kill(name, caller)
})

export const script = container({ name: 'SCRIPT', group, summary: 'Manages Lua scripts.' }, [
  load,
  exists,
  flush,
  killCommand('SCRIPT')
])
