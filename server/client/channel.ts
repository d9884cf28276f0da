// Channel: pipelined requests on a socket. Requests of one turn of the event loop are sent in one write, and replies are
// assigned to the requests in order. A channel ends once, and then returns its unanswered requests. The connections of
// varve/client and of the command line are built on it.
import type { Socket } from 'node:net'
import type { Clock } from '../../lib/internal/base.ts'
import { Push, ReplyError, ReplyParser, type ReplyValue } from '../base/protocol/resp-replies.ts'
import { nextTick } from './clock.ts'
import { Fifo } from './fifo.ts'

export interface ChannelOptions<Request> {
  readonly clock: Clock
  /** Ends the channel if requests are unanswered, and for so long nothing arrives and no upload makes progress. */
  readonly silenceMs: number
  /** Is called each time that requests are unanswered and nothing has arrived for `afterMs`. */
  readonly quiet?: { readonly afterMs: number; readonly call: () => void } | undefined
  /** The longest value that is accepted in a reply. */
  readonly valueBytesMax?: number
  /** @see ReplyParser */
  readonly keepsTypes?: boolean
  onReply(request: Request, reply: ReplyValue): void
  /** Called after `onReply` for all replies that arrived together. */
  onReplies(): void
  /** `unanswered` are the requests without a reply, in the order in which they were sent. */
  onEnd(unanswered: readonly Request[], reason: EndReason): void
}

/**
 * Why a channel ended: a ChannelError, an error of the socket, the argument of `destroy`, or an error reply that the
 * server sent without a request. A server that has too many connections sends such a reply.
 */
export type EndReason = Error | ReplyError

export class ChannelError extends Error {
  readonly code: 'ERR_CLOSED' | 'ERR_TIMEOUT' | 'ERR_PROTOCOL'

  constructor(code: ChannelError['code'], message: string, cause?: unknown) {
    super(message, { cause })
    this.code = code
  }
}

export class Channel<Request extends { readonly bytes: Buffer }> {
  readonly #socket: Socket
  readonly #options: ChannelOptions<Request>
  readonly #parser: ReplyParser
  readonly #sent = new Fifo<Request>()
  #outgoing: Buffer[] = []
  #isOpen = true
  /** When data last arrived or an upload was completed. */
  #activeMs = 0
  #stopWatching: (() => void) | undefined
  #onMessage: ((message: ReplyValue) => void) | undefined
  /** Size of the requests without a reply. */
  unansweredBytes = 0

