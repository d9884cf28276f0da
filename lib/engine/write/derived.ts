// Derived: entries that are computed from those of a space and written in the same batch. indexes/ implements it.

import type { Batch } from '../../bytes/batch.ts'
import { type LoggedOperation, operationsOf } from '../../bytes/batch-reader.ts'
import type { Workspace } from './workspace/workspace.ts'

/** Collects reads from the disk instead of waiting for them. If there are any, the result is void. */
export type Fetches = Promise<unknown>[]

export interface Derived {
  /** Adds the operations that follow from those of a batch. If it throws, nothing of the batch is written. */
  derive(operations: readonly LoggedOperation[], batch: Batch, fetches: Fetches | undefined): void
  /** `derive` for a long write of one hash, without decoding its batch. After a CacheMiss, the batch has to be rewound. */
  deriveHash(workspace: Workspace, key: Uint8Array, batch: Batch, mayBlock: boolean): void
  /** Whether the writes of hashes have derived operations, and so may be refused. */
  readonly coversHashes: boolean
  /** Notes a batch of a server, which maintains the indexes with stored declarations itself. Returns what is left to derive. */
  forServer(): Deriving | undefined
  /** Whether `forServer` leaves anything. */
  readonly hasFunctions: boolean
  /** Adds the operations that follow from dropping the space. */
  erase(batch: Batch): void
}

export type Deriving = Pick<Derived, 'derive'>

/** Completes the open batch, which writes into these spaces. REQUIRES: all earlier writes are applied. */
export function addDerived(batch: Batch, spaces: ReadonlyMap<number, Deriving>, fetches: Fetches | undefined): void {
  const operations = [...operationsOf(batch.openPayload(), true)]
  for (const [id, derived] of spaces) {
    if (operations.some(({ space }) => space === id)) derived.derive(operations, batch, fetches)
  }
}
