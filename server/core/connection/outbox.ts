// Outbox: the output of a connection, which consists of replies and published messages in order. While the connection is
// being served, the output is held back until the end of the turn, so that all connections send together. A message for
// an idle connection is sent at the end of the turn, too.
import type { Connection } from '../../base/net/connection.ts'
import { type HeldOutput, turn } from '../../base/net/turn.ts'
import type { Reply } from '../../base/protocol/reply.ts'
import type { Codec } from '../../base/protocol/request.ts'
import type { Store } from '../store/store.ts'
import { ByteQueue } from './byte-queue.ts'

/**
 * Values and replies longer than this are freed as soon as they are sent, because the garbage collector would free them
 * late.
 */
const longBytes = 64 * 2 ** 10
/** Replies up to this size are held here until the end of the turn; that costs less than corking the socket. */
const shortBytes = 4 * 2 ** 10
/** Replies longer than this are encoded and sent in chunks of about this size. */
const chunkBytes = 128 * 2 ** 10

export interface OutboxOwner {
  readonly store: Store

  readonly codec: Codec | undefined
  /** Requests are being answered; the owner calls `flush` itself. */
  readonly isServing: boolean
  /** Called before bytes are written to the socket. False forbids the write. */
  maySend(bytes: number): boolean
  /**
   * A flush that the outbox scheduled itself is complete. `isFull`: the socket asks for no more writes until it drains.
   */
  flushed(isFull: boolean): void
}

export class Outbox implements HeldOutput {
  readonly #socket: Connection
  readonly #owner: OutboxOwner
  /** Encoded output that waits for the socket's next 'drain'. */
  readonly #backlog = new ByteQueue()
  #replies: Reply[] = []
  /** The rest of a long reply that is being sent in chunks. */
  #chunks: Iterator<Buffer, void> | undefined
  /** Long values among the replies whose memory has no other user. They are freed once they are encoded. */
  #owned: Uint8Array[] = []
  #bytes = 0
  /** The encoded beginning of a long value, which can only be freed as a whole. */
  #keptBytes = 0
  /** The size of the messages that the client has not taken, at most. */
  #pushedBytes = 0
  #isFlushPlanned = false
  /** The turn will call `release`. */
  #isHeld = false
  #held: Buffer | undefined
  #isCorked = false

  constructor(socket: Connection, owner: OutboxOwner) {
    this.#socket = socket
    this.#owner = owner
  }

  get count(): number {
    return this.#replies.length
  }

  /** The approximate size of the replies that are not written to the socket yet. */
  get bytes(): number {
    return this.#bytes
  }

  /** The bytes that the system has not taken yet. A long value counts in full until all of it is encoded. */
  get unsentBytes(): number {
    return this.#bytes + this.#keptBytes + this.encodedBytes
  }

  /** The part of `unsentBytes` that is encoded. */
  get encodedBytes(): number {
    return this.#backlog.bytes + (this.#held?.length ?? 0) + this.#socket.writableLength
  }

  /** `isOwned`: the memory of the values has no other user. */
  add(answers: Reply[], bytes: number, isOwned: boolean): void {
    if (isOwned && bytes > longBytes) for (const answer of answers) this.#own(answer)
    if (this.#replies.length === 0) this.#replies = answers
    else for (const answer of answers) this.#replies.push(answer)
    this.#bytes += bytes
  }

  /** Adds a published message. Returns the size of the messages that the client has not taken. */
  push(reply: Reply, bytes: number): number {
    this.#pushedBytes = Math.min(this.#pushedBytes, this.unsentBytes) + bytes
    this.#replies.push(reply)
    this.#bytes += bytes
    if (!this.#owner.isServing && !this.#isFlushPlanned) {
      this.#isFlushPlanned = true
      process.nextTick(() => {
        this.#isFlushPlanned = false
        if (!this.#owner.isServing) this.#owner.flushed(!this.flush())
      })
    }
    return this.#pushedBytes
  }

  #own(reply: Reply): void {
    if (reply.kind === 'value' && reply.value.length > longBytes) this.#owned.push(reply.value)
    else if (reply.kind === 'array') for (const item of reply.items) this.#own(item)
  }

  /** A long reply is being sent in chunks. */
  get isInChunks(): boolean {
    return this.#chunks !== undefined
  }

  /** Writes everything to the socket. Returns false if the socket is full; replies may then be left. */
  flush(): boolean {
    const replies = this.#replies
    const { codec } = this.#owner
    if (this.#chunks !== undefined && !this.#sendChunks()) return false
    if (replies.length === 0 || this.#socket.destroyed || codec === undefined) return this.#backlog.bytes === 0
    this.#replies = []
    if (this.#bytes > chunkBytes) {
      const owned = new Set(this.#owned)
      this.#owned = []
      this.#chunks = codec.chunks(replies, chunkBytes, (part) => {
        this.#keptBytes = part.kind === 'encoded' ? (part.keptBytes ?? 0) : 0
        if (part.kind === 'value' && owned.delete(part.value)) this.#owner.store.discard(part.value)
      })
      return this.#sendChunks()
    }
    this.#bytes = 0
    const bytes = codec.encode(replies)
    this.#discardOwned()
    return this.#send(bytes)
  }

  /** Returns true when all chunks are written and the socket has room for more. */
  #sendChunks(): boolean {
    while (this.#chunks !== undefined && !this.#socket.destroyed) {
      const { value: bytes } = this.#chunks.next()
      if (bytes === undefined) break
      this.#bytes = Math.max(0, this.#bytes - bytes.length)
      if (!this.#send(bytes)) return false
    }
    this.#chunks = undefined
    this.#bytes = 0
    return true
  }

  /** Writes everything that is left, even if the socket is full. */
  finish(): void {
    for (let flushed = this.flush(); !flushed && this.#chunks !== undefined; ) flushed = this.flush()
    this.release()
    while (this.#backlog.bytes > 0 && !this.#socket.destroyed) this.sendBacklog()
  }

  /** Has to be called when the socket has room again. Returns false if the backlog has filled it. */
  sendBacklog(): boolean {
    while (this.#backlog.bytes > 0) {
      this.#writeHeld()
      if (!this.#socket.write(this.#backlog.next(longBytes, false) as Buffer)) return false
    }
    return true
  }

  #discardOwned(): void {
    if (this.#owned.length === 0) return
    for (const value of this.#owned) this.#owner.store.discard(value)
    this.#owned = []
  }

  #send(bytes: Buffer): boolean {
    if (!this.#owner.maySend(bytes.length)) return true
    if (this.#backlog.bytes > 0 || this.#socket.writableNeedDrain) {
      if (bytes.length > longBytes) this.#backlog.push(bytes)
      else this.#backlog.pushCopy(bytes)
      return false
    }
    // A socket that copies short data sends it at the end of the turn by itself.
    if (this.#owner.isServing && (this.#isHeld || this.#socket.copies?.(bytes.length) !== true))
      return this.#hold(bytes)
    this.#writeHeld()
    return this.#write(bytes)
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
    this.#writeHeld()
    return this.#write(bytes)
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

  #writeHeld(): void {
    const held = this.#held
    this.#held = undefined
    if (held !== undefined && !this.#socket.destroyed) this.#socket.write(held)
  }

  #write(bytes: Buffer): boolean {
    if (bytes.length <= longBytes) return this.#socket.write(bytes)
    return this.#socket.write(bytes, () => this.#owner.store.discard(bytes))
  }
}
