// The encoding of peer messages, which the servers of a cluster send to each other outside of the Raft log. A body is
// plain data that may contain bytes and big integers.
//
//   message := kind uint8 · length of the JSON uint32 LE · JSON · parts
//
// In the JSON, {"$bytes":[from,length]} refers to bytes in the parts, {"$int":"…"} is a big integer and {"$number":"…"}
// is a number that JSON cannot express, such as Infinity. Only members send these messages; invalid ones are dropped
// all the same.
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
  'settling',
  'handover',
  'deliveries',
  'waits',
  'waited'
] as const
type PeerMessageKind = (typeof peerMessageKinds)[number]

interface PeerMessage {
  readonly kind: PeerMessageKind
  readonly body: unknown
}

const headBytes = 5

export function encodePeerMessage(kind: PeerMessageKind, body: unknown): Buffer {
  const parts: Uint8Array[] = []
  let at = 0
  const addPart = (bytes: Uint8Array) => {
    parts.push(bytes)
    at += bytes.length
    return { $bytes: [at - bytes.length, bytes.length] }
  }
  // JSON.stringify calls toJSON before the replacer, so a Buffer would arrive as an object. `this[name]` is the
  // original value.
  const text = JSON.stringify(body, function (this: Record<string, unknown>, name) {
    const value = this[name]
    if (value instanceof Uint8Array) return addPart(value)
    if (typeof value === 'bigint') return { $int: value.toString() }
    if (typeof value === 'number' && !Number.isFinite(value)) return { $number: String(value) }
    return value
  })
  const json = Buffer.from(text)
  const head = Buffer.alloc(headBytes)
  head.writeUInt8(peerMessageKinds.indexOf(kind), 0)
  head.writeUInt32LE(json.length, 1)
  return Buffer.concat([head, json, ...parts])
}

/**
 * The kind of an encoded message. It reads only the first byte, so that receivers can skip messages of other kinds
 * without decoding them.
 */
export const peerMessageKindOf = (message: Buffer): PeerMessageKind | undefined => peerMessageKinds[message[0] ?? -1]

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
  const { id, run } = (decodePeerMessage(message)?.body ?? {}) as { id?: unknown; run?: unknown }
  return encodePeerMessage('forwarded', { id, run, replies: 'refused' })
}

/** Throws if the JSON or a reference into the parts is invalid. */
function parse(text: string, parts: Buffer): unknown {
  return JSON.parse(text, (_, value: unknown) => {
    if (typeof value !== 'object' || value === null) return value
    const { $bytes, $int, $number } = value as { $bytes?: unknown; $int?: string; $number?: string }
    if ($bytes !== undefined) return partOf(parts, $bytes)
    if ($int !== undefined) return BigInt($int)
    return $number === undefined ? value : Number($number)
  })
}

function partOf(parts: Buffer, place: unknown): Buffer {
  const [from, length] = place as [unknown, unknown]
  if (!isCount(from) || !isCount(length) || from + length > parts.length) throw new Error('there are no such bytes')
  return parts.subarray(from, from + length)
}

const isCount = (value: unknown): value is number => Number.isSafeInteger(value) && (value as number) >= 0
