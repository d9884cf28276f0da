// dispatch: chooses where and how a group of admitted requests runs. The requests of a group have the same kind:
//
//   answered       the reply is already known, for example an error of `admit`
//   serve          a command about the connection or the server, such as SELECT; its function `serve` is called
//   local, read    a job on this server (job.ts); `local` commands use no keys
//   write          a job on this server, unless this is a follower that forwards the writes to the leader
//
// The requests of a mixed group (mixed-groups.ts) all have the kind `write`.
//
// A blocking command such as BLPOP goes through waiting.ts. In a cluster, one that writes is first passed to the
// forwarding, which keeps it waiting across changes of the leader. In a shard, the forwarding also takes the commands
// that concern all shards. This file is the only place that forwards.
//
// A member can lose the leadership between the admission of a write and its execution, as in every handover. The store
// then refuses the write, and it goes to the new leader like the writes after it.
//
// For example, a client of a follower sends `GET a`, and later `INCR b`. The GET is a job on the follower, once that has
// applied the earlier commits. The INCR travels to the leader, and its reply comes back through the follower.

import type { Reply } from '../../base/protocol/reply.ts'
import type { Caller, ForwardedRequest, Forwarding, ForwardOptions } from '../commands/base/caller.ts'
import { type AdmittedRequest, isJoined, isMixed, isPublication } from '../commands/base/command.ts'
import { receiversOf } from '../commands/pubsub/subscribe.ts'
import { AtomicSections } from './atomic-sections.ts'
import { errorReplyTo, isRefusalOfSection, isRefused, refusalOfSection, repeatable, replaced } from './errors.ts'
import { areAlike, Job } from './job.ts'
import { isForwarded } from './mixed-groups.ts'
import { wrapOnce } from './once.ts'
import type { Output } from './sliced-execution.ts'
import { mayWait, runWaiting } from './waiting.ts'

/** Whether `next` can be in the group that begins with `first`. */
export const joins = (first: AdmittedRequest, next: AdmittedRequest): boolean =>
  areAlike(first, next) &&
  !standsAlone(first) &&
  !mayWait(next) &&
  (next.command.acrossShards === undefined || first.command.acrossShards !== undefined)

/**
 * Whether the next request must not even be admitted before this one is answered. A `serve` request can change its
 * database or its user, and a blocking one may wait for any time.
 */
export const standsAlone = (request: AdmittedRequest): boolean => request.kind === 'serve' || mayWait(request)

/**
 * Returns the replies to the first requests: at least one, unless the group is mixed. The caller dispatches the others
 * again. A failure of the store becomes an error reply.
 */
export function dispatch(
  requests: readonly AdmittedRequest[],
  caller: Caller,
  output?: Output
): Reply[] | Promise<Reply[]> {
  const first = requests[0] as AdmittedRequest
  if (first.kind === 'answered') return requests.map(({ reply }) => reply as Reply)
  const { forwarding } = caller.server
  if (forwarding !== undefined && first.kind === 'write' && mayWait(first)) {
    const reply = forwarding.wait(first, caller)
    return (output?.wait(reply) ?? reply).then((late) => [late])
  }
  if (forwarding !== undefined && needsAllShards(first, caller))
    return forwarding.acrossShards(first, caller).then((reply) => [reply])
  if (needsLeader(first) && caller.forwardsWrites) return forward(requests, caller, optionsOf(requests, output, true))
  const replies = first.kind === 'serve' ? serve(first, caller, false, output) : run(requests, caller, output)
  if (Array.isArray(replies) || forwarding === undefined || !needsLeader(first)) return replies
  return replies.then((late) => forwardRefused(late, () => requests, caller, output))
}

/** Only a connection has pipelines, and dispatches again what was not answered. */
function optionsOf({ length }: readonly AdmittedRequest[], output?: Output, mayEndEarly?: true): ForwardOptions {
  return output === undefined || length === 1 ? {} : { isInShortPipeline: !output.isInLongPipeline, mayEndEarly }
}

/** Executes requests on this server. */
export function run(requests: readonly AdmittedRequest[], caller: Caller, output?: Output): Reply[] | Promise<Reply[]> {
  const first = requests[0] as AdmittedRequest
  return mayWait(first) ? runWaiting(first, caller, output) : new Job(requests, caller, output).run()
}

/** A client session belongs to one shard. */
const needsAllShards = ({ command, requestId }: AdmittedRequest, { server }: Caller): boolean =>
  command.acrossShards !== undefined && requestId === undefined && server.store.shard?.ownership !== undefined

