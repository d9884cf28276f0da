// A store in a map for tests of connections. It counts its calls, can delay them and can be told to fail.
import { Workspace } from '../../../lib/engine/write/workspace/workspace.ts'
import { type DecisionOutcome, runDecision } from '../../../server/store/decisions.ts'
import type { Decision, Snapshot, StoreStatus } from '../../../server/store/store.ts'
import { Entries } from './entries.ts'
import { MockStore } from './mock-store.ts'

export class MemoryStore extends MockStore {
  /** For each read of a state, the number of its keys. */
  readonly lookups: number[] = []
  /** For each decision that writes, the number of its writes. */
  readonly batches: number[] = []
  readonly #entries = new Entries()
  readonly #unreadable = new Set<string>()
  #index = 0
  #writeFailure: Error | undefined
  #gate: Promise<void> | undefined

  set(key: string, value: string | Buffer): void {
    this.#entries.apply({
      writes: [{ type: 'put', space: 0, key: Buffer.from(key), value: Buffer.from(value), expiresAt: undefined }]
    })
  }

  /** Delays all reads, and the results of all decisions, until the returned function is called. */
  hold(): () => void {
    let release = () => {}
    this.#gate = new Promise((resolve) => {
      release = resolve
    })
    return () => {
      this.#gate = undefined
      release()
    }
  }

  failReadsOf(key: string): void {
    this.#unreadable.add(key)
  }

  failWrites(error: Error): void {
    this.#writeFailure = error
  }

  protected barrier(): Promise<void> | undefined {
    return this.#gate
  }

  protected source(isSnapshot: boolean): Snapshot {
    const source = (isSnapshot ? this.#entries.copy() : this.#entries).source(Date.now())
    let lookup: number | undefined
    const get: Snapshot['get'] = (space, key, wantsValue) => {
      lookup ??= this.lookups.push(0) - 1
      this.lookups[lookup] = (this.lookups[lookup] as number) + 1
      if (this.#unreadable.has(Buffer.from(key).toString())) throw new Error('000007.sst is damaged\nat offset 12')
      return source.get(space, key, wantsValue)
    }
    return { ...source, get }
  }

  async decide<Result>(decision: Decision<Result>): Promise<Result> {
    const workspace = new Workspace(this.#entries.source(Date.now()))
    const outcome = runDecision(workspace, decision) as DecisionOutcome
    if ('error' in outcome) throw outcome.error
    if (workspace.writes.length > 0 || workspace.order !== undefined) {
      this.batches.push(workspace.writes.length)
      if (this.#writeFailure !== undefined) throw this.#writeFailure
      this.#index++
      this.watches.written(workspace.writes)
      this.#entries.apply(workspace)
    }
    await this.#gate
    workspace.written()
    return outcome.result as Result
  }

  status(): StoreStatus {
    return { role: 'LEADER', term: 1, commitIndex: this.#index }
  }

  async close(): Promise<void> {}
}
