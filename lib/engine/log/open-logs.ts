// OpenLogs: limits how many logs keep their files open. An open database always has descriptors for its directory and
// its lock. Among many databases, only those that have begun to write most recently have one for their log, too.

export interface ClosableLog {
  /** Closes the files until the next append, which calls `noteUse`. */
  closeFiles(): void
}

/** This many logs may always be open, and this share of all. A log with direct writes has two descriptors. */
const open = { least: 16, share: 1 / 3 } as const

export class OpenLogs {
  readonly #all = new Set<ClosableLog>()
  /** In the order in which they were opened. */
  readonly #open = new Set<ClosableLog>()

  noteUse(log: ClosableLog): void {
    this.#all.add(log)
    this.#open.add(log)
    for (const oldest of this.#open) {
      if (this.#open.size <= Math.max(open.least, this.#all.size * open.share)) return
      this.#open.delete(oldest)
      oldest.closeFiles()
    }
  }

  remove(log: ClosableLog): void {
    this.#all.delete(log)
    this.#open.delete(log)
  }
}
