// Permissions: whether a connection may send a request, by the commands of its user and by its grants for the keys, ranges
// and channels in the request. For an unrestricted user, and for everyone while no users are configured, this takes one
// comparison.

import {
  type Arguments,
  argumentsAt,
  type CommandDescription,
  displayNameOf,
  keysOf
} from '../../base/protocol/description.ts'
import { errorReply, type Reply } from '../../base/protocol/reply.ts'
import { type Access, canAccessChannel, canAccessKey, canAccessPattern, canAccessRange, needs } from './access.ts'
import { canRun } from './command-rules.ts'
import type { Denial } from './denials.ts'
import { flagsAt, keyFlagsOf, needOf } from './key-flags.ts'

/** An error reply that also says what was refused. */
export type DenialReply = Reply & { readonly denial: Denial }

export const isRefusal = (reply: Reply | undefined): reply is DenialReply => reply !== undefined && 'denial' in reply

/** Undefined if the request is permitted. REQUIRES: the number of arguments is valid. */
export function refusalOf(access: Access, command: CommandDescription, args: Arguments): DenialReply | undefined {
  if (access.isUnrestricted || command.flags.includes('noauth')) return undefined
  const forbidden = forbiddenCommand(access, command, args)
  if (forbidden !== undefined) {
    const object = displayNameOf(forbidden)
    return refusal(`run the '${object}' command`, { reason: 'command', object })
  }
  const key = access.isEveryKey ? undefined : forbiddenKey(access, command, args)
  if (key !== undefined) return refusalOfName('key', key)
  const channel = access.isEveryChannel ? undefined : forbiddenChannel(access, command, args)
  return channel === undefined ? undefined : refusalOfName('channel', channel)
}

const refusal = (action: string, denial: Denial): DenialReply => ({
  ...errorReply(`this user has no permissions to ${action}`, 'NOPERM'),
  denial
})

const shownBytesMax = 1_024

function refusalOfName(reason: 'key' | 'channel', name: Uint8Array): DenialReply {
  const object = Buffer.from(name.subarray(0, shownBytesMax)).toString('latin1')
  return refusal(`access one of the ${reason}s used as arguments`, { reason, object })
}

function forbiddenCommand(
  access: Access,
  command: CommandDescription,
  args: Arguments
): CommandDescription | undefined {
  if (access.rules.length === 0) return canRun(access, command) ? undefined : command
  if (!canRun(access, command) && !command.flags.includes('envelope')) return command
  const part = command.partIn?.(args)
  return part === undefined || canRun(access, part) ? undefined : part
}

const wholeRange = Buffer.from('*')

/** For a range, it is the key at which the range begins. */
function forbiddenKey(access: Access, command: CommandDescription, args: Arguments): Uint8Array | undefined {
  const flags = access.hasOneWayKeys ? keyFlagsOf(command, args) : undefined
  const key = keysOf(command, args).find(
    (each, i) => !canAccessKey(access, each, flags === undefined ? needs.any : needOf(flagsAt(flags, i)))
  )
  if (key !== undefined) return key
  const need = command.flags.includes('write') ? needs.write : needs.read
  const range = command.rangesIn?.(args).find((each) => !canAccessRange(access, each, need))
  return range && (range.gte?.length ? range.gte : wholeRange)
}

function forbiddenChannel(access: Access, command: CommandDescription, args: Arguments): Buffer | undefined {
  // Unsubscribing needs no grant.
  if (command.name.endsWith('UNSUBSCRIBE')) return undefined
  const canAccess = command.name === 'PSUBSCRIBE' ? canAccessPattern : canAccessChannel
  return argumentsAt(command.channels, args).find((channel) => !canAccess(access, channel))
}
