// Connects an open database with its archive.

import { Admission } from '../backup/archive/writer/admission.ts'
import { Archiver } from '../backup/archive/writer/archiver.ts'
import { LocalLog } from '../backup/archive/writer/local-log.ts'
import { openBucket } from '../backup/buckets/bucket.ts'
import { Keyring } from '../backup/copies/keyring.ts'
import { type Emit, warnIfUnheard } from '../base/events.ts'
import { accessOf } from '../disk/access.ts'
import type { ArchiveSettings } from '../options/archive.ts'
import type { Environment } from '../options/options.ts'
import type { Components } from './components.ts'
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
  const bucketAt = (url: string) =>
    openBucket(url, { ...settings, isBackground: true, source: accessOf(components.directory) }, environmentOf)
  const local = new LocalLog(components)
  const source = { ...copySourceOf(components), clock: local.dates.now }
  components.time.onRecord = local.dates.noteRecord
  const keyring = new Keyring({ storageKey: components.settings.encryptionKey })
  const { closeDeadline, activation } = components
  const admission = new Admission(components)
  const context = { settings, bucketAt, local, admission, source, keyring, closeDeadline, activation, emit }
  components.archiver = new Archiver(context)
  components.log.onFlush = components.archiver.noteFlush
}
