// Reads one page of the value of a `key`, from the cursor `from` on. A string has `bytes`. A collection has `rows`:
//
//   hash     name, value, expiresAt    list   index, value          set   name          zset   index, name, score
//   stream   id, fields           with `part`: its groups, or the consumers or pending entries of a `group`
//
// `find` is a pattern for names, or for the values of a list; in a stream it is the id at which to begin. `reverse` turns
// the order of lists, sorted sets and streams. Like a listing, a call does bounded work and returns `next` if there is more.

import type { Steps } from '../../../../lib/internal/base.ts'
import {
  type AnyCollection,
  Bitmap,
  collectionOf,
  fetched,
  fieldOf,
  type HashField,
  type Scanned,
  type Scored,
  type Sequence,
  StoredHash,
  StoredSet,
  StoredSortedSet,
  StoredStream
} from '../../../../lib/internal/collections.ts'
import { beginningOf, scoreText } from '../../../base/protocol/printable.ts'
import { canAccessKey, NotGranted } from '../../../core/auth/access.ts'
import { conversionOf } from '../../../core/store/true-times.ts'
import { HttpError } from '../../answer.ts'
import { bytesIn, countIn, type Fields } from '../request.ts'
import { checkMayRun } from './key-spaces.ts'
import { keyTypeOf, patternOf, type Reading, type Summary, summaryOf } from './reading.ts'
import { cellBytesMax, Rows, type RowsPage } from './rows.ts'
import { streamRows } from './stream.ts'

interface StringPage {
  readonly bytes: string
  readonly offset: number
  readonly length: number
  readonly next: string | undefined
}

export type Value = Summary & (StringPage | RowsPage) & { readonly nowMs: number }

const readCommands = { string: 'GET', hash: 'HSCAN', list: 'LRANGE', set: 'SSCAN', zset: 'ZRANGE', stream: 'XRANGE' }

export function* readValue({ source, space, store, rights }: Reading, fields: Fields): Steps<Value> {
  const key = bytesIn(fields, 'key')
  if (!canAccessKey(rights.access, key)) throw new NotGranted()
  const entry = yield* fetched(store, () => source.get(space, key, true))
  if (entry === undefined) throw new HttpError(404, 'The key was deleted or has expired.')
  checkMayRun(rights, readCommands[keyTypeOf(entry)])
  const collection = yield* fetched(store, () => collectionOf(store, key, entry))
  const page =
    collection === undefined
      ? yield* stringPage(new Bitmap(store, key, entry), countIn(fields, 'from'))
      : yield* rowsOf(collection, fields, rights)
  return { ...(yield* summaryOf({ store, rights }, key, entry)), ...page, nowMs: source.nowMs }
}

/** Of a paged string, it reads only the bytes that are shown. */
function* stringPage(string: Bitmap, from: number): Steps<StringPage> {
  const { length } = string
  const offset = Math.min(from, length)
  // The byte after the page tells whether that ends within a character.
  const window = Buffer.alloc(Math.min(cellBytesMax + 1, length - offset))
  yield* string.copyInto(window, offset)
  const bytes = beginningOf(window, cellBytesMax)
  const end = offset + bytes.length
  return { bytes: bytes.toString('base64'), offset, length, next: end < length ? String(end) : undefined }
}

function* rowsOf(collection: AnyCollection, fields: Fields, rights: Reading['rights']): Steps<RowsPage> {
  if (collection instanceof StoredStream) return yield* streamRows(collection, fields, rights)
  const { store } = collection
  const pattern = bytesIn(fields, 'find')
  const glob = patternOf(pattern)
  const rows = new Rows(store, glob)
  const from = countIn(fields, 'from')
  const isReverse = fields['reverse'] === 'true'
  // A name without wildcards is looked up.
  const exact = glob !== undefined && !/[*?[]/.test(pattern.toString('latin1').replace(/\\./gs, '')) && glob.prefix
  if (collection instanceof StoredHash) {
    const showsTimes = rights.mayRun('HPEXPIRETIME')
    const conversion = yield* conversionOf(collection)
    const add = (field: HashField) => {
      const { 0: name, 1: value, expiresAt } = conversion?.convert(field) ?? field
      const time = showsTimes && expiresAt !== undefined && { expiresAt }
      return rows.matches(name) && rows.add({ name: rows.cell(name), value: rows.cell(value), ...time })
    }
    if (!exact) return yield* scanned(collection.withExpiries(), from, rows, add)
    const value = yield* fetched(store, () => collection.get(exact))
    if (value !== undefined) add(fieldOf(exact, value, yield* fetched(store, () => collection.expiryOf(exact))))
  } else if (collection instanceof StoredSet) {
    const add = (name: Buffer) => rows.matches(name) && rows.add({ name: rows.cell(name) })
    if (!exact) return yield* scanned(collection, from, rows, add)
    if (yield* fetched(store, () => collection.has(exact))) add(exact)
  } else if (collection instanceof StoredSortedSet) {
    const add = ({ member, score }: Scored, index: number) =>
      rows.matches(member) && rows.add({ index, name: rows.cell(member), score: scoreText(score) })
    if (!exact) return yield* ranked(collection, from, isReverse, rows, add)
    const [score, rank] = yield* fetched(store, () => [collection.scoreOf(exact), collection.rankOf(exact)])
    if (score !== undefined && rank !== undefined) add({ member: exact, score }, rank)
  } else {
    const add = (value: Buffer, index: number) => rows.matches(value) && rows.add({ index, value: rows.cell(value) })
    return yield* ranked(collection, from, isReverse, rows, add)
  }
  return rows.page(undefined)
}

const scannedAtOnce = 25

function* scanned<Element>(
  table: { readonly store: Reading['store']; scan(cursor: number, count: number): Scanned<Element> },
  from: number,
  rows: Rows,
  add: (element: Element) => unknown
): Steps<RowsPage> {
  const { store } = table
  let cursor = from
  do {
    const count = rows.isFiltered ? 4 * scannedAtOnce : scannedAtOnce
    const scan = yield* fetched(store, () => table.scan(cursor, count))
    for (const element of scan.elements) add(element)
    cursor = scan.cursor
    rows.spend(20)
    if (store.isSliceOver) yield
  } while (cursor !== 0 && !rows.isDone)
  return rows.page(cursor === 0 ? undefined : cursor)
}

/** The cursor counts the elements from the end at which the reading begins. */
function* ranked<Element>(
  sequence: Sequence<Element>,
  from: number,
  isReverse: boolean,
  rows: Rows,
  add: (element: Element, rank: number) => unknown
): Steps<RowsPage> {
  const { size } = sequence
  let at = Math.min(from, size)
  const reader = sequence.reader(isReverse ? { start: 0, end: size - at } : { start: at, end: size }, isReverse)
  yield* rows.fill(reader, (element) => add(element, isReverse ? size - ++at : at++))
  return rows.page(at < size ? at : undefined)
}
