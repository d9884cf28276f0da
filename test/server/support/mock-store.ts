// MockStore: the parts that the stores in memory share. They have no log of changes and no engine.
import { randomBytes } from 'node:crypto'
import type { Spans } from '../../../lib/base/spans.ts'
import type { ChangeLog } from '../../../server/store/change-log.ts'
import { Changes } from '../../../server/store/changes.ts'
import { writesAt } from '../../../server/store/databases.ts'
import { writeDecision } from '../../../server/store/decisions.ts'
import { PinnedDatabase, readEntries, readValues } from '../../../server/store/reading.ts'
import type {
  Decision,
  Key,
  Reads,
  Snapshot,
  Store,
  StoreOperation,
  StoreStatus,
  SystemRecords,
  WriteObserver
} from '../../../server/store/store.ts'
import { Watches } from '../../../server/store/watches.ts'
import type { ClusterView } from '../../../server/topology/view.ts'

export abstract class MockStore implements Store {
  readonly changes = new Changes()
  readonly watches = new Watches()
  readonly writeObservers = new Set<WriteObserver>()
  readonly databases = {
    directory: '',
    allowsCollections: true,
    prepareCollections: async () => {},
    nameOf: String,
    randomBytes,
    summaries: async () => [],
    flush: async () => {}
  }
  readonly #records = new Map<string, unknown>()

  readonly records: SystemRecords = {
    list: async (prefix) => [...this.#records].filter(([key]) => key.startsWith(prefix)).sort(),
    put: async (key, value) => void this.#records.set(key, value),
    del: async (key) => void this.#records.delete(key)
  }

  readonly reads: Reads = {
    isCurrent: false,
    barrier: () => this.barrier(),
    getRespEncoded: () => undefined,
    latest: () => this.source(false),
    snapshot: () => this.source(true),
    pin: () => this.pinned(),
    recover: async () => false
  }

  protected abstract barrier(): Promise<unknown> | undefined
  protected abstract source(isSnapshot: boolean): Snapshot
  abstract decide<Result>(decision: Decision<Result>): Promise<Result>
  abstract status(): StoreStatus
  abstract close(): Promise<void>

  protected async pinned(): Promise<Snapshot> {
    return this.source(true)
  }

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
