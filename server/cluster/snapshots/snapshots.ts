// Snapshots: brings the tables of one member to another that is too far behind for the log, or whose tables are damaged.
//
//   leader ── snapshot.source ─▶ receiver    is it ready, and which member has sent its last snapshot?
//   leader ── snapshot.send ───▶ source      a follower if one is up to date, else the leader itself
//   source ── snapshot.offer ──▶ receiver    how many bytes of these tables does it have?
//   source ══ the other bytes ═▶ receiver    which installs them as a snapshot of the leader
//
// A transfer from a follower continues if the leader fails, and the next leader turns to the same follower.

import { type Fields, sleep } from '../../../lib/internal/base.ts'
import type { InstallSnapshot, NodeId } from '../raft/types.ts'
import { resumableMs, type SnapshotContext, transfersMax } from './context.ts'
import { Receiver } from './receiver.ts'
import { type Order, Sender } from './sender.ts'

export const defaultSnapshotBytesPerSecond = 64 << 20

const pollMs = 100
/** The core repeats a failed snapshot at its next heartbeat, so a failure is reported with this delay. */
const retryMs = 250
/** After this many failures in a row, the leader sends the snapshot itself. */
const delegationsMax = 3
/** For how long the log is kept after a transfer, until the acknowledgement of the receiver has that effect. */
const acknowledgedMs = 2_000

export class Snapshots {
  readonly #context: SnapshotContext
  readonly #sender: Sender
  readonly #receiver: Receiver
  readonly #failures = new Map<NodeId, number>()
  #running = 0

  constructor(context: SnapshotContext) {
    this.#context = context
    this.#sender = new Sender(context)
    this.#receiver = new Receiver(context)
  }

  /** On the leader: resolves once the peer has a snapshot that the log continues. */
  async send(message: InstallSnapshot): Promise<void> {
    try {
      if (this.#running >= transfersMax) throw new Error('Other snapshots are being sent.')
      this.#running++
      await this.#direct(message).finally(() => this.#running--)
    } catch (error) {
      await sleep(this.#context.clock, retryMs)
      throw error
    }
  }

  /** On the leader: answers a member that has to replace its tables. If this fails, that member asks again. */
  sendTables(to: NodeId, { index }: Fields): void {
    const { id, term } = this.#context.store.raftStatus
    if (typeof index !== 'number') return
    this.#sender.send({ to, leader: id, term, index, resumedIndex: index }).catch(() => undefined)
  }

  receive(message: InstallSnapshot, chunks: AsyncIterable<Buffer>): Promise<void> {
    return this.#receiver.receive(message, chunks)
  }

  close(): void {
    this.#sender.close()
    this.#receiver.close()
  }

  async #direct({ to, from: leader, term, snapshot }: InstallSnapshot): Promise<void> {
    const { member, store, clock } = this.#context
    const { firstIndex } = member.log
    const order = { to, leader, term, index: snapshot.index, resumedIndex: firstIndex - 1 }
    const releaseLog = store.retainLog(firstIndex)
    let keptMs = resumableMs
    try {
      const source = await this.#sourceFor(order)
      this.#failures.set(to, (this.#failures.get(to) ?? 0) + 1)
      await (source === leader ? this.#sender.send(order) : this.#delegate(source, order))
      this.#failures.delete(to)
      keptMs = acknowledgedMs
    } finally {
      clock.after(keptMs, releaseLog)
    }
  }

  async #sourceFor({ to, leader, index }: Order): Promise<NodeId> {
    const { store, calls, isOutdated } = this.#context
    if (isOutdated(to)) return leader
    const { source } = await calls.call(to, 'snapshot.source')
    if (source === leader || (this.#failures.get(to) ?? 0) >= delegationsMax) return leader
    const followers = store.raftStatus.progress.filter(
      ({ id, state, match }) => id !== leader && id !== to && state === 'replicate' && match >= index && !isOutdated(id)
    )
    const chosen = followers.find(({ id }) => id === source) ?? followers.sort((a, b) => b.match - a.match)[0]
    return chosen?.id ?? leader
  }

  async #delegate(source: NodeId, order: Order): Promise<void> {
    const { calls, clock } = this.#context
    await calls.call(source, 'snapshot.send', { ...order })
    for (;;) {
      await sleep(clock, pollMs)
      const { state } = await calls.call(source, 'snapshot.state', { to: order.to })
      if (state === 'done') return
      if (state !== 'running') throw new Error('The follower could not send its snapshot.')
    }
  }
}
