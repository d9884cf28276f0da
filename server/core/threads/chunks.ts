// Runs chunks of reads on an I/O thread, with the fast path and the attempts of the main thread. A chunk gets its reply only
// if all its requests have read the same state, and none of them needs the disk, takes long or fails.
import { performance } from 'node:perf_hooks'
import { noop, type Source } from '../../../lib/internal/base.ts'
import { Workspace } from '../../../lib/internal/workspace.ts'
import { type Reply, sizeOf } from '../../base/protocol/reply.ts'
import type { Burst } from '../../base/protocol/resp-bursts.ts'
import { encodeResp } from '../../base/protocol/resp-encoder.ts'
import type { Caller } from '../commands/base/caller.ts'
import type { AdmittedRequest } from '../commands/base/command.ts'
import { attempt, type Outcome, sharingJobs } from '../execute/attempt.ts'
import { shortUnitsMax } from '../execute/execution.ts'
import { type Asker, answerGets, type Encoded } from '../execute/fast-path.ts'
import { Job } from '../execute/job.ts'

/** Longer replies count against the limits of the main thread. */
const replyBytesMax = 64 * 2 ** 10
/** The work of a turn. The main thread may be waiting for the end of it (input-order.ts). */
const turnUnitsMax = 2 * shortUnitsMax
const attemptLimits = { units: shortUnitsMax, bytes: Number.POSITIVE_INFINITY, share: 0 } as const

/** A chunk that is one burst of GETs. */
export class BurstChunk implements Asker {
  /** Its position among the inputs of the turn. */
  readonly position: number
  readonly burst: Burst
  readonly caller: Caller
  readonly reject: () => void = noop
  reply: Buffer | undefined
  readonly #slowMicros: number

  constructor(position: number, burst: Burst, caller: Caller, slowMicros: number) {
    this.position = position
    this.burst = burst
    this.caller = caller
    this.#slowMicros = slowMicros
  }

  answered(first: Encoded | undefined, micros = 0): void {
    if (micros >= this.#slowMicros) return
    const { burst } = this
    const count = burst.count - burst.from
    // A value of another connection may have ended the common lookup.
    const reply = first?.count === count ? first : answerGets(burst, this.caller)
    if (reply?.count === count && reply.bytes.length <= replyBytesMax) this.reply = reply.bytes as Buffer
  }
}

/** Any other chunk of reads. */
export class JobChunk {
  /** Its position among the inputs of the turn. */
  readonly position: number
  readonly job: Job
  reply: Buffer | undefined

  constructor(position: number, requests: readonly AdmittedRequest[], caller: Caller) {
    this.position = position
    this.job = new Job(requests, caller)
  }
}

/** The statistics of the callers' server count the lookups of exactly those chunks that get a reply. */
export function runChunks(chunks: readonly JobChunk[], snapshot: Source, slowMicros: number): void {
  const waiting = [...chunks]
  for (let left = turnUnitsMax; waiting.length > 0 && left > 0;) {
    const jobs = sharingJobs((distance) => waiting[distance]?.job)
    const { counts } = (jobs[0] as Job).caller.server.statistics
    const { hits, misses } = counts
    const beganMs = performance.now()
    const { outcomes, units } = attempt(jobs, new Workspace(snapshot), attemptLimits)
    const isSlow = 1_000 * (performance.now() - beganMs) >= slowMicros
    const ran = waiting.splice(0, outcomes.length)
    const repliesAt = (at: number): Reply[] => (outcomes[at] as Outcome).replies
    const isWhole = ({ job }: JobChunk, at: number): boolean => maySend(repliesAt(at), job)
    left -= units
    if (isSlow || !ran.every((chunk, at) => repliesAt(at).length === 0 || isWhole(chunk, at))) {
      // The lookups of a chunk cannot be told apart from the others, so the whole chunks run again without the rest.
      Object.assign(counts, { hits, misses })
      if (!isSlow) waiting.unshift(...ran.filter(isWhole))
      continue
    }
    for (const [at, chunk] of ran.entries())
      if (repliesAt(at).length > 0) chunk.reply = encodeResp(repliesAt(at), chunk.job.caller.version)
  }
}

const maySend = (replies: Reply[], { requests }: Job): boolean =>
  replies.length === requests.length &&
  sizeOf(replies) <= replyBytesMax &&
  replies.every(({ kind }) => kind !== 'error')
