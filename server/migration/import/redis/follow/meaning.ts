// Decides whether a key means the same at the source and at the target. Equal values may have different payloads, and
// some parts of a value differ even between Redis and its replicas.
import { stringify } from 'safe-stable-stringify'
import { itemsOf, type Scored, type StreamElement } from '../../../../../lib/internal/collections.ts'
import type { ReplyValue } from '../../../../base/protocol/resp-replies.ts'
import { jsonTypeName } from '../../../../base/rdb/json/read-document.ts'
import type { RdbCollection } from '../../../../base/rdb/read-value.ts'
import { registersOf } from '../../../../core/commands/hyperloglog/sketch.ts'
import { elementsOf, valueOfDump } from './requests.ts'

export type Difference = 'missing' | 'extra' | 'type' | 'expiry' | 'value'

/**
 * What a client can see, but a replica of Redis may have too. A replica computes scores itself, and the last digits of
 * a distance or a sum depend on the platform. It also repeats a SORT, which leaves elements of equal weight in the order
 * of its own hash table. And Redis does not replicate a BITFIELD whose writes all fail, although that creates or pads the
 * string with zeros.
 */
export type Deviation = 'rounding' | 'order' | 'padding'

export const isDeviation = (found: Difference | Deviation): found is Deviation =>
  found === 'rounding' || found === 'order' || found === 'padding'

/** The replies for one key: its type, its expiry time, and its payload or length. */
export type Row = readonly ReplyValue[]

type Value =
  | { readonly form: 'bytes'; readonly bytes: Buffer }
  | { readonly form: 'scores'; readonly scores: ReadonlyMap<string, number> }
  /** Texts that are equal for equal values. */
  | { readonly form: 'texts'; readonly texts: readonly string[] }

interface Content {
  readonly type: string
  readonly expiry: number
  readonly value: Value
}

interface Reading {
  /** The clock of the source. */
  readonly nowMs: number
  readonly isDocument: boolean
}

/** `hasSorted` says whether the source has run SORT. Nothing else explains another order of a list. */
export function differenceOf(
  sourceRow: Row,
  targetRow: Row,
  nowMs: number,
  hasSorted = false
): Difference | Deviation | undefined {
  const reading = { nowMs, isDocument: String(sourceRow[0]) === jsonTypeName }
  const source = contentOf(sourceRow, reading)
  const target = contentOf(targetRow, reading)
  if (source === undefined) return target && 'extra'
  if (target === undefined) return source.value.form === 'bytes' && isZeros(source.value.bytes) ? 'padding' : 'missing'
  if (source.type !== target.type) return 'type'
  if (source.expiry !== target.expiry) return 'expiry'
  const found = differenceOfValues(source.value, target.value)
  if (found === undefined || source.type !== 'list' || !hasSorted) return found
  return differenceOfValues(inOrder(source.value), inOrder(target.value)) ?? 'order'
}

const inOrder = (value: Value): Value => (value.form === 'texts' ? textsOf(value.texts.toSorted()) : value)

/** Undefined if the key is missing. So is one that has expired, because the source may not have sent its deletion yet. */
function contentOf([type, time, read]: Row, reading: Reading): Content | undefined {
  const expiry = Number(time)
  if (expiry !== -1 && expiry <= reading.nowMs) return undefined
  const value = Buffer.isBuffer(read) ? meaningOf(valueOfDump(read), reading) : textsOf([String(read)])
  return value && { type: String(type).replace(jsonTypeName, 'string'), expiry, value }
}

const textsOf = (texts: readonly string[]): Value => ({ form: 'texts', texts })

