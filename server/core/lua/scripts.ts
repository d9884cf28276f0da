// Scripts: the Lua of one server, and the supervision of long scripts. They get the worker thread one after the other,
// and are stopped when they are killed, their time is over, or their member loses the leadership.
//
// A script that has run for `busyAfterMs` is *overdue*. Requests that would have to wait for it then get BUSY: other
// long scripts, and writes if it holds the write lock.
import type { CommandRequest } from '../../base/protocol/description.ts'
import { errorReply, ok, type Reply } from '../../base/protocol/reply.ts'
import { type Store, StoreError } from '../store/store.ts'
import type { WriteLock } from '../store/write-lock.ts'
import { scriptLimitsOf } from './limits.ts'
import { Lua } from './lua.ts'

/** A message of `redis.log`. */
export interface ScriptMessage {
  readonly level: 'debug' | 'info' | 'warn'
  readonly user: string
  readonly text: string
}

export interface Supervision {
  /** Is aborted when the script is stopped. */
  readonly signal: AbortSignal
  /** Reports the write lock that the script takes. */
  holds(lock: WriteLock): void
  /** Reports that the script has ended and cannot be stopped any more. */
  end(): void
}

export interface Running {
  readonly user: string
  readonly request: CommandRequest & { readonly kind: string }
  readonly beganMs: number
}

export const busyText = 'Redis is busy running a script. You can only call SCRIPT KILL.'

/**
 * A script that ends within this time after its member has lost the leadership is repeated by the new leader, so that
 * a handover fails no usual script. It is shorter than the time for which followers wait for a former leader.
 */
const graceMs = 500

const busyError = (): StoreError => new StoreError('BUSY', busyText)

export class Scripts {
  readonly lua: Lua
  readonly log: (message: ScriptMessage) => void
  /** A script is stopped after this time; 0 means never. */
  timeoutMs: number
  /** 0 means never. */
  busyAfterMs = 5_000
  /** An overdue script refuses all requests, as in Redis. Programs that set `busy-reply-threshold` expect that. */
  refusesAll = false
  #isOverdue = false
  #lock: WriteLock | undefined
  /** Rejects the scripts that wait for the worker thread. */
  readonly #waiting = new Set<(error: Error) => void>()
  #running: (Running & { stop(reason: string): void }) | undefined
  #last: Promise<unknown> = Promise.resolve()
  readonly #timers: NodeJS.Timeout[] = []
  #isClosed = false

  constructor(
    store: Store,
    limits: { readonly scriptMs: number; readonly scriptBytesMax: number; readonly scriptHotRuns: number },
    log: (message: ScriptMessage) => void = () => {}
  ) {
    this.lua = new Lua(store, scriptLimitsOf(limits.scriptBytesMax), limits.scriptHotRuns)
    this.timeoutMs = limits.scriptMs
    this.log = log
  }

  /** The long script that has the worker thread. */
  get running(): Running | undefined {
    return this.#running
  }

  /** Whether requests are refused even if they need not wait. */
  get isBusy(): boolean {
    return this.#isOverdue && this.refusesAll
  }

  /** Runs work that uses the worker thread, after all earlier such work. */
  supervise<Result>(
    user: string,
    request: Running['request'],
    work: (supervision: Supervision) => Promise<Result>
  ): Promise<Result> {
    if (this.#isOverdue) return Promise.reject(busyError())
    return new Promise((resolve, reject) => {
      this.#waiting.add(reject)
      this.#last = this.#last.then(async () => {
        if (this.#waiting.delete(reject)) await this.#supervise(user, request, work).then(resolve, reject)
      })
    })
  }

  /** Ends the running script, unless a follower may run it. Its error is not one after which a request is sent again. */
  leadershipLost(): void {
    const running = this.#running
    if (running?.request.kind !== 'write') return
    this.#endOverdue()
    this.#after(graceMs, () => running.stop('The script was stopped, because this member has lost the leadership.'))
  }

  kill(user: string, isAdmin: boolean): Reply {
    if (this.#running === undefined) return errorReply('No scripts in execution right now.', 'NOTBUSY')
    if (user !== this.#running.user && !isAdmin)
      return errorReply('only an admin can kill the script of another user', 'NOPERM')
    this.#running.stop('Script killed by user with SCRIPT KILL...')
    return ok
  }

  /** Stops a long script, and refuses further ones. Resolves when the threads have ended. */
  close(): Promise<unknown> {
    this.#isClosed = true
    this.#running?.stop('The server is stopping.')
    this.#reset()
    return this.lua.close()
  }

  async #supervise<Result>(
    user: string,
    request: Running['request'],
    work: (supervision: Supervision) => Promise<Result>
  ): Promise<Result> {
    if (this.#isClosed) throw new Error('The script did not run, because the server is stopping.')
    this.#reset()
    const controller = new AbortController()
    const stop = (reason: string) => {
      this.#reset()
      controller.abort(new Error(`${reason} Nothing was written.`))
      this.lua.stop(controller.signal.reason)
    }
    this.#running = { user, request, beganMs: performance.now(), stop }
    const { timeoutMs } = this
    this.#after(timeoutMs, () =>
      stop(`The script was stopped after ${timeoutMs} ms; divide its work, or raise limits.script_ms.`)
    )
    this.#after(this.busyAfterMs, () => this.#beginOverdue())
    const holds = (lock: WriteLock): void => {
      this.#lock = lock
      if (this.#isOverdue) lock.refuse(busyError())
    }
    try {
      return await work({ signal: controller.signal, holds, end: () => this.#reset() })
    } finally {
      this.#reset()
    }
  }

  #beginOverdue(): void {
    const error = busyError()
    this.#isOverdue = true
    this.#lock?.refuse(error)
    for (const reject of this.#waiting) reject(error)
    this.#waiting.clear()
  }

  #endOverdue(): void {
    this.#isOverdue = false
    this.#lock?.refuse(undefined)
  }

  /** 0 means never. */
  #after(ms: number, call: () => void): void {
    if (ms > 0) this.#timers.push(setTimeout(call, Math.min(ms, 2 ** 31 - 1)).unref())
  }

  #reset(): void {
    for (const timer of this.#timers.splice(0)) clearTimeout(timer)
    this.#endOverdue()
    this.#running = this.#lock = undefined
  }
}
