// Tells which data format an encoded head needs, for code that stores heads without building them.
import type { DataFormat } from '../../base/data-format.ts'
import { someHead } from '../../bytes/batch-reader.ts'
import { hasFieldExpiry } from './head.ts'

export const formatOfHead = (head: Uint8Array): DataFormat => (hasFieldExpiry(head) ? 4 : 3)

/** The latest format of the heads in the batches of a log record. REQUIRES: it has a head. */
export const formatOfHeads = (payload: Uint8Array): DataFormat => (someHead(payload, hasFieldExpiry) ? 4 : 3)
