// RecentWrites: proves for most victims that their key was not written since the hand read it, which spares the host a
// lookup in the tables. Each read of the hand begins an *epoch*, and a write stamps the slot of its hash with the epoch.

const slotMask = 0x7fff
const stampMask = 0xff

export class RecentWrites {
  readonly #stamps = new Uint8Array(slotMask + 1)
  #epoch = 0
  /** Up to this epoch, any key may have changed. */
  #unknownEpoch = 0

  beginEpoch(): number {
    return ++this.#epoch
  }

  note(hash: number): void {
    this.#stamps[hash & slotMask] = this.#epoch
  }

  noteAll(): void {
    this.#unknownEpoch = this.#epoch
  }

  /** False also if it is not certain. A stamp that has wrapped around can only look too young. */
  isUnwrittenSince(epoch: number, hash: number): boolean {
    const age = (this.#epoch - (this.#stamps[hash & slotMask] as number)) & stampMask
    return epoch > this.#unknownEpoch && age > this.#epoch - epoch
  }
}
