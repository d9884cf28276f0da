// SlotQueues: sends each request to the owner of its slot, and keeps the order of the calls of a slot through
// redirects.
//
// 1. The unanswered calls of a slot are all in one shard. Its pool repeats a write until the outcome is known, so a
//    write that comes back with a redirect was not executed.
// 2. After a redirect, the slot's calls are held until all of them are back. They are then sent again in their order.
// 3. If the shard answers a later call instead, as after an aborted move, a read is repeated. A write has overtaken the
//    refused writes, which therefore reject.
// 4. A barrier holds the later calls that it covers, and with them the rest of their slots' calls.
import { redirectIn, wasNotExecuted, wasScriptNotExecuted } from '../../base/protocol/not-executed.ts'
import type { ReplyValue } from '../../base/protocol/resp-replies.ts'
import { busy, ClientError, closedBefore, isRedirect } from '../errors.ts'
import type { RoutedRequest, ServerGroup } from '../group.ts'
import type { Settings } from '../options.ts'
import type { Directory } from './directory.ts'
import { firstKeyOf, slotOfKey, wordOf } from './keys.ts'
import { Limits } from './limits.ts'

export type CallOutcome = { readonly reply: ReplyValue; readonly error?: undefined } | { readonly error: ClientError }

/** What has to end before some work begins, besides the earlier barriers. */
export interface Precedence {
  /** Selects among the earlier calls. */
  readonly follows?: ((request: RoutedRequest) => boolean) | undefined
  /** Leaves out the barriers of deleted ranges. */
  readonly passesDeletions?: boolean
}

interface Barrier {
  readonly order: number
  readonly covers: (request: RoutedRequest) => boolean
  readonly isDeletion: boolean
  readonly lifted: Promise<unknown>
}

interface Job {
  readonly request: RoutedRequest
  readonly limits: Limits
  readonly promise: Promise<ReplyValue>
  readonly settle: (outcome: CallOutcome) => void
  stopWatching?: () => void
  /** Since when it has been refused. Only with `refusalsMs`. */
  refusedMs?: number
}

interface SlotQueue {
  readonly slot: number
  held: Set<Job>
  /** The held writes that a shard has refused. */
  refused: Set<Job>
  group: ServerGroup | undefined
  sentCount: number
  refusal: ClientError | undefined
  tries: number
  isPaused: boolean
}

/** Most queues never hold a job, so they share this set, which stays empty. */
const noJobs = new Set<Job>()
const including = (jobs: Set<Job>, job: Job): Set<Job> => (jobs === noJobs ? new Set<Job>() : jobs).add(job)

/** A closing client waits for a slot only through this many pauses. */
const closingTriesMax = 8

export class SlotQueues {
  isClosing = false
  readonly #settings: Settings
  readonly #directory: Directory
  readonly #queues = new Map<number, SlotQueue>()
  readonly #jobs = new Set<Job>()
  readonly #barriers = new Set<Barrier>()
  #heldBytes = 0

  constructor(settings: Settings, directory: Directory) {
    this.#settings = settings
    this.#directory = directory
  }

