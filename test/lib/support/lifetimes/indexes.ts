// The secondary index of the variant `index`.
import type { Space } from '../../../../lib/database/space.ts'
import type { Model } from './data-set.ts'
import { tagOf, type Value } from './keys.ts'

/** The database stores an index by field, so later runs maintain it without a declaration. */
export async function createIndex(space: Space<string, Value>): Promise<void> {
  await space.index('tag', 'tag').ready
}

export async function compareIndex(space: Space<string, Value>, model: Model): Promise<string[]> {
  const expected = [...model].map(([key, serial]) => `${tagOf(serial)} ${key}`).sort()
  const found = await space.index('tag').iterator().all()
  const isEqual = found.map(([key, { tag }]) => `${tag} ${key}`).join() === expected.join()
  return isEqual ? [] : [`the index differs, with ${found.length} entries for ${expected.length}`]
}
