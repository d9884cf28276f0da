// SourceConnection: a connection to the source on which the caller reads the replies itself. Unlike a Wire, it can pass
// on a snapshot or a payload in chunks, so its memory depends neither on their size nor on the lengths that they
// announce.
import type { Socket } from 'node:net'
import { endpointText } from '../../../../base/net/addresses.ts'
import { certificateCause, handshakeCause } from '../../../../base/net/tls-causes.ts'
import { lineFeed } from '../../../../base/protocol/line-ends.ts'
import { ReplyError, ReplyParser, type ReplyValue } from '../../../../base/protocol/resp-replies.ts'
import { encodeRequest, type RequestArgument } from '../../../../base/protocol/resp-requests.ts'
import { dial } from '../../../../tooling/connection/wire.ts'
import { codeOf, type Exit, exit, exitCodes, isExit, messageOf } from '../../../../tooling/terminal/exit.ts'
import { passwordVariable, type Source } from './source.ts'

export type SourceRequest = readonly RequestArgument[]

/** The connection has ended, or the source is silent. */
export class Lost extends Error implements Exit {
  readonly exitCode = exitCodes.connection
  /** A clause without a full stop. */
  readonly reason: string
  readonly isSilence: boolean

  constructor(endpoint: string, reason: string, isSilence = false) {
    super(`Lost the source ${endpoint}: ${reason}.${isSilence ? ' --source-timeout raises this limit.' : ''}`)
    this.reason = reason
    this.isSilence = isSilence
  }
}

const lineBytesMax = 2 ** 16
const replyBytesMax = 64 * 2 ** 20
/** What a line of a reply takes in memory beside its bytes. */
const lineOverheadBytes = 64
const quotedLengthMax = 300

export class SourceConnection {
  readonly source: Source
  readonly endpoint: string
  readonly #socket: Socket
  readonly #chunks: AsyncIterator<Buffer>
  readonly #parser = new ReplyParser({ blobBytesMax: replyBytesMax })
  #received: Buffer = Buffer.alloc(0)
  #at = 0

  private constructor(source: Source, socket: Socket) {
    this.source = source
    this.endpoint = endpointText(source)
    // The iterator reports errors.
    this.#socket = socket.on('error', () => {}).setNoDelay(true)
    this.#chunks = socket[Symbol.asyncIterator]()
  }

  /** Connects and logs in. */
  static async open(source: Source): Promise<SourceConnection> {
    const socket = await dial(source, source.silenceMs, handshakeExit).catch((error: unknown) => {
      throw dialExit(error, source)
    })
    const connection = new SourceConnection(source, socket)
    try {
      await connection.#logIn()
      return connection
    } catch (error) {
      connection.close()
      throw error instanceof Lost ? exit(exitCodes.connection, `${error.message} ${tlsAdvice(source)}`) : error
    }
  }

  send(...requests: readonly SourceRequest[]): void {
    this.#socket.write(Buffer.concat(requests.map(encodeRequest)))
  }

  /** An error reply is returned like any other. */
  call(...request: SourceRequest): Promise<ReplyValue> {
    this.send(request)
    return this.reply()
  }

  async callAll(requests: readonly SourceRequest[]): Promise<ReplyValue[]> {
    this.send(...requests)
    const replies: ReplyValue[] = []
    while (replies.length < requests.length) replies.push(await this.reply())
    return replies
  }

