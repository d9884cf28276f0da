// The public API of varve.
//
// The published types refer to `Buffer` and `Symbol.asyncDispose`. The two references below load the declarations of
// both, whatever `types` and `lib` settings the importing program has. If @types/node is not installed, the compiler
// reports that.

/// <reference types="node" preserve="true" />
/// <reference lib="esnext.disposable" preserve="true" />

export type { ArchiveMoment, ArchiveSpan, ArchiveState, ArchiveStats } from './archive/types.ts'
export { type ErrorCode, errorCodes, VarveError } from './base/errors.ts'
export type { EventListeners, EventName, Events, HealthState, Ownership } from './base/events.ts'
export type { CallEncodings, Codec, KeyEncoding, KeyOf, ValueEncoding, ValueOf } from './bytes/encodings.ts'
export type { OrderedKey } from './bytes/ordered.ts'
export type { Change, CollectionChange } from './changes/change.ts'
export type { ChangeFeed, ChangesOptions } from './changes/feed.ts'
export type { Backup, BackupOptions } from './copies/backup.ts'
export type {
  BackupInfo,
  ListBackupsOptions,
  Pruned,
  PruneOptions,
  VerifiedBackup,
  VerifyBackupOptions
} from './copies/backups.ts'
export type { CopyOptions } from './copies/cancellation.ts'
export type { Checkpoint } from './copies/checkpoint.ts'
export { destroy } from './copies/destroy.ts'
export type { DamagedFile, KeyBound, Lost, LostKeys, LostWrites } from './copies/repair/lost.ts'
export type { Restored, RestoreOptions } from './copies/restore.ts'
export { archiveSpans, backups, pruneBackups, restore, verifyBackup } from './database/backups.ts'
export type { DamagedCollection, VerifiedCollections } from './database/collections/check.ts'
export type { MemberEncoding } from './database/collections/collections.ts'
export type { RepairedCollection } from './database/collections/repair.ts'
export type { Database } from './database/database.ts'
export { createMemoryBudget } from './database/memory-budget.ts'
export { open } from './database/open.ts'
export { type Repair, type RepairOptions, repair } from './database/repair.ts'
export type { Space } from './database/space.ts'
export type {
  ClearOptions,
  Condition,
  CountOptions,
  Decided,
  Entry,
  FirstOptions,
  PutOptions,
  ReadIntoOptions,
  ReadOptions,
  SpaceOptions,
  WriteOptions
} from './database/space-options.ts'
export type { Stats } from './database/stats.ts'
export type { Transaction } from './database/transaction.ts'
export { type Verification, type VerifiedFile, type VerifyOptions, verify } from './database/verify.ts'
export type { DeclaredIndexes, IndexDeclarations } from './indexes/declarations.ts'
export type { IndexIterator } from './indexes/index-iterator.ts'
export type { Index, IndexReads } from './indexes/secondary-index.ts'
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
  Query,
  QueryPage
} from './indexes/types.ts'
export type { ArchiveOptions } from './options/archive.ts'
export type { BucketCredentials, BucketOptions } from './options/bucket.ts'
export type {
  CompressionName,
  Durability,
  LimitOptions,
  Logger,
  MemoryBudget,
  MemoryBudgetOptions,
  OpenOptions
} from './options/options.ts'
export type { RangeOptions } from './read/bounds.ts'
export type { Iterator } from './read/items.ts'
export type { CollectionsOption, IteratorOptions } from './read/iterator.ts'
export type { Snapshot } from './read/snapshot.ts'
export type {
  CollectionCallOptions,
  CollectionReadOptions,
  CollectionWaitOptions,
  CollectionWriteOptions,
  KeyType
} from './typed/backend.ts'
export type { CollectionIterator, RandomOptions } from './typed/handle.ts'
export type { Hash } from './typed/hash.ts'
export type { List, ListDeleteOptions, MoveOptions } from './typed/list.ts'
export type { MemberSet } from './typed/set.ts'
export type {
  Between,
  ScoredMember,
  SortedSet,
  SortedSetAddOptions,
  SortedSetRange,
  SortedSetSelection
} from './typed/sorted-set.ts'
export type {
  ClaimIdleOptions,
  ClaimOptions,
  Consumer,
  ConsumerFollowOptions,
  ConsumerReadOptions,
  ReadPendingOptions
} from './typed/streams/consumer.ts'
export type { FollowOptions } from './typed/streams/following.ts'
export type { ConsumerGroup, GroupCreateOptions, PendingRange } from './typed/streams/group.ts'
export type { IdRange, StreamEntry } from './typed/streams/handle.ts'
export type { ConsumerInfo, GroupInfo, PendingEntry, StreamInfo } from './typed/streams/requests.ts'
export type {
  Stream,
  StreamAddOptions,
  StreamPosition,
  StreamRange,
  StreamReadOptions,
  StreamTrim
} from './typed/streams/stream.ts'
export type { ExpiryOptions } from './write/expiry.ts'
export type { AnyOperation, BatchOperation, KeyOperation } from './write/operations.ts'
export type { TransactionOptions } from './write/transactions.ts'
