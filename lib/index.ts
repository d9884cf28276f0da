// The public API of varve.
//
// The published types refer to `Buffer` and `Symbol.asyncDispose`. The two references below load the declarations of
// both, whatever `types` and `lib` settings the importing program has. If @types/node is not installed, the compiler
// reports that.

/// <reference types="node" preserve="true" />
/// <reference lib="esnext.disposable" preserve="true" />

export type { ArchiveMoment, ArchiveSpan, ArchiveState, ArchiveStats } from './backup/archive/types.ts'
export { archiveSpans, backups, pruneBackups, restore, verifyBackup } from './backup/backups.ts'
export type { Backup, BackupOptions } from './backup/copies/backup.ts'
export type {
  BackupInfo,
  ListBackupsOptions,
  Pruned,
  PruneOptions,
  VerifiedBackup,
  VerifyBackupOptions
} from './backup/copies/backups.ts'
export type { CopyOptions } from './backup/copies/cancellation.ts'
export type { Checkpoint, CheckpointOptions } from './backup/copies/checkpoint.ts'
export type { VerifiedEncryption } from './backup/copies/key-check.ts'
export type { Restored, RestoreOptions } from './backup/copies/restore.ts'
export type { TakeoverOption } from './backup/copies/takeover.ts'
export { type DestroyOptions, destroy } from './backup/destroy.ts'
export { type ErrorCode, errorCodes, VarveError } from './base/errors.ts'
export type { EventListeners, EventName, Events, HealthState, Ownership } from './base/events.ts'
export type { CallEncodings, Codec, KeyEncoding, KeyOf, ValueEncoding, ValueOf } from './bytes/encodings.ts'
export type { RangeKey } from './bytes/input.ts'
export type { OrderedKey } from './bytes/ordered.ts'
export type { Change, CollectionChange } from './changes/change.ts'
export type { ChangeFeed, ChangesOptions } from './changes/feed.ts'
export type {
  CollectionCallOptions,
  CollectionReadOptions,
  CollectionWaitOptions,
  CollectionWriteOptions,
  KeyType
} from './collections/api/backend.ts'
export type { CollectionIterator, RandomOptions } from './collections/api/handle.ts'
export type { FieldExpiryOptions, Hash } from './collections/api/hash.ts'
export type { List, ListDeleteOptions, MoveOptions } from './collections/api/list.ts'
export type { MemberSet } from './collections/api/set.ts'
export type {
  Between,
  ScoredMember,
  SortedSet,
  SortedSetAddOptions,
  SortedSetCombineOptions,
  SortedSetRange,
  SortedSetSelection
} from './collections/api/sorted-set.ts'
export type {
  ClaimIdleOptions,
  ClaimOptions,
  Consumer,
  ConsumerFollowOptions,
  ConsumerReadOptions,
  ReadPendingOptions
} from './collections/api/streams/consumer.ts'
export type { FollowOptions } from './collections/api/streams/following.ts'
export type { ConsumerGroup, GroupCreateOptions, PendingRange } from './collections/api/streams/group.ts'
export type { IdRange, StreamEntry } from './collections/api/streams/handle.ts'
export type { ConsumerInfo, GroupInfo, PendingEntry, StreamInfo } from './collections/api/streams/requests.ts'
export type {
  Stream,
  StreamAddOptions,
  StreamPosition,
  StreamRange,
  StreamReadOptions,
  StreamTrim
} from './collections/api/streams/stream.ts'
export type { TypedHash } from './collections/api/typed-hash.ts'
export type { MemberEncoding } from './collections/calls/collections.ts'
export { createMemoryBudget } from './components/memory-budget.ts'
export type { Stats } from './components/stats.ts'
export type { Database, Migration } from './database/database.ts'
export { open, type TemporaryOptions } from './database/open.ts'
export type { Space } from './database/space.ts'
export type {
  ClearOptions,
  Condition,
  CountOptions,
  Decided,
  Entry,
  FirstOptions,
  LoadEntries,
  LoadEntry,
  LoadOptions,
  PutOptions,
  ReadIntoOptions,
  ReadOptions,
  SpaceOptions,
  WriteOptions
} from './database/space-options.ts'
export type { Transaction } from './database/transaction.ts'
export type { RangeOptions } from './engine/read/bounds.ts'
export type { Iterator } from './engine/read/items.ts'
export type { CollectionsOption, IteratorOptions } from './engine/read/iterator.ts'
export type { Snapshot } from './engine/read/snapshot.ts'
export type { ExpiryOptions } from './engine/write/expiry.ts'
export type { AnyOperation, BatchOperation, KeyOperation } from './engine/write/operations.ts'
export type { TransactionOptions } from './engine/write/transactions/transactions.ts'
export type { CacheStats } from './eviction/stats.ts'
export type { Index, IndexIterator, IndexReads } from './indexes/local/secondary-index.ts'
export type { DeclaredIndexes, IndexDeclarations } from './indexes/model/inferred-types.ts'
export type {
  Conditions,
  Duplicate,
  Explanation,
  IndexFields,
  IndexKey,
  IndexKeys,
  IndexOptions,
  IndexRange,
  IndexReadOptions,
  IndexVerification,
  Missing,
  Nearest,
  Neighbour,
  NeighbourPage,
  Query,
  QueryPage
} from './indexes/model/types.ts'
export type { Vector, VectorOptions } from './indexes/model/vector.ts'
export type { ArchiveOptions } from './options/archive.ts'
export type { BucketCredentials, BucketOptions } from './options/bucket.ts'
export type { CloseOptions } from './options/close.ts'
export type {
  CompressionName,
  Durability,
  LimitOptions,
  Logger,
  MemoryBudget,
  MemoryBudgetOptions,
  OpenOptions
} from './options/options.ts'
export type { EncryptionKey } from './options/values.ts'
export type { DamagedCollection, VerifiedCollections } from './repair/collections/check.ts'
export type { RepairedCollection } from './repair/collections/repair.ts'
export type { DamagedFile, KeyBound, Lost, LostKeys, LostWrites } from './repair/files/lost.ts'
export type { IndexName, UncheckedIndex, VerifiedIndex } from './repair/indexes.ts'
export { changeKey, rewrite } from './repair/keys.ts'
export type { Leftover } from './repair/leftovers.ts'
export { type Repair, type RepairOptions, repair, resetTime } from './repair/repair.ts'
export type { ResetTimeOptions, TimeReset } from './repair/reset-time.ts'
export type { ChangedKey, ChangeKeyOptions, RewriteOptions, Rewritten } from './repair/rewrite.ts'
export { type Verification, type VerifiedFile, type VerifyOptions, verify } from './repair/verify.ts'
