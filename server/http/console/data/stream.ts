// The pages of a stream: its entries, its groups, and the consumers and pending entries of a group. @see value.ts
import type { Steps } from '../../../../lib/internal/base.ts'
import {
  fetched,
  findGroup,
  groupsOf,
  highestId,
  type Listing,
  lagOf,
  lowestId,
  parseId,
  type StoredStream,
  textOfId
} from '../../../../lib/internal/collections.ts'
import { HttpError } from '../../answer.ts'
import { bytesIn, countIn, type Fields } from '../request.ts'
import { checkMayRun, type Rights } from './key-spaces.ts'
import { Rows, type RowsPage } from './rows.ts'

const shownFieldsMax = 100
const partCommands: Readonly<Record<string, string>> = {
  groups: 'XINFO GROUPS',
  consumers: 'XINFO CONSUMERS',
  pending: 'XPENDING'
}

export function* streamRows(stream: StoredStream, fields: Fields, rights: Rights): Steps<RowsPage> {
  const { part } = fields
  const rows = new Rows(stream.store)
  if (part === undefined) return yield* entryRows(stream, fields, rows)
  if (!Object.hasOwn(partCommands, part)) throw new HttpError(400, 'The part must be groups, consumers or pending.')
  checkMayRun(rights, partCommands[part] as string)

  function* listed<Element>(list: () => Listing<Element>, rowOf: (element: Element) => object): Steps<RowsPage> {
    let at = countIn(fields, 'from')
    const listing = yield* fetched(stream.store, list)
    yield* rows.fill(listing.from(at), (element) => {
      rows.add(rowOf(element))
      at++
    })
    return rows.page(at < listing.count ? at : undefined)
  }

  if (part === 'groups')
    return yield* listed(
      () => groupsOf(stream),
      (group) => ({
        consumers: group.consumers().count,
        pending: group.pending().count,
        lag: lagOf(group)?.toString(),
        id: textOfId(group.lastId),
        name: rows.cell(group.name)
      })
    )
  const group = yield* fetched(stream.store, () => findGroup(stream, bytesIn(fields, 'group')))
  if (group === undefined) throw new HttpError(404, 'The stream has no such group.')
  if (part === 'consumers')
    return yield* listed(
      () => group.consumers(),
      (consumer) => ({
        pending: group.pending({ consumer }).count,
        atMs: consumer.seenAt,
        name: rows.cell(consumer.name)
      })
    )
  return yield* listed(
    () => group.pending(),
    (pending) => ({
      name: rows.cell(group.ownerOf(pending)),
      id: textOfId(pending.id),
      atMs: pending.deliveredAt,
      deliveries: pending.deliveries.toString()
    })
  )
}

/** The cursor is an id, because ranks shift when a stream is trimmed. */
function* entryRows(stream: StoredStream, fields: Fields, rows: Rows): Steps<RowsPage> {
  const isReverse = fields['reverse'] === 'true'
  const text = fields['from'] ?? bytesIn(fields, 'find').toString()
  const from = text === '' ? (isReverse ? highestId : lowestId) : parseId(text, isReverse)
  if (from === undefined) throw new HttpError(400, 'An id has the form 1700000000000-0, or is a time in milliseconds.')
  const { start, end } = yield* fetched(stream.store, () =>
    isReverse ? stream.ranksOfIds(lowestId, from) : stream.ranksOfIds(from, highestId)
  )
  let count = 0
  yield* rows.fill(stream.reader({ start, end }, isReverse), ({ id, fields: items }) => {
    const shown = items.slice(0, 2 * shownFieldsMax).map((item) => rows.cell(item))
    rows.add({ id: textOfId(id), fields: shown, fieldCount: items.length / 2 })
    count++
  })
  if (count === end - start) return rows.page(undefined)
  const next = yield* fetched(stream.store, () => stream.idAt(isReverse ? end - 1 - count : start + count))
  return rows.page(textOfId(next))
}
