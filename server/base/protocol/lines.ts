// LineSplitter: splits a stream of bytes into lines. A line ends with LF or CRLF. The limit applies to the line without
// its line break.
//
// A line over the limit is reported once, as soon as it exceeds it, and the rest of it is dropped. The lines after it
// are read normally, and no more memory is held than the limit allows. Every byte is examined once and copied a bounded
// number of times, regardless of how the stream is fragmented.
import { carriageReturn, lineFeed } from './line-ends.ts'

/**
 * Receives a line without its line break, or `undefined` for a line over the limit. The receiver owns the bytes. If it
 * returns false, the rest of the chunk is not read.
 */
export type OnLine = (line: Buffer | undefined) => unknown

export class LineSplitter {
  /** May be changed between lines. */
  lineBytesMax: number
  /** The unfinished line is in the first `#heldBytes` bytes of `#held`. */
  #held: Buffer | undefined
  #heldBytes = 0
  #isDiscarding = false
  endsWithCrlf = false

  constructor(lineBytesMax: number) {
    this.lineBytesMax = lineBytesMax
  }

  /** Whether the input ends within a line. */
  get isUnfinished(): boolean {
    return this.#heldBytes > 0
  }

  /** The memory that the unfinished line takes, in bytes. */
  get heldBytes(): number {
    return this.#held?.length ?? 0
  }

  /** Calls `onLine` for each line that ends in this chunk, in order. Returns the number of bytes that it read. */
  push(chunk: Buffer, onLine: OnLine): number {
    let start = 0
    for (;;) {
      const end = chunk.indexOf(lineFeed, start)
      if (end === -1) break
      if (this.#isDiscarding) this.#isDiscarding = false
      else if (onLine(this.#finish(chunk.subarray(start, end))) === false) return end + 1
      start = end + 1
    }
    if (start < chunk.length && !this.#isDiscarding) this.#hold(chunk.subarray(start), onLine)
    return chunk.length
  }

  /** Returns the unfinished line, for files whose last line has no line break. */
  rest(): Buffer | undefined {
    return this.isUnfinished ? this.#finish(Buffer.alloc(0)) : undefined
  }

  /** A splitter in the same state, which goes on independently. */
  copy(): LineSplitter {
    const copy = new LineSplitter(this.lineBytesMax)
    if (this.#held !== undefined) copy.#append(this.#held.subarray(0, this.#heldBytes))
    copy.#isDiscarding = this.#isDiscarding
    return copy
  }

  #finish(tail: Buffer): Buffer | undefined {
    let line = tail
    if (this.#heldBytes > 0) {
      line = this.#append(tail)
      this.#held = undefined
      this.#heldBytes = 0
    }
    this.endsWithCrlf = line.at(-1) === carriageReturn
    const length = this.endsWithCrlf ? line.length - 1 : line.length
    if (length > this.lineBytesMax) return undefined
    return length === line.length ? line : line.subarray(0, length)
  }

  #hold(part: Buffer, onLine: OnLine): void {
    // One byte over the limit is allowed here, because it may be the CR of a CRLF.
    if (this.#heldBytes + part.length > this.lineBytesMax + 1) {
      this.#held = undefined
      this.#heldBytes = 0
      this.#isDiscarding = true
      onLine(undefined)
      return
    }
    this.#append(part)
  }

  /** Appends to the unfinished line, in a buffer that doubles in size. Returns the whole line. */
  #append(part: Buffer): Buffer {
    const length = this.#heldBytes + part.length
    let held = this.#held
    if (held === undefined || held.length < length) {
      const grown = Buffer.allocUnsafeSlow(Math.max(length, 2 * (held?.length ?? 0), 64))
      held?.copy(grown, 0, 0, this.#heldBytes)
      held = grown
    }
    part.copy(held, this.#heldBytes)
    this.#held = held
    this.#heldBytes = length
    return held.subarray(0, length)
  }
}