  async reply(): Promise<ReplyValue> {
    for (let bytes = 0; bytes <= replyBytesMax;) {
      if (this.#at === this.#received.length) await this.#receive()
      // Every reply ends with a line feed, so the parser gets no byte of the next one.
      const chunk = this.#takeToLineEnd()
      bytes += chunk.length + lineOverheadBytes
      const [reply] = this.#parse(chunk)
      if (reply !== undefined) return reply
    }
    throw this.malformed(`a reply is larger than ${replyBytesMax / 2 ** 20} MiB`)
  }

  /** The next line without its end. */
  async line(): Promise<string> {
    let line = ''
    while (!line.endsWith('\n')) {
      if (line.length > lineBytesMax) throw this.malformed('a line is too long')
      if (this.#at === this.#received.length) await this.#receive()
      line += this.#takeToLineEnd().toString()
    }
    return line.slice(0, line.endsWith('\r\n') ? -2 : -1)
  }

  /** At least one byte, and at most `bytesMax`. */
  async chunk(bytesMax = Number.POSITIVE_INFINITY): Promise<Buffer> {
    if (this.#at === this.#received.length) await this.#receive()
    return this.#take(Math.min(this.#at + bytesMax, this.#received.length))
  }

  /** Puts back the end of the last chunk. */
  unread(bytes: number): void {
    this.#at -= bytes
  }

  /** Passes on exactly `bytes` bytes. */
  async copy(bytes: number, onChunk: (chunk: Buffer) => void): Promise<void> {
    for (let left = bytes; left > 0;) {
      const chunk = await this.chunk(left)
      left -= chunk.length
      onChunk(chunk)
    }
  }

  /** A text of the source for a message. Errors may repeat the arguments of AUTH, also cut short. */
  quote(said: ReplyError | string): string {
    const whole = typeof said === 'string' ? said : `${said.code} ${said.message}`
    const text = whole.replace(/, with args beginning.*/s, '').trim()
    const { password } = this.source
    if (password && text.includes(password.slice(0, 16))) return 'a text that is hidden, because it has the password'
    return withoutControls(text.slice(0, quotedLengthMax)).replace(/\.$/, '')
  }

  /** `advice` is a sentence. */
  refusal(what: string, error: ReplyError, advice = ''): Exit {
    return exit(exitCodes.failed, `The source ${this.endpoint} refuses ${what}: ${this.quote(error)}. ${advice}`.trim())
  }

  /** `what` is a clause without a full stop. */
  malformed(what: string): Exit {
    return exit(exitCodes.connection, `The source ${this.endpoint} does not answer like Redis: ${what}.`)
  }

  close(): void {
    this.#socket.destroy()
  }

  [Symbol.dispose](): void {
    this.close()
  }

  async #logIn(): Promise<void> {
    const { user = 'default', password } = this.source
    // Redis before 6.0 knows no users.
    const login = user === 'default' ? [] : [user]
    const reply = await (password === undefined ? this.call('PING') : this.call('AUTH', ...login, password))
    if (!(reply instanceof ReplyError) || /no password is set|without any password/.test(reply.message)) return
    const refused = (text: string): Exit => exit(exitCodes.connection, `The source ${this.endpoint} ${text}`)
    if (reply.code === 'DENIED' || /max number of clients/.test(reply.message)) {
      throw refused(`refuses the connection: ${this.quote(reply)}.`)
    }
    const advice = `Give its password by ${passwordVariable}, and a user as in redis://user@host.`
    if (password !== undefined) throw refused(`refuses the login: ${this.quote(reply)}. ${advice}`)
    // The second text is that of Redis 2.6.
    if (reply.code === 'NOAUTH' || reply.message === 'operation not permitted') {
      throw refused(`requires a login. ${advice}`)
    }
  }

  #parse(chunk: Buffer): readonly ReplyValue[] {
    try {
      return this.#parser.push(chunk)
    } catch (error) {
      throw this.malformed(messageOf(error).replace(/^[^:]*: |\.$/g, ''))
    }
  }

  #takeToLineEnd(): Buffer {
    return this.#take(this.#received.indexOf(lineFeed, this.#at) + 1 || this.#received.length)
  }

  #take(end: number): Buffer {
    const chunk = this.#received.subarray(this.#at, end)
    this.#at = end
    return chunk
  }

  async #receive(): Promise<void> {
    const { silenceMs } = this.source
    const giveUp = () =>
      this.#socket.destroy(new Lost(this.endpoint, `it sent nothing for ${silenceMs / 1000} s`, true))
    const timer = setTimeout(giveUp, silenceMs)
    try {
      const { done, value } = await this.#chunks.next()
      if (done) throw new Lost(this.endpoint, 'it closed the connection')
      this.#received = value
      this.#at = 0
    } catch (error) {
      throw error instanceof Lost ? error : new Lost(this.endpoint, handshakeCause(error as Error))
    } finally {
      clearTimeout(timer)
    }
  }
}

/** Control characters of the source must not reach the terminal. */
export const withoutControls = (text: string): string => text.replace(/\p{Cc}/gu, '?')

function dialExit(error: unknown, source: Source): Exit {
  if (isExit(error)) return error
  const code = codeOf(error)
  const reason =
    code === 'ECONNREFUSED'
      ? 'nothing listens there'
      : code === 'ENOTFOUND' || code === 'EAI_AGAIN'
        ? 'there is no such host'
        : messageOf(error) || code
  return exit(exitCodes.connection, `Cannot connect to the source ${endpointText(source)}: ${reason}.`)
}

const insecureAdvice = '--source-insecure accepts any host name, and without --source-ca any certificate.'

function handshakeExit(error: Error, socket: Socket, endpoint: string): Exit {
  const code = codeOf(error)
  const certificate = (fault: string): Exit =>
    exit(exitCodes.connection, `The certificate of the source ${endpoint} ${fault}. ${insecureAdvice}`)
  if (code === 'ERR_TLS_CERT_ALTNAME_INVALID') {
    return certificate(`is issued for other hosts (${handshakeCause(error)}). Name one of them in the URL`)
  }
  if (code === 'CERT_HAS_EXPIRED') return certificate('or its CA has expired')
  if ('authorizationError' in socket && socket.authorizationError) {
    return certificate(certificateCause(code, '--source-ca'))
  }
  const advice =
    'If it has no TLS, begin the URL with redis://. If it requires a client certificate, give --source-cert.'
  return exit(
    exitCodes.connection,
    `The TLS handshake with the source ${endpoint} failed: ${handshakeCause(error)}. ${advice}`
  )
}

/** A server closes the connection without a reply if it expects TLS, or does not accept the client's certificate. */
function tlsAdvice({ tls }: Source): string {
  if (tls === undefined) return 'If it requires TLS, begin the URL with rediss://.'
  return tls.cert === undefined
    ? 'If it requires a client certificate, give --source-cert and --source-key.'
    : 'Check that it trusts the certificate of --source-cert.'
}
