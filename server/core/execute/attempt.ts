// Attempt: takes the requests of several jobs through three stages: it fetches their keys, runs their commands, and derives
// the entries of indexes. It does so synchronously and on one workspace. No other code runs meanwhile, so each request is atomic.
//
// 1. Collections stay open from one request to the next, and their saves are postponed (open-collections.ts). So the
//    requests share a savepoint, which is moved only where nothing is postponed or after all is saved.
// 2. If a request throws, the workspace is rolled back, and the requests since the savepoint run again. The job ends
//    before that request. If it is the first one, the job has a failure, and job.ts decides what follows.
// 3. The savepoint is then moved past the repeated requests. So the time stays linear, however many requests fail.
// 4. The requests of a pipeline that read and write one key are an atomic section (atomic-sections.ts). A job ends before a
//    section rather than within it. If its first section needs the disk, the job loads the data and runs again. If it
//    takes too long, it usually runs in slices (long-sections.ts). Otherwise, or after an error, it is divided and not atomic.
//
// For example, two HSETs change one hash in memory, and then a third request needs the disk. The rollback discards both
// changes, because the hash was not saved between them. So both HSETs run again, the hash is saved, and the job ends with
// two replies.

import { assert, CacheMiss, sliceUnits } from '../../../lib/internal/base.ts'
import type { Savepoint, Workspace } from '../../../lib/internal/workspace.ts'
import type { AdmittedRequest } from '../commands/base/command.ts'
import { isSteps } from '../commands/base/keyspace.ts'
import { longSection, needsOwnSaves, needsRoom, tooLong } from '../store/signals.ts'
import type { DecidingLimits } from '../store/store.ts'
import { errorReplyTo, isRefusedByIndex } from './errors.ts'
import { Execution, isShortMiss, type Runner, shortUnitsMax } from './execution.ts'
import { declaredBy, type Fetched, fetchAll, fetchedMax, fetchedMin, nothingFetched } from './fetch.ts'
import { JobRun } from './job-run.ts'

export const oneSlice: DecidingLimits = { units: 0, bytes: 0, share: 0 }

/** The writes of an attempt are stored atomically, so its size is limited. */
const sharedMax = { jobs: 256, bytes: 256 * 2 ** 10 } as const

/** The first job, and those after it that can run in the same attempt. `jobAt` counts from 0. */
export function sharingJobs<Job extends Runner>(jobAt: (index: number) => Job | undefined): Job[] {
  const first = jobAt(0) as Job
  const jobs = [first]
  if (!first.isShareable) return jobs
  // Open collections are used without a further check of the user's rights.
  const { server, access } = first.caller
  for (let job = jobAt(1), { bytes } = first; job?.isShareable === true; job = jobAt(jobs.length)) {
    bytes += job.bytes
    if (job.caller.server !== server || job.caller.access !== access || bytes > sharedMax.bytes) break
    if (jobs.push(job) === sharedMax.jobs) break
  }
  return jobs
}

/** What has become of a job. */
export type Outcome = Pick<JobRun, 'replies' | 'failure' | 'units' | 'isSpent' | 'leavesWaiters'>

export interface Attempted {
  /** One for each of the first jobs, at least one. Each has replies or a failure. */
  readonly outcomes: readonly Outcome[]
  readonly units: number
}

/** Never throws. `onRun` follows each pass over a job. */
export function attempt(
  jobs: readonly Runner[],
  workspace: Workspace,
  limits: DecidingLimits,
  onRun?: (run: JobRun) => void
): Attempted {
  const start = workspace.savepoint()
  try {
    return new Attempt(jobs, workspace, limits, start).run(onRun)
  } catch (obstacle) {
    workspace.rollback(start)
    return failedWith(obstacle)
  }
}

/** The first job has failed, and the others have not run. */
export const failedWith = (obstacle: unknown): Attempted => ({
  outcomes: [{ replies: [], failure: { obstacle }, units: 0, isSpent: false, leavesWaiters: false }],
  units: 1
})

/** A savepoint that lies in the job at `at`, after `count` of its requests, and the lookups up to there. */
interface Saved {
  readonly savepoint: Savepoint
  readonly at: number
  readonly count: number
  readonly hits: number
  readonly misses: number
}

class Attempt {
  /** The work that it has done, also that which was rolled back. */
  #units = 0
  readonly #runs: JobRun[]
  readonly #execution: Execution
  readonly #limits: DecidingLimits
  /** A program that shares the database has an index by function, which can refuse a whole batch. So one request runs. */
  readonly #isAlone: boolean
  /** The position of the running job. */
  #at = 0
  /** The savepoints to which it may return, in their order. Only an atomic section needs another than the last. */
  #saves: Saved[]
  /** The position of the last job in which a request has thrown. */
  #failedAt = -1

