// Encodes long replies in chunks. Each chunk is encoded when the client has taken the one before, so a long reply
// neither blocks the event loop nor takes memory for all its encoded bytes.
import { type Reply, sizeOfReply } from './reply.ts'

/** Encodes the parts in chunks of about `bytesMax` bytes. */
export function* encodeInChunks(
  parts: Iterable<Reply>,
  bytesMax: number,
  encode: (parts: readonly Reply[]) => Buffer,
  onEncoded?: (part: Reply) => void
): Generator<Buffer, void> {
  const encoded = (some: readonly Reply[]): Buffer => {
    const chunk = encode(some)
    if (onEncoded !== undefined) for (const part of some) onEncoded(part)
    return chunk
  }
  let some: Reply[] = []
  let bytes = 0
  for (const part of parts) {
    some.push(part)
    bytes += sizeOfReply(part)
    if (bytes < bytesMax) continue
    yield encoded(some)
    some = []
    bytes = 0
  }
  if (some.length > 0) yield encoded(some)
}

/**
 * Splits replies into parts that are encoded separately: the header of an array, then its items. Without `version`, maps
 * stay whole, and the result is valid in RESP2 and RESP3. A long value is copied into several parts, after which
 * `onCopied` gets it.
 */
export function* splitReplies(
  replies: Reply[],
  onCopied?: (value: Reply) => void,
  version?: 2 | 3
): Generator<Reply, void> {
  for (const reply of consume(replies)) {
    if (reply.kind === 'array') {
      yield headOf(reply.items.length)
      for (const item of consume(reply.items)) {
        if (isLongValue(item)) yield* splitValue(item, onCopied)
        else if (isLongAggregate(item)) yield* splitAggregate(item, version)
        else yield item
      }
    } else if (reply.kind === 'entries') {
      yield headOf(2 * reply.entries.length)
      for (const [key, value] of consume(reply.entries)) {
        yield { kind: 'value', value: key }
        yield { kind: 'value', value }
      }
    } else if (reply.kind === 'bulk-strings') {
      yield headOf(reply.values.count)
      for (const bytes of consume(reply.values.chunks)) yield { kind: 'encoded', bytes, count: 0 }
    } else if (reply.kind === 'many') yield* splitReplies([...reply.replies], onCopied, version)
    else if (isLongValue(reply)) yield* splitValue(reply, onCopied)
    else if (isLongAggregate(reply)) yield* splitAggregate(reply, version)
    else yield reply
  }
}

const wholeAggregateBytesMax = 64 * 2 ** 10
/** Each level measures its items again, and a script can nest its reply very deeply. */
const splitDepthMax = 4

const isLongAggregate = (reply: Reply): boolean =>
  (reply.kind === 'array' || reply.kind === 'map') && sizeOfReply(reply) > wholeAggregateBytesMax

/** Splits a map or a nested array, such as the result of a query. Other replies may share it, so it is not consumed. */
function* splitAggregate(reply: Reply, version: 2 | 3 | undefined, depth = 1): Generator<Reply, void> {
  let lists: readonly (readonly Reply[])[] = []
  if (reply.kind === 'array') {
    yield headOf(reply.items.length)
    lists = [reply.items]
  } else if (reply.kind === 'map' && version !== undefined) {
    yield headOf(2 * reply.pairs.length, version === 3 ? 'map' : 'array')
    lists = reply.pairs
  } else yield reply
  for (const list of lists) {
    for (const item of list) {
      if (isLongValue(item)) yield* splitValue(item, undefined)
      else if (depth < splitDepthMax && isLongAggregate(item)) yield* splitAggregate(item, version, depth + 1)
      else yield item
    }
  }
}

type Value = Extract<Reply, { kind: 'value' }>

const wholeValueBytesMax = 2 ** 20
const valuePartBytes = 256 * 2 ** 10

const isLongValue = (reply: Reply): reply is Value => reply.kind === 'value' && reply.value.length > wholeValueBytesMax

function* splitValue(reply: Value, onCopied: ((value: Reply) => void) | undefined): Generator<Reply, void> {
  const { value } = reply
  yield { kind: 'encoded', bytes: Buffer.from(`$${value.length}\r\n`), count: 0 }
  for (let at = 0; at < value.length; at += valuePartBytes) {
    const bytes = Buffer.from(value.subarray(at, at + valuePartBytes))
    yield { kind: 'encoded', bytes, count: 0, keptBytes: at + bytes.length }
  }
  onCopied?.(reply)
  yield { kind: 'encoded', bytes: Buffer.from('\r\n'), count: 0 }
}

/**
 * Yields each item and removes it from the array when the next one is requested, so that parts that are sent are not
 * kept in memory.
 */
export function* consume<T>(items: readonly T[]): Generator<T, void> {
  const emptied = items as (T | undefined)[]
  for (let i = 0; i < emptied.length; i++) {
    const item = emptied[i] as T
    emptied[i] = undefined
    yield item
  }
}

/** The items of a map are its keys and values in turn. RESP2 has only arrays. */
export type Shape = 'array' | 'set' | 'map'

export function headOf(items: number, shape: Shape = 'array'): Reply {
  const head = shape === 'map' ? `%${items / 2}` : `${shape === 'set' ? '~' : '*'}${items}`
  return { kind: 'encoded', bytes: Buffer.from(`${head}\r\n`), count: 0 }
}
