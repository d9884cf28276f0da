// The payload of DUMP and RESTORE, which is one value in the RDB format of Redis (server/base/rdb/).
//
//   payload = type · value · RDB version (uint16 LE) · checksum of all bytes before it
//
// varve reads every version (Redis 8.10 writes 15, Valkey 9 writes 80), because the type decides whether it knows a value.
// The payload of FUNCTION DUMP has the type F5 and a string for each library.

import type { Collection } from '../../../../lib/internal/collections.ts'
import { valueBytesForMemory } from '../../../base/protocol/long-arguments.ts'
import { errorReply, type Reply } from '../../../base/protocol/reply.ts'
import { bytesPerStep, checksumOf } from '../../../base/rdb/checksum.ts'
import { malformed, RdbFault } from '../../../base/rdb/fault.ts'
import { bytesOf, RdbInput } from '../../../base/rdb/input.ts'
import { RdbOutput } from '../../../base/rdb/output.ts'
import { opcodes } from '../../../base/rdb/read-file.ts'
import { fillFrom, type RdbCollection, readPacedValue, redisHashType, typeIn } from '../../../base/rdb/read-value.ts'
import { writeLibrary, writeValue, writtenVersions } from '../../../base/rdb/write-value.ts'
import { conversionOf } from '../../store/true-times.ts'
import { refuse } from '../base/arguments.ts'
import type { Steps } from '../base/keyspace.ts'

const footerBytes = 10
const valueBytesMax = valueBytesForMemory()

const wrongFooter = errorReply('DUMP payload version or checksum are wrong')
const tooLong = errorReply('string exceeds maximum allowed size (proto-max-bulk-len)')

const overLimit = (bytesMax: number): Reply =>
  errorReply(
    `a payload holds at most ${bytesMax} bytes of a collection: copy it with varve export and varve import, or raise limits.bulk`,
    'TOO_LARGE'
  )

/** @throws Refusal if the payload of a collection or its content would be longer than `bytesMax`. */
export function* encodeDump(value: Uint8Array | Collection<unknown>, bytesMax = valueBytesMax): Steps<Buffer> {
  const chunks: Uint8Array[] = []
  const counter = (): ((bytes: number) => void) => {
    let sum = footerBytes
    return (bytes) => {
      sum += bytes
      if (sum > bytesMax && !(value instanceof Uint8Array)) refuse(overLimit(bytesMax))
    }
  }
  const countWritten = counter()
  const countContent = counter()
  const output = new RdbOutput((chunk) => {
    chunks.push(chunk)
    countWritten(chunk.length)
  }, countContent)
  yield* writeValue(output, value, value instanceof Uint8Array ? undefined : yield* conversionOf(value))
  return yield* withFooter(chunks, writtenVersions[chunks[0]?.[0] === redisHashType ? 'redis74' : 'redis70'])
}

export function encodeLibraries(codes: readonly Buffer[]): Steps<Buffer> {
  const chunks: Uint8Array[] = []
  const output = new RdbOutput((chunk) => chunks.push(chunk))
  for (const code of codes) writeLibrary(output, code)
  output.flush()
  return withFooter(chunks, writtenVersions.redis70)
}

function* withFooter(chunks: readonly Uint8Array[], version: number): Steps<Buffer> {
  const payload = Buffer.allocUnsafe(chunks.reduce((sum, { length }) => sum + length, footerBytes))
  let at = 0
  let pausedAt = 0
  for (const chunk of chunks) {
    for (let from = 0; from < chunk.length; from += bytesPerStep) {
      const part = chunk.subarray(from, from + bytesPerStep)
      payload.set(part, at)
      at += part.length
      if (at - pausedAt < 4 * bytesPerStep) continue
      pausedAt = at
      yield
    }
  }
  payload.writeUInt16LE(version, at)
  payload.set(yield* checksumOf(payload.subarray(0, -8)), payload.length - 8)
  return payload
}

export interface DumpedCollection {
  readonly type: RdbCollection['type']
  /** Returns the error reply if the rest of the payload is invalid. @see fillFrom */
  fill(target: Collection<unknown>): Steps<Reply | undefined>
}

/** Returns the value, or the error reply for an invalid payload. */
export function* decodeDump(payload: Buffer, bytesMax = valueBytesMax): Steps<Buffer | DumpedCollection | Reply> {
  if (!(yield* hasFooter(payload))) return wrongFooter
  const input = inputOf(payload, Math.max(bytesMax, payload.length))
  const checkEnd = (): unknown => input.rest === 0 || malformed('bytes follow the value')
  try {
    const type = typeIn(payload.readUInt16LE(payload.length - footerBytes), input.byte())
    const value = yield* readPacedValue(input, type)
    if (Buffer.isBuffer(value)) {
      checkEnd()
      return value
    }
    return {
      type: value.type,
      *fill(target: Collection<unknown>) {
        try {
          yield* fillFrom(target, value)
          checkEnd()
          return undefined
        } catch (error) {
          return replyOf(error, overLimit(bytesMax))
        }
      }
    }
  } catch (error) {
    return replyOf(error, tooLong)
  }
}

const inputOf = (payload: Buffer, bytesMax: number): RdbInput =>
  new RdbInput(bytesOf(payload.subarray(0, -footerBytes)), { bytesMax })

function replyOf(error: unknown, tooLarge: Reply): Reply {
  if (!(error instanceof RdbFault)) throw error
  if (error.kind === 'tooLarge') return tooLarge
  // Programs compare the text of Redis.
  return errorReply(error.kind === 'unsupported' ? `Bad data format: ${error.message}` : 'Bad data format')
}

/** Returns the code of the libraries, or the error reply for a payload that is invalid or has over `bytesMax` of code. */
export function* decodeLibraries(payload: Buffer, bytesMax: number, tooLarge: Reply): Steps<Buffer[] | Reply> {
  if (!(yield* hasFooter(payload))) return wrongFooter
  const input = inputOf(payload, bytesMax)
  const codes: Buffer[] = []
  try {
    for (let sum = 0; input.rest > 0;) {
      if (input.byte() !== opcodes.library) return errorReply('given type is not a function')
      const code = yield* input.pacedString()
      codes.push(code)
      sum += code.length + 64
      if (sum > bytesMax) return tooLarge
    }
  } catch (error) {
    return replyOf(error, tooLarge)
  }
  return codes
}

/** Long payloads with a correct checksum, so that a RESTORE does not compute it again while it holds the write lock. */
const checked = new WeakSet<Buffer>()

function* hasFooter(payload: Buffer): Steps<boolean> {
  if (payload.length < footerBytes) return false
  if (checked.has(payload)) return true
  const isValid = (yield* checksumOf(payload.subarray(0, -8))).equals(payload.subarray(-8))
  if (isValid && payload.length > bytesPerStep) checked.add(payload)
  return isValid
}
