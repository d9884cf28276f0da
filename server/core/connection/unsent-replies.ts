// Decides which replies a client does not get.

import type { Reply } from '../../base/protocol/reply.ts'
import type { Caller } from '../commands/base/caller.ts'
import { isRefused } from '../execute/errors.ts'
import { type Stage, stages } from './stages.ts'

/**
 * RESP clients may repeat a request after any error reply. They therefore get no reply to a write with an unknown
 * outcome, or to a request that they should send to another member. Removes such a reply and all that follow it, and
 * returns true if there was one. The connection has to close then.
 */
export function cutAtUnsent(replies: Reply[], stage: Stage): boolean {
  let unsent = 0
  while (unsent < replies.length && !isUnsent(replies[unsent] as Reply, stage)) unsent++
  if (unsent === replies.length) return false
  replies.length = unsent
  return true
}

function isUnsent(reply: Reply, stage: Stage): boolean {
  if (reply.kind === 'unknown-outcome' || reply.kind === 'unanswered') return true
  return stage === stages.leaving && isRefused(reply)
}

/**
 * Returns the replies that CLIENT REPLY leaves. The confirmations of subscriptions are messages, which it does not
 * drop.
 */
export function dropUnwanted(replies: readonly Reply[], caller: Caller): Reply[] {
  const kept = replies.filter((reply, i) => i >= caller.repliesToDrop || isMessage(reply))
  caller.repliesToDrop = Math.max(0, caller.repliesToDrop - replies.length)
  return kept
}

const isMessage = (reply: Reply): boolean =>
  reply.kind === 'many' ? reply.replies.some(isMessage) : reply.kind === 'push'
