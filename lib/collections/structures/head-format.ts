// Tells which data format an encoded head needs. A shard of 0.8.0 that receives heads raises its format by that.
import type { DataFormat } from '../../base/data-format.ts'
import { features } from '../../base/features.ts'
import { hasFieldExpiry } from './head.ts'

export const formatOfHead = (head: Uint8Array): DataFormat =>
  hasFieldExpiry(head) ? features.fieldExpiry.format : features.collections.format
