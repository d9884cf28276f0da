// Waits: the calls that wait for a write. Each has a connection of its own, so that it holds up no other call, and a
// session of its own, from which it learns its outcome after the connection was lost.
//
// To end a wait early, the client ends its side of the connection. The request is then sent again like any write in
// doubt, without time to wait, so an element that the server had just taken is not lost.
import { onAbort, timerMsMax } from '../../lib/internal/base.ts'
import type { ReplyValue } from '../base/protocol/resp-replies.ts'
import { encodeRequest, type RequestArgument } from '../base/protocol/resp-requests.ts'
import type { CallOptions } from './call.ts'
import { ClientError } from './errors.ts'
import type { Settings } from './options.ts'
import { Pool } from './pool.ts'
import { windowOf } from './session.ts'

/** The request for a wait of this many milliseconds, at least 1. Its reply is nil when the time is over. */
export type WaitingArguments = (ms: number) => readonly RequestArgument[]

export interface WaitOptions extends CallOptions {
  readonly waitMs: number
}

/** A longer wait takes several requests, because only a reply shows that the server is alive. */
const stepMs = 30_000
const idlePoolsMax = 32

export class Waits {
  readonly #settings: Settings
  readonly #idle: Pool[] = []
  readonly #running = new Set<Promise<unknown>>()
  readonly #closing = new AbortController()
  #isRetired = false

  constructor(settings: Settings) {
    const silenceMs = Math.min(settings.silenceMs + stepMs, timerMsMax)
    const checkAfterMs = settings.checkAfterMs + stepMs
    this.#settings = { ...settings, poolSize: 1, readFrom: 'leader', silenceMs, checkAfterMs }
  }

  /** Resolves to null when the time is over. */
  run(argumentsFor: WaitingArguments, isRead: boolean, options: WaitOptions): Promise<ReplyValue> {
    const running = this.#run(argumentsFor, isRead, options)
    const ended = () => this.#running.delete(running)
    this.#running.add(running)
    running.then(ended, ended)
    return running
  }

  async close(): Promise<void> {
    this.#closing.abort()
    await Promise.allSettled(this.#running)
    await this.retire()
  }

  /** Keeps no connections for further waits. */
  async retire(): Promise<void> {
    this.#isRetired = true
    await Promise.all(this.#idle.splice(0).map((pool) => pool.close()))
  }

  async #run(argumentsFor: WaitingArguments, isRead: boolean, options: WaitOptions): Promise<ReplyValue> {
    const { monotonicMs } = this.#settings.environment
    const endMs = monotonicMs() + options.waitMs
    this.#checkWanted(options)
    const pool = this.#idle.pop() ?? Pool.forReads(this.#settings)
    let isUsable = false
    try {
      let reply: ReplyValue
      do {
        reply = await this.#step(pool, argumentsFor, isRead, {
          ...options,
          waitMs: Math.min(endMs - monotonicMs(), stepMs)
        })
        if (reply === null) this.#checkWanted(options)
      } while (reply === null && monotonicMs() < endMs)
      isUsable = options.signal?.aborted !== true
      return reply
    } catch (error) {
      if (error instanceof ClientError && error.code === 'ABORTED') this.#checkWanted(options)
      throw error
    } finally {
      if (isUsable && !this.#isRetired && this.#idle.length < idlePoolsMax) this.#idle.push(pool)
      else await pool.close()
    }
  }

  async #step(pool: Pool, argumentsFor: WaitingArguments, isRead: boolean, options: WaitOptions): Promise<ReplyValue> {
    const { environment, exactlyOnce } = this.#settings
    const { waitMs, signal, timeoutMs = this.#settings.timeoutMs } = options
    const givingUp = new AbortController()
    let endMs = environment.monotonicMs() + waitMs
    let isSent = false
    let cancelTimer: (() => void) | undefined
    const bytesOf = (): Buffer => encodeRequest(argumentsFor(Math.max(1, Math.ceil(endMs - environment.monotonicMs()))))
    const remake = (): Buffer => {
      isSent = true
      return bytesOf()
    }
    const interrupt = (): void => {
      endMs = Number.NEGATIVE_INFINITY
      if (isRead || !isSent) givingUp.abort()
      else if (cancelTimer === undefined) {
        cancelTimer = environment.after(timeoutMs, () => givingUp.abort())
        pool.hangUp()
      }
    }
    const listeners = [onAbort(this.#closing.signal, interrupt), signal && onAbort(signal, interrupt)]
    const limits = {
      timeoutMs: Math.min(Math.ceil(Math.max(waitMs, 0)) + timeoutMs, timerMsMax),
      signal: givingUp.signal
    }
    try {
      return await pool.submit(
        bytesOf(),
        isRead,
        limits,
        isRead || !exactlyOnce ? 0 : windowOf(argumentsFor(1)[0]),
        remake
      )
    } finally {
      cancelTimer?.()
      for (const stop of listeners) stop?.()
    }
  }

  #checkWanted({ signal }: CallOptions): void {
    if (signal?.aborted === true)
      throw new ClientError('ABORTED', 'The wait was aborted by its signal.', { cause: signal.reason })
    if (this.#closing.signal.aborted)
      throw new ClientError('CLOSED', 'The client was closed while the call waited. The call has taken nothing.')
  }
}
