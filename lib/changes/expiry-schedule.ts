// The schedule of the entries that expire, in the system space. A database and the leader of a cluster keep it alike.
// Each has its own loop, because only a database can read its log to the end and log an expiry in the same turn.
//
//   expiry-due:<expiresAt><sequence>   stored key     a put that expires; both numbers have 14 hexadecimal digits
//   expiry-key:<stored key>            the key above  the last such put of a key, unless the key was deleted since
//   expiry-position                    sequence       the schedule covers the operations up to this one

import { keyBytesMax } from '../base/keys.ts'
import { spaceEnd, splitKey, storedKey } from '../bytes/codec.ts'
import { systemSpace } from '../engine/write/spaces/space-records.ts'
import type { Logged } from './cursor.ts'

/** Writes to the system space. */
export interface ScheduleWriter {
  put(key: Buffer, value: Buffer): void
  del(key: Buffer): void
  deleteRange(range: { readonly gte: Buffer; readonly lt: Buffer }): void
}

/** A put in the schedule. Its entry expires only if the value of `latestKey` is `dueKey`. */
export interface Due {
  readonly dueKey: Buffer
  readonly latestKey: Buffer
  readonly space: number
  readonly key: Uint8Array
  readonly atMs: number
}

export const positionKey = 'expiry-position'
const duePrefix = 'expiry-due:'
const latestPrefix = Buffer.from('expiry-key:')
const digits = 14

const hex = (number: number): string => number.toString(16).padStart(digits, '0')
const latestKeyOf = (stored: Buffer): Buffer => Buffer.concat([latestPrefix, stored]).subarray(0, keyBytesMax)

/** The keys of the puts that are due at this time. */
export const dueSpan = (timeMs: number): { start: string; end: string } => ({
  start: duePrefix,
  end: duePrefix + hex(Math.floor(timeMs) + 1)
})

export function dueOf(dueKey: Buffer, stored: Buffer): Due {
  const atMs = Number.parseInt(dueKey.toString().slice(duePrefix.length, -digits), 16)
  return { dueKey, latestKey: latestKeyOf(stored), atMs, ...splitKey(stored) }
}

/** A put without an expiry needs no note, because its entry exists when the earlier put is due. */
export function changesSchedule({ operation }: Logged): boolean {
  if (operation.space === systemSpace) return false
  return operation.type === 'put' ? operation.expiresAt !== undefined : !('hasExpired' in operation)
}

/** REQUIRES: `changesSchedule` holds for all operations, and there is at least one. */
export function note(slice: readonly Logged[], system: ScheduleWriter): void {
  for (const { operation, sequence } of slice) {
    const { space } = operation
    if (operation.type === 'deleteRange') {
      const { gte, lt } = operation.range
      const end = lt === undefined ? spaceEnd(storedKey(space, new Uint8Array(0))) : storedKey(space, lt)
      system.deleteRange({ gte: latestKeyOf(storedKey(space, gte)), lt: latestKeyOf(end) })
    } else if (operation.type === 'del') system.del(latestKeyOf(storedKey(space, operation.key)))
    else notePut(storedKey(space, operation.key), operation.expiresAt as number, sequence, system)
  }
  notePosition(slice.at(-1)?.sequence as number, system)
}

export function notePut(stored: Buffer, expiresAt: number, sequence: number, system: ScheduleWriter): void {
  const dueKey = Buffer.from(duePrefix + hex(expiresAt) + hex(sequence))
  system.put(dueKey, stored)
  system.put(latestKeyOf(stored), dueKey)
}

/**
 * Removes a due put from the schedule. `latest` is the stored value of its `latestKey`. Returns false if a delete or
 * another put with an expiry has followed it. Otherwise its expiry has to be logged, unless the key has an entry.
 */
export function takeDue({ dueKey, latestKey }: Due, latest: Buffer | undefined, system: ScheduleWriter): boolean {
  system.del(dueKey)
  if (latest?.equals(dueKey) !== true) return false
  system.del(latestKey)
  return true
}

/** Schedules the put again, for a later time. */
export function reschedule({ dueKey, space, key }: Due, untilMs: number, system: ScheduleWriter): void {
  notePut(storedKey(space, key), untilMs, Number.parseInt(dueKey.toString().slice(-digits), 16), system)
}

export function notePosition(sequence: number, system: ScheduleWriter): void {
  system.put(Buffer.from(positionKey), Buffer.from(String(sequence)))
}
