// Converts the replies of VARVE.INDEX, VARVE.QUERY and VARVE.EXPLAIN, in RESP2 and RESP3.
import { noBytes } from '../../../lib/internal/base.ts'
import type { Duplicate, Explanation, IndexStatus, IndexVerification } from '../../../lib/internal/client.ts'
import { parseIndexKey } from '../../base/protocol/queries.ts'
import type { ReplyValue } from '../../base/protocol/resp-replies.ts'
import { bytesOrNone, listOf, mapOf, numberOf } from '../answers.ts'
import { ClientError } from '../errors.ts'

export interface Found {
  readonly key: Buffer
  /** The value, or the fields of a hash. Undefined with KEYS. */
  readonly value: Buffer | (readonly [field: string, value: Buffer])[] | undefined
  readonly distance?: number | undefined
  /** Only with WITHCURSORS. */
  readonly cursor?: string | undefined
}

export interface FoundPage {
  readonly found: readonly Found[]
  /** Undefined on the last page. */
  readonly cursor: string | undefined
}

const bytesOf = (reply: ReplyValue | undefined): Buffer => bytesOrNone(reply) ?? noBytes
const textOrNull = (reply: ReplyValue | undefined): string | null => bytesOrNone(reply)?.toString() ?? null

export function foundPageOf(reply: ReplyValue, hasDistances: boolean, hasValues = true): FoundPage {
  const [cursor, entries] = listOf(reply)
  const found = listOf(entries).map((entry): Found => {
    const items = listOf(entry)
    let at = 1
    return {
      key: bytesOf(items[0]),
      value: hasValues ? storedOf(items[at++] ?? null) : undefined,
      distance: hasDistances ? Number(String(items[at++]).replace(/inf$/, 'Infinity')) : undefined,
      cursor: items[at]?.toString()
    }
  })
  if (cursor !== null && found.length === 0) throw new ClientError('PROTOCOL', 'The server sent an empty page.')
  return { found, cursor: bytesOrNone(cursor)?.toString() }
}

const storedOf = (reply: ReplyValue): Found['value'] =>
  Buffer.isBuffer(reply) ? reply : [...mapOf(reply)].map(([field, value]) => [field, bytesOf(value)])

export function explanationOf(reply: ReplyValue): Explanation {
  const fields = mapOf(reply)
  return {
    indexes: listOf(fields.get('indexes')).map(String),
    sorts: fields.get('sorts') === 1,
    reason: String(fields.get('reason')),
    entriesRead: numberOf(fields.get('entries_read')),
    keysVisited: numberOf(fields.get('keys_visited')),
    results: numberOf(fields.get('results'))
  }
}

export const statusesOf = (reply: ReplyValue): IndexStatus[] =>
  listOf(reply)
    .map(mapOf)
    .map((fields) => ({
      name: String(fields.get('name')),
      kind: String(fields.get('kind')) as IndexStatus['kind'],
      declaration: textOrNull(fields.get('declaration')),
      state: String(fields.get('state')) as IndexStatus['state'],
      done: numberOf(fields.get('done')),
      total: numberOf(fields.get('total')),
      error: textOrNull(fields.get('error'))
    }))

export function verificationOf<Key>(reply: ReplyValue, keyOf: (bytes: Buffer) => Key): IndexVerification<Key> {
  const fields = mapOf(reply)
  const duplicates = listOf(fields.get('duplicates'))
    .map(listOf)
    .map(([indexKey, ...keys]) => ({
      indexKey: parseIndexKey(String(indexKey)) as Duplicate['indexKey'],
      keys: keys.map((key) => keyOf(bytesOf(key)))
    }))
  return {
    ok: fields.get('ok') === 1,
    entries: numberOf(fields.get('entries')),
    missing: numberOf(fields.get('missing')),
    extra: numberOf(fields.get('extra')),
    ...(fields.has('left_out') && { leftOut: numberOf(fields.get('left_out')) }),
    ...(duplicates.length > 0 && { duplicates })
  }
}
