// LateEnds: a socket of Node.js reports a close one turn of the event loop after the last bytes, even if both have arrived
// together. A request that another socket delivers with those bytes may have been sent after the close, and then has to
// wait for the closed connection's writes. So the input of several such sockets in one turn is served in the next.
import { turn } from './turn.ts'

class LateEnds {
  #firstReader: object | undefined
  #hasSeveral = false
  #calls: (() => void)[] = []

  /** The socket of this reader has delivered input. */
  received(reader: object): void {
    if (this.#firstReader === undefined) {
      this.#firstReader = reader
      setImmediate(() => this.#endTurn())
    } else if (this.#firstReader !== reader) this.#hasSeveral = true
  }

  /** Calls back when the closes that came before the received input are known. REQUIRES: `received` in this turn. */
  whenKnown(call: () => void): void {
    this.#calls.push(call)
  }

  #endTurn(): void {
    const calls = this.#calls
    const isLater = this.#hasSeveral
    this.#calls = []
    this.#firstReader = undefined
    this.#hasSeveral = false
    const serve = (): void =>
      turn.serveTogether(() => {
        for (const call of calls) call()
      })
    if (isLater) setImmediate(serve)
    else serve()
  }
}

/** One instance per thread, because each thread has its own event loop. */
export const lateEnds = new LateEnds()
