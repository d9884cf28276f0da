// LongReplies: bounds the memory of the long replies to atomic sections that followers have forwarded.
//
// A follower usually answers reads from its own copy of the data. But it forwards the reads of an atomic section, such as the
// GET in `GET big, DEL big`, so the leader has to send the value. The leader cannot pause the follower's clients while such
// replies wait to be sent, so it limits their total size. Beyond that limit a section is not atomic: the follower runs the
// GET itself and forwards only the DEL.

const totalBytesMax = 8 * 2 ** 20

/** The share of one forwarded request. */
export interface LongReplyShare {
  /** Sets its size. Returns false if there is no room. */
  admit(bytes: number): boolean
  release(): void
}

export class LongReplies {
  #bytes = 0

  /** `isBacklogged`: earlier messages still wait for the link to the follower. */
  shareOf(isBacklogged: () => boolean): LongReplyShare {
    let own = 0
    const resize = (bytes: number): void => {
      this.#bytes += bytes - own
      own = bytes
    }
    return {
      admit: (bytes) => {
        if (bytes <= own) return true
        if (this.#bytes + bytes - own > totalBytesMax || isBacklogged()) return false
        resize(bytes)
        return true
      },
      release: () => resize(0)
    }
  }
}
