// Wire: the connection of the command line to a server. It sends no HELLO, so replies have the types of RESP2 and a
// server that requires a login still answers. Callers that send many requests await `room()` before each, which bounds
// the unanswered bytes. It does not reconnect.

import { connect, type Socket } from 'node:net'
import type { ConnectionOptions } from 'node:tls'
import { lookupCause, resolvedSocket } from '../../../lib/internal/names.ts'
import { connectOptionsOf, endpointText, socketPathFault } from '../../base/net/addresses.ts'
import { withKeepAlive } from '../../base/net/keep-alive.ts'
import { certificateCause, handshakeCause } from '../../base/net/tls-causes.ts'
import { ReplyError, type ReplyValue } from '../../base/protocol/resp-replies.ts'
import { encodeRequest, type RequestArgument } from '../../base/protocol/resp-requests.ts'
import { Channel, ChannelError, type EndReason } from '../../client/channel.ts'
import { realClock } from '../../client/clock.ts'
import { codeOf, type Exit, exit, exitCodes, messageOf } from '../terminal/exit.ts'

export interface Target {
  readonly host: string
  readonly port: number
  /** The path of a Unix socket, which is used instead of the host, the port and TLS. */
  readonly socket?: string | undefined
  readonly user?: string | undefined
  readonly password?: string | undefined
  /** The database to select; undefined means 0. */
  readonly database?: number | undefined
  /** Undefined for a connection without TLS. */
  readonly tls?: ConnectionOptions | undefined
}

interface Request {
  readonly bytes: Buffer
  readonly resolve: (reply: ReplyValue) => void
  readonly reject: (error: Error) => void
}

/** Time limit for connecting, and for a connection with unanswered requests but no traffic. */
const timeoutMs = 30_000
/** `room()` waits while this many bytes are unanswered. */
const windowBytes = 2 ** 20

export class Wire {
  readonly #channel: Channel<Request>
  #roomWaiters: (() => void)[] = []
  #end: Error | undefined
  #onEnd: ((error: Error) => void) | undefined

