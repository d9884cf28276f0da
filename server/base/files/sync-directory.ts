// Makes the names of the files in a directory durable.
import { open } from 'node:fs/promises'

const isWindows = process.platform === 'win32'

export async function syncDirectory(path: string): Promise<void> {
  // Windows can sync only handles opened for writing, and some of its file systems cannot sync directories at all, so
  // errors are ignored there.
  const directory = await open(path, isWindows ? 'r+' : 'r')
  try {
    await directory.sync().catch((error: unknown) => {
      if (!isWindows) throw error
    })
  } finally {
    await directory.close()
  }
}
