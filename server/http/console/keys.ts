// The key browser of the console: pages of keys, and the beginning of one value. The page names keys in base64.

import { isUtf8 } from 'node:buffer'
import { isEmpty, keyAfter } from '../../../lib/base/source.ts'
import { sizeOf, typeNames, typeOf } from '../../../lib/collections/head.ts'
import type { Access } from '../../auth/access.ts'
import { canAccessKey, grantedRanges, NotGranted } from '../../auth/access.ts'
import { databaseIndexes, type Entry, type Store } from '../../store/store.ts'
import { Refusal } from '../answer.ts'
import type { Fields } from './request.ts'

const pageLimits = { entriesMax: 50, bytesMax: 256 * 2 ** 10 }
const shownKeyBytes = 256
const shownValueBytes = 16 * 2 ** 10

/** The first bytes as text. If they are not UTF-8, all but printable ASCII are escaped. */
export function excerpt(bytes: Buffer, bytesMax: number): string {
  let end = Math.min(bytes.length, bytesMax)
  // The cut must not split a character.
  while (end > bytesMax - 3 && ((bytes[end] ?? 0) & 0xc0) === 0x80) end--
  const head = bytes.subarray(0, end)
  const escaped = (character: string): string => `\\x${character.charCodeAt(0).toString(16).padStart(2, '0')}`
  const text = isUtf8(head)
    ? head.toString().replace(/(?![\n\t])\p{Cc}/gu, escaped)
    : head.toString('latin1').replace(/[^ -~]/g, escaped)
  return end < bytes.length ? `${text}…` : text
}

function databaseOf({ database = '0' }: Fields): number {
  if (databaseIndexes.includes(Number(database))) return Number(database)
  throw new Refusal(400, `The database must be a number from 0 to ${databaseIndexes.at(-1)}.`)
}

/** The keys that begin with `prefix` and follow the key `after`. */
export async function keysOf(store: Store, access: Access, fields: Fields): Promise<object> {
  const prefix = Buffer.from(fields['prefix'] ?? '')
  const { after } = fields
  const gte = after === undefined ? prefix : keyAfter(Buffer.from(after, 'base64'))
  const found: Buffer[] = []
  const collections = new Map<Buffer, object>()
  const pinned = store.pin(databaseOf(fields))
  try {
    for (const granted of grantedRanges(access)) {
      const from = granted.gte !== undefined && Buffer.compare(granted.gte, gte) > 0 ? granted.gte : gte
      const range = { ...granted, gte: from, values: false, collections: true }
      const page = isEmpty(range) || isFull(found) ? [] : await pinned.page(range, pageLimits)
      for (const { 0: key, isTyped } of page) {
        found.push(key)
        const [head] = (isTyped && (await pinned.getEntries?.([key]))) || []
        if (head?.isTyped === true) collections.set(key, summaryOf(head))
      }
    }
  } finally {
    await pinned.close()
  }
  const keys = found.slice(0, pageLimits.entriesMax).filter((key) => key.subarray(0, prefix.length).equals(prefix))
  return {
    keys: keys.map((key) => ({
      id: key.toString('base64'),
      text: excerpt(key, shownKeyBytes),
      ...collections.get(key)
    })),
    isFull: isFull(keys)
  }
}

const summaryOf = (head: Entry): object => ({ type: typeNames[typeOf(head)], size: sizeOf(head.value) })

const isFull = (keys: readonly Buffer[]): boolean =>
  keys.length >= pageLimits.entriesMax || keys.reduce((sum, key) => sum + key.length, 0) >= pageLimits.bytesMax

export async function entryOf(store: Store, access: Access, fields: Fields): Promise<object> {
  const key = Buffer.from(fields['id'] ?? '', 'base64')
  if (!canAccessKey(access, key)) throw new NotGranted()
  const [entry] = await store.getEntries([key], databaseOf(fields))
  if (entry === undefined) throw new Refusal(404, 'The key was deleted or has expired.')
  if (entry.isTyped === true) return { ...summaryOf(entry), expiresAt: entry.expiresAt }
  return { text: excerpt(entry.value, shownValueBytes), bytes: entry.value.length, expiresAt: entry.expiresAt }
}
