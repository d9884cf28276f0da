// Transfers: the snapshots that one process of a node sends and receives. It stands in for server/cluster/snapshots/.
import type { Member } from '../../../lib/internal/member.ts'
import type { StoredMembership } from '../../cluster/member/log/log.ts'
import type { ClusterMember } from '../../cluster/member/member.ts'
import { emptyMembership } from '../../cluster/raft/membership.ts'
import type { InstallSnapshot, LogIndex, NodeId } from '../../cluster/raft/types.ts'
import type { Trace } from '../trace.ts'
import type { Host } from './host.ts'
import { receiveTables, type ShippedVersion, shippedOf } from './shipping.ts'

export interface TransfersContext {
  readonly trace: Trace
  /** Resolves when the peer has the snapshot and is about to install it. */
  ship(message: InstallSnapshot, version: ShippedVersion): Promise<void>
}

interface Process {
  readonly id: NodeId
  readonly host: Host
  readonly member: Member
  readonly store: ClusterMember
  readonly isAlive: () => boolean
  /** Runs a task as an event of its own. */
  readonly later: (task: () => void) => void
}

export class Transfers {
  readonly #process: Process
  readonly #context: TransfersContext
  #isReceiving = false
  #isSendingTables = false

  constructor(process: Process, context: TransfersContext) {
    this.#process = process
    this.#context = context
  }

  async receive(message: InstallSnapshot, shipped: ShippedVersion): Promise<void> {
    const { id, host, member, store, isAlive, later } = this.#process
    if (this.#isReceiving || store.isInstalling) throw new Error('It is busy with another snapshot.')
    this.#setReceiving(true)
    try {
      host.wake()
      const incoming = await receiveTables(member, host, shipped)
      if (!isAlive()) throw new Error('Its process is gone.')
      this.#context.trace.note('snapshot', id, incoming.flushed.index)
      const isTaken = await store.takeTables(incoming)
      later(() => {
        this.#setReceiving(false)
        if (!isTaken) store.receive([{ ...message, snapshot: { ...message.snapshot, ref: incoming } }])
      })
    } catch (error) {
      if (isAlive()) this.#setReceiving(false)
      throw error
    }
  }

  #setReceiving(isReceiving: boolean): void {
    this.#isReceiving = isReceiving
    this.#process.store.receiving(isReceiving)
  }

  async send(message: InstallSnapshot): Promise<void> {
    const { host, member, isAlive } = this.#process
    const { version, unpin } = member.pin()
    try {
      const { flushed } = version
      const { membership } = flushed.membership as StoredMembership
      const snapshot = { index: flushed.index, term: flushed.term, membership, ref: undefined }
      for (const table of version.levels.flat()) await member.verifyTable(member.pathOf(table), table)
      await this.#context.ship({ ...message, snapshot }, shippedOf(host, member, version, isAlive))
    } finally {
      unpin()
      host.wake()
    }
  }

  /** Flushes and sends a snapshot that the Raft core has not asked for. */
  sendTables(to: NodeId, index: LogIndex): void {
    const { id, member, store } = this.#process
    if (!store.leadership.isReady || store.isDamaged || this.#isSendingTables) return
    this.#isSendingTables = true
    const { term } = store.raftStatus
    const snapshot = { index, term, membership: emptyMembership, ref: undefined }
    const sending = member.flush().then(() => this.send({ kind: 'snapshot', to, from: id, term, snapshot }))
    const end = (): void => {
      this.#isSendingTables = false
    }
    sending.then(end, end)
  }
}
