// Tells which data format an encoded head needs, for code that stores heads without building them.
import type { DataFormat } from '../../base/data-format.ts'
import { features } from '../../base/features.ts'
import { someHead } from '../../bytes/batch-reader.ts'
import { hasFieldExpiry } from './head.ts'

export const formatOfHead = (head: Uint8Array): DataFormat =>
  hasFieldExpiry(head) ? features.fieldExpiry.format : features.collections.format

/** The latest format of the heads in the batches of a log record. REQUIRES: it has a head. */
export const formatOfHeads = (payload: Uint8Array): DataFormat =>
  someHead(payload, hasFieldExpiry) ? features.fieldExpiry.format : features.collections.format