  /** `outcome` is that of an attempt from before the client knew of the shards. */
  submit(request: RoutedRequest, outcome?: CallOutcome): Promise<ReplyValue> {
    const job = this.#jobOf(request)
    const queue = this.#queueOf(slotOfKey(request.key ?? firstKeyOf(request.args)))
    const { queueBytesMax } = this.#settings
    if (outcome !== undefined) this.#judge(queue, job, outcome)
    else if (queue.held.size === 0 && this.#trySending(queue, job)) return job.promise
    else if (this.#heldBytes > 0 && this.#heldBytes + request.bytes.length > queueBytesMax)
      job.settle({ error: busy(queueBytesMax) })
    else this.#hold(queue, job)
    this.#advance(queue)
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

  #jobOf(request: RoutedRequest): Job {
    const limits = new Limits(this.#settings, request.options, request.startMs)
    const { promise, resolve, reject } = Promise.withResolvers<ReplyValue>()
    const settle: Job['settle'] = (outcome) => {
      this.#jobs.delete(job)
      if (outcome.error === undefined) resolve(outcome.reply)
      else reject(outcome.error.reply === 'CROSSSLOT' ? crossSlot(outcome.error) : outcome.error)
    }
    const job: Job = { request, limits, promise, settle }
    this.#jobs.add(job)
    return job
  }

  #queueOf(slot: number): SlotQueue {
    let queue = this.#queues.get(slot)
    if (queue === undefined) {
      queue = {
        slot,
        held: noJobs,
        refused: noJobs,
        group: undefined,
        sentCount: 0,
        refusal: undefined,
        tries: 0,
        isPaused: false
      }
      this.#queues.set(slot, queue)
    }
    return queue
  }

  #barrierOf({ request }: Job): Barrier | undefined {
    for (const barrier of this.#barriers) if (barrier.order < request.order && barrier.covers(request)) return barrier
    return undefined
  }

  #trySending(queue: SlotQueue, job: Job): boolean {
    const group = this.#directory.ownerOf(queue.slot)
    if (group === undefined || (queue.sentCount > 0 && group !== queue.group) || this.#barrierOf(job)) return false
    this.#release(queue, job)
    queue.group = group
    queue.sentCount++
    const end = (outcome: CallOutcome): void => {
      queue.sentCount--
      this.#judge(queue, job, outcome)
      this.#advance(queue)
    }
    group.send(job.request, job.limits.left).then(
      (reply) => end({ reply }),
      (error: ClientError) => end({ error })
    )
    return true
  }

  #judge(queue: SlotQueue, job: Job, outcome: CallOutcome): void {
    const { error } = outcome
    const { isRead, key, order } = job.request
    const isRepeatable = isRead || key !== undefined
    const isOwnError = error !== undefined && isRedirect(error) && isErrorOfScript(job.request, error)
    if (error !== undefined && !isOwnError && this.#isSentAgain(job, error)) {
      // The server knows better where a command has its keys.
      const named = redirectIn(error.reply, error.message)?.slot
      const next = named === undefined ? queue : this.#queueOf(named)
      job.limits.obstacle = next.refusal = error
      if (!isRepeatable) next.refused = including(next.refused, job)
      this.#hold(next, job)
      if (next !== queue) this.#advance(next)
      return
    }
    queue.tries = 0
    const passed = [...queue.refused].filter(({ request }) => request.order < order)
    if (isRepeatable && passed.length > 0) {
      this.#hold(queue, job)
      return
    }
    if (error === undefined || isOwnError || ['OUTCOME_UNKNOWN', 'REPLY_LOST', 'REFUSED'].includes(error.code))
      for (const earlier of passed) this.#drop(queue, earlier, overtaken())
    job.settle(outcome)
  }

  #isSentAgain(job: Job, error: ClientError): boolean {
    const { refusalsMs, environment } = this.#settings
    if (error.code === 'CLOSED') return !this.isClosing
    if (refusalsMs === undefined) return isRedirect(error)
    const nowMs = environment.monotonicMs()
    // A pool passes on a redirect at once, but other refusals only after its own attempts.
    job.refusedMs ??= isRedirect(error) ? nowMs : job.request.startMs
    return wasNotExecuted(error.reply ?? '') && nowMs - job.refusedMs < refusalsMs
  }

  #hold(queue: SlotQueue, job: Job): void {
    queue.held = including(queue.held, job)
    this.#heldBytes += job.request.bytes.length
    job.stopWatching = job.limits.watch((error) => this.#drop(queue, job, error))
  }

  #release(queue: SlotQueue, job: Job): void {
    if (!queue.held.delete(job)) return
    queue.refused.delete(job)
    this.#heldBytes -= job.request.bytes.length
    job.stopWatching?.()
  }

  #drop(queue: SlotQueue, job: Job, error: ClientError): void {
    this.#release(queue, job)
    job.settle({ error })
  }

  #advance(queue: SlotQueue): void {
    if (queue.sentCount > 0 || queue.isPaused) return
    if (this.isClosing && queue.tries > closingTriesMax)
      for (const job of queue.held) this.#drop(queue, job, closedBefore())
    if (queue.held.size === 0) {
      this.#queues.delete(queue.slot)
      return
    }
    const { refusal } = queue
    queue.refusal = undefined
    const jobs = [...queue.held].sort((a, b) => a.request.order - b.request.order)
    if (refusal === undefined || this.#directory.ownerOf(queue.slot) !== queue.group)
      for (const job of jobs) if (!this.#trySending(queue, job)) break
    if (queue.sentCount > 0) return
    queue.isPaused = true
    for (const { limits } of jobs) limits.obstacle ??= this.#directory.lastError
    void (this.#barrierOf(jobs[0] as Job)?.lifted ?? this.#directory.changed(queue.tries++, refusal)).then(() => {
      queue.isPaused = false
      this.#advance(queue)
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

/** Whether a script has returned this redirect itself, so that it may have written. */
const isErrorOfScript = ({ args }: RoutedRequest, { reply = '', message }: ClientError): boolean =>
  /^(EVAL|EVALSHA|FCALL)(_RO)?$/.test(wordOf(args[0])) && !wasScriptNotExecuted(reply, message)
