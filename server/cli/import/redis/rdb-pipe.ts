// An RDB file from stdin or a pipe. It is copied to a temporary file, because an import reads it twice.
import { join } from 'node:path'
import type { Input } from '../input.ts'
import { Download, downloadDirectory } from './download.ts'
import { openRdb, type RdbOptions } from './rdb-file.ts'

export async function openRdbPipe(pipe: AsyncIterable<Buffer>, options: RdbOptions): Promise<Input> {
  const directory = downloadDirectory()
  try {
    const path = join(directory.path, 'dump.rdb')
    await copy(pipe, path)
    const file = await openRdb(path, options)
    return { ...file, close: () => file.close().finally(directory.remove) }
  } catch (error) {
    directory.remove()
    throw error
  }
}

async function copy(pipe: AsyncIterable<Buffer>, path: string): Promise<void> {
  using file = new Download(path)
  for await (const chunk of pipe) file.append(chunk)
}
