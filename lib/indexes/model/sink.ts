// Sink: takes the writes of indexes. A workspace is one.

import type { Range } from '../../base/source.ts'
import type { Batch } from '../../bytes/batch.ts'

export interface Sink {
  put(space: number, key: Uint8Array, value: Uint8Array, expiresAt?: number, flags?: number): void
  del(space: number, key: Uint8Array): void
  deleteRange(space: number, range: Range): void
}

export const sinkOf = (batch: Batch): Sink => ({
  put: (space, key, value, expiresAt, flags) => batch.put(space, key, value, expiresAt, flags),
  del: (space, key) => batch.del(space, key),
  deleteRange: (space, { gte, lt }) => batch.deleteRange(space, gte ?? '', lt ?? null)
})
