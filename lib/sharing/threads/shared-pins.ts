// SharedPins: the snapshots and iterators of an attached thread. Its port shows them to the owner's compactions.

import native from '#native'
import { type Pin, Pins, type PinsOptions, type Point } from '../../engine/read/pins.ts'

export class SharedPins extends Pins {
  readonly #port: native.Port
  readonly #shared = new Set<Pin>()
  #reserved: Point | undefined

  constructor(options: PinsOptions, port: native.Port) {
    super(options)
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

  override add(...given: Parameters<Pins['add']>): Pin {
    const [, at] = given
    if (at === this.#reserved) this.#reserved = undefined
    else native.pin(this.#port, at.sequence, at.timeMs)
    const pin = super.add(...given)
    this.#shared.add(pin)
    return pin
  }

  override delete(pin: Pin): void {
    if (this.#shared.delete(pin)) native.unpin(this.#port, pin.sequence, pin.timeMs)
    super.delete(pin)
  }

  /** The port is released, and all of its pins with it. */
  forgetPort(): void {
    this.#shared.clear()
  }
}
