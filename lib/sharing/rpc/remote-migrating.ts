// RemoteMigrating: tells the owner that this thread or process runs the steps of a migration.

import { noop } from '../../base/empty.ts'
import type { Migrating } from '../../components/migrating.ts'
import type { Link } from './link.ts'
import type { MigrationCall } from './messages.ts'

export class RemoteMigrating implements Migrating {
  /** A new owner has to learn it before the next write. */
  isRunning = false
  readonly #link: Link
  #ended: Promise<unknown> = Promise.resolve()

  constructor(link: Link) {
    this.#link = link
  }

  async begin(): Promise<void> {
    // The end of a failed run is not awaited, and must not end this one.
    await this.#ended.catch(noop)
    await this.#link.ask<undefined, MigrationCall>({ type: 'migration', isRunning: true })
    this.isRunning = true
  }

  // It outlasts a pause of the owner, because the next runner waits for it.
  async end(): Promise<void> {
    this.isRunning = false
    this.#ended = this.#link.ask<undefined, MigrationCall>({ type: 'migration', isRunning: false }, () => true)
    await this.#ended
  }
}
