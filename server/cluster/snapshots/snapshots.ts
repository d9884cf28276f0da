// Snapshots: brings the tables of one member to another that is too far behind for the log, or whose tables are damaged.
//
//   leader ── snapshot.source ─▶ receiver    is it ready, and which tables does it have?
//   leader ── snapshot.share ──▶ members     which of them has most of these? (sources.ts)
//   leader ── snapshot.send ───▶ source      that member; else a follower that is up to date, else the leader itself
//   source ── snapshot.offer ──▶ receiver    how many bytes of these tables does it have?
//   source ══ the other bytes ═▶ receiver    which installs them as a snapshot of the leader
//   source ◀─ snapshot.stored ── receiver    after each table, which the source then releases (outgoing.ts)
//   leader ◀─ snapshot.entries ─ receiver    meanwhile, the new entries if the leader has little room (spool.ts)
//
// A transfer from a follower continues if the leader fails, and the next leader turns to the same follower. All
// members keep the log that follows the snapshot (../member/catch-up/).

import { type Fields, sleep } from '../../../lib/internal/base.ts'
import type { InstallSnapshot, NodeId } from '../raft/types.ts'
import { type SnapshotContext, transfersMax } from './context.ts'
import { Receiver } from './receiver.ts'
import { type Order, Sender } from './sender.ts'
import { Sources } from './sources.ts'

export const defaultSnapshotBytesPerSecond = 64 << 20

const pollMs = 100
/** The core repeats a failed snapshot at its next heartbeat, so a failure is reported with this delay. */
const retryMs = 250

export class Snapshots {
  readonly #context: SnapshotContext
  readonly #sender: Sender
  readonly #receiver: Receiver
  readonly #sources: Sources
  #running = 0

  constructor(context: SnapshotContext) {
    this.#context = context
    this.#sender = new Sender(context)
    this.#receiver = new Receiver(context)
    this.#sources = new Sources(context)
  }

  /** On the leader: resolves once the peer has a snapshot that the log continues, or needs none. */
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
    const asked = { to, leader, term, index: snapshot.index, resumedIndex: this.#context.member.log.firstIndex - 1 }
    const { source, order } = await this.#sources.choose(asked)
    // Meanwhile the peer may have replayed its spool, and so have reached the log.
    const { state = 'snapshot' } = this.#context.store.raftStatus.progress.find(({ id }) => id === to) ?? {}
    if (state === 'snapshot') await (source === leader ? this.#sender.send(order) : this.#delegate(source, order))
    this.#sources.forget(to)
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
