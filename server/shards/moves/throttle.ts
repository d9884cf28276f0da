// Throttle: slows down all writes of the source while they outrun the stream, which could otherwise never reach the fence.
// Until the stream has caught up, clients may add half as many operations to the log as it takes from there.
import { noop } from '../../../lib/base/empty.ts'
import { WriteLock } from '../../store/write-lock.ts'
import type { MovesContext } from './context.ts'

/** A burst that the stream passes within this many batches is not slowed down. */
const freeBatches = 16
/** Writes go on after this time even if the target does not answer. */
const holdMsMax = 100

export class Throttle {
  readonly #context: MovesContext
  /** Since the stream was at the end of the log. */
  #batches = 0
  #allowedLag = 0
  #release: (() => void) | undefined

  constructor(context: MovesContext) {
    this.#context = context
  }

  /** A batch has passed `taken` operations of the log without reaching its end, which is `lag` operations away. */
  behind(taken: number, lag: number): void {
    this.#allowedLag = ++this.#batches <= freeBatches ? lag : this.#allowedLag - taken / 2
    if (lag <= this.#allowedLag) this.#release?.()
    else if (this.#release === undefined) this.#hold()
  }

  reset(): void {
    this.#batches = 0
    this.#release?.()
  }

  #hold(): void {
    const { store, clock } = this.#context
    const lock = new WriteLock()
    this.#release = () => {
      this.#release = undefined
      cancel()
      lock.release()
    }
    const cancel = clock.after(holdMsMax, this.#release)
    store.decide({ lock, keys: [], decide: noop }).catch(noop)
  }
}
