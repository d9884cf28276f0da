// The classes of collections and streams, which `varve/client` offers with a backend of its own, and the types and checks
// of indexes. None needs the addon.

export { refuseSeconds } from '../base/expiry-unit.ts'
export type {
  Answers,
  Backend,
  BoundKey,
  Coder,
  CollectionCallOptions,
  CollectionReadOptions,
  CollectionRequest,
  CollectionWaitOptions,
  CollectionWriteOptions,
  Cursor,
  Elements,
  Item,
  KeyType,
  Reads,
  Writes
} from '../collections/api/backend.ts'
export { type CollectionIterator, Handle, type RandomOptions } from '../collections/api/handle.ts'
export { type FieldExpiryOptions, Hash } from '../collections/api/hash.ts'
export { List, type ListDeleteOptions, type MoveOptions } from '../collections/api/list.ts'
export { MemberSet } from '../collections/api/set.ts'
export {
  type Between,
  type ScoredMember,
  SortedSet,
  type SortedSetAddOptions,
  type SortedSetCombineOptions,
  type SortedSetRange,
  type SortedSetSelection
} from '../collections/api/sorted-set.ts'
export type {
  ClaimIdleOptions,
  ClaimOptions,
  Consumer,
  ConsumerFollowOptions,
  ConsumerReadOptions,
  ReadPendingOptions
} from '../collections/api/streams/consumer.ts'
export type { FollowOptions } from '../collections/api/streams/following.ts'
export type { ConsumerGroup, GroupCreateOptions, PendingRange } from '../collections/api/streams/group.ts'
export type { IdRange, StreamEntry } from '../collections/api/streams/handle.ts'
export {
  type ConsumerInfo,
  type GroupInfo,
  lowIdText,
  noGroupText,
  type PendingEntry,
  type Row,
  type StreamArguments,
  type StreamInfo,
  type StreamReads,
  type StreamWrites
} from '../collections/api/streams/requests.ts'
export {
  Stream,
  type StreamAddOptions,
  type StreamPosition,
  type StreamRange,
  type StreamReadOptions,
  type StreamTrim
} from '../collections/api/streams/stream.ts'
export type { TypedHash } from '../collections/api/typed-hash.ts'
export { asksForMissing, isRange } from '../indexes/model/conditions.ts'
export { declarationOf, type FieldDeclaration } from '../indexes/model/declaration.ts'
export type { DeclaredIndexes, HashesDeclaration, IndexDeclarations } from '../indexes/model/inferred-types.ts'
export { hasNull, nullLookupText } from '../indexes/model/nulls.ts'
export { cursorBefore, includesPosition, pageFor, positionIn, readsBackwards } from '../indexes/model/page-cursors.ts'
export type {
  AnyIndexes,
  Conditions,
  Duplicate,
  Explanation,
  IndexFields,
  IndexKey,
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
} from '../indexes/model/types.ts'
export { bytesOfVector, queryVectorOf, type Vector, type VectorOptions } from '../indexes/model/vector.ts'
export type { IndexStatus } from '../indexes/write/status.ts'
