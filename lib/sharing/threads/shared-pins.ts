// SharedPins: shows the snapshots and iterators of an attached thread to the owner's compactions, through its port.

import native from '#native'
import type { Pin, PinObserver, Point } from '../../engine/read/pins.ts'

export class SharedPins implements PinObserver {
  readonly #port: native.Port
  readonly #shared = new Set<Pin>()
  #reserved: Point | undefined

  constructor(port: native.Port) {
    this.#port = port
  }

  /** Returns the latest point. It is pinned at once, because a compaction may begin before `add` is called. */
  reserve(timeMs: number): Point {
    this.dropReserved()
    this.#reserved = native.pinLatest(this.#port, timeMs)
    return this.#reserved
  }

  /** Releases a point that was never added, because its iterator had invalid options. */
  dropReserved(): void {
    if (this.#reserved !== undefined) native.unpin(this.#port, this.#reserved.sequence, this.#reserved.timeMs)
    this.#reserved = undefined
  }

  add(pin: Pin, at: Point): void {
    if (at === this.#reserved) this.#reserved = undefined
    else native.pin(this.#port, at.sequence, at.timeMs)
    this.#shared.add(pin)
  }

  delete(pin: Pin): void {
    if (this.#shared.delete(pin)) native.unpin(this.#port, pin.sequence, pin.timeMs)
  }

  /** The port is released, and all of its pins with it. */
  forgetPort(): void {
    this.#shared.clear()
  }
}
