// ReadReports: a follower tells the leader which keys its clients have read, because the leader chooses what is evicted.
// A report has the 32-bit hash of each read key, in little-endian order. A lost report only makes that choice worse.
import { fieldsOf } from '../../../../lib/internal/base.ts'
import { encodePeerMessage } from '../../../base/peers/messages.ts'
import { type ClusterView, leaderOf } from '../../../base/topology/view.ts'

const hashBytes = 4
const reportBytesMax = 4_096 * hashBytes
/** Reports are dropped while this many wait for a slow connection. */
const queuedBytesMax = 2 ** 20

export class ReadReports {
  readonly #view: ClusterView
  readonly #hashes = Buffer.alloc(reportBytesMax)
  readonly #stop: (() => void) | undefined
  #end = 0

  constructor(view: ClusterView, onRead: (hash: number) => void) {
    this.#view = view
    this.#stop = view.peerMessages?.on('uses', fieldsOf, (_, { hashes }) => {
      if (!Buffer.isBuffer(hashes) || hashes.length > reportBytesMax) return
      for (let at = 0; at + hashBytes <= hashes.length; at += hashBytes) onRead(hashes.readInt32LE(at))
    })
  }

  add(hash: number): void {
    this.#end = this.#hashes.writeInt32LE(hash, this.#end)
    if (this.#end === reportBytesMax) this.send()
  }

  send(): void {
    const hashes = this.#hashes.subarray(0, this.#end)
    this.#end = 0
    const leader = leaderOf(this.#view)
    if (hashes.length === 0 || leader === undefined || leader.id === this.#view.ownId) return
    this.#view.peerMessages?.send(leader.id, encodePeerMessage('uses', { hashes }), queuedBytesMax)
  }

  close(): void {
    this.#stop?.()
  }
}
