// Compares an index with the entries of its space, in both directions and at one snapshot.

import { bytesOf } from '../../base/key-text.ts'
import { decodeBytes, type Encoding } from '../../bytes/codec.ts'
import { valueEncodingOf } from '../../bytes/encodings.ts'
import { decodeOrdered } from '../../bytes/ordered.ts'
import type { Snapshot } from '../../engine/read/snapshot.ts'
import { everything } from '../model/spans.ts'
import { storedKeyOf } from '../model/target.ts'
import type { IndexVerification } from '../model/types.ts'
import { findDuplicates } from '../write/duplicates.ts'
import type { LiveIndex } from './live-index.ts'

const asBuffer = valueEncodingOf('buffer')

export async function verifyIndex(
  live: LiveIndex,
  snapshot: Snapshot,
  keyEncoding: Encoding
): Promise<IndexVerification> {
  const { store, definition, isOrphanFree } = live
  let [entries, missing, extra] = [0, 0, 0]
  for await (const page of store.pages({ space: live.space.id, span: everything, values: false, snapshot })) {
    entries += page.length
    for (const [primary] of page) {
      const value = (await store.get(live.spaceReader, primary, asBuffer, snapshot)) as Buffer
      for (const term of definition.storedTermsOf(primary, { value })) {
        const stored = await store.get(live.indexReader, storedKeyOf(live, term, primary), asBuffer, snapshot)
        if ((stored as Buffer | undefined)?.equals(bytesOf(primary))) extra--
        else missing++
      }
    }
  }
  for await (const page of store.pages({ space: live.record.id, span: everything, values: false, snapshot }))
    extra += page.length
  // Until the orphan GC has ended, extra index entries are expected, and reads skip them.
  const result = { ok: missing === 0 && (extra === 0 || !isOrphanFree), entries, missing, extra }
  const found = live.record.duplicates === 'found' ? [...(await findDuplicates(live, snapshot))] : []
  const duplicates = found.map(([term, primaries]) => ({
    indexKey: decodeOrdered(bytesOf(term)),
    keys: primaries.map((primary) => decodeBytes(keyEncoding, bytesOf(primary)))
  }))
  return duplicates.length === 0 ? result : { ...result, ok: false, duplicates }
}
