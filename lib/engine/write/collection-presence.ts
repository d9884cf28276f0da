// CollectionPresence: whether a database has collections that need background work. Without them that work has no timers.
//
// Nothing is stored for this, so it holds whichever release has written the data. `open` looks for owner records and
// timers (collections/structures/subkeys.ts), and each write reports those that it adds. Both facts stay true until the
// database closes. Only the database that writes the files keeps them.

import { noop } from '../../base/empty.ts'
import { prefixBit, systemPrefixesOf } from '../../bytes/system-keys.ts'
import { ownerPrefix, timerPrefix } from '../../collections/structures/subkeys.ts'

const timers = prefixBit(timerPrefix)
const both = prefixBit(ownerPrefix) | timers

export class CollectionPresence {
  /** Is called within a write, so it must not throw or use the database. */
  onChange: () => void = noop
  #found = 0

  /** Whether there may be subkeys, and so orphans. A small collection without expiring fields has none. */
  get hasSubkeys(): boolean {
    return this.#found !== 0
  }

  get hasExpiringFields(): boolean {
    return (this.#found & timers) !== 0
  }

  /** Takes the prefixes of keys in the system space (bytes/system-keys.ts). */
  note(prefixes: number): void {
    if ((prefixes & both & ~this.#found) === 0) return
    this.#found |= prefixes & both
    this.onChange()
  }

  notePayload(payload: Uint8Array): void {
    if (!this.hasExpiringFields) this.note(systemPrefixesOf(payload))
  }

  /**
   * Looks into the stored data. `firstKeyIn` reads the system space, with keys as latin1 text. What cannot be read counts
   * as present, so that the background work reports it.
   */
  async look(firstKeyIn: (span: { start: string; end: string }) => Promise<string | undefined>): Promise<void> {
    const end = String.fromCharCode(timerPrefix + 1)
    for (let prefix = ownerPrefix; prefix <= timerPrefix; prefix++) {
      const start = String.fromCharCode(prefix)
      const key = await firstKeyIn({ start, end }).catch(() => start)
      if (key === undefined) return
      prefix = key.charCodeAt(0)
      this.note(prefixBit(prefix))
    }
  }
}