  constructor(socket: Socket) {
    this.#channel = new Channel(socket, {
      clock: realClock,
      silenceMs: timeoutMs,
      keepsTypes: true,
      onReply: ({ resolve, reject }, reply) => {
        if (reply instanceof ReplyError) reject(replyError(reply))
        else resolve(reply)
      },
      onReplies: () => this.#makeRoom(),
      onEnd: (unanswered, reason) => this.#finish(unanswered, reason)
    })
  }

  /** Rejects with the error of the system, for example ECONNREFUSED, or with ERR_AUTH. The signal ends the wire. */
  static async connect(target: Target, signal?: AbortSignal): Promise<Wire> {
    const wire = new Wire(await dial(target, timeoutMs, handshakeExit, signal))
    const { user, password, database = 0 } = target
    try {
      if (user !== undefined || password !== undefined) {
        await wire.call('AUTH', user ?? 'default', password ?? '').catch((error: unknown) => {
          throw isReplyError(error) ? Object.assign(new Error(error.message), { code: 'ERR_AUTH' }) : error
        })
      }
      if (database !== 0) await wire.call('SELECT', database)
    } catch (error) {
      await wire.close()
      throw error
    }
    return wire
  }

  get isOpen(): boolean {
    return this.#channel.isOpen
  }

  /** Sends a request and resolves with its reply. Rejects with ERR_REPLY if the reply is an error. */
  call(...args: readonly RequestArgument[]): Promise<ReplyValue> {
    return this.request(args)
  }

  /** `call` for any number of arguments. */
  request(args: readonly RequestArgument[]): Promise<ReplyValue> {
    if (this.#end !== undefined) return Promise.reject(this.#end)
    return new Promise((resolve, reject) => this.#channel.send({ bytes: encodeRequest(args), resolve, reject }))
  }

  /** `request` for a blocking command, without a time limit. The signal closes the connection. */
  async wait(args: readonly RequestArgument[], signal: AbortSignal): Promise<ReplyValue> {
    if (this.#end !== undefined) throw this.#end
    signal.addEventListener('abort', () => void this.close(), { once: true })
    return new Promise((resolve, reject) => this.#channel.send({ bytes: encodeRequest(args), resolve, reject }, true))
  }

  /**
   * Sends a last request, such as SUBSCRIBE, and passes on all that arrives. Closes the connection and resolves when the
   * signal is aborted, and rejects if the connection ends before.
   */
  listen(
    args: readonly RequestArgument[],
    onMessage: (message: ReplyValue) => void,
    signal: AbortSignal
  ): Promise<void> {
    if (this.#end !== undefined) return Promise.reject(this.#end)
    return new Promise((resolve, reject) => {
      const stop = (): void => this.#channel.destroy(new ChannelError('ERR_CLOSED', 'the connection is closed'))
      this.#onEnd = (error) => (signal.aborted ? resolve() : reject(error))
      signal.addEventListener('abort', stop, { once: true })
      if (signal.aborted) stop()
      else this.#channel.listen(encodeRequest(args), onMessage)
    })
  }

  get hasRoom(): boolean {
    return this.#channel.unansweredBytes < windowBytes || !this.#channel.isOpen
  }

  /** Resolves when the unanswered bytes are below the limit. It never rejects, because the requests themselves do. */
  async room(): Promise<void> {
    while (!this.hasRoom) await new Promise<void>((resolve) => this.#roomWaiters.push(resolve))
  }

  /** Closes the connection after all requests are answered. Idempotent. */
  close(): Promise<void> {
    return this.#channel.close(timeoutMs)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #makeRoom(): void {
    for (const wake of this.#roomWaiters.splice(0)) wake()
  }

  #finish(unanswered: readonly Request[], reason: EndReason): void {
    const error = reason instanceof ReplyError ? replyError(reason) : reason
    this.#end = error
    for (const { reject } of unanswered) reject(error)
    this.#onEnd?.(error)
    this.#makeRoom()
  }
}

/** Returns a socket that is connected, and after the TLS handshake if `tls` is given. */
export async function dial(
  target: Target,
  timeoutMs: number,
  explainHandshake = handshakeExit,
  signal?: AbortSignal
): Promise<Socket> {
  const fault = target.socket === undefined ? undefined : socketPathFault(target.socket)
  if (fault !== undefined) throw exit(exitCodes.usage, fault)
  const tls = target.socket === undefined ? target.tls : undefined
  const place = { ...connectOptionsOf(target), ...(signal && { signal }) }
  const socket = withKeepAlive(
    tls === undefined
      ? resolvedSocket(target.host, (lookup) => connect({ ...lookup, ...place }))
      : await connectTls({ ...place, ...tls })
  )
  return await new Promise((resolve, reject) => {
    const onTimeout = () =>
      socket.destroy(
        new ChannelError('ERR_TIMEOUT', lookupCause(target.host) ?? `no connection within ${timeoutMs} ms`)
      )
    socket.setTimeout(timeoutMs, onTimeout)
    let onError = reject
    const fail = (error: Error) => onError(error)
    if (tls !== undefined) {
      socket.once('connect', () => {
        onError = (error) => reject(explainHandshake(error, socket, endpointText(target)))
      })
    }
    socket.once('error', fail)
    socket.once(tls === undefined ? 'connect' : 'secureConnect', () => {
      socket.off('error', fail)
      socket.off('timeout', onTimeout)
      resolve(socket)
    })
  })
}

/** An error reply. `word` is its first word, for example NOAUTH, NOPERM or WRONGTYPE. */
export interface ReplyFault extends Error {
  readonly code: 'ERR_REPLY'
  readonly word: string
}

export const replyError = ({ code, message }: ReplyError): ReplyFault =>
  Object.assign(new Error(message), { code: 'ERR_REPLY', word: code } as const)

export const isReplyError = (error: unknown): error is ReplyFault =>
  error instanceof Error && 'code' in error && error.code === 'ERR_REPLY'

async function connectTls(options: ConnectionOptions): Promise<Socket> {
  const { connect, createSecureContext } = await import('node:tls')
  let secureContext: ReturnType<typeof createSecureContext>
  try {
    secureContext = createSecureContext(options)
  } catch (error) {
    throw exit(
      exitCodes.usage,
      `--cert and --key are not a certificate and its private key in PEM format (${messageOf(error)}).`
    )
  }
  return resolvedSocket(options.host ?? '', (lookup) => connect({ ...lookup, ...options, secureContext }))
}

/** For an error between the TCP connection and the end of the handshake. */
function handshakeExit(error: Error, socket: Socket, endpoint: string): Exit {
  const code = codeOf(error)
  if (code === 'ERR_TLS_CERT_ALTNAME_INVALID') {
    const cause = `is issued for other hosts (${handshakeCause(error)})`
    return exit(exitCodes.connection, `The certificate of ${endpoint} ${cause}. Name one of them with --host.`)
  }
  if ('authorizationError' in socket && socket.authorizationError) {
    return exit(exitCodes.connection, `The certificate of ${endpoint} ${certificateCause(code, '--ca')}.`)
  }
  return exit(
    exitCodes.connection,
    `The TLS handshake with ${endpoint} failed: ${handshakeCause(error)}. Check the port, and whether the server has tls.cert.`
  )
}
