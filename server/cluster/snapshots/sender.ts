// Sender: sends the tables of this member to another one, by order of the leader, which may be this member. After a
// failure it keeps the same tables for a while, so that the next attempt has only their rest to send. If the
// tables had to give way to writes, the next attempt takes the newest ones, and the receiver keeps those that both have.

import { type Fields, messageOf, sleep } from '../../../lib/internal/base.ts'
import { CopyAttempts } from '../../../lib/internal/member.ts'
import { countOf } from '../../base/peers/calls.ts'
import type { LogIndex, Membership, NodeId, Term } from '../raft/types.ts'
import { TransportFault } from '../transport/fault.ts'
import { resumableMs, type SnapshotContext, transfersMax } from './context.ts'
import { Outgoing } from './outgoing.ts'
import { offerOf } from './staging.ts'
import { offsetsOf, type Preamble } from './stream.ts'

export interface Order {
  readonly to: NodeId
  readonly leader: NodeId
  readonly term: Term
  /** A new snapshot must contain every entry up to this one. */
  readonly index: LogIndex
  /** The same for an interrupted snapshot. */
  readonly resumedIndex: LogIndex
}

/** A transfer that was delayed may make up for this much time at full speed. */
const burstMs = 20
/** An offer that is refused again and again causes a flush at most this often. */
const flushMs = 30_000

export class Sender {
  readonly #context: SnapshotContext
  /** The state of the last transfer to each member. */
  readonly #states = new Map<NodeId, 'running' | 'done' | 'failed'>()
  readonly #running = new Map<NodeId, Outgoing>()
  /** The snapshots of interrupted transfers. */
  readonly #held = new Map<NodeId, Outgoing>()
  /** The attempts of the snapshots that have given way, which the next snapshot for that member continues. */
  readonly #givenWay = new Map<NodeId, { readonly attempts: CopyAttempts; readonly atMs: number }>()
  /** The time from which the next chunk may be sent. */
  #nextMs = 0
  #flushedMs = Number.NEGATIVE_INFINITY
  #isClosed = false

