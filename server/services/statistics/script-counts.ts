// ScriptCounts: the commands that one execution of a script has called, and their errors. An execution may be undone
// and repeated, so the statistics get them only at its end.
import type { Reply } from '../../protocol/reply.ts'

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

export class ScriptCounts {
  readonly calls = new Map<string, number>()
  failures: Map<string, Failure> | undefined
  #last: Failure | undefined

  ran(name: string, reply: Reply): void {
    this.calls.set(name, (this.calls.get(name) ?? 0) + 1)
    if (reply.kind === 'error') this.#note(name, reply.code, 'failed')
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
