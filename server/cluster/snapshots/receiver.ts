// Receiver: takes one snapshot at a time, and passes it to the member when all its tables are on disk.
import { type Fields, isCount, noop } from '../../../lib/internal/base.ts'
import type { IncomingSnapshot } from '../../../lib/internal/member.ts'
import { countOf } from '../../base/peers/calls.ts'
import { type InstallSnapshot, type NodeId, none } from '../raft/types.ts'
import { type Fit, resumableMs, type SnapshotContext } from './context.ts'
import { Spool } from './spool.ts'
import { type Offer, offerOf, Staging } from './staging.ts'
import { Chunks, readHead } from './stream.ts'

/** After a transfer has filled the disk, the next one needs this share of its size to spare, so that it ends otherwise. */
const spareShares = { first: 1 / 64, most: 1 / 8 }

/** For a member that cannot make room. */
const fixedRoom = {
  consider: async ({ missingBytes, excessBytes = 0 }: Fit) =>
    Math.max(missingBytes, excessBytes) > 0 ? 'Free some space.' : undefined
}

export class Receiver {
  readonly #context: SnapshotContext
  readonly #staging: Staging
  readonly #spool: Spool
  /** True while the staged files are in use. */
  #isBusy = false
  /** The member that has sent the last snapshot. */
  #source: NodeId = none
  /** The bytes of all transfers so far. */
  #tableBytes = 0
  #lastFailure = ''
  #spareShare = 0
  #cancelClearing: () => void = () => {}
  #isClosed = false

  constructor(context: SnapshotContext) {
    this.#context = context
    this.#staging = new Staging(context.member, context.directory, context.files)
    this.#spool = new Spool(context)
    context.calls.handle('snapshot.source', () => this.#holdings())
    context.calls.handle('snapshot.offer', (offer) => this.#alone(() => this.#consider(offer)))
    this.#planClearing()
  }

  /** Resolves once the snapshot is installed or not needed. */
  receive(message: InstallSnapshot, chunks: AsyncIterable<Buffer>): Promise<void> {
    const { store, onEvent } = this.#context
    return this.#alone(async () => {
      store.receiving(true)
      let installed: Promise<void> | undefined
      try {
        const { incoming, leader } = await this.#stage(message.from, new Chunks(this.#counted(chunks)))
        if (!(await store.takeTables(incoming))) {
          // The core would ignore the snapshot. After a failure its sender keeps it for the next leader.
          if (message.term < store.raftStatus.term) throw new Error('The leader has changed during the transfer.')
          installed = store.install({ ...message, from: leader, snapshot: { ...message.snapshot, ref: incoming } })
        }
      } finally {
        store.receiving(false)
        store.catchUps.noteSnapshot(undefined)
        this.#spool.stop()
      }
      await installed
      store.fullFollower.noteInstalled()
      await this.#spool.load()
      if (!this.#spool.replay()) await this.#spool.clear()
      this.#lastFailure = ''
      this.#spareShare = 0
      onEvent({ kind: 'received', index: message.snapshot.index })
    })
  }

  close(): void {
    this.#isClosed = true
    this.#spool.close()
    this.#cancelClearing()
  }

  async #holdings(): Promise<Fields> {
    this.#checkFree()
    this.#isBusy = true
    try {
      const spooled = await this.#spool.load()
      if (this.#spool.replay()) throw new Error('This member needs no snapshot.')
      return { source: this.#source, spooled, ...(await this.#staging.holdings()) }
    } finally {
      this.#isBusy = false
    }
  }

  async #consider({ tables, index }: Fields): Promise<Fields> {
    const offer = new Map((tables as [unknown, unknown][]).map(([name, bytes]) => [String(name), countOf(bytes)]))
    const offsets = await this.#staging.prepare(offer)
    if (isCount(index)) await this.#spool.dropUpTo(index)
    await this.#checkRoom(offer, sumOf(offsets))
    // Without `takesAnyOrder`, a sender of 0.8.0 leaves out the positions of the tables.
    return { offsets, takesAnyOrder: true }
  }

  async #checkRoom(offer: Offer, heldBytes: number): Promise<void> {
    const { member, store, room = fixedRoom } = this.#context
    const snapshotBytes = sumOf(offer.values())
    const missingBytes = Math.ceil(snapshotBytes * (1 + this.#spareShare) - heldBytes - (await member.spaceBytes()))
    const explanation = await room.consider(
      await store.fullFollower.fitOf(offer, { snapshotBytes, heldBytes, missingBytes })
    )
    if (explanation !== undefined) throw new Error(`The disk has no room for the snapshot. ${explanation}`)
  }

  async #stage(source: NodeId, bytes: Chunks): Promise<{ incoming: IncomingSnapshot; leader: NodeId }> {
    const { version, preamble } = await readHead(bytes)
    const { leader, offsets } = preamble
    this.#source = source
    const sizes = { bytes: sumOf(offerOf(version).values()), heldBytes: sumOf(offsets) }
    this.#context.onEvent({ kind: 'receiving', source, ...sizes })
    const { index } = version.flushed
    const { store, calls } = this.#context
    const endBytes = this.#tableBytes + sizes.bytes - sizes.heldBytes
    // A member that replaces damaged tables gets the entries from the leader as usual.
    if (!store.isDamaged) await this.#spool.fetchAfter(index, () => Math.max(0, endBytes - this.#tableBytes))
    store.catchUps.noteSnapshot({ source, index, bytes: sizes.bytes, receivedBytes: sizes.heldBytes })
    // If this call is lost, the sender only keeps the table for longer.
    const report = (name: string): void => void calls.call(source, 'snapshot.stored', { name }).catch(noop)
    try {
      return { incoming: await this.#staging.receive(version, offsets, bytes, report), leader }
    } catch (error) {
      // The log needs the space more urgently.
      if (['VARVE_DISK_FULL', 'ENOSPC'].includes((error as NodeJS.ErrnoException).code ?? '')) {
        this.#spareShare = Math.min(spareShares.most, Math.max(spareShares.first, 2 * this.#spareShare))
        await this.#staging.clear()
      }
      throw error
    }
  }

  async *#counted(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer, void> {
    for await (const chunk of chunks) {
      if (this.#isClosed) throw new Error('This member is stopping.')
      this.#context.counts.receivedBytes += chunk.length
      this.#tableBytes += chunk.length
      this.#context.store.catchUps.noteReceived(chunk.length)
      yield chunk
    }
  }

  #checkFree(): void {
    if (this.#isClosed) throw new Error('This member is stopping.')
    if (this.#isBusy || this.#spool.isReplaying || this.#context.store.isInstalling)
      throw new Error('This member is already receiving a snapshot.')
  }

  async #alone<Result>(work: () => Promise<Result>): Promise<Result> {
    this.#checkFree()
    this.#cancelClearing()
    this.#isBusy = true
    try {
      return await work()
    } catch (error) {
      const reason = (error as Error).message
      if (reason !== this.#lastFailure && !this.#isClosed) this.#context.onEvent({ kind: 'failed', reason })
      this.#lastFailure = reason
      throw error
    } finally {
      this.#isBusy = false
      if (!this.#isClosed) this.#planClearing()
    }
  }

  #planClearing(): void {
    this.#cancelClearing = this.#context.clock.after(resumableMs, () => {
      // A failure is reported, and the removal is planned again.
      this.#alone(() => this.#staging.clear()).then(
        () => this.#cancelClearing(),
        () => undefined
      )
    })
  }
}

const sumOf = (numbers: Iterable<number>): number => [...numbers].reduce((sum, one) => sum + one, 0)
