// HeldItems: the items of an array reply that is kept until it is complete. As an object, a short item takes several
// times the memory of its bytes, and the garbage collector moves it twice. So runs of them are encoded at once.
import { headOf, type Shape } from './chunks.ts'
import { arrayReply, type Reply, sizeOf } from './reply.ts'
import { encodeResp } from './resp-encoder.ts'

const runItems = 512
/** A longer run stays as it is. */
const runBytesMax = 64 * 2 ** 10

export class HeldItems {
  count = 0
  /** The approximate encoded size. */
  bytes = 0
  /** `bytes`, in which encoded items count a quarter, because they take that much less memory. */
  weight = 0
  readonly #version: 2 | 3 | undefined
  readonly #parts: Reply[] = []
  #runBytes = 0

  /** Without a version of RESP, nothing is encoded. */
  constructor(version: 2 | 3 | undefined) {
    this.#version = version
  }

  /** The weight of `count` items like those so far, if these are all encoded; otherwise the present weight. */
  weightAt(count: number): number {
    return this.count > 0 && this.#parts.length * runItems === this.count
      ? this.weight * Math.max(1, count / this.count)
      : this.weight
  }

  add(item: Reply): void {
    const size = item.kind === 'value' ? item.value.length + 16 : sizeOf([item])
    this.#parts.push(item)
    this.bytes += size
    this.weight += size
    this.#runBytes += size
    if (++this.count % runItems === 0) this.#endRun()
  }

  end(shape: Shape): Reply {
    if (shape === 'array' && this.#parts.length === this.count) return arrayReply(this.#parts)
    return { kind: 'many', replies: [headOf(this.count, shape)].concat(this.#parts) }
  }

  #endRun(): void {
    if (this.#version !== undefined && this.#runBytes <= runBytesMax) {
      const bytes = encodeResp(this.#parts.splice(-runItems), this.#version)
      this.#parts.push({ kind: 'encoded', bytes, count: 0 })
      this.weight += (bytes.length >>> 2) - this.#runBytes
    }
    this.#runBytes = 0
  }
}
