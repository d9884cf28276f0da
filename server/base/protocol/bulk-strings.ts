// BulkStrings: collects many values for one reply and encodes each when it is added, as RESP bulk strings:
//
//   chunk = *( "$" length CRLF bytes CRLF )        a chunk holds whole bulk strings only
//
// A million keys as separate Buffers would take about a hundred bytes each in addition to their own, and a second pass
// to encode.

const chunkBytes = 16 * 2 ** 10
/** "$", a length of up to ten digits, and two line breaks. */
const frameBytesMax = 15

export class BulkStrings {
  #chunks: Buffer[] = []
  /** The last chunk, which is filled up to `#at`. */
  #open = Buffer.alloc(0)
  #at = 0
  #count = 0
  #bytes = 0

  get count(): number {
    return this.#count
  }

  get bytes(): number {
    return this.#bytes
  }

  add(value: Uint8Array): void {
    const { length } = value
    if (this.#at + length + frameBytesMax > this.#open.length) {
      this.#close()
      this.#open = Buffer.allocUnsafeSlow(Math.max(chunkBytes, length + frameBytesMax))
    }
    const start = this.#at
    const open = this.#open
    open[this.#at++] = 0x24
    this.#at += open.latin1Write(String(length), this.#at)
    this.#lineBreak()
    open.set(value, this.#at)
    this.#at += length
    this.#lineBreak()
    this.#count++
    this.#bytes += this.#at - start
  }

  get chunks(): readonly Buffer[] {
    this.#close()
    return this.#chunks
  }

  #lineBreak(): void {
    this.#open[this.#at++] = 0x0d
    this.#open[this.#at++] = 0x0a
  }

  #close(): void {
    if (this.#at > 0) this.#chunks.push(this.#open.subarray(0, this.#at))
    this.#open = Buffer.alloc(0)
    this.#at = 0
  }
}
