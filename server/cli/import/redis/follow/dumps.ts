// Reads the payloads of DUMP, whose bytes differ between servers for the same value.
import { createHash } from 'node:crypto'
import { stringify } from 'safe-stable-stringify'
import { atOnce } from '../../../../../lib/internal/base.ts'
import { type AnyElement, itemsOf, type StreamElement } from '../../../../../lib/internal/collections.ts'
import { malformed } from '../../../../base/rdb/fault.ts'
import { bytesOf, RdbInput } from '../../../../base/rdb/input.ts'
import { type RdbCollection, readValue, typeIn } from '../../../../base/rdb/read-value.ts'

const footerBytes = 10
/** A shorter string is compared faster than it is hashed. */
const plainBytesMax = 4_096
const valueBytesMax = 512 * 2 ** 20

/** @throws RdbFault */
export function valueOfDump(payload: Buffer): Buffer | RdbCollection {
  if (payload.length <= footerBytes) malformed('its payload is too short')
  const input = new RdbInput(bytesOf(payload.subarray(0, -footerBytes)), { bytesMax: valueBytesMax })
  return readValue(input, typeIn(payload.readUInt16LE(payload.length - footerBytes), input.byte()))
}

export function* elementsOf(value: RdbCollection): Generator<AnyElement> {
  while (!value.isRead) yield* atOnce(value.read())
}

/**
 * A text that is equal for equal values; undefined if all fields have expired by `nowMs`. `realTime` is applied to the
 * expiry times of fields.
 */
export function digestOf(payload: Buffer, nowMs: number, realTime: (timeMs: number) => number): string | undefined {
  const value = valueOfDump(payload)
  if (Buffer.isBuffer(value) && value.length <= plainBytesMax) return `=${value.toString('latin1')}`
  const digest = createHash('sha256')
  if (Buffer.isBuffer(value)) return digest.update(value).digest('hex')
  const texts: string[] = []
  for (const element of elementsOf(value)) {
    // Redis does not replicate each consumer that has no pending entries.
    if ('kind' in element && element.kind === 'consumer') continue
    const expiresAt = 'expiresAt' in element && element.expiresAt !== undefined ? realTime(element.expiresAt) : Infinity
    const items = itemsOf('kind' in element ? replicatedPart(element) : element)
    if (expiresAt > nowMs) texts.push(`${items.map(textOf).join('')}${expiresAt};`)
  }
  if (texts.length === 0 && value.type === 'hash') return undefined
  for (const text of value.type === 'list' ? texts : texts.sort()) digest.update(text, 'latin1')
  return digest.digest('hex')
}

/**
 * `digestOf` for a JSON document. RedisJSON reorders members when it removes one, rewrites numbers, and may print an
 * array of floats with the digits of 32 bits. So none of that counts.
 */
export function documentDigestOf(payload: Buffer): string {
  const rounded = (_: string, value: unknown): unknown =>
    typeof value === 'number' && !Number.isSafeInteger(value) ? Math.fround(value) : value
  try {
    const json: unknown = JSON.parse(String(valueOfDump(payload)), rounded)
    return createHash('sha256')
      .update(String(stringify(json)))
      .digest('hex')
  } catch (error) {
    if (error instanceof SyntaxError) return 'no JSON'
    throw error
  }
}

const textOf = (item: Buffer | number): string =>
  typeof item === 'number' ? `${item},` : `${item.length}:${item.toString('latin1')}`

/** Without the statistics of groups, in which the replicas of Redis differ from their master too. */
function replicatedPart(element: StreamElement): StreamElement {
  if (element.kind === 'group') return { ...element, entriesRead: undefined }
  return element.kind === 'pending' ? { ...element, deliveredAt: 0, deliveries: 0n } : element
}
