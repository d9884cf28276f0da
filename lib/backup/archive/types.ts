// The public types that describe an archive. Its options are in options/archive.ts.

/**
 * - 'starting': the bucket has not been asked or has not answered yet, or a base backup that the log needs is not complete.
 * - 'ok': the last upload has succeeded, and the last audit has found all that a restore needs.
 * - 'failing': the last upload has failed and is tried again, the archive is damaged and gets a new base backup,
 *   another copy of the directory claims it, or it is encrypted and this database has no key.
 * - 'conflict': another database writes to the archive, or is taking it over. This one refuses writes.
 * - 'standby': this member of a cluster does not lead, so another one uploads.
 */
export type ArchiveState = 'starting' | 'ok' | 'failing' | 'conflict' | 'standby'

/** `db.stats().archive`. Counters start at 0 when the database is opened. */
export interface ArchiveStats {
  readonly url: string
  readonly state: ArchiveState
  /** The age in milliseconds of the oldest write that a restore would lack; 0 if there is none, and in standby. */
  readonly lagMs: number
  /** A restore has the writes up to this sequence. It is 0 until that is known. */
  readonly sequence: number
  /** The number of the timeline that this database writes; 0 until it is known. */
  readonly series: number
  /** Uploaded log objects, uploaded base backups, and the size of both. */
  readonly chunks: number
  readonly bases: number
  readonly bytes: number
  readonly failures: number
  /** How often records were removed from the local log before they were uploaded. */
  readonly gaps: number
  /** How often an audit has found an object missing, truncated or cold. */
  readonly losses?: number
  /** Only until the next base backup is complete: a restore also needs an earlier key, or has to accept plain objects. */
  readonly needsOtherKey?: true
  /** Only while the archive is encrypted, and this database has no key and was not decrypted. It uploads nothing. */
  readonly lacksKey?: true
  /** The processed bytes of the base backup that is running, and their total. */
  readonly baseProgress?: { readonly done: number; readonly total: number } | undefined
  /** Only while that base backup waits for a bucket that has stopped answering. */
  readonly isBaseWaiting?: true
  /** When the newest log object and the newest base backup were made, in milliseconds since 1970. */
  readonly lastUploadMs: number | undefined
  readonly lastBaseMs: number | undefined
  /** The reason for the states 'failing' and 'conflict'. */
  readonly error: string | undefined
}

/** A state of an archived database. */
export interface ArchiveMoment {
  /** Milliseconds since 1970. */
  readonly timeMs: number
  readonly sequence: number
}

/** Every moment from `first` to `last` can be restored. */
export interface ArchiveSpan {
  /** Each restored, repaired or recovered database that takes over the archive begins a new timeline. */
  readonly series: number
  readonly first: ArchiveMoment
  readonly last: ArchiveMoment
}
