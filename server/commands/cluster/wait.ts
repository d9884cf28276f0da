// WAIT numreplicas timeout: waits until enough members other than the leader have the writes of this connection on
// disk, or the timeout ends, and returns their number.
//
// An acknowledged write is already on the disks of a majority. WAIT takes the last index of the leader's log at its
// call, which covers all earlier writes of the connection, and counts the members whose logs are known to reach it.
import { setTimeout } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { argument } from '../../protocol/description.ts'
import { errorReply, integerReply, type Reply } from '../../protocol/reply.ts'
import { leads } from '../../topology/view.ts'
import type { Caller, Forwarding, ServedCluster } from '../base/caller.ts'
import type { Command } from '../base/command.ts'
import { notANumber } from '../base/expiry.ts'
import { wholeNumberOf } from '../base/number.ts'

const lookEveryMs = 5
const stepMs = 1_000

const notHere = errorReply('WAIT cannot be used with replica instances. Send it to the leader.')

export const wait: Command = {
  name: 'WAIT',
  arity: 3,
  flags: [],
  group: 'generic',
  category: 'connection',
  summary: 'How many other members have the writes of this connection on disk, once they are enough or time is up.',
  usage: 'numreplicas timeout',
  serve: (caller, args, isInTransaction) => {
    const replicas = wholeNumberOf(argument(args, 0))
    if (replicas === undefined) return notANumber
    const timeoutMs = wholeNumberOf(argument(args, 1))
    if (timeoutMs === undefined) return errorReply('timeout is not an integer or out of range')
    if (timeoutMs < 0n) return errorReply('timeout is negative')
    const { cluster } = caller.server
    // As in Redis, WAIT does not wait inside a transaction but returns the current number.
    if (isInTransaction) return countedReply(cluster, cluster?.view.lastIndex ?? 0)
    return runWait(caller, Number(replicas), Number(timeoutMs))
  }
}

async function runWait(caller: Caller, replicas: number, timeoutMs: number): Promise<Reply> {
  const { server } = caller
  const { cluster, forwarding } = server
  const index = cluster?.view.lastIndex ?? 0
  const endMs = timeoutMs === 0 ? Number.POSITIVE_INFINITY : server.monotonicMs() + timeoutMs
  // A server without a cluster has no replicas to wait for.
  while (cluster !== undefined && leads(cluster.view) && countOf(cluster, index) < replicas) {
    if (server.monotonicMs() >= endMs || caller.link.isGone) break
    await setTimeout(lookEveryMs)
  }
  if (forwarding !== undefined && caller.forwardsWrites) return waitAtLeader(forwarding, caller, replicas, endMs)
  return countedReply(cluster, index)
}

/** Waits in steps, because a forwarded request has a time limit and the leader may change. */
async function waitAtLeader(forwarding: Forwarding, caller: Caller, replicas: number, endMs: number): Promise<Reply> {
  for (;;) {
    const leftMs = Math.ceil(endMs - caller.server.monotonicMs())
    const args = [Math.max(0, Math.min(replicas, 2 ** 31)), Math.max(1, Math.min(leftMs, stepMs))].map((n) =>
      Buffer.from(String(n))
    )
    const [reply = notHere] = await forwarding.forward([{ name: 'WAIT', args }], caller)
    const isOpen =
      reply.kind === 'integer' ? reply.value < replicas && leftMs > stepMs : isDeepStrictEqual(reply, notHere)
    if (!isOpen || caller.link.isGone || leftMs < -stepMs) return reply
    await setTimeout(lookEveryMs)
  }
}

function countedReply(cluster: ServedCluster | undefined, index: number): Reply {
  if (cluster === undefined) return integerReply(0)
  return leads(cluster.view) ? integerReply(countOf(cluster, index)) : notHere
}

const countOf = ({ view }: ServedCluster, index: number): number =>
  view.peers.filter(({ matchIndex = -1 }) => matchIndex >= index).length
