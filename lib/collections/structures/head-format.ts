// Tells which data format an encoded head needs, for code that stores heads without building them.
import type { DataFormat } from '../../base/data-format.ts'
import { someHead } from '../../bytes/batch-reader.ts'
import { headFlags } from './head.ts'

const hashType = 1

const hasExpiriesAt = (bytes: Uint8Array, start: number): boolean =>
  bytes[start] === hashType && ((bytes[start + 1] as number) & headFlags.expiring) !== 0

export const formatOfHead = (head: Uint8Array): DataFormat => (hasExpiriesAt(head, 0) ? 4 : 3)

/** The latest format of the heads in the batches of a log record. REQUIRES: it has a head. */
export const formatOfHeads = (payload: Uint8Array): DataFormat => (someHead(payload, hasExpiriesAt) ? 4 : 3)