/** Undefined for a hash whose fields have all expired. */
function meaningOf(value: Buffer | RdbCollection, { nowMs, isDocument }: Reading): Value | undefined {
  if (Buffer.isBuffer(value)) return isDocument ? textsOf([documentTextOf(value)]) : { form: 'bytes', bytes: value }
  if (value.type === 'sortedSet') {
    const scores = new Map<string, number>()
    for (const { member, score } of elementsOf(value) as Iterable<Scored>) scores.set(member.toString('latin1'), score)
    return { form: 'scores', scores }
  }
  const texts: string[] = []
  for (const element of elementsOf(value)) {
    // Redis does not replicate each consumer that has no pending entries.
    if ('kind' in element && element.kind === 'consumer') continue
    const expiresAt = 'expiresAt' in element && element.expiresAt !== undefined ? element.expiresAt : Infinity
    const items = itemsOf('kind' in element ? replicatedPart(element) : element) as readonly Buffer[]
    if (expiresAt > nowMs) texts.push(`${items.map(textOf).join('')}${expiresAt}`)
  }
  if (texts.length === 0 && value.type === 'hash') return undefined
  return textsOf(value.type === 'list' ? texts : texts.sort())
}

const textOf = (item: Buffer): string => `${item.length}:${item.toString('latin1')}`

/** Removes the statistics of consumer groups from an element, because even the replicas of Redis differ in them. */
function replicatedPart(element: StreamElement): StreamElement {
  if (element.kind === 'group') return { ...element, entriesRead: undefined }
  return element.kind === 'pending' ? { ...element, deliveredAt: 0, deliveries: 0n } : element
}

/**
 * RedisJSON reorders members when it removes one, rewrites numbers, and may print an array of floats with the digits of
 * 32 bits. So none of that counts.
 */
function documentTextOf(json: Buffer): string {
  const rounded = (_: string, value: unknown): unknown => {
    if (typeof value !== 'number' || Number.isSafeInteger(value)) return value
    const float = Math.fround(value)
    return Number.isFinite(float) && float !== 0 ? float : value
  }
  try {
    return String(stringify(JSON.parse(String(json), rounded)))
  } catch (error) {
    if (error instanceof SyntaxError) return 'no JSON'
    throw error
  }
}

function differenceOfValues(source: Value, target: Value): 'value' | Deviation | undefined {
  if (source.form === 'bytes' && target.form === 'bytes') return differenceOfStrings(source.bytes, target.bytes)
  if (source.form === 'scores' && target.form === 'scores') return differenceOfScores(source.scores, target.scores)
  if (source.form !== 'texts' || target.form !== 'texts' || source.texts.length !== target.texts.length) return 'value'
  return source.texts.every((text, at) => text === target.texts[at]) ? undefined : 'value'
}

function differenceOfStrings(source: Buffer, target: Buffer): 'value' | 'padding' | undefined {
  if (source.equals(target)) return undefined
  // The encoding of a HyperLogLog depends on hll-sparse-max-bytes, and its cached count on where it was read.
  const registers = registersOf(source)
  const others = registersOf(target)
  if (registers !== undefined && others !== undefined)
    return Buffer.compare(registers, others) === 0 ? undefined : 'value'
  const isPadded = source.subarray(0, target.length).equals(target) && isZeros(source.subarray(target.length))
  return isPadded ? 'padding' : 'value'
}

const isZeros = (bytes: Buffer): boolean => bytes.length > 0 && bytes.every((byte) => byte === 0)

/** The relative error up to which two scores count as the results of the same computation. */
const roundingMax = 2 ** -48

function differenceOfScores(
  source: ReadonlyMap<string, number>,
  target: ReadonlyMap<string, number>
): 'value' | 'rounding' | undefined {
  if (source.size !== target.size) return 'value'
  let found: 'rounding' | undefined
  for (const [member, score] of source) {
    const other = target.get(member) ?? Number.NaN
    if (score === other) continue
    // Integers are exact, and may be times or positions.
    const areIntegers = Number.isSafeInteger(score) && Number.isSafeInteger(other)
    if (areIntegers || !(Math.abs(score / other - 1) <= roundingMax)) return 'value'
    found = 'rounding'
  }
  return found
}
