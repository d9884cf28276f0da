// The *mark* of an archive: a digest that `close` stores in the manifest if the archive has a base backup and the whole
// log. While it matches, the next `open` has nothing to upload, and so need not look at the bucket.
//
// A write, a new lineage, another key and another bucket each change the digest, so nothing has to remove a mark. It
// permits no write: the first one still waits for a look at the archive (admission.ts).

import { createHash } from 'node:crypto'
import type { DataKey } from '../../../disk/data-key.ts'
import type { ArchiveSettings } from '../../../options/archive.ts'
import { parseLocation } from '../../../options/bucket.ts'
import { choiceOfStore } from '../../buckets/aws/settings.ts'
import type { LocalLog } from './local-log.ts'

/** Replaces the mark of an archive that is found to be incomplete. */
export const noMark = ''

export function markOf(settings: ArchiveSettings, { version, end }: LocalLog, key: DataKey | undefined): string {
  const store = parseLocation(settings.url).kind === 'file' ? [] : choiceOfStore(settings)
  const parts = [settings.url, store, key?.wrapped, version.lineage?.line, end.index, end.sequence]
  return createHash('sha256').update(JSON.stringify(parts)).digest('base64url').slice(0, 16)
}