  constructor(socket: Socket, options: ChannelOptions<Request>) {
    this.#socket = socket
    this.#options = options
    const { valueBytesMax, silenceMs } = options
    this.#parser = new ReplyParser(
      valueBytesMax === undefined ? {} : { blobBytesMax: valueBytesMax },
      options.keepsTypes
    )
    socket.setNoDelay(true)
    socket.setTimeout(silenceMs)
    socket.on('timeout', () => {
      if (this.#isUploading && !this.#sent.isEmpty) this.#endSilent()
    })
    socket.on('drain', () => this.#noteActivity())
    socket.on('data', (chunk: Buffer) => this.#receive(chunk))
    socket.on('error', (error) => this.#finish(error))
    socket.on('close', () => this.#finish(new ChannelError('ERR_CLOSED', 'the server closed the connection')))
  }

  get isOpen(): boolean {
    return this.#isOpen
  }

  /** The number of requests without a reply. */
  get unanswered(): number {
    return this.#sent.length
  }

  /** Whether requests are buffered for the write at the end of this turn. */
  get isWriting(): boolean {
    return this.#outgoing.length > 0
  }

  everyUnanswered(holds: (request: Request) => boolean): boolean {
    return this.#sent.every(holds)
  }

  /** With `mayWait` the server may be silent for any time. REQUIRES: isOpen. */
  send(request: Request, mayWait = false): void {
    this.unansweredBytes += request.bytes.length
    if (this.#sent.isEmpty && !mayWait) this.#watch()
    this.#sent.push(request)
    // process.nextTick runs after the pending microtasks, so all requests of this turn share one write.
    if (this.#outgoing.push(request.bytes) === 1) nextTick(() => this.#flush())
  }

  /**
   * Sends a request that is answered by any number of messages. From now on, `onMessage` gets the pushes and whatever
   * arrives without a request. REQUIRES: isOpen.
   */
  listen(bytes: Buffer, onMessage: (message: ReplyValue) => void): void {
    this.#onMessage = onMessage
    this.#outgoing.push(bytes)
    this.#flush()
  }

  /**
   * Closes the socket after everything that was sent is answered. `lingerMs` is the time limit for the server to close
   * its side. Idempotent.
   */
  async close(lingerMs: number): Promise<void> {
    if (!this.#isOpen && this.#socket.closed) return
    const closed = new Promise<void>((resolve) => this.#socket.once('close', () => resolve()))
    this.#flush()
    this.#socket.end()
    const release = this.#options.clock.after(lingerMs, () => this.#socket.destroy())
    await closed
    release()
  }

  /** Closes the socket immediately. */
  destroy(reason: EndReason): void {
    this.#finish(reason)
    this.#socket.destroy()
  }

  #flush(): void {
    const outgoing = this.#outgoing
    if (outgoing.length === 0) return
    this.#outgoing = []
    if (this.#isOpen) this.#socket.write(outgoing.length === 1 ? (outgoing[0] as Buffer) : Buffer.concat(outgoing))
  }

  #receive(chunk: Buffer): void {
    if (!this.#isOpen) return
    this.#noteActivity()
    let replies: readonly ReplyValue[]
    try {
      replies = this.#parser.push(chunk)
    } catch (error) {
      const said = /^-([^\r\n]{1,200})/.exec(chunk.toString('utf8', 0, 256))?.[1]
      const message = said === undefined ? (error as Error).message : `The server said: ${said}`
      this.destroy(new ChannelError('ERR_PROTOCOL', message, error))
      return
    }
    for (const reply of replies) {
      if (this.#onMessage !== undefined && (reply instanceof Push || this.#sent.isEmpty)) {
        if (this.#isOpen) this.#onMessage(reply)
        continue
      }
      if (reply instanceof Push) continue
      const request = this.#sent.shift()
      if (request === undefined) {
        const isError = reply instanceof ReplyError
        this.destroy(isError ? reply : new ChannelError('ERR_PROTOCOL', 'The server sent a reply without a request.'))
        return
      }
      this.unansweredBytes -= request.bytes.length
      if (this.#sent.isEmpty) this.#unwatch()
      this.#options.onReply(request, reply)
    }
    if (replies.length > 0) this.#options.onReplies()
  }

  /** Whether the system has not taken all bytes yet. Then the timeout of the socket detects a lack of progress. */
  get #isUploading(): boolean {
    return this.#socket.writableLength > 0
  }

  #noteActivity(): void {
    this.#activeMs = this.#options.clock.monotonicMs()
  }

  /** Ends the channel if requests are unanswered and the server is silent for `silenceMs`. */
  #watch(): void {
    const { clock, silenceMs, quiet } = this.#options
    const afterMs = quiet?.afterMs ?? Number.POSITIVE_INFINITY
    this.#noteActivity()
    const look = (ms: number): void => {
      this.#stopWatching = clock.after(Math.ceil(ms), () => {
        const quietMs = clock.monotonicMs() - this.#activeMs
        if (this.#isUploading) this.#noteActivity()
        const leftMs = this.#activeMs + silenceMs - clock.monotonicMs()
        if (leftMs <= 0) return this.#endSilent()
        look(Math.min(leftMs, quietMs < afterMs ? afterMs - quietMs : afterMs))
        if (quietMs >= afterMs) quiet?.call()
      })
    }
    look(Math.min(silenceMs, afterMs))
  }

  #unwatch(): void {
    this.#stopWatching?.()
    this.#stopWatching = undefined
  }

  #endSilent(): void {
    this.destroy(new ChannelError('ERR_TIMEOUT', `the server said nothing for ${this.#options.silenceMs} ms`))
  }

  #finish(reason: EndReason): void {
    if (!this.#isOpen) return
    this.#isOpen = false
    this.#unwatch()
    const unanswered: Request[] = []
    for (let request = this.#sent.shift(); request !== undefined; request = this.#sent.shift()) unanswered.push(request)
    this.#options.onEnd(unanswered, reason)
  }
}
