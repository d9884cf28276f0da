// Workspaces, in which requests collect their writes before these are stored.

export { expiryDespiteLead } from '../engine/write/expiry.ts'
export { SweepPace } from '../engine/write/sweep-pace.ts'
export { countRanges } from '../engine/write/workspace/counting.ts'
export { compareKeys, isSameKey } from '../engine/write/workspace/key-index.ts'
export { type Savepoint, unsorted, unwritten, Workspace } from '../engine/write/workspace/workspace.ts'
export {
  addWrite,
  contentBytesOf,
  isHead,
  shiftedRun,
  type Write,
  WriteSet,
  writeBytes
} from '../engine/write/workspace/write-set.ts'
