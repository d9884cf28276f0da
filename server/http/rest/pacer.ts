// Pacer: spreads the beginnings of a crowd's requests over the turns of the event loop. The size of a reply is known only
// when it arrives, so requests that began together would all make their replies before the budget could delay any.
//
// It counts the work of a turn, and not the requests in progress. So a request that waits, for whatever reason, delays no other.
import type { Budget } from './budget.ts'
import { parsedBytesMax } from './limits.ts'

/** A step is the beginning of a request, or a full chunk of a reply while memory is tight. */
const stepsMax = 16
/** However many replies arrive, one request begins in this many turns. */
const fullTurnsMax = 16

export class Pacer {
  readonly #waiting: (() => void)[] = []
  readonly #budget: Budget
  #begun = 0
  #chunks = 0
  #fullTurns = 0
  #isPlanned = false
  #takesNewest = false

  constructor(budget: Budget) {
    this.#budget = budget
  }

  /** A request may begin at once (undefined), or when the promise resolves. */
  begin(): Promise<void> | undefined {
    if (this.#waiting.length > 0 || this.#steps >= stepsMax) return new Promise((begin) => this.#waiting.push(begin))
    this.#count(1)
    return undefined
  }

  readonly received = (bytes: number): void => this.#count(0, bytes / parsedBytesMax)

  get #steps(): number {
    return this.#begun + (this.#budget.isTight(this.#chunks) ? this.#chunks : 0)
  }

  #count(begun: number, chunks = 0): void {
    this.#begun += begun
    this.#chunks += chunks
    if (!this.#isPlanned) setImmediate(this.#nextTurn)
    this.#isPlanned = true
  }

  readonly #nextTurn = (): void => {
    const free = Math.max(Math.floor(stepsMax - this.#steps), ++this.#fullTurns >= fullTurnsMax ? 1 : 0)
    this.#begun = this.#chunks = 0
    this.#isPlanned = false
    if (this.#waiting.length === 0) return
    const count = Math.min(free, this.#waiting.length)
    if (count > 0) this.#fullTurns = 0
    this.#count(count)
    for (let i = 0; i < count; i++) {
      // Every other one is the newest, so that a request behind a crowd does not wait for all of it.
      this.#takesNewest = !this.#takesNewest
      const begin = this.#takesNewest ? this.#waiting.pop() : this.#waiting.shift()
      begin?.()
    }
  }
}
