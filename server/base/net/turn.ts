// Turn: serves all connections that have something to do in one turn of the event loop, after all sockets have been read.
//
//   all sockets are read ─▶ common lookup of first GETs ─▶ each connection is served ─▶ writes go to the store as one batch
//                                                                                 └▶ all replies are sent
//
// The replies are sent one right after the other. A program with many connections then wakes up once instead of once
// for each reply, and waking up costs more than everything else that a short request needs.
import { performance } from 'node:perf_hooks'

export interface Servable {
  /** Called before the first connection is served. Must not throw. */
  prepare?(): void
  /** Does what is possible at once and continues asynchronously with the rest. Must not throw. */
  serve(): void
}

export interface HeldOutput {
  /** Sends the output that was held back, if there is any. Must not throw. */
  release(): void
}

/**
 * After this time the event loop continues with timers and sockets, and the remaining connections are served in the next
 * turn.
 */
const sliceMs = 5
/** The largest number of connections that are prepared, because preparing takes time, too. */
const preparedMax = 256
/** The number of connections served between two readings of the clock. */
const checkEvery = 8

class Turn {
  #waiting: Servable[] = []
  #ends: (() => void)[] = []
  #prepared: (() => void)[] = []
  #held: HeldOutput[] = []
  #isPlanned = false
  #isRunning = false
  #isSendPlanned = false
  readonly #send = () => this.#sendAll()

  /** Serves a connection after all sockets of this turn have been read, in the order of the calls. */
  serve(one: Servable): void {
    this.#waiting.push(one)
    this.#plan()
  }

  /** Serves the connections that `enqueue` passes to `serve`, as one turn and within this call. */
  serveTogether(enqueue: () => void): void {
    const wasPlanned = this.#isPlanned
    // Prevents `serve` from scheduling a turn: the connections are served below.
    this.#isPlanned = true
    try {
      enqueue()
    } finally {
      this.#isPlanned = wasPlanned
      if (this.#waiting.length > 0) {
        if (this.#isRunning) this.#plan()
        else this.#run()
      }
    }
  }

  /** Calls back when everything in this turn has been served. */
  atEnd(call: () => void): void {
    if (this.#isRunning) this.#ends.push(call)
    else setImmediate(call)
  }

  /** May be called within `prepare`. Calls back when all connections are prepared, before the first is served. */
  whenPrepared(call: () => void): void {
    this.#prepared.push(call)
  }

  /** Calls `release` at the end of this turn, after all connections have produced their output. */
  hold(one: HeldOutput): void {
    this.#held.push(one)
    if (this.#isRunning || this.#isSendPlanned) return
    this.#isSendPlanned = true
    process.nextTick(this.#send)
  }

  #sendAll(): void {
    this.#isSendPlanned = false
    const held = this.#held
    this.#held = []
    for (const one of held) one.release()
  }

  #plan(): void {
    if (this.#isPlanned) return
    this.#isPlanned = true
    setImmediate(() => this.#run())
  }

  #run(): void {
    const waiting = this.#waiting
    this.#waiting = []
    this.#isPlanned = false
    this.#isRunning = true
    this.#prepare(waiting)
    const served = serveFor(waiting, sliceMs)
    this.#isRunning = false
    this.#sendAll()
    if (served < waiting.length) {
      this.#waiting = [...waiting.slice(served), ...this.#waiting]
      this.#plan()
    }
    const ends = this.#ends
    this.#ends = []
    for (const end of ends) end()
  }

  #prepare(waiting: readonly Servable[]): void {
    const count = Math.min(waiting.length, preparedMax)
    for (let i = 0; i < count; i++) waiting[i]?.prepare?.()
    const prepared = this.#prepared
    this.#prepared = []
    for (const call of prepared) call()
  }
}

/** Serves connections in order for about `ms` milliseconds. Returns how many were served. */
function serveFor(waiting: readonly Servable[], ms: number): number {
  const until = performance.now() + ms
  let served = 0
  for (const one of waiting) {
    one.serve()
    if (++served % checkEvery === 0 && performance.now() > until) break
  }
  return served
}

/** One instance per thread, because each thread has its own event loop. */
export const turn = new Turn()
