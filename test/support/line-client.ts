// A client of the line protocol for tests, with one pipelined connection. Requests of one turn of the event loop leave
// in one write, and replies settle their promises in order. Callers that send many requests await `room()` before each,
// which bounds the unanswered bytes.
//
//   await using client = await LineClient.connect({ host: '127.0.0.1', port: 9000 })
//   await client.put('hello', 'world')
//   await client.get('hello')           // a Buffer, or undefined
import type { Socket } from 'node:net'
import { connect } from 'node:net'
import { LineSplitter } from '../../server/base/protocol/lines.ts'
import { nextTick } from '../../server/client/clock.ts'
import { Fifo } from '../../server/client/fifo.ts'

export interface LineClientOptions {
  readonly host: string
  readonly port: number
  /** Time limit for a connection with unanswered requests but no traffic. */
  readonly timeoutMs?: number
  /** `room()` waits while this many bytes are unanswered. */
  readonly windowBytes?: number
}

/** Codes of the errors that this client creates. Errors of the system keep their own codes. */
export type ClientErrorCode = 'ERR_REPLY' | 'ERR_CLOSED' | 'ERR_TIMEOUT' | 'ERR_LINE'

interface Waiting {
  readonly bytes: number
  /** The reply has several lines and ends with an empty one. */
  readonly isBlock: boolean
  readonly resolve: (lines: readonly Buffer[]) => void
  readonly reject: (error: Error) => void
}

const connectMs = 30_000
/** The longest reply line that the client accepts. */
const replyBytesMax = 2 ** 28
const missingLine = Buffer.from('-NOT_FOUND')
const errorStart = Buffer.from('-ERR ')

export class LineClient {
  readonly #socket: Socket
  readonly #windowBytes: number
  readonly #timeoutMs: number
  readonly #splitter = new LineSplitter(replyBytesMax)
  readonly #waiting = new Fifo<Waiting>()
  #outgoing: Buffer[] = []
  #unansweredBytes = 0
  #block: Buffer[] = []
  #roomWaiters: (() => void)[] = []
  #ended: Error | undefined
  #isClosing = false