  constructor(context: SnapshotContext) {
    this.#context = context
    context.calls.handle('snapshot.send', (fields, leader) => {
      const order = orderOf(fields, leader)
      this.#checkFree(order)
      // The leader asks for the outcome.
      this.send(order).catch(() => undefined)
      return {}
    })
    context.calls.handle('snapshot.state', ({ to }) => ({ state: this.#states.get(countOf(to)) }))
    context.calls.handle('snapshot.share', (fields) => ({ bytes: this.#shareOf(fields) }))
    context.calls.handle('snapshot.stored', ({ name }, from) => {
      this.#outgoingTo(from)?.noteStored(String(name))
      return {}
    })
  }

  /** Resolves once the receiver has the snapshot. */
  async send(order: Order): Promise<void> {
    const { to } = order
    this.#checkFree(order)
    this.#states.set(to, 'running')
    try {
      const resumed = this.#resume(order)
      if (resumed === undefined || !(await this.#attempt(order, resumed))) {
        const isSent = await this.#attempt(order, await this.#pin(order))
        if (!isSent) throw new Error('The tables were released before they were sent.')
      }
    } catch (error) {
      this.#states.set(to, 'failed')
      throw error
    }
    this.#states.set(to, 'done')
    this.#givenWay.delete(to)
  }

  close(): void {
    this.#isClosed = true
    for (const to of [...this.#held.keys()]) this.#take(to)?.release()
  }

  #outgoingTo(to: NodeId): Outgoing | undefined {
    const outgoing = this.#running.get(to) ?? this.#held.get(to)
    return outgoing?.hasGivenWay === true ? undefined : outgoing
  }

  /** How many bytes of the receiver's tables belong to the snapshot that this member would send. */
  #shareOf({ to, resumedIndex, tables }: Fields): number {
    const { member, store } = this.#context
    if (store.isDamaged) return 0
    const kept = this.#outgoingTo(countOf(to))?.version
    const offer = offerOf(kept !== undefined && kept.flushed.index >= countOf(resumedIndex) ? kept : member.version)
    return (tables as [string, unknown][]).reduce(
      (sum, [name, bytes]) => sum + (offer.has(name) ? countOf(bytes) : 0),
      0
    )
  }

  #checkFree(order: Order): void {
    const running = [...this.#states.values()].filter((state) => state === 'running').length
    if (running >= transfersMax || this.#states.get(order.to) === 'running')
      throw new Error('This member is busy with other snapshots.')
    this.#checkOrder(order)
  }

  // In a later term the tables may contain entries that this leader lacks, and the receiver would acknowledge them.
  #checkOrder({ leader, term }: Order): void {
    const { raftStatus, isDamaged } = this.#context.store
    if (raftStatus.term !== term || raftStatus.leader !== leader) throw new Error('The leader has changed.')
    if (isDamaged || this.#isClosed) throw new Error('This member cannot send its tables.')
  }

  #resume({ to, resumedIndex }: Order): Outgoing | undefined {
    const held = this.#take(to)
    if (held === undefined || (!held.hasGivenWay && held.version.flushed.index >= resumedIndex)) return held
    held.release()
    return undefined
  }

  async #pin(order: Order): Promise<Outgoing> {
    const { member, clock } = this.#context
    // The other members may have dropped the entries that only the memtable of this one has.
    const isDue = clock.monotonicMs() - this.#flushedMs >= flushMs && member.refusal === undefined
    if (isDue || member.flushed.index < order.index) {
      this.#flushedMs = clock.monotonicMs()
      await member.flush()
    }
    if (member.flushed.index < order.index) throw new Error(`This member has not applied entry ${order.index}.`)
    this.#checkOrder(order)
    return new Outgoing(member, (attempts) => this.#givenWay.set(order.to, { attempts, atMs: clock.monotonicMs() }))
  }

  /** Resolves with false if the receiver lacks a table that was released. */
  async #attempt(order: Order, held: Outgoing): Promise<boolean> {
    const { to } = order
    this.#running.set(to, held)
    try {
      const preamble = await this.#offer(order, held)
      const canComplete = held.canComplete(preamble.offsets)
      if (canComplete) await this.#transfer(order, held, preamble)
      held.release()
      return canComplete
    } catch (error) {
      this.#keep(to, held)
      throw error
    } finally {
      this.#running.delete(to)
    }
  }

  async #offer({ to, leader }: Order, { version }: Outgoing): Promise<Preamble> {
    const offer = { tables: [...offerOf(version)], index: version.flushed.index }
    const { offsets } = await this.#context.calls.call(to, 'snapshot.offer', offer)
    return { leader, offsets: offsetsOf(offsets) }
  }

  // The receiver has no other way to catch up, so a snapshot that is too slow is reported, and goes on.
  #countAttempt(to: NodeId, held: Outgoing, offsets: readonly number[]): CopyAttempts {
    const { clock, onEvent } = this.#context
    const nowMs = clock.monotonicMs()
    const before = this.#givenWay.get(to)
    this.#givenWay.delete(to)
    const isContinued = before !== undefined && nowMs - before.atMs < resumableMs
    const attempts = isContinued ? before.attempts : new CopyAttempts('The snapshot')
    const missingBytes = held.version.levels
      .flat()
      .reduce((sum, { fileBytes }, at) => sum + fileBytes - (offsets[at] ?? 0), 0)
    try {
      attempts.begin(held.version, missingBytes, nowMs)
      return attempts
    } catch (error) {
      onEvent({ kind: 'outpaced', receiver: to, reason: messageOf(error) })
      return this.#countAttempt(to, held, offsets)
    }
  }

  async #transfer({ to, term }: Order, held: Outgoing, preamble: Preamble): Promise<void> {
    const { member, clock, send } = this.#context
    held.attempts ??= this.#countAttempt(to, held, preamble.offsets)
    const { flushed } = held.version
    const { membership } = flushed.membership as { readonly membership: Membership }
    const snapshot = { index: flushed.index, term: flushed.term, membership, ref: undefined }
    const bytes = this.#paced(held.bytes(preamble))
    try {
      await send({ kind: 'snapshot', to, from: member.identity.memberId, term, snapshot }, bytes)
    } catch (error) {
      // Other failures, such as a damaged table, would repeat with the same tables.
      held.untilMs = error instanceof TransportFault ? clock.monotonicMs() + resumableMs : undefined
      throw error
    }
  }

  async *#paced(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void> {
    const { clock, bytesPerSecond, counts } = this.#context
    for await (const chunk of chunks) {
      const nowMs = clock.monotonicMs()
      const atMs = Math.max(this.#nextMs, nowMs - burstMs)
      this.#nextMs = atMs + (1_000 * chunk.length) / bytesPerSecond
      if (atMs > nowMs) await sleep(clock, atMs - nowMs)
      counts.sentBytes += chunk.length
      yield chunk
    }
  }

  #keep(to: NodeId, held: Outgoing): void {
    const { clock } = this.#context
    const leftMs = (held.untilMs ?? Number.NEGATIVE_INFINITY) - clock.monotonicMs()
    if (this.#isClosed || leftMs <= 0) {
      held.release()
      return
    }
    held.cancelExpiry = clock.after(leftMs, () => this.#take(to)?.release())
    this.#held.set(to, held)
  }

  #take(to: NodeId): Outgoing | undefined {
    const held = this.#held.get(to)
    held?.cancelExpiry?.()
    this.#held.delete(to)
    return held
  }
}

function orderOf({ to, term, index, resumedIndex }: Fields, leader: NodeId): Order {
  return { to: countOf(to), leader, term: countOf(term), index: countOf(index), resumedIndex: countOf(resumedIndex) }
}
