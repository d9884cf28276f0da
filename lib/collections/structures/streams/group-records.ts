// The records (records.ts) of consumer groups. Groups and consumers have numbers, which are never used twice in a stream.
//
//   0 u48 · 0 · name                           →  group u48 · last delivered id · entries read i64, -1 if unknown
//   group u48 · 1 · name                       →  consumer u48 · time of its last call f64
//   group u48 · 2 · id                         →  consumer u48 · time of the last delivery f64 · deliveries u64
//   group u48 · 3 · consumer u48 · 0 · name                        the name of a consumer
//   group u48 · 3 · consumer u48 · 1 · id                          a pending entry of a consumer
import { noBytes } from '../../../base/empty.ts'
import { copy, numberBytes, uint32At, uint48At, writeUint32, writeUint48 } from '../items.ts'
import { allocateKey, viewOf } from '../memory.ts'
import { type StreamId, streamIdBytes } from './ids.ts'
import type { StoredRecord } from './records.ts'

export const recordKinds = { group: 0, consumer: 1, pending: 2, ofConsumer: 3 } as const
export const consumerKinds = { name: 0, pending: 1 } as const

const restAt = numberBytes + 1
const consumerRestAt = 2 * restAt

export function recordKey(group: number, kind: number, rest: Uint8Array = noBytes): Buffer {
  const key = allocateKey(restAt + rest.length)
  writeUint48(key, 0, group)
  key[numberBytes] = kind
  copy(rest, 0, rest.length, key, restAt)
  return key
}

export const consumerKey = (group: number, consumer: number, kind: number, rest: Uint8Array = noBytes): Buffer =>
  recordKey(group, recordKinds.ofConsumer, recordKey(consumer, kind, rest))

/** The name or id at the end of a key. */
export const restOf = (key: Buffer): Buffer =>
  viewOf(key, key[numberBytes] === recordKinds.ofConsumer ? consumerRestAt : restAt)

/** The number of the consumer in the key of its name or of one of its pending entries. */
export const consumerNumberOf = (key: Buffer): number => uint48At(key, restAt)

export const valueBytes: Readonly<Record<'group' | 'consumer' | 'pending', number>> = {
  group: numberBytes + streamIdBytes + 8,
  consumer: numberBytes + 8,
  pending: numberBytes + 16
}

/** The five forms above, in their order. */
export type RecordShape = 'group' | 'consumer' | 'pending' | 'name' | 'owned'

/** Undefined if the record is malformed. */
export function shapeOf({ key, value }: StoredRecord): RecordShape | undefined {
  const kind = key[numberBytes]
  if (kind === undefined || (kind === recordKinds.group) !== (uint48At(key, 0) === 0)) return undefined
  if (kind === recordKinds.group) return value.length === valueBytes.group ? 'group' : undefined
  if (kind === recordKinds.consumer) return value.length === valueBytes.consumer ? 'consumer' : undefined
  if (kind === recordKinds.pending)
    return value.length === valueBytes.pending && key.length === restAt + streamIdBytes ? 'pending' : undefined
  if (kind !== recordKinds.ofConsumer || value.length > 0) return undefined
  const second = key[consumerRestAt - 1]
  if (second === consumerKinds.name) return 'name'
  return second === consumerKinds.pending && key.length === consumerRestAt + streamIdBytes ? 'owned' : undefined
}

export interface GroupPosition {
  readonly lastId: StreamId
  /** How many of all entries that were ever added come up to that one; undefined if it is unknown. */
  readonly entriesRead: bigint | undefined
}

export interface GroupRecord extends GroupPosition {
  readonly name: Buffer
  readonly number: number
}

export function groupValue(number: number, { lastId, entriesRead = -1n }: GroupPosition): Buffer {
  const value = allocateKey(valueBytes.group)
  writeUint48(value, 0, number)
  value.writeBigInt64BE(BigInt.asIntN(64, entriesRead), copy(lastId, 0, streamIdBytes, value, numberBytes))
  return value
}

export function groupOf({ key, value }: StoredRecord): GroupRecord {
  const entriesRead = value.readBigInt64BE(numberBytes + streamIdBytes)
  return {
    name: restOf(key),
    number: uint48At(value, 0),
    lastId: viewOf(value, numberBytes, numberBytes + streamIdBytes),
    entriesRead: entriesRead < 0n ? undefined : entriesRead
  }
}

export interface Consumer {
  readonly name: Buffer
  readonly number: number
  /** When it last read or claimed. */
  readonly seenAt: number
}

export function consumerValue({ number, seenAt }: Consumer): Buffer {
  const value = allocateKey(valueBytes.consumer)
  writeUint48(value, 0, number)
  value.writeDoubleBE(seenAt, numberBytes)
  return value
}

export const consumerOf = ({ key, value }: StoredRecord): Consumer => ({
  name: restOf(key),
  number: uint48At(value, 0),
  seenAt: value.readDoubleBE(numberBytes)
})

/** An entry that was delivered and is not acknowledged. */
export interface Pending {
  readonly id: StreamId
  /** The number of the consumer that has it. */
  readonly consumer: number
  readonly deliveredAt: number
  readonly deliveries: bigint
}

export type Delivered = Omit<Pending, 'consumer'>

const deliveriesAt = numberBytes + 8

export function writePending(
  bytes: Buffer,
  at: number,
  consumer: number,
  { deliveredAt, deliveries }: Delivered
): void {
  writeUint48(bytes, at, consumer)
  bytes.writeDoubleBE(deliveredAt, at + numberBytes)
  writeDeliveries(bytes, at + deliveriesAt, deliveries)
}

/** As a u64. The methods of Buffer for that are many times slower. */
export function writeDeliveries(bytes: Buffer, at: number, deliveries: bigint): void {
  const count = Number(deliveries)
  if (count !== count >>> 0) bytes.writeBigUInt64BE(BigInt.asUintN(64, deliveries), at)
  else {
    writeUint32(bytes, at, 0)
    writeUint32(bytes, at + 4, count)
  }
}

export function pendingValue(pending: Pending): Buffer {
  const value = allocateKey(valueBytes.pending)
  writePending(value, 0, pending.consumer, pending)
  return value
}

const smallCounts = Array.from({ length: 64 }, (_, count) => BigInt(count))

export const deliveriesIn = (bytes: Buffer, at: number): bigint =>
  (uint32At(bytes, at) === 0 ? smallCounts[uint32At(bytes, at + 4)] : undefined) ?? bytes.readBigUInt64BE(at)

export function pendingOf(id: StreamId, bytes: Buffer, at = 0): Pending {
  return {
    id,
    consumer: uint48At(bytes, at),
    deliveredAt: bytes.readDoubleBE(at + numberBytes),
    deliveries: deliveriesIn(bytes, at + deliveriesAt)
  }
}
