// What the REST API has to know about a command before it runs.
import { setImmediate as nextTurn } from 'node:timers/promises'
import { SliceCounter } from '../../../lib/internal/base.ts'
import { acceptsCount, type Flag, wordOf } from '../../base/protocol/description.ts'
import { ReplyError } from '../../base/protocol/resp-replies.ts'
import type { ServerView } from '../../core/commands/base/caller.ts'
import type { Command } from '../../core/commands/base/command.ts'
import { unitsOfItem } from './limits.ts'
import type { Words } from './request.ts'

const unrepeatableFlags: readonly Flag[] = ['write', 'may_write', 'script', 'pubsub', 'blocking']

export function commandOf({ commands }: ServerView, words: Words): Command | undefined {
  const named = commands.get(wordOf(words[0] as Buffer))
  return named?.subcommands && words[1] ? named.subcommands.get(wordOf(words[1])) : named
}

/** Whether the command has no effect and does not block. Even a read-only script can publish. */
export const onlyReads = (command: Command | undefined): boolean =>
  command?.flags.includes('read') === true && !command.flags.some((flag) => unrepeatableFlags.includes(flag))

/** Whether the client has chosen how long the command may take. XREAD does not block without BLOCK. */
export function mayBlock(server: ServerView, words: Words): boolean {
  const command = commandOf(server, words)
  if (command === undefined) return false
  if (command.blocking === undefined) return command.name === 'WAIT' || command.flags.includes('blocking')
  const args = words.slice(1)
  return (
    acceptsCount(command, args) && command.fault?.(args) === undefined && command.blocking.timeoutOf(args) !== undefined
  )
}

export async function allOnlyRead(server: ServerView, commands: readonly (Words | ReplyError)[]): Promise<boolean> {
  const slices = new SliceCounter()
  for (const words of commands) {
    if (words instanceof ReplyError) continue
    if (!onlyReads(commandOf(server, words))) return false
    if (slices.endsWith(unitsOfItem(0))) await nextTurn()
  }
  return true
}
