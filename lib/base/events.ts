// The events of a database: their names, the details that listeners receive, and the log messages for them.

import { invalid, messageOf, type VarveError } from './errors.ts'
import { nearest } from './nearest.ts'

/**
 * Whether the database accepts writes: 'ok'; 'slowed' while writes resolve later, because flushes and compactions do
 * not keep up, or while `memoryBytes` is too small to be kept; 'stopped' while puts are refused for lack of disk space
 * or file descriptors, because the disk keeps failing, or because the archive has another writer; 'poisoned' if the files
 * could not be written.
 */
export type HealthState = 'ok' | 'slowed' | 'stopped' | 'poisoned'

/** Which process owns a database that was opened with `shared`. */
export interface Ownership {
  /** Whether this `open` of the database is the owner. */
  readonly isOwner: boolean
  readonly ownerPid: number
}

/** The events by name, each with the details that its listeners receive. */
export interface Events {
  /**
   * Writers have to wait for flushes and compactions ('pressure'), puts are refused because the disk is full
   * ('disk'), or all writes because no file can be opened ('descriptors') or because flushes or compactions keep
   * failing ('io'). `frozen` is the number of memtables that are
   * waiting to be flushed, and `level0` the number of tables that are waiting to be compacted. With 'transaction',
   * writes have waited for 200 ms for a transaction with repeated conflicts, and none is refused.
   */
  readonly stall:
    | { readonly reason: 'pressure'; readonly frozen: number; readonly level0: number }
    | {
        readonly reason: 'disk'
        readonly error: VarveError
        /** undefined while the free space is not known. */
        readonly freeBytes: number | undefined
        readonly reserveBytes: number
      }
    | { readonly reason: 'descriptors'; readonly error: VarveError; readonly frozen?: never; readonly level0?: never }
    | { readonly reason: 'io'; readonly error: VarveError; readonly frozen?: never; readonly level0?: never }
    | { readonly reason: 'transaction'; readonly error: VarveError; readonly frozen?: never; readonly level0?: never }
  /** The end of a stall. */
  readonly recovered:
    | { readonly reason: 'pressure' | 'descriptors' }
    | { readonly reason: 'io' | 'transaction' }
    | { readonly reason: 'disk'; readonly freeBytes: number | undefined }
  /** `db.health` has changed. `before` is the previous state. */
  readonly health: { readonly health: HealthState; readonly before: HealthState }
  /** A snapshot or an iterator has been open for longer than `limits.snapshotAgeMaxMs`. */
  readonly 'snapshot-old': {
    readonly kind: 'snapshot' | 'iterator'
    readonly sequence: number
    readonly ageMs: number
    /** The stack of the call that opened it, if it was recorded. */
    readonly stack: string | undefined
  }
  /** Memtables were written to tables. */
  readonly flush: { readonly tables: number; readonly bytes: number }
  /** A compaction has rewritten tables. */
  readonly compaction: {
    readonly reason: string
    /** The level that the output tables went to. */
    readonly level: number
    readonly bytesRead: number
    readonly bytesWritten: number
  }
  /** Background work failed, for example a flush (`what`). It is tried again. */
  readonly 'background-error': { readonly what: string; readonly error: Error }
  /** A table is damaged. Without an `error`, it can be read again or was replaced. */
  readonly damage: { readonly file: string; readonly error: VarveError | undefined }
  /**
   * An upload to the archive has failed and is tried again. With the code VARVE_HISTORY_GONE the archive has a gap. With
   * VARVE_ARCHIVE_CONFLICT it has another writer, and writes are refused. With VARVE_CORRUPTION it has lost an
   * object, and gets a new base backup.
   */
  readonly 'archive-error': { readonly error: Error }
  /** Uploads succeed again. */
  readonly 'archive-recovered': { readonly url: string }
  /** The files could not be written. All writes are refused until the database is opened again. */
  readonly poisoned: { readonly error: Error }
  /** Only in an attached thread: the owner has closed the database, or its thread has ended. */
  readonly 'owner-closed': { readonly error: VarveError }
  /** Only with `shared`: the database has reached its first or its next owner. */
  readonly 'owner-changed': Ownership
  /**
   * At `open`: the time of the database is ahead of the clock, so `expiresAt` comes too early. `resetTime` sets it back.
   * Only a listener in the option `events` is early enough.
   */
  readonly 'time-ahead': { readonly aheadMs: number; readonly message: string }
  /** Expired entries wait for the log's time to advance. The server proposes an entry for that. @internal */
  readonly 'time-wanted': { readonly timeMs: number }
}

