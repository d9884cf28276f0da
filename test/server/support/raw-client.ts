// RawClient: sends bytes or RESP requests, and returns the bytes that arrive. It never repeats a request.
import { once } from 'node:events'
import type { Socket } from 'node:net'
import { connect } from 'node:net'

/** A port on loopback, or a Unix socket. */
export type Target = { readonly port: number } | { readonly path: string }

export function socketTo(target: Target, allowHalfOpen = false): Socket {
  const address = 'path' in target ? { path: target.path } : { host: '127.0.0.1', port: target.port }
  return connect({ ...address, allowHalfOpen, noDelay: true })
}

export type Request = readonly Buffer[]

/** Each character of a string is one byte. */
export const requestOf = (...words: readonly (string | number | Buffer)[]): Request =>
  words.map((word) => (Buffer.isBuffer(word) ? word : Buffer.from(String(word), 'latin1')))

/** Encodes a request independently of the product's encoder. */
export const bytesOf = (request: Request): Buffer => encode([request])

function encode(requests: readonly Request[]): Buffer {
  const chunks: Buffer[] = []
  let text = ''
  for (const request of requests) {
    text += `*${request.length}\r\n`
    for (const word of request) {
      text += `$${word.length}\r\n`
      // Short words are joined faster as text, and long ones as bytes.
      if (word.length < 1_024) text += `${word.toString('latin1')}\r\n`
      else {
        chunks.push(Buffer.from(text, 'latin1'), word)
        text = '\r\n'
      }
    }
  }
  return Buffer.concat([...chunks, Buffer.from(text, 'latin1')])
}

/** The bytes of a request whose strings are UTF-8. */
export const respOf = (...words: readonly (string | Buffer)[]): Buffer =>
  bytesOf(words.map((word) => (typeof word === 'string' ? Buffer.from(word) : word)))

export class RawClient {
  readonly socket: Socket
  #received: Buffer[] = []
  #length = 0
  #isEnded = false
  #wake = () => {}

  private constructor(socket: Socket) {
    this.socket = socket
    socket.on('data', (chunk: Buffer) => {
      this.#received.push(chunk)
      this.#length += chunk.length
      this.#wake()
    })
    const ended = () => {
      this.#isEnded = true
      this.#wake()
    }
    socket.on('end', ended)
    socket.on('close', ended)
    socket.on('error', ended)
  }

  /** With `allowHalfOpen`, the client's side stays open when the server ends its own. */
  static async connect(target: Target, { allowHalfOpen = false } = {}): Promise<RawClient> {
    const socket = socketTo(target, allowHalfOpen)
    await once(socket, 'connect')
    return new RawClient(socket)
  }

  /** Returns undefined if the connection fails. */
  static tryConnect(target: Target): Promise<RawClient | undefined> {
    return RawClient.connect(target).catch(() => undefined)
  }

  get isEnded(): boolean {
    return this.#isEnded
  }

  send(bytes: string | Buffer): void {
    this.socket.write(bytes)
  }

  /** Resolves when the system has taken the bytes. */
  sent(bytes: string | Buffer): Promise<void> {
    return new Promise((resolve) => this.socket.write(bytes, () => resolve()))
  }

  /** Returns the next `length` bytes, or fewer if the server ends the connection. */
  async bytes(length: number): Promise<Buffer> {
    while (this.#length < length && !this.#isEnded) await this.#more()
    return this.#take(length)
  }

  /** Sends a request and returns as many bytes as `reply` has, for comparison. */
  async exchange(request: string, reply: string): Promise<string> {
    this.send(request)
    return (await this.bytes(Buffer.byteLength(reply))).toString()
  }

  /**
   * Sends all requests at once and resolves with the bytes of each reply in latin1. `count` is the number of replies if
   * it differs from the number of requests.
   */
  async ask(requests: readonly Request[], count = requests.length): Promise<string[]> {
    this.send(encode(requests))
    const replies: string[] = []
    while (replies.length < count) {
      const end = endOfReply(this.#joined(), 0)
      if (end !== -1) replies.push(this.#take(end).toString('latin1'))
      else if (this.#isEnded) throw new Error(`the connection ended after ${replies.length} of ${count} replies`)
      else await this.#more()
    }
    return replies
  }

  /** The reply to one request. */
  async reply(...words: readonly (string | number | Buffer)[]): Promise<string> {
    return (await this.ask([requestOf(...words)])).join('')
  }

  /** Returns undefined if the connection is lost, or closed because `timeoutMs` have passed. 0 means no limit. */
  async tryAsk(request: Request, timeoutMs = 0): Promise<string | undefined> {
    const timer = timeoutMs === 0 ? undefined : setTimeout(() => this.close(), timeoutMs)
    const [reply] = await this.ask([request]).catch(() => [])
    clearTimeout(timer)
    return reply
  }

  /** Returns everything up to the end of the connection. */
  async rest(): Promise<string> {
    while (!this.#isEnded) await this.#more()
    return (await this.bytes(this.#length)).toString()
  }

  end(): void {
    this.socket.end()
  }

  close(): void {
    this.socket.destroy()
  }

  [Symbol.dispose](): void {
    this.close()
  }

  #joined(): Buffer {
    if (this.#received.length !== 1) this.#received = [Buffer.concat(this.#received)]
    return this.#received[0] as Buffer
  }

  #take(length: number): Buffer {
    const all = this.#joined()
    this.#received = length < all.length ? [all.subarray(length)] : []
    this.#length = Math.max(all.length - length, 0)
    return all.subarray(0, length)
  }

  #more(): Promise<void> {
    return new Promise((resolve) => {
      this.#wake = resolve
    })
  }
}

/** Returns where the reply that begins at `at` ends, or -1 if it is incomplete. */
export function endOfReply(bytes: Buffer, at: number): number {
  let lineEnd = at
  while (lineEnd + 1 < bytes.length && (bytes[lineEnd] !== 13 || bytes[lineEnd + 1] !== 10)) lineEnd++
  if (lineEnd + 1 >= bytes.length) return -1
  const kind = String.fromCharCode(bytes[at] as number)
  const end = lineEnd + 2
  if (!'$=!*~>%'.includes(kind)) return end
  const count = Number(bytes.latin1Slice(at + 1, lineEnd))
  if (count < 0) return end
  if ('$=!'.includes(kind)) return end + count + 2 <= bytes.length ? end + count + 2 : -1
  let next = end
  for (let left = kind === '%' ? 2 * count : count; left > 0 && next !== -1; left--) next = endOfReply(bytes, next)
  return next
}
