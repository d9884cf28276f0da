// ScriptCounts: the commands that one execution of a script has called, and their errors. An execution may be undone
// and repeated, so the statistics get them only at its end.
import type { Reply } from '../../../base/protocol/reply.ts'

interface Failure {
  /** Empty for an unknown command. */
  readonly name: string
  readonly code: string
  readonly outcome: 'failed' | 'rejected'
  count: number
  /** The part of `count` that the reply of the script does not already count as an error. */
  errors: number
}

const minus = 0x2d

const counters = new Map<string, number>()

/** A small number for the name of a command, so that its calls can be counted in an array. */
export function counterOf(name: string): number {
  if (!counters.has(name)) counters.set(name, counters.size)
  return counters.get(name) as number
}

/** The counts above zero in such an array. */
export const countsByName = (counts: readonly number[]): Map<string, number> =>
  new Map([...counters].flatMap(([name, counter]) => (counts[counter] ? [[name, counts[counter]] as const] : [])))

export class ScriptCounts {
  failures: Map<string, Failure> | undefined
  /** Counters, each followed by its number of calls. A script uses few commands. */
  readonly #calls: number[] = []
  #last: Failure | undefined

  ran({ name, counter }: { readonly name: string; readonly counter: number }, reply: Reply): void {
    const calls = this.#calls
    let at = 0
    while (at < calls.length && calls[at] !== counter) at += 2
    if (at === calls.length) calls.push(counter, 1)
    else calls[at + 1] = (calls[at + 1] as number) + 1
    if (reply.kind === 'error') this.#note(name, reply.code, 'failed')
  }

  addCallsTo(counts: number[]): void {
    const calls = this.#calls
    while (counts.length < counters.size) counts.push(0)
    for (let at = 0; at < calls.length; at += 2) {
      const counter = calls[at] as number
      counts[counter] = (counts[counter] as number) + (calls[at + 1] as number)
    }
  }

  refused(name: string, reply: Reply): void {
    if (reply.kind === 'error') this.#note(name, reply.code, 'rejected')
  }

  /** A script that ends with an error is taken to pass on the last one of its commands. */
  ended(reply: Reply): void {
    if (this.#last === undefined) return
    if (reply.kind === 'error' || (reply.kind === 'encoded' && reply.bytes[0] === minus)) this.#last.errors--
  }

  #note(name: string, code: string, outcome: Failure['outcome']): void {
    const key = `${name} ${code} ${outcome}`
    this.failures ??= new Map()
    this.#last = this.failures.get(key) ?? { name, code, outcome, count: 0, errors: 0 }
    this.#last.count++
    this.#last.errors++
    this.failures.set(key, this.#last)
  }
}
