// Seals and unseals the log objects of an encrypted database. log-object.ts has their format.

import native from '#native'
import { checkedLine } from '../../../disk/checked-line.ts'
import type { DataKey } from '../../../disk/data-key.ts'
import { outcome } from '../../../disk/jobs.ts'
import { joined } from '../../buckets/chunks.ts'
import { type EncodedObject, headerBytesMax, jsonOf, type LogObject, type LogObjectHeader } from './log-object.ts'

const checksumsBytes = 8
/** A longer buffer has memory of its own. */
const freedBytesMin = 256 << 10

/** Log objects that wait for the garbage collector would cause a full collection several times a second. */
export function freeIfLong(bytes: Buffer): void {
  if (bytes.length > freedBytesMin) native.freeBuffer(bytes.buffer as ArrayBuffer)
}

const associatedOf = (json: Buffer): Buffer => Buffer.concat([Buffer.from('varve log'), json])

/** Like `encodeLogObject`. It frees `packed`. */
export async function sealLogObject(
  executor: native.Executor,
  key: DataKey,
  header: LogObjectHeader,
  packed: Buffer | undefined
): Promise<EncodedObject> {
  const { records } = header
  const json = jsonOf({ ...header, records: records && { ...records, bodyCrc: 0, contentsCrc: 0 } }, key.wrapped)
  const plain = packed?.subarray(headerBytesMax - checksumsBytes) ?? Buffer.alloc(checksumsBytes)
  plain.writeUInt32LE(records?.bodyCrc ?? 0, 0)
  plain.writeUInt32LE(records?.contentsCrc ?? 0, 4)
  const sealed = await outcome(native.sealJob(executor, key.secret, associatedOf(json), plain))
  const crc = Buffer.alloc(4)
  crc.writeUInt32LE(native.crc32c(sealed) >>> 0)
  const bytes = await joined([checkedLine(json), sealed, crc])
  for (const used of [plain, sealed]) freeIfLong(used)
  return { link: { ...header, checksum: native.crc32c(json) >>> 0, key: key.wrapped }, bytes }
}

/** Needs no key. */
export const isSealedBodyIntact = ({ body }: LogObject): boolean =>
  body.length > 4 && native.crc32c(body.subarray(0, -4)) >>> 0 === body.readUInt32LE(body.length - 4)

/** Returns undefined if the object is not authentic. */
export async function unsealLogObject(
  executor: native.Executor,
  key: DataKey,
  { link, body, json }: LogObject
): Promise<LogObject | undefined> {
  const plain = await outcome(native.unsealJob(executor, key.secret, associatedOf(json), body.subarray(0, -4)))
  if (plain === undefined) return undefined
  const records = link.records && {
    ...link.records,
    bodyCrc: plain.readUInt32LE(0),
    contentsCrc: plain.readUInt32LE(4)
  }
  return { link: { ...link, records, isSealed: false }, body: plain.subarray(checksumsBytes), json }
}
