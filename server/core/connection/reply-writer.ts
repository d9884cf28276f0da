// ReplyWriter: the output side of a connection. It keeps replies and published messages in order, encodes them for its
// outbox, and reports their memory to `Memory`. A message for an idle connection is sent at the end of the turn.
//
// For example, the replies to a pipeline of ten INCRs are collected, and are encoded and written together. If the client
// does not read and its socket fills, `write` returns a promise, for which the connection waits before it answers further
// requests.
import type { Connection } from '../../base/net/connection.ts'
import { longBytes, type Reply, sizeOf } from '../../base/protocol/reply.ts'
import type { Codec } from '../../base/protocol/request.ts'
import type { Caller } from '../commands/base/caller.ts'
import { earlyReplyBytesMax, type Limits } from './limits.ts'
import type { Holder, Memory } from './memory.ts'
import { Outbox } from './outbox.ts'

/** The part of a connection that the writer uses. */
export interface Writing extends Holder {
  readonly caller: Caller
  readonly codec: Codec | undefined
}

/** Replies longer than this are encoded and sent in chunks of about this size. */
const chunkBytes = 128 * 2 ** 10
/** The default of `stalledMs` for SYNC, whose snapshot keeps disk space. It equals Redis' repl-timeout. */
const syncStalledMs = 60_000
/** One tick is no proof, because the server itself may have stood still since the last one. */
const stalledTicksMin = 2

/** It stays empty. An array for each idle connection would be read from cold memory by its next request. */
const noReplies: Reply[] = []

export class ReplyWriter {
  readonly #socket: Connection
  readonly #connection: Writing
  readonly #limits: Limits
  readonly #memory: Memory
  readonly #outbox: Outbox
  /** The replies and messages that are not encoded yet, and their approximate size. */
  #replies = noReplies
  #bytes = 0
  /** Long values among them whose memory has no other user. They are freed once they are encoded. */
  #owned: Set<Uint8Array> | undefined
  /** The rest of a long reply that is being sent in chunks. */
  #chunks: Iterator<Buffer, void> | undefined
  /** The encoded beginning of a long value, which can only be freed as a whole. */
  #keptBytes = 0
  /** The size of the messages that the client has not taken, at most. */
  #pushedBytes = 0
  /** Its output has a long reply without a reservation, or a message that has found the socket full. */
  #hasUnreserved = false
  /** The ticks for which the full socket has taken nothing, and `sentBytes` at the last tick. */
  #stalledTicks = 0
  #sentAtTick = 0
  #isFlushPlanned = false
  /** Bytes of replies sent before the login. */
  #earlyReplyBytes = 0
  #encodedBytes = 0
  /** Ends the wait for room in the socket. */
  #wake: (() => void) | undefined
  /** While a reply is streamed, the messages that wait for its end. */
  #delayed: { readonly messages: Reply[]; bytes: number } | undefined

  constructor(socket: Connection, connection: Writing, limits: Limits, memory: Memory) {
    this.#socket = socket
    this.#connection = connection
    this.#limits = limits
    this.#memory = memory
    this.#outbox = new Outbox(socket, connection.caller.server.store)
  }

  /** Whether the client has to take replies before more can be written. */
  get isBlocked(): boolean {
    return this.#wake !== undefined || this.#socket.writableNeedDrain
  }

