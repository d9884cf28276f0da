// A whole stream as a sequence of elements, for programs that copy it: its entries, its history, and then each group with its
// consumers and pending entries. After each element, the copy is a valid stream.
//
// In requests and replies, an element is its kind and the values of its form as words. An entry is
// `entry · id · number of fields · { field · value }`.
import type { StreamEntry } from './entries.ts'
import { parseId, type StreamId, textOfId } from './ids.ts'

interface Values {
  readonly id: StreamId
  readonly name: Buffer
  readonly count: bigint
  /** Its word is -1 if it is unknown. */
  readonly countOrUnknown: bigint | undefined
  /** Milliseconds since 1970. */
  readonly time: number
}

export type ValueKind = keyof Values

export const streamForms = {
  history: { lastId: 'id', maxDeletedId: 'id', entriesAdded: 'count' },
  group: { group: 'name', lastId: 'id', entriesRead: 'countOrUnknown' },
  consumer: { group: 'name', consumer: 'name', seenAt: 'time' },
  pending: { group: 'name', consumer: 'name', id: 'id', deliveredAt: 'time', deliveries: 'count' }
} as const

type Forms = typeof streamForms

export type ElementOf<Kind extends keyof Forms> = { readonly kind: Kind } & {
  readonly [Name in keyof Forms[Kind]]: Values[Forms[Kind][Name] & ValueKind]
}

export type StreamElement =
  ({ readonly kind: 'entry' } & StreamEntry) | { [Kind in keyof Forms]: ElementOf<Kind> }[keyof Forms]

const forms: ReadonlyMap<string, readonly (readonly [name: string, ValueKind])[]> = new Map(
  Object.entries(streamForms).map(([kind, form]) => [kind, Object.entries(form)])
)

/** The values of an element other than an entry, in the order of their words. Undefined for an unknown kind. */
export const formOf = (kind: string) => forms.get(kind)

const wordOf = (value: unknown): Buffer => Buffer.from(String(value), 'latin1')

export function wordsOfElement(element: StreamElement): Buffer[] {
  if (element.kind === 'entry')
    return [...['entry', textOfId(element.id), element.fields.length / 2].map(wordOf), ...element.fields]
  const words = (formOf(element.kind) ?? []).map(([name, kind]) => {
    const value = (element as Readonly<Record<string, unknown>>)[name]
    return kind === 'name' ? (value as Buffer) : wordOf(kind === 'id' ? textOfId(value as StreamId) : (value ?? -1))
  })
  return [wordOf(element.kind), ...words]
}

const wordBytesMax = 41
const wordText = (word: Buffer | undefined): string =>
  word === undefined || word.length > wordBytesMax ? '' : word.toString('latin1')

const isCount = (text: string): boolean => /^\d+$/.test(text) && BigInt(text) < 2n ** 64n

/** Null if the word is invalid. */
function valueIn(kind: ValueKind, word: Buffer | undefined): Values[ValueKind] | null {
  if (kind === 'name') return word ?? null
  const text = wordText(word)
  if (kind === 'id') return parseId(text) ?? null
  if (kind === 'time') return /^-?\d+$/.test(text) && Number.isSafeInteger(Number(text)) ? Number(text) : null
  if (kind === 'countOrUnknown' && text === '-1') return undefined
  return isCount(text) ? BigInt(text) : null
}

/** The element that begins at a word and the index after it, or a clause that says what is wrong. */
export function elementAt(words: readonly Buffer[], at: number): readonly [StreamElement, end: number] | string {
  const kind = wordText(words[at]).toLowerCase()
  if (kind === 'entry') {
    const id = parseId(wordText(words[at + 1]))
    const count = wordText(words[at + 2])
    const end = at + 3 + 2 * Number(count)
    if (id === undefined) return 'an entry needs an id such as 5-0'
    if (!/^[1-9]\d*$/.test(count) || end > words.length) return 'an entry needs fields with their values'
    return [{ kind, id, fields: words.slice(at + 3, end) }, end]
  }
  const form = formOf(kind)
  if (form === undefined) return 'the kind of an element must be entry, history, group, consumer or pending'
  const element: Record<string, unknown> = { kind }
  for (const [i, [name, valueKind]] of form.entries()) {
    element[name] = valueIn(valueKind, words[at + 1 + i])
    if (element[name] === null) return `an element of the kind ${kind} needs a valid ${name}`
  }
  return [element as StreamElement, at + 1 + form.length]
}
