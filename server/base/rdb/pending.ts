// The pending entries of one consumer group. The RDB format lists them first, and then says which consumer has each, so
// they are kept in memory meanwhile, with 32 bytes each: id · time of the delivery (double) · deliveries u64.
import {
  compareIds,
  deliveriesIn,
  type StreamId,
  streamIdBytes,
  writeDeliveries
} from '../../../lib/internal/collections.ts'
import { malformed, RdbFault } from './fault.ts'
import type { RdbInput } from './input.ts'

const timeAt = streamIdBytes
const deliveriesAt = timeAt + 8
const entryBytes = deliveriesAt + 8
const storedBytesMin = streamIdBytes + 8 + 1
const countMax = 2 ** 26

const unmatched = 'the pending entries of a group do not match those of its consumers'

export function timeIn(input: RdbInput): number {
  const time = input.time()
  return Number.isSafeInteger(time) ? time : malformed('a time of a group is out of range')
}

export class PendingEntries {
  readonly count: number
  readonly #input: RdbInput
  readonly #entries: Buffer
  #read = 0
  #taken = 0
  /** The entry after the last one that was taken, which often is the next to be taken. */
  #next = 0

  /** Reads their number. */
  constructor(input: RdbInput) {
    this.count = input.length()
    input.expect(this.count * storedBytesMin)
    if (this.count > countMax) throw new RdbFault('tooLarge', `a group has over ${countMax} pending entries`)
    this.#input = input
    this.#entries = Buffer.allocUnsafe(this.count * entryBytes)
  }

  /** Reads the next of them. */
  read(): void {
    const input = this.#input
    const entries = this.#entries
    const at = this.#read++ * entryBytes
    const id = input.take(streamIdBytes)
    if (at > 0 && compareIds(entries, id, at - entryBytes) >= 0)
      malformed('the pending entries of a group are not in the order of their ids')
    entries.set(id, at)
    entries.writeDoubleLE(timeIn(input), at + timeAt)
    writeDeliveries(entries, at + deliveriesAt, input.uint64())
  }

  /** Each entry can be taken once. The result has the given id. */
  take(id: StreamId): { readonly id: StreamId; readonly deliveredAt: number; readonly deliveries: bigint } {
    const entries = this.#entries
    const isNext = this.#next < this.count && compareIds(entries, id, this.#next * entryBytes) === 0
    let low = isNext ? this.#next : 0
    for (let high = isNext ? low : this.count; low < high;) {
      const middle = (low + high) >>> 1
      if (compareIds(entries, id, middle * entryBytes) < 0) low = middle + 1
      else high = middle
    }
    const at = low * entryBytes
    if (!isNext && (low === this.count || compareIds(entries, id, at) !== 0)) malformed(unmatched)
    const deliveredAt = entries.readDoubleLE(at + timeAt)
    if (Number.isNaN(deliveredAt)) malformed(unmatched)
    entries.writeDoubleLE(Number.NaN, at + timeAt)
    this.#next = low + 1
    this.#taken++
    return { id, deliveredAt, deliveries: deliveriesIn(entries, at + deliveriesAt) }
  }

  checkAllTaken(): void {
    if (this.#taken < this.count) malformed(unmatched)
  }
}
