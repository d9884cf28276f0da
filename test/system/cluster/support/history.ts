// History: the operations of all clients. There are two kinds of keys: registers, which all clients read and write and
// whose history must be linearizable; and keys that are written once, of which no acknowledged one may be lost.
import { checkHistory, type HistoryOperation, type Verdict } from '../../../../server/simulation/linearizability.ts'
import { type Call, type Reply, registerModel } from '../../../../server/simulation/models.ts'

export class History {
  readonly operations: HistoryOperation<Call, Reply>[] = []
  /** The acknowledged keys among those that are written once. */
  readonly acknowledged: string[] = []
  readonly counts = { writes: 0, reads: 0, refused: 0, unknown: 0 }
  #values = 0

  /** Returns a new value on each call. */
  nextValue(): number {
    return ++this.#values
  }

  /** Records a write. If `at` is undefined, its outcome is unknown. */
  wrote(key: string, value: number, calledAt: number, at: number | undefined): void {
    const call: Call = { kind: 'put', value }
    if (at === undefined) this.operations.push({ key, call, calledAt })
    else this.operations.push({ key, call, calledAt, returned: { at, reply: { value: null } } })
  }

  read(key: string, value: number | null, calledAt: number, at: number): void {
    this.counts.reads++
    this.operations.push({ key, call: { kind: 'get' }, calledAt, returned: { at, reply: { value } } })
  }

  /** Checks the history of the registers and clears it. The next round uses other keys. */
  check(): Verdict<Call, Reply> {
    return checkHistory(registerModel, this.operations.splice(0))
  }
}

/** Returns the acknowledged keys that are missing. */
export const lostOf = (acknowledged: readonly string[], has: (key: string) => boolean): string[] =>
  acknowledged.filter((key) => !has(key))