  private constructor(socket: Socket, options: LineClientOptions) {
    this.#socket = socket
    this.#windowBytes = options.windowBytes ?? 2 ** 20
    this.#timeoutMs = options.timeoutMs ?? 30_000
    socket.setNoDelay(true)
    socket.on('data', (chunk: Buffer) => this.#splitter.push(chunk, (line) => this.#receive(line)))
    socket.on('timeout', () => this.#onTimeout())
    socket.on('error', (error) => this.#fail(error))
    socket.on('close', () => this.#fail(clientError('ERR_CLOSED', 'the server closed the connection')))
  }

  /** Rejects with the error of the system, for example ECONNREFUSED. */
  static connect(options: LineClientOptions): Promise<LineClient> {
    const { host, port } = options
    return new Promise((resolve, reject) => {
      const socket = connect({ host, port })
      const onTimeout = () => socket.destroy(clientError('ERR_TIMEOUT', `no connection within ${connectMs} ms`))
      socket.setTimeout(connectMs, onTimeout)
      socket.once('error', reject)
      socket.once('connect', () => {
        socket.off('error', reject)
        socket.off('timeout', onTimeout)
        resolve(new LineClient(socket, options))
      })
    })
  }

  /** Returns why the line protocol cannot transfer this key, as the end of a sentence; undefined if it can. */
  static keyFault(key: string): string | undefined {
    if (key === '') return 'is empty'
    if (/[ \r\n]/.test(key)) return 'has a space or a line break, which the line protocol cannot carry in a key'
    return undefined
  }

  static valueFault(value: string): string | undefined {
    return /[\r\n]/.test(value) ? 'has a line break, which the line protocol cannot carry' : undefined
  }

  async put(key: string, value: string): Promise<void> {
    check('the key', LineClient.keyFault(key))
    check('the value', LineClient.valueFault(value))
    await this.#line(`PUT ${key} ${value}\n`)
  }

  async get(key: string): Promise<Buffer | undefined> {
    check('the key', LineClient.keyFault(key))
    const line = await this.#line(`GET ${key}\n`)
    return line.equals(missingLine) ? undefined : line
  }

  async del(key: string): Promise<void> {
    check('the key', LineClient.keyFault(key))
    await this.#line(`DELETE ${key}\n`)
  }

  async ping(): Promise<void> {
    await this.#line('PING\n')
  }

  /** Returns the lines of STATUS by name. */
  async status(): Promise<ReadonlyMap<string, string>> {
    const lines = await this.#send('STATUS\n', true)
    return new Map(
      lines.map((line) => {
        const text = line.toString()
        const colon = text.indexOf(': ')
        return colon === -1 ? [text, ''] : [text.slice(0, colon), text.slice(colon + 2)]
      })
    )
  }

  /** Resolves when the unanswered bytes are below the limit. It never rejects, because the requests themselves do. */
  async room(): Promise<void> {
    while (this.#unansweredBytes >= this.#windowBytes && this.#ended === undefined) {
      await new Promise<void>((resolve) => this.#roomWaiters.push(resolve))
    }
  }

  /** Closes the connection after all requests are answered. Idempotent. */
  async close(): Promise<void> {
    if (this.#ended !== undefined) return
    const closed = new Promise<void>((resolve) => this.#socket.once('close', () => resolve()))
    this.#flush()
    this.#isClosing = true
    this.#socket.setTimeout(this.#timeoutMs)
    this.#socket.end()
    await closed
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #line(request: string): Promise<Buffer> {
    const [line] = await this.#send(request, false)
    return line ?? Buffer.alloc(0)
  }

  #send(request: string, isBlock: boolean): Promise<readonly Buffer[]> {
    if (this.#ended !== undefined) return Promise.reject(this.#ended)
    const bytes = Buffer.from(request)
    this.#unansweredBytes += bytes.length
    // nextTick runs after the pending microtasks, so a loop of awaited `room()` calls shares one write.
    if (this.#outgoing.push(bytes) === 1) nextTick(() => this.#flush())
    if (this.#waiting.isEmpty) this.#socket.setTimeout(this.#timeoutMs)
    return new Promise((resolve, reject) => {
      this.#waiting.push({ bytes: bytes.length, isBlock, resolve, reject })
    })
  }

  #flush(): void {
    if (this.#outgoing.length === 0 || this.#ended !== undefined) return
    this.#socket.write(Buffer.concat(this.#outgoing))
    this.#outgoing = []
  }

  #receive(line: Buffer | undefined): void {
    const waiting = this.#waiting.first
    if (waiting === undefined || line === undefined) {
      // The server refused the connection before any request, or the reply exceeds the limit.
      const said = line === undefined ? 'the reply is too long' : errorOf(line)?.message
      this.#socket.destroy(clientError('ERR_REPLY', said ?? 'the server sent a reply without a request'))
      return
    }
    const error = errorOf(line)
    if (waiting.isBlock && error === undefined && line.length > 0) {
      this.#block.push(line)
      return
    }
    this.#waiting.shift()
    this.#answered(waiting.bytes)
    if (error !== undefined) waiting.reject(error)
    else waiting.resolve(waiting.isBlock ? this.#block : [line])
    this.#block = []
  }

  #answered(bytes: number): void {
    this.#unansweredBytes -= bytes
    if (this.#waiting.isEmpty && !this.#isClosing) this.#socket.setTimeout(0)
    if (this.#unansweredBytes < this.#windowBytes) this.#makeRoom()
  }

  #makeRoom(): void {
    const waiters = this.#roomWaiters
    if (waiters.length === 0) return
    this.#roomWaiters = []
    for (const wake of waiters) wake()
  }

  #onTimeout(): void {
    if (this.#waiting.isEmpty && !this.#isClosing) return
    this.#socket.destroy(clientError('ERR_TIMEOUT', `the server did not answer within ${this.#timeoutMs} ms`))
  }

  #fail(error: Error): void {
    this.#ended ??= error
    for (let waiting = this.#waiting.shift(); waiting !== undefined; waiting = this.#waiting.shift()) {
      waiting.reject(this.#ended)
    }
    this.#makeRoom()
  }
}

function errorOf(line: Buffer): Error | undefined {
  if (!line.subarray(0, errorStart.length).equals(errorStart)) return undefined
  return clientError('ERR_REPLY', line.toString('utf8', errorStart.length))
}

function check(what: string, fault: string | undefined): void {
  if (fault !== undefined) throw clientError('ERR_LINE', `${what} ${fault}`)
}

function clientError(code: ClientErrorCode, message: string): Error {
  return Object.assign(new Error(message), { code })
}
