// Outcomes: runs a call once, however often it arrives. A browser sends a request again by itself if its connection breaks
// before the answer, and the page repeats an edit on request. Both keep the random field `callId`.
import type { Fields } from '../request.ts'

const outcomesMax = 256
const idMax = 64

export class Outcomes {
  /** The oldest is first. */
  readonly #byId = new Map<string, Promise<object>>()

  once({ callId }: Fields, work: () => Promise<object>): Promise<object> {
    if (callId === undefined || callId.length > idMax) return work()
    const outcome = this.#byId.get(callId) ?? work()
    this.#byId.set(callId, outcome)
    const [oldest = ''] = this.#byId.keys()
    if (this.#byId.size > outcomesMax) this.#byId.delete(oldest)
    return outcome
  }
}
