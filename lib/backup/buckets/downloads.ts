// Writes a download to a file. The disk works while the next bytes arrive, and no chunk waits for the garbage collector.

import native from '#native'
import { noop } from '../../base/empty.ts'
import type { Disk } from '../../disk/fs.ts'
import { outcome } from '../../disk/jobs.ts'
import { type Chunks, freeChunk } from './chunks.ts'

const writeBytes = 1 << 20
/** Pages that are not synced count against the memory of a container. */
const writesPerSync = 8

/** Creates the file, and resolves when its content is on disk. It frees the chunks. */
export async function saveDownload({ executor, fs }: Disk, path: string, content: Chunks): Promise<void> {
  const file = await outcome(native.openAppend(executor, fs, path, 1))
  const buffer = Buffer.allocUnsafeSlow(writeBytes)
  let length = 0
  let writes = 0
  let writing = Promise.resolve()
  const write = async (syncs: boolean): Promise<void> => {
    await writing
    writing = outcome(native.append(executor, file, buffer.subarray(0, length), syncs))
    writing.catch(noop)
    length = 0
  }
  try {
    for await (const chunk of content) {
      for (let offset = 0; offset < chunk.length; ) {
        const piece = chunk.subarray(offset, offset + writeBytes - length)
        buffer.set(piece, length)
        offset += piece.length
        length += piece.length
        if (length === writeBytes) await write(++writes % writesPerSync === 0)
      }
      freeChunk(chunk)
    }
    await write(true)
    await writing
  } finally {
    await writing.catch(noop)
    native.release(file)
    freeChunk(buffer)
  }
}
