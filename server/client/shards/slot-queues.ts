// Lanes: sends each request to the owner of its slot, and keeps the order of the calls of a slot through redirects.
//
// 1. The unanswered calls of a slot are all in one shard. Its pool repeats a write until the outcome is known, so a write that
//    comes back with a redirect was not executed.
// 2. After a redirect, the slot's calls are held until all of them are back. They are then sent again in their order.
// 3. If the shard answers a later call instead, as after an aborted move, a read is repeated. A write has overtaken the refused
//    writes, which therefore reject.
// 4. A barrier holds the later calls that it covers, and with them the rest of their slots' calls.
import type { ReplyValue } from '../../protocol/resp-replies.ts'
import { busy, ClientError, closedBefore, isRedirect } from '../errors.ts'
import type { Group, Request } from '../group.ts'
import type { Settings } from '../options.ts'
import type { Directory } from './directory.ts'
import { firstKeyOf, slotOfKey } from './keys.ts'
import { Limits } from './limits.ts'

export type Outcome = { readonly reply: ReplyValue; readonly error?: undefined } | { readonly error: ClientError }

/** What has to end before some work begins, besides the earlier barriers. */
export interface Precedence {
  /** Selects among the earlier calls. */
  readonly follows?: ((request: Request) => boolean) | undefined
  /** Leaves out the barriers of deleted ranges. */
  readonly passesDeletions?: boolean
}

interface Barrier {
  readonly order: number
  readonly covers: (request: Request) => boolean
  readonly isDeletion: boolean
  readonly lifted: Promise<unknown>
}

interface Job {
  readonly request: Request
  readonly limits: Limits
  readonly promise: Promise<ReplyValue>
  readonly settle: (outcome: Outcome) => void
  stopWatching?: () => void
}

interface Lane {
  readonly slot: number
  readonly held: Set<Job>
  /** The held writes that a shard has refused. */
  readonly refused: Set<Job>
  group: Group | undefined
  sentCount: number
  refusal: ClientError | undefined
  tries: number
  isPaused: boolean
}

/** A closing client waits for a slot only through so many pauses. */
const closingTriesMax = 8

export class Lanes {
  isClosing = false
  readonly #settings: Settings
  readonly #directory: Directory
  readonly #lanes = new Map<number, Lane>()
  readonly #jobs = new Set<Job>()
  readonly #barriers = new Set<Barrier>()
  #heldBytes = 0

  constructor(settings: Settings, directory: Directory) {
    this.#settings = settings
    this.#directory = directory
  }

