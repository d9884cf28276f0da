// The encoding of peer messages, which the servers of a cluster send to each other outside of the Raft log. A body is
// plain data that may contain bytes and big integers.
//
//   message := kind uint8 · length of the JSON uint32 LE · JSON · parts
//
// In the JSON, {"$bytes":[from,length]} refers to bytes in the parts, {"$int":"…"} is a big integer and {"$number":"…"}
// is a number that JSON cannot express, such as Infinity. Only members send these messages; invalid ones are dropped
// all the same.
import { fieldsOf, isCount } from '../../../lib/internal/base.ts'

/** A message stores the position of its kind in this list, so a new kind goes at the end. */
const peerMessageKinds = [
  'published',
  'forward',
  'forwarded',
  'tables',
  'clock',
  'disk',
  'call',
  'acknowledged',
  'keyspace',
  'cluster-port',
  'sentinel-barrier',
  // No member sends this. It keeps the positions of the later kinds, which are sent.
  'handover',
  'deliveries',
  'waits',
  'waited',
  'uses',
  'query',
  'position',
  'syncs',
  'condition'
] as const
export type PeerMessageKind = (typeof peerMessageKinds)[number]

interface PeerMessage {
  readonly kind: PeerMessageKind
  readonly body: unknown
}

/** A message has to fit into a frame of the transport. */
export const peerMessageBytesMax = 2 ** 30

const headBytes = 5

/** Bytes from this length on are stored once if a body has the same object several times, such as the text of a script. */
const sharedBytesMin = 256

// A replacer and a reviver would be many times slower: JSON.stringify makes an array of numbers of each Buffer first.
export function encodePeerMessage(kind: PeerMessageKind, body: unknown): Buffer {
  const parts: Uint8Array[] = []
  const shared = new Map<Uint8Array, object>()
  let at = 0
  const addPart = (bytes: Uint8Array): object => {
    const place = { $bytes: [at, bytes.length] }
    parts.push(bytes)
    at += bytes.length
    if (bytes.length >= sharedBytesMin) shared.set(bytes, place)
    return place
  }
  const jsonOf = (value: unknown): unknown => {
    if (typeof value === 'bigint') return { $int: value.toString() }
    if (typeof value === 'number' && !Number.isFinite(value)) return { $number: String(value) }
    if (typeof value !== 'object' || value === null) return value
    if (value instanceof Uint8Array) return (value.length >= sharedBytesMin && shared.get(value)) || addPart(value)
    return Array.isArray(value) ? value.map(jsonOf) : replaceFields({ ...value }, jsonOf)
  }
  const json = Buffer.from(JSON.stringify(jsonOf(body)))
  const head = Buffer.alloc(headBytes)
  head.writeUInt8(peerMessageKinds.indexOf(kind), 0)
  head.writeUInt32LE(json.length, 1)
  return Buffer.concat([head, json, ...parts])
}

/** Reads only the first byte of the message. */
export const peerMessageKindOf = (message: Uint8Array): PeerMessageKind | undefined =>
  peerMessageKinds[message[0] ?? -1]

/**
 * Decodes a message. Bytes in the body are views into `message`. Undefined: the bytes are invalid or of an unknown
 * kind. The shape of the body is not checked.
 */
export function decodePeerMessage(message: Buffer): PeerMessage | undefined {
  const kind = peerMessageKindOf(message)
  if (kind === undefined || message.length < headBytes) return undefined
  const partsAt = headBytes + message.readUInt32LE(1)
  if (partsAt > message.length) return undefined
  try {
    return { kind, body: parse(message.toString('utf8', headBytes, partsAt), message.subarray(partsAt)) }
  } catch {
    return undefined
  }
}

/**
 * The answer to a forwarded write on a member where no server is listening: nothing was executed. Undefined if the
 * message is not a forwarded write.
 */
export function refusalTo(message: Buffer): Buffer | undefined {
  if (peerMessageKindOf(message) !== 'forward') return undefined
  const { id, run } = fieldsOf(decodePeerMessage(message)?.body)
  return encodePeerMessage('forwarded', { id, run, replies: 'refused' })
}

/** Throws if the JSON or a reference into the parts is invalid. */
function parse(text: string, parts: Buffer): unknown {
  const shared = new Map<number, Buffer>()
  const bytesOf = (place: unknown): Buffer => {
    const bytes = partOf(parts, place)
    if (bytes.length < sharedBytesMin) return bytes
    if (shared.get(bytes.byteOffset)?.length !== bytes.length) shared.set(bytes.byteOffset, bytes)
    return shared.get(bytes.byteOffset) as Buffer
  }
  const revived = (value: unknown): unknown => {
    if (typeof value !== 'object' || value === null) return value
    if (Array.isArray(value)) return value.map(revived)
    const { $bytes, $int, $number } = value as { $bytes?: unknown; $int?: string; $number?: string }
    if ($bytes !== undefined) return bytesOf($bytes)
    if ($int !== undefined) return BigInt($int)
    return $number === undefined ? replaceFields(value, revived) : Number($number)
  }
  return revived(JSON.parse(text))
}

function replaceFields(object: object, replace: (value: unknown) => unknown): object {
  const fields = object as Record<string, unknown>
  for (const name in fields) fields[name] = replace(fields[name])
  return fields
}

function partOf(parts: Buffer, place: unknown): Buffer {
  const [from, length] = place as [unknown, unknown]
  if (!isCount(from) || !isCount(length) || from + length > parts.length) throw new Error('there are no such bytes')
  return parts.subarray(from, from + length)
}
