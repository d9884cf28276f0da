// Inbox: received bytes that are not decoded yet. They are decoded in chunks, because decoded requests that wait to run
// take several times the memory of their bytes.
import { lineFeed } from '../protocol/line-ends.ts'

export class Inbox {
  readonly #chunks: Buffer[] = []
  #bytes = 0

  get bytes(): number {
    return this.#bytes
  }

  push(chunk: Buffer): void {
    this.#chunks.push(chunk)
    this.#bytes += chunk.length
  }

  clear(): void {
    this.#chunks.length = 0
    this.#bytes = 0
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
    this.#bytes -= end
    if (end === chunk.length) return this.#chunks.shift()
    this.#chunks[0] = chunk.subarray(end)
    return chunk.subarray(0, end)
  }

  /** Takes the next chunk if it is the only one and has at most `bytesMax` bytes. */
  nextShort(bytesMax: number): Buffer | undefined {
    const [chunk] = this.#chunks
    if (this.#chunks.length !== 1 || chunk === undefined || chunk.length > bytesMax) return undefined
    this.#bytes = 0
    return this.#chunks.pop()
  }
}
