// LongReplies: bounds the memory of the long replies to atomic sections that followers have forwarded.
//
// A follower usually answers reads from its own copy of the data. But it forwards the reads of an atomic section, such as the
// GET in `GET big, DEL big`, so the leader has to send the value. The leader cannot pause the follower's clients while such
// replies wait to be sent, so it limits their total size. Beyond that limit, the section of a short pipeline waits for room.
// That of a long pipeline is divided: the follower runs the GET itself and forwards only the DEL.

import type { LongReplyShare } from '../../core/commands/base/caller.ts'
import type { ForwarderContext } from './context.ts'
import { shareBytesMin } from './messages.ts'

/** One share alone may exceed it. */
const totalBytesMax = 8 * 2 ** 20
/** A link does not report the end of its backlog, so waiting shares check it at this interval. */
const checkMs = 10

interface Waiter {
  readonly isBacklogged: () => boolean
  /** Ends the wait if there is room, and returns whether it did. */
  readonly tryAdmit: () => boolean
}

export class LongReplies {
  readonly #after: ForwarderContext['after']
  /** In the order of their arrival. */
  readonly #waiters = new Set<Waiter>()
  #bytes = 0
  #isCheckPlanned = false

  constructor(after: ForwarderContext['after']) {
    this.#after = after
  }

  /** `isBacklogged`: earlier messages still wait for the link to the follower. */
  shareOf(isBacklogged: () => boolean): LongReplyShare {
    let own = 0
    let refused = 0
    let hasWaited = false
    const resize = (bytes: number): true => {
      this.#bytes += bytes - own
      own = bytes
      return true
    }
    const fits = (bytes: number): boolean => this.#bytes === own || this.#bytes - own + bytes <= totalBytesMax
    const release = (): void => {
      if (own === 0) return
      resize(0)
      this.#admitWaiters()
    }
    return {
      // A link that is not backlogged has room for a message of this size.
      bytesMax: shareBytesMin / 2,
      admit: (bytes) => {
        if (bytes <= own) return true
        refused = bytes
        return fits(bytes) && !isBacklogged() && (hasWaited || !this.#hasReadyWaiter) && resize(bytes)
      },
      wait: () =>
        new Promise((resolve) => {
          resize(0)
          hasWaited = true
          const tryAdmit = (): boolean => {
            if (!fits(refused)) return false
            resolve()
            return resize(refused)
          }
          this.#waiters.add({ isBacklogged, tryAdmit })
          this.#admitWaiters()
        }),
      release
    }
  }

  get #hasReadyWaiter(): boolean {
    for (const { isBacklogged } of this.#waiters) if (!isBacklogged()) return true
    return false
  }

  /** A slow follower delays only its own clients. */
  #admitWaiters(): void {
    for (const waiter of this.#waiters) {
      if (waiter.isBacklogged()) this.#planCheck()
      else if (waiter.tryAdmit()) this.#waiters.delete(waiter)
      else return
    }
  }

  #planCheck(): void {
    if (this.#isCheckPlanned) return
    this.#isCheckPlanned = true
    this.#after(checkMs, () => {
      this.#isCheckPlanned = false
      this.#admitWaiters()
    })
  }
}
