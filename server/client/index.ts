// The public API of varve/client.
//
// The published types use Buffer and Symbol.asyncDispose. The two references below load their declarations, whatever
// the `types` and `lib` settings of the importing program are. Without @types/node the compiler reports that it is
// missing.

/// <reference types="node" preserve="true" />
/// <reference lib="esnext.disposable" preserve="true" />

export type {
  CollectionCallOptions,
  CollectionReadOptions,
  CollectionWaitOptions,
  CollectionWriteOptions,
  KeyType
} from '../../lib/collections/api/backend.ts'
export type { CollectionIterator, RandomOptions } from '../../lib/collections/api/handle.ts'
export type { Hash } from '../../lib/collections/api/hash.ts'
export type { List, ListDeleteOptions, MoveOptions } from '../../lib/collections/api/list.ts'
export type { MemberSet } from '../../lib/collections/api/set.ts'
export type {
  Between,
  ScoredMember,
  SortedSet,
  SortedSetAddOptions,
  SortedSetRange,
  SortedSetSelection
} from '../../lib/collections/api/sorted-set.ts'
export type {
  ClaimIdleOptions,
  ClaimOptions,
  Consumer,
  ConsumerFollowOptions,
  ConsumerReadOptions,
  ReadPendingOptions
} from '../../lib/collections/api/streams/consumer.ts'
export type { FollowOptions } from '../../lib/collections/api/streams/following.ts'
export type { ConsumerGroup, GroupCreateOptions, PendingRange } from '../../lib/collections/api/streams/group.ts'
export type { IdRange, StreamEntry } from '../../lib/collections/api/streams/handle.ts'
export type { ConsumerInfo, GroupInfo, PendingEntry, StreamInfo } from '../../lib/collections/api/streams/requests.ts'
export type {
  Stream,
  StreamAddOptions,
  StreamPosition,
  StreamRange,
  StreamReadOptions,
  StreamTrim
} from '../../lib/collections/api/streams/stream.ts'
export type { Push, ReplyValue } from '../protocol/resp-replies.ts'
export { ReplyError } from '../protocol/resp-replies.ts'
export type { RequestArgument } from '../protocol/resp-requests.ts'
export type { ServerStatus } from './answers.ts'
export type { CallOptions } from './call.ts'
export type { Change, ChangeFeed, ChangesOptions, CollectionChange } from './changes.ts'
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
export type { Condition, ExpiryOptions, Operation } from './operations.ts'
export type { ClientOptions } from './options.ts'
export type { RangeOptions } from './ranges.ts'
export { ClientStore } from './store.ts'