const needsLeader = ({ kind, command: { flags } }: AdmittedRequest): boolean =>
  kind === 'write' || (kind === 'serve' && flags.includes('write') && !flags.includes('local'))

export function serve(
  request: AdmittedRequest,
  caller: Caller,
  isInTransaction = false,
  output?: Output
): Reply[] | Promise<Reply[]> {
  const usedSlots = caller.server.activity.crossSlots.begin()
  usedSlots?.add(request)
  usedSlots?.end(request.command)
  const reply = request.command.serve?.(caller, request.args, isInTransaction, output) as Reply | Promise<Reply>
  if (!(reply instanceof Promise)) return [reply]
  return reply.then(
    (late) => [late],
    (error: unknown) => [errorReplyTo(request, error, caller)]
  )
}

/**
 * Forwards the writes that were refused because another member leads. `requestsOf` returns the requests in the order of
 * `replies`.
 */
export async function forwardRefused(
  replies: Reply[],
  requestsOf: () => readonly AdmittedRequest[],
  caller: Caller,
  output?: Output
): Promise<Reply[]> {
  if (!caller.forwardsWrites || !replies.some((reply) => reply.kind === 'error' && reply.code === 'NOT_LEADER'))
    return replies
  const requests = requestsOf()
  const options = optionsOf(requests, output)
  if (isRefusalOfSection(replies[0])) return forward(requests, caller, options)
  const positions = repeatable(replies)
  const refused = positions.map((at) => requests[at] as AdmittedRequest)
  return refused.length === 0 ? replies : replaced(replies, positions, await forward(refused, caller, options))
}

function sentOf(request: AdmittedRequest, caller: Caller): ForwardedRequest {
  const { command, name, args, requestId, reply, transaction } = request
  if (transaction !== undefined) return { name, args, queued: transaction.requests.map((one) => sentOf(one, caller)) }
  const sent = (reply === undefined && command.forwardedAs?.(request, caller)) || { name, args }
  return requestId === undefined ? sent : wrapOnce(sent, requestId)
}

async function forward(
  requests: readonly AdmittedRequest[],
  caller: Caller,
  options: ForwardOptions
): Promise<Reply[]> {
  if (isMixed(requests)) {
    const replies = await forwardMixed(requests, caller, options)
    if (replies.length > 0 || requests.some(isJoined)) return replies
  }
  const forwarding = caller.server.forwarding as Forwarding
  const sent = (request: AdmittedRequest): ForwardedRequest => sentOf(request, caller)
  const { transaction } = requests[0] as AdmittedRequest
  if (transaction === undefined) return [...(await forwarding.forward(requests.map(sent), caller, options))]
  try {
    return [await forwarding.exec(transaction.requests.map(sent), transaction.watched, caller)]
  } catch (error) {
    return [errorReplyTo(requests[0] as AdmittedRequest, error, caller)]
  }
}

async function forwardMixed(
  requests: readonly AdmittedRequest[],
  caller: Caller,
  { isInShortPipeline }: ForwardOptions
): Promise<Reply[]> {
  const sent = requests.filter(isForwarded).map((request) => sentOf(request, caller))
  const isAtomic = AtomicSections.of(requests, caller, false).includes(0)
  const all = await (caller.server.forwarding as Forwarding).forwardMixed(sent, caller, isAtomic, isInShortPipeline)
  const [first] = all
  if (first !== undefined && (isRefused(first) || isRefusalOfSection(first)))
    return isAtomic ? [refusalOfSection(first)] : []
  const received = all.values()
  const replies: Reply[] = []
  for (const request of requests) {
    const reply = isForwarded(request)
      ? received.next().value
      : (await dispatch([request.original as AdmittedRequest], caller))[0]
    if (reply === undefined) break
    const isPublished = reply.kind === 'integer' && isPublication(request.command)
    replies.push(isPublished ? receiversOf(request, caller) : reply)
  }
  return replies
}

/** Dispatches group after group, until all requests are answered. With `msMax`, it begins no further group after that time. */
export async function dispatchAll(all: readonly AdmittedRequest[], caller: Caller, msMax?: number): Promise<Reply[]> {
  const replies: Reply[] = []
  const untilMs = msMax === undefined ? undefined : caller.server.monotonicMs() + msMax
  while (replies.length < all.length) {
    if (untilMs !== undefined && replies.length > 0 && caller.server.monotonicMs() >= untilMs) break
    const first = all[replies.length] as AdmittedRequest
    let end = replies.length + 1
    while (end < all.length && joins(first, all[end] as AdmittedRequest)) end++
    for (const reply of await dispatch(all.slice(replies.length, end), caller)) replies.push(reply)
  }
  return replies
}
