// Mailbox: shared memory through which the main thread and the worker alternate. A long script exchanges two messages
// for each command, and waking a thread takes longer than most commands, so each side spins before it sleeps.
import { availableParallelism } from 'node:os'
import { performance } from 'node:perf_hooks'
import { type MessagePort, receiveMessageOnPort } from 'node:worker_threads'
import { SlabBuffer } from '../../../lib/internal/base.ts'
import { copyOf } from './wasm-stack.ts'

/** The buffers pass through the memory if they fit. A head that is not a number takes the port. */
export interface Message<Head> {
  readonly head: Head
  readonly buffers: Buffer[]
}

export const mailboxBytes = 2 ** 18
// The indexes of the 32-bit words. The bytes of the buffers follow their lengths.
const activeSide = 0
const headWord = 1
const countWord = 2
const firstLength = 3

const onPort = -1
const spinMs = availableParallelism() > 1 ? 0.05 : 0
const pauseMax = 1_024

export class Mailbox<Sent, Received> {
  readonly #words: Int32Array
  readonly #bytes: Buffer
  readonly #port: MessagePort
  /** The value of the word `activeSide` while the other side works. It begins with 0, for the main thread. */
  readonly #other: number
  /** Spinning is in vain while the other thread has no core, so each failure doubles a pause, counted in messages. */
  #pause = 0
  #pauseLeft = 0

  constructor(memory: SharedArrayBuffer, port: MessagePort, side: 'main' | 'worker') {
    this.#words = new Int32Array(memory)
    this.#bytes = Buffer.from(memory)
    this.#port = port
    this.#other = side === 'main' ? 1 : 0
  }

  send(head: Sent, buffers: readonly Buffer[] = []): void {
    let at = 4 * (firstLength + buffers.length)
    const size = buffers.reduce((sum, { length }) => sum + length, at)
    const own = size > mailboxBytes ? new ArrayBuffer(4 * Math.ceil(size / 4)) : undefined
    const words = own === undefined ? this.#words : new Int32Array(own)
    const bytes = own === undefined ? this.#bytes : Buffer.from(own)
    words[countWord] = buffers.length
    for (let i = 0; i < buffers.length; i++) {
      const buffer = buffers[i] as Buffer
      words[firstLength + i] = buffer.length
      if (buffer.length > 48) bytes.set(buffer, at)
      else for (let j = 0; j < buffer.length; j++) bytes[at + j] = buffer[j] as number
      at += buffer.length
    }
    const isInMemory = typeof head === 'number' && own === undefined
    if (!isInMemory) this.#port.postMessage({ head, own }, own === undefined ? [] : [own])
    this.#words[headWord] = isInMemory ? head : onPort
    Atomics.store(this.#words, activeSide, this.#other)
    Atomics.notify(this.#words, activeSide)
  }

  /** Blocks until a message has arrived, and returns false if that takes longer than `timeoutMs`. */
  wait(timeoutMs: number): boolean {
    if (this.#pauseLeft-- <= 0) {
      const untilMs = performance.now() + spinMs
      let spins = 0
      while (!this.#hasMessage() && (++spins % 64 !== 0 || performance.now() < untilMs));
      this.#pause = this.#hasMessage() ? this.#pause >> 1 : Math.min(pauseMax, 2 * this.#pause + 1)
      this.#pauseLeft = this.#hasMessage() ? 0 : this.#pause
    }
    // The notification for an earlier message can arrive late.
    while (!this.#hasMessage())
      if (Atomics.wait(this.#words, activeSide, this.#other, timeoutMs) === 'timed-out') return false
    return true
  }

  /** Resolves when a message may have arrived, or after `close`. */
  async arrival(): Promise<void> {
    await Atomics.waitAsync(this.#words, activeSide, this.#other).value
  }

  /** REQUIRES: a message has arrived. */
  receive(): Message<Received> {
    const word = this.#words[headWord]
    const { head, own } =
      word === onPort ? (receiveMessageOnPort(this.#port)?.message ?? {}) : { head: word, own: undefined }
    const words = own === undefined ? this.#words : new Int32Array(own)
    const count = words[countWord] as number
    const start = 4 * (firstLength + count)
    let size = 0
    for (let i = 0; i < count; i++) size += words[firstLength + i] as number
    const { buffer, byteOffset } = own === undefined ? copyOf(this.#bytes, start, size) : Buffer.from(own, start, size)
    const buffers: Buffer[] = []
    for (let i = 0, at = byteOffset; i < count; i++) {
      const length = words[firstLength + i] as number
      buffers.push(new SlabBuffer(buffer, at, length))
      at += length
    }
    return { head, buffers }
  }

  close(): void {
    this.#port.close()
    Atomics.notify(this.#words, activeSide)
  }

  #hasMessage(): boolean {
    return Atomics.load(this.#words, activeSide) !== this.#other
  }
}
