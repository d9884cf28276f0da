// Measures the free space of a disk with the engine's function. That of Node.js lacks the size of a block.
import native from '#native'
import { Disk } from '../../../lib/internal/tools.ts'

let files: native.FileSystem | undefined

const realFiles = (): native.FileSystem => (files ??= native.posixFileSystem())

/** Resolves with undefined if the file system does not tell, as ramfs and many of FUSE do not. */
export async function diskSpaceAt(directory: string): Promise<native.DiskSpace | undefined> {
  const executor = native.threadExecutor(1, 1)
  try {
    return await new Disk(realFiles(), executor).space(directory)
  } catch {
    return undefined
  } finally {
    native.release(executor)
  }
}

/**
 * Returns Infinity if the file system does not tell. The call is synchronous, because local file systems answer from
 * memory.
 */
export function freeBytesAt(directory: string): number {
  try {
    return native.diskSpaceNow(realFiles(), directory).freeBytes
  } catch {
    return Number.POSITIVE_INFINITY
  }
}
