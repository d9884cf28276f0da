// Converts entries of the core to entries of the write-ahead log and back. The `ref` of a payload is an EntryBody. A
// membership change is stored as JSON:
//
//   {"version":1,"transition":"auto","changes":[{"kind":"voter","id":7}],"payload":"eyJuYW1lIjoiYSJ9"}
//
// The optional `payload` is the proposer's own data, for example addresses, encoded as base64url.

import { setImmediate } from 'node:timers/promises'
import { isSubkey } from '../../../../lib/internal/collections.ts'
import {
  type EntryBody,
  emptyBody,
  type LogEntry,
  subBatchesOf,
  subBatchOperationsMax
} from '../../../../lib/internal/member.ts'
import type { Entry, MembershipChange, Payload } from '../../raft/types.ts'

/** Creates the payload of a normal entry: batches, or an empty entry that carries only its time. */
export function payloadOf(body: EntryBody): Payload {
  return { size: body.payload.length, ref: body }
}

/** Creates the payload of a membership change from the proposer's data. */
export function changePayloadOf(bytes: Uint8Array): Payload {
  return { size: bytes.length, ref: bytes }
}

/** Returns the body of a normal entry, which may be empty. */
const bodyOfPayload = ({ ref }: Payload): EntryBody => (ref === undefined ? emptyBody : (ref as EntryBody))

export function toLogEntry(entry: Entry): LogEntry {
  const { index, term } = entry
  if (entry.kind === 'normal') {
    const { kind, timeMs, operations, payload, frame } = bodyOfPayload(entry.payload)
    return { kind, timeMs, operations, payload, frame, index, term }
  }
  return { kind: 'membership', timeMs: 0, operations: 0, payload: encodeChange(entry.change), index, term }
}

export function toEntry(logged: LogEntry): Entry {
  const { kind, index, term, payload } = logged
  if (kind === 'membership') return { kind: 'membership', index, term, change: decodeChange(payload) }
  // A no-op keeps its time, because an entry must be the same on every member.
  return { kind: 'normal', index, term, payload: payloadOf(logged) }
}

interface StoredChange extends Omit<MembershipChange, 'payload'> {
  readonly payload?: string
}

export function encodeChange({ version, transition, changes, payload }: MembershipChange): Buffer {
  const said = payload === undefined ? {} : { payload: Buffer.from(payload.ref as Uint8Array).toString('base64url') }
  const stored: StoredChange = { version, transition, changes, ...said }
  return Buffer.from(JSON.stringify(stored))
}

export function decodeChange(bytes: Uint8Array): MembershipChange {
  const { payload, ...change } = JSON.parse(Buffer.from(bytes).toString('utf8')) as StoredChange
  if (payload === undefined) return change
  return { ...change, payload: changePayloadOf(Buffer.from(payload, 'base64url')) }
}

/** Whether an entry has too many operations to be examined in one turn of the event loop. */
export const isLong = (entry: Entry): boolean =>
  entry.kind === 'normal' && bodyOfPayload(entry.payload).operations > subBatchOperationsMax

/** Visits the entries in order. A long one is visited as several entries with its index, each in a turn of its own. */
export async function eachPart(entries: readonly Entry[], visit: (entry: Entry) => void): Promise<void> {
  for (const entry of entries) {
    if (entry.kind !== 'normal' || !isLong(entry)) {
      visit(entry)
      continue
    }
    const body = bodyOfPayload(entry.payload)
    for (const part of subBatchesOf(body.payload)) {
      await setImmediate()
      visit({ ...entry, payload: payloadOf({ ...body, ...part, frame: undefined }) })
    }
  }
}

/** Tells whether an entry writes to the system space and contains this key. */
export function namesRecord(entry: Entry, key: string): boolean {
  if (entry.kind !== 'normal' || !isOfSystem(entry)) return false
  const { buffer, byteOffset, length } = bodyOfPayload(entry.payload).payload
  return Buffer.from(buffer, byteOffset, length).includes(key)
}

const batchHeaderBytes = 8
/** Client sessions, the schedule of expiries and the stream of a move change often, and no member keeps them in memory. */
const bookkeeping = ['client:', 'expiry-', 'move:'].map((prefix) => Buffer.from(prefix))

/**
 * Tells whether an entry writes records of the system space other than bookkeeping and the subkeys of collections.
 * Those records come first in their batch, so the first key decides.
 */
export function isOfSystem(entry: Entry): boolean {
  if (entry.kind !== 'normal' || entry.payload.ref === undefined) return false
  const { payload } = entry.payload.ref as EntryBody
  // An operation begins with its kind and the key's length as a varint. The first byte of the key is its space; 0 is
  // the system space.
  let at = batchHeaderBytes + 1
  while (at < payload.length && ((payload[at] as number) & 0x80) !== 0) at++
  const isEmptyKey = at === batchHeaderBytes + 1 && payload[at] === 1
  if (payload[at + 1] !== 0 || (!isEmptyKey && isSubkey(payload.subarray(at + 2)))) return false
  return !bookkeeping.some((prefix) => prefix.every((byte, i) => payload[at + 2 + i] === byte))
}
