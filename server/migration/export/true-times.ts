// Gives the entries of an export their true expiry times while an import is open, which has shifted the stored ones.
// A converted time is never in the range of shifted ones, so it does no harm that a shard has converted its own.
import type { HashField } from '../../../lib/internal/collections.ts'
import { releasedTime } from '../../core/store/import-record.ts'
import { shiftedFields } from '../../core/store/true-times.ts'
import type { StoredCollection } from '../../tooling/connection/collections.ts'
import type { PageEntry } from '../../tooling/connection/range.ts'
import type { Pages } from './sources.ts'

export const withTrueTimes = (pages: Pages): Pages =>
  async function* (range) {
    for await (const page of pages(range)) yield page.map(trueEntry)
  }

function trueEntry(entry: PageEntry): PageEntry {
  const { expiresAt, collection } = entry
  return {
    ...entry,
    expiresAt: expiresAt && releasedTime(expiresAt, 'key'),
    ...(collection?.earliestExpiry !== undefined && { collection: trueHash(collection) })
  }
}

const trueHash = (hash: StoredCollection): StoredCollection => ({
  ...hash,
  earliestExpiry: shiftedFields.earliestMs,
  async *portions() {
    for await (const fields of hash.portions()) yield (fields as readonly HashField[]).map(shiftedFields.convert)
  }
})
