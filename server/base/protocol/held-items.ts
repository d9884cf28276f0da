// HeldItems: the items of an array reply that are not sent yet. As an object, a short item takes several times the
// memory of its bytes, and each later stage would visit it again. So runs of them are encoded at once.
import { headOf, type Shape } from './chunks.ts'
import { arrayReply, type Reply, sizeOfReply } from './reply.ts'
import { encodeResp } from './resp-encoder.ts'

/** A run ends at either limit. */
const runMax = { items: 256, bytes: 32 * 2 ** 10 } as const
/** A longer item is not copied. It stays as it is, and so does the unfinished run before it. */
const copiedBytesMax = 4 * 2 ** 10

const withHead = (count: number, shape: Shape, parts: Reply[]): Reply => ({
  kind: 'many',
  replies: [headOf(count, shape)].concat(parts)
})

export const itemsReply = (items: Reply[], shape: Shape): Reply =>
  shape === 'array' ? arrayReply(items) : withHead(items.length, shape, items)

export class HeldItems {
  count = 0
  /** The approximate encoded size. */
  bytes = 0
  /** `bytes`, in which encoded items count a quarter, because they take that much less memory. */
  weight = 0
  readonly #version: 2 | 3 | undefined
  #parts: Reply[] = []
  #encodedCount = 0
  #runCount = 0
  #runBytes = 0

  /** Without a version of RESP, nothing is encoded. */
  constructor(version: 2 | 3 | undefined) {
    this.#version = version
  }

  /** The weight of `count` items like those so far, if these are all encoded; otherwise the present weight. */
  weightAt(count: number): number {
    return this.count > 0 && this.#encodedCount === this.count
      ? this.weight * Math.max(1, count / this.count)
      : this.weight
  }

  add(item: Reply): void {
    const size = sizeOfReply(item)
    this.#parts.push(item)
    this.count++
    this.bytes += size
    this.weight += size
    this.#runCount++
    this.#runBytes += size
    if (this.#version === undefined || size > copiedBytesMax) this.#beginRun()
    else if (this.#runCount === runMax.items || this.#runBytes >= runMax.bytes) this.#encodeRun(this.#version)
  }

  end(shape: Shape): Reply {
    return this.#encodedCount === 0 ? itemsReply(this.#parts, shape) : withHead(this.count, shape, this.#parts)
  }

  /** Removes the items so far, for a reply that is sent in chunks. */
  take(): Reply[] {
    const parts = this.#parts
    this.#parts = []
    this.count = this.bytes = this.weight = this.#encodedCount = 0
    this.#beginRun()
    return parts
  }

  #encodeRun(version: 2 | 3): void {
    const bytes = encodeResp(this.#parts.splice(-this.#runCount), version)
    this.#parts.push({ kind: 'encoded', bytes, count: 0 })
    this.#encodedCount += this.#runCount
    this.weight += (bytes.length >>> 2) - this.#runBytes
    this.#beginRun()
  }

  #beginRun(): void {
    this.#runCount = this.#runBytes = 0
  }
}
