// The calls `keys` and `entry`, with which programs read pages of keys and the beginning of a value as text. The page
// uses those of data/calls.ts.

import { isUtf8 } from 'node:buffer'
import { keyAfter, type Steps } from '../../../lib/internal/base.ts'
import { beginningOf } from '../../base/protocol/printable.ts'
import { nounOf } from '../../base/protocol/type-names.ts'
import { listKeys } from './data/listing.ts'
import type { Reading, Summary } from './data/reading.ts'
import { readValue } from './data/value.ts'
import { bytesIn, type Fields } from './request.ts'

const keysMax = 50
const shownKeyBytes = 256
const shownValueBytes = 16 * 2 ** 10

/** The first bytes as text. If they are not UTF-8, all but printable ASCII are escaped. */
export function excerpt(bytes: Buffer, bytesMax: number): string {
  const head = beginningOf(bytes, bytesMax)
  const escaped = (character: string): string => `\\x${character.charCodeAt(0).toString(16).padStart(2, '0')}`
  const text = isUtf8(head)
    ? head.toString().replace(/(?![\n\t])\p{Cc}/gu, escaped)
    : head.toString('latin1').replace(/[^ -~]/g, escaped)
  return head.length < bytes.length ? `${text}…` : text
}

const collectionOf = ({ type, size }: Summary): object => (type === 'string' ? {} : { type: nounOf(type), size })

/** The keys that begin with the text `prefix` and follow the key `after`. */
export function* keysOf(reading: Reading, fields: Fields): Steps<object> {
  const prefix = Buffer.from(fields['prefix'] ?? '').toString('base64')
  let from = fields['after'] === undefined ? '' : keyAfter(bytesIn(fields, 'after')).toString('base64')
  for (;;) {
    const { items, next } = yield* listKeys(reading, { prefix, from })
    const keys = items
      .filter((item) => 'key' in item)
      .slice(0, keysMax)
      .map((item) => ({
        id: item.key,
        text: excerpt(Buffer.from(item.key, 'base64'), shownKeyBytes),
        ...collectionOf(item)
      }))
    if (next === undefined || keys.length > 0) return { keys, isFull: keys.length === keysMax || next !== undefined }
    from = next
  }
}

export function* entryOf(reading: Reading, { id }: Fields): Steps<object> {
  const value = yield* readValue(reading, { key: id })
  const { expiresAt } = value
  if (!('bytes' in value)) return { ...collectionOf(value), expiresAt }
  return { text: excerpt(Buffer.from(value.bytes, 'base64'), shownValueBytes), bytes: value.length, expiresAt }
}
