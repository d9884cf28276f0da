// ByteQueue: the bytes of a connection that wait to be decoded or sent.
import { lineFeed } from '../../base/protocol/line-ends.ts'

const blockBytes = 16 * 2 ** 10

export class ByteQueue {
  /** The total size, which only the queue changes. */
  bytes = 0
  readonly #chunks: Buffer[] = []
  /** The unused rest of the block that ends with the last chunk. */
  #room: Buffer | undefined

  push(chunk: Buffer): void {
    this.#chunks.push(chunk)
    this.bytes += chunk.length
    this.#room = undefined
  }

  /** Adds a copy, which keeps no shared buffer in memory. Short chunks are joined. */
  pushCopy(chunk: Buffer): void {
    const last = this.#chunks.at(-1)
    let copied = 0
    if (last !== undefined && this.#room !== undefined) {
      copied = chunk.copy(this.#room)
      this.#chunks[this.#chunks.length - 1] = Buffer.from(last.buffer, last.byteOffset, last.length + copied)
      this.#room = this.#room.subarray(copied)
      this.bytes += copied
    }
    if (copied === chunk.length) return
    const block = Buffer.allocUnsafeSlow(Math.max(blockBytes, chunk.length - copied))
    const length = chunk.copy(block, 0, copied)
    this.push(block.subarray(0, length))
    this.#room = block.subarray(length)
  }

  /** A queue with the first chunks, up to the one that reaches `bytesMax`. It shares their memory. */
  copy(bytesMax: number): ByteQueue {
    const copy = new ByteQueue()
    for (const chunk of this.#chunks) if (copy.bytes < bytesMax) copy.push(chunk)
    return copy
  }

  clear(): void {
    this.#chunks.length = 0
    this.bytes = 0
  }

  /**
   * Takes the next bytes, at most `bytesMax`, and with `lines` at most up to the next line break. Undefined if there
   * are none.
   */
  next(bytesMax: number, lines: boolean): Buffer | undefined {
    const [chunk] = this.#chunks
    if (chunk === undefined) return undefined
    const lineEnd = lines ? chunk.indexOf(lineFeed) : -1
    const end = Math.min(lineEnd === -1 ? chunk.length : lineEnd + 1, bytesMax)
    this.bytes -= end
    if (end === chunk.length) return this.#chunks.shift()
    this.#chunks[0] = chunk.subarray(end)
    return chunk.subarray(0, end)
  }

  /** Like `next`, but it joins short chunks. */
  nextJoined(bytesMax: number): Buffer | undefined {
    const first = this.next(bytesMax, false)
    if (first === undefined || first.length === bytesMax || this.bytes === 0) return first
    const joined = Buffer.allocUnsafe(Math.min(bytesMax, first.length + this.bytes))
    for (let at = first.copy(joined); at < joined.length;)
      at += this.next(joined.length - at, false)?.copy(joined, at) ?? 0
    return joined
  }
}
