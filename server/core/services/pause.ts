// Pause: the state of CLIENT PAUSE. connection/pausing.ts decides which requests wait.
import { type Clock, timerMsMax } from '../../../lib/internal/base.ts'

export type PauseMode = 'ALL' | 'WRITE'

export class Pause {
  onEnd: () => void = () => {}
  readonly #clock: Clock
  readonly #waiting = new Map<object, (value: undefined) => void>()
  #mode: PauseMode | undefined
  #untilMs = 0
  #cancel: (() => void) | undefined
  #isClosed = false

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Undefined while there is no pause. */
  get mode(): PauseMode | undefined {
    return this.#mode
  }

  get waitingCount(): number {
    return this.#waiting.size
  }

  /** During another pause, the later end and the stricter mode apply. */
  begin(mode: PauseMode, ms: number): void {
    if (this.#isClosed) return
    if (this.#mode !== 'ALL') this.#mode = mode
    const untilMs = this.#clock.monotonicMs() + ms
    if (untilMs < this.#untilMs) return
    this.#untilMs = untilMs
    this.#cancel?.()
    this.#cancel = this.#clock.after(Math.min(ms, timerMsMax), () => this.end())
  }

  end(): void {
    this.#cancel?.()
    if (this.#mode !== undefined) this.onEnd()
    this.#mode = undefined
    this.#untilMs = 0
    for (const client of this.#waiting.keys()) this.release(client)
  }

  /** Resolves when the pause ends or the client is released. */
  wait(client: object): Promise<undefined> {
    return new Promise((resolve) => this.#waiting.set(client, resolve))
  }

  release(client: object): void {
    this.#waiting.get(client)?.(undefined)
    this.#waiting.delete(client)
  }

  close(): void {
    this.#isClosed = true
    this.end()
  }
}
