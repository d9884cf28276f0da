// Shards: answers the requests of a client from a sharded cluster, with the replies that a single server would give.
import type { ReplyValue } from '../../base/protocol/resp-replies.ts'
import { encodeRequest, type RequestArgument } from '../../base/protocol/resp-requests.ts'
import { forEachShard, forOneShard, indexCommands } from '../../base/protocol/shard-scopes.ts'
import {
  allSlots,
  intersectionOf,
  parseSlots,
  type Slots,
  slotsText,
  without
} from '../../base/topology/shards/slot-set.ts'
import { listOf } from '../answers.ts'
import type { Target } from '../endpoints.ts'
import { ClientError, closedBefore, invalid, isRedirect, outcomeUnknown, worstOf } from '../errors.ts'
import type { RoutedRequest, ServerGroup } from '../group.ts'
import type { Settings } from '../options.ts'
import type { WaitingArguments, WaitOptions } from '../waits.ts'
import { Directory } from './directory.ts'
import { firstKeyOf, noSlot, slotOfKey, startOfApply, touching, wordOf } from './keys.ts'
import { Limits } from './limits.ts'
import { mergedPage, shareOf } from './merged-page.ts'
import { type CallOutcome, overtaken, type Precedence, SlotQueues } from './slot-queues.ts'

type Arguments = readonly RequestArgument[]

/** The place of some work among the calls of the client. */
export interface Ordering extends Precedence {
  /** The later calls that wait for the work. */
  readonly holds: (request: RoutedRequest) => boolean
  readonly isDeletion?: boolean
}

const isForOneShard = ({ args, isRead, needsLeader }: RoutedRequest): boolean =>
  !isRead && !needsLeader && forOneShard.has(wordOf(args[0]))

const isForEachShard = ({ args }: RoutedRequest): boolean =>
  forEachShard.get(wordOf(args[0]))?.test(wordOf(args[1])) === true

const withArguments = (request: RoutedRequest, args: Arguments): RoutedRequest => ({
  ...request,
  args,
  bytes: encodeRequest(args)
})

export class Shards {
  readonly directory: Directory
  /** The shard of the server that has told the client of the shards. */
  readonly firstId: string
  readonly #settings: Settings
  readonly #queues: SlotQueues
  /** Resolves when all calls from before the client knew of the shards are adopted. */
  readonly #adopted: Promise<unknown>
  readonly #lastEarlyWrite: number
  readonly #running = new Set<Promise<unknown>>()
  #lastOrder: number
  #mayWait = true

  constructor(first: ServerGroup, firstId: string, target: Target, lastWrite: number) {
    this.#settings = first.settings
    this.firstId = firstId
    this.#lastOrder = this.#lastEarlyWrite = lastWrite
    this.directory = new Directory(first.settings, firstId, target)
    this.#queues = new SlotQueues(first.settings, this.directory)
    this.#adopted = first.retire()
    this.#queues.holdDuring(this.#adopted, 0, () => true)
    first.leader.withdraw()
  }

  get openConnections(): number {
    return this.directory.openConnections
  }

  /** The shard that gets the requests without keys. */
  get homeGroup(): ServerGroup | undefined {
    return this.directory.ownerOf(noSlot)
  }

