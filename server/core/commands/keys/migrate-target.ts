// MigrateTarget: the connection of MIGRATE to the other server. All its requests have replies of one line.
import { connect, type Socket } from 'node:net'
import { bareHost } from '../../../base/net/addresses.ts'
import { withKeepAlive } from '../../../base/net/keep-alive.ts'
import { encodeRequest, type RequestArgument } from '../../../base/protocol/resp-requests.ts'

export class TargetError extends Error {
  readonly code: 'ERR' | 'IOERR'

  constructor(code: 'ERR' | 'IOERR', message: string) {
    super(message)
    this.code = code
  }
}

const lineLengthMax = 4_096

export class MigrateTarget {
  readonly #socket: Socket
  readonly #chunks: AsyncIterator<string>
  readonly #timeoutMs: number

  constructor(host: string, port: number, timeoutMs: number) {
    const socket = withKeepAlive(connect({ host: bareHost(host), port, noDelay: true })).setEncoding('latin1')
    // The iterator reports errors.
    socket.on('error', () => {}).on('timeout', () => socket.destroy(new Error(`no answer within ${timeoutMs} ms`)))
    this.#socket = socket
    this.#chunks = socket[Symbol.asyncIterator]()
    this.#timeoutMs = timeoutMs
  }

  /** Rejects with a TargetError unless the reply is OK. */
  async call(...args: readonly RequestArgument[]): Promise<void> {
    this.#socket.setTimeout(this.#timeoutMs).write(encodeRequest(args))
    const line = await this.#readLine().catch((error: Error) => {
      throw new TargetError('IOERR', `error or timeout reading from target instance: ${error.message}`)
    })
    this.#socket.setTimeout(0)
    if (line.startsWith('-')) throw new TargetError('ERR', `Target instance replied with error: ${line.slice(1)}`)
    if (line !== '+OK') throw new TargetError('IOERR', 'the target instance does not speak the Redis protocol')
  }

  close(): void {
    this.#socket.destroy()
  }

  async #readLine(): Promise<string> {
    let text = ''
    while (!text.includes('\n') && text.length < lineLengthMax) {
      const { done, value } = await this.#chunks.next()
      if (done) throw new Error('the connection has ended')
      text += value
    }
    return text.slice(0, lineLengthMax).split(/[\r\n]/, 1)[0] ?? ''
  }
}
