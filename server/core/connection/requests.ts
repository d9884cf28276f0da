// Requests: the decoded requests of a chunk of input, taken group by group. A group is a burst for the fast path, or
// consecutive requests that one job can execute. Requests are never reordered, so a client reads its own writes.

import { type Decoded, ownCopies } from '../../base/protocol/request.ts'
import { type Burst, requestsOf } from '../../base/protocol/resp-bursts.ts'
import type { Caller } from '../commands/base/caller.ts'
import type { AdmittedRequest } from '../commands/base/command.ts'
import { accept } from '../execute/accept.ts'
import { joins, standsAlone } from '../execute/dispatch.ts'
import { admitBurst } from '../execute/fast-path.ts'

export interface GroupSizes {
  readonly readsMax: number
  readonly writesMax: number
}

/** A SET burst up to this length joins the writes before it, which saves a batch. */
const joiningBurstMax = 16

export class Requests {
  readonly #decoded: Decoded[]
  readonly #caller: Caller
  readonly #language: 'resp' | 'line'
  #at = 0
  #isOwn = false
  /** Accepted requests that have not run yet, in order. They come before the decoded ones. */
  #ahead: AdmittedRequest[] = []

  constructor(decoded: Decoded[], caller: Caller, language: 'resp' | 'line') {
    this.#decoded = decoded
    this.#caller = caller
    this.#language = language
  }

  get isAtEnd(): boolean {
    return this.#ahead.length === 0 && this.#at === this.#decoded.length
  }

  get next(): Decoded | AdmittedRequest | undefined {
    return this.#ahead[0] ?? this.#decoded[this.#at]
  }

  /** Drops the first requests of the burst that comes next. */
  skip(count: number): void {
    const burst = this.#decoded[this.#at] as Burst
    if (burst.from + count === burst.count) this.#at++
    else this.#decoded[this.#at] = { ...burst, from: burst.from + count }
  }

  /** Takes the longest group that begins with the next request. REQUIRES: the requests are not at their end. */
  take({ readsMax, writesMax }: GroupSizes): AdmittedRequest[] | Burst {
    const { next } = this
    if (next?.kind === 'burst' && admitBurst(next, this.#caller)) return this.#decoded[this.#at++] as Burst
    const first = this.#ahead[0] ?? this.#accept()
    const countMax = standsAlone(first) ? 1 : first.kind === 'read' ? readsMax : writesMax
    let count = 1
    while (count < countMax && (count < this.#ahead.length || this.#mayJoin(first))) {
      if (!joins(first, this.#ahead[count] ?? this.#accept())) break
      count++
    }
    const group = this.#ahead
    this.#ahead = count === group.length ? [] : group.splice(count)
    return group
  }

  /** Drops the requests that are taken, and copies the bytes of the others, so that no shared buffer is kept. */
  own(): void {
    if (this.#isOwn) return
    this.#isOwn = true
    const rest = this.#decoded
      .slice(this.#at)
      .flatMap<Decoded>((item) => (item.kind === 'burst' ? requestsOf(item) : item))
    this.#decoded.length = this.#at = 0
    for (const item of rest)
      this.#decoded.push(item.kind === 'request' ? { ...item, args: ownCopies(item.args) } : item)
  }

  /** Returns requests that did not run; they come next. */
  putBack(requests: readonly AdmittedRequest[]): void {
    this.#ahead = [...requests, ...this.#ahead]
  }

  /** Returns the rest of the burst that was taken last. Its first `singles` requests leave the burst. */
  putBackBurst(burst: Burst, singles = 0): void {
    if (singles === 0) this.#decoded[--this.#at] = burst
    else {
      const end = Math.min(burst.from + singles, burst.count)
      const rest = end < burst.count ? [{ ...burst, from: end }] : []
      this.#decoded.splice(--this.#at, 1, ...requestsOf({ ...burst, count: end }), ...rest)
    }
  }

  #mayJoin({ kind }: AdmittedRequest): boolean {
    const next = this.#decoded[this.#at]
    if (next?.kind !== 'burst') return next !== undefined
    return (
      (kind === 'write' && next.name === 'SET' && next.count - next.from <= joiningBurstMax) ||
      !admitBurst(next, this.#caller)
    )
  }

  #accept(): AdmittedRequest {
    const decoded = this.#decoded[this.#at] as Decoded
    if (decoded.kind === 'burst') {
      this.#decoded.splice(this.#at, 1, ...requestsOf(decoded))
      return this.#accept()
    }
    this.#at++
    const request = accept(decoded, this.#caller, this.#language)
    this.#ahead.push(request)
    return request
  }
}
