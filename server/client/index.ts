// The public API of varve/client.
//
// The published types use Buffer and Symbol.asyncDispose. The two references below load their declarations, whatever
// the `types` and `lib` settings of the importing program are. Without @types/node the compiler reports that it is
// missing.

/// <reference types="node" preserve="true" />
/// <reference lib="esnext.disposable" preserve="true" />

export type {
  AnyIndexes,
  Between,
  ClaimIdleOptions,
  ClaimOptions,
  CollectionCallOptions,
  CollectionIterator,
  CollectionReadOptions,
  CollectionWaitOptions,
  CollectionWriteOptions,
  Conditions,
  Consumer,
  ConsumerFollowOptions,
  ConsumerGroup,
  ConsumerInfo,
  ConsumerReadOptions,
  DeclaredIndexes,
  Duplicate,
  Explanation,
  FieldExpiryOptions,
  FollowOptions,
  GroupCreateOptions,
  GroupInfo,
  Hash,
  IdRange,
  IndexFields,
  IndexKey,
  IndexOptions,
  IndexRange,
  IndexVerification,
  KeyType,
  List,
  ListDeleteOptions,
  MemberSet,
  Missing,
  MoveOptions,
  Nearest,
  Neighbour,
  NeighbourPage,
  PendingEntry,
  PendingRange,
  QueryPage,
  RandomOptions,
  ReadPendingOptions,
  ScoredMember,
  SortedSet,
  SortedSetAddOptions,
  SortedSetCombineOptions,
  SortedSetRange,
  SortedSetSelection,
  Stream,
  StreamAddOptions,
  StreamEntry,
  StreamInfo,
  StreamPosition,
  StreamRange,
  StreamReadOptions,
  StreamTrim,
  TypedHash,
  Vector,
  VectorOptions
} from '../../lib/internal/client.ts'
export type { Push, ReplyValue } from '../base/protocol/resp-replies.ts'
export { ReplyError } from '../base/protocol/resp-replies.ts'
export type { RequestArgument as RequestPart } from '../base/protocol/resp-requests.ts'
export type { ServerStatus } from './answers.ts'
export type { CallOptions } from './call.ts'
export type { CallEncodings } from './call-options.ts'
export type { Change, ChangeFeed, ChangesOptions, CollectionChange } from './changes.ts'
export type { ClearOptions } from './clear.ts'
export {
  Client,
  type Decided,
  type Entry,
  type IterationOptions,
  type KeysOptions,
  type PutOptions,
  type WriteOptions
} from './client.ts'
export type { DecideOptions } from './decide.ts'
export type { Input, KeyEncoding, ValueEncoding } from './encoding.ts'
export { ClientError, type ClientErrorCode, clientErrorCodes } from './errors.ts'
export type { IndexIterator } from './indexes/iterator.ts'
export type { Index } from './indexes/remote-index.ts'
export type { IndexDeclarations, IndexReadOptions, Query } from './indexes/types.ts'
export type { Condition, ExpiryOptions, Operation } from './operations.ts'
export type { ClientOptions } from './options.ts'
export type { RangeOptions } from './ranges.ts'
export { ClientStore } from './store.ts'
