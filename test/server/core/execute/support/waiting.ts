// Waiting: the blocked clients, as the order of a round shows them. In the reference nothing waits: a waiter runs at the
// place where it was served. So these checks decide whether that place is right.
import { typeOf } from '../../../../../lib/collections/structures/head.ts'
import type { Words } from './client.ts'
import type { Host } from './host.ts'
import { describe, type RequestStep } from './order.ts'
import { Violation } from './violation.ts'

interface Waiter {
  readonly step: RequestStep
  readonly database: number
  readonly keys: Words
  readonly type: 'list' | 'sortedSet'
}

const promised = 'waiters are served first, in their order'

/** The request as it runs for the key that has woken it. */
export const forReadyKey = (words: Words, readyKey: string): Words =>
  words[0] === 'BLMOVE' ? words : [words[0] as string, readyKey, '0']

export class Waiting {
  readonly #reference: Host
  /** In the order of their arrival. */
  #waiters: Waiter[] = []

  constructor(reference: Host) {
    this.#reference = reference
  }

  add(step: RequestStep, database: number): void {
    const [name, ...args] = step.pipeline.requests[step.index]?.words ?? []
    const keys = args.slice(0, name === 'BLMOVE' ? 1 : -1)
    this.#waiters.push({ step, database, keys, type: name === 'BZPOPMIN' ? 'sortedSet' : 'list' })
  }

  /** Checks that no earlier waiter of the same key is passed over. */
  end({ pipeline, index, readyKey }: RequestStep): void {
    const own = this.#waiters.find(({ step }) => step.pipeline === pipeline) as Waiter
    const first = this.#waiters.find(
      ({ database, type, keys }) => database === own.database && type === own.type && keys.includes(readyKey ?? '')
    )
    if (first !== undefined && first !== own)
      throw new Violation(promised, `The server has served ${describe(pipeline, index)} before ${nameOf(first)}.`)
    this.#waiters = this.#waiters.filter((waiter) => waiter !== own)
  }

  /** Checks that no waiter could have an element when this step begins. */
  checkServed({ pipeline, index }: RequestStep): void {
    for (const waiter of this.#waiters) {
      for (const key of waiter.keys) {
        const entry = this.#reference.peek(waiter.database, key)
        if (entry === undefined || typeOf(entry) !== waiter.type) continue
        const sentence = `At ${describe(pipeline, index)}, ${key} has an element for ${nameOf(waiter)}, which still waits.`
        throw new Violation(promised, sentence)
      }
    }
  }
}

const nameOf = ({ step }: Waiter): string => describe(step.pipeline, step.index)
