// The storage of a cluster member.

export {
  appliedInConflict,
  type Batch,
  batchesOf,
  becomeMember,
  bodyOfBatch,
  byUrgency,
  CopyAttempts,
  type CopyPin,
  type DirectoryOwner,
  decodeVersion,
  type EntryBody,
  emptyBody,
  encodeVersion,
  entriesOf,
  type FlushedState,
  formatOfEntry,
  type IncomingSnapshot,
  type IncomingTable,
  type LogEntry,
  type Member,
  type MemberOptions,
  openMember,
  operationsOf,
  ownerOf,
  subBatchesOf,
  subBatchOperationsMax,
  type TableFile,
  type Version
} from '../member/member.ts'
export { SpaceIds } from '../member/space-ids.ts'
export { isDatabaseFile, isTableFile, Survivor } from '../member/survivor.ts'
