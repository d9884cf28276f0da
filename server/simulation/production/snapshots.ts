// SimulatedSnapshots: the production code that sends and receives snapshots (server/cluster/snapshots/), for one process.
// It replaces the files of the staging directory, and the connection that carries the bytes.
import native from '#native'
import { type Clock, fieldsOf, messageOf } from '../../../lib/internal/base.ts'
import type { Member } from '../../../lib/internal/member.ts'
import { Disk } from '../../../lib/internal/tools.ts'
import { PeerCalls } from '../../base/peers/calls.ts'
import type { ClusterMember } from '../../cluster/member/member.ts'
import type { InstallSnapshot, NodeId } from '../../cluster/raft/types.ts'
import type { SnapshotEvent } from '../../cluster/snapshots/context.ts'
import type { StagingFiles } from '../../cluster/snapshots/files.ts'
import { Snapshots } from '../../cluster/snapshots/snapshots.ts'
import { TransportFault } from '../../cluster/transport/fault.ts'
import type { Bandwidth } from './bandwidth.ts'
import type { Host } from './host.ts'
import type { Links } from './links.ts'

export interface SnapshotsContext {
  readonly bandwidth: Bandwidth
  readonly links: Links | undefined
  isConnected(from: NodeId, to: NodeId): boolean
  sendPeerMessage(from: NodeId, to: NodeId, message: Buffer): void
  snapshotsOf(id: NodeId): SimulatedSnapshots | undefined
  onSnapshot(id: NodeId, event: SnapshotEvent): void
}

interface Process {
  readonly id: NodeId
  readonly incarnation: number
  readonly directory: string
  readonly host: Host
  readonly member: Member
  readonly store: ClusterMember
  /** Its timers end with the process. */
  readonly clock: Clock
  readonly bytesPerSecond: number
}

/** The bytes of a snapshot that appends may have to wait for. */
const sliceBytes = 16 << 10

export class SimulatedSnapshots {
  readonly snapshots: Snapshots
  readonly #process: Process
  readonly #context: SnapshotsContext
  readonly #disk: Disk
  readonly #ended = failure()
  #hasEnded = false

  constructor(process: Process, context: SnapshotsContext) {
    const { id, incarnation, host, store, clock } = process
    this.#process = process
    this.#context = context
    const { fs, executor } = host.environment()
    this.#disk = new Disk(fs, executor)
    let ids = 0
    const calls = new PeerCalls({
      ownId: id,
      dispatcher: store.peerDispatcher,
      newId: () => `${incarnation} ${ids++}`,
      send: (to, message) => {
        if (!this.#hasEnded) context.sendPeerMessage(id, to, message)
        return !this.#hasEnded
      },
      isConnected: (to) => context.isConnected(id, to),
      after: clock.after
    })
    this.snapshots = new Snapshots({
      ...process,
      files: filesOf(() => this.#diskWhileAlive()),
      calls,
      counts: { sentBytes: 0, receivedBytes: 0 },
      send: (message, bytes) => this.#send(message, bytes),
      onEvent: (event) => context.onSnapshot(id, event)
    })
    store.peerDispatcher.on('tables', fieldsOf, (from, request) => this.snapshots.sendTables(from, request))
  }

  /** The process has ended, and its connections break. */
  end(): void {
    this.#hasEnded = true
    this.#ended.reject(lost())
    this.snapshots.close()
  }

  /** REQUIRES: the process has ended, and its jobs have run. */
  release(): void {
    native.release(this.#disk.executor)
  }

  #diskWhileAlive(): Disk {
    if (this.#hasEnded) throw new Error('The process has ended.')
    this.#process.host.wake()
    return this.#disk
  }

  // As with the transport, the sender gets the error of its source as it is, and any other one as a TransportFault.
  async #send(message: InstallSnapshot, bytes: AsyncIterable<Uint8Array>): Promise<void> {
    const peer = this.#context.snapshotsOf(message.to)
    if (peer === undefined) throw new TransportFault('UNREACHABLE', 'The node cannot be reached.')
    const source = failure()
    const received = peer.snapshots.receive(message, this.#carried(peer, bytes, source.reject)).catch((error) => {
      throw new TransportFault('REFUSED', `The receiver refused the snapshot: ${messageOf(error)}`)
    })
    await Promise.race([source.promise, peer.#ended.promise, received])
  }

  async *#carried(
    peer: SimulatedSnapshots,
    bytes: AsyncIterable<Uint8Array>,
    onError: (error: unknown) => void
  ): AsyncGenerator<Buffer, void> {
    const from = this.#process
    const to = peer.#process
    const { links } = this.#context
    const chunks = bytes[Symbol.asyncIterator]()
    try {
      for (;;) {
        from.host.wake()
        const { done, value } = await Promise.race([chunks.next(), this.#ended.promise])
        to.host.wake()
        if (done === true) return
        for (let at = 0; at < value.length; at += sliceBytes) {
          const slice = Buffer.from(value.subarray(at, at + sliceBytes))
          await new Promise<void>((resolve) => this.#context.bandwidth.carry(to.id, 'snapshots', slice.length, resolve))
          if (links !== undefined && !(await links.sendChunk({ from: from.id, to: to.id }, slice.length))) throw lost()
          if (this.#hasEnded || peer.#hasEnded || !this.#context.isConnected(from.id, to.id)) throw lost()
          to.host.wake()
          yield slice
        }
      }
    } catch (error) {
      onError(error)
      throw lost()
    }
  }
}

/** A promise that can only reject, and that nothing has to wait for. */
function failure(): { readonly promise: Promise<never>; readonly reject: (error: unknown) => void } {
  let reject: (error: unknown) => void = () => {}
  const promise = new Promise<never>((_, rejectPromise) => {
    reject = rejectPromise
  })
  promise.catch(() => undefined)
  return { promise, reject }
}

const lost = (): TransportFault => new TransportFault('LOST', 'The connection ended too early.')

function filesOf(disk: () => Disk): StagingFiles {
  const exists = async (path: string): Promise<boolean> => (await disk().statIfThere(path)) !== undefined
  const remove = async (path: string): Promise<void> => {
    const stat = await disk().statIfThere(path)
    if (stat === undefined) return
    if (!stat.isDirectory) return disk().unlink(path)
    for (const name of await disk().list(path)) await remove(`${path}/${name}`)
    await disk().removeDirectory(path)
  }
  return {
    exists,
    remove,
    makeDirectory: async (path) => (await exists(path)) || disk().makeDirectory(path),
    list: async (path) => disk().list(path),
    link: async (from, to) => disk().link(from, disk(), to),
    // Only whole tables get a second link here, and the number matters only for incomplete ones.
    linksOf: async () => 1
  }
}