export type EventName = keyof Events

/** The option `events` of `open`: listeners by event name. */
export type EventListeners = { readonly [Name in EventName]?: (detail: Events[Name]) => void }

/** @internal */
export type Emit = <Name extends EventName>(event: Name, detail: Events[Name]) => void

/** true for events of the public API, false for those that only the server uses. */
const names: Readonly<Record<EventName, boolean>> = {
  stall: true,
  recovered: true,
  health: true,
  'snapshot-old': true,
  flush: true,
  compaction: true,
  'background-error': true,
  damage: true,
  'archive-error': true,
  'archive-recovered': true,
  poisoned: true,
  'owner-closed': true,
  'owner-changed': true,
  'time-ahead': true,
  'time-wanted': false
}
/** @internal */
export const published: readonly string[] = Object.keys(names).filter((name) => names[name as EventName])

/**
 * Throws if the listener is not a function, and warns about an unknown event name. An unknown name is no error, because
 * programs may listen to names that other emitters have, such as 'error' or 'close'.
 */
export function checkListener(name: unknown, listener: unknown): void {
  if (typeof listener !== 'function') throw invalid(`The listener of '${String(name)}' must be a function.`)
  if (Object.hasOwn(names, String(name)) || warned.has(name)) return
  warned.add(name)
  const meant = nearest(String(name), published)
  const hint = meant === undefined ? '' : ` Did you mean '${meant}'?`
  process.emitWarning(`varve has no event '${String(name)}'.${hint} Events: ${published.join(', ')}.`)
}

const warned = new Set<unknown>()

/**
 * Writes the events that concern operators to the logger of the database.
 * @internal
 */
export function logEvent(
  logger: { warn(message: string): void; error(message: string): void } | undefined,
  event: EventName,
  detail: unknown
): void {
  if (event === 'background-error' || event === 'archive-error' || event === 'poisoned')
    logger?.error(`varve ${event}: ${failureText(detail)}`)
  if (event === 'damage' && (detail as Events[typeof event]).error !== undefined)
    logger?.error(`varve: a table is damaged: ${failureText(detail)}`)
  if (event === 'snapshot-old') logger?.warn(`varve: ${oldOf(detail)}`)
  if (event === 'time-ahead') logger?.warn(`varve: ${(detail as Events[typeof event]).message}`)
  if (event === 'stall') logger?.warn(`varve: ${stallOf(detail)}`)
}

interface Audience {
  readonly settings: { readonly logger?: unknown }
  readonly events: { listenerCount(event: string): number }
}

/**
 * A failing archive and a wrong time must not go unnoticed.
 * @internal
 */
export function warnIfUnheard({ settings, events }: Audience, event: EventName, detail: unknown): void {
  if (settings.logger !== undefined || events.listenerCount(event) > 0) return
  if (event === 'archive-error') process.emitWarning(`varve: ${failureText(detail)}`)
  if (event === 'time-ahead') process.emitWarning(`varve: ${(detail as Events[typeof event]).message}`)
}

function oldOf(detail: unknown): string {
  const { kind, ageMs, stack } = detail as { kind: string; ageMs: number; stack?: string }
  return `this ${kind} has been open for ${Math.round(ageMs / 1000)} s: close it.${stack === undefined ? '' : `\n${stack}`}`
}

function stallOf(detail: unknown): string {
  const { reason } = detail as { reason?: unknown }
  return reason === 'pressure' ? 'writers wait for flush and compaction' : failureText(detail)
}

function failureText(detail: unknown): string {
  const error = (detail as { error?: unknown }).error
  return messageOf(error)
}
