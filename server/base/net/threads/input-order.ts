// InputOrder: passes the input of all threads to the connections, so that no request overtakes an earlier close.
//
// The main thread's epoll watches each lent socket for its hang-up. A *round* first takes the records of the threads, and
// then polls that epoll. So it learns of every close that came before a request of this round. The last input of such a
// socket may still be in the kernel or on its thread. It gets a *gap* in the round, which its thread fills, and the round
// and all later ones are held until then.
//
// For example, a client sends SET on thread 1, closes that connection, and sends GET on thread 2, which is faster. The
// round has the GET and a gap. When thread 1 has passed on the SET and the end, all three reach their connections in one turn.
import { turn } from '../turn.ts'

type Step = () => void

export class Gap {
  readonly steps: Step[] = []
  isFilled = false
}

export interface InputSources {
  take(): void
  poll(): void
  dispatch(): void
  /** Tells the connections of the requests that they have not seen, because CLIENT LIST may follow. */
  showRequests(): void
  /** Whether a connection that has closed still has requests to run. */
  hasClosed(): boolean
  onFault(error: unknown): void
}

export class InputOrder {
  /**
   * A thread answers a read only if, after receiving it, it finds no event in the main thread's epoll and then finds 0 here.
   * This is set before each poll, so a close is always visible in one of the two.
   */
  readonly mayHaveClosed: Int32Array = new Int32Array(new SharedArrayBuffer(4))
  /** Whether further input has to go through `add`. */
  isHolding = false
  readonly #sources: InputSources
  readonly #held: (Step | Gap)[][] = []
  #round: (Step | Gap)[] = []
  /** Steps that wait for the next poll. */
  #early: Step[] = []
  #isPlanned = false
  #hasInput = false

  constructor(sources: InputSources) {
    this.#sources = sources
  }

  /** Runs a round as one turn. */
  readonly run = (): void => turn.serveTogether(this.#runRound)

  /** Runs a round when the event loop has seen all wake-ups of this turn. */
  readonly plan = (): void => {
    if (this.#isPlanned) return
    this.#isPlanned = true
    setImmediate(() => {
      this.#isPlanned = false
      this.run()
    })
  }

  /** REQUIRES: a round is running. */
  add(step: Step): void {
    this.#round.push(step)
  }

  /** REQUIRES: a round is running. After the gap is filled, another round has to run. */
  addGap(): Gap {
    const gap = new Gap()
    this.#round.push(gap)
    this.isHolding = true
    return gap
  }

  /** Calls back when the closes are known that came before this call. */
  afterCloses(step: Step): void {
    this.#early.push(step)
    this.plan()
  }

  /** Has to precede the input of any connection. */
  beforeInput(): void {
    this.#hasInput = true
  }

  /** A connection has closed with requests left. */
  noteClosed(): void {
    Atomics.store(this.mayHaveClosed, 0, 1)
  }

  readonly #runRound = (): void => {
    const sources = this.#sources
    sources.take()
    // The poll takes the closes out of the epoll, where the threads would find them.
    Atomics.store(this.mayHaveClosed, 0, 1)
    sources.poll()
    if (this.#early.length > 0) for (const step of this.#early.splice(0)) this.add(step)
    if (!this.isHolding) this.#release(this.#takeRound())
    sources.dispatch()
    if (this.isHolding) this.#releaseFilled()
    if (this.#hasInput) sources.showRequests()
    this.#hasInput = false
  }

  #releaseFilled(): void {
    const held = this.#held
    if (this.#round.length > 0) held.push(this.#takeRound())
    while (held[0]?.every((step) => !(step instanceof Gap) || step.isFilled)) this.#release(held.shift() ?? [])
    this.isHolding = held.length > 0
    this.#settle()
  }

  #takeRound(): (Step | Gap)[] {
    const round = this.#round
    this.#round = []
    return round
  }

  #release(round: readonly (Step | Gap)[]): void {
    for (const step of round.length === 0 ? [] : round.flatMap((one) => (one instanceof Gap ? one.steps : one))) {
      this.beforeInput()
      try {
        step()
      } catch (error) {
        this.#sources.onFault(error)
      }
    }
    this.#settle()
  }

  /** Lets the threads answer reads again, unless a close is still to be dealt with. */
  #settle(): void {
    if (!this.isHolding && !this.#sources.hasClosed()) Atomics.store(this.mayHaveClosed, 0, 0)
  }
}
