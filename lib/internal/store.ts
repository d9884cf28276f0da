// What a store of the server needs to write to a database and to follow its log.

export { keepAliveTimers, timers } from '../base/timers.ts'
export { Batch, type Mark } from '../bytes/batch.ts'
export { type LoggedOperation, operationsOf } from '../bytes/batch-reader.ts'
export { Cursor, type Logged } from '../changes/cursor.ts'
export type { Dispatcher } from '../changes/dispatcher.ts'
export {
  changesSchedule,
  type Due,
  dueOf,
  dueSpan,
  note,
  positionKey,
  reschedule,
  takeDue
} from '../changes/expiry-schedule.ts'
export type { History } from '../changes/history.ts'
export { isMovedAfter, movedBrackets } from '../changes/moved.ts'
export { type ChangePage, ChangePages, type PageRequest } from '../changes/pages.ts'
export type { WatchedSpace } from '../changes/subscriptions.ts'
export { crashGuardOf } from '../database/crash-guard-of.ts'
export { backupsOfDatabase, checkedBackup, type OutlinedPin, pinWithOutline } from '../database/served-copies.ts'
export { idReserverOf, ServedIndexes } from '../database/served-indexes.ts'
export { SharedHandle } from '../database/shared-handle.ts'
export { directoryForDatabase, type TemporaryDirectory } from '../database/temporary-directory.ts'
export type { CrashGuard, Work } from '../disk/crash-guard.ts'
export { isIoError, isTransientIoError, type Retry } from '../disk/retries.ts'
export { afterChange } from '../disk/watch.ts'
export { fetchesMax } from '../engine/write/decisions.ts'
export { type ExpiryTime, expiryDespiteLead } from '../engine/write/expiry.ts'
export type { WriteListener } from '../engine/write/observer.ts'
export { systemSpace } from '../engine/write/spaces/space-records.ts'
export type { SourceOptions, StoredSource } from '../engine/write/workspace/stored-source.ts'