  constructor(jobs: readonly Runner[], workspace: Workspace, limits: DecidingLimits, start: Savepoint) {
    const { first, caller } = jobs[0] as Runner
    const execution = new Execution(jobs[0] as Runner, workspace, 'short')
    const isAlone = first.kind === 'write' && caller.server.store.library?.hasIndexesByFunction === true
    this.#runs = (isAlone ? jobs.slice(0, 1) : jobs).map(
      (job) => new JobRun(job, execution, isAlone ? 1 : job.requests.length)
    )
    this.#execution = execution
    this.#limits = limits
    this.#isAlone = isAlone
    this.#saves = [{ savepoint: start, at: 0, count: 0, hits: 0, misses: 0 }]
  }

  run(onRun?: (run: JobRun) => void): Attempted {
    const runs = this.#runs
    const { savepoint: start } = this.#saves[0] as Saved
    for (let isSaved = false; !isSaved;) {
      try {
        for (; this.#at < runs.length; this.#at++) {
          const run = runs[this.#at] as JobRun
          this.#runJob(run)
          onRun?.(run)
          if (this.#at === this.#failedAt) this.#save()
          if (this.#endsAfter(run)) runs.length = this.#at + 1
        }
        this.#at--
        this.#save()
        isSaved = true
      } catch (obstacle) {
        this.#rollBack(obstacle)
      }
    }
    this.#execution.countLookups()
    // A job of a client session has its attempt to itself.
    const first = runs[0] as JobRun
    try {
      first.saveSession()
    } catch (obstacle) {
      this.#execution.rollback(start)
      first.failure = { obstacle }
    }
    return { outcomes: runs, units: this.#units }
  }

  #runJob(run: JobRun): void {
    const execution = this.#execution
    const { job, replies } = run
    // A job begins further requests until it has done its share of the work, but at least one slice and at most three.
    const unitsMax = Math.max(sliceUnits, Math.min(this.#limits.share, shortUnitsMax - sliceUnits)) - run.units
    const derives = run.savesEachRequest || run.mayWakeWaiters || this.#isAlone
    execution.beginJob(job, replies.length === 0)
    while (replies.length < run.requestsMax) {
      const at = replies.length
      const request = job.requests[at] as AdmittedRequest
      // A transaction has a savepoint of its own.
      if (request.transaction !== undefined && execution.open.hasPostponed) this.#save()
      execution.beginRequest(run.fetched[at] ?? this.#fetch(), at < run.furthest)
      const outcome = run.begin(request)
      const reply = isSteps(outcome) ? execution.finish(outcome) : outcome
      const indexing = execution.endCommand()
      if (indexing !== undefined) execution.finish(indexing)
      run.finish(request, reply)
      if (derives) this.#derive(run)
      // A command that is not fast may have effects outside of the workspace, such as a cursor, and is costly to repeat.
      const isRepeatable = request.command.isFast && !execution.hasIndexes && execution.mayPostpone !== false
      if (!isRepeatable && !execution.open.hasPostponed) this.#save()
      run.isSpent = execution.totalUnits >= unitsMax && replies.length >= run.furthest && this.#mayEnd(run)
      // A swap of databases ends its batch, so that WATCH sees each swap.
      if (run.isSpent || run.leavesWaiters || execution.workspace.order !== undefined) run.requestsMax = replies.length
    }
    this.#count(run)
  }

  /**
   * Whether a job that has done its share of the work ends. Within an atomic section it goes on, up to the limit of a short
   * attempt. It then throws `tooLong`, which moves the section into the next job, or into slices if it began this one.
   */
  #mayEnd(run: JobRun): boolean {
    const { length } = run.replies
    const start = length === run.requestsMax ? length : this.#startOfSection(run, length)
    if (start === length) return true
    if (run.units + this.#execution.totalUnits < shortUnitsMax) return false
    if (start > 0 || run.job.staysWhole === true) throw tooLong
    return true
  }

  /** The first request of the atomic section that has this one. It is the request itself if the attempt cannot return there. */
  #startOfSection({ job }: JobRun, position: number): number {
    const start = position === 0 ? 0 : (job.sections?.startOf(position) ?? position)
    const { at, count } = this.#saves[0] as Saved
    return at < this.#at || count <= start ? start : position
  }

  /** Fetches for the next request and those that follow it, also in later jobs. Returns the result for the next one. */
  #fetch(): Fetched {
    const runs = this.#runs
    const { job, fetched, replies } = runs[this.#at] as JobRun
    if (runs.length === 1 && job.requests.length < fetchedMin) return nothingFetched
    const all = new Array<Fetched>(fetchedMax)
    let count = 0
    for (let at = this.#at, left = fetchedMax; left > 0 && at < runs.length; at++) {
      const run = runs[at] as JobRun
      if (run.job.database !== job.database) break
      for (let next = at === this.#at ? replies.length : 0; left > 0 && next < run.requestsMax; next++, left--) {
        const one = declaredBy(run.job.requests[next] as AdmittedRequest, job.database)
        run.fetched[next] = one
        if (one !== nothingFetched) all[count++] = one
      }
    }
    all.length = count
    fetchAll(all, this.#execution.workspace)
    return fetched[replies.length] as Fetched
  }

  /** Lets the clients that the last request has woken run on the same workspace, before the next request. */
  #derive(run: JobRun): void {
    const execution = this.#execution
    const { workspace } = execution
    const { waits } = run.job.caller.server
    const endsBatch = this.#isAlone || workspace.order !== undefined
    if (run.mayWakeWaiters && !run.db.isWaiting && (endsBatch || waits.wakeAfter(workspace, execution.firstWrite))) {
      // They may change any key.
      execution.open.closeAll()
      const units = endsBatch ? undefined : waits.serveOn(workspace)
      execution.spend(units ?? 0)
      run.leavesWaiters = units === undefined
      this.#save()
      // Their requests cannot be undone.
      this.#saves = this.#saves.slice(-1)
    } else if (run.savesEachRequest) this.#save()
  }

  #endsAfter({ leavesWaiters }: JobRun): boolean {
    const { workspace } = this.#execution
    if (leavesWaiters || workspace.order !== undefined || workspace.bytes >= this.#limits.bytes) return true
    // Work that was rolled back must not keep the attempt from getting past the failure.
    return this.#units >= this.#limits.units && this.#at >= this.#failedAt
  }

  /** Moves the savepoint behind the requests that have run. Throws `needsOwnSaves` if a collection cannot be saved. */
  #save(): void {
    const execution = this.#execution
    execution.open.saveAll()
    // With indexes, hashes were saved after each request, so these saves need no update of an index.
    execution.workspace.markIndexed()
    const { workspace, hits, misses } = execution
    const count = (this.#runs[this.#at] as JobRun).replies.length
    this.#saves.push({ savepoint: workspace.savepoint(), at: this.#at, count, hits, misses })
  }

  /** Drops the savepoints behind this many requests of the running job, and returns the last one. */
  #savedBefore(count: number): Saved {
    const saves = this.#saves
    saves.length = 1 + saves.findLastIndex((saved) => saved.at < this.#at || saved.count <= count)
    return saves.at(-1) as Saved
  }

  /** Whether the job's first section has exceeded the work or the memory of an attempt, and can run in slices. */
  #isLongSection(obstacle: unknown, run: JobRun): boolean {
    const failed = run.replies.length
    const isLong =
      obstacle === tooLong ||
      (obstacle === needsRoom && failed > 0) ||
      (obstacle instanceof CacheMiss && !isShortMiss(obstacle))
    if (!isLong || failed === run.requestsMax || this.#isAlone || this.#startOfSection(run, failed) > 0) return false
    // The section would end before a script that is long by itself.
    return run.job.staysWhole === true && !(failed === 0 && run.job.first.command.flags.includes('script'))
  }

  #rollBack(thrown: unknown): void {
    const execution = this.#execution
    const runs = this.#runs
    const run = runs[this.#at] as JobRun
    const obstacle = this.#isLongSection(thrown, run) ? longSection : thrown
    const failed = run.replies.length
    const end = this.#endFor(obstacle, run)
    const saved = this.#savedBefore(end)
    this.#count(run)
    let repeated = 0
    for (let at = saved.at; at <= this.#at; at++) {
      const { replies } = runs[at] as JobRun
      const kept = at === saved.at ? saved.count : 0
      repeated += replies.length - kept
      replies.length = kept
    }
    execution.rollback(saved.savepoint)
    execution.hits = saved.hits
    execution.misses = saved.misses
    if (obstacle === needsOwnSaves || (isRefusedByIndex(obstacle) && repeated > 0)) {
      // From here on, the savepoint follows each request.
      assert(execution.mayPostpone !== false, 'a request has failed behind others that are not saved')
      execution.mayPostpone = false
    } else if (isRefusedByIndex(obstacle)) {
      // The refusal depends on what the request has read, so it is a reply like any other.
      run.refusal = errorReplyTo(run.job.requests[failed] as AdmittedRequest, obstacle, run.job.caller)
    } else if (run.requestsMax === 0) throw obstacle
    else {
      // If a save has thrown, no request was running. The job still loses one, so that the attempt comes to an end.
      run.requestsMax = Math.min(end, run.requestsMax - 1)
      if (run.requestsMax === 0) run.failure = { obstacle }
    }
    this.#failedAt = Math.max(this.#failedAt, this.#at)
    this.#at = saved.at
  }

  /** The number of requests that the job keeps if its next one has thrown. */
  #endFor(obstacle: unknown, run: JobRun): number {
    const failed = run.replies.length
    if (obstacle === needsOwnSaves || isRefusedByIndex(obstacle) || failed === run.requestsMax) return failed
    if (obstacle === longSection) return 0
    const start = this.#startOfSection(run, failed)
    return start > 0 || isShortMiss(obstacle) ? start : failed
  }

  #count(run: JobRun): void {
    const units = this.#execution.takeUnits()
    run.units += units
    this.#units += units + run.replies.length
  }
}
