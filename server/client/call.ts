// Call: one request and its state: waiting, sent or settled. Reply, timeout and signal may all settle it; the first one
// counts.
import type { ReplyValue } from '../base/protocol/resp-replies.ts'
import type { Target } from './endpoints.ts'
import { type ClientError, outcomeUnknown } from './errors.ts'
import type { ClientSession } from './session.ts'

export interface CallOptions {
  /** Time limit in milliseconds, including the time that the call waits for a connection. */
  readonly timeoutMs?: number | undefined
  /** Rejects the call when it is aborted. A request that was already sent may still be executed. */
  readonly signal?: AbortSignal | undefined
}

/**
 * The server that has caused an error. It is no property of the error, because its TLS options have secrets.
 * @internal
 */
export const failedTargets = new WeakMap<Error, Target>()

/** @internal */
export class Call {
  readonly request: Buffer
  /** What is sent: the request, with its session and number if it has them. */
  bytes: Buffer
  /** Makes the request anew whenever it is sent. */
  remake: (() => Buffer) | undefined
  /** See `windowOf` in session.ts. */
  window = 0
  session: ClientSession | undefined
  number = 0
  /** The write was sent on a connection that broke, so only its session knows whether it was executed. */
  isInDoubt = false
  /** The write needs no session to be sent again. */
  isIdempotent = false
  /** The replies before its own. Those of a transaction answer MULTI and its commands. */
  queuedCount = 0
  /** The request changes nothing, so it can be sent again when its reply is lost. */
  readonly isRead: boolean
  readonly promise: Promise<ReplyValue>
  /** The server to which it was last sent. */
  target: Target | undefined
  /** How often the connection of a read broke. */
  losses = 0
  /** How often a server refused the call because it was not the leader. A refused call was not executed. */
  moves = 0
  /** The time of the first of these refusals. */
  movedMs = 0
  /** The last of these refusals. */
  refusal: ClientError | undefined
  /** Position in the order in which the client's calls were made. */
  order = 0
  /** How many bytes of this call count towards the queue limit. */
  waitingBytes = 0
  state: 'waiting' | 'sent' | 'settled' = 'waiting'
  /** Removes the timer and the abort listener; called when the call is settled. */
  release: (() => void) | undefined
  #resolve: (value: ReplyValue) => void = () => {}
  #reject: (error: ClientError) => void = () => {}

  constructor(bytes: Buffer, isRead: boolean) {
    this.request = bytes
    this.bytes = bytes
    this.isRead = isRead
    this.promise = new Promise((resolve, reject) => {
      this.#resolve = resolve
      this.#reject = reject
    })
  }

  resolve(value: ReplyValue): void {
    if (this.#settle()) this.#resolve(value)
  }

  reject(error: ClientError): void {
    if (!this.#settle()) return
    if (this.target !== undefined && !failedTargets.has(error)) failedTargets.set(error, this.target)
    const isUnknown = this.isInDoubt && error.code !== 'OUTCOME_UNKNOWN'
    this.#reject(
      isUnknown
        ? outcomeUnknown(`its reply was lost, and repeating it ended with ${error.reply ?? error.code}`, error)
        : error
    )
  }

  #settle(): boolean {
    if (this.state === 'settled') return false
    this.state = 'settled'
    this.session?.release(this.number)
    this.release?.()
    return true
  }
}
