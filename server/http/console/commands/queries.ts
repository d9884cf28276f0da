// The calls `indexes` and `query`. They send the commands of a client, so they have the user's rights and reach all shards.

import type { ReplyValue } from '../../../base/protocol/resp-replies.ts'
import type { RequestArgument } from '../../../base/protocol/resp-requests.ts'
import { HttpError } from '../../answer.ts'
import { excerpt } from '../keys.ts'
import type { Fields } from '../request.ts'
import { type Ask, throwError } from './conversation.ts'
import { queryIn } from './query-text.ts'

type Items = readonly ReplyValue[]

const pageEntries = 20
const entriesMax = 500
const shownBytes = 200

async function replyTo(ask: Ask, ...request: RequestArgument[]): Promise<ReplyValue> {
  const replies = await ask([request])
  throwError(replies)
  if (replies[0] !== undefined) return replies[0]
  throw new HttpError(503, 'The server gave no reply in time. Use the command line for a long query.')
}

const pairsOf = (items: Items): [name: Buffer, value: ReplyValue][] =>
  items.flatMap((name, i) => (i % 2 === 0 ? [[name as Buffer, items[i + 1] ?? null] as [Buffer, ReplyValue]] : []))

const objectOf = (map: ReplyValue): Record<string, unknown> =>
  Object.fromEntries(
    pairsOf(map as Items).map(([name, value]) => [name, Buffer.isBuffer(value) ? String(value) : value])
  )

/** A string, or the first fields of a hash. FT.SEARCH returns a JSON document as the field `$`. */
function previewOf(value: ReplyValue | undefined): string {
  if (!Array.isArray(value)) return Buffer.isBuffer(value) ? excerpt(value, shownBytes) : ''
  const fields = pairsOf(value.slice(0, 20)).map(([name, one]) => [previewOf(name), previewOf(one)])
  return fields.map(([name, text]) => (name === '$' ? text : `${name}: ${text}`)).join(' · ')
}

/** The keys come from a request of their own, because the rows end early if their values are very long. */
function entriesOf(keys: readonly Buffer[], rows: readonly Items[]): object[] {
  const values = new Map(rows.map(([key, value]) => [(key as Buffer | undefined)?.toString('base64'), value]))
  return keys.map((key) => {
    const id = key.toString('base64')
    return { id, key: previewOf(key), value: previewOf(values.get(id)) }
  })
}

export async function listIndexes(ask: Ask): Promise<object> {
  return { indexes: ((await replyTo(ask, 'VARVE.INDEX', 'LIST')) as Items).map(objectOf) }
}

/** With `schema`, the text is a query of FT.SEARCH in that index. Otherwise it has the clauses of VARVE.QUERY. */
export function runQuery(ask: Ask, { schema, text = '', from }: Fields): Promise<object> {
  return schema === undefined ? queryPage(ask, text, from) : searchPage(ask, schema, text, Number(from ?? 0))
}

async function queryPage(ask: Ask, text: string, from: string | undefined): Promise<object> {
  // The clauses are checked before more are appended, which an incomplete one would take for its arguments.
  const { words, clauses } = queryIn(text)
  const limit = Math.min(clauses.query.limit ?? pageEntries, entriesMax)
  const request = [...words, 'LIMIT', limit, ...(from === undefined ? [] : ['CURSOR', from])]
  const plan = objectOf(await replyTo(ask, 'VARVE.EXPLAIN', ...request))
  const [next, keys] = (await replyTo(ask, 'VARVE.QUERY', ...request, 'KEYS')) as [Buffer | null, Items[]]
  const [, rows = []] = (await replyTo(ask, 'VARVE.QUERY', ...request)) as [unknown, Items[]?]
  return {
    plan: `${plan['reason']}\nDocuments read: ${plan['entries_read']}. Index keys visited: ${plan['keys_visited']}.`,
    entries: entriesOf(
      keys.map(([key]) => key as Buffer),
      rows
    ),
    next: next?.toString()
  }
}

async function searchPage(ask: Ask, schema: string, text: string, offset: number): Promise<object> {
  const request = [schema, text, 'LIMIT', offset, pageEntries, 'DIALECT', 2]
  const plan = String(await replyTo(ask, 'FT.EXPLAIN', ...request))
  const [total, ...keys] = (await replyTo(ask, 'FT.SEARCH', ...request, 'NOCONTENT')) as [number, ...Buffer[]]
  const rows = pairsOf(((await replyTo(ask, 'FT.SEARCH', ...request)) as Items).slice(1))
  const end = offset + pageEntries
  return { plan, total, entries: entriesOf(keys, rows), next: end < total ? String(end) : undefined }
}
