// SessionRecord: the stored state of a client session. It is an entry of the system space, written in the same batch as
// the writes that it describes, so logs, tables, snapshots and backups have both or neither.
//
//   client:<bucket>   version u8 (1) · owner 16 bytes · usedMs u48 · last u48 · floor u48 · replies
//   reply           number u48 · length u32 · RESP; length 0 if the reply was too long to keep
//
// Numbers are little-endian. A write from `floor` to `last` without a stored reply was answered with OK.
//
// The entry has no expiry time of the engine, because expiring entries make the reads of a cluster more expensive. The
// number of buckets bounds the records, and `usedMs` decides whether one is valid.
import { createHash } from 'node:crypto'
import { errorReply, ok, type Reply, sizeOf } from '../../../base/protocol/reply.ts'
import { encodeResp } from '../../../base/protocol/resp-encoder.ts'
import type { DecisionView } from '../../store/store.ts'

export const bucketCount = 16_384
/** A session expires when it was not used for this long, by the time of the log. */
export const idleMsMax = 3_600_000

const formatVersion = 1
const ownerBytes = 16
const offsets = { owner: 1, usedMs: 17, last: 23, floor: 29, replies: 35 } as const
const replyHeadBytes = 10
/** Replies up to this length, which include all numbers, are always kept. */
const shortBytesMax = 32
const repliesBytesMax = 64 * 2 ** 10
const notKept = errorReply('the write was executed, but its reply was lost and was too long to keep', 'EXECUTED')

export const keyOfBucket = (bucket: number): Buffer => Buffer.from(`client:${bucket}`)

/** Binds a session to its user, so that no other user can read its replies. */
export const ownerOf = (id: string, user: string): Buffer =>
  createHash('sha256').update(`${id} ${user}`).digest().subarray(0, ownerBytes)

export class SessionRecord {
  readonly owner: Buffer
  usedMs = 0
  /** The number of the last executed write. */
  last = 0
  /** The client has the replies to all writes below this number, or has given them up. */
  floor = 1
  readonly #replies = new Map<number, Buffer>()
  #bytes = 0

  constructor(owner: Buffer) {
    this.owner = owner
  }

  /** Undefined if the record is missing, has expired, or has another format. */
  static read(system: DecisionView, key: Buffer): SessionRecord | undefined {
    const bytes = system.get(key)?.value
    if (bytes === undefined || bytes.length < offsets.replies || bytes[0] !== formatVersion) return undefined
    const record = new SessionRecord(bytes.subarray(offsets.owner, offsets.usedMs))
    for (const field of ['usedMs', 'last', 'floor'] as const) record[field] = bytes.readUIntLE(offsets[field], 6)
    if (system.nowMs - record.usedMs >= idleMsMax) return undefined
    for (let at: number = offsets.replies; at + replyHeadBytes <= bytes.length;) {
      const end = at + replyHeadBytes + bytes.readUInt32LE(at + 6)
      record.#keep(bytes.readUIntLE(at, 6), bytes.subarray(at + replyHeadBytes, end))
      at = end
    }
    return record
  }

  write(system: DecisionView, key: Buffer): void {
    this.usedMs = Math.floor(system.nowMs)
    const bytes = Buffer.allocUnsafe(offsets.replies + this.#bytes)
    bytes[0] = formatVersion
    bytes.set(this.owner, offsets.owner)
    for (const field of ['usedMs', 'last', 'floor'] as const) bytes.writeUIntLE(this[field], offsets[field], 6)
    let at: number = offsets.replies
    for (const [number, reply] of this.#replies) {
      at = bytes.writeUInt32LE(reply.length, bytes.writeUIntLE(number, at, 6))
      at += reply.copy(bytes, at)
    }
    system.put(key, bytes)
  }

  raiseFloor(floor: number): void {
    if (floor <= this.floor) return
    this.floor = floor
    for (const [number, { length }] of this.#replies) {
      if (number >= floor) break
      this.#replies.delete(number)
      this.#bytes -= replyHeadBytes + length
    }
  }

  executed(number: number, reply: Reply, version: 2 | 3): void {
    this.last = number
    if (reply.kind === 'ok') return
    const bytes = sizeOf([reply]) > repliesBytesMax ? undefined : encodeResp([reply], version)
    const fits = bytes !== undefined && bytes.length <= Math.max(shortBytesMax, repliesBytesMax - this.#bytes)
    this.#keep(number, fits ? bytes : Buffer.alloc(0))
  }

  /** REQUIRES: the number is from `floor` to `last`. */
  replyTo(number: number): Reply {
    const bytes = this.#replies.get(number)
    if (bytes === undefined) return ok
    return bytes.length === 0 ? notKept : { kind: 'encoded', bytes, count: 1 }
  }

  #keep(number: number, reply: Buffer): void {
    this.#replies.set(number, reply)
    this.#bytes += replyHeadBytes + reply.length
  }
}
