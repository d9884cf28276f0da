// Sources: the leader's choice of the member that sends a snapshot. Each member writes tables of its own, so a transfer
// can only be continued by a member that has the tables of the receiver. The members are asked for these, and so the
// choice is the same after any restart or election.
import { type Fields, fieldsOf, isCount } from '../../../lib/internal/base.ts'
import { countOf } from '../../base/peers/calls.ts'
import type { NodeId } from '../raft/types.ts'
import type { SnapshotContext } from './context.ts'
import type { Order } from './sender.ts'

/** For how long a source may fail or be absent before another member starts from the beginning. */
const patienceMs = 10_000
/** One attempt may take longer than that before its first new byte, so a source also gets this many. */
const attemptsMin = 5

interface Attempts {
  /** The time of the first attempt since the receiver has last got further. */
  sinceMs: number
  count: number
  stagedBytes: unknown
  source?: NodeId
  /** The sources that have used up the patience. */
  readonly failed: Set<NodeId>
}

export class Sources {
  readonly #context: SnapshotContext
  readonly #attempts = new Map<NodeId, Attempts>()

  constructor(context: SnapshotContext) {
    this.#context = context
  }

  /** Returns the source and its order. Rejects if the receiver is not ready, or if it is better to wait. */
  async choose(asked: Order): Promise<{ readonly source: NodeId; readonly order: Order }> {
    const { calls, store } = this.#context
    const { to, resumedIndex } = asked
    // That answer arrives before the one to the call.
    store.time.ask(to)
    const holdings = await calls.call(to, 'snapshot.source').catch((error: unknown) => {
      this.forget(to)
      throw error
    })
    // The entries that the receiver has fetched may bridge the gap between an older snapshot and the log.
    const { spooled } = holdings
    const { first, last } = fieldsOf(spooled)
    const bridges = isCount(first) && isCount(last) && last >= resumedIndex
    const order = bridges ? { ...asked, resumedIndex: Math.min(resumedIndex, first - 1) } : asked
    return { source: await this.#sourceFor(order, holdings), order }
  }

  async #sourceFor(order: Order, holdings: Fields): Promise<NodeId> {
    const { store, clock } = this.#context
    const { to, leader, index } = order
    const attempts = this.#attemptsAt(to, holdings)
    const candidates = store.raftStatus.progress.filter(
      ({ id, state }) => id !== to && state !== 'snapshot' && (id === leader || !attempts.failed.has(id))
    )
    const shares = await Promise.all(candidates.map(({ id }) => this.#shareOf(id, order, holdings)))
    const best = Math.max(0, ...shares.map((bytes) => bytes ?? 0))
    const mayReturn = best === 0 && shares.includes(undefined) && Number(attempts.stagedBytes) > 0
    if (mayReturn && clock.monotonicMs() - attempts.sinceMs < patienceMs)
      throw new Error('The member that has sent a part of the snapshot does not answer.')
    // A follower with tables in common is worth waiting for. Among equals, a follower spares the leader the work, unless it
    // is farther from the receiver.
    const { roundTrips } = store.time
    const [follower] = candidates
      .filter(({ id }, at) => id !== leader && (shares[at] ?? 0) === best)
      .filter(
        ({ id, state, match }) => best > 0 || (state === 'replicate' && match >= index && !roundTrips.isFarther(id, to))
      )
      .sort((a, b) => b.match - a.match)
    attempts.count++
    attempts.source = follower?.id ?? leader
    return attempts.source
  }

  /** The receiver has its snapshot, or the next attempts have no bearing on the earlier ones. */
  forget(to: NodeId): void {
    this.#attempts.delete(to)
  }

  #attemptsAt(to: NodeId, { stagedBytes }: Fields): Attempts {
    const nowMs = this.#context.clock.monotonicMs()
    const attempts = this.#attempts.get(to) ?? { sinceMs: nowMs, count: 0, stagedBytes, failed: new Set() }
    this.#attempts.set(to, attempts)
    if (stagedBytes !== attempts.stagedBytes) Object.assign(attempts, { sinceMs: nowMs, count: 0, stagedBytes })
    else if (attempts.source !== undefined && attempts.count >= attemptsMin && nowMs - attempts.sinceMs >= patienceMs) {
      // If the leader fails too, all followers get another turn.
      if (attempts.source === this.#context.member.identity.memberId) attempts.failed.clear()
      else attempts.failed.add(attempts.source)
      Object.assign(attempts, { sinceMs: nowMs, count: 0 })
    }
    return attempts
  }

  /** The bytes that a member need not send; undefined if it does not tell. */
  async #shareOf(id: NodeId, { to, resumedIndex }: Order, { source, tables }: Fields): Promise<number | undefined> {
    if (!Array.isArray(tables) || tables.length === 0) return 0
    try {
      const { bytes } = await this.#context.calls.call(id, 'snapshot.share', { to, resumedIndex, tables })
      return countOf(bytes)
    } catch {
      return id === source ? Number.MAX_SAFE_INTEGER : undefined
    }
  }
}
