// KeyClaims: the closed connections that may still write one key, in the order of their closes, and the requests that wait
// for them (closed-connections.ts). A request is woken once, when all claims before it are released.

/** How far a write has come. Each phase includes those before it. */
export const phases = {
  /** It has its place in the store's queue, so a write that enters the queue follows it. */
  placed: 0,
  /** Reads see it. They wait for this phase, and writes for the others. */
  visible: 1,
  /** It is durable, and its messages are published. */
  answered: 2
} as const

export type Phase = (typeof phases)[keyof typeof phases]
export const allPhases: readonly Phase[] = [phases.placed, phases.visible, phases.answered]

export interface Claim {
  /** The number of the closed connection. */
  readonly number: number
  /** The phase that its last write of the key has reached; -1 before the first. */
  reached: Phase | -1
  /** Reads have waited too long for it. */
  letsReadsPass?: true
  /** The requests for which it is the last claim, by the phase that they need. */
  waiting?: ((() => void)[] | undefined)[]
}

const letsPass = (claim: Claim | undefined, phase: Phase): boolean =>
  claim !== undefined && (claim.reached >= phase || (phase === phases.visible && claim.letsReadsPass === true))

export class KeyClaims {
  readonly #claims: Claim[] = []
  /** For each phase, the index of the first claim that delays requests. */
  readonly #first: [number, number, number] = [0, 0, 0]
  /** For each phase, the highest number for which a request has waited. */
  readonly #awaited: [number, number, number] = [0, 0, 0]

  get isEmpty(): boolean {
    return this.#claims.length === 0
  }

  /** REQUIRES: its number is the highest so far. */
  add(claim: Claim): void {
    this.#claims.push(claim)
  }

  isAwaited(claim: Claim, phase: Phase): boolean {
    return !letsPass(claim, phase) && claim.number <= this.#awaited[phase]
  }

  /** Resolves when the claims up to the number `last` have reached the phase. Undefined if they have. */
  whenReached(phase: Phase, last: number): Promise<void> | undefined {
    const claims = this.#claims
    let end = this.#first[phase]
    for (let high = claims.length; end < high;) {
      const middle = (end + high) >>> 1
      if ((claims[middle] as Claim).number <= last) end = middle + 1
      else high = middle
    }
    if (end === this.#first[phase]) return undefined
    const claim = claims[end - 1] as Claim
    this.#awaited[phase] = Math.max(this.#awaited[phase], claim.number)
    return new Promise((resolve) => {
      claim.waiting ??= []
      claim.waiting[phase] ??= []
      claim.waiting[phase].push(resolve)
    })
  }

  /** Has to follow each change of a claim. */
  advance(): void {
    const claims = this.#claims
    const first = this.#first
    for (const phase of allPhases) {
      for (; letsPass(claims[first[phase]], phase); first[phase]++)
        for (const wake of claims[first[phase]]?.waiting?.[phase] ?? []) wake()
    }
    const released = first[phases.answered]
    if (2 * released < claims.length) return
    claims.splice(0, released)
    for (const phase of allPhases) first[phase] -= released
  }
}
