// Translates errors of the store into replies.
//
// When another member leads, RESP clients whose writes are not forwarded get one of three answers. Clients on the cluster
// port, and those that use cluster commands, get MOVED. Clients that declared support for Valkey's REDIRECT error get
// REDIRECT. All others get READONLY. Clients that use Sentinel cannot act on READONLY, but they retry on a new connection
// when theirs closes. Shortly after a change of leader, these connections are therefore closed without a reply.

import { messageOf } from '../../../lib/internal/base.ts'
import { isRefusal, RefusedWrite } from '../../../lib/internal/indexes.ts'
import { keysOf } from '../../base/protocol/description.ts'
import { noLeaderTexts } from '../../base/protocol/not-executed.ts'
import { type ErrorCode, errorReply, type Reply, unanswered, unknownOutcome } from '../../base/protocol/reply.ts'
import { slotOf } from '../../base/topology/slots.ts'
import { NotGranted, readsAllKeys } from '../auth/access.ts'
import type { Caller } from '../commands/base/caller.ts'
import type { AdmittedRequest } from '../commands/base/command.ts'
import { SlotError } from '../commands/base/slots.ts'
import { StoreError } from '../store/store.ts'

/** The first word of the reply to an error with this code, if it is not ERR. */
const replyCodes = new Map<string, ErrorCode>([
  ['NO_LEADER', 'NO_LEADER'],
  ['BUSY', 'BUSY'],
  ['TOO_LARGE', 'TOO_LARGE'],
  ['VARVE_TOO_LARGE', 'TOO_LARGE'],
  ['VARVE_HISTORY_GONE', 'HISTORY_GONE'],
  ['VARVE_DISK_FULL', 'MISCONF'],
  ['VARVE_ARCHIVE_CONFLICT', 'MISCONF'],
  ['VARVE_POISONED', 'MISCONF']
])

export function errorReplyTo(request: AdmittedRequest, error: unknown, caller: Caller): Reply {
  const { requestId } = request
  const code = codeOf(error)
  // A full disk refuses the record of a session. The client then sends its writes without, so that deletes succeed.
  if (requestId !== undefined && requestId.step === undefined && code === 'VARVE_DISK_FULL')
    return errorReply('the disk has no room for the session', 'NOSESSION')
  if (error instanceof SlotError) return error.reply
  if (error instanceof NotGranted) return errorReply(error.message, 'NOPERM')
  if (code === 'OUTCOME_UNKNOWN') return unknownOutcome
  if (code === 'NOT_LEADER') return notLeader(request, error instanceof StoreError ? error.leader : undefined, caller)
  const message = messageOf(error)
  if (code !== 'VARVE_DUPLICATE_KEY') return errorReply(message, replyCodes.get(code))
  return errorReply(readsAllKeys(caller.access) ? message : withoutKeys(message), 'DUPLICATE')
}

export const isRefusedByIndex = (error: unknown): boolean =>
  codeOf(error) === 'VARVE_DUPLICATE_KEY' || isRefusal(error) || error instanceof RefusedWrite

/** The message of a duplicate for a user who may not read every key. */
function withoutKeys(message: string): string {
  const at = message.lastIndexOf(' in the unique index ')
  return `Two entries cannot have the same key${at < 0 ? ' in a unique index.' : message.slice(at)}`
}

function notLeader({ command, args, requestId }: AdmittedRequest, leader: string | undefined, caller: Caller): Reply {
  const { isClusterClient, link, knowsRedirect, server } = caller
  if (leader === undefined) return errorReply(noLeaderTexts.unknownAddress, 'NO_LEADER')
  // dispatch.ts recognizes the writes to forward by this code. One that is never forwarded is refused as with
  // `cluster.writes: reject`.
  if (!command.flags.includes('local') && (link.language === 'line' || caller.forwardsWrites))
    return errorReply(leader, 'NOT_LEADER')
  // The clients of a shard have to follow MOVED, also on connections on which they have sent no CLUSTER command.
  if (isClusterClient || link.isOnClusterPort || (server.store.shard?.ownership !== undefined && !knowsRedirect)) {
    const key = requestId === undefined ? (keysOf(command, args)[0] ?? command.rangesIn?.(args)[0]?.gte) : undefined
    // Clients note the address for the slot, so a request without a key names one of this shard.
    const slot = key === undefined ? (server.store.shard?.record?.owned[0]?.first ?? 0) : slotOf(key)
    return movedReply(server.cluster?.ports.movedTo ?? leader, slot)
  }
  if (knowsRedirect) return errorReply(leader, 'REDIRECT')
  return server.cluster?.watch.hasJustSwitched === true ? unanswered : errorReply(leader, 'NOT_LEADER')
}

export const movedReply = (leader: string, slot: number): Reply => errorReply(`${slot} ${leader}`, 'MOVED')

/** Whether the request was not executed for want of the leader. */
export const isRefused = (reply: Reply): boolean =>
  reply.kind === 'error' && (reply.code === 'NOT_LEADER' || reply.code === 'NO_LEADER')

/**
 * The only reply to a mixed group if the store has refused it, and it begins with an atomic section (mixed-groups.ts).
 * The mark is a plain field, so it also reaches a follower in a peer message.
 */
export const refusalOfSection = (error: Reply): Reply => Object.assign({ isOfSection: true }, error)

export const isRefusalOfSection = (reply: Reply | undefined): reply is Extract<Reply, { kind: 'error' }> =>
  reply?.kind === 'error' && 'isOfSection' in reply

/** The positions of the refused requests that can be repeated without changing the order of the writes. */
export function repeatable(replies: readonly Reply[]): number[] {
  if (replies.some(({ kind }) => kind === 'unknown-outcome')) return []
  const executed = replies.findLastIndex(({ kind }) => kind !== 'error')
  return replies.flatMap((reply, at) => (at > executed && isRefused(reply) ? [at] : []))
}

/** Returns the replies with those at the given positions replaced. */
export function replaced(replies: readonly Reply[], positions: readonly number[], by: readonly Reply[]): Reply[] {
  const all = [...replies]
  for (const [i, at] of positions.entries()) all[at] = by[i] as Reply
  return all
}

const codeOf = (error: unknown): string =>
  error instanceof Error && 'code' in error && typeof error.code === 'string' ? error.code : ''
