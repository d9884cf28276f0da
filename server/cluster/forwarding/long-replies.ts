// LongReplies: bounds the memory of the long replies to atomic sections that followers have forwarded.
//
// A follower usually reads long values itself. In a section they come from the leader, which cannot slow down the clients that
// ask for them. So it holds only a few such replies. It divides the other sections, whose reads then run on their followers.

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
