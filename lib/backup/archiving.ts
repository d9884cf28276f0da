// Connects an open database with its archive.

import { type Emit, warnIfUnheard } from '../base/events.ts'
import type { Components } from '../components/components.ts'
import type { ArchiveSettings } from '../options/archive.ts'
import type { Environment } from '../options/options.ts'
import { Archiver } from './archive/archiver.ts'
import { LocalLog } from './archive/local-log.ts'
import { openBucket } from './buckets/bucket.ts'
import { copySourceOf } from './copying.ts'

export function startArchiver(
  components: Components,
  settings: ArchiveSettings,
  environmentOf: () => Environment
): void {
  const emit: Emit = (event, detail) => {
    warnIfUnheard(components, event, detail)
    // A listener that throws must not end the uploads.
    queueMicrotask(() => components.emit(event, detail))
  }
  const bucketAt = (url: string) => openBucket(url, settings, environmentOf)
  const source = { ...copySourceOf(components), clock: components.time.local }
  components.archiver = new Archiver({ settings, bucketAt, local: new LocalLog(components), source, emit })
  components.log.onFlush = components.archiver.noteFlush
}
