// RemovalPace: ties a background removal to the writes, so that it keeps up with them however fast they are. The pass over
// the orphans of collections and the sweeps of indexes each have one, and each has its own measure of the writes.
//
// Each step of the removal allows some further writes. If the writes exceed that by more than the *slack*, writers wait.

import type { Clock } from './clock.ts'
import { RemovalWait } from './removal-wait.ts'

export interface PacedWrites extends Pick<Clock, 'after'> {
  /** The amount of all writes so far. */
  written(): number
  slack(): number
}

export class RemovalPace {
  /** The amount of writes that the steps so far allow. It is Infinity while no step is due. */
  allowed: number
  readonly #writes: PacedWrites
  readonly #writersWait: RemovalWait

  constructor(writes: PacedWrites, allowed: number) {
    this.#writes = writes
    this.allowed = allowed
    this.#writersWait = new RemovalWait(writes)
  }

  get isDue(): boolean {
    return this.#writes.written() >= this.allowed
  }

  get isBehind(): boolean {
    return this.#writes.written() - this.allowed > this.#writes.slack()
  }

  /** Returns what the writers have to wait for. */
  wait(): Promise<void> | undefined {
    return this.isBehind ? this.#writersWait.join() : undefined
  }

  /** Has to follow each step. */
  releaseIfCaughtUp(): void {
    if (!this.isBehind) this.release()
  }

  /** Ends the present wait of the writers. */
  release(): void {
    this.#writersWait.end()
  }
}
