// The encoding of entry payloads between members: the EntryBody of a normal entry, or the caller's data of a membership
// change.
//
//   kind u8 (0 batches · 1 no-op · 255 data of a membership change) · bytes
//   for kinds 0 and 1, the bytes are: operations uint32 LE · timeMs float64 LE · payload
import type { EntryBody } from '../../../../lib/internal/member.ts'
import { badBytes } from '../../transport/fault.ts'
import type { PayloadCodec } from '../../transport/message-codec.ts'
import { changePayloadOf, payloadOf } from './entries.ts'

const kinds = ['batches', 'noop'] as const
const changeKind = 255
const headBytes = 13

export const entryPayloads: PayloadCodec = {
  partsOf: ({ ref }) => {
    if (ref instanceof Uint8Array) return [Buffer.of(changeKind), ref]
    const { kind, operations, timeMs, payload } = ref as EntryBody
    const head = Buffer.allocUnsafe(headBytes)
    head.writeUInt8(kind === 'noop' ? 1 : 0)
    head.writeUInt32LE(operations, 1)
    head.writeDoubleLE(timeMs, 5)
    return [head, payload]
  },
  payloadOf: (bytes) => {
    if (bytes[0] === changeKind) return changePayloadOf(bytes.subarray(1))
    const kind = kinds[bytes[0] ?? -1]
    if (kind === undefined || bytes.length < headBytes) throw badBytes('an entry has an unknown kind or is truncated')
    const timeMs = bytes.readDoubleLE(5)
    if (!Number.isSafeInteger(timeMs) || timeMs < 0) throw badBytes('an entry has an impossible time')
    return payloadOf({ kind, operations: bytes.readUInt32LE(1), timeMs, payload: bytes.subarray(headBytes) })
  }
}
