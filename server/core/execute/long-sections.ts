// Long sections: an atomic section (atomic-sections.ts) that exceeds a short attempt runs as one sliced execution, as a long
// transaction does. It holds the write lock, so it costs other clients what MULTI and EXEC around it would.
//
// Unlike in a transaction, each request keeps its own outcome, and nothing fails that would succeed by itself. So the section
// ends before a request that throws, needs the worker thread for a script, or makes it exceed the memory of a single command.
// The requests before that one are stored. A transaction may hold more, but that could end a server in a small container.
//
// For example, `SMEMBERS s, DEL s` with 100 000 members begins on a snapshot, and starts again under the lock when DEL is about
// to write, or when the reply turns out to be long. Other clients can read meanwhile, and their writes wait.

import { longBytes, type Reply, sizeOfReply } from '../../base/protocol/reply.ts'
import type { AdmittedRequest } from '../commands/base/command.ts'
import type { Steps } from '../commands/base/keyspace.ts'
import { fenced, needsDisk, needsLock, needsRoom } from '../store/signals.ts'
import { retrying } from './execution.ts'
import type { JobRun } from './job-run.ts'

/** More writes than this in a row are a bulk load. */
const writesMax = 16

/**
 * Whether a section of a short pipeline stays whole if it is long. Writes alone do so only if they are few, and one of them
 * may take many elements. A bulk load, such as 500 ZADDs for one key, would be slower under the lock and delay other clients.
 */
export function staysWhole(section: readonly AdmittedRequest[]): boolean {
  if (section.length === 1 || section.some(({ command }) => command.flags.includes('alone'))) return false
  if (section.some(({ original, transaction }) => original?.kind === 'read' || transaction !== undefined)) return true
  return section.length <= writesMax && section.some(({ command }) => !command.isFast)
}

/** These start the whole section again, in another state of its job. */
const restarts = new Set<unknown>([needsLock, needsDisk, fenced])

/** Runs the requests of the section, and leaves their replies in `run`. There may be none. */
export function* runSection(run: JobRun, section: readonly AdmittedRequest[]): Steps<void> {
  const { db } = run
  const { execution, caller } = db
  const { reservation, longReplies } = caller.link
  const bytesMax = Math.min(caller.heldBytesMax, longReplies?.bytesMax ?? Number.POSITIVE_INFINITY)
  let replyBytes = 0
  for (const request of section) {
    const { workspace, hits, misses, heapBytes } = execution
    const start = workspace.savepoint()
    let reply: Reply | undefined
    execution.beginRequest()
    execution.heapBytes = heapBytes
    try {
      if (execution.isSliceOver) yield
      reply = yield* retrying(db, () => run.inSlices(request))
      execution.checkMemory()
    } catch (error) {
      if (restarts.has(error)) throw error
      reply = undefined
    }
    const bytes = reply === undefined ? 0 : sizeOfReply(reply)
    if (reply === undefined || replyBytes + bytes > bytesMax || workspace.bytes > caller.heldBytesMax) {
      execution.rollback(start)
      Object.assign(execution, { hits, misses })
      break
    }
    replyBytes += bytes
    run.finish(request, reply)
    workspace.markIndexed()
    // A swap of databases ends its batch, so that WATCH sees each swap.
    if (workspace.order !== undefined) break
  }
  if (replyBytes <= longBytes) return
  if (reservation?.reserve(replyBytes, true, reservation.isHeld) === false || longReplies?.admit(replyBytes) === false)
    throw needsRoom
}
