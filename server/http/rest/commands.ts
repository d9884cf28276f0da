// What the REST API has to know about a command before it runs.
import { setImmediate as nextTurn } from 'node:timers/promises'
import { SliceCounter } from '../../../lib/internal/base.ts'
import { type Flag, wordOf } from '../../base/protocol/description.ts'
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

const mayBlock = (command: Command | undefined): boolean =>
  command !== undefined && (command.name === 'WAIT' || command.flags.includes('blocking'))

/** Whether all commands only read, and whether any may block. */
export async function traitsOf(
  server: ServerView,
  commands: readonly (Words | ReplyError)[]
): Promise<{ isRead: boolean; isBlocking: boolean }> {
  const slices = new SliceCounter()
  const traits = { isRead: true, isBlocking: false }
  for (const words of commands) {
    if (words instanceof ReplyError) continue
    const command = commandOf(server, words)
    traits.isRead &&= onlyReads(command)
    traits.isBlocking ||= mayBlock(command)
    if (slices.endsWith(unitsOfItem(0))) await nextTurn()
  }
  return traits
}
