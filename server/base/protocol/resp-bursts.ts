// Bursts: finds consecutive requests `GET key` or `SET key value` in a chunk and records only the spans of their keys
// and values. Most requests of a busy server have this form, and creating objects for each of them would cost more than
// answering it.
//
//   "*2\r\n$3\r\nGET\r\n$5\r\nhello\r\n*2\r\n$3\r\nGET\r\n…"  →  GET, 2 items, spans [17, 5, 41, …]
//
// Requests in any other form, and those that continue in the next chunk, are left to the codec (resp.ts).
import { keyBytesMax } from '../../../lib/internal/base.ts'
import { carriageReturn, lineFeed } from './line-ends.ts'
import type { Decoded, RequestLimits } from './request.ts'

export type Burst = Extract<Decoded, { kind: 'burst' }>
type Plain = Extract<Decoded, { kind: 'request' }>

/** The length of "*2\r\n$3\r\nGET\r\n$", which comes before the length of the key. */
const headBytes = 14
const star = 0x2a
const lowerCase = 0x20
const e = 0x65
const g = 0x67
const s = 0x73
const t = 0x74
const dollar = 0x24
const zero = 0x30
/** The shortest argument after its "$": a digit, CRLF, no bytes, CRLF. */
const shortestEnd = 5
/** Arguments with longer length fields are left to the codec. */
const digitsMax = 8
/**
 * The length of the array that bursts share for their spans. A new array is begun when fewer than `roomMin` numbers are
 * free.
 */
const poolLength = 8_192
const roomMin = 512
/** The largest number of requests in a burst. */
export const burstItemsMax = poolLength / 2
/** The spans of a burst begin at a multiple of this, so that both forms can index the array by item. */
const alignment = 4
let pool = new Uint32Array(poolLength)
let used = 0

/** Finds the burst that begins at `at`. Returns it with the position where it ends. */
export function burstAt(chunk: Buffer, at: number, limits: RequestLimits): { burst: Burst; end: number } | undefined {
  const fields = fieldsAt(chunk, at)
  if (fields === 0) return undefined
  if (poolLength - used < roomMin) {
    pool = new Uint32Array(poolLength)
    used = 0
  }
  const width = 2 * fields
  const from = used / width
  const countMax = poolLength / width
  let count = from
  let end = at
  do {
    const next = spansOf(fields, chunk, end + headBytes, count * width, limits)
    if (next === -1) break
    end = next
  } while (++count < countMax && fieldsAt(chunk, end) === fields)
  if (count === from) return undefined
  used = Math.ceil((count * width) / alignment) * alignment
  return { burst: { kind: 'burst', name: fields === 1 ? 'GET' : 'SET', source: chunk, spans: pool, from, count }, end }
}

/** Returns 1 if the head of a GET with one argument is at `at`, 2 for a SET with two, and otherwise 0. */
function fieldsAt(chunk: Buffer, at: number): 0 | 1 | 2 {
  if (at + headBytes > chunk.length || chunk[at + 5] !== zero + 3) return 0
  const letter = (chunk[at + 8] as number) | lowerCase
  const fields = letter === g ? 1 : letter === s ? 2 : 0
  const isHead =
    chunk[at] === star &&
    chunk[at + 1] === zero + 1 + fields &&
    chunk[at + 2] === carriageReturn &&
    chunk[at + 3] === lineFeed &&
    chunk[at + 4] === dollar &&
    chunk[at + 6] === carriageReturn &&
    chunk[at + 7] === lineFeed &&
    ((chunk[at + 9] as number) | lowerCase) === e &&
    ((chunk[at + 10] as number) | lowerCase) === t &&
    chunk[at + 11] === carriageReturn &&
    chunk[at + 12] === lineFeed &&
    chunk[at + 13] === dollar
  return isHead ? fields : 0
}

/**
 * Records the spans of the arguments that follow the head of a request. Returns the position where they end, or -1 if
 * they do not have the plain form or are incomplete.
 */
