// KeptView: the old view after a cluster member has installed a snapshot of another member, or after a read-only
// database was refreshed. Open snapshots and iterators continue to read it, because the new view may lack entries that
// only they still see. The view has an engine of its own. Its tables stay readable until its last reader has closed.
import native from '#native'

export class KeptView {
  readonly engine: native.Engine
  readonly #onEnd: () => void
  #holders = 0

  /** `engine` is exclusively owned and shows the old view. `onEnd` is called when the last reader has closed. */
  constructor(engine: native.Engine, onEnd: () => void) {
    this.engine = engine
    this.#onEnd = onEnd
  }

  /** Registers a reader. It calls the returned function when it no longer needs the view. */
  hold(): () => void {
    this.#holders++
    let isHeld = true
    return () => {
      if (!isHeld) return
      isHeld = false
      this.#holders--
      this.endIfFree()
    }
  }

  /**
   * Releases the view if it has no reader. Called once after all readers have been registered, and then by each reader
   * that closes.
   */
  endIfFree(): void {
    if (this.#holders > 0) return
    native.release(this.engine)
    this.#onEnd()
  }
}
