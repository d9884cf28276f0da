// Outbox: passes the encoded output of a connection to its socket. While the connection is being served, the output is
// held back until the end of the turn, so that all connections send together. While the socket is full, it waits here.
import { ownCopy } from '../../../lib/internal/base.ts'
import type { Connection } from '../../base/net/connection.ts'
import { type HeldOutput, turn } from '../../base/net/turn.ts'
import { longBytes } from '../../base/protocol/reply.ts'
import type { Store } from '../store/store.ts'
import { ByteQueue } from './byte-queue.ts'

/** Replies up to this size are held here until the end of the turn; that costs less than corking the socket. */
const shortBytes = 4 * 2 ** 10

export class Outbox implements HeldOutput {
  readonly #socket: Connection
  readonly #store: Store
  /** The output that waits for the socket's next 'drain'. */
  readonly #backlog = new ByteQueue()
  /** The turn will call `release`. */
  #isHeld = false
  #held: Buffer | undefined
  #isCorked = false

  constructor(socket: Connection, store: Store) {
    this.#socket = socket
    this.#store = store
  }

  /** The bytes that the system has not taken yet. */
  get bytes(): number {
    return this.#backlog.bytes + (this.#held?.length ?? 0) + this.#socket.writableLength
  }

  /** The system takes no more. A corked socket only looks full. */
  get isFull(): boolean {
    return !this.#isCorked && this.#socket.writableNeedDrain && this.bytes > 0
  }

  get hasBacklog(): boolean {
    return this.#backlog.bytes > 0
  }

  /** Returns false if the socket is full. */
  send(bytes: Buffer, isServing: boolean): boolean {
    if (this.#backlog.bytes > 0 || this.#socket.writableNeedDrain) {
      if (bytes.length > longBytes) this.#backlog.push(bytes)
      else this.#backlog.pushCopy(bytes)
      return false
    }
    // A socket that copies short data sends it at the end of the turn by itself.
    if (isServing && (this.#isHeld || this.#socket.copies?.(bytes.length) !== true)) return this.#hold(bytes)
    return this.#write(bytes)
  }

  /** Has to be called when the socket has room again. Returns false if the backlog has filled it. */
  sendBacklog(): boolean {
    while (this.hasBacklog) if (!this.#write(this.#backlog.next(longBytes, false) as Buffer)) return false
    return true
  }

  /** Sends the output that was held back until the end of the turn. */
  release(): void {
    this.#isHeld = false
    this.#writeHeld()
    if (this.#isCorked) {
      this.#isCorked = false
      this.#socket.uncork()
    }
  }

  /** Writes everything that is left, even if the socket is full. */
  finish(): void {
    this.release()
    while (this.hasBacklog && !this.#socket.destroyed) this.sendBacklog()
  }

  #hold(bytes: Buffer): boolean {
    if (!this.#isHeld) {
      this.#isHeld = true
      turn.hold(this)
      if (bytes.length <= shortBytes && this.#socket.writableLength === 0) {
        this.#held = bytes
        return true
      }
    }
    if (!this.#isCorked) {
      this.#isCorked = true
      this.#socket.cork()
    }
    return this.#write(bytes)
  }

  #writeHeld(): void {
    const held = this.#held
    this.#held = undefined
    if (held !== undefined && !this.#socket.destroyed) this.#socket.write(held)
  }

  #write(bytes: Buffer): boolean {
    this.#writeHeld()
    // A socket of Node.js keeps the buffers that wait in it, and each short one would keep Node's pool in memory.
    const isKept = this.#socket.copies === undefined && bytes.length <= shortBytes && this.#socket.writableLength > 0
    if (bytes.length <= longBytes) return this.#socket.write(isKept ? ownCopy(bytes) : bytes)
    return this.#socket.write(bytes, () => this.#store.discard(bytes))
  }
}
