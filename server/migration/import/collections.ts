// Reads the records of hashes, lists, sets, sorted sets and streams, as an export writes them (`jsonPart`).
import { type AnyElement, elementAt, fieldExpiryMax, fieldOf, formOf } from '../../../lib/internal/collections.ts'
import { type RedisType, redisTypes } from '../../base/protocol/type-names.ts'
import { type Part, scoreOf } from '../../tooling/connection/collections.ts'
import { printable } from '../../tooling/connection/range.ts'
import { badLine } from '../../tooling/terminal/exit.ts'
import { bytesOf, type FileEntry, isFirstPart, isLastPart, type Mapping, type Reading } from './entry.ts'
import type { ExactJson } from './exact-json.ts'
import { expiryOf } from './expiry.ts'

type Fields = Readonly<Record<string, unknown>>

export const collectionFields = ['type', 'size', 'offset', 'elements']

/** Undefined unless the field `type` names a type of collection, in small or capital letters. */
function typeOf({ type }: Fields): RedisType | undefined {
  return typeof type === 'string' ? redisTypes.find((name) => name === type.toLowerCase()) : undefined
}

/** With --key or --value, and with a value, these fields are the user's own. */
export const isCollectionRecord = (fields: Fields, { key, value }: Mapping): boolean =>
  key === undefined &&
  value === undefined &&
  typeOf(fields) !== undefined &&
  Array.isArray(fields['elements']) &&
  !('value' in fields || 'valueBase64' in fields)

/** What a record without a value lacks to be a collection. Undefined if it does not look like one. */
export function collectionFault(fields: Fields): string | undefined {
  const type = typeOf(fields)
  if (type !== undefined) return `a ${type} needs an array "elements"`
  return 'elements' in fields ? `"elements" need a "type" that is one of: ${redisTypes.join(', ')}` : undefined
}

const forms: Readonly<Record<RedisType, string>> = {
  hash: '["field", "value"] or ["field", "value", expiresAt]',
  list: 'a text or {"base64": …}',
  set: 'a text or {"base64": …}',
  zset: '["member", score]',
  stream: 'an object such as {"id": "5-0", "fields": [["field", "value"]]}'
}

/** REQUIRES: `isCollectionRecord`. */
export function partOf(json: ExactJson, fields: Fields, line: number, reading: Reading): Part {
  const type = typeOf(fields) as RedisType
  const given = fields['elements'] as readonly unknown[]
  const refuse = (what: string): never => {
    throw badLine(reading.file, line, what)
  }
  const misshapen = (): never => refuse(`each element of a ${type} must be ${forms[type]}`)
  const itemOf = (item: unknown): Buffer => {
    if (typeof item !== 'object') return Buffer.from(json.textOf(item))
    const text = (item as Fields | null)?.['base64']
    return typeof text === 'string' ? bytesOf(text, 'base64', line, reading) : misshapen()
  }
  const pairOf = (pair: unknown): unknown[] => (Array.isArray(pair) && pair.length === 2 ? pair : misshapen())
  const expiryOfField = (time: unknown): number | undefined => {
    const atMs = time === null ? undefined : expiryOf('time', 'expiresAt', json.textOf(time), reading)
    if (typeof atMs === 'object') return refuse(`in the third item of a field, ${atMs.wrong}`)
    if (atMs !== undefined && atMs > fieldExpiryMax) refuse('a field cannot expire after the year 4199: check the unit')
    return atMs === undefined ? undefined : Math.max(1, atMs)
  }
  const elements = given.map((element): AnyElement => {
    if (type === 'list' || type === 'set') return itemOf(element)
    if (type === 'stream') {
      if (typeof element !== 'object' || element === null || Array.isArray(element)) misshapen()
      const found = elementAt(streamItemsOf(element as Fields, pairOf).map(itemOf), 0)
      return typeof found === 'string' ? refuse(found) : found[0]
    }
    if (type === 'hash' && Array.isArray(element) && element.length === 3)
      return fieldOf(itemOf(element[0]), itemOf(element[1]), expiryOfField(element[2]))
    const [first, second] = pairOf(element)
    if (type === 'hash') return [itemOf(first), itemOf(second)]
    const score = scoreOf(json.textOf(second))
    if (Number.isNaN(score)) refuse('a score must be a number, "inf" or "-inf"')
    return { member: itemOf(first), score }
  })
  if (elements.length === 0 && (type !== 'stream' || 'size' in fields))
    refuse('a collection needs at least one element')
  const numberAt = (name: string, otherwise: number): number =>
    fields[name] === undefined ? otherwise : Number(/^\d{1,10}$/.exec(json.textOf(fields[name]))?.[0])
  const offset = numberAt('offset', 0)
  const size = numberAt('size', elements.length)
  if (!(offset + elements.length <= size)) refuse('"offset" and "size" do not fit the number of elements')
  return { type, elements, offset, size }
}

/** The values of an element in the order of its words. They end before one that is missing. */
function streamItemsOf(element: Fields, pairOf: (pair: unknown) => unknown[]): unknown[] {
  const { kind = 'entry', id = '', fields } = element
  if (kind === 'entry') return Array.isArray(fields) ? [kind, id, fields.length, ...fields.flatMap(pairOf)] : [kind, id]
  const form = (typeof kind === 'string' && formOf(kind)) || []
  const values = form.map(([name, type]) => element[name] ?? (type === 'countOrUnknown' ? -1 : undefined))
  return [kind, ...(values.includes(undefined) ? values.slice(0, values.indexOf(undefined)) : values)]
}

/** Checks that the parts of each collection follow each other, so that none is imported incomplete unnoticed. */
export class PartOrder {
  readonly #file: string
  /** The last part, if its collection goes on. */
  #open: { readonly entry: FileEntry; readonly part: Part } | undefined

  constructor(file: string) {
    this.#file = file
  }

  check(entry: FileEntry): void {
    const { key, line, part } = entry
    if (this.#open !== undefined) {
      const { type, size, offset, elements } = this.#open.part
      const isNext = part?.type === type && part.size === size && part.offset === offset + elements.length
      if (!isNext || !Buffer.from(key).equals(Buffer.from(this.#open.entry.key))) this.end()
    } else if (!isFirstPart(entry)) {
      throw badLine(
        this.#file,
        line,
        `the first elements of ${printable(Buffer.from(key))} are missing before this line`
      )
    }
    this.#open = part === undefined || isLastPart(entry) ? undefined : { entry, part }
  }

  end(): void {
    if (this.#open === undefined) return
    const { entry, part } = this.#open
    const count = `${part.offset + part.elements.length} of its ${part.size} elements`
    throw badLine(this.#file, entry.line, `${printable(Buffer.from(entry.key))} is incomplete: it ends after ${count}`)
  }
}
