// What the command line, the console and the simulator need to work on directories and buckets.

export {
  checkArchiveUnused,
  encryptionOfCopies,
  planRestore,
  refusePlainCopyOf,
  restoreSystemRecord
} from '../backup/backups.ts'
export { openBucket } from '../backup/buckets/bucket.ts'
export { about } from '../base/addon.ts'
export { decodeFile, textInFile } from '../base/file-text.ts'
export { valueEncodingOf } from '../bytes/encodings.ts'
export { decodeOrdered, encodeOrderedPrefix, type OrderedKey } from '../bytes/ordered.ts'
export type { LocalStore } from '../collections/calls/store.ts'
export { type Copies, withCopiesOf } from '../database/checkpoint-copies.ts'
export { Database } from '../database/database.ts'
export { exclusiveWriterOf } from '../database/exclusive-writer-of.ts'
export type { ExclusiveWriter } from '../database/exclusive-writes.ts'
export { ReadOnlyInspector, type StoredIndex } from '../database/inspector.ts'
export { openShared } from '../database/open.ts'
export { checkNoOtherStore, findOtherStore, type OtherStore } from '../database/other-stores.ts'
export { withServedCopies } from '../database/served-copies.ts'
export { allowTakeover } from '../database/successor.ts'
export { TemporaryDirectory } from '../database/temporary-directory.ts'
export { clusterFileName, currentName, isIgnorable, keyName, restoringName } from '../disk/files.ts'
export { Disk } from '../disk/fs.ts'
export { settleJobs } from '../disk/jobs.ts'
export { ScratchFile } from '../disk/scratch-file.ts'
export { type BucketOptions, isRegion, parseCredentials, parseEndpoint, parseLocation } from '../options/bucket.ts'
export { takeCipherWarning, warnOfKey } from '../options/key-warnings.ts'
export { type Environment, throwawayKey } from '../options/options.ts'
export { isUnset } from '../options/unset-keys.ts'
export { type KeyOption, keyOption, parseKey } from '../options/values.ts'
export { checkCollections } from '../repair/collections/check.ts'
export {
  inspectLevels,
  inspectManifest,
  inspectSyncs,
  inspectTable,
  inspectWal,
  type SyncMethod
} from '../repair/inspect.ts'
export { leftoversOf } from '../repair/leftovers.ts'
export { changeKeyIn, rewriteIn } from '../repair/rewrite.ts'
