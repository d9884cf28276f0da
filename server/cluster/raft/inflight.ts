// The appends that were sent to a peer and are not acknowledged yet, limited by their number and by their bytes.
//
// This is a ring buffer of last indexes, which ascend; acknowledgements free the oldest ones. Its capacity doubles when
// it is full, so an idle peer needs no memory. The byte limit is soft: the append that reaches it is still sent.

import { invariant } from './invariant.ts'
import type { LogIndex } from './types.ts'

/** The smallest window after rejections. It keeps the appends pipelined. */
const messagesMin = 4

export class Inflight {
  readonly #messagesMax: number
  readonly #bytesMax: number
  /** How many appends may be in flight. Each acknowledged append adds one, up to `#messagesMax`. */
  #window: number
  #indexes: LogIndex[] = []
  #sizes: number[] = []
  #start = 0
  #count = 0
  #bytes = 0

  constructor(messagesMax: number, bytesMax: number) {
    this.#window = this.#messagesMax = messagesMax
    this.#bytesMax = bytesMax
  }

  get count(): number {
    return this.#count
  }

  get isFull(): boolean {
    return this.#count >= this.#window || this.#bytes >= this.#bytesMax
  }

  add(index: LogIndex, bytes: number): void {
    invariant(!this.isFull, 'an append was sent to a peer whose in-flight window is full')
    if (this.#count === this.#indexes.length) this.#grow()
    const at = (this.#start + this.#count) & (this.#indexes.length - 1)
    this.#indexes[at] = index
    this.#sizes[at] = bytes
    this.#count++
    this.#bytes += bytes
  }

  /** Frees every append up to `index`, which the peer has acknowledged. */
  free(index: LogIndex): void {
    const mask = this.#indexes.length - 1
    while (this.#count > 0 && (this.#indexes[this.#start] ?? 0) <= index) {
      this.#bytes -= this.#sizes[this.#start] ?? 0
      this.#start = (this.#start + 1) & mask
      this.#count--
      if (this.#window < this.#messagesMax) this.#window++
    }
  }

  /**
   * After a rejection the appends in flight are sent again, and each of them can be rejected in turn. With a fixed
   * window, a network that keeps losing or reordering messages would multiply the appends.
   */
  halveWindow(): void {
    if (this.#window > messagesMin) this.#window = Math.max(Math.floor(this.#window / 2), messagesMin)
  }

  clear(): void {
    this.#start = 0
    this.#count = 0
    this.#bytes = 0
  }

  // Doubles the capacity, which is always a power of two, and moves the oldest append to position 0.
  #grow(): void {
    const size = this.#indexes.length
    const indexes = new Array<LogIndex>(Math.max(1, size * 2)).fill(0)
    const sizes = indexes.slice()
    for (let i = 0; i < size; i++) {
      const at = (this.#start + i) & (size - 1)
      indexes[i] = this.#indexes[at] ?? 0
      sizes[i] = this.#sizes[at] ?? 0
    }
    this.#indexes = indexes
    this.#sizes = sizes
    this.#start = 0
  }
}
