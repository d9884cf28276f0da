// Sender: sends the tables of this member to another one, by order of the leader, which may be this member. After a
// failure it keeps the same tables for a while, so that the next attempt has only their rest to send.

import { type Fields, sleep } from '../../../lib/internal/base.ts'
import type { Version } from '../../../lib/internal/member.ts'
import { countOf } from '../../base/peers/calls.ts'
import type { LogIndex, Membership, NodeId, Term } from '../raft/types.ts'
import { TransportFault } from '../transport/fault.ts'
import { resumableMs, type SnapshotContext, transfersMax } from './context.ts'
import { offerOf } from './staging.ts'
import { offsetsOf, type Preamble, snapshotBytes } from './stream.ts'

export interface Order {
  readonly to: NodeId
  readonly leader: NodeId
  readonly term: Term
  /** A new snapshot must contain every entry up to this one. */
  readonly index: LogIndex
  /** The same for an interrupted snapshot. */
  readonly resumedIndex: LogIndex
}

interface Held {
  readonly version: Version
  readonly release: () => void
  cancelExpiry?: () => void
}

/** A transfer that was delayed may make up for this much time at full speed. */
const burstMs = 20

export class Sender {
  readonly #context: SnapshotContext
  /** The state of the last transfer to each member. */
  readonly #states = new Map<NodeId, 'running' | 'done' | 'failed'>()
  /** The snapshots of interrupted transfers. */
  readonly #held = new Map<NodeId, Held>()
  /** The time from which the next chunk may be sent. */
  #nextMs = 0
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
  }

  /** Resolves once the receiver has the snapshot. */
  async send(order: Order): Promise<void> {
    const { to } = order
    this.#checkFree(order)
    this.#states.set(to, 'running')
    let held: Held | undefined
    try {
      held = this.#resume(order) ?? (await this.#pin(order))
      await this.#transfer(order, held.version)
    } catch (error) {
      this.#states.set(to, 'failed')
      if (held !== undefined) this.#keep(to, held, error)
      throw error
    }
    this.#states.set(to, 'done')
    held.release()
  }

  close(): void {
    this.#isClosed = true
    for (const to of [...this.#held.keys()]) this.#take(to)?.release()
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

  #resume({ to, resumedIndex }: Order): Held | undefined {
    const held = this.#take(to)
    if (held === undefined || held.version.flushed.index >= resumedIndex) return held
    held.release()
    return undefined
  }

  async #pin(order: Order): Promise<Held> {
    const { member, store } = this.#context
    if (member.flushed.index < order.index) await member.flush()
    if (member.flushed.index < order.index) throw new Error(`This member has not applied entry ${order.index}.`)
    this.#checkOrder(order)
    const { version, unpin } = member.pin()
    // This member may be the next leader, and the receiver needs the entries after the snapshot.
    const releaseLog = store.retainLog(version.flushed.index + 1)
    const release = (): void => {
      unpin()
      releaseLog()
    }
    return { version, release }
  }

  async #transfer({ to, leader, term }: Order, version: Version): Promise<void> {
    const { member, calls, send, isOutdated } = this.#context
    let preamble: Preamble | undefined
    if (leader !== member.identity.memberId || !isOutdated(to)) {
      const { offsets } = await calls.call(to, 'snapshot.offer', { tables: [...offerOf(version)] })
      preamble = { leader, offsets: offsetsOf(offsets) }
    }
    const { flushed } = version
    const { membership } = flushed.membership as { readonly membership: Membership }
    const snapshot = { index: flushed.index, term: flushed.term, membership, ref: undefined }
    const bytes = this.#paced(snapshotBytes(member, version, preamble))
    await send({ kind: 'snapshot', to, from: member.identity.memberId, term, snapshot }, bytes)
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

  // Other failures, such as a damaged table or a refused offer, would repeat with the same tables.
  #keep(to: NodeId, held: Held, error: unknown): void {
    if (this.#isClosed || !(error instanceof TransportFault)) {
      held.release()
      return
    }
    held.cancelExpiry = this.#context.clock.after(resumableMs, () => this.#take(to)?.release())
    this.#held.set(to, held)
  }

  #take(to: NodeId): Held | undefined {
    const held = this.#held.get(to)
    held?.cancelExpiry?.()
    this.#held.delete(to)
    return held
  }
}

function orderOf({ to, term, index, resumedIndex }: Fields, leader: NodeId): Order {
  return { to: countOf(to), leader, term: countOf(term), index: countOf(index), resumedIndex: countOf(resumedIndex) }
}