  /** Resolves when the map is known. Otherwise it closes all connections. */
  async open(): Promise<void> {
    await this.#ready(new Limits(this.#settings, { timeoutMs: this.#settings.connectTimeoutMs })).catch(async () => {
      await this.close()
      const cause = this.directory.lastError
      throw new ClientError('UNREACHABLE', `No server has told the map of the shards. ${cause?.message ?? ''}`, {
        cause
      })
    })
  }

  async #ready(limits: Limits): Promise<void> {
    for (let tries = 0; this.directory.map === undefined; tries++) await this.#pause(limits, tries)
  }

  send(request: RoutedRequest): Promise<ReplyValue> {
    this.#lastOrder = request.order
    return this.#route(request)
  }

  #route(request: RoutedRequest): Promise<ReplyValue> {
    if (!isForOneShard(request)) return this.#spread(request) ?? this.#queues.submit(request)
    const name = wordOf(request.args[0])
    throw invalid(`${name} would cover only one shard. Use keys(), count(), clear() or changes(), which cover all.`)
  }

  /** Continues a call that was made before the client knew of the shards. */
  adopt(request: RoutedRequest, outcome: CallOutcome): Promise<ReplyValue> {
    const { error } = outcome
    if (error?.code === 'CLOSED') return this.#route(request)
    if (isForOneShard(request) || isForEachShard(request)) {
      if (error !== undefined && isRedirect(error)) return this.#route(request)
      throw error ?? outcomeUnknown('the cluster has become sharded, and only one shard has executed it')
    }
    const isPartial = error === undefined && wordOf(request.args[0]) === 'DELRANGE'
    const isRefused = error !== undefined && (error.reply === 'CROSSSLOT' || isRedirect(error))
    if (!isPartial && !isRefused) return this.#queues.submit(request, outcome)
    // Another attempt would delete what the client has written since.
    if (deletedRangesOf(request.args).length > 0 && request.order < this.#lastEarlyWrite)
      throw isPartial ? outcomeUnknown('the cluster has become sharded, and only one shard was cleared') : overtaken()
    return this.#spread(request) ?? this.#queues.submit(request, outcome)
  }

  async wait(
    argumentsFor: WaitingArguments,
    isRead: boolean,
    options: WaitOptions,
    endMs: number
  ): Promise<ReplyValue> {
    const { monotonicMs } = this.#settings.environment
    const slot = slotOfKey(firstKeyOf(argumentsFor(1)))
    for (let tries = 0; this.#mayWait; tries++) {
      let refusal: ClientError | undefined
      try {
        const waits = this.directory.ownerOf(slot)?.waits
        if (waits !== undefined)
          return await waits.run(argumentsFor, isRead, { ...options, waitMs: endMs - monotonicMs() })
      } catch (error) {
        refusal = error as ClientError
        if (!this.#isTransient(refusal)) throw error
      }
      if (monotonicMs() >= endMs) return null
      await this.directory.changed(tries, refusal)
    }
    throw closedBefore()
  }

  inOrder<Result>(
    ordering: Ordering,
    limits: Limits,
    work: () => Promise<Result>,
    order = this.#lastOrder + 0.5
  ): Promise<Result> {
    const done = this.#after(order, ordering, limits, work)
    this.#queues.holdDuring(done, order, ordering.holds, ordering.isDeletion)
    return done
  }

  /** Ends the calls that wait for an element. Other calls go on. */
  endWaits(): void {
    this.#mayWait = false
    this.directory.endWaits()
  }

  async close(): Promise<void> {
    this.endWaits()
    this.#queues.isClosing = true
    this.directory.beginClosing()
    await this.#adopted
    await Promise.allSettled([
      this.#queues.earlier(Number.POSITIVE_INFINITY, { follows: () => true }),
      ...this.#running
    ])
    await this.directory.close()
  }

  /** Returns undefined for a request that belongs to one slot, or to any shard. */
  #spread(request: RoutedRequest): Promise<ReplyValue> | undefined {
    const { args, isRead, needsLeader, order } = request
    if (needsLeader) return undefined
    const name = wordOf(args[0])
    if (name === 'MGET' || name === 'ENTRIES') return args.length > 2 ? this.#split(request, name) : undefined
    if (indexCommands.has(name)) return this.#onIndexes(request)
    const ranges = deletedRangesOf(args)
    const isPage = isRead && name === 'PAGE'
    if (ranges.length === 0 && !isPage && !isForEachShard(request)) return undefined
    const limits = new Limits(this.#settings, request.options, request.startMs)
    if (isPage)
      return this.#after(order, { follows: (earlier) => !earlier.isRead }, limits, () => this.#page(request, limits))
    if (ranges.length === 0) return this.#track(this.#changeEach(request, limits))
    const isInside = touching(ranges)
    const ordering = { follows: isInside, holds: isInside, isDeletion: true, passesDeletions: true }
    return this.inOrder(ordering, limits, () => this.#delete(request, limits), order)
  }

  /** A query follows the earlier writes and declarations. No write needs to wait for an index that is not unique. */
  #onIndexes(request: RoutedRequest): Promise<ReplyValue> {
    const limits = new Limits(this.#settings, request.options, request.startMs)
    const follows = (earlier: RoutedRequest): boolean => !earlier.isRead
    const ask = async (): Promise<ReplyValue> => {
      for (let tries = 0; ; tries++) {
        try {
          const group = this.homeGroup
          if (group !== undefined) return await group.send(request, limits.left)
        } catch (caught) {
          const error = caught as ClientError
          if (!this.#isTransient(error) && error.code !== 'NO_LEADER') throw error
          limits.obstacle = error
        }
        await this.#pause(limits, tries)
      }
    }
    if (request.isRead) return this.#after(request.order, { follows }, limits, ask)
    return this.inOrder({ follows, holds: () => false }, limits, ask, request.order)
  }

  #after<Result>(order: number, precedence: Precedence, limits: Limits, work: () => Promise<Result>): Promise<Result> {
    const earlier = this.#adopted.then(() => this.#queues.earlier(order, precedence))
    return this.#track(Promise.all([limits.within(earlier), this.#ready(limits)]).then(work))
  }

  /** Makes `close` wait for it. */
  #track<Result>(done: Promise<Result>): Promise<Result> {
    const end = (): boolean => this.#running.delete(done)
    this.#running.add(done)
    done.then(end, end)
    return done
  }

  async #split(request: RoutedRequest, name: 'MGET' | 'ENTRIES'): Promise<ReplyValue> {
    const keys = request.args.slice(1)
    const bySlot = new Map<number, number[]>()
    for (const [at, key] of keys.entries()) {
      const slot = slotOfKey(key)
      if (bySlot.get(slot)?.push(at) === undefined) bySlot.set(slot, [at])
    }
    // The reply of ENTRIES begins with the time.
    const start = name === 'ENTRIES' ? 1 : 0
    const all = new Array<ReplyValue>(start + keys.length)
    const read = async (positions: readonly number[]): Promise<void> => {
      const args = [name, ...positions.map((at) => keys[at] as RequestArgument)]
      const items = listOf(await this.#queues.submit(withArguments(request, args)))
      if (start > 0) all[0] = items[0] ?? null
      for (const [i, at] of positions.entries()) all[start + at] = items[start + i] ?? null
    }
    await Promise.all([...bySlot.values()].map(read))
    return all
  }

  async #page(request: RoutedRequest, limits: Limits): Promise<ReplyValue> {
    for (let tries = 0; ; tries++) {
      const owners = this.#ownersOf(allSlots)
      const share = withArguments(request, shareOf(request.args, Math.max(1, owners.length)))
      const replies = await Promise.all(owners.map((id) => this.#sendTo(id, share, limits)))
      const page = mergedPage(
        request.args,
        replies.filter((reply) => reply !== undefined)
      )
      if (page !== undefined) return page
      await this.#pause(limits, tries)
    }
  }

  /** Each shard names the slots that it owned at the deletion. Those that were missed are deleted at their new owner. */
  async #delete(request: RoutedRequest, limits: Limits): Promise<ReplyValue> {
    const { args } = request
    const deletion = withArguments(request, ['APPLY', 'WITHSLOTS', ...args.slice(wordOf(args[0]) === 'APPLY' ? 1 : 0)])
    let left = allSlots
    try {
      for (let tries = 0; left.length > 0; tries++) {
        if (tries > 0) await this.#pause(limits, tries).then(() => this.directory.refresh(limits.left))
        const deleteIn = async (id: string): Promise<void> => {
          const reply = await this.#sendTo(id, deletion, limits)
          if (reply !== undefined) left = without(left, parseSlots(String(reply)))
        }
        const error = worstOf(await Promise.allSettled(this.#ownersOf(left).map(deleteIn)))
        if (error !== undefined && left.length > 0) throw error
      }
    } catch (cause) {
      if (left === allSlots) throw cause
      const text = `The range was deleted, but perhaps not in the slots ${slotsText(left)}. Repeat the call.`
      throw new ClientError('OUTCOME_UNKNOWN', `${text} ${(cause as Error).message}`, { cause })
    }
    return 'OK'
  }

  /**
   * It does not wait for the replies to earlier calls, or one shard that is down would hold up the calls to all others. The
   * connection to each shard keeps the order.
   */
  async #changeEach(request: RoutedRequest, limits: Limits): Promise<ReplyValue> {
    const { directory } = this
    const done = new Map<string, ReplyValue>()
    const change = async (id: string): Promise<void> => {
      for (let tries = 0; !done.has(id) && directory.shardIds.includes(id); tries++) {
        const reply = await this.#sendTo(id, request, limits)
        if (reply === undefined) await this.#pause(limits, tries)
        else done.set(id, reply)
      }
    }
    const send = () => directory.refresh(limits.left).then(() => directory.shardIds.map(change))
    const sent = await this.inOrder({ holds: () => true, passesDeletions: true }, limits, send, request.order)
    const cause = worstOf(await Promise.allSettled(sent))
    const replies = [...done.values()]
    // After a failure, only some shards may have the user that ACL DELUSER counts.
    if (cause === undefined) return replies.find((reply) => reply !== 0) ?? replies[0] ?? null
    if (done.size === 0) throw cause
    const names = [...done.keys()]
      .map((id) => directory.shardName(id))
      .sort()
      .join(', ')
    throw new ClientError(
      'OUTCOME_UNKNOWN',
      `The change was made in ${names}, but perhaps not in all shards. ${cause.message}`,
      { cause }
    )
  }

  #ownersOf(slots: Slots): string[] {
    const ranges = this.directory.map?.ranges.filter(
      ({ first, last }) => intersectionOf([[first, last]], slots).length > 0
    )
    return [...new Set(ranges?.map(({ shardId }) => shardId))]
  }

  /** Resolves to undefined if the shard has not executed the request because the shards are changing. */
  async #sendTo(id: string, request: RoutedRequest, limits: Limits): Promise<ReplyValue | undefined> {
    try {
      return await this.directory.groupOf(id)?.send(request, limits.left)
    } catch (caught) {
      const cause = caught as ClientError
      limits.obstacle = cause
      if (this.#isTransient(cause)) return undefined
      throw this.directory.explained(id, cause)
    }
  }

  /** The directory closes the connections of a removed shard. */
  #isTransient(error: ClientError): boolean {
    return isRedirect(error) || (error.code === 'CLOSED' && !this.#queues.isClosing)
  }

  #pause(limits: Limits, tries: number): Promise<unknown> {
    limits.obstacle ??= this.directory.lastError
    return limits.within(this.directory.changed(tries))
  }
}

/** The ranges of a request that does nothing but delete them. */
function deletedRangesOf(args: Arguments): readonly Arguments[] {
  const name = wordOf(args[0])
  if (name !== 'APPLY') return name === 'DELRANGE' ? [args.slice(1)] : []
  const { ranges, key } = startOfApply(args)
  return key === undefined ? ranges : []
}
