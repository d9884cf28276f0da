// A store in a map for tests of connections. It counts its calls, can delay them and can be told to fail.
// It has no log of changes and no engine.

import { randomBytes } from 'node:crypto'
import type { Spans } from '../../../lib/base/spans.ts'
import { Workspace } from '../../../lib/engine/write/workspace/workspace.ts'
import type { ClusterView } from '../../../server/base/topology/view.ts'
import type { ChangeLog } from '../../../server/core/store/change-log.ts'
import { Changes } from '../../../server/core/store/changes.ts'
import { writesAt } from '../../../server/core/store/databases.ts'
import { runDecision, writeDecision } from '../../../server/core/store/decisions.ts'
import { StoreIndexes } from '../../../server/core/store/indexes/store-indexes.ts'
import { PinnedDatabase, readEntries, readValues } from '../../../server/core/store/reading.ts'
import type {
  Decision,
  DecisionOutcome,
  Key,
  Reads,
  Snapshot,
  Store,
  StoreOperation,
  StoreStatus,
  SystemRecords,
  WriteObserver
} from '../../../server/core/store/store.ts'
import { Watches } from '../../../server/core/store/watches.ts'
import { Entries } from './entries.ts'

export class MemoryStore implements Store {
  /** For each read of a state, the number of its keys. */
  readonly lookups: number[] = []
  /** For each decision that writes, the number of its writes. */
  readonly batches: number[] = []
  readonly #entries = new Entries()
  readonly #unreadable = new Set<string>()
  #index = 0
  #writeFailure: Error | undefined
  #gate: Promise<void> | undefined

  readonly changes = new Changes()
  readonly watches = new Watches()
  readonly writeObservers = new Set<WriteObserver>()
  readonly databases = {
    directory: '',
    isEncrypted: false,
    dataFormat: 5 as const,
    hasSubkeys: true,
    hasSystemKey: async () => true,
    hasExpiringFields: true,
    prepareFormat: async () => {},
    expiredHead: () => undefined,
    expiringHashes: async () => [],
    nameOf: String,
    randomBytes,
    summaries: async () => [],
    flush: async () => {},
    holds: () => true,
    importRecord: () => undefined,
    get crashGuard(): never {
      throw new Error('A store in memory has no background work.')
    },
    newEvictor: (): never => {
      throw new Error('Eviction needs an engine.')
    }
  }
  readonly indexes = new StoreIndexes({
    hasApplied: () => false,
    get databases(): never {
      throw new Error('Indexes need an engine.')
    }
  })
  readonly #records = new Map<string, unknown>()

  readonly records: SystemRecords = {
    list: async (prefix) => [...this.#records].filter(([key]) => key.startsWith(prefix)).sort(),
    put: async (key, value) => void this.#records.set(key, value),
    del: async (key) => void this.#records.delete(key)
  }

  readonly reads: Reads = {
    barrier: () => this.#gate,
    getRespEncoded: () => undefined,
    latest: () => this.#source(false),
    snapshot: () => this.#source(true),
    pin: async () => this.#source(true),
    recover: async () => false
  }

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

  #source(isSnapshot: boolean): Snapshot {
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

  get cluster(): ClusterView | undefined {
    return undefined
  }

  get changeLog(): ChangeLog {
    throw new Error('this store has no log of changes')
  }

  readsAt(): Reads {
    return this.reads
  }

  getMany(keys: readonly Key[]) {
    return readValues(this.reads, keys)
  }

  getEntries(keys: readonly Key[], database = 0) {
    return readEntries(this.reads, keys, database)
  }

  pin(database = 0) {
    return new PinnedDatabase(this.reads, database)
  }

  write(operations: readonly StoreOperation[]): Promise<void> {
    return this.decide(writeDecision(operations))
  }

  putZeroCopy(puts: Spans): Promise<void> {
    return this.write(writesAt(puts) as StoreOperation[])
  }

  discard(): void {}

  engineStats(): undefined {}
}
