// Mixed groups: other requests of a connection join the job of its writes, for one of two reasons. The requests of an atomic
// section (atomic-sections.ts) have to run together. And on a store whose writes wait for a sync or a commit, the requests
// between two writes share that wait.
//
// 1. A *joined* request runs as a write that stores nothing. It sees the writes before it, and has its reply after their
//    commit. A batch without writes waits for a read barrier instead, so a joined read is always linearizable.
// 2. If it fails, or if the store refuses the batch, the job ends before it. It then runs as the request that it was. The same
//    holds if it is long or needs the disk, except in an atomic section.
// 3. If the store refuses an atomic section, its writes get that error, and only its reads run by themselves. If the writes
//    were tried again, they might succeed after other clients have seen or changed the key.
// 4. A follower forwards the writes, reads, transactions and messages together, and answers the other requests itself.

import type { Caller } from '../commands/base/caller.ts'
import { type AdmittedRequest, isHeavy, isPublication, type ResolvedCommand } from '../commands/base/command.ts'
import { channelRefusal } from '../commands/pubsub/slots.ts'
import { mayWait } from './waiting.ts'

/** The forms in which jobs run PUBLISH, SPUBLISH and TIME, which are those for scripts. */
const inJobs = new WeakMap<ResolvedCommand, ResolvedCommand>()

export const mayMix = (caller: Caller): boolean => caller.link.language === 'resp'

/**
 * Whether the reads behind the last write need no barrier after its commit (`Output.confirm`). They then stay out of the
 * group, because a joined read takes several times the processor time.
 */
export const endsAtLastWrite = ({ server, forwardsWrites }: Caller): boolean =>
  server.store.cluster === undefined || (!forwardsWrites && server.activity.closedConnections.isEmpty)

/** Whether `next` can be in the mixed group that begins with `first`. */
export function mixes(first: AdmittedRequest, next: AdmittedRequest, caller: Caller): boolean {
  const { kind, command, requestId } = next
  if ((kind === 'write' || requestId !== undefined) && requestId?.sessionId !== first.requestId?.sessionId) return false
  if (kind === 'answered') return true
  if (mayWait(next) || command.acrossShards !== undefined) return false
  if (kind === 'read') return caller.reads === caller.server.store.reads && namesKeys(command)
  if (kind === 'serve' && isPublication(command)) return channelRefusal(command.name, next.args, caller) === undefined
  if (kind === 'serve') return command.name === 'TIME'
  return kind === 'write' || command.isFast
}

const namesKeys = ({ keys, keysIn, needsStoredState }: ResolvedCommand): boolean =>
  (keys ?? keysIn) !== undefined && !needsStoredState

/** `mixes` for a request that joins only to share a wait. It leaves out the reads that are often long. */
export function sharesWait(first: AdmittedRequest, next: AdmittedRequest, caller: Caller): boolean {
  const { kind, command } = next
  if (!mixes(first, next, caller)) return false
  if (kind === 'serve') return command.name === 'PUBLISH'
  return kind !== 'read' || !(caller.isNoTouch || isHeavy(next) || command.flags.includes('script'))
}

/** The request as a part of a mixed group. A message is published in the order of the commits, as that of a script is. */
export function asWrite(request: AdmittedRequest): AdmittedRequest {
  if (request.kind === 'write') return request
  const { name, spelt, args, reply, requestId, transaction } = request
  const command = request.kind === 'serve' ? inJob(request.command) : request.command
  return { name, spelt, args, command, kind: 'write', reply, requestId, transaction, original: request }
}

function inJob(served: ResolvedCommand): ResolvedCommand {
  const command = inJobs.get(served) ?? { ...served, run: served.runInScript as NonNullable<ResolvedCommand['run']> }
  inJobs.set(served, command)
  return command
}

/** Whether a follower sends this request of a mixed group to the leader. */
export const isForwarded = ({ original }: AdmittedRequest): boolean =>
  original?.kind !== 'answered' && original?.kind !== 'local'