function spansOf(fields: 1 | 2, chunk: Buffer, from: number, position: number, limits: RequestLimits): number {
  let at = from
  // The chunk may end anywhere within its last request, so every read is checked against its length.
  if (at + shortestEnd * fields > chunk.length) return -1
  let bytesMax = Math.min(keyBytesMax, limits.bulkBytesMax)
  for (let field = 0; field < fields; field++) {
    if (field > 0 && (at + shortestEnd > chunk.length || chunk[at++] !== dollar)) return -1
    let length = 0
    const last = Math.min(at + digitsMax + 1, chunk.length - 4)
    const first = at
    for (; at < last; at++) {
      const digit = (chunk[at] as number) - zero
      if (digit < 0 || digit > 9) break
      length = length * 10 + digit
    }
    const digits = at - first
    if (digits === 0 || digits > digitsMax || (digits > 1 && chunk[first] === zero) || length > bytesMax) return -1
    if (chunk[at] !== carriageReturn || chunk[at + 1] !== lineFeed) return -1
    at += 2
    const end = at + length
    if (end + 2 > chunk.length || chunk[end] !== carriageReturn || chunk[end + 1] !== lineFeed) return -1
    pool[position + 2 * field] = at
    pool[position + 2 * field + 1] = length
    at = end + 2
    bytesMax = Math.min(limits.bulkBytesMax, limits.requestBytesMax - length)
  }
  return at
}

/** The requests of a burst from `from` on, as the codec would have decoded them. */
export function requestsOf(burst: Burst): Plain[] {
  const requests: Plain[] = []
  for (let item = burst.from; item < burst.count; item++) {
    const key = fieldOf(burst, item, 0)
    const args = burst.name === 'GET' ? [key] : [key, fieldOf(burst, item, 1)]
    requests.push({ kind: 'request', name: burst.name, spelt: spellingOf(burst, item), args })
  }
  return requests
}

const isPlainSet = (item: Decoded): item is Burst | Plain =>
  item.kind === 'burst'
    ? item.name === 'SET'
    : item.kind === 'request' &&
      item.name === 'SET' &&
      item.args.length === 2 &&
      (item.args[0] as Buffer).length <= keyBytesMax

/**
 * Lets the SETs of several chunks form one group. If all requests are plain SETs, they become one burst. Otherwise their
 * bursts become requests, which can join other writes.
 */
export function joinedSets(items: Decoded[]): Decoded[] {
  if (items.length < 2) return items
  const count = items.reduce((sum, item) => sum + (item.kind === 'burst' ? item.count - item.from : 1), 0)
  if (count > burstItemsMax || !items.every(isPlainSet))
    return items.flatMap<Decoded>((item) => (item.kind === 'burst' && item.name === 'SET' ? requestsOf(item) : item))
  const bursts = items.map((item) => (item.kind === 'burst' ? item : burstOf(item)))
  const spans = new Uint32Array(4 * count)
  const parts: Buffer[] = []
  let filled = 0
  let bytes = 0
  for (const { source, spans: own, from, count: end } of bursts) {
    const start = Math.max(0, (own[4 * from] as number) - headBytes - digitsMax)
    const part = source.subarray(start, (own[4 * end - 2] as number) + (own[4 * end - 1] as number))
    for (let at = 4 * from; at < 4 * end; at += 2) {
      spans[filled++] = bytes + (own[at] as number) - start
      spans[filled++] = own[at + 1] as number
    }
    parts.push(part)
    bytes += part.length
  }
  return [{ kind: 'burst', name: 'SET', source: Buffer.concat(parts), spans, from: 0, count }]
}

/** A plain SET that began in one chunk and ended in another. Its source has only what `requestsOf` reads. */
function burstOf({ spelt = 'SET', args }: Plain): Burst {
  const [key, value] = args as [Buffer, Buffer]
  const head = Buffer.from(`${spelt}\r\n$${key.length}\r\n`, 'latin1')
  const spans = Uint32Array.of(head.length, key.length, head.length + key.length, value.length)
  return { kind: 'burst', name: 'SET', source: Buffer.concat([head, key, value]), spans, from: 0, count: 1 }
}

/** The name as the client wrote it, if that differs. It stands before the header of the key. */
function spellingOf({ name, source, spans }: Burst, item: number): string | undefined {
  const at = (name === 'GET' ? 2 : 4) * item
  const end = (spans[at] as number) - String(spans[at + 1]).length - '\r\n$\r\n'.length
  const spelt = String.fromCharCode(source[end - 3] as number, source[end - 2] as number, source[end - 1] as number)
  return spelt === name ? undefined : spelt
}

/** The bytes of the key (field 0) or the value (field 1). */
export function fieldOf({ name, source, spans }: Burst, item: number, field: 0 | 1): Buffer {
  const at = (name === 'GET' ? 2 : 4) * item + 2 * field
  const start = spans[at] as number
  return source.subarray(start, start + (spans[at + 1] as number))
}
