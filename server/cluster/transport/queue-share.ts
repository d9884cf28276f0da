// QueueShare: the messages of one kind that wait in the queue of a link. Each kind has its own limit, so that a long
// record of the log displaces no reply to a forwarded write, and the reverse.
//
// A message is long if it exceeds half of the limit. One long message at a time does not count, so a message of any
// length can be sent, and short ones fit before and behind it.
//
// A position is a number of bytes since the start of the link.

interface Queued {
  /** The position of the message's end. */
  readonly end: number
  readonly bytes: number
}

export class QueueShare {
  /** The messages that count. Those before `#first` have left the queue. */
  #counted: Queued[] = []
  #first = 0
  #bytes = 0
  /** The end of the last message that did not count. */
  #longEnd = 0

  /** Whether no message can be added. `left` is the position up to which the bytes have left the queue. */
  isFull(left: number, bytesMax: number): boolean {
    this.#release(left)
    return this.#bytes >= bytesMax
  }

  /** Adds the message unless it exceeds the limit, and returns whether it did. */
  add(message: Queued, left: number, bytesMax: number): boolean {
    this.#release(left)
    if (message.bytes > bytesMax / 2 && this.#longEnd <= left) {
      this.#longEnd = message.end
      return true
    }
    if (this.#bytes + message.bytes > bytesMax) return false
    this.#counted.push(message)
    this.#bytes += message.bytes
    return true
  }

  #release(left: number): void {
    const counted = this.#counted
    for (let oldest = counted[this.#first]; oldest !== undefined && oldest.end <= left; oldest = counted[++this.#first])
      this.#bytes -= oldest.bytes
    // `shift` would move a long list for each message.
    if (this.#first * 2 <= counted.length) return
    this.#counted = counted.slice(this.#first)
    this.#first = 0
  }
}
