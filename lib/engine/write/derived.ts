// Derived: entries that are computed from those of a space and written in the same batch. indexes/ implements it.

import type { Batch } from '../../bytes/batch.ts'
import { type LoggedOperation, operationsOf } from '../../bytes/batch-reader.ts'

/** Collects reads from the disk instead of waiting for them. If there are any, the result is void. */
export type Fetches = Promise<unknown>[]

export interface Derived {
  /** Adds the operations that follow from those on the space. If it throws, nothing of the batch is written. */
  derive(operations: readonly LoggedOperation[], batch: Batch, fetches: Fetches | undefined): void
  /** Adds the operations that follow from dropping the space. */
  erase(batch: Batch): void
}

/** Completes the open batch, which writes into these spaces. REQUIRES: all earlier writes are applied. */
export function addDerived(batch: Batch, spaces: ReadonlyMap<number, Derived>, fetches: Fetches | undefined): void {
  const operations = [...operationsOf(batch.openPayload(), true)]
  for (const [id, derived] of spaces) {
    const own = operations.filter(({ space }) => space === id)
    if (own.length > 0) derived.derive(own, batch, fetches)
  }
}
