// The helpers that the server shares with the library: errors, time, bytes, keys and sources. None needs the addon.

export { onAbort } from '../base/abort.ts'
export {
  advice,
  checkArguments,
  checkDeletedRange,
  checkFurther,
  checkOperation,
  checkQuery,
  type OperationParameters,
  type Parameter
} from '../base/arguments.ts'
export { assert } from '../base/assert.ts'
export { type Backoff, backoffMs } from '../base/backoff.ts'
export { checkUpdater, passes, runDecider, runUpdater } from '../base/callbacks.ts'
export { afterAnyTime, type Cancel, type Clock, sleep, timerMsMax, WakeSignal, withinMs } from '../base/clock.ts'
export { closingIterator } from '../base/closing-iterator.ts'
export { copy, copyAll } from '../base/copy.ts'
export { allowedFormat, baseFormat, type DataFormat, dataFormatOf, laterFormat } from '../base/data-format.ts'
export { digitCountOf, writeDigits } from '../base/digits.ts'
export { noBytes, noop } from '../base/empty.ts'
export { invalid, lockAdvice, messageOf, shareClass, VarveError, withoutFrames } from '../base/errors.ts'
export { type EvictionPolicy, evictionPolicies } from '../base/eviction-policies.ts'
export {
  type Feature,
  features,
  firstClusterVersion,
  newestClusterVersion,
  newestFormat,
  supports
} from '../base/features.ts'
export { type Fields, fieldsOf, isCount, isObject } from '../base/fields.ts'
export { cacheBuckets, fnv1a, keyHash, tableHash } from '../base/hash.ts'
export { checkHeap, fillsHeap, fullHeapText, heapBytesMax, heapCosts } from '../base/heap.ts'
export { hedged } from '../base/hedged.ts'
export {
  numberMark,
  parseMarked,
  stringEnd,
  unmarked,
  withMarkedNumbers,
  writtenIntegerOf
} from '../base/json-numbers.ts'
export { KeyList } from '../base/key-list.ts'
export { intersection, isEmpty, keyAfter, prefixEnd, rangeAfter, rangeOfPrefix } from '../base/key-ranges.ts'
export { bytesOf, textOf } from '../base/key-text.ts'
export { keyBytesMax } from '../base/keys.ts'
export { checkOptions, faultIn, withInherited } from '../base/known-options.ts'
export { availableMemoryBytes, fileTextOf, freedBytesMin } from '../base/memory.ts'
export { nearest } from '../base/nearest.ts'
export { PassDriver } from '../base/pass-driver.ts'
export { networkFault, permissionFault } from '../base/permissions.ts'
export { type ReadonlyRegistry, Registry } from '../base/registry.ts'
export { rest, type Wake } from '../base/rest.ts'
export { barePoint, encodeToken, type ResumePoint, resumePointOf, unnamed } from '../base/resume-token.ts'
export { checkNoneUpdating, checkNotUpdating, runningUpdates } from '../base/running-updates.ts'
export { secretAssignment, withoutCredentials, withoutSecrets } from '../base/secrets.ts'
export { boundsIn, rangeNames } from '../base/selection.ts'
export { sizeText } from '../base/size-text.ts'
export { allocateKey, allocatorOf, ownCopy, SlabBuffer } from '../base/slab-buffer.ts'
export { renewingCounter, SliceCounter, sliceUnits, unsliced, type WorkCounter } from '../base/slices.ts'
export {
  type AheadPage,
  type AheadRequest,
  atOnce,
  CacheMiss,
  DiskMiss,
  type Entries,
  type Entry,
  type Neighbourhood,
  type Neighbours,
  type Page,
  type PageLimits,
  type PageRange,
  type Pair,
  type Pausing,
  putFlags,
  type Range,
  type Source,
  type Steps,
  type TableShare,
  type ValueVisitor,
  type Visited
} from '../base/source.ts'
export type { Spans } from '../base/spans.ts'
export { runSteps } from '../base/steps.ts'
export { threadState } from '../base/thread-state.ts'
export { type ToArray, toArray } from '../base/to-array.ts'
export { isUrl, urlFault } from '../base/urls.ts'
export { storable } from '../bytes/storable.ts'
export { notUtf8Text, utf8Of } from '../bytes/text.ts'
