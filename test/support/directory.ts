// Temporary directories of tests.
import { mkdtempSync, realpathSync, rmSync } from 'node:fs'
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