  /** @see Holder.isBehind */
  get isBehind(): boolean {
    if (!this.#outbox.isFull) return false
    return this.#hasUnreserved || (this.#stalledTicks >= stalledTicksMin && this.sentBytes === this.#sentAtTick)
  }

  tick(): void {
    const { sentBytes } = this
    this.#stalledTicks = this.#outbox.isFull && sentBytes === this.#sentAtTick ? this.#stalledTicks + 1 : 0
    this.#sentAtTick = sentBytes
    // A request that waits for long must not keep back the replies before it.
    if (this.#connection.isServing) this.sendFinished()
  }

  /** Serving goes on only when the socket has room. */
  get waitsForRoom(): boolean {
    return this.#wake !== undefined
  }

  /** The bytes that the system has not taken yet. A long value counts in full until all of it is encoded. */
  get unsentBytes(): number {
    return this.#bytes + this.#keptBytes + this.#outbox.bytes
  }

  /** The bytes that the system has taken so far. */
  get sentBytes(): number {
    return this.#encodedBytes - this.#outbox.bytes
  }

  get isEmpty(): boolean {
    return this.#replies.length === 0
  }

  /** A slice of replies is complete and has to be written before the next group of requests runs. */
  get hasSlice(): boolean {
    return this.#bytes >= this.#limits.replyBytesMax || this.#replies.length >= this.#limits.batchMax
  }

  /** A long reply is being sent chunk by chunk. */
  get isInChunks(): boolean {
    return this.#chunks !== undefined
  }

  /** Owned values are freed only with `isRead`, because a read among writes may return the value that one of them stores. */
  add(replies: Reply[], bytes: number, isRead: boolean): void {
    if (bytes > chunkBytes && this.#connection.caller.link.reservation?.isHeld !== true) this.#hasUnreserved = true
    this.#append(replies, bytes, isRead)
    if (this.#delayed === undefined) return
    const { messages } = this.#delayed
    this.#delayed = undefined
    for (const message of messages) this.push(message)
  }

  /** Sends the replies so far, and then the next chunks of one that `add` will complete. @see Output.send */
  async stream(chunks: Reply[], heldBytes = 0): Promise<void> {
    if (chunks.length > 0) {
      this.#delayed ??= { messages: [], bytes: 0 }
      this.#append(chunks, sizeOf(chunks), true)
    }
    for (let full = this.write(); full !== undefined; full = this.write()) {
      // The end of the wait corrects the account.
      this.#memory.output(this.#connection, heldBytes)
      await full
      if (this.isEmpty && !this.isInChunks) return
    }
  }

  /** Adds a message that is no reply to a request. Disconnects a client that leaves too many such messages unread. */
  push(message: Reply): void {
    const bytes = sizeOf([message])
    const delayed = this.#delayed
    if (this.#connection.outputBytes > 0) this.#hasUnreserved ||= this.#outbox.isFull
    if (delayed !== undefined) {
      delayed.messages.push(message)
      delayed.bytes += bytes
    }
    if ((delayed?.bytes ?? this.#appendMessage(message, bytes)) > (this.#limits.pushedBytesMax || Infinity)) {
      this.#connection.caller.server.statistics.counts.subscribersCut++
      this.#connection.disconnect('limits.subscriber (client-output-buffer-limit)')
    } else if (delayed === undefined) this.#memory.output(this.#connection, bytes)
  }

  /**
   * Writes the replies to the socket. If it is full, returns a promise for the time when it has room again or is
   * closed.
   */
  write(): Promise<undefined> | undefined {
    if (!this.flush() && !this.#socket.destroyed) return this.#whenDrained()
    this.#hasUnreserved = false
    this.#memory.output(this.#connection, -this.#connection.outputBytes)
    return undefined
  }

  /** Sends the replies so far while a later request runs. If the socket is full, they are left to the next `write`. */
  sendFinished(): void {
    if (this.isEmpty || this.isBlocked || this.isInChunks || this.#bytes > chunkBytes) return
    const bytes = this.#bytes
    if (this.flush()) this.#memory.output(this.#connection, -Math.min(bytes, this.#connection.outputBytes))
  }

  /** Encodes and sends what is ready. Returns false if the socket is full; replies may then be left. */
  flush(): boolean {
    const replies = this.#replies
    const owned = this.#owned
    const { codec, caller } = this.#connection
    if (this.#chunks !== undefined && !this.#sendChunks()) return false
    if (replies.length === 0 || codec === undefined) return !this.#outbox.hasBacklog
    this.#replies = noReplies
    this.#owned = undefined
    if (this.#socket.destroyed) {
      this.#bytes = 0
      return true
    }
    if (this.#bytes > chunkBytes) {
      this.#chunks = codec.chunks(replies, chunkBytes, (part) => {
        this.#keptBytes = part.kind === 'encoded' ? (part.keptBytes ?? 0) : 0
        if (part.kind === 'value' && owned?.delete(part.value) === true) caller.server.store.discard(part.value)
      })
      return this.#sendChunks()
    }
    this.#bytes = 0
    const bytes = codec.encode(replies)
    if (owned !== undefined) for (const value of owned) caller.server.store.discard(value)
    return this.#send(bytes)
  }

  /** Writes all that is left, even if the socket is full. */
  finish(): void {
    while (!this.flush() && this.isInChunks);
    this.#outbox.finish()
  }

  /** The socket has room again. */
  drained(): void {
    if (!this.#outbox.sendBacklog()) this.#account()
    else if (this.#wake === undefined) {
      this.#socket.setTimeout(0)
      this.#flushIfIdle()
    }
    // A socket that takes every chunk at once drains within the same turn of the event loop. The next chunk of a long
    // reply waits for the next turn, so that other connections are served between two chunks.
    else if (this.isInChunks) setImmediate(this.#wake)
    else this.#wake()
  }

  /** Ends the wait for room: the socket is closed, or further replies are to wait in memory. */
  stopWaiting(): void {
    this.#wake?.()
  }

  #append(replies: Reply[], bytes: number, isRead: boolean): void {
    this.#memory.output(this.#connection, bytes)
    if (isRead && bytes > longBytes) for (const reply of replies) this.#own(reply)
    if (this.#replies.length === 0) this.#replies = replies
    else for (const reply of replies) this.#replies.push(reply)
    this.#bytes += bytes
  }

  #own(reply: Reply): void {
    if (reply.kind === 'array') for (const item of reply.items) this.#own(item)
    else if (reply.kind === 'value' && reply.isOwned === true)
      this.#owned = (this.#owned ?? new Set<Uint8Array>()).add(reply.value)
  }

  /** Returns the size of the messages that the client has not taken. */
  #appendMessage(message: Reply, bytes: number): number {
    this.#pushedBytes = Math.min(this.#pushedBytes, this.unsentBytes) + bytes
    if (this.#replies.length === 0) this.#replies = [message]
    else this.#replies.push(message)
    this.#bytes += bytes
    if (!this.#connection.isServing && !this.#isFlushPlanned) {
      this.#isFlushPlanned = true
      process.nextTick(() => {
        this.#isFlushPlanned = false
        this.#flushIfIdle()
      })
    }
    return this.#pushedBytes
  }

  #flushIfIdle(): void {
    if (this.#connection.isServing) return
    const isFull = !this.flush()
    if (isFull) this.#socket.setTimeout(this.#limits.stalledMs)
    this.#account(isFull ? this.unsentBytes : 0)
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

  /** Returns false if the socket is full. Closes unauthenticated connections after 1 KiB of replies. */
  #send(bytes: Buffer): boolean {
    const { caller, isServing } = this.#connection
    const { counts } = caller.server.statistics
    this.#encodedBytes += bytes.length
    counts.bytesSent += bytes.length
    counts.socketWrites++
    if (!caller.isAuthenticated) {
      this.#earlyReplyBytes += bytes.length
      if (this.#earlyReplyBytes > earlyReplyBytesMax) {
        this.#socket.destroy()
        return true
      }
    }
    return this.#outbox.send(bytes, isServing)
  }

  #account(bytes: number = this.unsentBytes): void {
    if (bytes === 0) this.#hasUnreserved = false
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
