// The stored collections and their wait queues, on which the server's commands work.

export {
  RemovalPass,
  type RemovalStep,
  removalPauseMs,
  removalStep,
  removalUnits,
  removalWorkOf
} from '../collections/calls/field-removal.ts'
export { RemovalStore } from '../collections/calls/removal-store.ts'
export { WorkspaceStore } from '../collections/calls/workspace-store.ts'
export {
  type Aggregate,
  type Combination,
  combine,
  combineInto,
  countOf,
  inOrder,
  type SetOperation
} from '../collections/structures/algebra.ts'
export {
  type AnyCollection,
  classes,
  collectionOf,
  copyPagedTo,
  copyTo,
  deleteSubkeysAt,
  putMoved,
  saveOver
} from '../collections/structures/any.ts'
export { Bitmap, windowBytes } from '../collections/structures/bitmaps/bitmap.ts'
export {
  byteOf,
  countOnes,
  type Field,
  firstBit,
  lengthFor,
  maskOf,
  readField,
  wrapped,
  writeField
} from '../collections/structures/bitmaps/bits.ts'
export { BitOperation, comparesFirst, operators } from '../collections/structures/bitmaps/logic.ts'
export {
  allBitmapPagesOf,
  BitmapPageCheck,
  bitmapBytesMax,
  bitmapPageBytes,
  bitmapPageCountOf,
  plainBytesMax,
  positionOf
} from '../collections/structures/bitmaps/pages.ts'
export type { Collection } from '../collections/structures/collection.ts'
export {
  type AnyElement,
  earliestExpiryOf,
  itemsOf,
  type PlainElement,
  portionedCountOf,
  portionOf
} from '../collections/structures/elements.ts'
export {
  endsWithFields,
  keyExpiryOf,
  shiftedHead,
  trailerOf,
  withKeyExpiry,
  withTimerFor
} from '../collections/structures/field-expiry/trailer.ts'
export { fieldOf, type HashField, StoredHash } from '../collections/structures/hash.ts'
export {
  type CollectionType,
  damaged,
  fieldExpiryMax,
  hasFieldExpiry,
  idOf,
  isPaged,
  memberBytesMax,
  sizeMax,
  sizeOf,
  typeNames,
  typeOf
} from '../collections/structures/head.ts'
export { formatOfHead } from '../collections/structures/head-format.ts'
export { copy, uint32At } from '../collections/structures/items.ts'
export { StoredList } from '../collections/structures/list.ts'
export { MemberKeys } from '../collections/structures/members.ts'
export { allocateKey, allocatePage, viewOf } from '../collections/structures/memory.ts'
export {
  deleteOrphans,
  OrphanPass,
  type OrphanStep,
  type OrphanStore,
  orphanGcStep,
  type SubkeyStore
} from '../collections/structures/orphans.ts'
export { type Sampled, sample } from '../collections/structures/random.ts'
export { ScoreArray } from '../collections/structures/score-array.ts'
export type { Scored } from '../collections/structures/scores.ts'
export { limitedRanks, type Ranks, type Sequence } from '../collections/structures/sequence.ts'
export { StoredSet } from '../collections/structures/set.ts'
export { type AddOptions, type Bound, type MemberBound, StoredSortedSet } from '../collections/structures/sorted-set.ts'
export { sortedIndexes } from '../collections/structures/sorting.ts'
export {
  announce,
  type CollectionStore,
  defaultThresholds,
  drain,
  each,
  fetched,
  mapped,
  type Reader,
  readerOf,
  readerOver,
  repeat,
  type Scanned,
  type Thresholds,
  visitEach
} from '../collections/structures/store.ts'
export {
  type Claim,
  claim,
  claimIdle,
  deliverAgain,
  deliverNew,
  hasNew,
  visitPending
} from '../collections/structures/streams/delivery.ts'
export { elementAt, formOf, type StreamElement, wordsOfElement } from '../collections/structures/streams/elements.ts'
export type { StreamEntry } from '../collections/structures/streams/entries.ts'
export {
  addGroup,
  findGroup,
  groupsOf,
  type Listing,
  type StoredGroup
} from '../collections/structures/streams/group.ts'
export {
  type Consumer,
  deliveriesIn,
  type Pending,
  writeDeliveries
} from '../collections/structures/streams/group-records.ts'
export { announceChange, fewIdsMax } from '../collections/structures/streams/id-map.ts'
export {
  compareIds,
  highestId,
  idAtTime,
  idBytesOf,
  idInMillisecond,
  idTextMax,
  isLowest,
  lowestId,
  neighbourOf,
  parseId,
  parseIdBytes,
  type StreamId,
  streamIdBytes,
  streamIdOf,
  textOfId
} from '../collections/structures/streams/ids.ts'
export { addedUpTo, lagOf } from '../collections/structures/streams/lag.ts'
export { deliverOverdue, findOverdue } from '../collections/structures/streams/overdue.ts'
export {
  acknowledgeEach,
  type ReferencePolicy,
  type Removal,
  referencePolicies,
  removeEach
} from '../collections/structures/streams/references.ts'
export { StoredStream } from '../collections/structures/streams/stream.ts'
export { addElement, addToGroup, bytesOfElement, faultAfter } from '../collections/structures/streams/transfer.ts'
export { addAndTrim, excessOf, removeExcess, type Trim, trimStepOf } from '../collections/structures/streams/trim.ts'
export {
  allOwners,
  allSubkeys,
  allSubkeysOf,
  allTimers,
  deleteAllSubkeys,
  fewSubkeysMax,
  idOfSubkey,
  isOwnerKey,
  isSubkey,
  isTimerKey,
  type Owner,
  ownerKey,
  ownerOf,
  ownerValue
} from '../collections/structures/subkeys.ts'
export {
  type OpenBatch,
  type SpaceNumbers,
  type Wait,
  type Waiter,
  Waiters,
  type WaitOutcome,
  type Work
} from '../collections/waits/waiters.ts'
