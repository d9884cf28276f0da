// Turn: serves all connections that have something to do in one turn of the event loop, after all sockets have been read.
//
//   all sockets are read ─▶ each connection is served ─▶ their gathered reads run ─▶ their writes are stored as one batch
//                                                                                └▶ all replies are sent
//
// The replies are sent one right after the other. A program with many connections then wakes up once instead of once
// for each reply, and waking up costs more than everything else that a short request needs.
//
// For example, 30 clients have sent a GET and 20 an INCR. The GETs share one lookup in the addon, and the INCRs one record
// of the log. If serving takes over 5 ms, the remaining connections come first in the next turn.
import { performance } from 'node:perf_hooks'
import { assert } from '../../../lib/internal/base.ts'

export interface Servable {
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
/** The number of connections served between two readings of the clock. */
const checkEvery = 8

class Turn {
  /** Connections are being served, so `whenServed` may be called. */
  isServing = false
  #waiting: Servable[] = []
  #ends: (() => void)[] = []
  #served: (() => void)[] = []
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

  /** Calls back when the last connection of this turn is served, before its replies are sent and its writes are stored. */
  whenServed(call: () => void): void {
    assert(this.isServing, 'no turn is serving connections')
    this.#served.push(call)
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
    this.#isRunning = this.isServing = true
    const served = serveFor(waiting, sliceMs)
    this.isServing = false
    if (this.#served.length > 0) for (const call of this.#served.splice(0)) call()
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
