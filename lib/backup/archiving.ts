// Connects an open database with its archive.

import { type Emit, warnIfUnheard } from '../base/events.ts'
import type { Parts } from '../components/components.ts'
import type { ArchiveSettings } from '../options/archive.ts'
import type { Environment } from '../options/options.ts'
import { Archiver } from './archive/archiver.ts'
import { LocalLog } from './archive/local-log.ts'
import { openBucket } from './buckets/bucket.ts'
import { copySourceOf } from './copying.ts'

export function startArchiver(parts: Parts, settings: ArchiveSettings, environmentOf: () => Environment): void {
  const emit: Emit = (event, detail) => {
    warnIfUnheard(parts, event, detail)
    // A listener that throws must not end the uploads.
    queueMicrotask(() => parts.emit(event, detail))
  }
  const bucketAt = (url: string) => openBucket(url, settings, environmentOf)
  const source = { ...copySourceOf(parts), clock: parts.time.local }
  parts.archiver = new Archiver({ settings, bucketAt, local: new LocalLog(parts), source, emit })
  parts.log.onFlush = parts.archiver.noteFlush
}
