// WriterGate: lets writers wait while flushes and compactions do not keep up.

import type { LsmTree } from '../tree/lsm-tree.ts'

export class WriterGate {
  readonly #tree: LsmTree
  #waiting: (() => void)[] = []
  #isDisabled = false

  constructor(tree: LsmTree) {
    this.#tree = tree
  }

  /** Resolves when writers may continue. */
  pass(): Promise<void> {
    if (this.#isDisabled || this.#tree.pressure() < 2) return Promise.resolve()
    return new Promise((resolve) => this.#waiting.push(resolve))
  }

  /** Lets the waiting writers continue if the pressure is low enough. */
  update(): void {
    if (this.#isDisabled || this.#tree.pressure() < 2) this.release()
  }

  /** Lets the waiting writers continue, whatever the pressure. Later writers may have to wait again. */
  release(): void {
    const waiting = this.#waiting
    this.#waiting = []
    for (const resolve of waiting) resolve()
  }

  /** No writer has to wait from here on. */
  disable(): void {
    this.#isDisabled = true
    this.release()
  }
}
