// Sizes of entries, and how many entries fit into a limit.
//
// `entryBytes` is the cost of an entry in a message or while it is being applied; `payloadBytes` is only the proposer's
// data. The no-op entry of a term and the change that leaves a joint membership have 0 payload bytes, so the limit on
// uncommitted bytes never refuses them.

import type { Entry, MembershipChange, Payload } from './types.ts'

/** The fixed cost of an entry in addition to its payload. */
export const entryOverheadBytes = 32
const peerChangeBytes = 16

export const noPayload: Payload = { size: 0, ref: undefined }

export const leavingChange: MembershipChange = { version: 2, transition: 'auto', changes: [] }

export function payloadBytes(entry: Entry): number {
  if (entry.kind === 'normal') return entry.payload.size
  return entry.change.changes.length * peerChangeBytes + (entry.change.payload?.size ?? 0)
}

export function entryBytes(entry: Entry): number {
  return payloadBytes(entry) + entryOverheadBytes
}

export function totalPayloadBytes(entries: readonly Entry[]): number {
  let bytes = 0
  for (const entry of entries) bytes += payloadBytes(entry)
  return bytes
}

export function totalEntryBytes(entries: readonly Entry[]): number {
  return totalPayloadBytes(entries) + entries.length * entryOverheadBytes
}

/** Returns how many leading entries fit into `bytesMax`; at least one, if there are any. */
export function countWithin(entries: readonly Entry[], bytesMax: number): number {
  let bytes = 0
  let count = 0
  for (const entry of entries) {
    bytes += entryBytes(entry)
    if (bytes > bytesMax && count > 0) break
    count++
  }
  return count
}

/**
 * Returns the leading entries that fit into `bytesMax`, at least one. `LogStorage.entries` returns the same selection.
 */
export function limitEntries(entries: readonly Entry[], bytesMax: number): readonly Entry[] {
  if (bytesMax === Number.POSITIVE_INFINITY) return entries
  const count = countWithin(entries, bytesMax)
  return count === entries.length ? entries : entries.slice(0, count)
}
