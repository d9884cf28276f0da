import type { Connection } from '../../base/net/connection.ts'
import { type Reply, sizeOf } from '../../base/protocol/reply.ts'
import type { Codec } from '../../base/protocol/request.ts'
import type { Caller } from '../commands/base/caller.ts'
import type { Store } from '../store/store.ts'
import { earlyReplyBytesMax, type Limits } from './limits.ts'
import type { Holder, Memory } from './memory.ts'
import { Outbox, type OutboxOwner } from './outbox.ts'

/** The part of a connection that the writer uses. */
export interface Writing extends Holder {
  readonly caller: Caller
  readonly codec: Codec | undefined
  /** Its requests are being answered; it writes the replies itself. */
  readonly isServing: boolean
}

export interface WriterContext {
  readonly limits: Limits
  readonly memory: Memory
}

/** The default of `stalledMs` for SYNC, whose snapshot keeps disk space. It equals Redis' repl-timeout. */
const syncStalledMs = 60_000

export class ReplyWriter implements OutboxOwner {
  readonly #socket: Connection
  readonly #connection: Writing
  readonly #limits: Limits
  readonly #memory: Memory
  readonly #outbox: Outbox
  /** Bytes of replies sent before the login. */
  #earlyReplyBytes = 0
  #encodedBytes = 0
  /** Ends the wait for room in the socket. */
  #wake: (() => void) | undefined
  /** While a reply is streamed, the messages that wait for its end. */
  #delayed: { readonly messages: Reply[]; bytes: number } | undefined

  constructor(socket: Connection, connection: Writing, { limits, memory }: WriterContext) {
    this.#socket = socket
    this.#connection = connection
    this.#limits = limits
    this.#memory = memory
    this.#outbox = new Outbox(socket, this)
  }

  get store(): Store {
    return this.#connection.caller.server.store
  }

  get codec(): Codec | undefined {
    return this.#connection.codec
  }

  get isServing(): boolean {
    return this.#connection.isServing
  }

  /** Whether the client has to take replies before more can be written. */
  get isBlocked(): boolean {
    return this.#wake !== undefined || this.#socket.writableNeedDrain
  }

  get unsentBytes(): number {
    return this.#outbox.unsentBytes
  }

  /** The bytes that the system has taken so far. */
  get sentBytes(): number {
    return this.#encodedBytes - this.#outbox.encodedBytes
  }

  get isEmpty(): boolean {
    return this.#outbox.count === 0
  }

  /** A slice of replies is complete and has to be written before the next group of requests runs. */
  get hasSlice(): boolean {
    return this.#outbox.bytes >= this.#limits.replyBytesMax || this.#outbox.count >= this.#limits.batchMax
  }

  /** A long reply is being sent chunk by chunk. */
  get isInChunks(): boolean {
    return this.#outbox.isInChunks
  }

  /** `isOwned`: the memory of the values has no other user, so it can be freed once they are sent. */
  add(replies: Reply[], bytes: number, isOwned: boolean): void {
    this.#memory.output(this.#connection, bytes)
    this.#outbox.add(replies, bytes, isOwned)
    if (this.#delayed === undefined) return
    const { messages } = this.#delayed
    this.#delayed = undefined
    for (const message of messages) this.push(message)
  }

  /** Sends the replies so far, and then the next chunks of one that `add` will complete. */
  async stream(chunks: Reply[]): Promise<void> {
    if (chunks.length > 0) {
      const bytes = sizeOf(chunks)
      this.#delayed ??= { messages: [], bytes: 0 }
      this.#memory.output(this.#connection, bytes)
      this.#outbox.add(chunks, bytes, true)
    }
    for (let full = this.write(); full !== undefined; full = this.write()) {
      await full
      if (this.isEmpty && !this.isInChunks) return
    }
  }

  /** Adds a message that is no reply to a request. Disconnects a client that leaves too many such messages unread. */
  push(message: Reply): void {
    const bytes = sizeOf([message])
    const delayed = this.#delayed
    if (delayed !== undefined) {
      delayed.messages.push(message)
      delayed.bytes += bytes
    }
    if ((delayed?.bytes ?? this.#outbox.push(message, bytes)) > (this.#limits.pushedBytesMax || Infinity)) {
      this.#connection.caller.server.statistics.counts.subscribersCut++
      this.#connection.disconnect('limits.subscriber (client-output-buffer-limit)')
    } else if (delayed === undefined) this.#memory.output(this.#connection, bytes)
  }

  /**
   * Writes the replies to the socket. If it is full, returns a promise for the time when it has room again or is
   * closed.
   */
  write(): Promise<undefined> | undefined {
    if (!this.#outbox.flush() && !this.#socket.destroyed) return this.#whenDrained()
    this.#memory.output(this.#connection, -this.#connection.outputBytes)
    return undefined
  }

  /** Encodes the replies that are ready, before the protocol version changes. */
  flush(): void {
    this.#outbox.flush()
  }

  /** Writes all that is left, even if the socket is full. */
  finish(): void {
    this.#outbox.finish()
  }

  /** The socket has room again. */
  drained(): void {
    if (!this.#outbox.sendBacklog()) {
      this.#account()
      return
    }
    if (this.#wake !== undefined) {
      // A socket that takes every chunk at once drains within the same turn of the event loop. The next chunk of a long
      // reply waits for the next turn, so that other connections are served between two chunks.
      if (this.#outbox.isInChunks) setImmediate(this.#wake)
      else this.#wake()
      return
    }
    this.#socket.setTimeout(0)
    if (!this.isServing) this.flushed(!this.#outbox.flush())
  }

  /** Ends the wait for room: the socket is closed, or further replies are to wait in memory. */
  stopWaiting(): void {
    this.#wake?.()
  }

  /** Closes unauthenticated connections after 1 KiB of replies. */
  maySend(bytes: number): boolean {
    this.#encodedBytes += bytes
    this.#connection.caller.server.statistics.counts.bytesSent += bytes
    this.#connection.caller.server.statistics.counts.socketWrites++
    if (this.#connection.caller.isAuthenticated) return true
    this.#earlyReplyBytes += bytes
    if (this.#earlyReplyBytes <= earlyReplyBytesMax) return true
    this.#socket.destroy()
    return false
  }

  /** Messages were written while the connection was idle. */
  flushed(isFull: boolean): void {
    if (isFull) this.#socket.setTimeout(this.#limits.stalledMs)
    this.#account(isFull ? this.unsentBytes : 0)
  }

  #account(bytes: number = this.unsentBytes): void {
    this.#memory.output(this.#connection, (this.#socket.destroyed ? 0 : bytes) - this.#connection.outputBytes)
  }

  async #whenDrained(): Promise<undefined> {
    const socket = this.#socket
    // The socket's own timer, because only the socket sees how much of a long write the system has taken.
    socket.setTimeout(this.#limits.stalledMs || (this.#connection.caller.isSyncing ? syncStalledMs : 0))
    // A corked socket is full until the end of the turn, even if the client reads.
    const check = setImmediate(() => this.#connection.regulate())
    await new Promise<void>((resolve) => {
      this.#wake = resolve
      if (socket.destroyed) resolve()
    })
    clearImmediate(check)
    this.#wake = undefined
    socket.setTimeout(0)
    this.#account()
  }
}
