// Temporary directories of tests.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { atEndOfFile } from './cleanup.ts'

export interface TemporaryDirectory extends Disposable {
  readonly path: string
}

/** Creates a directory that is removed when it is disposed, and at the latest after the tests of the file. */
export function temporaryDirectory(parent = tmpdir()): TemporaryDirectory {
  const path = mkdtempSync(join(parent, 'varve-test-'))
  const remove = (): void => rmSync(path, { recursive: true, force: true })
  atEndOfFile(remove)
  return { path, [Symbol.dispose]: remove }
}

/** The path of a new temporary directory that stays until the end of the file. */
export const scratch = (): string => temporaryDirectory().path