  /** `outcome` is that of an attempt from before the client knew of the shards. */
  submit(request: Request, outcome?: Outcome): Promise<ReplyValue> {
    const job = this.#jobOf(request)
    const lane = this.#laneOf(slotOfKey(request.key ?? firstKeyOf(request.args)))
    const { queueBytesMax } = this.#settings
    if (outcome !== undefined) this.#judge(lane, job, outcome)
    else if (lane.held.size === 0 && this.#trySending(lane, job)) return job.promise
    else if (this.#heldBytes > 0 && this.#heldBytes + request.bytes.length > queueBytesMax)
      job.settle({ error: busy(queueBytesMax) })
    else this.#hold(lane, job)
    this.#advance(lane)
    return job.promise
  }

  /** Waits for one at a time, so that the memory of many such waits does not grow with the number of calls. */
  async earlier(order: number, { follows, passesDeletions = false }: Precedence): Promise<void> {
    for (const barrier of this.#barriers)
      if (barrier.order < order && !(passesDeletions && barrier.isDeletion)) await barrier.lifted
    if (follows === undefined) return
    for (const { request, promise } of this.#jobs)
      if (request.order < order && follows(request)) await promise.catch(() => undefined)
  }

  /** Holds the calls after `order` that `covers` selects, until the work has ended. */
  holdDuring(work: Promise<unknown>, order: number, covers: Barrier['covers'], isDeletion = false): void {
    const lift = (): boolean => this.#barriers.delete(barrier)
    const barrier: Barrier = { order, covers, isDeletion, lifted: work.then(lift, lift) }
    this.#barriers.add(barrier)
  }

  #jobOf(request: Request): Job {
    const limits = new Limits(this.#settings, request.options, request.startMs)
    let settle: Job['settle'] = () => {}
    const promise = new Promise<ReplyValue>((resolve, reject) => {
      settle = (outcome) => {
        this.#jobs.delete(job)
        if (outcome.error === undefined) resolve(outcome.reply)
        else reject(outcome.error.reply === 'CROSSSLOT' ? crossSlot(outcome.error) : outcome.error)
      }
    })
    const job: Job = { request, limits, promise, settle }
    this.#jobs.add(job)
    return job
  }

  #laneOf(slot: number): Lane {
    let lane = this.#lanes.get(slot)
    if (lane === undefined) {
      const [held, refused] = [new Set<Job>(), new Set<Job>()]
      lane = { slot, held, refused, group: undefined, sentCount: 0, refusal: undefined, tries: 0, isPaused: false }
      this.#lanes.set(slot, lane)
    }
    return lane
  }

  #barrierOf({ request }: Job): Barrier | undefined {
    for (const barrier of this.#barriers) if (barrier.order < request.order && barrier.covers(request)) return barrier
    return undefined
  }

  #trySending(lane: Lane, job: Job): boolean {
    const group = this.#directory.ownerOf(lane.slot)
    if (group === undefined || (lane.sentCount > 0 && group !== lane.group) || this.#barrierOf(job)) return false
    this.#release(lane, job)
    lane.group = group
    lane.sentCount++
    const end = (outcome: Outcome): void => {
      lane.sentCount--
      this.#judge(lane, job, outcome)
      this.#advance(lane)
    }
    group.send(job.request, job.limits.left).then(
      (reply) => end({ reply }),
      (error: ClientError) => end({ error })
    )
    return true
  }

  #judge(lane: Lane, job: Job, outcome: Outcome): void {
    const { error } = outcome
    const { isRead, key, order } = job.request
    const isRepeatable = isRead || key !== undefined
    if (error !== undefined && (isRedirect(error) || (error.code === 'CLOSED' && !this.isClosing))) {
      // The server knows better where a command has its keys.
      const named = error.reply === 'MOVED' ? Number.parseInt(error.message, 10) : Number.NaN
      const next = named >= 0 ? this.#laneOf(named) : lane
      job.limits.obstacle = next.refusal = error
      if (!isRepeatable) next.refused.add(job)
      this.#hold(next, job)
      if (next !== lane) this.#advance(next)
      return
    }
    lane.tries = 0
    const passed = [...lane.refused].filter(({ request }) => request.order < order)
    if (isRepeatable && passed.length > 0) {
      this.#hold(lane, job)
      return
    }
    if (error === undefined || ['OUTCOME_UNKNOWN', 'REPLY_LOST', 'REFUSED'].includes(error.code))
      for (const earlier of passed) this.#drop(lane, earlier, overtaken())
    job.settle(outcome)
  }

  #hold(lane: Lane, job: Job): void {
    lane.held.add(job)
    this.#heldBytes += job.request.bytes.length
    job.stopWatching = job.limits.watch((error) => this.#drop(lane, job, error))
  }

  #release(lane: Lane, job: Job): void {
    if (!lane.held.delete(job)) return
    lane.refused.delete(job)
    this.#heldBytes -= job.request.bytes.length
    job.stopWatching?.()
  }

  #drop(lane: Lane, job: Job, error: ClientError): void {
    this.#release(lane, job)
    job.settle({ error })
  }

  #advance(lane: Lane): void {
    if (lane.sentCount > 0 || lane.isPaused) return
    if (this.isClosing && lane.tries > closingTriesMax)
      for (const job of lane.held) this.#drop(lane, job, closedBefore())
    if (lane.held.size === 0) {
      this.#lanes.delete(lane.slot)
      return
    }
    const { refusal } = lane
    lane.refusal = undefined
    const jobs = [...lane.held].sort((a, b) => a.request.order - b.request.order)
    if (refusal === undefined || this.#directory.ownerOf(lane.slot) !== lane.group)
      for (const job of jobs) if (!this.#trySending(lane, job)) break
    if (lane.sentCount > 0) return
    lane.isPaused = true
    for (const { limits } of jobs) limits.obstacle ??= this.#directory.lastError
    void (this.#barrierOf(jobs[0] as Job)?.lifted ?? this.#directory.changed(lane.tries++, refusal)).then(() => {
      lane.isPaused = false
      this.#advance(lane)
    })
  }
}

export const overtaken = (): ClientError =>
  new ClientError(
    'REFUSED',
    'The shards changed, and a later write of this client was executed before this one could be. Nothing was written.',
    { reply: 'TRYAGAIN' }
  )

const crossSlot = (cause: ClientError): ClientError =>
  new ClientError(
    'REFUSED',
    `In a sharded cluster, the keys of one atomic call must be in one slot. Give them the same hash tag, as in {user:1}:name and {user:1}:mail, and delete ranges in calls of their own. The server said: ${cause.message}`,
    { cause, reply: 'CROSSSLOT' }
  )
