// Writes a download to a file. The disk works while the next bytes arrive, and no chunk waits for the garbage collector.

import native from '#native'
import { noop } from '../../base/empty.ts'
import type { Disk } from '../../disk/fs.ts'
import { outcome } from '../../disk/jobs.ts'
import { type Chunks, inBufferedParts } from './chunks.ts'

const writeBytes = 1 << 20
/** Pages that are not synced count against the memory of a container. */
const writesPerSync = 8

/** Creates the file, and resolves when its content is on disk. It frees the chunks. */
export async function saveDownload({ executor, fs }: Disk, path: string, content: Chunks): Promise<void> {
  const file = await outcome(native.openAppend(executor, fs, path, 1))
  let writes = 0
  let writing = Promise.resolve()
  try {
    for await (const { chunks, isLast } of inBufferedParts(content, writeBytes)) {
      await writing
      const syncs = isLast || ++writes % writesPerSync === 0
      writing = outcome(native.append(executor, file, chunks[0] as Uint8Array, syncs))
      writing.catch(noop)
    }
    await writing
  } finally {
    await writing.catch(noop)
    native.release(file)
  }
}
