// Read batches: the jobs that read in one turn, or wait for the same read barrier, run together on the latest state.
//
// A *read barrier* is the wait of a cluster member until it has applied all writes that were committed before the read
// arrived. For example, 50 clients of a follower send an HGET at the same time. They share one barrier, and then one
// attempt (attempt.ts), which looks up their keys together.

import { performance } from 'node:perf_hooks'
import { Workspace } from '../../../lib/internal/workspace.ts'
import type { Reads } from '../store/store.ts'
import { type Attempted, attempt, failedWith, type Outcome, sharingJobs } from './attempt.ts'
import { type Runner, shortUnitsMax } from './execution.ts'
import { type Barrier, type Gathered, Gathering } from './gathering.ts'
import type { JobRun } from './job-run.ts'

export interface ReadJob extends Runner {
  /** Whether the server has memory for the replies with long values. */
  readonly hasRoom: boolean
  /** The time that its requests have taken in read batches, without that of other jobs. */
  ranMs: number
}

interface Reading extends Gathered {
  readonly job: ReadJob
  readonly resolve: (outcome: Outcome) => void
}

const batches = new Gathering(runBatch)

/** Rejects only if the barrier does. */
export const readInBatch = (job: ReadJob, barrier: Barrier): Promise<Outcome> =>
  new Promise((resolve, reject) => batches.add({ job, resolve, reject }, job.caller.reads, barrier))

/** Runs a job at once. A read barrier has to have passed. */
export const readAlone = (job: ReadJob): Outcome => read([job], job.caller.reads, 0).outcomes[0] as Outcome

/** After a few milliseconds of work, the other jobs wait for the next turn. That also bounds the memory of the replies. */
function runBatch(all: readonly Reading[], reads: Reads, from = 0): void {
  let at = from
  for (let left = shortUnitsMax; at < all.length && left > 0;) {
    const jobs = sharingJobs((distance) => all[at + distance]?.job)
    let sinceMs = performance.now()
    const { outcomes, units } = read(jobs, reads, left, ({ job }) => {
      const nowMs = performance.now()
      ;(job as ReadJob).ranMs += nowMs - sinceMs
      sinceMs = nowMs
    })
    for (const outcome of outcomes) all[at++]?.resolve(outcome)
    left -= units + attemptUnits
  }
  if (at < all.length) setImmediate(runBatch, all, reads, at)
}

/** The work of an attempt besides that of its requests. */
const attemptUnits = 3

function read(jobs: readonly ReadJob[], reads: Reads, units: number, onRun?: (run: JobRun) => void): Attempted {
  try {
    const workspace = new Workspace(reads.latest(!(jobs[0] as ReadJob).hasRoom))
    const attempted = attempt(jobs, workspace, { units, bytes: Number.POSITIVE_INFINITY, share: 0 }, onRun)
    workspace.written()
    return attempted
  } catch (obstacle) {
    return failedWith(obstacle)
  }
}
