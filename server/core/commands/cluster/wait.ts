// WAIT numreplicas timeout: waits until enough members other than the leader have the writes of this connection on
// disk, or the timeout ends, and returns their number.
//
// An acknowledged write is already on the disks of a majority. WAIT takes the last index of the leader's log at its
// call, which covers all earlier writes of the connection, and counts the members whose logs are known to reach it.
//
// WAITAOF numlocal numreplicas timeout also tells whether the leader, or a single server, has them on its own disk.
import { setTimeout } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { type Arguments, argument } from '../../../base/protocol/description.ts'
import { arrayReply, errorReply, integerReply, type Reply } from '../../../base/protocol/reply.ts'
import { leads } from '../../../base/topology/view.ts'
import { notANumber } from '../base/arguments.ts'
import type { Caller, Forwarding, ServedCluster } from '../base/caller.ts'
import type { Command } from '../base/command.ts'
import { wholeNumberOf } from '../base/number.ts'

const lookEveryMs = 5
const stepMs = 1_000

const notOnFollowers = (name: string): Reply =>
  errorReply(`${name} cannot be used with replica instances. Send it to the leader.`)
const notHere = notOnFollowers('WAIT')

export const wait: Command = {
  name: 'WAIT',
  arity: 3,
  flags: [],
  group: 'generic',
  category: 'connection',
  summary: 'How many other members have the writes of this connection on disk, once they are enough or time is up.',
  usage: 'numreplicas timeout',
  inScript: ({ caller }, args) => {
    const goal = goalOf(args)
    return 'kind' in goal ? goal : presentCount(caller)
  },
  serve: (caller, args, isInTransaction) => {
    const goal = goalOf(args)
    if ('kind' in goal) return goal
    // As in Redis, WAIT does not wait inside a transaction but returns the current number.
    return isInTransaction ? presentCount(caller) : runWait(caller, goal)
  }
}

export const waitaof: Command = {
  name: 'WAITAOF',
  arity: 4,
  flags: ['blocking'],
  group: 'generic',
  category: 'connection',
  summary: 'Syncs the writes of this connection, and tells whether this server and how many others have them on disk.',
  usage: 'numlocal numreplicas timeout',
  // The writes of a script are stored only after its end.
  inScript: (_, args) => {
    const goal = syncGoalOf(args)
    return 'kind' in goal ? goal : arrayReply([integerReply(0), integerReply(0)])
  },
  serve: async (caller, args, isInTransaction) => {
    const goal = syncGoalOf(args)
    if ('kind' in goal) return goal
    if (caller.server.cluster === undefined)
      return arrayReply([integerReply(Number(await syncsWithin(caller, goal.timeoutMs))), integerReply(0)])
    const count = await runWait(caller, isInTransaction ? { replicas: 0, timeoutMs: 1 } : goal)
    // A leader acknowledges a write after it has applied it, and applies only what is on its own disk.
    if (count.kind === 'integer') return arrayReply([integerReply(1), count])
    return isDeepStrictEqual(count, notHere) ? notOnFollowers('WAITAOF') : count
  }
}

interface Goal {
  readonly replicas: number
  /** 0 for no limit. */
  readonly timeoutMs: number
}

/** numreplicas timeout */
function goalOf(args: Arguments): Goal | Reply {
  const [replicas, timeoutMs] = args.map((bytes) => wholeNumberOf(bytes))
  if (replicas === undefined) return notANumber
  if (timeoutMs === undefined) return errorReply('timeout is not an integer or out of range')
  if (timeoutMs < 0n) return errorReply('timeout is negative')
  return { replicas: Number(replicas), timeoutMs: Number(timeoutMs) }
}

/** numlocal numreplicas timeout */
function syncGoalOf(args: Arguments): Goal | Reply {
  const local = wholeNumberOf(argument(args, 0))
  if (local === undefined) return notANumber
  if (local !== 0n && local !== 1n) return errorReply('value is out of range, value must between 0 and 1')
  if ((wholeNumberOf(argument(args, 1)) ?? -1n) < 0n) return errorReply('value is out of range, must be positive')
  return goalOf(args.slice(1))
}

/** Syncs the log. Resolves to false if the time is up before that has ended. */
function syncsWithin({ server: { store, waits } }: Caller, timeoutMs: number): Promise<boolean> {
  return new Promise((resolve, reject) => {
    const cancel = timeoutMs === 0 ? undefined : waits.after(timeoutMs, () => resolve(false))
    store
      .decide({ keys: [], decide: () => true }, { sync: true })
      .finally(cancel)
      .then(resolve, reject)
  })
}

const presentCount = ({ server: { cluster } }: Caller): Reply => countedReply(cluster, cluster?.view.lastIndex ?? 0)

async function runWait(caller: Caller, { replicas, timeoutMs }: Goal): Promise<Reply> {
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
