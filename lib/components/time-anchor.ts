// AnchorStore: stores the anchor of a time that is ahead of the clock (engine/log/time.ts) in the manifest. It does so at
// `open` and after a setback of the clock, because a run may end without `close`, and at `close`.

import { noop } from '../base/empty.ts'
import type { Time } from '../engine/log/time.ts'
import type { Installer } from '../engine/tree/installer.ts'

export class AnchorStore {
  readonly #time: Time
  readonly #installer: Installer
  #storing: Promise<void> = Promise.resolve()
  #isQueued = false

  constructor(time: Time, installer: Installer) {
    this.#time = time
    this.#installer = installer
    time.onSetback = () => void this.store()
  }

  /** Never rejects. Without the anchor, the next run continues at the time of the last record. */
  store(): Promise<void> {
    if (this.#isQueued) return this.#storing
    this.#isQueued = true
    this.#storing = this.#storing.then(() => this.#install()).catch(noop)
    return this.#storing
  }

  close(): Promise<void> {
    this.#time.onSetback = undefined
    return this.store()
  }

  async #install(): Promise<void> {
    this.#isQueued = false
    const timeAnchor = this.#time.anchor
    if (timeAnchor !== undefined) await this.#installer.install({ add: [], remove: [], timeAnchor }, [], [])
  }
}
