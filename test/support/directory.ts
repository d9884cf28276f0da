// Temporary directories of tests.
import { existsSync, mkdtempSync, realpathSync, rmSync, statfsSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { atEndOfFile } from './cleanup.ts'
import { isWindows } from './skip.ts'

export interface TemporaryDirectory extends Disposable {
  readonly path: string
}

/** Without the symbolic link of macOS and the short names of Windows, so that each path has only one spelling. */
const systemDirectory = realpathSync.native(tmpdir())

function removeTree(path: string): void {
  try {
    rmSync(path, { recursive: true, force: true })
  } catch (error) {
    // Windows refuses while a database in the directory is open, or while a killed process is still ending.
    if (!isWindows) throw error
  }
}

/** Creates a directory that is removed when it is disposed, and at the latest after the tests of the file. */
export function temporaryDirectory(parent = systemDirectory): TemporaryDirectory {
  const path = mkdtempSync(join(parent, 'varve-test-'))
  const remove = (): void => removeTree(path)
  atEndOfFile(remove)
  return { path, [Symbol.dispose]: remove }
}

/** The path of a new temporary directory that stays until the end of the file. */
export const scratch = (): string => temporaryDirectory().path

const memoryDirectory = '/dev/shm'
/** Containers often have only 64 MiB there. */
const memoryBytesMin = 4 * 2 ** 30

/**
 * Like `scratch`, but in memory where Linux has room. It is for tests that create and delete many databases, and whose
 * subject is not the disk: they would spend most of their time waiting for syncs.
 */
export function scratchInMemory(): string {
  if (!existsSync(memoryDirectory)) return scratch()
  const { bavail, bsize } = statfsSync(memoryDirectory)
  return bavail * bsize < memoryBytesMin ? scratch() : temporaryDirectory(realpathSync(memoryDirectory)).path
}
