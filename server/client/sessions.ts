// Sessions: decides in which session a write is sent. It opens one before the first write, and another when that has
// ended. If the server cannot open any, writes are sent without.
import type { ReplyValue } from '../base/protocol/resp-replies.ts'
import { encodeRequest } from '../base/protocol/resp-requests.ts'
import { Call } from './call.ts'
import type { Connection } from './connection.ts'
import { type ClientError, isTransient } from './errors.ts'
import { ClientSession } from './session.ts'

export interface SessionsContext {
  monotonicMs(): number
  /** The attempt to open a session has ended. With an error, the server takes no writes at present. */
  onOpened(error?: ClientError): void
}

/** After a server has refused to open a session, it is asked again when this time has passed. */
const askAgainMs = 5_000

export class Sessions {
  readonly #context: SessionsContext
  #current: ClientSession | undefined
  /** The session of the last write that was sent. */
  #lastUsed: ClientSession | undefined
  #isOpening = false
  #refused: { readonly by: Connection; readonly untilMs: number } | undefined

  constructor(context: SessionsContext) {
    this.#context = context
  }

  get isOpening(): boolean {
    return this.#isOpening
  }

  /** Makes the bytes of a write for this connection. Returns false if the write has to wait. */
  prepare(call: Call, connection: Connection): boolean {
    const session = call.isInDoubt ? call.session : call.window > 0 ? this.#current : undefined
    if (session === undefined && call.window > 0 && !this.#open(connection)) return false
    // The server keeps the order of writes only within a session.
    if (session !== this.#lastUsed && connection.unansweredWrites > 0) return false
    if (session !== call.session) {
      const number = session === undefined ? 0 : session.take(call.window)
      if (number === undefined) return false
      call.session?.release(call.number)
      call.session = session
      call.number = number
    }
    const request = call.remake?.() ?? call.request
    call.bytes = session?.wrap(request, call.number) ?? request
    this.#lastUsed = session
    return true
  }

  /** Further writes need another session. */
  ended(session: ClientSession): void {
    if (session === this.#current) this.#current = undefined
  }

  /** Frees the session on the server, without waiting for it. A session that stays open expires. */
  close(connection: Connection | undefined): void {
    if (this.#current === undefined || connection?.isOpen !== true) return
    const call = new Call(encodeRequest(['VARVE.SESSION', 'CLOSE', this.#current.id]), false)
    call.promise.catch(() => undefined)
    connection.send(call)
  }

  /** Asks for a session. Returns true if there is none to wait for. */
  #open(connection: Connection): boolean {
    const { monotonicMs, onOpened } = this.#context
    if (!connection.isResp3 || (this.#refused?.by === connection && monotonicMs() < this.#refused.untilMs)) return true
    if (this.#isOpening) return false
    this.#isOpening = true
    // The request can be repeated like a read, because an unused session does no harm.
    const call = new Call(encodeRequest(['VARVE.SESSION', 'OPEN']), true)
    const end = (id: ReplyValue, error?: ClientError): void => {
      this.#isOpening = false
      const isRetryable = error !== undefined && (error.reply === undefined || isTransient(error))
      if (Buffer.isBuffer(id)) this.#current = new ClientSession(id.toString('latin1'))
      else if (!isRetryable) this.#refused = { by: connection, untilMs: monotonicMs() + askAgainMs }
      onOpened(error !== undefined && isTransient(error) ? error : undefined)
    }
    call.promise.then(end, (error: ClientError) => end(null, error))
    connection.send(call)
    return false
  }
}
